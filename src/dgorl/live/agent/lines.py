"""Line-based input and output of an agent, through file descriptors or a Zenoh session on loopback.

Descriptors are used without Python's buffering. A thread that waits in a buffered stream holds a lock that the
interpreter needs at exit.
"""

import fcntl
import logging
import os
import queue
import select
import sys
import threading
from collections import deque
from collections.abc import Callable, Iterator
from contextlib import suppress
from ipaddress import ip_address
from typing import Protocol

import zenoh
from zenoh.handlers import Callback

from dgorl.io.text import printable_line
from dgorl.live.agent.sensor_lines import LONGEST_LINE
from dgorl.live.telemetry.report import Prediction, Report
from dgorl.live.transport.zenoh import NetworkError, open_session

LINES_WAITING = 10_000
"""The largest number of lines in the input queue and in the output queue."""

BYTES_WAITING = 16 * 2**20
"""The input queue holds at most this many bytes."""

MESSAGE_BYTES = 64 * 2**20
"""Zenoh drops a larger message without telling the agent. So this is far above a line's limit, which gets an answer."""

PIPE_BYTES, READ_BYTES = 2**20, 2**16
"""The size of stdin's pipe, which keeps a writer from blocking while the agent starts, and the size of one read."""

LOOPBACK_SESSION = {
    "scouting/multicast/enabled": False,
    "scouting/gossip/enabled": False,
    "transport/link/protocols": ["tcp"],
}
"""Both ends of the local session use only the endpoint that they are given."""

log = logging.getLogger("dgorl.agent")


class LinesIn:
    """Reads the nonblank lines from a file descriptor. Lines above the size limit are truncated."""

    def __init__(self, descriptor: int) -> None:
        self.has_ended = False
        self._descriptor = descriptor
        self._lines: deque[bytes] = deque()
        self._rest = b""
        if sys.platform == "linux":
            with suppress(OSError):  # The descriptor is no pipe, or the system allows no larger one.
                fcntl.fcntl(descriptor, fcntl.F_SETPIPE_SZ, PIPE_BYTES)

    def __iter__(self) -> Iterator[bytes]:
        """Yield lines as they arrive. A new iterator continues where the previous one stopped."""
        while self._lines or not self.has_ended:
            if self._lines:
                yield self._lines.popleft()
            else:
                self._read()

    def take_available(self) -> list[bytes]:
        """Return the lines that have arrived, without waiting. A call reads at most ``PIPE_BYTES``."""
        for _ in range(PIPE_BYTES // READ_BYTES):
            if self.has_ended or not select.select([self._descriptor], [], [], 0.0)[0]:
                break
            self._read()
        lines = list(self._lines)
        self._lines.clear()
        return lines

    def _read(self) -> None:
        try:
            data = os.read(self._descriptor, READ_BYTES)
        except OSError:  # A terminal that has hung up reports its end like this.
            data = b""
        self.has_ended = not data
        *lines, rest = (self._rest + (data or b"\n")).split(b"\n")
        self._rest = rest[: LONGEST_LINE + 1]
        self._lines.extend(line[: LONGEST_LINE + 1] for line in lines if line.strip() or len(line) > LONGEST_LINE)


class LineQueue:
    """Passes input lines from other threads to the main loop. Both the number of lines and their size are limited."""

    def __init__(self) -> None:
        self._lines: deque[bytes] = deque()
        self._bytes = 0
        self._dropped = 0
        self._lock = threading.Lock()

    def put(self, line: bytes) -> bool:
        """Queue a line and return True, or return False if the queue is full."""
        with self._lock:
            if len(self._lines) >= LINES_WAITING or self._bytes >= BYTES_WAITING:
                self._dropped += 1
                return False
            self._lines.append(line[: LONGEST_LINE + 1])
            self._bytes += len(self._lines[-1])
        return True

    def take_all(self) -> deque[bytes]:
        """Remove and return all queued lines."""
        with self._lock:
            lines, self._lines, self._bytes = self._lines, deque(), 0
        return lines

    def take_dropped(self) -> int:
        """Return how many lines have not fitted into the queue since the last call."""
        with self._lock:
            dropped = self._dropped
            self._dropped = 0
        return dropped


class LinesOut:
    """Writes lines from its own thread, so that a slow or closed reader cannot block the agent."""

    def __init__(self, descriptor: int) -> None:
        self._descriptor = descriptor
        self._queue: queue.Queue[bytes | None] = queue.Queue(LINES_WAITING)
        self._thread = threading.Thread(target=self._run, daemon=True)
        self._thread.start()

    def write(self, line: bytes) -> None:
        """Queue a JSON line, or drop it with a warning if the queue is full."""
        try:
            self._queue.put_nowait(printable_line(line))
        except queue.Full:
            log.warning("stdout is not being read: a line is lost")

    def close(self) -> None:
        """Write the queued lines, waiting about a second at most."""
        try:
            self._queue.put(None, timeout=1.0)
        except queue.Full:
            return
        self._thread.join(1.0)

    def _run(self) -> None:
        while (line := self._queue.get()) is not None:
            data = line + b"\n"
            try:
                while data:
                    data = data[os.write(self._descriptor, data) :]
            except OSError:  # The agent keeps running after its reader has exited.
                continue


class AgentOutput(Protocol):
    """The interface through which other programs on the robot receive the agent's output."""

    def publish_report(self, report: Report, line: bytes) -> None:
        """Publish the estimate of one update, which is given as an object and as its JSON line."""

    def publish_prediction(self, prediction: Prediction, line: bytes) -> None:
        """Publish the latest estimate, propagated to the current time. Another thread calls this."""

    def error(self, line: bytes) -> None:
        """Publish an error line in response to a bad input line."""

    def close(self) -> None:
        """Close all connections."""


class LocalSession:
    """A Zenoh session on loopback for measurements and estimates. It is separate from the team's network.

    Input arrives on ``local/ROBOT/measurements``, with one or more JSON lines per message. ``take`` is called for each
    line from another thread and must not block. Output leaves on ``local/ROBOT/estimate``, ``local/ROBOT/prediction``
    and ``local/ROBOT/errors``. ``local/ROBOT/control`` has predictions for a controller, which asks for them by
    subscribing.

    Raises NetworkError if ``endpoint`` is in use or is not of the form ``tcp/127.0.0.1:PORT``.
    """

    def __init__(self, robot: str, endpoint: str, take: Callable[[bytes], None]) -> None:
        port_of(endpoint)
        self._take = take
        limit = {"transport/link/rx/max_message_size": MESSAGE_BYTES}
        self._session = open_session({"mode": "peer", "listen/endpoints": [endpoint], **LOOPBACK_SESSION, **limit})
        self._session.declare_subscriber(f"local/{robot}/measurements", Callback(self._receive, indirect=False))
        self._estimate = self._session.declare_publisher(f"local/{robot}/estimate")
        self._prediction = self._session.declare_publisher(f"local/{robot}/prediction")
        self._control = self._session.declare_publisher(f"local/{robot}/control")
        self._errors = self._session.declare_publisher(f"local/{robot}/errors")

    def publish_report(self, report: Report, line: bytes) -> None:
        """Publish the JSON line with the estimate of one update."""
        self._estimate.put(line)

    def publish_prediction(self, prediction: Prediction, line: bytes) -> None:
        """Publish a JSON line with the latest estimate, propagated to the current time."""
        self._prediction.put(line)

    @property
    def has_controller(self) -> bool:
        """Whether a program has asked for predictions."""
        return bool(self._control.matching_status.matching)  # type: ignore[attr-defined]

    def control(self, line: bytes) -> None:
        """Publish a prediction for the programs that have asked for them."""
        self._control.put(line)

    def error(self, line: bytes) -> None:
        """Publish an error line in response to a bad input line."""
        self._errors.put(line)

    def close(self) -> None:
        """Close the session and release its port."""
        self._session.close()  # type: ignore[no-untyped-call]

    def _receive(self, sample: zenoh.Sample) -> None:
        if sample.kind == zenoh.SampleKind.PUT:
            for line in sample.payload.to_bytes().splitlines():
                self._take(line)


def port_of(endpoint: str) -> int:
    """Return the port of a TCP endpoint on loopback. Raises NetworkError for any other endpoint."""
    protocol, _, address = endpoint.partition("/")
    host, _, port = address.rpartition(":")
    try:
        loopback = host == "localhost" or ip_address(host.strip("[]")).is_loopback
        number = int(port)
    except ValueError:
        loopback, number = False, 0
    if protocol != "tcp" or not loopback:
        raise NetworkError(f"{endpoint!r}: the local endpoint must be on loopback, such as tcp/127.0.0.1:7448")
    return number

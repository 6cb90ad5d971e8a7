"""Line-based input and output of an agent, through file descriptors or a Zenoh session on loopback.

Descriptors are used without Python's buffering. A thread that waits in a buffered stream holds a lock that the
interpreter needs at exit.
"""

from __future__ import annotations

import logging
import os
import queue
import threading
from collections import deque
from collections.abc import Callable, Iterator
from ipaddress import ip_address
from typing import Protocol

import zenoh
from zenoh.handlers import Callback

from dgorl.io.text import printable_line
from dgorl.live.agent.sensor_lines import LONGEST_LINE
from dgorl.live.transport.zenoh import NetworkError, open_session

LINES_WAITING = 10_000
"""The largest number of lines in the input queue and in the output queue."""

BYTES_WAITING = 16 * 2**20
"""The input queue holds at most this many bytes."""

log = logging.getLogger("dgorl.agent")


class LinesIn:
    """Iterates over the nonblank lines from a file descriptor. Lines above the size limit are truncated."""

    def __init__(self, descriptor: int) -> None:
        self._descriptor = descriptor
        self._rest = bytearray()

    def __iter__(self) -> Iterator[bytes]:
        """Yield lines as they arrive. A new iterator continues where the previous one stopped."""
        rest = self._rest
        while True:
            while (end := rest.find(b"\n")) >= 0:
                line = bytes(rest[:end])
                del rest[: end + 1]
                if line.strip():
                    yield line
            if len(rest) > LONGEST_LINE:
                del rest[LONGEST_LINE + 1 :]
            data = os.read(self._descriptor, 65536)
            if not data:
                break
            rest += data
        if rest.strip():
            yield bytes(rest)
        rest.clear()


class LineQueue:
    """Passes input lines from reader threads to the main loop. Both the number of lines and their size are limited."""

    def __init__(self) -> None:
        self._lines: deque[bytes] = deque()
        self._bytes = 0
        self._changed = threading.Condition()

    def put(self, line: bytes, *, wait: bool) -> bool:
        """Queue a line and return True.

        If the queue is full, block until there is room, or return False at once if ``wait`` is False.
        """
        with self._changed:
            if not self._changed.wait_for(self._has_room, None if wait else 0.0):
                return False
            self._lines.append(line[: LONGEST_LINE + 1])
            self._bytes += len(self._lines[-1])
        return True

    def take_all(self) -> deque[bytes]:
        """Remove and return all queued lines."""
        with self._changed:
            lines, self._lines, self._bytes = self._lines, deque(), 0
            self._changed.notify_all()
        return lines

    def _has_room(self) -> bool:
        return len(self._lines) < LINES_WAITING and self._bytes < BYTES_WAITING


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

    def estimate(self, line: bytes) -> None:
        """Publish the JSON line with the estimate of one update."""

    def prediction(self, line: bytes) -> None:
        """Publish a JSON line with the latest estimate, propagated to the current time. Another thread calls this."""

    def error(self, line: bytes) -> None:
        """Publish an error line in response to a bad input line."""

    def close(self) -> None:
        """Close all connections."""


class LocalSession:
    """A Zenoh session on loopback for measurements and estimates. It is separate from the team's network.

    Input arrives on ``local/ROBOT/measurements``, with one or more JSON lines per message. ``take`` is called for each
    line from another thread and must not block. Output leaves on ``local/ROBOT/estimate``, ``local/ROBOT/prediction``
    and ``local/ROBOT/errors``.

    Raises NetworkError if ``endpoint`` is in use or is not of the form ``tcp/127.0.0.1:PORT``.
    """

    def __init__(self, robot: str, endpoint: str, take: Callable[[bytes], None]) -> None:
        port_of(endpoint)
        self._take = take
        self._session = open_session(
            {
                "mode": "peer",
                "listen/endpoints": [endpoint],
                "scouting/multicast/enabled": False,
                "scouting/gossip/enabled": False,
                "transport/shared_memory/enabled": False,
                "transport/link/rx/max_message_size": 2**20,
            }
        )
        self._session.declare_subscriber(f"local/{robot}/measurements", Callback(self._receive, indirect=False))
        self._estimate = self._session.declare_publisher(f"local/{robot}/estimate")
        self._prediction = self._session.declare_publisher(f"local/{robot}/prediction")
        self._errors = self._session.declare_publisher(f"local/{robot}/errors")

    def estimate(self, line: bytes) -> None:
        """Publish the JSON line with the estimate of one update."""
        self._estimate.put(line)

    def prediction(self, line: bytes) -> None:
        """Publish a JSON line with the latest estimate, propagated to the current time."""
        self._prediction.put(line)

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

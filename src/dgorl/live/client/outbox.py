"""The lines that wait for an agent in another process. Measurements expire, but a move by hand never does."""

import logging
import threading
import time
from collections import deque
from math import inf
from pathlib import Path

import msgspec
from platformdirs import user_state_path

from dgorl.errors import DgorlError
from dgorl.io.output_files import atomic_file
from dgorl.live.agent.lines import port_of
from dgorl.live.agent.sensor_lines import Carried, line_of
from dgorl.live.client.remote import RemoteAgent
from dgorl.protocol.bundles.bundle import Moved

MOST_WAITING_LINES = 5000
LONGEST_WAIT_S = 10.0
"""While no agent listens, so many measurements wait for so long. They then bridge its restart."""
LINES_PER_MESSAGE = 200
CONFIRMING_UPDATES = 2
"""The agent has read a line, and stored its effect, once it has published this many further updates."""

log = logging.getLogger("dgorl.client")


class _Notice(msgspec.Struct, frozen=True):
    """A line of the type ``carried`` or ``moved``."""

    type: str
    stamp: float


class Outbox:
    """Any thread may add lines. Only one may call :meth:`flush` and :meth:`close`.

    Until the agent has confirmed them, ``carried`` and ``moved`` are kept in a file, where the next program finds them.
    """

    def __init__(self, robot: str, endpoint: str) -> None:
        self._path = user_state_path("dgorl") / f"{robot}.{port_of(endpoint)}.moves"
        self._lines: deque[tuple[float, bytes]] = deque(maxlen=MOST_WAITING_LINES)
        self._notices = _read_notices(self._path)
        self._stored = list(self._notices)
        self._sent = 0
        """How many of the notices the present agent has been sent."""
        self._updates = 0
        """How many updates it has published since."""
        self._lock = threading.Lock()
        self._has_news = threading.Event()

    def put(self, line: bytes) -> None:
        """Add a JSON line as ``line_of`` writes it."""
        with self._lock:
            if line.startswith((b'{"type":"carried"', b'{"type":"moved"')):
                self._notices.append(msgspec.json.decode(line, type=_Notice))
            else:
                self._lines.append((time.monotonic(), line))
        self._has_news.set()

    def wait(self, timeout_s: float) -> None:
        """Wait until a line has been added since the last call, or for so many seconds."""
        self._has_news.wait(timeout_s)
        self._has_news.clear()

    def note_update(self) -> None:
        """Note that the agent has published an update."""
        with self._lock:
            self._updates += 1
            if self._updates >= CONFIRMING_UPDATES:
                self._forget_sent_notices()

    def flush(self, agent: RemoteAgent | None) -> None:
        """Send all lines if an agent listens. The notices go first, so that no odometry continues the old pose."""
        is_listening = agent is not None and agent.is_listening
        self._store()
        with self._lock:
            if agent is None or not is_listening:
                self._sent = 0  # The next agent gets what the last one has not confirmed.
                return
            lines = [_encode(notice) for notice in self._notices[self._sent :]]
            if lines:
                self._sent = len(self._notices)
                self._updates = 0
            oldest = time.monotonic() - LONGEST_WAIT_S
            lines += [line for at, line in self._lines if at >= oldest]
            self._lines.clear()
        for first in range(0, len(lines), LINES_PER_MESSAGE):
            agent.send_line(b"\n".join(lines[first : first + LINES_PER_MESSAGE]))

    def close(self) -> None:
        """Leave the notices that no agent has been sent to the next program."""
        with self._lock:
            self._forget_sent_notices()
        self._store()
        if self._notices:
            log.warning(
                "no agent has received `carried` or `moved` yet; the next client or node of this robot will send it"
            )

    def _forget_sent_notices(self) -> None:
        del self._notices[: self._sent]
        self._sent = 0

    def _store(self) -> None:
        with self._lock:
            notices = list(self._notices)
        if notices == self._stored:
            return
        self._stored = notices
        try:
            if notices:
                with atomic_file(self._path) as new:
                    new.write_bytes(msgspec.json.encode(notices))
            else:
                self._path.unlink(missing_ok=True)
        except (DgorlError, OSError) as error:
            log.warning("a move by hand cannot be stored, so keep this program running until the agent is: %s", error)


def _read_notices(path: Path) -> list[_Notice]:
    try:
        return msgspec.json.decode(path.read_bytes(), type=list[_Notice])
    except FileNotFoundError, NotADirectoryError, PermissionError:
        return []
    except OSError, msgspec.MsgspecError:  # The file exists only after a move.
        return [_Notice("moved", -inf)]


def _encode(notice: _Notice) -> bytes:
    """Date a notice among the measurements that still wait, because the agent refuses a line of another time."""
    now = time.time()
    stamp = min(max(notice.stamp, now - LONGEST_WAIT_S), now)
    return line_of(Carried(stamp) if notice.type == "carried" else Moved(stamp))

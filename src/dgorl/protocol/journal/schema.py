"""The format of a journal: one SQLite table of events, ordered by ``entries.number``.

A run entry records a start of the agent as the JSON of :class:`Run`. A bundle entry holds the signed bytes of a bundle.
A tick entry records an update as a MessagePack list of the entry numbers of the bundles that the estimator received
before it. The table ``facts`` names the team, the robot and the epoch.
"""

import re
import sqlite3
from _blake2 import blake2b  # Importing hashlib would load a second copy of OpenSSL.
from collections.abc import Mapping
from contextlib import suppress
from dataclasses import dataclass, field, replace
from enum import IntEnum
from pathlib import Path
from typing import Any
from urllib.parse import quote

import msgspec

from dgorl.errors import DgorlError
from dgorl.estimator.pipeline.saved.state import SavedState
from dgorl.estimator.sensors.gyro import GyroMemory
from dgorl.measurements import RelativePose
from dgorl.protocol.bundles.bundle import Ranges
from dgorl.protocol.releases import without_released_defaults
from dgorl.sensing.faults import SensorFault

APPLICATION = 0x4447_4F52
"""The SQLite application_id of a journal, which spells ``DGOR``."""

VERSION = 8
"""The journal's format version, stored as SQLite's user_version.

All versions have the same tables. A run of version 1 stores all settings, and a later one only the supplied ones.
"""

THINNED = 0
"""Among the entry numbers of an update, this says that its bundles were thinned."""

LARGEST_BUNDLE = 2**20
"""The size limit in bytes for reading a stored bundle. It is far above the limit on the network."""

HEADER = 100
"""The size of SQLite's file header in bytes."""

MAGIC = b"SQLite format 3\x00"

SCHEMA = """
CREATE TABLE facts (name TEXT PRIMARY KEY, value TEXT NOT NULL) WITHOUT ROWID;
CREATE TABLE entries (
  number INTEGER PRIMARY KEY,
  kind INTEGER NOT NULL,
  now REAL,
  robot TEXT, epoch TEXT, sequence INTEGER,
  body BLOB NOT NULL
);
CREATE UNIQUE INDEX bundles ON entries (robot, epoch, sequence) WHERE kind = 1;
CREATE INDEX ticks ON entries (number, now) WHERE kind = 2;
CREATE INDEX runs ON entries (number) WHERE kind = 0;
"""


class Kind(IntEnum):
    """The kind of a journal entry: a start of the agent, a signed bundle of measurements, or an update (``TICK``)."""

    RUN = 0
    BUNDLE = 1
    TICK = 2


@dataclass(frozen=True)
class Run:
    """One start of an agent: its supplied settings, known initial poses, team members and epoch.

    ``since`` is set if only the estimator was restarted, using the data after that time in seconds.
    """

    settings: Mapping[str, Any]
    starts: tuple[RelativePose, ...]
    robots: tuple[str, ...]
    epoch: int
    since: float | None = None
    version: int = 1
    """The format version under which the run was written. A resumed journal holds runs of several versions."""
    state: SavedState | None = None
    """The saved state from which the estimator began."""
    keys: Mapping[str, str] = field(default_factory=dict)
    """The public key of each robot. A robot with a new key may be another machine under the same name."""

    @property
    def given(self) -> tuple[RelativePose, ...]:
        """The known initial poses that the estimator received in this run."""
        return self.starts if self.since is None else tuple(s for s in self.starts if s.stamp >= self.since)


def with_hashed_map(run: Run) -> Run:
    """Return the run with a hash in place of its site map, which can have megabytes.

    A saved state is written every minute, and only needs to show whether the map has changed since.
    """
    stored = run.settings.get("site_map")
    if not isinstance(stored, Mapping):
        return run
    digest = blake2b(msgspec.json.encode(stored, order="sorted"), digest_size=16).hexdigest()
    return replace(run, settings={**run.settings, "site_map": digest})


def read_run(body: bytes) -> Run:
    """Decode the record of an agent's start into the current format. Raises msgspec.MsgspecError if it is damaged."""
    run = msgspec.json.decode(body, type=Run)
    if run.version == 1:
        return replace(run, settings=without_released_defaults(run.settings), version=VERSION)
    return run


@dataclass(frozen=True)
class SensorRecord:
    """What an agent has found out about its own sensors. The table ``facts`` holds it as JSON under ``sensors``."""

    gyro: GyroMemory = field(default_factory=GyroMemory)
    faults: tuple[SensorFault, ...] = ()
    segment: tuple[int, int] = (0, 0)
    """An epoch, and the number of the trajectory segment in which its odometry continues after a restart.

    The bundles do not show a kidnapping until a measurement has followed it.
    """

    def segment_in(self, epoch: int) -> int:
        """Return how often the robot is known to have been kidnapped in an epoch."""
        return self.segment[1] if self.segment[0] == epoch else 0


def sensors_of(facts: Mapping[str, str]) -> SensorRecord:
    """Return the record of the robot's sensors, which is empty if the journal has none or a damaged one."""
    with suppress(msgspec.MsgspecError, TypeError):
        record = msgspec.json.decode(facts.get("sensors", "{}"), type=SensorRecord)
        return record if record.gyro.scale else SensorRecord()
    return SensorRecord()


def jumps_of(facts: Mapping[str, str]) -> int:
    """Return the team pose's first unused counter of jumps, or 0 if the journal has none or a damaged one."""
    with suppress(msgspec.MsgspecError, TypeError):
        return max(msgspec.json.decode(facts.get("jumps", "0"), type=int), 0)
    return 0


def saved_of(facts: Mapping[str, str]) -> Run | None:
    """Return the run that last saved its estimator's state, with that state, or None if that is missing or damaged."""
    with suppress(msgspec.MsgspecError, TypeError):
        return msgspec.json.decode(facts.get("saved", ""), type=Run)
    return None


class JournalError(DgorlError):
    """A journal cannot be used, for example because it is in use, another robot's, or not writable."""


def is_journal(path: Path) -> bool:
    """Return whether the file has a journal's header. Its tables may still be damaged.

    Do not call this while the process has the journal open, because closing the file releases SQLite's locks.
    """
    head = _header(path)
    return head.startswith(MAGIC) and int.from_bytes(head[68:72], "big") == APPLICATION


def has_journal_header(connection: sqlite3.Connection) -> bool:
    """Return whether an open database is a journal."""
    return bool(connection.execute("PRAGMA application_id").fetchone() == (APPLICATION,))


def _header(path: Path) -> bytes:
    try:
        with path.open("rb") as file:
            return file.read(HEADER)
    except OSError:
        return b""


def connect(path: Path, mode: str) -> sqlite3.Connection:
    """Open a database in the SQLite mode ``ro``, ``rw`` or ``rwc``.

    The caller begins transactions explicitly, and lets only one thread at a time use the connection.
    """
    uri = f"file:{quote(str(path))}?mode={mode}"
    return sqlite3.connect(uri, uri=True, isolation_level=None, timeout=5.0, check_same_thread=False)


def create(path: Path, facts: Mapping[str, str]) -> None:
    """Create an empty journal and flush it to the disk before write-ahead logging begins."""
    connection = connect(path, "rwc")
    try:
        connection.execute("PRAGMA synchronous = FULL")
        rows = ", ".join(f"({_quote(name)}, {_quote(value)})" for name, value in facts.items())
        connection.executescript(
            f"BEGIN IMMEDIATE; PRAGMA application_id = {APPLICATION}; PRAGMA user_version = {VERSION};"
            f"{SCHEMA} INSERT INTO facts VALUES {rows}; COMMIT;"
        )
        connection.execute("PRAGMA journal_mode = WAL")
    finally:
        connection.close()


def _quote(text: str) -> str:
    return "'" + text.replace("'", "''") + "'"


def facts_of(connection: sqlite3.Connection) -> dict[str, str]:
    """Return the team, the robot and the epoch that a journal belongs to.

    Raises JournalError if a newer version of dgorl wrote it.
    """
    (version,) = connection.execute("PRAGMA user_version").fetchone()
    if version > VERSION:
        raise JournalError(f"written by a newer dgorl (journal version {version}); update this one")
    return dict(connection.execute("SELECT name, value FROM facts"))


def hexadecimal(epoch: int) -> str:
    """Format an epoch as 16 hexadecimal digits, as in all outputs."""
    return f"{epoch:016x}"


Held = Mapping[tuple[str, int], Ranges]
"""The sequence numbers of bundles for each (robot, epoch)."""


PATTERN = re.compile(r"(?P<robot>\S+):(?P<epoch>[0-9a-f]{16})\.(?P<ranges>\d+-\d+(\+\d+-\d+)*)")


def data_column(accepted: Held) -> str:
    """Describe a set of bundles as sorted, space-separated ``robot:epoch.FIRST-LAST[+FIRST-LAST]`` items.

    FIRST-LAST is a range of sequence numbers.
    """
    return " ".join(
        f"{robot}:{hexadecimal(epoch)}." + "+".join(f"{first}-{last}" for first, last in numbers)
        for (robot, epoch), numbers in sorted(accepted.items(), key=lambda item: item[0])
        if numbers
    )


def read_data_column(data: str) -> dict[tuple[str, int], Ranges]:
    """Parse a list of bundles into their sequence numbers, grouped by robot and epoch.

    The list consists of ``robot:epoch.FIRST-LAST`` items. Raises JournalError if it is malformed.
    """
    found: dict[tuple[str, int], Ranges] = {}
    for word in data.split():
        match = PATTERN.fullmatch(word)
        if match is None:
            raise JournalError(
                f"`{word}` is not robot:epoch.FIRST-LAST[+FIRST-LAST]; pass the `data` of an estimate unchanged"
            )
        intervals = [tuple(map(int, part.split("-"))) for part in match["ranges"].split("+")]
        found[match["robot"], int(match["epoch"], 16)] = Ranges((first, last) for first, last in intervals)
    return found

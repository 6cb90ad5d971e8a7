"""Locates, opens and locks a journal's files, and sets damaged journals aside without deleting them.

A database that loses its end, through an interrupted copy or a failing SD card, still looks intact. The mark file
guards against this. It is written before every send and holds the next unused sequence number, so that no number is
ever used for two different bundles.
"""

import fcntl
import os
import sqlite3
import struct
import zlib
from collections.abc import Mapping
from contextlib import closing, suppress
from dataclasses import dataclass
from pathlib import Path
from typing import NamedTuple

import msgspec
from platformdirs import user_state_path

from dgorl.protocol.journal.companions import (
    MARK,
    OWNER_ONLY,
    PENDING,
    WAL,
    find_companion,
    make_private,
    open_privately,
)
from dgorl.protocol.journal.entries import Entries, RestoredState
from dgorl.protocol.journal.failures import is_environmental
from dgorl.protocol.journal.pending import Base, PendingBundle, PendingFile, sync_folder
from dgorl.protocol.journal.schema import JournalError, connect, create, facts_of, has_journal_header, is_journal


def state_journal(team: str, robot: str) -> Path:
    """Return ``STATE/dgorl/TEAM/ROBOT.journal``, where STATE is $XDG_STATE_HOME or ``~/.local/state``."""
    folder = team if team.strip(".") else f"team{team}"  # A team named `..` must not leave the folder.
    return user_state_path("dgorl") / folder / f"{robot}.journal"


def default_journal(team: str, robot: str) -> Path:
    """Return the journal that an agent uses without ``--journal``.

    This is :func:`state_journal`, unless that does not exist yet and the working directory holds this robot's
    ``ROBOT.journal``, where the first 0.1.0 kept it.
    """
    current, earlier = state_journal(team, robot), Path(f"{robot}.journal")
    if current.exists() or not is_journal(earlier):
        return current
    try:
        with closing(connect(earlier, "ro&immutable=1")) as database:
            facts = facts_of(database)
    except sqlite3.Error, JournalError:
        return current
    return earlier if (facts.get("team"), facts.get("robot")) == (team, robot) else current


def make_folder(journal: Path) -> None:
    """Create the journal's folder if it lies in dgorl's state folder. Raises JournalError if that fails."""
    if not journal.is_relative_to(user_state_path("dgorl")):
        return
    try:
        journal.parent.mkdir(mode=0o700, parents=True, exist_ok=True)
    except OSError as error:
        what = f"{journal.parent}: cannot be created: {error.strerror}; choose another file with --journal FILE"
        raise JournalError(what) from error


SUFFIXES = ("", WAL, "-shm", "-journal")
"""The suffixes of a database and of the files that SQLite keeps beside it."""


class _DamagedError(Exception):
    """The file cannot be read as a journal."""


DAMAGE = (
    _DamagedError,
    sqlite3.DatabaseError,
    msgspec.MsgspecError,
    ArithmeticError,
    LookupError,
    TypeError,
    ValueError,
)
"""The exceptions that reading a damaged journal can raise."""


class Opened(NamedTuple):
    """An open journal database, its restored state, and the new path of a damaged predecessor, if any."""

    database: sqlite3.Connection
    memory: RestoredState
    aside: Path | None


def open_journal(path: Path, facts: Mapping[str, str], keep: float, *, marked: bool) -> Opened:
    """Open the journal at ``path``, or create it if it is missing or damaged.

    A new journal gets the team, the robot and the epoch from ``facts``. Bundles of the last ``keep``
    seconds are restored. ``marked`` says that a valid ``-mark`` file lies beside it, so it was a journal however it
    looks now. Raises JournalError if the file was never a journal, or cannot be opened or moved.
    """
    aside = None
    try:
        whole = _open_intact(path, keep)
    except JournalError as error:
        raise JournalError(f"{path}: {error}") from error
    except (OSError, *DAMAGE) as error:
        if is_environmental(error):
            raise JournalError(f"{path}: cannot be opened: {error}") from error
        if not (marked or is_journal(path)):
            raise JournalError(f"{path}: not a journal; give another file name") from error
        whole, aside = None, set_aside(path)
    if whole is None:
        try:
            path.touch(OWNER_ONLY)  # SQLite gives its other files the mode of this one.
            create(path, facts)
            whole = _open_intact(path, keep)
        except (sqlite3.Error, OSError) as error:
            before = f"cannot be read, set aside as {aside.name}; a new one " if aside else ""
            raise JournalError(f"{path}: {before}cannot be created: {error}") from error
        assert whole is not None
    for suffix in (*SUFFIXES, MARK):
        make_private(find_companion(path, suffix))
    return Opened(*whole, aside)


def _open_intact(path: Path, keep: float) -> tuple[sqlite3.Connection, RestoredState] | None:
    """Open a journal and check every page. Return None if there is no journal yet.

    Raises one of DAMAGE if it is damaged, and JournalError if a newer version wrote it.
    """
    if not path.exists() or path.stat().st_size == 0:
        if any(find_companion(path, suffix).exists() for suffix in SUFFIXES[1:]):
            raise _DamagedError  # SQLite would delete these leftovers when it opens the file.
        return None
    database = connect(path, "rw")
    try:
        if database.execute("PRAGMA page_count").fetchone() == (0,):
            database.close()  # Its creation was interrupted.
            return None
        # Closing any other descriptor of the file would release SQLite's POSIX locks, so SQLite reads the header.
        if not has_journal_header(database) or database.execute("PRAGMA quick_check(1)").fetchone() != ("ok",):
            raise _DamagedError
        _recover_pending(path, database)
        return database, Entries(database).memory(keep)
    except BaseException:
        database.close()
        raise


def _recover_pending(path: Path, database: sqlite3.Connection) -> None:
    """Move the entries that a killed agent had buffered in the ``-pending`` file into the database."""
    pending, entries = PendingFile(path), Entries(database)
    base, records = pending.read()
    if base == Base(int(facts_of(database)["epoch"], 16), entries.newest()):
        database.execute("PRAGMA synchronous = full")
        database.execute("BEGIN IMMEDIATE")
        for record in records:
            if isinstance(record, PendingBundle):
                entries.number(record.entry)
            else:
                accepted = [entry for name in record.accepted if (entry := entries.find(name))]
                entries.add_tick(record.now, accepted, record.is_thinned)
        database.execute("COMMIT")
    pending.remove()


def set_aside(path: Path, label: str = "unreadable", number: int = 1) -> Path:
    """Rename a journal and its companion files to ``NAME.LABEL-NUMBER``, and return the new path.

    The number is raised until the name is free. Raises JournalError if the files cannot be renamed.
    """
    suffixes = (*SUFFIXES, PENDING)
    while any(find_companion(path, f".{label}-{number}{suffix}").exists() for suffix in suffixes):
        number += 1
    target = find_companion(path, f".{label}-{number}")
    try:
        for suffix in suffixes:
            if find_companion(path, suffix).exists():
                make_private(find_companion(path, suffix))
                find_companion(path, suffix).rename(find_companion(target, suffix))
    except OSError as error:
        raise JournalError(f"{path}: cannot be used or set aside: {error.strerror}; move it away") from error
    return target


MARK_BYTES = 128
"""The size of the ``-mark`` file in bytes. It fits one disk sector, so it is written completely or not at all."""

BOOT = Path("/proc/sys/kernel/random/boot_id")
"""The Linux file whose contents change with every boot."""


@dataclass(frozen=True)
class MarkState:
    """The record, kept in a file beside the journal, of how many bundles a robot has sent.

    ``next`` is the first sequence number never sent in the robot's ``epoch``. ``boot`` is empty if all sent bundles
    were flushed to the disk. Otherwise it identifies the boot during which they were written, so that a power cut can
    be detected.
    """

    epoch: int
    next: int
    boot: str = ""


class OdometryMark(NamedTuple):
    """The robot's pose in its odometry frame at ``stamp`` seconds, where its stored odometry ends."""

    stamp: float
    x: float
    y: float
    theta: float


_ODOMETRY_MARK = struct.Struct("<4d")


class Mark:
    """A small file beside the journal that keeps the next unused sequence number, even if the database is truncated.

    Its lock keeps other agents from using the journal until it is closed or the process ends.
    """

    def __init__(self, journal: Path) -> None:
        """Open and lock the file.

        Raises JournalError if another agent uses the journal or the file cannot be written.
        """
        self.path = find_companion(journal, MARK)
        self._boot = boot()
        try:
            self._file = open_privately(self.path, os.O_RDWR | os.O_CREAT)
        except OSError as error:
            raise JournalError(f"{self.path}: cannot be opened: {error.strerror}") from error
        try:
            fcntl.flock(self._file, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except OSError as error:
            os.close(self._file)
            raise JournalError(f"{journal}: in use by a running agent; stop that agent first") from error

    def read(self) -> MarkState | None:
        """Return the robot's epoch and its next unused sequence number, or None if the file is new or damaged."""
        return _decode_mark(os.pread(self._file, MARK_BYTES, 0))

    def write(self, state: MarkState, *, force: bool = False) -> None:
        """Store the robot's epoch and its next unused sequence number.

        They survive ``kill -9``, and with ``force`` also a power cut. Raises JournalError if writing fails.
        """
        text = f"{state.epoch:016x} {state.next} {state.boot or '-'}".encode("ascii")
        try:
            os.pwrite(self._file, (text + b" %08x" % zlib.crc32(text)).ljust(MARK_BYTES - 1) + b"\n", 0)
            if force:
                os.fsync(self._file)
                sync_folder(self.path.parent)
        except OSError as error:
            raise JournalError(f"{self.path}: cannot be written: {error.strerror}; nothing was sent") from error

    def read_odometry(self, epoch: int, following: int) -> OdometryMark | None:
        """Return the pose that was stored for this epoch and next sequence number since the last boot, or None."""
        for line in os.pread(self._file, 2 * MARK_BYTES, MARK_BYTES).splitlines(keepends=True):
            with suppress(ValueError, struct.error):
                mark = OdometryMark(*_ODOMETRY_MARK.unpack(bytes.fromhex(line.partition(b" ")[0].decode("ascii"))))
                if line == self._encode_odometry(mark, epoch, following):
                    return mark
        return None

    def write_odometry(self, epoch: int, marks: Mapping[int, OdometryMark | None]) -> None:
        """Store the poses for up to two next sequence numbers. Raises JournalError."""
        lines = b"".join(self._encode_odometry(mark, epoch, following) for following, mark in marks.items())
        try:
            os.pwrite(self._file, lines.ljust(2 * MARK_BYTES), MARK_BYTES)
        except OSError as error:
            raise JournalError(f"{self.path}: cannot be written: {error.strerror}") from error

    def _encode_odometry(self, mark: OdometryMark | None, epoch: int, following: int) -> bytes:
        """Return the line of a pose. Its checksum also covers everything whose change makes the pose outdated."""
        values = "-" if mark is None else _ODOMETRY_MARK.pack(*mark).hex()
        checksum = zlib.crc32(f"{values} {epoch} {following} {self._boot}".encode())
        return f"{values} {checksum:08x}".encode().ljust(MARK_BYTES - 1) + b"\n"

    def close(self) -> None:
        """Close the file and release its lock, so that another agent may use the journal."""
        os.close(self._file)


def read_mark(journal: Path) -> MarkState | None:
    """Read a journal's ``-mark`` file without locking it. Return None if it is missing or damaged."""
    try:
        with find_companion(journal, MARK).open("rb") as file:
            return _decode_mark(file.read(MARK_BYTES))
    except OSError:
        return None


def _decode_mark(data: bytes) -> MarkState | None:
    text, _, check = data.rstrip(b"\n ").rpartition(b" ")
    try:
        if not text or int(check, 16) != zlib.crc32(text):
            return None
        epoch, following, boot = text.decode("ascii").split(" ")
        return MarkState(int(epoch, 16), int(following), boot.strip("-"))
    except ValueError:
        return None


def boot() -> str:
    """Return an identifier of the current boot, or ``unknown`` if the system provides none."""
    try:
        return BOOT.read_text(encoding="ascii").strip()
    except OSError:
        return "unknown"

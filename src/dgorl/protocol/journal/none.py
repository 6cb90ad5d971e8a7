"""A substitute for the journal while the disk is full, broken or read-only."""

import errno
import sqlite3
from collections.abc import Sequence
from contextlib import suppress
from pathlib import Path
from random import SystemRandom

from dgorl.estimator.pipeline.saved.state import SavedState
from dgorl.protocol.bundles.bundle import Sealed
from dgorl.protocol.bundles.keys import Roster
from dgorl.protocol.journal.companions import find_companion
from dgorl.protocol.journal.failures import Failure, classify_failure
from dgorl.protocol.journal.file import OdometryMark, make_folder
from dgorl.protocol.journal.journal import Journal
from dgorl.protocol.journal.schema import JournalError, SensorRecord

DISK_ERRORS = {errno.ENOSPC, errno.EDQUOT, errno.EROFS, errno.EIO}
"""The operating system errors of a disk that is full, broken, or read-only after a fault."""
NEEDED_BYTES = 256 * 2**10
"""The free space in bytes that a new journal and its write-ahead log need."""
SQLITE_FULL = {Failure.FULL, Failure.IOERR}


class NoJournal(Journal):
    """Stands in for the journal while the disk is full, so that an agent can still receive, relay and estimate.

    The robot's own measurements cannot be sent, because they must be stored first. ``why`` is the error that opening
    the journal raised.
    """

    def __init__(self, path: Path, robot: str, why: JournalError) -> None:
        self.path, self.robot, self._why, self.refused = path, robot, why, str(why)
        self.epoch, self.next_sequence = SystemRandom().getrandbits(64), 0
        self.known, self.accepted, self.last, self.newest, self.notices = (), frozenset(), None, 0, ()
        self.born = None

    def commit_own(self, *bundles: Sealed) -> None:
        """Raise the disk's JournalError, so that the robot's own bundles are not sent."""
        raise self._why

    def receive(self, sealed: Sealed) -> None:
        """Discard a received bundle, because there is no file to store it in."""

    def tick(self, now: float, accepted: Sequence[Sealed], *, is_thinned: bool = False) -> None:
        """Discard the record of an update, because there is no file to store it in."""

    def flush(self) -> None:
        """Raise the disk's JournalError, because nothing can be written."""
        raise self._why

    def commit(self) -> None:
        """Raise the disk's JournalError, because nothing can be written."""
        raise self._why

    def set_alone(self, is_alone: bool) -> None:
        """Do nothing, because no entries are written."""

    def set_robots(self, roster: Roster) -> None:
        """Do nothing, because the team's robots cannot be recorded without a file."""

    def set_sensors(self, sensors: SensorRecord) -> None:
        """Keep the record of the robot's sensors in memory only."""
        self.sensors = sensors

    def set_jumps(self, jumps: int) -> None:
        """Do nothing, because the counter cannot be recorded without a file."""

    def prepare_odometry_mark(self, mark: OdometryMark | None, following: int) -> None:
        """Do nothing, because no odometry is stored."""

    def set_state(self, state: SavedState) -> None:
        """Do nothing, because the estimator's state cannot be recorded without a file."""

    def renew(self) -> None:
        """Raise the disk's JournalError, because the start of a new epoch cannot be recorded."""
        raise self._why

    def record_restart(self, since: float) -> tuple[bytes, ...]:
        """Return no bundles, because none were stored."""
        return ()

    def close(self) -> None:
        """Do nothing, because no file is open."""


def has_free_space(journal: Path) -> bool:
    """Return whether the disk has enough space for a new journal."""
    probe = find_companion(journal, "-probe")
    try:
        make_folder(journal)
        probe.write_bytes(bytes(NEEDED_BYTES))
        return True
    except JournalError, OSError:
        return False
    finally:
        with suppress(OSError):
            probe.unlink(missing_ok=True)


def refused_by_disk(error: JournalError) -> bool:
    """Return whether the error was caused by the disk, which may recover, and not by a wrong path."""
    cause = error.__cause__
    if isinstance(cause, sqlite3.Error):
        return classify_failure(cause) in SQLITE_FULL
    return isinstance(cause, OSError) and cause.errno in DISK_ERRORS

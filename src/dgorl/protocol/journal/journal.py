"""Writes an agent's journal: its own and received bundles, and the time of every update.

The robot's own bundles are stored before they are sent, so a sequence number never names two different bundles, even
after a power cut. :mod:`dgorl.logs.journal` reads a journal as a log.
"""

import sqlite3
from collections import deque
from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager
from dataclasses import replace
from itertools import islice
from math import inf
from pathlib import Path
from random import SystemRandom
from typing import Any, Literal

from dgorl.estimator.pipeline.saved.state import SavedState
from dgorl.measurements import RelativePose
from dgorl.protocol.bundles.bundle import Sealed
from dgorl.protocol.bundles.envelope import Rejected
from dgorl.protocol.bundles.keys import Roster
from dgorl.protocol.bundles.wire import peek, unwrap_bundle
from dgorl.protocol.journal.carry_over import carry_over
from dgorl.protocol.journal.entries import Entries, Entry, RestoredState
from dgorl.protocol.journal.file import Mark, MarkState, OdometryMark, boot, open_journal
from dgorl.protocol.journal.pending import Base, PendingBundle, PendingFile, PendingUpdate, Record
from dgorl.protocol.journal.schema import LARGEST_BUNDLE, VERSION, JournalError, Run, SensorRecord, hexadecimal
from dgorl.protocol.releases import without_input_settings

LIMIT = 256 * 2**20
"""Old entries are deleted when a journal exceeds this many bytes, unless the estimator may still need them."""

ENTRY_OVERHEAD = 100
"""About the bytes that an entry's other columns and its index take, besides the bundle."""

LOG_LIMIT = 4 * 2**20
"""The size in bytes to which SQLite truncates its write-ahead log."""

CACHE = 256
"""The size of SQLite's page cache in KiB. It can be small, because an agent only appends."""

Synchronous = Literal["full", "normal"]
"""With ``full``, sent bundles survive a power cut. With ``normal``, a power cut starts a new epoch."""

QUEUE = 20_000
"""The largest number of entries that wait while the disk cannot be written. The oldest are dropped first."""

BUFFERED_ENTRIES = 600
"""The pending file holds at most this many entries. In a team of five, it lasts until the state is saved anyway."""

_Tick = tuple[float, tuple[Entry, ...], bool]


class Journal:
    """The open file in which a robot records its bundles and updates. It is locked against other agents.

    ``epoch`` is the robot's current epoch, and ``next_sequence`` is its first unused bundle number. ``born`` is the
    creation time of its first bundle, and ``newest`` is the number of the newest committed entry.

    Three attributes describe the previous process. ``last`` is the time of its last update, ``known`` holds its recent
    signed bundles in order of arrival, and ``accepted`` holds the robots and epochs whose data its estimator received.
    ``notices`` are messages for the log about how the journal was opened.
    """

    epoch: int
    next_sequence: int
    known: tuple[bytes, ...]
    accepted: frozenset[tuple[str, int]]
    last: float | None
    newest: int
    born: float | None
    notices: tuple[str, ...]
    sensors = SensorRecord()
    """What the agent last recorded about its own sensors."""
    jumps = 0
    """The team pose's first unused counter of jumps."""
    state: SavedState | None = None
    """The newest saved state of the estimator that holds under the present settings."""
    odometry_mark: OdometryMark | None = None
    """The pose at which the robot's stored odometry ends. It does not survive a reboot or a new epoch."""
    refused = ""
    """The disk error that prevents journaling. It is only set in :class:`~dgorl.protocol.journal.none.NoJournal`."""
    _run: Run

    def __init__(
        self, path: Path, mark: Mark, robot: str, roster: Roster, keep: float, limit: int, synchronous: Synchronous
    ) -> None:
        """Restore the state from the files. Callers use :meth:`open` instead."""
        self.path, self.robot = path, robot
        self._mark, self._keep, self._limit, self._synchronous = mark, keep, limit, synchronous
        self._queue: deque[Entry | _Tick] = deque(maxlen=QUEUE)
        self._pending = PendingFile(path)
        self._boot = boot()
        self._is_alone = False
        self._buffered = 0  # The number of queued entries that the pending file already holds.
        self._needs_commit = False  # After a failure, the pending file may end in a record that must not count.
        state = mark.read()
        epoch = SystemRandom().getrandbits(64)
        facts = {"team": roster.team, "robot": robot, "epoch": hexadecimal(epoch)}
        self._database, memory, aside = open_journal(path, facts, keep, marked=state is not None)
        try:
            self._database.execute(f"PRAGMA journal_size_limit = {LOG_LIMIT}")
            self._database.execute(f"PRAGMA cache_size = -{CACHE}")
            self._entries = Entries(self._database)
            self._now = self.last = memory.last
            self.known, self.accepted, self.sensors = memory.known, memory.accepted, memory.sensors
            self.jumps = memory.jumps
            notices = [f"{path}: cannot be read, set aside as {aside.name}"] if aside else []
            self.notices = (*notices, *self._resume(state, memory, roster.team, epoch))
            self.born = self._born(roster)
            self.odometry_mark = mark.read_odometry(self.epoch, self.next_sequence)
        except BaseException:
            self._database.close()
            raise

    @classmethod
    def open(
        cls,
        path: str | Path,
        robot: str,
        roster: Roster,
        *,
        settings: Mapping[str, Any],
        keep: float,
        starts: Sequence[RelativePose] = (),
        limit: int = LIMIT,
        synchronous: Synchronous = "full",
    ) -> Journal:
        """Resume or create the journal at ``path``, and record a new run.

        ``settings`` are the supplied settings as nested data, and ``starts`` are the known initial poses. Entries of
        the last ``keep`` seconds are kept even if the journal exceeds ``limit`` bytes.

        A damaged journal is set aside, which ``notices`` reports. Raises JournalError if the file is in use, belongs to
        another robot, is not a journal, or cannot be written.
        """
        path = Path(path)
        settings = without_input_settings(settings)
        mark = Mark(path)
        try:
            journal = cls(path, mark, robot, roster, keep, limit, synchronous)
            keys = roster.public_keys
            journal._run = Run(settings, tuple(starts), roster.robots, journal.epoch, version=VERSION, keys=keys)
            with journal._committed("full"):
                journal._entries.set_version()
                journal.state = carry_over(journal._entries.saved(), journal._run)
                journal._entries.add_run(replace(journal._run, state=journal.state))
        except BaseException:
            mark.close()
            raise
        return journal

    def commit_own(self, *bundles: Sealed) -> None:
        """Store the robot's own bundles and everything queued. The bundles may be sent once this returns.

        Their sequence numbers must increase from ``next_sequence``, and gaps are allowed. Raises JournalError if they
        do not, or if writing fails. The bundles must then not be sent, but the call may be repeated.
        """
        following = self.next_sequence
        for sealed in bundles:
            robot, epoch, sequence = sealed.bundle.name
            if (robot, epoch) != (self.robot, self.epoch) or sequence < following:
                raise JournalError(
                    f"{self.path}: expected {self.robot}'s bundle {following} of epoch {hexadecimal(self.epoch)} "
                    f"or a later one, got {robot}'s {sequence} of {hexadecimal(epoch)}; "
                    "number the bundles from the journal's `epoch` and `next_sequence`"
                )
            following = sequence + 1
        if not self._buffer([Entry(sealed.name, sealed.data) for sealed in bundles]):
            with self._committed():
                for sealed in bundles:
                    self._entries.put(sealed)  # An entry of this name was never sent, because its mark failed.
        try:
            self._write_mark(following)
        except JournalError:
            self._needs_commit = True
            raise
        self.next_sequence = following

    def receive(self, sealed: Sealed) -> None:
        """Queue a bundle that was received from another robot."""
        self._queue.append(Entry(sealed.name, sealed.data))

    def tick(self, now: float, accepted: Sequence[Sealed], *, is_thinned: bool = False) -> None:
        """Queue an update at ``now`` seconds, before which the estimator received the bundles ``accepted``.

        ``is_thinned`` says that they passed through its ``Thinner``.
        """
        self._queue.append((now, tuple(Entry(sealed.name, sealed.data) for sealed in accepted), is_thinned))
        self._now = now

    def flush(self) -> None:
        """Write the queued entries so that they survive ``kill -9``.

        Raises JournalError if writing fails. The entries then stay queued.
        """
        if not self._buffer():
            self.commit()

    def commit(self) -> None:
        """Move the queued entries into the database, which gives them numbers. Raises JournalError if writing fails."""
        with self._committed():
            pass

    def set_alone(self, is_alone: bool) -> None:
        """Say whether no peer receives the robot's bundles. They then do not wait for the disk, which spares it.

        After a power cut, a robot that was alone starts a new epoch. Raises JournalError if the disk cannot be written.
        """
        if is_alone == self._is_alone:
            return
        if not is_alone:
            self.commit()
        is_durable = self._synchronous == "full" and not is_alone
        self._mark.write(MarkState(self.epoch, self.next_sequence, "" if is_durable else self._boot), force=True)
        self._is_alone = is_alone

    def set_robots(self, roster: Roster) -> None:
        """Record that robots joined the team during the current run. Raises JournalError if writing fails."""
        with self._committed():
            self._entries.set_robots(roster.robots)
        self._run = replace(self._run, robots=roster.robots, keys=roster.public_keys)

    def set_sensors(self, sensors: SensorRecord) -> None:
        """Record what is known about the robot's own sensors. Raises JournalError if writing fails."""
        with self._committed():
            self._entries.set_sensors(sensors)
        self.sensors = sensors

    def set_jumps(self, jumps: int) -> None:
        """Record the first unused counter of jumps, if it has changed. Raises JournalError if writing fails."""
        if jumps != self.jumps:
            with self._committed():
                self._entries.set_jumps(jumps)
            self.jumps = jumps

    def set_odometry_mark(self, mark: OdometryMark | None) -> None:
        """Record or erase the pose. It holds until the next :meth:`commit_own`. Raises JournalError."""
        if mark is not None or self.odometry_mark is not None:
            self.odometry_mark = mark
            self._mark.write_odometry(self.epoch, {self.next_sequence: mark})

    def prepare_odometry_mark(self, mark: OdometryMark | None, following: int) -> None:
        """Record the pose that holds once ``following`` is the next sequence number. Raises JournalError.

        Call this before :meth:`commit_own`, so that an agent that is killed during the commit finds the right pose.
        """
        if mark is not None:
            self._mark.write_odometry(self.epoch, {self.next_sequence: self.odometry_mark, following: mark})

    def set_state(self, state: SavedState) -> None:
        """Record the estimator's state for the next run. Raises JournalError if writing fails."""
        with self._committed():
            self._entries.set_saved(replace(self._run, state=state))
            saved = self._entries.saved()
        self.state = None if saved is None else saved.state  # A replay gets the decoded values too.

    def begin_with(self, state: SavedState) -> None:
        """Let the run begin with a state from another journal. Raises JournalError if writing fails."""
        self.set_state(state)
        with self._committed("full"):
            self._entries.add_run(replace(self._run, state=self.state))

    def record_restart(self, since: float) -> tuple[bytes, ...]:
        """Record a restart of the estimator, and return the signed bundles that arrived after ``since`` seconds.

        Raises JournalError if writing fails.
        """
        with self._committed():
            self._entries.add_run(replace(self._run, since=since))
            self._entries.set_saved(self._run)  # The saved state may be what has made the estimator fail.
            known, _ = self._entries.recall(since)
        self.state = None
        return known

    def renew(self) -> None:
        """Start a new epoch, with bundles numbered from 0 again.

        Raises JournalError if writing fails. The current epoch then continues.
        """
        epoch = SystemRandom().getrandbits(64)
        self._mark.write(MarkState(epoch, 0), force=True)  # A mark that matches no journal is safe, so it comes first.
        run = replace(self._run, epoch=epoch)
        with self._committed("full"):
            self._entries.set_epoch(epoch)
            self._entries.add_run(replace(run, state=self.state))
            self.known, self.accepted = self._entries.recall(-inf if self._now is None else self._now - self._keep)
        self._run, self.epoch, self.next_sequence, self.born = run, epoch, 0, None
        self.odometry_mark = None
        self._write_mark(0)

    def close(self) -> None:
        """Write the queued entries and release the journal. Raises JournalError if writing fails."""
        try:
            with self._committed("full"):
                pass
            self._database.execute("PRAGMA wal_checkpoint(TRUNCATE)")
            self._mark.write(MarkState(self.epoch, self.next_sequence), force=True)
        finally:
            self._database.close()
            self._mark.close()

    @property
    def _is_durable(self) -> bool:
        """Whether the robot's own bundles must be on the disk before they are sent."""
        return self._synchronous == "full" and not self._is_alone

    def _buffer(self, own: Sequence[Entry] = ()) -> bool:
        """Append the queued entries and the bundles ``own`` to the pending file.

        Return False if they need a commit instead.
        """
        if self._needs_commit or len(self._queue) + len(own) > BUFFERED_ENTRIES:
            return False
        records = [_record(item) for item in (*islice(self._queue, self._buffered, None), *own)]
        if not records:
            return True
        try:
            self._pending.append(records, None if self._buffered else Base(self.epoch, self.newest))
            if own and self._is_durable:
                self._pending.sync()
        except OSError:
            self._needs_commit = True
            return False
        self._queue.extend(own)
        self._buffered = len(self._queue)
        return True

    def _resume(self, state: MarkState | None, memory: RestoredState, team: str, new: int) -> list[str]:
        """Continue the robot's stored epoch if no sequence number can be reused, or else start the epoch ``new``.

        Returns messages for the log. Raises JournalError if the journal belongs to another robot or team.
        """
        for what, theirs, ours in (("robot", memory.robot, self.robot), ("team", memory.team, team)):
            if theirs != ours:
                raise JournalError(
                    f"{self.path}: this is the journal of {what} `{theirs}`, not `{ours}`; give another file name"
                )
        broken = _broken(state, memory.epoch)
        if memory.epoch == new or state is None or broken:
            self.epoch, self.next_sequence = new, 0
            notices = [f"{self.path}: {broken}"] if broken and memory.epoch != new else []
            notices += [f"{self.path}: a new epoch begins, {hexadecimal(new)}"]
            with self._committed("full"):
                self._entries.set_epoch(new)
        else:
            self.epoch, self.next_sequence = memory.epoch, max(memory.written, state.next)
            lost = f"is truncated: bundles up to {state.next - 1} were sent, but it ends at {memory.written - 1}"
            notices = [f"{self.path}: {lost}"] if memory.written < state.next else []
        self._write_mark(self.next_sequence, force=True)
        return notices

    def _born(self, roster: Roster) -> float | None:
        first = self._entries.first(self.robot, self.epoch)
        try:
            return None if first is None else float(peek(unwrap_bundle(first, LARGEST_BUNDLE)[1], roster).cut)
        except Rejected:
            return None

    def _write_mark(self, following: int, *, force: bool = False) -> None:
        boot_id = "" if self._is_durable else self._boot
        self._mark.write(MarkState(self.epoch, following, boot_id), force=force)

    def _make_room(self, needed: int) -> None:
        """Delete a batch of old entries if ``needed`` more bytes would exceed the limit. The file never shrinks."""
        if self._queue and self._now is not None and self._entries.size() + needed > self._limit:
            self._entries.rotate(self._now - self._keep)

    @contextmanager
    def _committed(self, synchronous: Synchronous | None = None) -> Iterator[None]:
        """Run a transaction that also writes the queued entries, and deletes old ones if the journal is too large.

        It replaces the pending file, so it must be at least as durable. If it fails, roll back and raise JournalError.
        """
        try:
            self._database.execute(f"PRAGMA synchronous = {synchronous or self._synchronous}")
            self._database.execute("BEGIN IMMEDIATE")
            try:
                payload = sum(len(item.data) for item in self._queue if isinstance(item, Entry))
                self._make_room(payload + ENTRY_OVERHEAD * len(self._queue))
                for item in self._queue:
                    if isinstance(item, Entry):
                        self._entries.number(item)
                    else:
                        self._entries.add_tick(*item)
                yield
                self._make_room(0)
                newest = self._entries.newest()
                self._database.execute("COMMIT")
            except BaseException:
                if self._database.in_transaction:
                    self._database.execute("ROLLBACK")
                raise
        except sqlite3.Error as error:
            raise JournalError(f"{self.path}: cannot be written: {error}") from error
        self._queue.clear()
        self.newest = newest
        self._buffered = 0
        self._needs_commit = False
        self._pending.remove()


def _record(item: Entry | _Tick) -> Record:
    if isinstance(item, Entry):
        return PendingBundle(item)
    now, accepted, is_thinned = item
    return PendingUpdate(now, tuple(entry.name for entry in accepted), is_thinned)


def _broken(state: MarkState | None, epoch: int) -> str:
    """Return why a restarted robot might reuse sequence numbers of its ``epoch``, or an empty string.

    ``state`` is the content of the ``-mark`` file, which records the numbers that were sent.
    """
    if state is None:
        return "its -mark file is missing or damaged; keep that file together with the journal"
    if state.epoch != epoch:
        return "its -mark file belongs to another epoch; copy or move a journal only together with its -mark file"
    if state.boot and state.boot != boot():
        return "the machine was switched off before all entries were on the disk"
    return ""

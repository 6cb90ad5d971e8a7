"""Decides when the estimator receives each bundle.

Bundles are never split, so the ``data`` column of the output lists exactly which measurements were used.

Most bundles only extend the data after the newest checkpoint, which is cheap. Bundles that change a checkpoint or fill
a gap in a robot's odometry force a recomputation. Accepting them is called a *revision*. Revisions are batched, and an
agent makes them between updates where it can, from a quarter of a period after the previous one. A bundle is accepted:

- At the next update, if it is the robot's own, holds only data after the checkpoint, or is within 5 s of ``history``.
- In idle time, if it changes the checkpoint, once every active robot's data for that checkpoint has arrived, or 1.5 s
  after the last revision. The robot's newer bundles wait with it.
- With the next revision, within 5 s, if it fills a short gap in odometry that was already bridged.
- When its missing predecessors arrive, or after 8 s, if they leave a gap of more than 1 s.
- In a batch that is collected for up to 2 s, if it is over 10 s late. After six batches in a row, one is accepted per
  checkpoint.

With ``clock: estimated``, bundles do not wait for a revision, so late data delays the update.

An agent computes each checkpoint in the idle time before the update that needs it. An update must still wait if that
time is too short, if the robot's own measurements are late, or if ``period`` is 1 s or more. The agent then keeps
exchanging bundles between checkpoints.
"""

from collections import Counter, defaultdict
from dataclasses import dataclass, replace
from enum import Enum, auto
from heapq import heappop, heappush
from itertools import count
from math import inf

from dgorl.configuration import Configuration
from dgorl.estimator.times import CHECKPOINT_INTERVAL, LATE, checkpoint_due
from dgorl.live.clocks.shifting import Shifter
from dgorl.measurements import known_at
from dgorl.protocol.bundles.bundle import Ranges, Sealed
from dgorl.protocol.bundles.retiming import shift_bundle
from dgorl.protocol.bundles.wire import reopen
from dgorl.protocol.journal.schema import data_column

REVISION_INTERVAL_S = 1.5
"""While some robot's data is still missing, past results are recomputed at most once in this many seconds."""

LATE_BATCH_S = 2.0
"""Data that is over 10 s late is collected for up to this many seconds, because each batch causes a recomputation."""

PREDECESSOR_WAIT_S = 8.0
"""A bundle waits up to this many seconds for the one before it, because an odometry gap forces a relocalization."""

ODOMETRY_GAP_S = 1.0
"""A gap in the odometry of more than this many seconds ends a trajectory segment."""

FUTURE_BYTES = 4_000_000
"""The largest number of bytes with future timestamps that are kept from one epoch of a robot."""

NEAR_FUTURE_S = 1.0
"""Bundles more than this many seconds in the future wait in encoded form, which takes 25 times less memory."""


class Pacing(Enum):
    """When an update accepts delayed data that forces a recomputation of past results."""

    IMMEDIATE = auto()
    """At every update."""
    BATCHED = auto()
    """When the delayed data is complete or has waited long enough. This suits an agent without idle time."""
    DEFERRED = auto()
    """Only if the update must compute a checkpoint anyway. Otherwise the data waits for the next idle time."""


@dataclass(frozen=True, slots=True)
class _Queued:
    """A bundle that waits for the estimator. ``origin`` is the robot and epoch that made it.

    ``first`` and ``last`` span its measurements, and ``odometry_start`` and ``odometry_end`` its odometry, in seconds.
    An empty span runs from infinity to minus infinity.
    """

    sealed: Sealed
    origin: tuple[str, int]
    sequence: int
    first: float
    """The time at which the first measurement was complete."""
    last: float
    odometry_start: float
    odometry_end: float
    is_restored: bool = False
    """Whether it comes from the journal, which holds more than the history. Nobody has sent it late then."""

    @classmethod
    def of(cls, sealed: Sealed) -> _Queued:
        bundle = sealed.bundle
        stamps = [known_at(m) for m in bundle.measurements]
        return cls(
            sealed,
            (bundle.robot, bundle.epoch),
            bundle.sequence,
            min(stamps, default=inf),
            max(stamps, default=-inf),
            min((m.start for m in bundle.odometry), default=inf),
            max((m.end for m in bundle.odometry), default=-inf),
        )

    def is_late(self, now: float) -> bool:
        return now - self.first > LATE

    def changes(self, checkpoint: float) -> bool:
        return self.first <= checkpoint or self.odometry_start < checkpoint


class Feed:
    """Holds each bundle of measurements until an update at which the estimator can accept all of it.

    ``own`` is this robot's name and epoch. Its own bundles are never deferred to save a recomputation.
    ``rejected`` counts bundles that are too old or too far in the future. With ``clock: estimated``, nothing waits
    here, because the robots' timestamps are not comparable yet.
    """

    def __init__(self, configuration: Configuration, own: tuple[str, int] | None = None) -> None:
        self.rejected: Counter[str] = Counter()
        self._shared, self._own = configuration.clock != "estimated", own
        self._history = configuration.history
        self._waiting: list[_Queued] = []
        self._early: defaultdict[tuple[str, int], _Early] = defaultdict(_Early)
        self._order = count()
        self._late_before, self._late_since = inf, inf  # Bundles restored at startup do not wait.
        self._had_stopped = False
        self._updated = -inf
        self._revised = -inf
        """The time in seconds of the last update for which past results were allowed to be recomputed."""
        self._accepted: dict[tuple[str, int], Ranges] = {}
        self._odometry_end: dict[tuple[str, int], float] = {}
        """The end time of the accepted odometry of each epoch, in seconds."""

    @property
    def data(self) -> str:
        """All bundles passed to the estimator so far, as ``robot:epoch.FIRST-LAST`` items for the output's ``data``
        key.
        """
        return data_column(self._accepted)

    def offer(self, sealed: Sealed, *, is_restored: bool = False) -> None:
        """Queue a signed bundle of measurements that this robot made or received. Duplicates have no effect."""
        queued = _Queued.of(sealed)
        self._waiting.append(replace(queued, is_restored=True) if is_restored else queued)

    def due(
        self,
        now: float,
        *,
        takes_late: bool,
        final: bool = False,
        pacing: Pacing = Pacing.IMMEDIATE,
        delay: float = 0.0,
    ) -> tuple[Sealed, ...]:
        """Return the bundles to pass to the estimator before its update at ``now`` seconds, in sequence order.

        ``takes_late`` says whether this update accepts data that is more than 10 s late. ``final`` says that no update
        will follow. ``delay`` is the number of seconds by which the robot's clock is already past ``now``.
        """
        if not self._shared:
            return self._take_all()
        self._defer_future(now + delay)
        stopped = self._had_stopped = self._stopped(self._count_late(now), now) or final
        takes_late &= stopped
        if final or pacing is Pacing.IMMEDIATE:
            return self._take(now, now, revises=True, stopped=stopped, takes_late=takes_late, final=final)
        # The estimator counts batches of late data, and a replay of the journal sees only one batch per update.
        takes_late &= self._revised != now
        checkpoint = checkpoint_due(now)
        revises = (
            self._needs_checkpoint(now)
            or any(queued.origin == self._own and queued.changes(checkpoint) for queued in self._waiting)
            or any(self._is_expiring(queued, now) for queued in self._waiting if takes_late or not queued.is_late(now))
            or (pacing is Pacing.BATCHED and self._is_revision_due(now, takes_late))
        )
        return self._take(now, now, revises=revises, stopped=stopped, takes_late=takes_late and revises)

    def ahead(self, previous: float, now: float, *, takes_late: bool) -> tuple[Sealed, ...] | None:
        """Return the bundles to accept in the idle time between the updates at ``previous`` and ``now`` seconds.

        Returns None if there is nothing to compute in advance. An empty result means that no bundle is waiting, but the
        update needs a new checkpoint. ``takes_late`` is as in :meth:`due`.
        """
        if not self._shared:
            return self._take_all()
        checkpoint = checkpoint_due(now)
        if self._needs_checkpoint(now) and (previous < checkpoint or self._own in self._lagging(checkpoint)):
            return None  # The robot's own next bundle would change the checkpoint.
        stopped = now - self._late_since >= LATE_BATCH_S or (
            self._had_stopped and self._count_late(now) <= self._late_before
        )
        takes_late &= stopped
        if not (self._needs_checkpoint(now) or self._is_revision_due(now, takes_late)):
            return None
        return self._take(now, previous, revises=True, stopped=stopped, takes_late=takes_late)

    def _needs_checkpoint(self, now: float) -> bool:
        """Return whether the update at ``now`` seconds needs a checkpoint that has not been computed yet."""
        return self._revised == -inf or checkpoint_due(now) > checkpoint_due(self._revised)

    def _is_expiring(self, queued: _Queued, now: float) -> bool:
        """Return whether a waiting bundle will be too old for the estimator within 5 s, so it must not wait longer."""
        return 0.0 <= self._history - (now - min(queued.first, queued.odometry_start)) < CHECKPOINT_INTERVAL

    def _is_revision_due(self, now: float, takes_late: bool) -> bool:
        """Return whether the waiting bundles justify recomputing the latest checkpoint.

        Bundles that only fill a gap do not, because newer data of their robot is already in use.
        """
        if takes_late and self._count_late(now):
            return True
        checkpoint = checkpoint_due(now)
        ready = [q for q in self._waiting if q.last <= now and not q.is_late(now) and self._is_newest(q)]
        if not any(q.changes(checkpoint) and not self._would_leave_gap(q, now) for q in ready):
            return False
        is_complete = self._lagging(checkpoint) <= {q.origin for q in ready if q.odometry_end >= checkpoint}
        return is_complete or now - self._revised >= REVISION_INTERVAL_S

    def _lagging(self, checkpoint: float) -> set[tuple[str, int]]:
        """Return the (robot, epoch) pairs whose accepted odometry ends up to 10 s before ``checkpoint`` seconds."""
        return {origin for origin, end in self._odometry_end.items() if checkpoint - LATE <= end < checkpoint}

    def _take(
        self, now: float, until: float, *, revises: bool, stopped: bool, takes_late: bool, final: bool = False
    ) -> tuple[Sealed, ...]:
        """Remove and return the bundles for the update at ``now`` whose measurements end by ``until`` seconds.

        Only with ``revises`` does this include bundles that force a recomputation, and only with ``takes_late`` those
        that are over 10 s late. Until such late bundles have ``stopped`` arriving, the newer bundles of their robots
        wait too.
        """
        blocked = set() if stopped else {queued.origin for queued in self._waiting if queued.is_late(now)}
        if takes_late:
            self._late_before, self._late_since = 0, inf
        if revises:
            self._revised = now
        checkpoint = checkpoint_due(now)
        taken, waiting = [], []
        for queued in sorted(self._waiting, key=lambda queued: queued.sequence):
            if queued.sequence in self._accepted.get(queued.origin, ()):
                continue
            if (
                queued.origin in blocked
                or queued.last > until
                or (queued.is_late(now) and not takes_late)
                or (not final and self._would_leave_gap(queued, now))
            ):
                waiting.append(queued)
            elif not revises and self._needs_revision(queued, checkpoint):
                waiting.append(queued)
                if self._is_newest(queued):
                    blocked.add(queued.origin)  # Accepting its successors would leave a gap to fill.
            elif now - min(queued.first, queued.odometry_start) > self._history:
                if not queued.is_restored:
                    self.rejected["too late"] += 1
            else:
                self._note_accepted(queued)
                taken.append(queued.sealed)
        self._waiting = waiting
        return tuple(taken)

    def _take_all(self) -> tuple[Sealed, ...]:
        """Remove and return all bundles that have not been accepted before."""
        waiting, self._waiting, taken = self._waiting, [], []
        for queued in sorted(waiting, key=lambda queued: queued.sequence):
            if queued.sequence not in self._accepted.get(queued.origin, ()):
                self._note_accepted(queued)
                taken.append(queued.sealed)
        return tuple(taken)

    def _needs_revision(self, queued: _Queued, checkpoint: float) -> bool:
        fills_gap = queued.odometry_start < inf and not self._is_newest(queued)
        return fills_gap or queued.changes(checkpoint)

    def _is_newest(self, queued: _Queued) -> bool:
        """Return whether a bundle is newer than all that were accepted from the same epoch."""
        return queued.origin not in self._accepted or queued.sequence > self._accepted[queued.origin].high

    def _count_late(self, now: float) -> int:
        return sum(queued.is_late(now) for queued in self._waiting)

    def _defer_future(self, now: float) -> None:
        """Move future bundles to a queue of limited size, so that a peer with a wrong clock cannot exhaust memory."""
        waiting, self._waiting = self._waiting, []
        self._drop_superseded(waiting, now)
        for queued in waiting:
            if queued.last > now + NEAR_FUTURE_S:
                early = self._early[queued.origin]
                self.rejected["ahead of the clock"] += early.put(queued, next(self._order))
            else:
                self._waiting.append(queued)
        for early in self._early.values():
            self._waiting.extend(map(_Queued.of, early.due(now + NEAR_FUTURE_S)))
        self._early = defaultdict(_Early, {origin: early for origin, early in self._early.items() if early.waiting})

    def _drop_superseded(self, offered: list[_Queued], now: float) -> None:
        """Drop the bundles with future timestamps of each robot whose clock has been corrected since."""
        on_time = {q.origin: q for q in offered if now - LATE_BATCH_S <= q.sealed.bundle.cut <= now + NEAR_FUTURE_S}
        corrected = {robot for robot, _ in on_time}
        for origin, early in list(self._early.items()):
            if origin[0] in corrected and (origin not in on_time or on_time[origin].sequence > early.newest):
                self.rejected["ahead of the clock"] += len(self._early.pop(origin).waiting)

    def _stopped(self, late: int, now: float) -> bool:
        """Return whether late bundles have stopped arriving or have waited long enough.

        ``late`` is the number of late bundles that are waiting. Until this returns True, newer bundles of the same
        robots also wait, because a gap in the odometry forces a relocalization.
        """
        self._late_since = min(self._late_since, now) if late else inf
        before, self._late_before = self._late_before, late
        # After a long pause between updates, the batch has already been collected. Waiting again would make a busy
        # agent compute all missed checkpoints twice, first without their data.
        previous, self._updated = self._updated, now
        return late <= before or now - min(self._late_since, previous) >= LATE_BATCH_S

    def _would_leave_gap(self, queued: _Queued, now: float) -> bool:
        """Return whether a missing earlier bundle would leave a gap in the odometry before this one."""
        known = self._accepted.get(queued.origin)
        if not known or queued.sequence <= known.high or queued.sequence - 1 in known:
            return False
        has_gap = self._odometry_end[queued.origin] + ODOMETRY_GAP_S < queued.odometry_start < inf
        return has_gap and now - queued.first <= PREDECESSOR_WAIT_S

    def _note_accepted(self, queued: _Queued) -> None:
        self._accepted.setdefault(queued.origin, Ranges()).add(queued.sequence)
        self._odometry_end[queued.origin] = max(queued.odometry_end, self._odometry_end.get(queued.origin, -inf))


class _Early:
    """Bundles with future timestamps from one epoch, kept encoded to save memory.

    ``waiting`` is a heap of (due time in seconds, arrival order, signed bytes, time of the cut). ``newest`` is the
    highest sequence number.
    """

    def __init__(self) -> None:
        self.waiting: list[tuple[float, int, bytes, float]] = []
        self.newest = -1
        self._bytes = 0

    def put(self, queued: _Queued, order: int) -> int:
        """Keep a bundle until its last measurement is due, and return how many were dropped to make room."""
        data = queued.sealed.data
        heappush(self.waiting, (queued.last, order, data, queued.sealed.bundle.cut))
        self.newest = max(self.newest, queued.sequence)
        self._bytes += len(data)
        before = len(self.waiting)
        while self._bytes > FUTURE_BYTES:
            self._next()
        return before - len(self.waiting)

    def due(self, now: float) -> list[Sealed]:
        """Remove and return the bundles that are due at ``now`` seconds."""
        found = []
        while self.waiting and self.waiting[0][0] <= now:
            data, cut = self._next()
            sealed = reopen(data)
            if shift := cut - sealed.bundle.cut:  # The signed data is on its author's clock.
                sealed = Sealed(data, shift_bundle(sealed.bundle, shift, Shifter()))
            found.append(sealed)
        return found

    def _next(self) -> tuple[bytes, float]:
        _, _, data, cut = heappop(self.waiting)
        self._bytes -= len(data)
        return data, cut

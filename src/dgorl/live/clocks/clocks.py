"""Chooses the reference clock of a team and estimates the map from every other clock to it.

Robots timestamp measurements with their own clocks, which have offsets and drift. Every message is sent before it is
received, so each clock sample (a send time and a receive time) bounds the difference between two clocks. The delays
need not be known or symmetric.

1. ``lines`` finds the polygon of offsets and drifts that satisfy all bounds for a pair of clocks. Its centroid is the
   estimate, and its second moments are the covariance.
2. ``maps`` combines all pairs by least squares at a checkpoint every 5 s. Each map starts where the previous one ended,
   so team time is continuous. A clock takes part once it is known to 60 ms.
3. ``Chain`` caches the checkpoints, and discards those that a late sample would change.
4. ``Clocks`` chooses the oldest clock as the reference, so that robots agree without negotiating. A first chain,
   relative to the robot's own clock, shows when each clock began. Near ties are resolved by name.

Equal samples give bit-identical maps in any order of arrival.
"""

from bisect import bisect_right
from collections import Counter
from collections.abc import Sequence
from itertools import pairwise
from math import floor, inf

from dgorl.estimator.times import CHECKPOINT_INTERVAL
from dgorl.live.clocks.lines import Pair, pair_point
from dgorl.live.clocks.maps import LAG, MEMORY, ClockCheckpoint, ClockMap, Pairs, next_checkpoint
from dgorl.measurements import LARGEST, ClockKey, ClockReading

Piece = tuple[float, ClockMap]
"""The start in seconds of a 5 s interval of team time, and one clock's conversion to team time in that interval."""


class Chain:
    """Converts every robot's clock to team time, which is the time of the ``reference`` clock.

    The conversion is piecewise linear, with one piece per 5 s. The pieces are computed on demand and cached.
    """

    def __init__(self, reference: ClockKey) -> None:
        self.reference = reference
        own = ClockMap(-LARGEST, CHECKPOINT_INTERVAL - LARGEST, 0.0, 0.0, 0.0, -inf, -inf)
        self._checkpoints = [ClockCheckpoint(-LARGEST, {reference: own})]
        self.pieces: dict[ClockKey, list[Piece]] = {}
        self._latest: dict[ClockKey, float] = {}
        self._gaps: list[int] = []

    def invalidate(self, stamps: Sequence[tuple[ClockKey, float]]) -> None:
        """Discard the cached conversions that a late message with these (clock, timestamp) pairs would change."""
        checkpoints = self._checkpoints
        if any(stamp <= self._latest.get(key, -inf) for key, stamp in stamps):
            keep = next(
                (k for k, checkpoint in enumerate(checkpoints) if checkpoint.depends_on(stamps)), len(checkpoints)
            )
            del checkpoints[max(keep, 1) :]
        for k in self._gaps:
            if k < len(checkpoints) and checkpoints[k - 1].precedes(stamps, checkpoints[k].stamp):
                del checkpoints[k:]

    def advance(self, g: float, pairs: Pairs) -> None:
        """Compute the clock conversions up to team time ``g`` in seconds, from the message timestamps in ``pairs``."""
        checkpoint: ClockCheckpoint | None = self._checkpoints[-1]
        while checkpoint is not None:
            checkpoint = next_checkpoint(checkpoint, pairs, g)
            self._checkpoints += [checkpoint] if checkpoint is not None else []
        self.pieces, self._latest = {}, {}
        stamps = [known.stamp for known in self._checkpoints]
        self._gaps = [k for k, (a, b) in enumerate(pairwise(stamps), 1) if b > a + CHECKPOINT_INTERVAL]
        for checkpoint in self._checkpoints:
            for key, seen in checkpoint.predictions.items():
                self._latest[key] = max(seen.latest, self._latest.get(key, -inf))
            for key, clock_map in checkpoint.maps.items():
                self.pieces.setdefault(key, []).append((checkpoint.stamp, clock_map))

    def team(self, key: ClockKey, local: float) -> float | None:
        """Convert a clock's timestamp to the reference clock's time, or return None if it is not synchronized."""
        pieces = self.pieces.get(key)
        if not pieces:
            return None
        k = len(pieces) - 1
        while k > 0 and local <= (pieces[k][1].begin if pieces[k][1].since == -inf else pieces[k][1].since):
            k -= 1
        g, clock_map = pieces[k]
        return clock_map.team(g, local)

    def local(self, key: ClockKey, team: float) -> float | None:
        """Convert a time on the reference clock to the clock ``key``, or return None if it is not synchronized."""
        pieces = self.pieces.get(key)
        if not pieces:
            return None
        g, clock_map = pieces[max(bisect_right(pieces, team, key=lambda piece: piece[0]) - 1, 0)]
        return clock_map.local(g, team)

    def forget(self, before: float) -> None:
        """Drop the clock conversions older than ``before`` seconds, except for the newest of them."""
        old = bisect_right(self._checkpoints, before, key=lambda checkpoint: checkpoint.stamp) - 1
        if old > 0:
            del self._checkpoints[:old]


SAME_AGE_S = 7.3
"""Among the clocks that began within this many seconds of the oldest, the first by name is the reference."""

SAMPLES_WAITING = 20_000
"""The largest number of samples that wait because neither of their clocks is synchronized yet."""


class Clocks:
    """One robot's estimate of how each robot's clock converts to team time, the time base that all share.

    ``home`` is the robot's own clock. A clock sample is the send and receive time of one message. Samples that arrive
    more than ``history`` seconds late are rejected.
    """

    def __init__(self, home: ClockKey, history: float) -> None:
        self.home = home
        self.rejected: Counter[str] = Counter()
        self._history = history
        self._pending: dict[ClockReading, None] = {}
        self._pairs: dict[ClockKey, dict[ClockKey, Pair]] = {}
        self._births: dict[ClockKey, float] = {}
        self._own = self.chain = Chain(home)
        self._last = -inf
        self._last_own = -inf

    def add(self, sample: ClockReading) -> None:
        """Queue the send and receive time of one message. Order and duplicates have no effect."""
        self._pending[sample] = None

    def add_birth(self, clock: ClockKey, stamp: float) -> None:
        """Record when a clock began, in its own time. By default, this is the time of its first sample."""
        self._births[clock] = min(stamp, self._births.get(clock, inf))

    def advance(self, local: float) -> bool:
        """Extend the clock conversions to the time ``local`` on this robot's clock.

        Return whether any may have changed.
        """
        own, team = _checkpoint_time(local), _checkpoint_time(self.chain.team(self.home, local))
        if own <= self._last_own and team <= self._last:
            return False
        self._own.advance(own, self._pairs)
        while self._accept(local):
            self._own.advance(own, self._pairs)
        self._choose(local)
        self._last_own, self._last = own, _checkpoint_time(self.chain.team(self.home, local))
        self._forget(local)
        return True

    def _accept(self, local: float) -> bool:
        """Start using the queued message timings that involve a synchronized clock, and return whether any was new.

        Only those up to the time ``local`` on this robot's clock are taken.
        """
        waiting: dict[ClockReading, None] = {}
        accepted = False
        for sample in self._pending:
            a, b, point, sent_by_a = pair_point(sample)
            stamps = ((a, point[0]), (b, point[1]))
            times = [time for key, stamp in stamps if (time := self._own.team(key, stamp)) is not None]
            if not times or min(times) > local:
                waiting[sample] = None
            elif max(times) < local - self._history:
                self.rejected["clock reading too late"] += 1
            else:
                pair = self._pairs.setdefault(a, {}).setdefault(b, Pair())
                self._pairs.setdefault(b, {})[a] = pair
                if pair.add(point, sent_by_a):
                    accepted = True
                    for key, stamp in stamps:
                        self.add_birth(key, stamp)
                    for chain in (self._own, self.chain):
                        chain.invalidate(stamps)
        self._pending = dict(list(waiting.items())[-SAMPLES_WAITING:])
        return accepted

    def _choose(self, local: float) -> None:
        """Choose as the reference the oldest clock to which this robot's clock can be synchronized."""
        first = {key: pieces[-1][1] for key, pieces in self._own.pieces.items()}
        births = {
            key: clock_map.entered + self._births.get(key, clock_map.shown) - clock_map.shown
            for key, clock_map in first.items()
        }
        births[self.home] = self._births.get(self.home, local)
        oldest = min(births.values())
        for key in sorted(births, key=lambda key: (max(births[key], oldest + SAME_AGE_S), key)):
            chain = self._own if key == self.home else self.chain if key == self.chain.reference else Chain(key)
            if chain is not self._own:
                team = self.chain.team(self.home, local) if chain is self.chain else self._own.local(key, local)
                chain.advance(_checkpoint_time(team), self._pairs)
            if self.home in chain.pieces:
                self.chain = chain
                return

    def _forget(self, local: float) -> None:
        """Drop the message timings and clock conversions that are too old to be needed again."""
        before = local - self._history - LAG - MEMORY - 3 * CHECKPOINT_INTERVAL
        for a, others in self._pairs.items():
            for b, pair in others.items():
                for axis, key in enumerate((a, b)):
                    stamp = self._own.local(key, before)
                    if a < b and stamp is not None:
                        pair.forget(stamp, axis)
                        break
        self._own.forget(before)
        if self.chain is not self._own:
            team = self.chain.team(self.home, before)
            self.chain.forget(-inf if team is None else team)


def _checkpoint_time(time: float | None) -> float:
    """Round a time down to the start of its 5 s interval of clock conversion. None gives minus infinity."""
    return -inf if time is None else floor(time / CHECKPOINT_INTERVAL) * CHECKPOINT_INTERVAL

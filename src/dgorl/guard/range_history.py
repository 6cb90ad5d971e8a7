"""The ranges to one peer, without single outliers and without the sudden excess that a reflection adds."""

from collections import deque
from math import exp, inf, isfinite

from dgorl.estimate import FreshData
from dgorl.guard.blockage import Blockage
from dgorl.guard.tuning import TUNING

SAME_TIME_S = 2e-3
"""Two timestamps of one measurement differ by less than this, although estimated clocks are corrected in between."""


class RangeHistory:
    """Follows the distance to a peer, which cannot change faster than the two robots move.

    A range that grows faster has gained an excess. That is subtracted until the range falls back, or it has faded.
    """

    def __init__(self) -> None:
        self.stamp = -inf
        """The time of the newest range in seconds."""
        self.heard_at = -inf
        """The time at which it arrived."""
        self.blockage: Blockage | None = None
        """Only a tag has one."""
        self.distance = inf
        """In meters."""
        self._last: deque[float] = deque(maxlen=3)
        self._excess = 0.0
        self.travel_m = 0.0
        self._lag_m = 0.0
        """The travel of both robots since the newest range, and between the last two."""
        self._lowest = -inf
        self._highest = inf
        """The bounds that the motion puts on the next range."""
        self._farthest = inf
        """The same upper bound, which a few ranges that are far too short do not lower."""
        self.absurd_at = -inf
        """The time of the last range that was far above that."""
        self._absurd: deque[float] = deque(maxlen=TUNING.agreeing_ranges)

    @property
    def present_distance(self) -> float:
        """The distance in meters if half of the travel since the newest range has led closer."""
        return max(self.distance - self.travel_m / 2, 0.0)

    def is_absurd(self, distance: float) -> bool:
        """Return whether neither motion nor an obstacle can have made the distance so many meters long."""
        return distance > self._farthest + TUNING.largest_jump_m

    def move(self, travel_m: float, elapsed_s: float) -> None:
        """Note that the two robots have together traveled this far."""
        travel_m += TUNING.unexplained_speed * elapsed_s
        self.travel_m += travel_m
        self._lowest -= travel_m
        self._highest += travel_m
        self._farthest += travel_m
        if self._excess:
            self._excess *= exp(-elapsed_s / TUNING.excess_s)

    def take(self, fresh: FreshData, now: float) -> float | None:
        """Take the fresh data of ``now`` seconds. Return the corrected mean of the new ones, if any."""
        before = self.stamp
        since = max(before, self.absurd_at) + SAME_TIME_S
        total = 0.0
        count = 0
        for index, (age, distance) in enumerate(fresh.ranges):
            if now - age > since and self.is_absurd(distance - TUNING.carrying_speed * (now - age - since)):
                self._take_absurd(distance, now - age)
            elif now - age > since and isfinite(distance):
                if now - age - self.stamp > TUNING.silence_s:
                    self._last.clear()
                self._last.append(distance)
                self._absurd.clear()
                if self.blockage is not None:
                    self.blockage.add(fresh.antennas[index] if index < len(fresh.antennas) else 0, distance)
                self.stamp = now - age
                self.heard_at = now
                total += distance
                count += 1
        if not count:
            return None
        median = sorted(self._last)[(len(self._last) - 1) // 2]
        noise = TUNING.range_sigma_m + fresh.lever_arm
        # The median lags, so a shorter range counts at once, as far as the motion explains it.
        lowest = min(median, self._lowest - self._lag_m)
        newest = max(self._last[-1], lowest)
        self._lag_m = self.travel_m
        self.travel_m = 0.0
        surplus = max(median - noise - self._highest, 0.0)
        deficit = max(self._lowest - median - noise, 0.0)
        self._excess = min(max(self._excess + surplus - deficit, 0.0), TUNING.largest_excess_m)
        self._highest = min(self._highest + surplus, median)
        self._lowest = max(self._lowest - deficit, median)
        fallen = self._farthest - TUNING.carrying_speed * (self.stamp - before) if before > -inf else median
        self._farthest = max(median, fallen)
        self.distance = max(min(median, newest) - self._excess, 0.0)
        return max(min(max(total / count, lowest), median + noise) - self._excess, 0.0)

    def _take_absurd(self, distance: float, stamp: float) -> None:
        """Believe ranges that agree on a distance nearby, because one of the robots may have been put down there."""
        self.absurd_at = stamp
        self._absurd.append(distance)
        agree = (
            len(self._absurd) == TUNING.agreeing_ranges and max(self._absurd) - min(self._absurd) < 2 * TUNING.lost_m
        )
        if agree and distance < self._farthest + TUNING.out_of_reach_m:
            self._farthest = distance

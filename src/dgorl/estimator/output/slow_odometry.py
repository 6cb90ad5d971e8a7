"""Slow odometry, whose next step is not late but only not due yet.

Between two steps a robot may have turned, which would move all its peers in its frame. Its estimate therefore
describes a time that its odometry covers. A live robot goes back to its newest step, and a replay waits for the next.
"""

from bisect import bisect_right
from collections import defaultdict
from collections.abc import Iterable
from math import inf
from statistics import median

from dgorl.estimator.store.view import MeasurementView
from dgorl.measurements import Measurement, Movement

SLOW_STEP_S = 0.22
"""Odometry is slow if its steps are longer than this many seconds, which is a rate below 5 Hz."""
PREDICTED_S = 0.1
"""A replay predicts a motion of up to this many seconds, as it does between the steps of fast odometry."""
JITTER_S = 0.3
"""A step is late if it has not arrived this many seconds after it was due."""
LONGEST_DELAY_S = 1.5
"""No estimate describes a time that is more than this many seconds ago."""


def find_estimate_time(view: MeasurementView, robot: str, now: float) -> float:
    """Return the end of a robot's odometry if that is slow and on schedule at ``now`` seconds, and else ``now``."""
    segment = view.segment_at(robot, now)
    end: float = segment.core.reported_until(now) if segment else now
    if not 0.0 < now - end <= LONGEST_DELAY_S:
        return now
    step = median(last - first for first, last in view.trajectories[robot].core.spans[-3:].tolist())
    return end if step > SLOW_STEP_S and now - end <= step + JITTER_S else now


class Timestamps:
    """Keeps the timestamps of one robot's successive estimates from decreasing.

    While a step is late, estimates describe the present. That step then ends before the last of them, which no function
    of the measurements can know. Only the choice of the time depends on earlier updates, and not the estimate for it.
    """

    def __init__(self) -> None:
        self._latest = -inf

    def choose(self, wanted: float, now: float) -> float:
        """Return ``wanted`` seconds, or the previous timestamp if that is later and ``now`` has not gone back."""
        self._latest = self._latest if wanted < self._latest <= now else wanted
        return self._latest

    def choose_on_own_clock(self, wanted: float, now: float, own_now: float) -> tuple[float, float]:
        """Choose as above, but on the robot's clock, which shows ``own_now``. Return the team's time and its own."""
        own = own_now - (now - wanted)
        chosen = self.choose(own, own_now)
        return wanted + (chosen - own), chosen


class SlowSteps:
    """The steps of those robots of a recording whose odometry is slow."""

    def __init__(self, measurements: Iterable[Measurement]) -> None:
        spans: defaultdict[str, list[tuple[float, float]]] = defaultdict(list)
        for m in measurements:
            if isinstance(m, Movement):
                spans[m.robot].append((m.start, m.end))
        self._spans = [sorted(own) for own in spans.values() if median(b - a for a, b in own) > SLOW_STEP_S]

    def completed_at(self, stamp: float) -> float:
        """Return the time at which the steps that are under way at ``stamp`` seconds have ended."""
        ends = (own[k - 1][1] for own in self._spans if (k := bisect_right(own, (stamp - PREDICTED_S,))))
        return max([stamp, *(end for end in ends if end <= stamp + LONGEST_DELAY_S)])

"""Recognizes an angle-of-arrival radio with two antennas, which reports a peer behind it as if it were in front.

When a robot turns, a true bearing changes by the opposite angle, and a mirrored one by the same angle. Such a radio
shows both, and never reports a direction behind the robot.
"""

from collections import defaultdict, deque
from collections.abc import Sequence
from itertools import starmap
from math import inf, pi, remainder, tau

import numpy as np

from dgorl.configuration import Bearings
from dgorl.findings import Code
from dgorl.measurements import Bearing, Measurement, Movement
from dgorl.se2 import Array, wrap
from dgorl.sensing.faults import SensorFault
from dgorl.sensing.rest import motion_of

INTERVAL_S, LEAST_TURN_RAD = 1.0, 0.25
"""Bearings are compared over one to two such intervals, if the robot turned more than this meanwhile."""
NOISE_RAD, OUTLIER_SHARE = 0.3, 0.03
"""All bearings but the outliers must lie within this angle of the robot's front half."""
LEAST_COUNT, LEAST_SHARE = 10, 0.2
"""Both true and mirrored changes must make up this number and this fraction of the comparisons."""
LEAST_SECONDS, LEAST_SECONDS_UNSEEN = 4, 15
"""Each kind must occur in this many different seconds, because close passes of peers can look mirrored.

The larger number applies unless a peer has been seen to cross the robot's side.
"""
TURN_INTERVAL_S = 0.1
"""The turns of faster odometry are summed up over this time."""
LIVE_SPAN_S, LIVE_INTERVAL_S = 30.0, 2.0
"""A live check judges the bearings of this many seconds, at this interval."""


class MirrorWatch:
    """Judges one robot's bearings by those of the last ``span_s`` seconds.

    The ``fault`` ends once the sensor has shown that it measures behind the robot.
    """

    def __init__(self, robot: str, span_s: float = LIVE_SPAN_S) -> None:
        self.fault: SensorFault | None = None
        self._robot = robot
        self._span_s = span_s
        self._bearings = deque[Bearing]()
        self._turns: dict[int, float] = {}
        """The turn in radians up to each multiple of ``TURN_INTERVAL_S``, since the one before."""
        self._total = 0
        self._behind = 0
        self._judged = -inf

    def add_odometry(self, step: Movement) -> None:
        """Keep the turn of a step, which the bearings must show."""
        index = round(step.end / TURN_INTERVAL_S)
        self._turns[index] = self._turns.get(index, 0.0) + motion_of(step)[2]
        if len(self._turns) > 2 * self._span_s / TURN_INTERVAL_S:  # The odometry may be ahead of the bearings.
            del self._turns[next(iter(self._turns))]

    def add_bearing(self, m: Bearing) -> None:
        """Keep a bearing."""
        self._total += 1
        self._behind += abs(remainder(m.bearing, tau)) > pi / 2 + NOISE_RAD
        self._bearings.append(m)
        while self._bearings[0].stamp < m.stamp - self._span_s:
            self._bearings.popleft()

    def follow(self, m: Bearing) -> None:
        """Keep a bearing of a live robot, and judge if that is due."""
        self.add_bearing(m)
        if m.stamp // LIVE_INTERVAL_S > self._judged:
            self._judged = m.stamp // LIVE_INTERVAL_S
            self.judge()

    def judge(self) -> None:
        """Set or end the fault."""
        if self._behind > OUTLIER_SHARE * self._total:
            self.fault = None
        elif self.fault is None and self._bearings and self._turns and self._shows_both_changes():
            symptom = "reports peers behind it as if they were in front, like a radio with two antennas"
            action = "only the side, left or right, is used"
            advice = "list it under `bearings.mirrored`"
            since = min(m.stamp for m in self._bearings)
            code = Code.BEARINGS_MIRRORED
            self.fault = SensorFault(self._robot, "bearing sensor", since, symptom, action, advice, code)

    def _shows_both_changes(self) -> bool:
        """Return whether the bearings have changed both against the robot's turns and with them."""
        series = defaultdict[str, set[tuple[float, float]]](set)
        for m in self._bearings:
            series[m.target].add((m.stamp, m.bearing))
        indices = sorted(self._turns)
        path = TURN_INTERVAL_S * np.array(indices), np.cumsum([self._turns[index] for index in indices])
        targets = [np.array(sorted(rows)).T for rows in series.values()]
        comparisons = []
        for stamps, angles in targets:
            last = np.minimum(np.searchsorted(stamps, stamps + INTERVAL_S), len(stamps) - 1)
            turns = np.interp(stamps[last], *path) - np.interp(stamps, *path)
            is_used = (np.abs(turns) > LEAST_TURN_RAD) & (stamps[last] - stamps <= 2 * INTERVAL_S)
            comparisons.append([np.floor(stamps[is_used]), wrap(angles[last] - angles)[is_used] / turns[is_used]])
        seconds, ratios = np.concatenate(comparisons, axis=1)
        least = max(LEAST_COUNT, LEAST_SHARE * len(ratios))
        least_seconds = LEAST_SECONDS if sum(starmap(_count_crossings, targets)) > 0 else LEAST_SECONDS_UNSEEN
        kinds = (seconds[(sign * ratios > 0.5) & (sign * ratios < 2.0)] for sign in (-1, 1))
        return all(len(kind) >= least and len(set(kind.tolist())) >= least_seconds for kind in kinds)


def _count_crossings(stamps: Array, angles: Array) -> int:
    """Return how often a target has returned from the robot's side, less twice how often it has vanished there.

    A mirrored sensor follows a peer that passes behind the robot, whereas a camera loses it.
    """
    if len(stamps) < 2:
        return 0
    is_aside = np.abs(wrap(angles)) > pi / 2 - NOISE_RAD
    intervals = np.diff(stamps, append=inf)
    vanishes = intervals > 2.5 * np.median(intervals)
    returns = is_aside[:-1] & ~is_aside[1:] & ~vanishes[:-1]
    return int(returns.sum() - 2 * (is_aside & vanishes).sum())


def find_mirrored_bearings(measurements: Sequence[Measurement], settings: Bearings) -> list[SensorFault]:
    """Return a fault for each robot of a recording whose bearings look mirrored although it is not declared."""
    observers = sorted({m.observer for m in measurements if isinstance(m, Bearing)})
    watches = {robot: MirrorWatch(robot, inf) for robot in observers if not settings.is_mirrored(robot)}
    for m in measurements:
        if isinstance(m, Bearing) and m.observer in watches:
            watches[m.observer].add_bearing(m)
        elif isinstance(m, Movement) and m.robot in watches:
            watches[m.robot].add_odometry(m)
    for watch in watches.values():
        watch.judge()
    return [watch.fault for watch in watches.values() if watch.fault is not None]

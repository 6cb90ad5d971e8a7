"""Recognizes two antennas of a robot that have each other's names.

Such a robot sees every peer in a mirror, and all ranges fit. Only its own turns show the fault: a true direction turns
against the robot, and a mirrored one with it.
"""

from collections import defaultdict, deque
from math import floor, inf, remainder, sqrt, tau
from statistics import fmean
from typing import NamedTuple

import numpy as np

from dgorl.configuration import Configuration
from dgorl.findings import Code
from dgorl.measurements import Movement, Range
from dgorl.se2 import Array
from dgorl.sensing.check import Check
from dgorl.sensing.faults import SensorFault
from dgorl.sensing.radio import antennas_of
from dgorl.sensing.rest import motion_of

_INTERVAL_S = 1.0
"""The ranges of this time give one direction."""
_INTERVALS = 30
"""This many changes of a peer's direction are judged together."""
_LEAST_INTERVALS = 8
_LEAST_SPREAD_RAD2 = 0.2
"""The turns must vary by this sum of squares, because a peer that passes changes its direction steadily too."""
_LEAST_SLOPE = 0.5
_LEAST_SIGMAS = 4.0
"""The direction must follow the turns by this share, and by this many standard errors."""
_LEAST_WIDTH_M = 0.05
"""Antennas that are nearer to one line give no direction."""


class _Direction(NamedTuple):
    """The bearing of a peer in the interval with this number, in radians."""

    interval: int
    bearing: float


class WiringCheck(Check[Range]):
    """Withholds the ranges of all antennas but one while the directions from them are mirrored.

    Each of the possible swaps gives another direction, and the turns do not show which one it is.
    """

    subject = Range
    omission = "range of swapped antennas"

    def __init__(self, robot: str, configuration: Configuration, *, is_live: bool) -> None:
        super().__init__(robot, configuration, is_live=is_live)
        antennas = {name: place for name, place in antennas_of(configuration, robot).items() if name}
        self._names = list(antennas)
        places = np.array([place[:2] for place in antennas.values()]).reshape(-1, 2)
        levers = places - places.mean(axis=0) if len(places) > 2 else np.zeros((2, 2))
        has_direction = np.linalg.svd(levers, compute_uv=False)[-1] > _LEAST_WIDTH_M
        self._solver = -np.linalg.pinv(levers) if has_direction else None
        self._headings: dict[int, list[float]] = {}
        self._heading = 0.0
        self._ranges: dict[str, tuple[int, defaultdict[str, dict[float, float]]]] = {}
        """For each peer, the present interval and its ranges by antenna and timestamp."""
        self._last: dict[str, _Direction] = {}
        self._changes = defaultdict[str, deque[tuple[float, float]]](lambda: deque(maxlen=_INTERVALS))
        self._since = inf

    def observe_odometry(self, step: Movement) -> None:
        """Follow the robot's heading."""
        if self._solver is None:
            return
        turn = motion_of(step)[2]
        self._headings.setdefault(floor((step.start + step.end) / 2 / _INTERVAL_S), []).append(self._heading + turn / 2)
        self._heading += turn
        if len(self._headings) > _INTERVALS:
            del self._headings[next(iter(self._headings))]

    def observe(self, m: Range) -> None:
        """Collect a range, and judge the interval that it ends."""
        if self._solver is None or m.from_antenna not in self._names:
            return
        interval = floor(m.stamp / _INTERVAL_S)
        present, ranges = self._ranges.get(m.peer) or (interval, defaultdict(dict))
        if interval > present:
            self._conclude_interval(m.peer, present, ranges)
            present, ranges = interval, defaultdict(dict)
        if interval == present:
            ranges[m.from_antenna][m.stamp] = m.range
        self._ranges[m.peer] = present, ranges

    def correct(self, m: Range) -> Range | None:
        """Keep only the ranges of the first antenna. Earlier ones stay, so that they equal the copies in use."""
        return m if m.from_antenna not in self._names[1:] or m.stamp < self._since else None

    def _conclude_interval(self, peer: str, interval: int, ranges: dict[str, dict[float, float]]) -> None:
        assert self._solver is not None
        if len(ranges) < len(self._names):
            return
        x, y = self._solver @ [np.median(list(ranges[name].values())) for name in self._names]
        last = self._last.get(peer)
        self._last[peer] = _Direction(interval, float(np.arctan2(y, x)))
        if last is not None and last.interval == interval - 1 and self._headings.keys() >= {last.interval, interval}:
            turn = fmean(self._headings[interval]) - fmean(self._headings[last.interval])
            self._changes[peer].append((turn, remainder(self._last[peer].bearing - last.bearing, tau)))
            self._judge(np.array(self._changes[peer]), (interval + 1) * _INTERVAL_S)

    def _judge(self, changes: Array, now: float) -> None:
        """Fit a line to the changes (N, 2) of the heading and of a direction. Its slope is -1, or 1 in a mirror."""
        turns, bearings = (changes - changes.mean(axis=0)).T
        spread = float(turns @ turns)
        if len(changes) < _LEAST_INTERVALS or spread < _LEAST_SPREAD_RAD2:
            return
        slope = float(turns @ bearings) / spread
        error = sqrt(float(np.sum((bearings - slope * turns) ** 2)) / (len(changes) - 2) / spread)
        if abs(slope) < max(_LEAST_SLOPE, _LEAST_SIGMAS * error):
            return
        if slope < 0:
            self.fault = None
        elif self.fault is None:
            self._since = now if self.is_live else -inf
            symptom = "names are probably swapped, because the peers seem to circle the robot whenever it turns"
            action = f"only the ranges of the antenna `{self._names[0]}` are used"
            advice = "check the names and the positions under `antennas`, where y points to the left"
            self.fault = SensorFault(self.robot, "antenna", now, symptom, action, advice, Code.ANTENNAS_SWAPPED)

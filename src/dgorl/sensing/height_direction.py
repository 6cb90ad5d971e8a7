"""Recognizes a z that points down, as that of an autopilot does, by a take-off that sinks below its start."""

from collections import deque
from math import dist, hypot, inf, sqrt
from statistics import fmean
from typing import NamedTuple

from dgorl.configuration import Configuration
from dgorl.findings import Code
from dgorl.measurements import Height, Movement
from dgorl.sensing.check import Check
from dgorl.sensing.faults import SensorFault
from dgorl.sensing.height_offsets import configured_offset
from dgorl.sensing.rest import motion_of

CLIMB_M = 0.3
"""A robot may fly if its z has varied by this much. That of wheels is constant."""
ALOFT_M = 1.0
"""A z that begins farther from zero, and not constant, is that of a drone whose take-off was not recorded."""
POINTS_DOWN = "sinks below its start as soon as it moves, so its z probably points down, as in NED"

_AVERAGED_S = 0.95
"""The mean over this time shows a climb, so that noise does not."""
_SUNK_M = 0.8
_STEEPEST_RAMP = 0.3
"""A robot that first sinks this far, and more steeply than on this slope, has taken off with a z that points down."""
_NOISE_SIGMAS = 5.0
_BAROMETER_DRIFT = 0.05
"""A height that sinks by less than this many m/s may only drift."""


class _Sample(NamedTuple):
    stamp: float
    xy: tuple[float, float]
    z: float


class TakeOff:
    """Tells from one robot's positions whether their z ``points_down``."""

    def __init__(self) -> None:
        self.sunk_at = inf
        """The time in seconds at which it sank too steeply for a ramp."""
        self.has_risen = False
        self._recent = deque[_Sample]()
        self._began = inf
        self._start = 0.0
        self._squares = 0.0
        self._bends = 0
        """The sum of the squared second differences of z, in which a steady climb cancels, and their number."""
        self._left_at: tuple[float, float] | None = None
        """The last position at the level of the start."""

    @property
    def points_down(self) -> bool:
        """Whether it has sunk like that, and has never risen above its start."""
        return self.sunk_at < inf and not self.has_risen

    def add(self, stamp: float, xy: tuple[float, float], z: float) -> None:
        """Take the next position in meters, at ``stamp`` seconds."""
        if len(self._recent) > 1:
            self._squares += (z - 2 * self._recent[-1].z + self._recent[-2].z) ** 2
            self._bends += 1
        self._recent.append(_Sample(stamp, xy, z))
        while self._recent[0].stamp < stamp - _AVERAGED_S:
            self._recent.popleft()
        level = fmean(each.z for each in self._recent)
        middle = self._recent[len(self._recent) // 2].xy
        self._began = min(self._began, stamp)
        if stamp <= self._began + _AVERAGED_S:
            self._start = level
        self.has_risen |= level > max(self._start, 0.0) + CLIMB_M or self._start > ALOFT_M
        if self._left_at is None or level > self._start - CLIMB_M / 2:
            self._left_at = middle
        # Both the start and the level are means of noisy samples.
        sigma = sqrt(2 * self._squares / (6 * max(self._bends, 1) * len(self._recent)))
        if self._start - level > max(_SUNK_M, _NOISE_SIGMAS * sigma, _STEEPEST_RAMP * dist(self._left_at, middle)):
            self.sunk_at = min(self.sunk_at, stamp)


class HeightCheck(Check[Height]):
    """Withholds the heights of a robot whose z points down, until it rises above its start.

    Turning them over would mislead if the robot has really flown down from a roof.
    """

    subject = Height
    omission = "height that points down"

    def __init__(self, robot: str, configuration: Configuration, *, is_live: bool) -> None:
        super().__init__(robot, configuration, is_live=is_live)
        self._take_off = TakeOff()
        self._is_declared = bool(configuration.heights_from_odometry or configured_offset(configuration, robot))
        self._latest = -inf
        self._travel_m = 0.0

    def observe_odometry(self, step: Movement) -> None:
        """Count the distance on which a ramp could have led down."""
        self._travel_m += hypot(*motion_of(step)[:2])

    def observe(self, m: Height) -> None:
        """Follow the take-off."""
        if self._is_declared or self._take_off.has_risen or m.stamp <= self._latest:
            return
        self._latest = m.stamp
        # The drift counts as a ramp along a second axis.
        self._take_off.add(m.stamp, (self._travel_m, m.stamp * _BAROMETER_DRIFT / _STEEPEST_RAMP), m.z)
        if not self._take_off.points_down:
            self.fault = None
        elif self.fault is None:
            advice = f"send heights that point up, or give the level of a roof as `devices.{self.robot}.height_offset`"
            action = "these heights are left out"
            self.fault = SensorFault(self.robot, "height", m.stamp, POINTS_DOWN, action, advice, Code.HEIGHT_INVERTED)

    def correct(self, m: Height) -> Height | None:
        """Withhold a height. Those of the take-off stay, so that the robot is not taken to be on the ground."""
        return m if m.stamp < self._take_off.sunk_at else None

"""Recognizes a gyro whose driver reports slow turns as exactly zero. Such a zero only says that the turn is slow."""

from collections.abc import Sequence
from math import inf

from msgspec import Struct
from msgspec.structs import astuple

from dgorl.findings import Code
from dgorl.sensing.faults import SensorFault

HARMLESS_RAD_S = 0.003
"""A narrower dead band hides no more than the gyro's bias does."""
LEAST_STEPS = 2.5
"""A gap around zero is a dead band if it spans this many steps of the gyro's resolution."""
LEAST_ZEROS = 5
"""This many zeros show a dead band. Fewer may be the samples of a coarse gyro that passes through zero."""


class DeadBand(Struct, frozen=True):
    """What a gyro's samples show about the gap around zero. Rates are in rad/s.

    ``edge`` is the smallest magnitude other than zero, and ``resolution`` the smallest difference between magnitudes.
    ``last`` is the latest magnitude other than zero. ``since`` is the time of the first zero in seconds.
    """

    edge: float = inf
    resolution: float = inf
    last: float = inf
    has_repeated: bool = False
    zeros: int = 0
    since: float = inf

    @property
    def is_shown(self) -> bool:
        """Whether the gyro resolves much finer rates than the slowest that it reports."""
        return self.edge > max(HARMLESS_RAD_S, LEAST_STEPS * self.resolution) and self.zeros >= LEAST_ZEROS

    @property
    def is_possible(self) -> bool:
        """Whether a zero may hide a turn. An ideal or a coarse gyro repeats its other values as it repeats zero."""
        is_unknown = self.resolution == inf and not self.has_repeated
        return self.is_shown or (is_unknown and self.edge > HARMLESS_RAD_S and self.zeros >= LEAST_ZEROS)

    def extended(self, samples: Sequence[tuple[float, float]]) -> DeadBand:
        """Return the state after further samples, which are (timestamp, rate) pairs in the order of time."""
        if self.edge <= HARMLESS_RAD_S:
            return self
        edge, resolution, last, has_repeated, zeros, since = astuple(self)
        for stamp, rate in samples:
            if magnitude := abs(rate):
                resolution = min(resolution, abs(magnitude - last) or inf, abs(magnitude - edge) or inf)
                has_repeated |= magnitude == last
                edge = min(edge, magnitude)
                last = magnitude
            else:
                zeros += 1
                since = min(since, stamp)
        return DeadBand(edge, resolution, last, has_repeated, zeros, since)

    def fault(self, robot: str) -> SensorFault:
        """Describe a dead band that has been shown."""
        symptom = f"reports no rate between 0 and {self.edge:.2g}, so it misses gentle curves"
        action = "the odometry's turns are used while it reports 0"
        advice = "switch off the dead band in the IMU's driver"
        return SensorFault(robot, "gyro", self.since, symptom, action, advice, Code.GYRO_DEAD_BAND)

"""Recognizes a gyro that repeats one value while the wheels report other turns: it is dead, frozen or saturated."""

from collections.abc import Sequence
from dataclasses import dataclass

from msgspec import Struct
from msgspec.structs import replace as revise

from dgorl.findings import Code
from dgorl.sensing.faults import SensorFault
from dgorl.sensing.repeats import Run, Variation, follow


@dataclass(frozen=True)
class _Tuning:
    least_repeats: int = 3
    shortest_run_s: float = 0.25
    """A driver may publish each sample several times, so shorter runs of one value are normal."""
    least_changes: int = 10
    """A gyro that has changed less often may be an ideal one, whose repeats are real."""
    noisy_excess_rad: float = 0.03
    """A noisy gyro never repeats a nonzero value for long, so this small a disagreement with the wheels suffices."""
    excess_rad: float = 0.15
    excess_share: float = 0.1
    least_rate_error: float = 0.15
    """Ideal gyros and those with a dead band repeat real values. They must miss ``excess_rad`` plus ``excess_share``
    of the turn, and be this many rad/s off, which the drift of the wheels is not.
    """
    largest_bias: float = 0.06
    """A gyro that has never left a value below this many rad/s may be dead."""


_TUNING = _Tuning()


class GyroRun(Struct, frozen=True):
    """The latest run of equal gyro samples, and how it compares with the wheels.

    ``excess`` is the turn in radians that the wheels reported beyond the gyro's during the run. ``variation`` and
    ``peak``, the largest magnitude in rad/s, describe all samples so far.
    """

    equal: Run = Run()
    variation: Variation = Variation()
    excess: float = 0.0
    is_stuck: bool = False
    peak: float = 0.0

    @property
    def since(self) -> float:
        """The time in seconds at which the run began."""
        return self.equal.since

    @property
    def changes(self) -> int:
        """How often the gyro's value has changed."""
        return self.variation.changes

    @property
    def is_noisy(self) -> bool:
        """Whether the gyro has shown noise."""
        return self.changes >= _TUNING.least_changes and self.variation.is_noisy

    @property
    def is_suspect(self) -> bool:
        """Whether the gyro repeats a value although that is not its habit."""
        if not self.equal.repeats:
            return False
        is_silent = not self.changes and abs(self.equal.value or 0.0) < _TUNING.largest_bias
        return is_silent or self.changes >= _TUNING.least_changes

    def extended(self, samples: Sequence[tuple[float, float]]) -> GyroRun:
        """Return the run after further samples, which are (timestamp, value) pairs in the order of time."""
        equal, variation = follow(self.equal, self.variation, samples)
        peak = self.peak
        for _, value in samples:
            if abs(value) > peak:
                peak = abs(value)
        if variation.changes > self.variation.changes:
            return GyroRun(equal, variation, peak=peak)
        return GyroRun(equal, variation, self.excess, self.is_stuck, peak)

    def compared(self, end: float, duration: float, gyro_rate: float, wheel_rate: float) -> GyroRun:
        """Return a suspect run after an odometry step that ends at ``end`` seconds. The rates are in rad/s."""
        excess = self.excess + (wheel_rate - gyro_rate) * min(duration, end - self.since)
        if self.is_noisy and self.equal.value:
            disagrees = abs(excess) > _TUNING.noisy_excess_rad
        else:
            allowed = _TUNING.excess_rad + _TUNING.excess_share * abs(gyro_rate) * (end - self.since)
            disagrees = abs(excess) > allowed and abs(wheel_rate - gyro_rate) > _TUNING.least_rate_error
            excess = excess if disagrees or self.is_stuck else max(min(excess, allowed), -allowed)
        is_long = self.equal.repeats >= _TUNING.least_repeats and end - self.since >= _TUNING.shortest_run_s
        return revise(self, excess=excess, is_stuck=self.is_stuck or (disagrees and is_long))

    def fault(self, robot: str, since: float) -> SensorFault:
        """Describe a stuck run as a fault that first occurred at ``since`` seconds."""
        value = self.equal.value or 0.0
        if abs(value) >= self.peak and self.changes and self.excess * value > 0:
            code = Code.GYRO_SATURATED
            symptom = f"saturates at {abs(value):.3g} in fast turns"
            advice = "select a larger full scale in the IMU's driver, or turn more slowly"
        elif self.changes:
            code = Code.GYRO_FROZEN
            symptom = f"freezes at {value:.3g} while the odometry reports other turns"
            advice = "check the IMU's cable and power, and whether its driver repeats the last sample after an error"
        else:
            code = Code.GYRO_EMPTY
            symptom = "reports no rotation while the odometry turns"
            advice = "check that the IMU's driver fills in the angular velocity about the vertical axis"
        return SensorFault(robot, "gyro", since, symptom, "the odometry's turns are used meanwhile", advice, code)

"""Recognizes a gyro that repeats one value while the wheels report other turns: it is dead, frozen or saturated."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass
from typing import NamedTuple

from dgorl.motion.faults import SensorFault


@dataclass(frozen=True)
class _Tuning:
    least_repeats: int = 3
    shortest_run_s: float = 0.25
    """A driver may publish each sample several times, so shorter runs of one value are normal."""
    least_changes: int = 10
    """A gyro that has changed less often may be an ideal one, whose repeats are real."""
    noisy_reversals: float = 0.1
    """A gyro is noisy if this fraction of its changes reverse direction. Pure noise reverses in two of three."""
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


class Run(NamedTuple):
    """The latest run of equal gyro samples, which have had ``value`` from ``since`` seconds on.

    ``excess`` is the turn in radians that the wheels reported beyond the gyro's during the run. The fields from
    ``change`` on describe all earlier samples.
    """

    value: float | None = None
    since: float = 0.0
    repeats: int = 0
    excess: float = 0.0
    is_stuck: bool = False
    change: float = 0.0
    changes: int = 0
    reversals: int = 0
    peak: float = 0.0

    @property
    def is_noisy(self) -> bool:
        """Whether the gyro has shown noise."""
        return self.changes >= _TUNING.least_changes and self.reversals >= _TUNING.noisy_reversals * self.changes

    @property
    def is_suspect(self) -> bool:
        """Whether the gyro repeats a value although that is not its habit."""
        is_silent = not self.changes and abs(self.value or 0.0) < _TUNING.largest_bias
        return self.repeats > 0 and (is_silent or self.changes >= _TUNING.least_changes)

    def extended(self, samples: Sequence[tuple[float, float]]) -> Run:
        """Return the run after further samples, which are (timestamp, value) pairs in the order of time."""
        value, since, repeats, excess, is_stuck, change, changes, reversals, peak = self
        for stamp, new in samples:
            if new == value:
                repeats += 1
                continue
            if value is not None:
                changes, reversals, change = changes + 1, reversals + ((new - value) * change < 0), new - value
            value, since, repeats, excess, is_stuck, peak = new, stamp, 0, 0.0, False, max(peak, abs(new))
        return Run(value, since, repeats, excess, is_stuck, change, changes, reversals, peak)

    def compared(self, end: float, duration: float, gyro_rate: float, wheel_rate: float) -> Run:
        """Return a suspect run after an odometry step that ends at ``end`` seconds. The rates are in rad/s."""
        excess = self.excess + (wheel_rate - gyro_rate) * min(duration, end - self.since)
        if self.is_noisy and self.value:
            disagrees = abs(excess) > _TUNING.noisy_excess_rad
        else:
            allowed = _TUNING.excess_rad + _TUNING.excess_share * abs(gyro_rate) * (end - self.since)
            disagrees = abs(excess) > allowed and abs(wheel_rate - gyro_rate) > _TUNING.least_rate_error
            excess = excess if disagrees or self.is_stuck else max(min(excess, allowed), -allowed)
        is_long = self.repeats >= _TUNING.least_repeats and end - self.since >= _TUNING.shortest_run_s
        return self._replace(excess=excess, is_stuck=self.is_stuck or (disagrees and is_long))

    def fault(self, robot: str, since: float) -> SensorFault:
        """Describe a stuck run as a fault that first occurred at ``since`` seconds."""
        value = self.value or 0.0
        if abs(value) >= self.peak and self.changes and self.excess * value > 0:
            symptom = f"saturates at {abs(value):.3g} in fast turns"
            advice = "select a larger full scale in the IMU's driver, or turn more slowly"
        elif self.changes:
            symptom = f"freezes at {value:.3g} while the odometry reports other turns"
            advice = "check the IMU's cable and power, and whether its driver repeats the last sample after an error"
        else:
            symptom = "reports no rotation while the odometry turns"
            advice = "check that the IMU's driver fills in the angular velocity about the vertical axis"
        return SensorFault(robot, "gyro", since, symptom, "the odometry's turns are used meanwhile", advice)

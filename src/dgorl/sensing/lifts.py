"""Decides when a robot is off the floor, from its base's flags, its IMU and an operator's reports.

The floor holds the roll and pitch of a ground robot, and a hand does not. The wheels are no evidence, because they may
spin in the air. Neither is the vertical acceleration, because a small robot shakes as much as a walking person.
"""

from collections import deque
from collections.abc import Hashable, Sequence
from dataclasses import dataclass
from enum import Enum, StrEnum, auto
from math import dist, inf
from typing import NamedTuple


@dataclass(frozen=True)
class LiftTuning:
    """The thresholds of the lift detection."""

    smoothing_s: float = 0.2
    """The tilt rate is averaged over this time, which removes the vibration of the chassis."""
    baseline_s: float = 2.0
    """Its mean over this time is subtracted, which removes the gyro's bias."""
    window_s: float = 1.0
    least_duration_s: float = 0.5
    """A robot sways if the rate exceeds a limit for this much of the window. A threshold or a knock is shorter."""
    onset_rate: float = 0.25
    """The limit in rad/s for the beginning of a lift."""
    holding_rate: float = 0.1
    """The limit in rad/s for its continuation. A steady hand sways less than one that picks a robot up."""
    longest_gap_s: float = 0.25
    """A sample stands for at most this time, so that a gap in the messages is no evidence."""
    calm_s: float = 2.0
    """A detected lift ends after this time without sway, or without IMU messages."""
    longest_lift_s: float = 60.0
    """It also ends after this time, so that a noisy gyro or a swaying floor cannot hold a robot forever."""


_TUNING = LiftTuning()


class Sway(Enum):
    """How strongly a robot rolls and pitches."""

    NONE = auto()
    WEAK = auto()
    STRONG = auto()


class LiftCause(StrEnum):
    """What has shown a lift."""

    FLAG = "flag"
    IMU = "IMU"
    OPERATOR = "operator"


@dataclass(frozen=True)
class Lift:
    """A robot was off the floor from ``start`` to ``end`` seconds. ``end`` is infinite if the recording ends first.

    A lift that only the IMU shows ``is_applied`` to the odometry only with the setting ``detect_lifts``.
    """

    robot: str
    start: float
    end: float
    cause: LiftCause
    is_applied: bool = True


class Change(NamedTuple):
    """A robot was picked up, or else put down, at ``stamp`` seconds."""

    stamp: float
    is_carried: bool
    cause: LiftCause


class _SlidingSum:
    """The sum of the vectors of the last ``span_s`` seconds."""

    def __init__(self, span_s: float, size: int) -> None:
        self.total = [0.0] * size
        self._span_s = span_s - 1e-6  # Rounded timestamps must not change the number of samples.
        self._samples: deque[tuple[float, Sequence[float]]] = deque()

    @property
    def mean(self) -> list[float]:
        return [each / len(self._samples) for each in self.total]

    def add(self, stamp: float, values: Sequence[float]) -> None:
        self._samples.append((stamp, values))
        self.total = [total + value for total, value in zip(self.total, values, strict=True)]
        while stamp - self._samples[0][0] > self._span_s:
            _, oldest = self._samples.popleft()
            self.total = [total - value for total, value in zip(self.total, oldest, strict=True)]


class SwayMeter:
    """Measures the sway of one robot from its IMU's samples."""

    def __init__(self) -> None:
        self._restart()

    def _restart(self) -> None:
        self._stamp = -inf
        self._recent = _SlidingSum(_TUNING.smoothing_s, 3)
        self._baseline = _SlidingSum(_TUNING.baseline_s, 3)
        self._exceeded_s = _SlidingSum(_TUNING.window_s, 2)

    def add(self, stamp: float, tilt_rate: Sequence[float]) -> Sway:
        """Take the horizontal part (3,) of the angular velocity in rad/s, in any frame that is fixed to the robot."""
        if stamp < self._stamp - _TUNING.window_s:  # The clock was set back.
            self._restart()
        if stamp > self._stamp:
            duration = min(stamp - self._stamp, _TUNING.longest_gap_s)
            self._stamp = stamp
            self._recent.add(stamp, tilt_rate)
            self._baseline.add(stamp, tilt_rate)
            rate = dist(self._recent.mean, self._baseline.mean)
            limits = _TUNING.holding_rate, _TUNING.onset_rate
            self._exceeded_s.add(stamp, [duration if rate > limit else 0.0 for limit in limits])
        is_weak, is_strong = (each > _TUNING.least_duration_s + 1e-6 for each in self._exceeded_s.total)
        return Sway.STRONG if is_strong else Sway.WEAK if is_weak else Sway.NONE


class LiftState:
    """Joins the evidence on one robot, which is carried for as long as any source says so.

    Each method takes a time in seconds, and returns the changes up to it. Call them in the order of time.
    """

    def __init__(self) -> None:
        self._is_carried = False
        self._is_reported = False
        self._raised_flags: set[Hashable] = set()
        self._sways_since: float | None = None
        self._swayed_at = -inf
        self._is_overdue = False

    def advance(self, now: float) -> list[Change]:
        """End a detected lift whose time is up."""
        if self._sways_since is None:
            return []
        was_set_back = now < self._swayed_at - _TUNING.calm_s
        calm_at = now if was_set_back else self._swayed_at + _TUNING.calm_s
        overdue_at = self._sways_since + _TUNING.longest_lift_s
        changes = []
        if not self._is_overdue and overdue_at <= min(now, calm_at):
            self._is_overdue = True
            changes += self._update(overdue_at, LiftCause.IMU)
        if calm_at <= now:
            if self._is_overdue and not self._is_carried:  # It may have been a long carry after all.
                changes.append(Change(calm_at, False, LiftCause.IMU))
            self._sways_since = None
            changes += self._update(calm_at, LiftCause.IMU)
        return changes

    def add_sway(self, now: float, sway: Sway) -> list[Change]:
        """Take the result of a :class:`SwayMeter`."""
        changes = self.advance(now)
        if sway is Sway.STRONG and self._sways_since is None:
            self._sways_since = now
            self._is_overdue = False
        if sway is not Sway.NONE:
            self._swayed_at = now
        return changes + self._update(now, LiftCause.IMU)

    def set_flag(self, now: float, part: Hashable, *, is_raised: bool, is_change: bool = False) -> list[Change]:
        """Take the base's flag for one ``part``, such as a wheel. ``is_change`` says that it had the other value."""
        changes = self.advance(now)
        if is_change and not is_raised and not self._is_carried:  # The beginning of this lift was missed.
            changes.append(Change(now, False, LiftCause.FLAG))
        if is_raised:
            self._raised_flags.add(part)
        else:
            self._raised_flags.discard(part)
        return changes + self._update(now, LiftCause.FLAG)

    def report(self, now: float, *, is_carried: bool) -> list[Change]:
        """Take an operator's report. That the robot was put down overrules the earlier evidence of its sensors."""
        self._is_carried = self._is_reported = is_carried
        if not is_carried:
            self._raised_flags.clear()
            self._sways_since = None
        return [Change(now, is_carried, LiftCause.OPERATOR)]

    def _update(self, stamp: float, cause: LiftCause) -> list[Change]:
        is_swaying = self._sways_since is not None and not self._is_overdue
        is_carried = self._is_reported or bool(self._raised_flags) or is_swaying
        if is_carried == self._is_carried:
            return []
        self._is_carried = is_carried
        return [Change(stamp, is_carried, cause)]

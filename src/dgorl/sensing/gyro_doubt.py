"""Finds the disagreements between a gyro and the wheels that nothing has settled. ``disagreement`` covers them.

A disagreement is settled by the ranges (``gyro_check``), by a known error such as skidding, or by the gyro's record: if
it has measured such turns before, the wheels have slipped or stalled. Some IMUs drop slow turns, at once or when they
have zeroed themselves after some seconds. The record therefore holds only turns that the gyro has followed to their
end, and it covers no turn that is slower or longer than these.
"""

from math import inf, sqrt

from msgspec import Struct
from msgspec.structs import replace as revise

from dgorl.findings import Code
from dgorl.sensing.disagreement import DISAGREEMENT, WIDENED, Disagreement
from dgorl.sensing.faults import SensorFault
from dgorl.sensing.gyro_check import CHECK, PER_DEGREE, GyroCheck, Window

FASTEST_LOST_RATE = 0.35
"""A working gyro neither drops nor invents a faster turn, in rad/s."""


class Followed(Struct, frozen=True):
    """The lowest peak rate in rad/s at which a gyro has agreed with the wheels, and its longest slow turn."""

    slowest_rate: float = inf
    longest_s: float = 0.0

    def covering(self, other: Followed) -> Followed:
        """Return the record of both."""
        return Followed(min(self.slowest_rate, other.slowest_rate), max(self.longest_s, other.longest_s))


class GyroDoubt(Struct, frozen=True):
    """The present ``disagreement`` of one gyro with its wheels, and the gyro's record."""

    disagreement: Disagreement = Disagreement()
    record: Followed = Followed()
    turn: Followed = Followed()
    """The present slow turn, as far as both have agreed on it."""
    have_wheels_turned: bool = False
    """Odometry that has never reported a turn may not measure turns at all."""
    since: float = inf
    """The start of the first disagreement that has widened the heading's σ, in seconds."""

    def after(self, check: GyroCheck) -> tuple[GyroDoubt, float]:
        """Return the state after the newest window of a check, and the heading variance in rad² to add for it."""
        window = check.windows[-1]
        doubt = self if self.have_wheels_turned or not window.wheels else revise(self, have_wheels_turned=True)
        difference = _find_unexplained_turn(window, check) if doubt.have_wheels_turned else 0.0
        disagreement = self.disagreement.extended(difference, window.end - window.start)
        if not difference:
            return revise(doubt._after_agreement(window, check), disagreement=disagreement), 0.0
        if self._is_odometry_fault(disagreement, check):
            return revise(doubt, disagreement=disagreement), 0.0
        disagreement, variance = disagreement.cover()
        since = min(self.since, window.end - disagreement.seconds) if variance else self.since
        return revise(doubt, disagreement=disagreement, since=since), variance

    def _after_agreement(self, window: Window, check: GyroCheck) -> GyroDoubt:
        """Return the state with the record after a window in which both sensors agree."""
        turn = Followed() if self.disagreement.difference else self.turn
        is_turn = min(abs(window.wheels), abs(check.scale * (window.gyro or 0.0))) > CHECK.least_window_rad
        if is_turn and window.peak_rate < FASTEST_LOST_RATE:
            seconds = turn.longest_s + window.end - window.start
            return revise(self, turn=turn.covering(Followed(window.peak_rate, seconds)))
        if is_turn:
            turn = turn.covering(Followed(window.peak_rate))
        elif abs(window.wheels) > CHECK.least_window_rad:  # The gyro may have faded, so the turn has not ended.
            return revise(self, turn=turn)
        return revise(self, record=self.record.covering(turn), turn=Followed())

    def _is_odometry_fault(self, disagreement: Disagreement, check: GyroCheck) -> bool:
        """Return whether the wheels are to blame. Without the ranges' word, the record counts for ``patience_s``."""
        now = check.windows[-1].end
        if check.is_witnessed and check.asked_at > now - disagreement.seconds:
            return True
        is_open = check.disputed is not None and not check.is_witnessed
        noticed = check.disputed[1] if check.disputed and is_open else inf
        if self.record.slowest_rate == inf or max(disagreement.seconds, now - noticed) > CHECK.patience_s:
            return False
        rate = abs(disagreement.difference) / disagreement.seconds
        is_covered = rate >= self.record.slowest_rate and self.turn.longest_s <= self.record.longest_s
        return is_covered or rate >= FASTEST_LOST_RATE


def disagreement_fault(robot: str, since: float) -> SensorFault:
    """Return the fault of a robot whose gyro and odometry have disagreed about a turn at ``since`` seconds."""
    advice = "turn the robot slowly and compare both rates; check for a dead band, and for a gyro zeroed while it moved"
    symptom = "and the odometry have disagreed about a turn"
    return SensorFault(robot, "gyro", since, symptom, WIDENED, advice, Code.TURNS_DISAGREE)


def _find_unexplained_turn(window: Window, check: GyroCheck) -> float:
    """Return the gyro's turn minus the wheels' in radians, or 0 if a known error explains the difference."""
    if window.gyro is None or not check.scale:
        return 0.0
    is_confirmed = check.settled is not None or check.is_witnessed or abs(check.scale) == PER_DEGREE
    gyro = window.gyro * (check.scale if is_confirmed else 1.0)
    known_ratio = check.scale * check.ratio if check.is_witnessed else window.presumed_scale
    ratios = (*CHECK.wheel_ratios, *(known_ratio * each for each in CHECK.wheel_ratios))
    explained = [ratio * window.wheels for ratio in (ratios[2:] if known_ratio < 0.0 else ratios)]
    difference = gyro - known_ratio * window.wheels
    allowance = DISAGREEMENT.veer_rad_m * abs(window.chord) + sqrt(window.stated_variance)
    return 0.0 if min(explained) <= gyro <= max(explained) or abs(difference) <= allowance else difference

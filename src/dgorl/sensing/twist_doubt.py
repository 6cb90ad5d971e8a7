"""Finds the turns on which the poses and the twists of one source disagree. ``disagreement`` covers them.

A gyro settles such a disagreement, because it replaces the turn and its variance.
"""

from dataclasses import dataclass
from math import inf

from dgorl.findings import Code
from dgorl.measurements import SMALLEST_SIGMA, Displacement, Movement
from dgorl.sensing.disagreement import DISAGREEMENT, WIDENED, Disagreement
from dgorl.sensing.faults import SensorFault
from dgorl.sensing.forms import PoseChange
from dgorl.sensing.gyro_check import CHECK
from dgorl.sensing.rest import motion_of

AGREEING_RATIOS = 0.5, 2.0
"""One form may come from wheels that skid, and the other from an IMU. Their turns then have a ratio within these."""


@dataclass
class _Window:
    """Sums over consecutive steps, in meters and radians."""

    start: float
    chord: complex = 0j
    turn: float = 0.0
    twist_chord: complex = 0j
    twist_turn: float = 0.0

    @property
    def unexplained_turn(self) -> float:
        """The twists' turn minus the poses', or 0 if they agree or a known defect explains the difference."""
        is_frozen = not (self.chord or self.turn) and abs(self.twist_chord) > CHECK.least_window_rad
        ratio = self.twist_turn / self.turn if self.turn else inf
        is_in_degrees = CHECK.degree_ratios[0] < ratio < CHECK.degree_ratios[1]
        if is_frozen or is_in_degrees or AGREEING_RATIOS[0] <= ratio <= AGREEING_RATIOS[1]:
            return 0.0
        difference = self.twist_turn - self.turn
        return difference if abs(difference) > DISAGREEMENT.veer_rad_m * abs(self.chord) else 0.0


class TwistDoubt:
    """Compares the turns of the two forms, and widens the odometry while they disagree."""

    def __init__(self) -> None:
        self._window: _Window | None = None
        self._disagreement = Disagreement()
        self._have_twists_turned = False
        self._unstated_variance = 0.0
        self._since = inf

    def faults(self, robot: str) -> list[SensorFault]:
        """Return the fault, if there has been a disagreement."""
        if self._since == inf:
            return []
        symptom = "has poses and twists that have disagreed about a turn"
        advice = "turn the robot slowly and compare both; set `use: poses` or `use: twists` in a map for the right one"
        return [SensorFault(robot, "odometry", self._since, symptom, WIDENED, advice, Code.TURNS_DISAGREE)]

    def compare(self, step: PoseChange) -> None:
        """Take a step that is not a jump."""
        if (by_twist := step.by_twist) is None:
            return
        window = self._window = self._window or _Window(step.start)
        window.chord += step.chord
        window.turn += step.turn
        window.twist_chord += by_twist[0]
        window.twist_turn += by_twist[1]
        self._have_twists_turned |= window.twist_turn != 0.0
        if (seconds := step.end - window.start) < CHECK.window_s - 1e-3:
            return
        self._window = None
        difference = window.unexplained_turn if self._have_twists_turned else 0.0
        self._disagreement, variance = self._disagreement.extended(difference, seconds).cover()
        if variance:
            self._unstated_variance += variance
            self._since = min(self._since, step.end - self._disagreement.seconds)

    def widen(self, steps: list[Movement]) -> list[Movement]:
        """Return new odometry, whose last step states the variance that has not been stated yet."""
        if not (steps and self._unstated_variance):
            return steps
        *earlier, last = steps
        dx, dy, turn = motion_of(last)
        # The step's displacement is as uncertain as its direction.
        position = max(self._unstated_variance * (dx * dx + dy * dy), SMALLEST_SIGMA**2)
        covariance = position, 0.0, 0.0, position, 0.0, self._unstated_variance
        self._unstated_variance = 0.0
        return [*earlier, Displacement(last.robot, last.start, last.end, dx, dy, turn, covariance)]

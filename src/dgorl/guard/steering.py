"""Chooses the direction of a detour, and the command with which a wheeled robot follows it."""

from cmath import phase
from collections.abc import Sequence
from math import acos, copysign, inf, pi, remainder
from typing import NamedTuple

import numpy as np

from dgorl.guard.obstacles import AHEAD, ANGLES, BEHIND, Obstacle
from dgorl.guard.tuning import TUNING
from dgorl.se2 import Array

Command = tuple[float, float]
"""A speed in m/s and a turn rate in rad/s."""
_STEP = float(ANGLES[1])
_FRONT = np.maximum(np.cos(ANGLES), 0.0) ** 2
"""How much each direction counts in the search for the obstacle that is in the way."""


class Options(NamedTuple):
    """What each of the ``ANGLES`` offers."""

    limits: Array
    """The safe speeds in m/s."""
    openness: Array
    """The share of the wanted speed that a direction promises, less what it costs to head for an obstacle."""
    obstacles: Sequence[Obstacle]
    forward: complex
    """The unit vector in the robot's frame from which the angles count."""
    hindrance: Array
    """How much each obstacle hinders each direction (K, D)."""

    def find_culprit(self) -> Obstacle:
        """Return the obstacle that is most in the way."""
        return self.obstacles[int((self.hindrance @ _FRONT).argmax())]


class _Rounding(NamedTuple):
    """The decision to pass the obstacle with this ``name`` on one ``side``, until a time in seconds."""

    name: str | None
    side: float
    until: float
    attempts: int


class Steering:
    """Finds the open direction that is nearest to the wanted course. It keeps to one side until that course is open.

    If both sides are as good, it takes the right one. Two robots that meet head-on then pass each other.
    """

    def __init__(self) -> None:
        self._side = 0.0
        """It is 1 on a detour to the left, -1 on one to the right, and otherwise 0."""
        self._now = -inf
        self._drove_at = -inf
        self.cruise = 0.0
        """The speed in m/s that the controller wanted before the detour slowed it down."""
        self._stalled_s = 0.0
        self._backs_until = -inf
        self._backing_m = 0.0
        self._rounding: _Rounding | None = None

    def reset(self) -> None:
        """End the present detour."""
        self._side = 0.0
        self._stalled_s = 0.0
        self._backs_until = -inf
        self._rounding = None

    def choose(self, options: Options, course: float) -> int | None:
        """Return the index in ``ANGLES`` of a detour, or None if the ``course`` in radians is the best direction."""
        deviation = _deviation_from(course)
        bonus = TUNING.side_bonus * self._side - TUNING.right_bonus
        best = int((options.openness - TUNING.detour_cost * np.abs(deviation) + bonus * deviation).argmax())
        if abs(deviation[best]) < _STEP:
            self._side = 0.0
            return None
        self._side = copysign(1.0, deviation[best])
        return best

    def drive(self, options: Options, now: float, wanted: Command, turning: float) -> Command:
        """Return the command for a ``wanted`` one that does not reverse. The robot is ``turning`` at this rad/s.

        Most controllers slow down as a detour turns the robot away from its goal, and the guard never adds speed. A
        robot that stalls for that reason, or in front of an obstacle, backs away at an angle and tries again.
        """
        speed, omega = wanted
        elapsed_s = min(max(now - self._now, 0.0), TUNING.oldest_estimate_s)
        self._now = now
        if speed:
            self._drove_at = now
        elif not 0 <= now - self._drove_at <= TUNING.spot_turn_s:
            self.reset()
        self.cruise = max(speed, self.cruise - TUNING.cruise_decay * elapsed_s) if self._side else speed
        heading_error = acos(speed / self.cruise) if self.cruise else 0.0
        course = min(max(omega * TUNING.course_s, -1.0), 1.0)
        if omega * self._side < 0:
            course = copysign(max(abs(course), TUNING.course_share * heading_error), omega)
        if self._backing_m > 0 and 0 <= self._backs_until - now <= TUNING.backing_s:
            command = self._back_away(options, speed, course, turning)
            self._backing_m -= abs(command[0]) * elapsed_s
            return command
        if not speed and not self._side:
            return wanted
        ahead = min(speed, float(options.limits[AHEAD]))
        detour = self.choose(self._keep_side(options, now, course), course)
        if detour is None:
            self._stalled_s = 0.0
            return ahead, omega
        angle = float(ANGLES[detour])
        # Turning further than this would take away the rest of the wanted speed.
        turn_left = TUNING.largest_heading_error - heading_error if angle * omega < 0 else inf
        is_out_of_reach = turn_left < TUNING.unreachable_rad and abs(angle) > turn_left + TUNING.unreachable_rad
        possible = max(min(self.cruise, float(options.limits.max())), TUNING.creep_speed)
        is_stalled = is_out_of_reach or ahead < TUNING.stalled_share * possible
        self._stalled_s = max(self._stalled_s + (elapsed_s if is_stalled else -elapsed_s), 0.0)
        if self._stalled_s > TUNING.stalled_s:
            self._stalled_s = 0.0
            self._backs_until = now + TUNING.backing_s
            self._backing_m = TUNING.backing_m
            self._decide_side(options, now)
        if abs(angle) > TUNING.reversing_rad and options.limits[BEHIND] > ahead:
            return _reverse(options, speed, detour, turning)
        return ahead, _turn_rate(copysign(1.0, angle) * min(abs(angle), turn_left), turning)

    def _decide_side(self, options: Options, now: float) -> None:
        """Choose the side of the next attempt."""
        name = options.find_culprit().name
        last = self._rounding
        if last is not None and last.name == name:
            side, attempts = last.side, last.attempts + 1
        else:
            side, attempts = self._side, 1
        if attempts > TUNING.attempts:
            side, attempts = -side, 1
        self._side = side
        self._rounding = None if name is None else _Rounding(name, side, now + TUNING.rounding_s, attempts)

    def _keep_side(self, options: Options, now: float, course: float) -> Options:
        """Close the directions on the wrong side of the obstacle, or the robot would undo its backing."""
        rounding = self._rounding
        if rounding is None:
            return options
        obstacle = next((each for each in options.obstacles if each.name == rounding.name), None)
        if obstacle is None or now > rounding.until or abs(obstacle.direction) < TUNING.known_bearing:
            self._rounding = None
            return options
        bearing = phase(obstacle.direction / options.forward)
        is_facing_course = abs(course) < TUNING.facing_rad
        if is_facing_course and rounding.side * remainder(bearing - course, 2 * pi) > TUNING.hopeless_rad:
            self._side = -rounding.side
            rounding = self._rounding = _Rounding(rounding.name, self._side, now + TUNING.rounding_s, 0)
        aside = rounding.side * _deviation_from(bearing)
        is_wrong = (aside < 0) & (aside > -TUNING.wrong_side_rad)
        return options._replace(openness=options.openness - is_wrong)

    def _back_away(self, options: Options, speed: float, course: float, turning: float) -> Command:
        """Return the command that gains room on the side of the detour, while the robot faces its course."""
        deviation = _deviation_from(course + self._side * TUNING.backing_rad)
        best = int((options.openness - TUNING.detour_cost * np.abs(deviation)).argmax())
        if abs(deviation[best]) > pi / 2:  # The way back is closed.
            self._backing_m = 0.0
        return _reverse(options, speed, best, turning)


def _reverse(options: Options, speed: float, index: int, turning: float) -> Command:
    backward = min(speed, TUNING.backing_speed, float(options.limits[BEHIND]))
    return -backward, _turn_rate(float(ANGLES[index - BEHIND]), turning)


def _deviation_from(course: float) -> Array:
    return (ANGLES + (pi - course)) % (2 * pi) - pi


def _turn_rate(angle: float, turning: float) -> float:
    rate = TUNING.turn_gain * (angle - TUNING.turn_lag_s * turning)
    return min(max(rate, -TUNING.turn_rate), TUNING.turn_rate)

"""The paths of a body that turns on the spot or moves sideways: a turn, a first leg, and a line to the goal."""

from cmath import rect
from math import cos, pi, tau
from typing import Protocol, Self, override

import numpy as np
from msgspec import Struct
from numpy.typing import NDArray

from dgorl.guard.obstacles import AHEAD, BEHIND, Vectors
from dgorl.guard.tuning import TUNING
from dgorl.se2 import Array

TIMES: Array = np.linspace(0.1, 1.0, 10) * TUNING.horizon_s
LEGS_M = (0.6, 1.4)
"""The lengths of the first legs."""
_SIDE = np.radians([12, 25, 40, 55, 75, 95, 120, 150])
_AROUND = np.append(np.column_stack([_SIDE, -_SIDE]), pi)
_DETOURS = np.append(0.0, _AROUND.repeat(len(LEGS_M)))
"""Their directions, from that of the wanted course."""
_LEGS = np.append(LEGS_M[0], np.tile(LEGS_M, len(_AROUND)))
_NEVER = np.zeros(len(_DETOURS), bool)
_IS_BACKWARD = np.abs(_DETOURS) > pi / 2
_Shares = tuple[Array, NDArray[np.bool_]]
"""The share of its speed that a robot has along each of these, and whether it has any."""
_EVERYWHERE = np.ones(len(_DETOURS)), ~_NEVER
_STEERED_SHARES = [(np.abs(np.cos(_DETOURS)) * allowed, allowed) for allowed in (~_IS_BACKWARD, ~_NEVER)]
_TINY = 1e-9


class Route(Struct, frozen=True):
    """What the robot wants, in its own frame: a ``goal``, the ``course`` at first, and a ``speed``."""

    goal: complex
    course: float
    speed: float


class Gait(Protocol):
    """The P paths that a body can drive along a ``route``. The first is the direct one."""

    route: Route
    directions: Array
    """Where the first leg of each leads, in radians."""
    starts: Array
    """The direction in which it begins."""
    sides: Array
    """It is 1 for a detour on the left, and -1 for one on the right."""
    is_backward: NDArray[np.bool_]
    is_possible: NDArray[np.bool_]

    def draw_direct(self) -> Vectors:
        """Return the positions (T, 1) of the direct path at the ``TIMES``."""

    def draw(self) -> tuple[Vectors, Array]:
        """Return the positions (T, P) of all paths, and the seconds (P,) that each loses against a straight line."""

    def enter(self, path: int, speed: float, limits: Array) -> tuple[float, float]:
        """Return the speed and the turn rate that enter a path, given the safe speeds along ``ANGLES``."""


class Lines(Gait):
    """The gait of a body that first turns, if it has a ``turn_rate``, and then has ``shares`` of its speed."""

    sides: Array = np.sign(_DETOURS)

    def __init__(self, route: Route, is_backward: NDArray[np.bool_], shares: _Shares, turn_rate: float | None) -> None:
        self.route = route
        self.directions = self.starts = route.course + _DETOURS
        self.is_backward = is_backward
        self._shares, self.is_possible = shares
        self._turn_rate = turn_rate or 1.0
        self._does_turn = bool(turn_rate)

    @classmethod
    def turning(cls, route: Route, turn_rate: float, *, may_reverse: bool) -> Self:
        """Return the gait of a robot that turns on the spot. It backs into a detour that lies behind it."""
        if not may_reverse:
            return cls(route, _NEVER, _EVERYWHERE, turn_rate)
        is_behind = np.abs(_wrap(route.course + _DETOURS)) > TUNING.reversing_rad
        return cls(route, is_behind & (_DETOURS != 0), _EVERYWHERE, turn_rate)

    @classmethod
    def steered(cls, route: Route, turn_rate: float, *, may_reverse: bool) -> Self:
        """Return the gait of such a robot whose controller slows down as it is turned away from its course.

        The guard never adds speed, so the robot can only move away from its goal by backing while it faces that.
        """
        return cls(route, _IS_BACKWARD, _STEERED_SHARES[may_reverse], turn_rate)

    @classmethod
    def sliding(cls, route: Route) -> Self:
        """Return the gait of a robot that moves in any direction without a turn."""
        return cls(route, _NEVER, _EVERYWHERE, None)

    @override
    def draw_direct(self) -> Vectors:
        route = self.route
        leg = min(LEGS_M[0], abs(route.goal))
        ray = rect(1.0, route.course)
        onward = route.goal - leg * ray
        left = abs(onward) + _TINY
        wait_s = max(abs(self._find_turn(0)) - TUNING.rolling_turn_rad, 0.0) / self._turn_rate
        travels = [min(route.speed * max(each - wait_s, 0.0), leg + left) for each in TIMES.tolist()]
        return np.array([[ray * each if each < leg else ray * leg + onward / left * (each - leg)] for each in travels])

    @override
    def draw(self) -> tuple[Vectors, Array]:
        route = self.route
        waits = self._find_waits()
        rays = np.exp(1j * self.directions)
        travel = route.speed * np.maximum(TIMES[:, None] - waits, 0.0)
        onward = route.goal - rays * _LEGS
        left = np.abs(onward) + _TINY
        paths = rays * np.minimum(travel, _LEGS) + onward / left * np.minimum(np.maximum(travel - _LEGS, 0.0), left)
        paths[:, :1] = self.draw_direct()
        excess_m = _LEGS + left - abs(route.goal)
        excess_m[0] = 0.0
        slow_m = _LEGS * (1.0 / np.maximum(self._shares, 0.1) - 1.0) * TUNING.slowness_weight
        return paths, (excess_m + slow_m) / route.speed + waits

    @override
    def enter(self, path: int, speed: float, limits: Array) -> tuple[float, float]:
        turn = self._find_turn(path)
        speed *= max(cos(turn), 0.0)
        turn_rate = min(max(TUNING.turn_gain * turn, -self._turn_rate), self._turn_rate)
        return limit_speed(speed, limits, is_backward=self.is_backward[path]), turn_rate

    def _find_turn(self, path: int) -> float:
        return _wrap(self.directions.item(path) + pi * self.is_backward.item(path)) if self._does_turn else 0.0

    def _find_waits(self) -> Array:
        turns = _wrap(self.directions + pi * self.is_backward) * self._does_turn
        waits: Array = np.maximum(np.abs(turns) - TUNING.rolling_turn_rad, 0.0) / self._turn_rate
        return waits


def find_planning_speed(speed: float) -> float:
    """Return the speed in m/s at which the paths of a robot with this wanted speed are drawn."""
    return min(max(speed, TUNING.slowest_detour), TUNING.fastest_speed)


def limit_speed(speed: float, limits: Array, *, is_backward: bool) -> float:
    """Return the safe part of a speed in m/s along the robot's axis. It is negative if the robot backs."""
    if is_backward:
        return -min(speed, TUNING.backing_speed, float(limits[BEHIND]))
    return min(speed, float(limits[AHEAD]))


def _wrap[Angles: (float, Array)](angles: Angles) -> Angles:
    return (angles + pi) % tau - pi

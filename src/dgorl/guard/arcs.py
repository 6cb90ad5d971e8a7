"""The paths of a car: an arc forward or backward, and then its tightest turn and a line to the goal."""

from cmath import phase
from math import copysign, inf, pi, sin, tau
from typing import Self, override

import numpy as np

from dgorl.guard.gaits import LEGS_M, TIMES, Gait, Route, limit_speed
from dgorl.guard.obstacles import Vectors, index_of
from dgorl.guard.tuning import TUNING
from dgorl.se2 import Array

_FIRST_ARCS = [(0.0, 0.0)] + [
    (steering, gear * leg)
    for gear, steerings in ((1, (0.0, 0.25, -0.25, 0.5, -0.5, 1.0, -1.0)), (-1, (0.0, 1.0, -1.0)))
    for steering in steerings
    for leg in LEGS_M
]
_STEERINGS, _LEGS = np.array(_FIRST_ARCS).T
"""The share of the largest curvature of each first arc, and its signed length. The direct path has none."""
_SIDES = np.array([[1.0], [-1.0]])
_LEAD_RAD = 0.3
"""The first part of the direct path leads at most this far from the car's heading."""
_ROOMY = 1.1
"""A car reverses until its goal is outside this multiple of its turning circle, so that it need not do so again."""


class Arcs(Gait):
    """The gait of a car with a least turning ``radius`` in meters."""

    def __init__(self, route: Route, radius: float, turn_rate: float, *, may_reverse: bool) -> None:
        self.route = route
        self._radius = radius
        self._turn_rate = turn_rate
        self._legs = _LEGS * max(radius, 1.0)
        self._curvatures = _STEERINGS / radius
        self._ends = _follow_arc(self._curvatures, self._legs)
        self.is_backward = _LEGS < 0
        self.starts: Array = pi * self.is_backward
        self.directions: Array = np.angle(self._ends)
        self.directions[0] = min(max(route.course, -_LEAD_RAD), _LEAD_RAD)
        self.sides: Array = np.sign(_STEERINGS * _LEGS)
        self.is_possible = ~self.is_backward | may_reverse

    @classmethod
    def steered(cls, route: Route, radius: float, turn_rate: float, *, may_reverse: bool) -> Self:
        """Return the gait of a car whose goal is only inferred. That is taken to lie beyond its turning circles."""
        goal = route.goal * max(2 * _ROOMY * radius / abs(route.goal), 1.0)
        return cls(Route(goal, route.course, route.speed), radius, turn_rate, may_reverse=may_reverse)

    def make_room(self, *, can_reverse: bool, is_diverted: bool) -> None:
        """Rule out the direct path if the car cannot turn to its goal, or if it can back up to it instead."""
        goal = self.route.goal
        is_close_behind = can_reverse and abs(goal) < self._radius and goal.real < 0
        if is_close_behind or _is_inside_turn(goal, self._radius * (_ROOMY if is_diverted else 1.0)):
            self.is_possible |= can_reverse
            self.is_possible[0] = False

    @override
    def draw_direct(self) -> Vectors:
        return self._draw(slice(1))[0]

    @override
    def draw(self) -> tuple[Vectors, Array]:
        paths, lengths = self._draw(slice(None))
        return paths, (lengths - abs(self.route.goal)) / self.route.speed

    @override
    def enter(self, path: int, speed: float, limits: Array) -> tuple[float, float]:
        curvature = float(self._curvatures[path]) if path else self._aim()
        speed = min(speed, self._turn_rate / abs(curvature) if curvature else inf)
        # It cannot turn away on the spot, so it must also stop in time along its arc.
        speed = min(speed, float(limits[index_of(self.directions[path])]))
        speed = limit_speed(speed, limits, is_backward=self.is_backward[path])
        return speed, speed * curvature

    def _aim(self) -> float:
        """Return the curvature that turns toward the goal, at least as tightly as the circle through it."""
        goal = self.route.goal
        bearing = phase(goal)
        through = 2 * abs(sin(bearing)) / max(abs(goal), 1e-9)
        wanted = max(TUNING.turn_gain * abs(bearing) / self.route.speed, through)
        return copysign(min(wanted, 1 / self._radius), bearing)

    def _draw(self, chosen: slice) -> tuple[Vectors, Array]:
        """Return the positions (T, P) of some paths, and their lengths (P,) in meters."""
        radius = self._radius
        legs = self._legs[chosen]
        curvatures = self._curvatures[chosen]
        headings = np.exp(1j * curvatures * legs)
        from_centers = (self.route.goal - self._ends[chosen]) / headings - 1j * radius * _SIDES
        lines = np.sqrt(np.maximum(np.abs(from_centers) ** 2 - radius**2, 0.0))
        turns = (_SIDES * np.angle(from_centers) + np.arctan2(radius, lines) + 1e-6) % tau
        rests = np.where(np.abs(from_centers) < radius - TUNING.arrival_m / 2, inf, radius * turns + lines)
        better = rests.argmin(axis=0), np.arange(len(legs))
        sides = _SIDES[better[0], 0]
        bends = radius * turns[better]
        travel = self.route.speed * TIMES[:, None]
        onward = np.maximum(travel - np.abs(legs), 0.0)
        rest = _follow_arc(sides / radius, np.minimum(onward, bends))
        rest += np.exp(1j * sides * turns[better]) * np.clip(onward - bends, 0.0, lines[better])
        paths = _follow_arc(curvatures, np.clip(travel * np.sign(legs), -np.abs(legs), np.abs(legs))) + headings * rest
        return paths, np.abs(legs) + rests[better]


def _is_inside_turn(goal: complex, radius: float) -> bool:
    """Return whether a goal lies inside one of the two circles on which a car turns most tightly."""
    return abs(complex(goal.real, abs(goal.imag) - radius)) < radius - TUNING.arrival_m / 2


def _follow_arc(curvatures: Array, lengths: Array) -> Vectors:
    """Return where arcs end that begin at the origin along the real axis. A negative length leads backward."""
    turns = curvatures * lengths
    ends: Vectors = lengths * np.sinc(turns / tau) * np.exp(0.5j * turns)
    return ends

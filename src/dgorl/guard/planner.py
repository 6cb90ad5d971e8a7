"""Chooses the direction in which a robot travels, by comparing a few dozen paths against its surroundings.

A path is a turn, a first leg, and then the straight line to the goal. The planner never chooses the safe speed.
"""

from cmath import phase, rect
from collections.abc import Sequence
from itertools import pairwise
from math import pi, tau
from typing import NamedTuple

import numpy as np
from numpy.typing import NDArray

from dgorl.guard.obstacles import SAMPLES, Obstacle, Vectors
from dgorl.guard.points import Points
from dgorl.guard.tuning import TUNING
from dgorl.se2 import Array

DETOURS: Array = np.radians([0, 12, -12, 25, -25, 40, -40, 55, -55, 75, -75, 95, -95, 120, -120, 150, -150, 180])
"""The directions of the first legs, from that of the wanted course."""
_LEGS = np.array([0.6, 1.4])
"""Their lengths in meters."""
_TIMES = np.linspace(0.1, 1.0, 10) * TUNING.horizon_s
_WEIGHTS = np.exp(-_TIMES / (1.5 * TUNING.horizon_s))
_WEIGHTS /= _WEIGHTS.sum()
_GOES_ON = np.resize([1.0, 1.0, 0.0, 1.0], SAMPLES)
_PREDICTED_S = (TUNING.predicted_s * np.tanh(_TIMES / TUNING.predicted_s)[:, None, None] * _GOES_ON).astype(np.float32)
"""For how long each sample of a peer has kept its velocity by each of these times. A quarter of them stop at once."""
_EQUALLY = np.full(SAMPLES, 1.0 / SAMPLES, np.float32)
_TINY = 1e-9


class Gait(NamedTuple):
    """How a body travels along each of the ``DETOURS``."""

    turns: Array
    """By how much it must turn first, in radians."""
    is_backward: NDArray[np.bool_]
    shares: Array
    """The share of the wanted speed that it has on the first leg."""
    turn_rate: float


class Route(NamedTuple):
    """What the robot wants, in its own frame: a ``goal``, the ``course`` at first, and a ``speed``."""

    goal: complex
    course: float
    speed: float


class _Peers(NamedTuple):
    """The ``positions`` (T, K, S) of the samples of some obstacles, and the distances (K, S) to keep from them."""

    positions: NDArray[np.complex64]
    rooms: NDArray[np.float32]


class Planner:
    """Remembers the last direction, because a robot should keep to its detour."""

    def __init__(self, contact: float) -> None:
        self._contact = contact
        self._last: complex | None = None
        """Along the axes of the odometry."""

    @property
    def is_diverted(self) -> bool:
        """Whether the direct path was not free at the last choice."""
        return self._last is not None

    def reset(self) -> None:
        """End the present detour."""
        self._last = None

    def choose(
        self,
        route: Route,
        gait: Gait,
        obstacles: Sequence[Obstacle],
        points: Sequence[Points],
        limits: Array,
        axis: complex,
        heading: complex,
    ) -> int:
        """Return the index of the best of the ``DETOURS``.

        ``limits`` has the safe speeds along ``ANGLES``. They and the route count from the unit ``axis`` in the robot's
        frame, whose ``heading`` is a unit vector along the axes of its odometry.
        """
        directions = route.course + DETOURS
        allowed = np.minimum(limits[np.round(directions / tau * len(limits)).astype(int) % len(limits)], route.speed)
        allowed *= gait.shares > 0
        waits = np.maximum(np.abs(gait.turns) - TUNING.rolling_turn_rad, 0.0) / gait.turn_rate
        peers = self._predict(obstacles, route.speed * TUNING.horizon_s)
        is_fastest = allowed[0] >= allowed.max()
        if is_fastest and _rate(_draw_direct_path(route, waits[0]) * axis, peers, points) > TUNING.free_enough:
            self.reset()
            return 0
        paths, excess_m = _draw_paths(route, directions, waits)
        slow_m = _LEGS * (1.0 / np.maximum(gait.shares, 0.1) - 1.0)[:, None] * TUNING.slowness_weight
        lost_s = (excess_m + slow_m) / route.speed + waits[:, None]
        ratings = _rate(paths.reshape(len(_TIMES), -1) * axis, peers, points).reshape(lost_s.shape)
        values = (ratings - TUNING.time_cost * lost_s / TUNING.horizon_s).max(axis=1)
        values += TUNING.openness_weight * np.sqrt(allowed / max(allowed.max(), _TINY))
        values -= TUNING.right_bonus * np.sign(DETOURS) + (gait.shares <= 0) + TUNING.backing_cost * gait.is_backward
        heading *= axis
        if self._last is not None:
            values += TUNING.persistence * np.cos(directions - phase(self._last / heading))
        best = int(values.argmax())
        self._last = rect(1.0, directions[best]) * heading
        return best

    def _predict(self, obstacles: Sequence[Obstacle], reach_m: float) -> _Peers | None:
        """Return where the obstacles may be that a path of this length can meet, or None if there is none."""
        near = [o for o in obstacles if 0 < o.distance < reach_m + o.radius + abs(o.velocity) * TUNING.predicted_s]
        if not near:
            return None
        positions, velocities = np.array([each.sample() for each in near], np.complex64).transpose(1, 0, 2)
        radii = [[max(each.clearance or each.radius, self._contact + TUNING.detour_gap_m)] for each in near]
        rooms = np.minimum(np.abs(positions), np.array(radii, np.float32))
        return _Peers(positions + velocities * _PREDICTED_S, rooms)


def find_gait(course: float, turn_rate: float, *, may_reverse: bool) -> Gait:
    """Return the gait of a robot that turns on the spot. It backs into a detour that lies behind it."""
    directions = wrap(course + DETOURS)
    is_backward = (np.abs(directions) > TUNING.reversing_rad) & (DETOURS != 0) & may_reverse
    return Gait(wrap(directions + pi * is_backward), is_backward, np.ones(len(DETOURS)), turn_rate)


def find_steered_gait(course: float, turn_rate: float, *, may_reverse: bool) -> Gait:
    """Return the gait of such a robot whose controller slows down as it is turned away from its course.

    The guard never adds speed, so the robot can only move away from its goal by backing while it faces that.
    """
    is_backward = np.abs(DETOURS) > pi / 2
    shares = np.abs(np.cos(DETOURS)) * (may_reverse | ~is_backward)
    return Gait(wrap(course + DETOURS + pi * is_backward), is_backward, shares, turn_rate)


SLIDING = Gait(np.zeros(len(DETOURS)), np.zeros(len(DETOURS), bool), np.ones(len(DETOURS)), 1.0)
"""The gait of a robot that moves in any direction."""


def wrap(angles: Array) -> Array:
    """Return angles from -π to π."""
    return (angles + pi) % tau - pi


def _draw_direct_path(route: Route, wait_s: float) -> Vectors:
    """Return the positions (T, 1) of a robot that starts along the wanted course, and then heads for the goal."""
    leg = min(_LEGS[0], abs(route.goal))
    ray = rect(1.0, route.course)
    onward = route.goal - leg * ray
    left = abs(onward) + _TINY
    travel = np.minimum(route.speed * np.maximum(_TIMES - wait_s, 0.0), leg + left)[:, None]
    first = np.minimum(travel, leg)
    return ray * first + onward / left * (travel - first)


def _draw_paths(route: Route, directions: Array, waits: Array) -> tuple[Vectors, Array]:
    """Return the positions (T, D, L) on each path, and by how many meters (D, L) it is longer than the shortest."""
    rays = np.exp(1j * directions)[:, None]
    travel = route.speed * np.maximum(_TIMES[:, None] - waits, 0.0)[..., None]
    onward = route.goal - rays * _LEGS
    left = np.abs(onward) + _TINY
    paths = rays * np.minimum(travel, _LEGS) + onward / left * np.minimum(np.maximum(travel - _LEGS, 0.0), left)
    paths[:, 0] = _draw_direct_path(route, waits[0])
    excess_m = _LEGS + left - abs(route.goal)
    excess_m[0] = 0.0
    return paths, excess_m


def _rate(paths: Vectors, peers: _Peers | None, points: Sequence[Points]) -> Array:
    """Return for which share of the horizon each of some paths (T, P) probably stays clear."""
    paths = paths.astype(np.complex64)
    is_free = np.ones(paths.shape, np.float32)
    if peers is not None:
        depths = peers.rooms - np.abs(paths[..., None, None] - peers.positions[:, None])
        is_free = (_forgive(depths) @ _EQUALLY).prod(axis=2)
    for each in points:
        if not each.radius:  # It only marks where an obstacle may be.
            continue
        room = min(each.radius + TUNING.wall_gap_m, float(np.abs(each.positions).min()))
        is_free *= _forgive(room - np.abs(paths[..., None] - each.positions.astype(np.complex64)).min(axis=-1))
    ratings: Array = _WEIGHTS @ is_free
    return ratings


def _forgive(depths: NDArray[np.floating]) -> NDArray[np.floating]:
    """Return a weight from 0 to 1 for the deepest intrusion until each time. A slight one only needs some braking."""
    deepest = np.maximum(depths, 0.0)
    for before, after in pairwise(deepest):  # This is several times faster than ``accumulate``.
        np.maximum(before, after, out=after)
    return np.square(TUNING.forgiven_m / (TUNING.forgiven_m + deepest))

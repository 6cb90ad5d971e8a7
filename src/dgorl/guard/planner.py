"""Chooses the direction in which a robot travels, by comparing the paths of its gait against its surroundings.

The planner never chooses the safe speed.
"""

from cmath import phase, rect
from collections.abc import Sequence
from itertools import pairwise
from math import inf
from typing import NamedTuple

import numpy as np
from numpy.typing import NDArray

from dgorl.guard.gaits import TIMES, Gait
from dgorl.guard.intervention import InterventionCause
from dgorl.guard.lookout import Scene
from dgorl.guard.obstacles import SAMPLES, Obstacle, Vectors, look_along
from dgorl.guard.points import Points
from dgorl.guard.tuning import TUNING
from dgorl.se2 import Array

_WEIGHTS = np.exp(-TIMES / (1.5 * TUNING.horizon_s))
_WEIGHTS /= _WEIGHTS.sum()
_GOES_ON = np.resize([1.0, 1.0, 0.0, 1.0], SAMPLES)
_PREDICTED_S = (TUNING.predicted_s * np.tanh(TIMES / TUNING.predicted_s)[:, None, None] * _GOES_ON).astype(np.float32)
"""For how long each sample of a peer has kept its velocity by each of these times. A quarter of them stop at once."""
_EQUALLY = np.full(SAMPLES, 1.0 / SAMPLES, np.float32)
_TINY = 1e-9


class _Peers(NamedTuple):
    """The ``positions`` (T, K, S) of the samples of some obstacles, and the distances (K, S) to keep from them."""

    positions: NDArray[np.complex64]
    rooms: NDArray[np.float32]


class Planner:
    """Remembers the last direction, because a robot should keep to its detour."""

    def __init__(self) -> None:
        self._last: complex | None = None
        """Along the axes of the odometry."""
        self._is_direct = True
        self._age_s = inf

    @property
    def is_diverted(self) -> bool:
        """Whether the direct path was not free at the last choice."""
        return self._last is not None

    @property
    def is_on_detour(self) -> bool:
        """Whether that choice was another path."""
        return self._last is not None and not self._is_direct

    def reset(self) -> None:
        """End the present detour."""
        self._last = None
        self._is_direct = True
        self._age_s = inf

    def choose(self, gait: Gait, scene: Scene, limits: Array, axis: complex) -> int:
        """Return the index of the best of a gait's paths, of which the first is the direct one.

        ``limits`` has the safe speeds along ``ANGLES``. They and the gait count from the robot's unit ``axis``.
        """
        heading = scene.heading * axis
        self._age_s += scene.elapsed_s
        if self._age_s < TUNING.replanning_s:
            if self._last is None or self._is_direct:
                return 0
            return int((np.cos(gait.directions - phase(self._last / heading)) - 2 * ~gait.is_possible).argmax())
        self._age_s = 0.0
        speed = gait.route.speed
        allowed = np.minimum(np.minimum(look_along(limits, gait.directions), look_along(limits, gait.starts)), speed)
        allowed *= gait.is_possible
        near = [each for each in scene.obstacles if _can_meet(each, speed * TUNING.horizon_s)]
        if scene.points and all(each.cause is InterventionCause.WALL for each in near):
            # The way back from a narrow passage always allows more speed, which is no reason to take it.
            is_onward = np.abs(gait.directions - gait.directions[0]) < TUNING.rolling_turn_rad
            allowed = np.minimum(allowed, max(allowed[is_onward].max(), TUNING.harmless_speed))
        is_fastest = gait.is_possible[0] and allowed[0] >= allowed.max()
        if is_fastest and _is_free(gait, axis, near, scene.points):
            self._last = None
            return 0
        peers = _predict(near)
        paths, lost_s = gait.draw()
        values = _rate(paths * axis, peers, scene.points) - TUNING.time_cost * lost_s / TUNING.horizon_s
        values += TUNING.openness_weight * np.sqrt(allowed / max(allowed.max(), _TINY))
        values -= TUNING.right_bonus * gait.sides + TUNING.backing_cost * gait.is_backward
        if self._last is not None:
            values += TUNING.persistence * np.cos(gait.directions - phase(self._last / heading))
        is_open = allowed > TUNING.creep_speed / 2
        must_back = (is_open & gait.is_backward).any()  # Only a robot that has stalled may do that.
        best = int(np.where(is_open if must_back else gait.is_possible, values, -inf).argmax())
        self._last = rect(1.0, gait.directions[best]) * heading
        self._is_direct = not best
        return best


def _can_meet(obstacle: Obstacle, reach_m: float) -> bool:
    """Return whether a path of this length can meet an obstacle."""
    return 0 < obstacle.distance < reach_m + obstacle.radius + abs(obstacle.velocity) * TUNING.predicted_s


def _is_free(gait: Gait, axis: complex, near: Sequence[Obstacle], points: Sequence[Points]) -> bool:
    """Return whether the direct path is free enough."""
    if not near and not points:
        return True
    path = gait.draw_direct() * axis
    places = path[:, 0].tolist()
    peers = _predict([each for each in near if not each.is_clear_of(places, TUNING.predicted_s)])
    return (peers is None and not points) or bool(_rate(path, peers, points) > TUNING.free_enough)


def _predict(near: Sequence[Obstacle]) -> _Peers | None:
    """Return where some obstacles may be, or None if there is none."""
    if not near:
        return None
    positions, velocities = np.array([each.sample() for each in near], np.complex64).transpose(1, 0, 2)
    rooms = np.minimum(np.abs(positions), np.array([[each.clearance or each.radius] for each in near], np.float32))
    return _Peers(positions + velocities * _PREDICTED_S, rooms)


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
        positions = each.positions.astype(np.complex64)
        rooms = np.minimum(each.radius + TUNING.wall_gap_m, np.abs(positions))
        is_free *= _forgive((rooms - np.abs(paths[..., None] - positions)).max(axis=-1))
    ratings: Array = _WEIGHTS @ is_free
    return ratings


def _forgive(depths: NDArray[np.floating]) -> NDArray[np.floating]:
    """Return a weight from 0 to 1 for the deepest intrusion until each time. A slight one only needs some braking."""
    deepest = np.maximum(depths, 0.0)
    for before, after in pairwise(deepest):  # This is several times faster than ``accumulate``.
        np.maximum(before, after, out=after)
    return np.square(TUNING.forgiven_m / (TUNING.forgiven_m + deepest))

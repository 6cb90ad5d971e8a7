"""Obstacles with an uncertain bearing, and the speeds that they allow in each direction."""

from collections.abc import Callable, Sequence
from math import exp, inf, log, sqrt, tau
from statistics import NormalDist

import numpy as np
from msgspec import Struct
from numpy.typing import NDArray

from dgorl.guard.intervention import Intervention, InterventionCause
from dgorl.guard.tuning import TUNING
from dgorl.se2 import Array

ANGLES: Array = np.concatenate([np.arange(24), np.arange(-24, 0)]) * tau / 48
"""The directions of travel that are compared, in radians from that of the wanted velocity."""
_STEPS_PER_RADIAN = len(ANGLES) / tau
AHEAD = 0
BEHIND = len(ANGLES) // 2
RAYS = np.exp(1j * ANGLES)
_TURNS = np.array([RAYS.real, RAYS.imag])
_DOUBLE_TURNS = np.array([np.cos(2 * ANGLES), np.sin(2 * ANGLES)]) / 2
_TINY = 1e-9
SAMPLES = 24
SHARES: Array = (np.arange(SAMPLES) + 0.5) / SAMPLES
_NORMAL = np.array([NormalDist().inv_cdf(share) for share in SHARES])
_WIDEST = float(_NORMAL[-1])

Vectors = NDArray[np.complex128]

_OF_KNOWN_BEARING = InterventionCause.PEER, InterventionCause.BOUNDARY, InterventionCause.WALL
_SUBJECTS = {
    InterventionCause.BOUNDARY: "the boundary is",
    InterventionCause.WALL: "a wall of the site map is",
    InterventionCause.POINT: "a point that is given or remembered is",
    InterventionCause.CONTACT: "the robot has pushed without advancing, and what it has touched is",
    InterventionCause.LOAD: "the load of {} is",
    InterventionCause.PEER: "{} is",
    InterventionCause.UNLOCATED_PEER: "by the distance and the age of its ranges, {} may be",
    InterventionCause.SILENT_PEER: "{} has fallen silent, and was left",
}


class Obstacle(Struct, frozen=True):
    """Something to keep clear of, in the robot's frame."""

    cause: InterventionCause
    name: str | None
    distance: float
    """From the robot's center to its center, in meters."""
    radius: float
    """The distance that the robot must keep, with the margin."""
    direction: complex
    """The mean of exp(iβ) over its possible bearings β. It is short if the bearing is uncertain."""
    axis: complex
    """The mean of exp(2iβ), which tells two mirrored bearings from an unknown one."""
    velocity: complex = 0j
    """Its mean velocity over the ground, in m/s."""
    approach: float = 0.0
    """The speed in m/s at which it may be coming toward the robot."""
    top_speed: float = inf
    """The speed that it allows in any direction, in case its bearing is wrong. It grows with brakes above 1 m/s²."""
    samples: Callable[[], tuple[Vectors, Vectors]] | None = None
    """Returns its possible positions and velocities, unless its bearing is normal."""
    clearance: float | None = None
    """The distance that a path keeps from each of those, if that is not the ``radius``."""
    remark: str = ""
    share: float = 1.0
    """The robot stops within this share of the gap, and leaves the rest to a peer that cannot see its motion."""

    def sample(self) -> tuple[Vectors, Vectors]:
        """Return ``SAMPLES`` equally probable positions and velocities."""
        if self.samples is not None:
            return self.samples()
        ray, sigma = self._find_bearing()
        positions = self.distance * ray * np.exp(1j * sigma * _NORMAL)
        return positions, np.full(SAMPLES, self.velocity or -self.approach * ray)

    def is_clear_of(self, places: Sequence[complex], seconds: float) -> bool:
        """Return whether it is certain without samples that none comes too near to some places within a time."""
        if self.samples is not None:
            return False
        ray, sigma = self._find_bearing()
        travel = (self.velocity or -self.approach * ray) * seconds / 2
        center = self.distance * ray + travel
        room = (self.clearance or self.radius) + self.distance * sigma * _WIDEST + abs(travel)
        return min([abs(each - center) for each in places]) > room

    def _find_bearing(self) -> tuple[complex, float]:
        """Return the unit vector and the σ in radians of a normal bearing."""
        size = max(abs(self.direction), _TINY)
        return self.direction / size, sqrt(max(-2 * log(size), 0.0))

    @staticmethod
    def at(
        cause: InterventionCause,
        name: str | None,
        distance: float,
        radius: float,
        ray: complex,
        variance: float,
        velocity: complex = 0j,
        approach: float = 0.0,
    ) -> Obstacle:
        """Return an obstacle whose bearing is normal around the unit vector ``ray``, with a ``variance`` in rad²."""
        return Obstacle(cause, name, distance, radius, *find_moments(ray, variance), velocity, approach)

    def explain(self) -> Intervention:
        """Return the intervention that this obstacle causes."""
        subject = _SUBJECTS[self.cause].format(self.name)
        return Intervention(self.cause, f"{subject} {abs(self.distance):.2f} m away{self.remark}", self.name)


def find_moments(ray: complex, variance: float) -> tuple[complex, complex]:
    """Return the ``direction`` and the ``axis`` of a bearing that is normal around a unit vector."""
    return ray * exp(-variance / 2), ray * ray * exp(-2 * variance)


class Brakes(Struct, frozen=True):
    """How a robot stops: after ``reaction_s``, and with a ``deceleration`` in m/s²."""

    deceleration: float
    reaction_s: float
    delay_s: float = 0.0
    """The part of that time by which the base is slower than a prompt one."""
    pending_m: float = 0.0
    """How far its earlier commands still take it. They may be much faster than the next one."""

    def distance(self, speed: float) -> float:
        """Return the stopping distance in meters from a speed in m/s."""
        return speed * (self.reaction_s + speed / (2 * self.deceleration))

    def speed(self, room: float) -> float:
        """Return the speed in m/s from which the robot stops within ``room`` meters."""
        speed = self._solve(max(room, 0.0), self.reaction_s)
        if self.pending_m:
            speed = min(speed, self._solve(max(room - self.pending_m, 0.0), self.reaction_s - self.delay_s))
        return speed

    def speeds(self, rooms: Array) -> Array:
        """Return :meth:`speed` for each of several distances, none of which is negative."""
        speeds = self._solve(rooms, self.reaction_s)
        if self.pending_m:
            left = np.maximum(rooms - self.pending_m, 0.0)
            speeds = np.minimum(speeds, self._solve(left, self.reaction_s - self.delay_s))
        return speeds

    def _solve[Rooms: (float, Array)](self, rooms: Rooms, reaction_s: float) -> Rooms:
        lag = self.deceleration * reaction_s
        speeds: Rooms = (lag * lag + 2 * self.deceleration * rooms) ** 0.5 - lag
        return speeds


def index_of(direction: float) -> int:
    """Return the index of that of the ``ANGLES`` that is nearest to a direction in radians."""
    return round(direction * _STEPS_PER_RADIAN) % len(ANGLES)


def look_along(limits: Array, directions: Array) -> Array:
    """Return those of the ``limits`` along ``ANGLES`` that are nearest to some directions in radians."""
    return limits.take(np.rint(directions * _STEPS_PER_RADIAN).astype(np.intp) % len(ANGLES))


def select_limiting(obstacles: Sequence[Obstacle], brakes: Brakes, speed: float) -> list[Obstacle]:
    """Return the obstacles that may not allow a speed in m/s in every direction."""
    return [
        each for each in obstacles if not min(_find_closing_speed(each, brakes), _find_top_speed(each, brakes)) >= speed
    ]


def _find_closing_speed(obstacle: Obstacle, brakes: Brakes) -> float:
    gap = obstacle.distance - obstacle.radius
    return brakes.speed(min(gap - brakes.distance(obstacle.approach), obstacle.share * gap))


def _find_top_speed(obstacle: Obstacle, brakes: Brakes) -> float:
    return obstacle.top_speed * max(brakes.deceleration, 1.0)


def find_speed_limits(obstacles: Sequence[Obstacle], brakes: Brakes, forward: complex, blocked_s: float) -> Array:
    """Return the speed (K, D) in m/s that each obstacle allows along ``ANGLES`` from the unit vector ``forward``.

    The part of the speed that leads toward an obstacle must leave room for both to stop. A robot that has been
    blocked for ``blocked_s`` may creep in more and more directions, because its peers may be waiting too.
    """
    impatience = min(TUNING.impatience * max(blocked_s - TUNING.patience_s, 0.0), TUNING.largest_impatience)
    rows = []
    for each in obstacles:
        direction = each.direction / forward
        axis = each.axis / (forward * forward)
        depth = each.radius - each.distance
        allowed = _find_closing_speed(each, brakes)
        retreat = min(max(TUNING.retreat_gain * depth, 0.0), TUNING.largest_retreat)
        creep_cosine = TUNING.creep_cosine + impatience - TUNING.creep_retreat * retreat * abs(direction)
        creep = TUNING.creep_speed
        if each.cause in _OF_KNOWN_BEARING:  # A car may have to drive along it.
            creep = TUNING.creep_speed if impatience else 0.0
            creep_cosine = min(impatience - retreat, 0.0)
        moments = direction.real, direction.imag, axis.real, axis.imag
        rows.append((*moments, allowed + _TINY, retreat, creep, creep_cosine, _find_top_speed(each, brakes)))
    table = np.array(rows)
    allowed_speeds, retreats, creeps, creep_cosines, top_speeds = table[:, 4:].T[:, :, None]
    cosine = table[:, :2] @ _TURNS
    variance = 0.5 + table[:, 2:4] @ _DOUBLE_TURNS - cosine * cosine
    closing = cosine + TUNING.bearing_sigmas * np.sqrt(np.abs(variance)) + retreats
    limits = allowed_speeds / np.minimum(np.maximum(closing, _TINY**2), 1.0)
    limits = np.maximum(limits, creeps * (cosine < creep_cosines))
    found: Array = np.minimum(limits, top_speeds)
    return found

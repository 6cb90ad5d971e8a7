"""Walls and other fixed things as points around the robot, and the speeds that they allow in each direction."""

from typing import NamedTuple

import numpy as np

from dgorl.guard.intervention import InterventionCause
from dgorl.guard.obstacles import RAYS, Brakes, Obstacle, Vectors
from dgorl.guard.tuning import TUNING
from dgorl.se2 import Array


class Points(NamedTuple):
    """Points (N,) in the robot's frame. Its center keeps ``radius`` meters from them.

    ``doubts`` (N,) says by how many meters each may be nearer. The robot passes through that zone at a harmless speed.
    """

    cause: InterventionCause
    positions: Vectors
    radius: float
    doubts: Array | None = None
    name: str | None = None
    lane: float | None = None
    """A point that lies farther to the side of its path does not stop the robot. The default is the ``radius``."""
    margins: Array | None = None
    """The meters (N,) by which it stops earlier before each point of that lane."""

    def find_nearest(self, place: complex = 0j) -> Obstacle:
        """Return the point that is nearest to a place, by default to the robot, as an obstacle."""
        position = complex(self.positions[np.abs(self.positions - place).argmin()])
        distance = abs(position)
        ray = position / distance if distance else 1 + 0j
        return Obstacle.at(self.cause, self.name, distance, self.radius, ray, 0.0)

    def find_limits(self, brakes: Brakes, forward: complex) -> Array:
        """Return the safe speeds in m/s along ``ANGLES`` from the unit vector ``forward``.

        The limit of each point is independent of the others, so one more point never allows more speed.
        """
        seen = self.positions[:, None] * (RAYS * forward).conj()
        # A robot that is too close to a point already may still pass it.
        half_widths = np.minimum(self.lane or self.radius, 0.98 * np.abs(self.positions))[:, None]
        stops = self.radius if self.margins is None else self.radius + self.margins[:, None]
        limits = brakes.speeds(_find_free_distances(seen, stops, half_widths))
        if self.doubts is not None:
            radii = self.radius + self.doubts[:, None]
            certain = brakes.speeds(_find_free_distances(seen, radii, radii))
            limits = np.minimum(limits, np.maximum(certain, TUNING.harmless_speed))
        return limits


def _find_free_distances(seen: Vectors, radius: float | Array, half_width: float | Array) -> Array:
    """Return how far (D,) a circle can move along the real axis before it touches a point (N, D) of its lane."""
    is_in_lane = (np.abs(seen.imag) < half_width) & (seen.real > 0)
    distances = np.where(is_in_lane, seen.real - np.sqrt(np.abs(radius * radius - seen.imag * seen.imag)), np.inf)
    free: Array = np.maximum(distances.min(axis=0), 0.0)
    return free

"""Walls and other fixed things as points around the robot, and the speeds that they allow in each direction."""

from cmath import rect
from typing import NamedTuple

import numpy as np
from numpy.typing import ArrayLike

from dgorl.estimate import Estimate, TeamPose
from dgorl.guard.intervention import InterventionCause
from dgorl.guard.obstacles import RAYS, Brakes, Obstacle, Vectors
from dgorl.guard.tuning import TUNING
from dgorl.occupancy.margin import LEAST_MARGIN
from dgorl.se2 import Array

_NONE: Vectors = np.empty(0, complex)


class Points(NamedTuple):
    """Points (N,) in the robot's frame. Its center keeps ``radius`` meters from them.

    ``doubts`` (N,) says by how many meters each may be nearer. The robot passes through that zone at a harmless speed.
    """

    cause: InterventionCause
    positions: Vectors
    radius: float
    doubts: Array | None = None
    name: str | None = None

    def find_nearest(self, place: complex = 0j) -> Obstacle:
        """Return the point that is nearest to a place, by default to the robot, as an obstacle."""
        position = complex(self.positions[np.abs(self.positions - place).argmin()])
        distance = abs(position)
        ray = position / distance if distance else 1 + 0j
        return Obstacle.at(self.cause, self.name, distance, self.radius, ray, 0.0)

    def find_limits(self, brakes: Brakes, forward: complex) -> Array:
        """Return the safe speeds in m/s along ``ANGLES`` from the unit vector ``forward``."""
        seen = self.positions[:, None] * (RAYS * forward).conj()
        # A robot that is too close already may still drive along the wall.
        half_width = min(self.radius, 0.98 * float(np.abs(self.positions).min()))
        limits = brakes.speeds(_find_free_distances(seen, self.radius, half_width))
        if self.doubts is not None:
            radii = self.radius + self.doubts[:, None]
            certain = brakes.speeds(_find_free_distances(seen, radii, radii))
            limits = np.minimum(limits, np.maximum(certain, TUNING.harmless_speed))
        return limits


def find_walls(estimate: Estimate, own: TeamPose, radius: float, *, has_margin: bool) -> Points:
    """Return the walls of an estimate for a robot with this world pose and radius, with or without its margin."""
    x, y, heading = own.pose.tolist()
    offsets = np.array(estimate.walls) - (x, y)
    doubts = None
    if has_margin:
        directions = offsets / (np.hypot(*offsets.T)[:, None] + 1e-9)
        doubts = LEAST_MARGIN * np.sqrt(np.abs((directions @ own.covariance[:2, :2] * directions).sum(axis=1)))
    positions = (offsets[:, 0] + 1j * offsets[:, 1]) * rect(1.0, -heading)
    return Points(InterventionCause.WALL, positions, radius + TUNING.wall_gap_m, doubts)


def read_points(points: ArrayLike) -> Vectors:
    """Return the finite ones of the user's points (N, 2). Raises ValueError for another shape."""
    if (isinstance(points, tuple) and not points) or (values := np.asarray(points, float)).size == 0:
        return _NONE
    if values.ndim != 2 or values.shape[1] != 2:
        raise ValueError(
            f"points must be rows (x, y) in the robot's frame, as [(1.2, 0.3)]; got the shape {values.shape}"
        )
    values = values[np.isfinite(values).all(axis=1)]  # A lidar reports a beam without an echo as infinite.
    positions: Vectors = values[:, 0] + 1j * values[:, 1]
    return positions


def _find_free_distances(seen: Vectors, radius: float | Array, half_width: float | Array) -> Array:
    """Return how far (D,) a circle can move along the real axis before it touches a point (N, D) of its lane."""
    is_in_lane = (np.abs(seen.imag) < half_width) & (seen.real > 0)
    distances = np.where(is_in_lane, seen.real - np.sqrt(np.abs(radius * radius - seen.imag * seen.imag)), np.inf)
    free: Array = np.maximum(distances.min(axis=0), 0.0)
    return free

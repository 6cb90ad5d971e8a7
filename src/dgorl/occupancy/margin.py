"""The margin: the gap between a robot and a wall, divided by the σ of its position toward it.

Of several walls, the one with the smallest ratio gives the margin.

A node computes it too, so this module needs no SciPy.
"""

from math import ceil, cos, inf, sin, tau

import numpy as np
from numpy.typing import NDArray

from dgorl import se2
from dgorl.occupancy.grid import OccupancyMap
from dgorl.occupancy.walls import walls_of
from dgorl.se2 import Array

LEAST_MARGIN = 2.5
"""Simulated robots had a smaller margin before nearly every contact with a wall."""
NAV2_RADIUS_M = 0.22
"""The radius of a robot according to Nav2's default parameters."""
AHEAD_M = (0.0, 0.3)
"""A driving robot is judged at these distances ahead, so that it has braked when it reaches a narrow spot."""
HOLD_S = 1.0
"""A margin counts as small for this much longer, so that the speed does not flicker."""
SEARCHED_M = (1.0, 4.0)
"""Walls are searched for within these distances of the robot's outline, in turn."""
LEAST_VARIANCE = 1e-12
"""This many m² keep an exact position from dividing by zero."""
_ANGLES = np.linspace(0.0, tau, 64, endpoint=False)
_CIRCLE = np.column_stack([np.cos(_ANGLES), np.sin(_ANGLES)])
_AXES = np.array([[1.0, 0.0], [0.0, 1.0], [-1.0, 0.0], [0.0, -1.0]])


class Margins:
    """Measures the margins of a round robot with a ``radius`` in meters. Every cell that is not free is a wall."""

    def __init__(self, site_map: OccupancyMap, radius: float) -> None:
        self._site_map = site_map
        self._radius = radius
        self._T_grid_world = se2.inverse(np.array(site_map.origin))
        self._walls = walls_of(site_map)

    def measure(self, position: Array, covariance: Array) -> float:
        """Return the margin at a world position (2,) whose covariance (2, 2) is in the world's axes.

        It is zero if the robot overlaps a wall or has left the map, and infinite if no wall is within 4 m.
        """
        column, row = (se2.transform(self._T_grid_world, position) / self._site_map.resolution).tolist()
        rows, columns = self._site_map.shape
        if not (0 <= row < rows and 0 <= column < columns):
            return 0.0
        if not np.isfinite(covariance).all():
            return 0.0
        rotation = se2.rotation(self._site_map.origin[2])
        variances, axes = np.linalg.eigh(rotation.T @ covariance @ rotation)
        sigmas = np.sqrt(variances.clip(LEAST_VARIANCE))
        margin = inf
        for searched_m in SEARCHED_M:
            cells = self._walls.find_cells(row, column, ceil((self._radius + searched_m) / self._site_map.resolution))
            margin = self._find_least(cells, searched_m, axes, sigmas)
            if margin * sigmas[-1] <= searched_m:  # No farther wall can have a smaller one.
                break
        return margin

    def measure_ahead(self, pose: Array, covariance: Array) -> float:
        """Return the least margin of a robot at a world pose (3,) and just ahead of it. ``covariance`` is (3, 3)."""
        forward = np.array([cos(pose[2]), sin(pose[2])])
        return min(self.measure(pose[:2] + ahead * forward, covariance[:2, :2]) for ahead in AHEAD_M)

    def _find_least(self, cells: Array, searched_m: float, axes: Array, sigmas: Array) -> float:
        """Return the least margin to the cells, with centers (N, 2), that are within a distance of the outline."""
        half = self._site_map.resolution / 2
        nearest_points = cells - cells.clip(-half, half)
        gaps = np.hypot(*nearest_points.T) - self._radius
        if gaps.min(initial=inf) > searched_m:
            return inf
        if gaps.min() <= 0:
            return 0.0
        # The circle is even in units of σ, so it has the most directions where the position is certain.
        normals = np.vstack([_AXES, (_CIRCLE / sigmas) @ axes.T])
        normals /= np.hypot(*normals.T)[:, None]
        normal_sigmas = np.hypot(*(normals @ axes * sigmas).T)

        def measure_cells(chosen: NDArray[np.bool_]) -> float:
            """A cell is as many σ away as the best line that separates it from the robot."""
            direct = nearest_points[chosen] / (gaps[chosen] + self._radius)[:, None]
            direct_margins = gaps[chosen] / np.hypot(*(direct @ axes * sigmas).T)
            normal_gaps = cells[chosen] @ normals.T - half * np.abs(normals).sum(axis=1) - self._radius
            return float(np.maximum((normal_gaps / normal_sigmas).max(axis=1), direct_margins).min())

        nearest = measure_cells(gaps == gaps.min())
        return measure_cells(gaps <= max(min(nearest * sigmas[-1], searched_m), gaps.min()))


class MarginWatch:
    """Decides from successive poses whether a robot must be slow. ``margin`` is the newest one."""

    def __init__(self, margins: Margins) -> None:
        self.margin = 0.0
        self.is_small = True
        self._margins = margins
        self._small_at = -inf

    def update(self, now: float, pose: Array | None, covariance: Array | None) -> None:
        """Take the world pose (3,) and its covariance (3, 3) at ``now`` seconds. Without a pose, the margin is zero."""
        self.margin = 0.0 if pose is None or covariance is None else self._margins.measure_ahead(pose, covariance)
        if self.margin < LEAST_MARGIN:
            self._small_at = now
        self.is_small = 0 <= now - self._small_at < HOLD_S

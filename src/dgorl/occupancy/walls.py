"""Finds the walls around a position. Every cell that is not free is a wall, and so is the outside of the map.

An agent uses this too, so it needs no SciPy, and keeps only one bit for each cell.
"""

from functools import lru_cache
from math import ceil, floor, tau

import numpy as np

from dgorl import se2
from dgorl.occupancy.grid import FREE, OccupancyMap
from dgorl.se2 import Array

OUTLINE_REACH_M = 3.0
"""An outline reaches at least this far."""
OUTLINE_SECTORS = 64
"""An outline has at most this many points. Within a meter, no robot fits between two of them."""


class Walls:
    """The walls of a site map."""

    def __init__(self, site_map: OccupancyMap) -> None:
        self._site_map = site_map
        self._is_free = np.vstack([np.packbits(strip == FREE, axis=1) for strip in site_map.strips()])

    def find_outline(self, position: Array, reach_m: float = OUTLINE_REACH_M) -> tuple[tuple[float, float], ...]:
        """Return the nearest point of a wall in each direction from a world position (2,), in the world frame."""
        site_map = self._site_map
        column, row = site_map.to_grid(position).tolist()
        rows, columns = site_map.shape
        if not (0 <= row < rows and 0 <= column < columns):
            return ()
        cells = self.find_cells(row, column, ceil(reach_m / site_map.resolution))
        half = site_map.resolution / 2
        points = cells - cells.clip(-half, half)
        points = points[np.hypot(*points.T).argsort(kind="stable")]
        sectors = np.floor(np.arctan2(points[:, 1], points[:, 0]) * OUTLINE_SECTORS / tau).astype(int) % OUTLINE_SECTORS
        nearest = dict(zip(sectors[::-1].tolist(), range(len(points) - 1, -1, -1), strict=True))
        outline = position + points[sorted(nearest.values())] @ se2.rotation(site_map.origin[2]).T
        return tuple((x, y) for x, y in outline.round(2).tolist())

    def find_cells(self, row: float, column: float, reach: int) -> Array:
        """Return the centers (N, 2) of the walls' outer cells within ``reach`` cells, in meters from a position."""
        height, width = self._site_map.shape
        # One row and one column beyond the map stand for its outside.
        rows = np.arange(max(floor(row) - reach, -1), min(floor(row) + reach, height) + 1)
        columns = np.arange(max(floor(column) - reach, -1), min(floor(column) + reach, width) + 1)
        inner_rows = rows.clip(0, height - 1)
        inner_columns = columns.clip(0, width - 1)
        packed = self._is_free[np.ix_(inner_rows, inner_columns // 8)]
        is_free = (packed & (128 >> inner_columns % 8).astype(np.uint8)) > 0
        is_free &= (rows == inner_rows)[:, None] & (columns == inner_columns)
        is_outer = np.zeros_like(is_free)
        is_outer[floor(row) - rows[0], floor(column) - columns[0]] = True  # The robot may be inside a wall.
        is_outer[1:] |= is_free[:-1]
        is_outer[:-1] |= is_free[1:]
        is_outer[:, 1:] |= is_free[:, :-1]
        is_outer[:, :-1] |= is_free[:, 1:]
        i, j = np.nonzero(is_outer & ~is_free)
        offsets = np.column_stack([columns[j] + 0.5 - column, rows[i] + 0.5 - row])
        return np.asarray(self._site_map.resolution * offsets)


@lru_cache(maxsize=2)
def walls_of(site_map: OccupancyMap) -> Walls:
    """Return the walls of a map. All robots of a process share them."""
    return Walls(site_map)

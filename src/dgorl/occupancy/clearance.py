"""The distance to the nearest wall, for planning routes and measuring passages. The estimator has its own."""

from functools import cached_property
from math import ceil, prod, sqrt
from typing import Any

import numpy as np
from numpy.typing import ArrayLike, NDArray

from dgorl import se2
from dgorl.occupancy.grid import FREE, OccupancyMap
from dgorl.runtime.lazy_scipy import load_scipy
from dgorl.se2 import Array

MOST_CELLS = 25_000_000
"""A larger map gets coarser cells."""
COARSEST_M = 0.1
"""Coarser cells are divided, so that a passage of a single cell has a middle."""
BAND_ROWS = 500
"""The distance transform runs on bands of this height, because it needs 30 bytes for each cell."""


class Clearance:
    """The distances in meters to anything that is not free: occupied cells, unknown cells and the map's outside.

    ``is_free`` (rows, columns) has cells with the side ``resolution``, which may differ from the map's. Its outermost
    cells are a frame around the map.
    """

    def __init__(self, site_map: OccupancyMap) -> None:
        share = sqrt(prod(site_map.shape) / MOST_CELLS)
        joined = ceil(share)
        parts = max(min(ceil(site_map.resolution / COARSEST_M), int(1 / share)), 1)
        is_free = (site_map.cells(joined) == FREE).repeat(parts, axis=0).repeat(parts, axis=1)
        if joined > 1:  # The last cells may reach beyond the map.
            is_free[-1] = False
            is_free[:, -1] = False
        self.is_free: NDArray[np.bool_] = np.pad(is_free, 1)
        self.resolution = site_map.resolution * joined / parts
        self.half_diagonal = self.resolution / sqrt(2)
        self._T_world_grid = se2.compose(site_map.origin, (-self.resolution, -self.resolution, 0.0))
        is_beside_free = load_scipy("ndimage").binary_dilation(self.is_free)
        self._edges = np.nonzero(is_beside_free & ~self.is_free)

    def centers(self, rows: ArrayLike, columns: ArrayLike) -> Array:
        """Return the world positions (N, 2) of the centers of cells."""
        return se2.transform(self._T_world_grid, (np.stack([columns, rows], axis=-1) + 0.5) * self.resolution)

    def locate(self, positions: ArrayLike) -> tuple[NDArray[np.intp], NDArray[np.intp]]:
        """Return the rows and the columns of world positions (..., 2). The outside belongs to the frame."""
        at = se2.transform(se2.inverse(self._T_world_grid), positions) / self.resolution
        rows, columns = self.is_free.shape
        return at[..., 1].clip(0, rows - 1).astype(np.intp), at[..., 0].clip(0, columns - 1).astype(np.intp)

    def at(self, positions: ArrayLike) -> Array:
        """Return the clearance of world positions (..., 2). It is never overstated, and is zero inside an obstacle."""
        distances, _ = self._tree.query(positions)
        return np.asarray(
            np.where(self.is_free[self.locate(positions)], np.maximum(distances - self.half_diagonal, 0.0), 0.0)
        )

    def find_nearest_obstacles(self, positions: Array) -> Array:
        """Return the center (N, 2) of the nearest cell that is not free, for each free position (N, 2)."""
        _, nearest = self._tree.query(positions)
        return np.asarray(self._tree.data[nearest])

    def of_cells(self, largest: float) -> NDArray[np.float32]:
        """Return the clearance of each cell's center, but at most ``largest`` meters."""
        transform = load_scipy("ndimage").distance_transform_edt
        margin = ceil(largest / self.resolution) + 2
        distances = np.empty(self.is_free.shape, np.float32)
        for first in range(0, len(distances), BAND_ROWS):
            begin = max(first - margin, 0)
            band = transform(self.is_free[begin : first + BAND_ROWS + margin])[first - begin :][:BAND_ROWS]
            distances[first : first + BAND_ROWS] = np.clip(band * self.resolution - self.half_diagonal, 0.0, largest)
        return distances

    @cached_property
    def _tree(self) -> Any:
        return load_scipy("spatial").KDTree(self.centers(*self._edges))

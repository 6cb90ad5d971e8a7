"""How the walls of a map lengthen and weaken radio links.

The estimator counts obstacles and gives each the same NLOS bias. This model adds up the material along a link instead.
That material changes from place to place, which the map does not show, and multipath scales the result.
"""

from dataclasses import dataclass
from math import ceil, prod, sqrt, tau
from typing import Literal, NamedTuple

import numpy as np
from numpy.typing import ArrayLike, NDArray

from dgorl.occupancy.clearance import MOST_CELLS
from dgorl.occupancy.grid import OCCUPIED, UNKNOWN, OccupancyMap
from dgorl.runtime.lazy_scipy import load_scipy
from dgorl.se2 import Array

WallKind = Literal["light", "heavy"]


@dataclass(frozen=True)
class Construction:
    """The median NLOS bias and the loss behind one typical wall."""

    nlos_bias_m: float
    loss_db: float


CONSTRUCTIONS: dict[WallKind, Construction] = {"light": Construction(0.15, 3.0), "heavy": Construction(0.55, 5.0)}
"""The NLOS biases give the quantiles of a measured hall with racks, and of a measured office. The losses are chosen."""

WALL_THICKNESS_M = 0.15
"""A typical wall has this much occupied space. Only a surface of this depth is dense, because a lidar sees no more."""
HIDDEN_WALLS_PER_M = 0.25
"""The density of unexplored space and of the inside of thick obstacles."""
SECTION_M = 3.0
MATERIAL_SIGMA = 0.7
"""Each square section of the floor has a log-normal factor on its density, with this σ of the logarithm."""
OPEN_SHARE = 0.15
"""In this share of the sections, the obstacles are lower than the antennas."""
DETOUR_EXPONENT = 0.7
"""The NLOS bias grows more slowly than the material, because the signal finds paths around it."""
MULTIPATH = ((0.3, 0.35), (3.0, 0.35))
"""The travel in meters over which each part of the NLOS bias's logarithm changes, and its σ."""
NOISE_CELLS = 256
SAMPLES_AT_ONCE = 500_000
RAYS = 720
_MIXING = np.array([[0.6, 0.8], [-0.8, 0.6]])
"""A rotation. It lets each link of a robot read another part of the table of noise."""


class Obstruction(NamedTuple):
    """What the walls do to each of some links. Both values are zero in line of sight."""

    nlos_bias_m: Array
    loss_db: Array

    def shorten(self, reach_m: float) -> Array:
        """Return how far radios reach through these walls, if they reach ``reach_m`` in free space."""
        return np.asarray(reach_m * 10.0 ** (-self.loss_db / 20.0))


class TypicalWalls:
    """The walls of a map if all are of the typical material, as a plan must assume. Raises MissingExtraError."""

    def __init__(self, site_map: OccupancyMap) -> None:
        density, joined = _map_density(site_map)
        self._site_map = site_map
        self._joined = joined
        self._density = np.pad(density, 1)

    def count_around(self, center: Array, positions: Array) -> Array:
        """Return the material (N,) in typical walls between a world position (2,) and many others (N, 2)."""
        start = self._site_map.to_grid(center) / self._joined + 1.0
        dx, dy = (self._site_map.to_grid(positions) / self._joined + 1.0 - start).T
        rays, ray_of = np.unique(np.round(np.arctan2(dy, dx) * RAYS / tau), return_inverse=True)
        steps = np.hypot(dx, dy).astype(np.intp)
        along = np.arange(steps.max(initial=0) + 1, dtype=np.float32)
        angles = (rays * tau / RAYS).astype(np.float32)[:, None]
        height, width = self._density.shape
        columns = (float(start[0]) + np.cos(angles) * along).clip(0, width - 1).astype(np.int32)
        rows = (float(start[1]) + np.sin(angles) * along).clip(0, height - 1).astype(np.int32)
        sums = self._density.take(rows * width + columns).cumsum(axis=1)
        return np.asarray(sums[ray_of, steps] * self._site_map.resolution * self._joined, float)


class Walls:
    """The walls of a map, with materials that ``random`` draws once."""

    def __init__(self, site_map: OccupancyMap, kind: WallKind, random: np.random.Generator) -> None:
        ndimage = load_scipy("ndimage")
        self._site_map = site_map
        self._construction = CONSTRUCTIONS[kind]
        density, self._joined = _map_density(site_map)
        self._resolution = site_map.resolution * self._joined
        rows, columns = (np.arange(count) // ceil(SECTION_M / self._resolution) for count in density.shape)
        materials = random.lognormal(0.0, MATERIAL_SIGMA, (rows[-1] + 1, columns[-1] + 1)).astype(np.float32)
        materials[random.uniform(size=materials.shape) < OPEN_SHARE] = 0.0
        density *= materials[np.ix_(rows, columns)]
        self._density = np.pad(density, 1)  # Everything outside the map is free.
        noise = ndimage.gaussian_filter(random.normal(size=(NOISE_CELLS, NOISE_CELLS)), 2.0, mode="wrap")
        self._noise = noise / noise.std()

    def obstruct(self, first: ArrayLike, second: ArrayLike) -> Obstruction:
        """Return the effect (T,) on the links between world positions (T, 2) or (2,). It depends on nothing else."""
        a, b = np.broadcast_arrays(np.atleast_2d(first).astype(float), np.atleast_2d(second).astype(float))
        walls = self._sum_material(a, b)
        nlos_bias = self._construction.nlos_bias_m * walls**DETOUR_EXPONENT * np.exp(self._multipath(a, b))
        return Obstruction(nlos_bias, self._construction.loss_db * walls)

    def _sum_material(self, a: Array, b: Array) -> Array:
        """Return the material (T,) on each link, in typical walls."""
        start, end = (self._site_map.to_grid(each) / self._joined + 1.0 for each in (a, b))
        lengths = np.hypot(*(end - start).T)
        counts = np.ceil(sqrt(2) * lengths).astype(int) + 1
        steps = (end - start) / counts[:, None]
        height, width = self._density.shape
        sums = np.empty(len(a))
        batch = max(SAMPLES_AT_ONCE // counts.max(initial=1), 1)
        for first in range(0, len(a), batch):
            part = slice(first, first + batch)
            index = np.arange(counts[part].max()) + 0.5
            columns = (start[part, :1] + steps[part, :1] * index).clip(0, width - 1).astype(np.intp)
            rows = (start[part, 1:] + steps[part, 1:] * index).clip(0, height - 1).astype(np.intp)
            samples = self._density.take(rows * width + columns)
            sums[part] = samples.sum(axis=1, where=index < counts[part, None], dtype=float)
        return np.asarray(sums * self._resolution * lengths / counts)

    def _multipath(self, a: Array, b: Array) -> Array:
        """Return the logarithm (T,) of a factor that changes as either end moves, and is equal in both directions."""
        read = load_scipy("ndimage").map_coordinates
        total = np.zeros(len(a))
        for travel_m, sigma in MULTIPATH:
            for one, other in ((a, b), (b, a)):
                at = 4.0 * (one + other @ _MIXING) / travel_m  # The table's correlation falls to 1/e over four cells.
                total += sigma / sqrt(2) * read(self._noise, at.T % NOISE_CELLS, order=1, mode="grid-wrap")
        return total


def _map_density(site_map: OccupancyMap) -> tuple[NDArray[np.float32], int]:
    """Return the typical walls per meter in each cell, and how many of the map's cells were joined along its side."""
    joined = ceil(sqrt(prod(site_map.shape) / MOST_CELLS))
    resolution = site_map.resolution * joined
    cells = site_map.cells(joined)
    depth = max(round(WALL_THICKNESS_M / resolution), 1)
    is_inside = load_scipy("ndimage").minimum_filter(cells == OCCUPIED, 2 * depth + 1)
    density = np.zeros(cells.shape, np.float32)
    density[cells == OCCUPIED] = 1.0 / max(WALL_THICKNESS_M, resolution)
    density[is_inside | (cells == UNKNOWN)] = HIDDEN_WALLS_PER_M
    return density, joined

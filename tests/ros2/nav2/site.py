"""A building of 16 by 10 m with two rooms, two doors of 1.2 m and three racks."""

from collections.abc import Sequence
from math import dist
from pathlib import Path

import numpy as np

from dgorl.occupancy.files import MAP_FILE, write_map
from dgorl.occupancy.grid import FREE, OCCUPIED, OccupancyMap
from dgorl.se2 import Array

CELL_M = 0.05
OUTER_WALLS = [(0.0, 0.0, 16.0, 0.2), (0.0, 9.8, 16.0, 10.0), (0.0, 0.0, 0.2, 10.0), (15.8, 0.0, 16.0, 10.0)]
PARTITION = [(7.9, 0.0, 8.1, 1.9), (7.9, 3.1, 8.1, 6.9), (7.9, 8.1, 8.1, 10.0)]
RACKS = [(3.5, 4.6, 6.0, 5.4), (10.0, 3.6, 12.5, 4.2), (10.0, 5.8, 12.5, 6.4)]
BOXES = np.array([*OUTER_WALLS, *PARTITION, *RACKS])
"""The lower left and the upper right corner of each obstacle, in meters."""
NLOS_BIAS_M = np.linspace(0.1, 0.3, len(BOXES))
"""Each obstacle lengthens the ranges through it by another amount."""
ANCHORS = {"a1": [0.6, 0.6], "a2": [15.4, 0.6], "a3": [9.0, 9.4]}
STATIONS = [(2.0, 2.0), (6.0, 1.5), (11.0, 1.5), (14.3, 4.5), (11.0, 8.5), (5.5, 8.5), (1.8, 7.0)]
"""The goals of a round trip through both doors."""


def measure_clearances(points: Array) -> Array:
    """Return the distances (..., B) in meters from points (..., 2) to each obstacle."""
    points = points[..., None, :]
    return np.asarray(np.linalg.norm(points - np.clip(points, BOXES[:, :2], BOXES[:, 2:]), axis=-1))


def measure_path(start: Sequence[float], end: Sequence[float]) -> float:
    """Return the range between two positions in meters, with the NLOS bias of the obstacles and without noise."""
    is_crossed = (measure_clearances(np.linspace(start, end, 200)) == 0).any(axis=0)
    return dist(start, end) + float(NLOS_BIAS_M[is_crossed].sum())


def save_map(folder: Path) -> str:
    """Write the map in Nav2's format, and return the name of its YAML file."""
    axes = (np.arange(CELL_M / 2, size, CELL_M) for size in BOXES[:, 2:].max(axis=0))
    is_free = measure_clearances(np.stack(np.meshgrid(*axes), axis=-1)).all(axis=-1)
    cells = np.where(is_free, FREE, OCCUPIED).astype(np.uint8)
    write_map(OccupancyMap.from_cells(cells, CELL_M, (0.0, 0.0, 0.0)), folder)
    return MAP_FILE

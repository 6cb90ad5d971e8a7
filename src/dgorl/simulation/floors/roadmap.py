"""A graph of the positions and the straight moves at which a round robot touches nothing."""

from dataclasses import dataclass
from math import ceil, sqrt
from typing import Any

import numpy as np
from numpy.typing import NDArray

from dgorl.occupancy.clearance import Clearance
from dgorl.runtime.lazy_scipy import load_scipy
from dgorl.se2 import Array

FINEST_SPACING_M = 0.1
MOST_NODES = 250_000
"""On a large floor, the nodes are farther apart, so that a search takes less than a tenth of a second."""
COMFORTABLE_GAP_M = 0.8
WALL_COST = 4.0
"""A meter along a wall costs this much more than one at a comfortable gap, so paths keep to the middle of a door."""


@dataclass(frozen=True)
class Roadmap:
    """N nodes with their world ``positions`` (N, 2) and ``clearances`` (N,) in meters.

    ``costs`` is a sparse matrix with each edge in both directions, and ``islands`` (N,) numbers its connected parts.
    """

    positions: Array
    clearances: Array
    costs: Any
    islands: NDArray[np.int32]
    spacing: float
    """The side of the square that each node stands for, in meters."""

    def find_near(self, nodes: NDArray[np.intp], distance_m: float) -> NDArray[np.bool_]:
        """Return which nodes a robot reaches by a drive of at most ``distance_m`` from any of the given ones."""
        if not len(nodes):
            return np.zeros(len(self.positions), bool)
        lengths = self.costs.copy()
        points = self.positions @ [1.0, 1.0j]
        lengths.data[:] = np.abs(points[lengths.indices] - points.repeat(np.diff(lengths.indptr)))
        dijkstra = load_scipy("sparse.csgraph").dijkstra
        return np.asarray(np.isfinite(dijkstra(lengths, indices=nodes, limit=distance_m, min_only=True)))


def build_roadmap(clearance: Clearance, radius: float) -> Roadmap:
    """Return the graph for a robot's radius in meters. Each square of cells offers its freest cell as a node."""
    distances = clearance.of_cells(radius + 2 * COMFORTABLE_GAP_M)
    finest = min(round(FINEST_SPACING_M / clearance.resolution), *distances.shape)
    side = max(finest, ceil(sqrt((distances > radius).sum() / MOST_NODES)), 1)
    rows, columns = _find_freest_cells(distances, side)
    is_node = distances[rows, columns] > radius
    numbers = np.where(is_node, np.cumsum(is_node).reshape(is_node.shape) - 1, -1).astype(np.int32)
    positions = clearance.centers(rows[is_node], columns[is_node])
    clearances = distances[rows[is_node], columns[is_node]].astype(float)
    first, second = _pair_neighbors(numbers)
    lengths = np.hypot(*(positions[first] - positions[second]).T)
    least = bound_clearance(clearances[first], clearances[second], lengths, clearance.half_diagonal)
    is_edge = least > radius
    closeness = np.maximum(1.0 - (least - radius) / COMFORTABLE_GAP_M, 0.0)
    weights = lengths * (1.0 + WALL_COST * closeness**2)
    shape = (len(positions),) * 2
    costs = load_scipy("sparse").csr_matrix((weights[is_edge], (first[is_edge], second[is_edge])), shape=shape)
    _, islands = load_scipy("sparse.csgraph").connected_components(costs, directed=False)
    return Roadmap(positions, clearances, costs + costs.T, islands, side * clearance.resolution)


def bound_clearance(first: Array, second: Array, lengths: Array, half_diagonal: float) -> Array:
    """Return the least clearance on straight moves, given that of their two ends, all in meters.

    No obstacle's center lies in the circles around the ends, so the worst case is one where the circles intersect.
    """
    a = first + half_diagonal
    b = second + half_diagonal
    along = (a**2 - b**2 + lengths**2) / np.maximum(2 * lengths, 1e-9)
    between = np.sqrt(np.maximum(a**2 - along**2, 0.0))
    return np.where((along > 0) & (along < lengths), between, np.minimum(a, b)) - half_diagonal


def _find_freest_cells(distances: NDArray[np.float32], side: int) -> tuple[NDArray[np.intp], NDArray[np.intp]]:
    """Return the row and the column of the largest value in each square of ``side`` by ``side`` cells."""
    padded = np.pad(distances, [(0, -count % side) for count in distances.shape])
    height, width = (count // side for count in padded.shape)
    best = padded.reshape(height, side, width, side).swapaxes(1, 2).reshape(height, width, -1).argmax(axis=2)
    return side * np.arange(height)[:, None] + best // side, side * np.arange(width) + best % side


def _pair_neighbors(numbers: NDArray[np.int32]) -> tuple[NDArray[np.int32], NDArray[np.int32]]:
    """Return each pair of nodes whose squares touch. ``numbers`` is -1 for a square without a node."""
    sides = [
        (numbers[:, :-1], numbers[:, 1:]),
        (numbers[:-1], numbers[1:]),
        (numbers[:-1, :-1], numbers[1:, 1:]),
        (numbers[:-1, 1:], numbers[1:, :-1]),
    ]
    first, second = (np.concatenate([each.ravel() for each in ends]) for ends in zip(*sides, strict=True))
    exists = (first >= 0) & (second >= 0)
    return first[exists], second[exists]

"""Finds the positions at which anchors can hang on a floor, and spreads some evenly."""

from __future__ import annotations

from collections.abc import Sequence

import numpy as np

from dgorl.errors import ConfigurationError
from dgorl.occupancy.grid import OCCUPIED, OccupancyMap
from dgorl.runtime.lazy_scipy import load_scipy
from dgorl.se2 import Array
from dgorl.simulation.floors.planner import RoutePlanner

MOUNT_M = 0.1
"""An anchor hangs this far in front of its wall."""
BESIDE_WALL_M = 0.4
"""A robot with at most this gap stands beside a wall."""
WALL_LENGTH_M = 1.0
"""A shorter obstacle is a speck or a piece of furniture."""
NEAR_ROUTE_M = 5.0
"""At this distance from the routes, selected mounts are twice as far apart as beside them."""


def spread_anchors(planner: RoutePlanner, count: int) -> Array:
    """Return positions (count, 2) at the walls of the robots' space, each as far as possible from the earlier ones."""
    candidates = _find_mounts(planner)
    distances = np.hypot(*(candidates - planner.reachable.mean(axis=0)).T)
    chosen = np.empty((count, 2))
    for k in range(count):
        chosen[k] = candidates[distances.argmax()]
        to_newest = np.hypot(*(candidates - chosen[k]).T)
        distances = np.minimum(distances, to_newest) if k else to_newest
    return chosen.round(2)


def select_mounts(planner: RoutePlanner, route_positions: Array, count: int) -> Array:
    """Return at most ``count`` positions (N, 2) at the walls. They lie densest near some routes' points (M, 2)."""
    mounts = _find_mounts(planner)
    to_routes, _ = load_scipy("spatial").KDTree(route_positions).query(mounts)
    nearness = 1.0 / (1.0 + to_routes / NEAR_ROUTE_M)
    distances = np.full(len(mounts), np.inf)
    chosen = [int(nearness.argmax())]
    while len(chosen) < count:
        distances = np.minimum(distances, np.hypot(*(mounts - mounts[chosen[-1]]).T))
        if distances.max() < MOUNT_M:
            break
        chosen.append(int((distances * nearness).argmax()))
    return mounts[chosen]


def check_anchors(site_map: OccupancyMap, positions: Sequence[tuple[float, float]]) -> None:
    """Raise ConfigurationError for an anchor outside the map. One may lie in a wall or in unexplored space."""
    for x, y in positions:
        if not site_map.contains((x, y)):
            raise ConfigurationError(f"anchors: {site_map.describe_outside((x, y))}")


def _find_mounts(planner: RoutePlanner) -> Array:
    """Return positions (N, 2) in front of the walls. Without walls, any edge of the free space serves."""
    gaps = planner.clearance.at(planner.reachable)
    beside = planner.reachable[gaps < gaps.min() + BESIDE_WALL_M]
    edges = planner.clearance.find_nearest_obstacles(beside)
    away = beside - edges
    mounts = edges + away * ((MOUNT_M + planner.clearance.half_diagonal) / np.hypot(*away.T))[:, None]
    is_wall = planner.site_map.states_at(edges) == OCCUPIED
    is_wall[is_wall] = _are_long(edges[is_wall])
    return np.asarray(mounts[is_wall] if is_wall.any() else mounts)


def _are_long(points: Array) -> np.typing.NDArray[np.bool_]:
    """Return which points (N, 2) of the obstacles' outlines belong to a chain that is as long as a wall."""
    if not len(points):
        return np.zeros(0, bool)
    distinct, index = np.unique(points, axis=0, return_inverse=True)
    tree = load_scipy("spatial").KDTree(distinct)
    links = tree.sparse_distance_matrix(tree, BESIDE_WALL_M, output_type="coo_matrix")
    count, chains = load_scipy("sparse.csgraph").connected_components(links, directed=False)
    low = np.full((count, 2), np.inf)
    high = -low
    np.minimum.at(low, chains, distinct)
    np.maximum.at(high, chains, distinct)
    return np.asarray(np.hypot(*(high - low).T)[chains[index.ravel()]] >= WALL_LENGTH_M)

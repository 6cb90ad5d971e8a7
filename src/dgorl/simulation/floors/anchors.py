"""Finds the positions at which anchors can hang on a floor, and spreads some evenly."""

from collections.abc import Sequence

import numpy as np

from dgorl.errors import ConfigurationError
from dgorl.occupancy.grid import OCCUPIED, OccupancyMap
from dgorl.runtime.lazy_scipy import load_scipy
from dgorl.se2 import Array
from dgorl.simulation.floors.planner import RoutePlanner

MOUNT_M = 0.1
"""An anchor hangs this far in front of its wall."""
SPACING_M = 2.0
"""Planned anchors keep this distance, because closer ones share their walls and thus their errors."""
BESIDE_WALL_M = 0.4
"""A robot with at most this gap stands beside a wall."""
WALL_LENGTH_M = 1.0
"""A shorter obstacle is a speck or a piece of furniture."""
NEAR_ROUTE_M = 5.0
"""At this distance from the routes, selected mounts are twice as far apart as beside them."""


def spread_anchors(planner: RoutePlanner, count: int) -> Array:
    """Return positions (count, 2) at the walls of the robots' space, each as far as possible from the earlier ones."""
    at_walls, at_edges = _find_mounts(planner)
    return _spread(planner, at_walls if len(at_walls) else at_edges, count)


def select_mounts(planner: RoutePlanner, route_positions: Array, anchor_count: int, choices: int) -> Array:
    """Return up to ``choices`` positions (N, 2) for some anchors, or one for each. They lie densest near some routes.

    The routes are given by their points (M, 2). If the walls are too short, any edge of the free space serves.
    """
    at_walls, at_edges = _find_mounts(planner)
    # One anchor can block only one of the positions that are twice the spacing apart.
    has_room = len(at_walls) > 0 and are_apart(_spread(planner, at_walls, anchor_count), 2 * SPACING_M)
    mounts = at_walls if has_room else at_edges
    to_routes, _ = load_scipy("spatial").KDTree(route_positions).query(mounts)
    nearness = 1.0 / (1.0 + to_routes / NEAR_ROUTE_M)
    distances = np.full(len(mounts), np.inf)
    chosen = [int(nearness.argmax())]
    while len(chosen) < max(choices, anchor_count):
        distances = np.minimum(distances, np.hypot(*(mounts - mounts[chosen[-1]]).T))
        if distances.max() < MOUNT_M:
            break
        chosen.append(int((distances * nearness).argmax()))
    return mounts[chosen]


def are_apart(positions: Array, spacing_m: float = SPACING_M) -> bool:
    """Return whether all positions (N, 2) keep a distance from each other."""
    distances = np.linalg.norm(positions[:, None] - positions, axis=2)
    return bool((distances[np.triu_indices(len(positions), 1)] >= spacing_m).all())


def check_anchors(site_map: OccupancyMap, positions: Sequence[tuple[float, float]]) -> None:
    """Raise ConfigurationError for an anchor outside the map. One may lie in a wall or in unexplored space."""
    for x, y in positions:
        if not site_map.contains((x, y)):
            raise ConfigurationError(f"anchors: {site_map.describe_outside((x, y))}")


def is_in_explored_space(site_map: OccupancyMap, position: tuple[float, float]) -> bool:
    """Return whether an anchor hangs in free space, or on a wall beside it."""
    steps = np.linspace(-MOUNT_M, MOUNT_M, 5)
    offsets = np.stack(np.meshgrid(steps, steps), axis=-1).reshape(-1, 2)
    return bool(site_map.are_free(offsets + np.array(position)).any())


def _spread(planner: RoutePlanner, candidates: Array, count: int) -> Array:
    distances = np.hypot(*(candidates - planner.reachable.mean(axis=0)).T)
    chosen = np.empty((count, 2))
    for k in range(count):
        chosen[k] = candidates[distances.argmax()]
        to_newest = np.hypot(*(candidates - chosen[k]).T)
        distances = np.minimum(distances, to_newest) if k else to_newest
    return chosen.round(2)


def _find_mounts(planner: RoutePlanner) -> tuple[Array, Array]:
    """Return positions (N, 2) in front of the walls, and positions (M, 2) along all edges of the free space."""
    gaps = planner.clearance.at(planner.reachable)
    beside = planner.reachable[gaps < gaps.min() + BESIDE_WALL_M]
    edges = planner.clearance.find_nearest_obstacles(beside)
    away = beside - edges
    mounts = edges + away * ((MOUNT_M + planner.clearance.half_diagonal) / np.hypot(*away.T))[:, None]
    is_wall = planner.site_map.states_at(edges) == OCCUPIED
    is_wall[is_wall] = _are_long(edges[is_wall])
    return mounts[is_wall], mounts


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

"""Finds the building on a map whose surroundings are drawn as free."""

import numpy as np
from numpy.typing import NDArray

from dgorl.occupancy.clearance import Clearance
from dgorl.occupancy.grid import OccupancyMap
from dgorl.runtime.lazy_scipy import load_scipy
from dgorl.simulation.floors.roadmap import Roadmap

FREE_BORDER_SHARE = 0.75
"""The surroundings are free if this share of the map's border is. A map that ends within a hall has less."""
LARGEST_BOX_SHARE = 0.5
"""If the box around all obstacles covers more of a map, that shows a hall without its outer walls."""
OPEN_M = 1.5
"""The outdoors is what a disk of this radius reaches from the map's border, so it enters no door and no corridor."""
LEAST_AREA_M2 = 20.0
"""A smaller space is a niche or a closet."""
LEAST_SPAN = 0.5
"""A building spans this share of all obstacles in both directions, which an aisle between two racks does not."""
BESIDE_WALL_M = 0.3

Mask = NDArray[np.bool_]


def has_free_surroundings(clearance: Clearance) -> bool:
    """Return whether nearly all of a map's border is free."""
    cells = clearance.is_free[1:-1, 1:-1]
    return bool(np.concatenate([cells[0], cells[-1], cells[:, 0], cells[:, -1]]).mean() > FREE_BORDER_SHARE)


def find_at_border(site_map: OccupancyMap, clearance: Clearance, roadmap: Roadmap) -> Mask:
    """Return which nodes have no wall nearer than the map's border."""
    at = site_map.to_grid(roadmap.positions)
    to_border = site_map.resolution * np.minimum(at, site_map.shape[::-1] - at).min(axis=1)
    return np.asarray(to_border < roadmap.clearances + clearance.half_diagonal)


def find_building(clearance: Clearance, roadmap: Roadmap, is_at_border: Mask, home: int | None) -> Mask | None:
    """Return which nodes form the indoor space of the node ``home``, or else that with the most walls.

    A courtyard may be larger than the corridors around it, but has fewer walls. The result is None if the obstacles
    fill most of the map, or enclose no such space.
    """
    obstacles = np.argwhere(~clearance.is_free[1:-1, 1:-1]) + 1
    if not len(obstacles):
        return None
    low = obstacles.min(axis=0)
    high = obstacles.max(axis=0)
    if np.prod(high - low) > LARGEST_BOX_SHARE * clearance.is_free.size:
        return None
    is_open = roadmap.clearances >= OPEN_M
    open_spaces = _label_parts(roadmap, is_open)
    is_outside = np.isin(open_spaces, open_spaces[is_open & is_at_border])
    is_indoors = ~roadmap.find_near(np.flatnonzero(is_outside), 1.5 * OPEN_M)  # The disk enters no corner either.
    if not is_indoors.any():
        return None
    spaces = _label_parts(roadmap, is_indoors)
    is_beside_wall = roadmap.clearances < roadmap.clearances.min() + BESIDE_WALL_M
    chosen = np.bincount(spaces[is_indoors], is_beside_wall[is_indoors]).argmax() if home is None else spaces[home]
    building = np.asarray(is_indoors & (spaces == chosen))
    if building.sum() * roadmap.spacing**2 < LEAST_AREA_M2:
        return None
    spans = np.ptp(clearance.locate(roadmap.positions[building]), axis=1)
    return building if (spans >= LEAST_SPAN * (high - low)).all() else None


def _label_parts(roadmap: Roadmap, is_kept: Mask) -> NDArray[np.int32]:
    """Number the connected parts of the kept nodes. The others get -1."""
    labels = np.full(len(is_kept), -1, np.int32)
    graph = roadmap.costs[is_kept][:, is_kept]
    _, labels[is_kept] = load_scipy("sparse.csgraph").connected_components(graph, directed=False)
    return labels

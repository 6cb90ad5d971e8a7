"""Plans smooth paths through the doors of a map, and draws places that a robot can reach."""

from math import ceil

import numpy as np
from numpy.typing import ArrayLike, NDArray

from dgorl.errors import ConfigurationError
from dgorl.occupancy.clearance import Clearance
from dgorl.occupancy.grid import OccupancyMap
from dgorl.runtime.lazy_scipy import load_scipy
from dgorl.se2 import Array
from dgorl.simulation.floors.indoors import find_at_border, find_building, has_free_surroundings
from dgorl.simulation.floors.roadmap import bound_clearance, build_roadmap

STEP_M = 0.05
"""The largest distance between two points of a path."""
MARGIN_M = 0.005
"""The roadmap keeps this much more than the radius, for the straight lines between those points."""
SMOOTHING_M = (0.1, 0.25, 0.6, 0.25, 0.1)
"""The widths of the Gaussian filters that smooth a path in turn."""
USED_GAP = 0.3
"""Each filter may move a point by this share of its gap to the nearest wall."""
PARKING_GAP_M = 0.25
"""Random places leave this gap around the robot, unless the floor has hardly any such places."""
LEAST_EXTENT_M = 1.0
"""A robot needs at least this much room to drive."""
LEAST_INDOOR_SHARE = 1 / 3
"""An enclosed island is preferred to one at the map's edge, which may be the outdoors, if it has this share of it."""
ENTRY_CHOICES = 16
VISITED_M = 1.5
"""A place counts as visited if a robot has come within a drive of this length."""


class RoutePlanner:
    """Plans for a round robot with a ``radius`` in meters, which avoids occupied and unknown cells.

    The free space may consist of several islands. The robot lives on that of the position ``home``, or else on the
    largest. ``reachable`` (N, 2) samples that island evenly, and ``clearance.at`` gives the distance to the walls.
    If the map's surroundings are free, ``reachable`` keeps to the building, which ``is_confined`` then says.
    Paths keep a further ``padding`` from the walls, but their ends need not.
    Positions are in the world frame. Raises ConfigurationError if the robot has no room, and MissingExtraError.
    """

    def __init__(
        self, site_map: OccupancyMap, radius: float, home: ArrayLike | None = None, padding: float = 0.0
    ) -> None:
        self.site_map = site_map
        self.radius = radius
        self.padding = padding
        self.clearance = Clearance(site_map)
        self._roadmap = roadmap = build_roadmap(self.clearance, radius + padding + MARGIN_M)
        if not len(roadmap.positions):
            raise self._lack_of_room()
        self._nodes = load_scipy("spatial").KDTree(roadmap.positions)
        entry = None if home is None else self._find_entries(home)[0]
        is_at_border = find_at_border(site_map, self.clearance, roadmap)
        is_surrounded = has_free_surroundings(self.clearance)
        building = find_building(self.clearance, roadmap, is_at_border, entry) if is_surrounded else None
        self.is_confined = building is not None
        if building is not None:
            entry = int(building.argmax())
        self._island = self._choose_island(is_at_border) if entry is None else roadmap.islands[entry]
        self._is_reachable = roadmap.islands == self._island if building is None else building
        self.may_be_outdoors = is_surrounded and bool(is_at_border[self._is_reachable].any())
        self.reachable: Array = roadmap.positions[self._is_reachable]
        if np.ptp(self.reachable, axis=0).max() < LEAST_EXTENT_M:
            raise self._lack_of_room()
        clearances = roadmap.clearances[self._is_reachable]
        roomy = min(radius + padding + PARKING_GAP_M, np.quantile(clearances, 0.7))
        self._places = self.reachable[clearances >= roomy]

    @property
    def reachable_share(self) -> float:
        """The share of the map's free area on which the robot's center can be."""
        free_area = self.clearance.is_free.sum() * self.clearance.resolution**2
        return float(self.reachable_m2 / free_area)

    @property
    def reachable_m2(self) -> float:
        """The area on which the robot's center can be."""
        return len(self.reachable) * self._roadmap.spacing**2

    def measure_visited(self, positions: Array) -> float:
        """Return the share of the reachable area that lies near any of some positions (N, 2)."""
        _, nodes = self._nodes.query(positions)
        return float(self._roadmap.find_near(np.unique(nodes), VISITED_M)[self._is_reachable].mean())

    def draw_place(self, random: np.random.Generator) -> Array:
        """Return a random reachable position (2,) with some room around it."""
        return np.array(self._places[random.integers(len(self._places))])

    def find_nearest(self, position: ArrayLike) -> Array:
        """Return the reachable position (2,) that is nearest to any other, such as an estimate inside a wall."""
        return np.array(self.reachable[np.hypot(*(self.reachable - np.asarray(position)).T).argmin()])

    def check_reachable(self, position: ArrayLike) -> None:
        """Raise ConfigurationError unless the robot can drive to a position (2,)."""
        self._enter(position)

    def plan(self, start: ArrayLike, goal: ArrayLike) -> Array:
        """Return a smooth path (N, 2) with evenly spaced points. Raises ConfigurationError for an unreachable end."""
        first = self._enter(start)
        nodes = [self._enter(goal)]
        _, previous = load_scipy("sparse.csgraph").dijkstra(
            self._roadmap.costs, indices=first, return_predecessors=True
        )
        while nodes[-1] != first:
            nodes.append(int(previous[nodes[-1]]))
        path = _resample(np.vstack([start, self._roadmap.positions[nodes[::-1]], goal]))
        for width in SMOOTHING_M:
            path = _resample(self._smooth(path, width))
        return path

    def _smooth(self, path: Array, width: float) -> Array:
        """Move each point toward a Gaussian mean of its neighbors, as far as the walls allow. The ends stay."""
        ndimage = load_scipy("ndimage")
        sigma = width / STEP_M
        reach = ceil(2 * sigma)
        extended = np.pad(path, [(2 * reach, 2 * reach), (0, 0)], mode="reflect", reflect_type="odd")
        shifts = ndimage.gaussian_filter1d(extended, sigma, axis=0, radius=2 * reach)[2 * reach : -2 * reach] - path
        gaps = np.maximum(self.clearance.at(path) - self.radius - self.padding - MARGIN_M, 0.0)
        allowed = np.minimum(USED_GAP * gaps / np.maximum(np.hypot(*shifts.T), 1e-9), 1.0)
        # A share that changed abruptly would put a kink into the path.
        shares = ndimage.gaussian_filter1d(ndimage.minimum_filter1d(allowed, 2 * reach + 1), sigma, radius=reach)
        shares[[0, -1]] = 0.0
        return np.asarray(path + shares[:, None] * shifts)

    def _enter(self, position: ArrayLike) -> int:
        """Return the nearest node of the robot's island to which it can drive straight from a position."""
        for node in self._find_entries(position):
            if self._roadmap.islands[node] == self._island:
                return node
        raise self._unreachable(position, "no passage that leads there is open, free of specks and wide enough")

    def _find_entries(self, position: ArrayLike) -> list[int]:
        if not self.site_map.contains(position):
            raise ConfigurationError(self.site_map.describe_outside(position))
        own = self.clearance.at(position)
        count = min(ENTRY_CHOICES, len(self._roadmap.positions))
        lengths, nodes = self._nodes.query(position, range(1, count + 1))
        least = bound_clearance(own, self._roadmap.clearances[nodes], lengths, self.clearance.half_diagonal)
        entries: list[int] = nodes[least > self.radius + MARGIN_M].tolist()
        if not entries:
            cause = f"it is only {own:.2f} m from an obstacle" if own else "it lies in a wall or in unexplored space"
            raise self._unreachable(position, cause)
        return entries

    def _unreachable(self, position: ArrayLike, cause: str) -> ConfigurationError:
        robot = f"a robot with a radius of {self.radius:g} m"
        remedy = "choose another position, or a smaller radius"
        return ConfigurationError(f"{robot} cannot reach {_describe(position)}, because {cause}; {remedy}")

    def _choose_island(self, is_at_border: NDArray[np.bool_]) -> int:
        sizes = np.bincount(self._roadmap.islands)
        enclosed = sizes.copy()
        enclosed[self._roadmap.islands[is_at_border]] = 0
        return int(enclosed.argmax() if enclosed.max() >= LEAST_INDOOR_SHARE * sizes.max() else sizes.argmax())

    def _lack_of_room(self) -> ConfigurationError:
        return ConfigurationError(
            f"the map has no room in which a robot with a radius of {self.radius:g} m can drive; "
            "check the radius, and the map's `resolution`, `negate` and `free_thresh`"
        )


def _resample(path: Array) -> Array:
    traveled = np.append(0.0, np.cumsum(np.hypot(*np.diff(path, axis=0).T)))
    wanted = np.linspace(0.0, traveled[-1], max(ceil(traveled[-1] / STEP_M), 1) + 1)
    return np.column_stack([np.interp(wanted, traveled, values) for values in path.T])


def _describe(position: ArrayLike) -> str:
    x, y = np.asarray(position).tolist()
    return f"({x:g}, {y:g})"

"""Warehouse racks: rectangular obstacles that block a radio link for as long as they stand between its ends."""

from dataclasses import dataclass

import numpy as np

from dgorl.occupancy.grid import FREE, OCCUPIED, OccupancyMap
from dgorl.se2 import Array
from dgorl.simulation.scenario import Scenario

RACK_SIZE = (0.55, 0.3)
"""Length and width of a rack, as fractions of the aisle spacing. Robots stay 0.3 spacings from a rack's center."""
DENSITY = (0.5, 1.5)
"""Smallest and largest factor by which a rack's load scales its effect."""
MAP_RESOLUTION_M = 0.05
MAP_SIDE_CELLS = 4000
"""The map of a site that would need more cells on each side gets a coarser resolution."""


@dataclass(frozen=True)
class Rack:
    """A rectangle that is aligned with the world's axes."""

    low: Array
    """The corner (2,) with the smallest coordinates, in meters."""
    high: Array
    """The opposite corner (2,), in meters."""
    density: float
    """The factor by which this rack's load scales its effect."""

    def crossed_length(self, ends: Array) -> Array:
        """Return the length (T,) in meters that lies inside the rack, for the lines between ``ends`` (T, 2, 2)."""
        start, direction = ends[:, 0], ends[:, 1] - ends[:, 0]
        direction = np.where(direction == 0.0, 1e-12, direction)
        at_low, at_high = (self.low - start) / direction, (self.high - start) / direction
        enters = np.maximum(np.minimum(at_low, at_high).max(axis=1), 0.0)
        leaves = np.minimum(np.maximum(at_low, at_high).min(axis=1), 1.0)
        return np.asarray(np.maximum(leaves - enters, 0.0) * np.linalg.norm(direction, axis=1))


def place_racks(scenario: Scenario) -> tuple[Rack, ...]:
    """Return the racks, which stand in the middle of randomly chosen blocks between the aisles, or in rows."""
    if scenario.route == "shift":
        return _place_rows(scenario)
    side, random = scenario.aisles - 1, scenario.generator("racks")
    blocks = random.permutation(side * side)[: round(scenario.racks * side * side)]
    racks = []
    for block in blocks.tolist():
        center = np.add(divmod(block, side), 1.0) * scenario.spacing
        half = random.permutation(RACK_SIZE) * scenario.spacing / 2
        racks.append(Rack(center - half, center + half, random.uniform(*DENSITY)))
    return tuple(racks)


def _place_rows(scenario: Scenario) -> tuple[Rack, ...]:
    """Return racks that run along the y axis between randomly chosen aisles, and leave a passage at both ends."""
    random = scenario.generator("racks")
    count = scenario.aisles - 1
    length, width = RACK_SIZE
    half = np.array([width, count - 1 + length]) * scenario.spacing / 2
    racks = []
    for row in random.permutation(count)[: round(scenario.racks * count)].tolist():
        center = np.array([row + 1, scenario.aisles / 2]) * scenario.spacing
        racks.append(Rack(center - half, center + half, random.uniform(*DENSITY)))
    return tuple(racks)


def map_racks(scenario: Scenario) -> OccupancyMap:
    """Return the occupancy map of the racks in the world frame."""
    side_m = max(scenario.area, scenario.aisles * scenario.spacing)
    resolution = max(MAP_RESOLUTION_M, side_m / MAP_SIDE_CELLS)
    side = max(round(side_m / resolution), 1)
    cells = np.full((side, side), FREE, np.uint8)
    for rack in place_racks(scenario):
        (left, bottom), (right, top) = np.rint(np.array([rack.low, rack.high]) / resolution).astype(int)
        cells[bottom:top, left:right] = OCCUPIED
    return OccupancyMap.from_cells(cells, resolution, (0.0, 0.0, 0.0))


def obstruction(scenario: Scenario, ends: Array) -> Array:
    """Return how strongly racks obstruct the link between the positions ``ends`` (T, 2, 2) at each step.

    An average rack that is crossed along its width counts as 1. Half of that applies as soon as the rack touches the
    line of sight, because the direct path is lost. The other half grows with the length that lies inside the rack.
    """
    total = np.zeros(len(ends))
    low, high = ends.min(axis=(0, 1)), ends.max(axis=(0, 1))
    for rack in place_racks(scenario) if scenario.racks else ():
        if np.all(rack.low < high) and np.all(rack.high > low):
            widths = rack.crossed_length(ends) / (RACK_SIZE[1] * scenario.spacing)
            total += rack.density * np.where(widths > 0.0, (1.0 + widths) / 2, 0.0)
    return total

"""Realistic routes: warehouse aisles, convoys, a wedge formation, mowing, two-lane traffic and shifts."""

from collections.abc import Iterator
from math import pi

import numpy as np

from dgorl import se2
from dgorl.se2 import Array
from dgorl.simulation.paths import SPOT_TURN_RATE, Segment, follow, in_whole_steps
from dgorl.simulation.scenario import Scenario
from dgorl.simulation.shifts import shift_poses

LONGEST_STOP_S = 5.0
"""A warehouse robot waits at half of its stops, for up to this many seconds."""
LONGEST_LEG_AISLES = 3
"""A warehouse robot passes at most this many aisles between two stops."""
CONVOY_LEG_M = (12.0, 30.0)
"""Shortest and longest straight stretch of a convoy's route, in meters."""
FORMATION_LEG_M = (25.0, 60.0)
"""Shortest and longest straight stretch of a formation's route, in meters."""
BEND_RAD = (0.5, 1.6)
"""Smallest and largest heading change between two straight stretches of a route."""
BEND_RADIUS_M = 4.0
"""Turn radius of the innermost robot of a convoy or formation."""
LANE_LENGTH_M, LANE_WIDTH_M = 20.0, 1.0
"""Size of one mowing lane."""
ROAD_LEG_M = (50.0, 250.0)
"""Shortest and longest straight stretch of a road, in meters."""
ROAD_RADIUS_M = 25.0
"""Radius of the bends of a road."""
LANE_GAP_M = 1.5
"""Distance between the two lanes of an aisle."""
LOADING_S = (5.0, 25.0)
"""Shortest and longest stop of a robot in a lane, in seconds."""


def route_poses(scenario: Scenario, times: Array) -> Array:
    """Return the world poses (T, N, 3) of all robots after they have driven for ``times`` (T,) seconds."""
    if scenario.route == "warehouse":
        return np.stack([_warehouse_poses(scenario, name, times) for name in scenario.names], axis=1)
    if scenario.route == "shift":
        return np.stack([shift_poses(scenario, name, times) for name in scenario.names], axis=1)
    if scenario.route == "lanes":
        return np.stack([_lane_poses(scenario, name, times) for name in scenario.names], axis=1)
    random = scenario.generator("route")
    behind, left = _slots(scenario)
    if scenario.route == "mowing":
        origin = np.array([scenario.area / 2, scenario.area / 2, random.uniform(-pi, pi)])
        path = follow((0.0, 0.0, 0.0), _lanes(scenario), times)
        return se2.compose(origin, path[:, None] + np.outer(left, [0.0, 1.0, 0.0]))
    # Every robot passes along the same center line. Robots further ahead started further along it.
    head_start = (behind.max() - behind) / scenario.speed
    legs = {"convoy": CONVOY_LEG_M, "formation": FORMATION_LEG_M, "road": ROAD_LEG_M}[scenario.route]
    radius = ROAD_RADIUS_M if scenario.route == "road" else BEND_RADIUS_M + float(np.abs(left).max())
    segments = _road(scenario, random, legs, radius)
    start = (scenario.area / 2, scenario.area / 2, random.uniform(-pi, pi))
    center = follow(start, segments, (times[:, None] + head_start).ravel()).reshape(len(times), -1, 3)
    return se2.compose(center, np.outer(left, [0.0, 1.0, 0.0]))


def _slots(scenario: Scenario) -> tuple[Array, Array]:
    """Return each robot's place in the formation: its distances behind the first robot and to its left, in meters."""
    index = np.arange(scenario.robots, dtype=float)
    if scenario.route in ("convoy", "road"):
        return index * scenario.spacing, np.zeros_like(index)
    if scenario.route == "mowing":
        return np.zeros_like(index), index * scenario.spacing
    behind = np.ceil(index / 2) * scenario.spacing / np.sqrt(2)
    return behind, np.where(index % 2, behind, -behind)


def _road(
    scenario: Scenario, random: np.random.Generator, legs: tuple[float, float], radius: float
) -> Iterator[Segment]:
    """Yield the segments of an endless road, in which straight stretches alternate with random left or right bends.

    ``legs`` is the shortest and longest straight stretch, and ``radius`` is that of the bends, in meters.
    """
    speed = scenario.speed
    while True:
        yield random.uniform(*legs) / speed, speed, 0.0, 0.0
        yield random.uniform(*BEND_RAD) * radius / speed, speed, 0.0, random.choice([-1.0, 1.0]) * speed / radius


def _lanes(scenario: Scenario) -> Iterator[Segment]:
    """Yield parallel lanes that are joined by half circles."""
    speed, radius, side = scenario.speed, LANE_WIDTH_M / 2, 1.0
    while True:
        yield LANE_LENGTH_M / speed, speed, 0.0, 0.0
        yield pi * radius / speed, speed, 0.0, side * speed / radius
        side = -side


def _lane_poses(scenario: Scenario, name: str, times: Array) -> Array:
    """Return the poses of one robot that drives up and down an aisle of the area's length, and keeps to the right."""
    random = scenario.generator(f"route {name}")
    # Each robot keeps its own distance from the middle of the aisle, so that two robots never coincide.
    radius = LANE_GAP_M / 2 * random.uniform(0.7, 1.3)
    along = random.uniform(0.0, scenario.area)
    start = (along, -radius, 0.0) if random.uniform() < 0.5 else (scenario.area - along, radius, pi)
    return follow(start, _laps(scenario, random, scenario.area - along, radius), times)


def _laps(scenario: Scenario, random: np.random.Generator, remaining: float, radius: float) -> Iterator[Segment]:
    """Yield the rest of a lane with one stop on the way, then a U-turn into the other lane, and so on."""
    period = scenario.period
    while True:
        to_stop = random.uniform(0.0, remaining)
        yield in_whole_steps(period, to_stop / scenario.speed, to_stop, 0.0, 0.0)
        yield in_whole_steps(period, random.uniform(*LOADING_S), 0.0, 0.0, 0.0)
        yield in_whole_steps(period, (remaining - to_stop) / scenario.speed, remaining - to_stop, 0.0, 0.0)
        yield in_whole_steps(period, pi / SPOT_TURN_RATE, pi * radius, 0.0, pi)
        remaining = scenario.area


def _warehouse_poses(scenario: Scenario, name: str, times: Array) -> Array:
    """Return the poses of one robot that drives between random intersections of a square grid of aisles."""
    random = scenario.generator(f"route {name}")
    aisles = scenario.aisles
    cell, direction = random.integers(aisles, size=2), int(random.integers(4))
    # Each robot keeps its own offset from the middle of the aisle, so that two robots never coincide.
    x, y = (cell + 0.5 + random.uniform(-0.2, 0.2, 2)) * scenario.spacing
    return follow((x, y, direction * pi / 2), _errands(scenario, random, cell, direction, aisles), times)


def _errands(
    scenario: Scenario, random: np.random.Generator, cell: np.typing.NDArray[np.int64], facing: int, aisles: int
) -> Iterator[Segment]:
    """Yield the turns, straight drives and stops of a robot that moves at random through a grid of warehouse aisles.

    It starts at the intersection ``cell``, with a heading of ``facing`` quarter turns from the x axis.
    """
    axes = np.array([(1, 0), (0, 1), (-1, 0), (0, -1)])

    while True:
        direction, count = int(random.integers(4)), int(random.integers(1, LONGEST_LEG_AISLES + 1))
        target = cell + count * axes[direction]
        if target.min() < 0 or target.max() >= aisles:
            continue
        # An omnidirectional robot drives half of its legs without turning toward them.
        keeps_heading = scenario.odometry_model == "omnidirectional" and random.uniform() < 0.5
        if direction != facing and not keeps_heading:
            turn = float(se2.wrap((direction - facing) * pi / 2))
            yield in_whole_steps(scenario.period, abs(turn) / SPOT_TURN_RATE, 0.0, 0.0, turn)
            facing = direction
        length, cell = count * scenario.spacing, target
        forward, lateral = length * axes[(direction - facing) % 4]
        yield in_whole_steps(scenario.period, length / scenario.speed, forward, lateral, 0.0)
        if random.uniform() < 0.5:
            yield in_whole_steps(scenario.period, random.uniform(0.0, LONGEST_STOP_S), 0.0, 0.0, 0.0)

"""Plans anchors for the passages that the robots use.

A Kalman filter predicts the covariance of a position along sample routes: odometry widens it, and each anchor in reach
narrows it, less so behind walls. Anchors are added one by one, each where it raises the margins the most, as measured
by the sum of their inverse squares. They keep a spacing, as long as the walls have room for that. The plan knows
neither a run's errands nor the walls' materials.
"""

from collections.abc import Iterator, Sequence
from itertools import combinations
from typing import NamedTuple

import numpy as np
from numpy.typing import NDArray

from dgorl import se2
from dgorl.errors import ConfigurationError
from dgorl.occupancy.clearance import Clearance
from dgorl.occupancy.grid import OccupancyMap
from dgorl.se2 import Array
from dgorl.simulation.floors.anchors import MOUNT_M, SPACING_M, select_mounts
from dgorl.simulation.floors.planner import STEP_M, RoutePlanner
from dgorl.simulation.floors.walls import CONSTRUCTIONS, Obstruction, TypicalWalls
from dgorl.simulation.scenario import Scenario

SAMPLE_M = 0.5
MOST_ROUTES = 150
MOST_SAMPLES = 8000
MOST_MOUNTS = 300
"""The plan weighs this many mounts at this many points, which lie this far apart on the routes."""
LONGEST_ROUTE = 200
"""A route with more samples is cut into parts, because the filter runs on all routes at once."""
START_SIGMA_M = 0.15
DRIFT_M = 0.06
"""A position has this σ at the start of a route, and odometry with a gyro adds this much per square root of a meter."""
CLEAR_SIGMA_M = 0.12
"""The error of a clear range, with its multipath and the offsets of its radios."""
CORRELATED_SAMPLES = 6
"""A link's error lasts for about 3 m of travel, so this many samples are worth one."""
LEAST_GAP_M = 0.1
"""A smaller gap would claim all anchors in vain."""
GOAL_GAP_M = 1.0
"""Far from the walls, a robot still has to find its goal or its next door. That counts like this gap on all sides."""

Entries = NDArray[np.float32]
"""The entries xx, xy and yy of symmetric matrices, along the first axis."""


class _Samples(NamedTuple):
    """N points along routes, with the unit vectors (N, 2) across the routes and the gaps (N,) to the walls.

    They are ordered by their number on the route, and then from the longest route to the shortest. ``counts`` says how
    many routes have a first point, a second point, and so on.
    """

    positions: Array
    across: Array
    gaps: Array
    counts: list[int]


def plan_anchors(planner: RoutePlanner, scenario: Scenario) -> Array:
    """Return positions (N, 2) at the walls for the scenario's number of anchors, the most useful first.

    The routes lead between the scenario's goals, or else between random places. No seed changes them.
    """
    routes = []
    for ends in _draw_routes(planner, scenario, np.random.default_rng(0)):
        routes.append(planner.plan(*ends)[:: round(SAMPLE_M / STEP_M)])
        if sum(map(len, routes)) >= MOST_SAMPLES:
            break
    return _choose_mounts(planner, routes, scenario)


def plan_anchors_along(site_map: OccupancyMap, paths: Sequence[Array], scenario: Scenario) -> Array:
    """Plan the scenario's anchors for robots that have driven some paths (N, 2). Raises ConfigurationError."""
    positions = np.vstack(paths)
    positions = positions[site_map.contains(positions)]
    if not len(positions):
        raise ConfigurationError(f"anchors: the true position {site_map.describe_outside(paths[0][0])}")
    home = positions[Clearance(site_map).at(positions).argmax()]
    planner = RoutePlanner(site_map, scenario.robot_radius, home)
    routes = []
    for path in paths:
        traveled = np.append(0.0, np.cumsum(np.hypot(*np.diff(path, axis=0).T)))
        _, firsts = np.unique(traveled // SAMPLE_M, return_index=True)
        route = path[firsts]
        routes.append(route[site_map.contains(route)][: MOST_SAMPLES // len(paths)])
    return _choose_mounts(planner, routes, scenario)


def _draw_routes(planner: RoutePlanner, scenario: Scenario, random: np.random.Generator) -> Iterator[Sequence[Array]]:
    """Yield the two ends of routes between the given goals and from the given docks, or else of random ones."""
    goals = [np.array(goal) for goal in scenario.goals]
    docks = [np.array(dock[:2]) for dock in scenario.docks]
    routes = list(combinations(goals, 2))
    routes += [(dock, goals[k % len(goals)] if goals else planner.draw_place(random)) for k, dock in enumerate(docks)]
    routes += [(goal, start) for start, goal in routes]
    # With a single goal, each robot shuttles between it and its dock, which may be random.
    has_random_ends = not goals or (len(goals) == 1 and len(docks) < scenario.robots)
    while has_random_ends and len(routes) < MOST_ROUTES:
        routes.append((planner.draw_place(random), goals[0] if goals else planner.draw_place(random)))
    yield from (routes[k] for k in random.permutation(len(routes))[:MOST_ROUTES])


def _choose_mounts(planner: RoutePlanner, routes: Sequence[Array], scenario: Scenario) -> Array:
    samples = _sample_routes(planner, routes)
    mounts = select_mounts(planner, samples.positions, scenario.anchor_count, MOST_MOUNTS).round(2)
    walls = TypicalWalls(planner.site_map)
    offered = np.stack([_predict_information(walls, scenario, samples.positions, mount) for mount in mounts], axis=-1)
    total = np.zeros_like(offered[..., :1])
    to_chosen = np.full(len(mounts), np.inf)
    chosen = []
    for _ in range(scenario.anchor_count):
        is_allowed = to_chosen >= min(SPACING_M, to_chosen.max())
        best = int(np.where(is_allowed, _sum_costs(samples, total, offered), np.inf).argmin())
        chosen.append(best)
        to_chosen = np.minimum(to_chosen, np.linalg.norm(mounts - mounts[best], axis=1))
        total += offered[..., best, None]
    return mounts[chosen]


def _sample_routes(planner: RoutePlanner, routes: Sequence[Array]) -> _Samples:
    parts = [route[first : first + LONGEST_ROUTE] for route in routes for first in range(0, len(route), LONGEST_ROUTE)]
    parts = sorted((part for part in parts if len(part) > 1), key=len, reverse=True) or [planner.reachable[[0, -1]]]
    numbers = np.concatenate([np.arange(len(part)) for part in parts])
    order = np.argsort(numbers, kind="stable")
    positions = np.vstack(parts)[order]
    along = np.vstack([np.gradient(part, axis=0) for part in parts])[order]
    across = se2.quarter_turn(along) / np.maximum(np.hypot(*along.T), 1e-9)[:, None]
    gaps = np.maximum(planner.clearance.at(positions) - planner.radius, LEAST_GAP_M)
    return _Samples(positions, across, gaps, np.bincount(numbers).tolist())


def _predict_information(typical: TypicalWalls, scenario: Scenario, positions: Array, mount: Array) -> Entries:
    """Return the information (3, N) in 1/m² that an anchor at a mount (2,) gives at each position (N, 2)."""
    offsets = positions - mount
    distances = np.maximum(np.hypot(np.hypot(*offsets.T), scenario.anchor_height), MOUNT_M)
    walls = np.zeros(len(offsets))
    is_near = distances <= scenario.comm_range
    walls[is_near] = typical.count_around(mount, positions[is_near])
    construction = CONSTRUCTIONS[scenario.walls]
    behind = Obstruction(construction.nlos_bias_m * np.sqrt(walls), construction.loss_db * walls)
    # The estimator expects the NLOS bias, but that scatters by about its own size.
    variances = CORRELATED_SAMPLES * (CLEAR_SIGMA_M**2 + behind.nlos_bias_m**2)
    is_heard = distances <= behind.shorten(scenario.comm_range)
    u, v = offsets.T / distances
    return np.asarray([u * u, u * v, v * v] * (is_heard / variances), np.float32)


def _sum_costs(samples: _Samples, total: Entries, offered: Entries) -> Array:
    """Return the cost (M,) of adding each of M mounts, given their information (3, N, M) and the present (3, N, 1)."""
    x, y = samples.across.T / samples.gaps
    weights = np.array([x * x + GOAL_GAP_M**-2, 2 * x * y, y * y + GOAL_GAP_M**-2], np.float32)
    identity = np.array([1, 0, 1], np.float32)[:, None, None]
    covariances = START_SIGMA_M**2 * identity
    costs = np.zeros(offered.shape[-1])
    first = 0
    for count in samples.counts:
        part = slice(first, first + count)
        predicted = covariances[:, :count] + DRIFT_M**2 * SAMPLE_M * identity
        covariances = _invert(_invert(predicted) + total[:, part] + offered[:, part])
        costs += np.einsum("en,enm->m", weights[:, part], covariances)
        first += count
    return costs


def _invert(matrices: Entries) -> Entries:
    xx, xy, yy = matrices
    return np.asarray(np.stack([yy, -xy, xx]) / (xx * yy - xy * xy))

"""The office with its team and anchors, and the ranges between them."""

import json
from collections.abc import Iterator
from functools import cache
from itertools import combinations
from math import dist, pi
from typing import NamedTuple

import numpy as np

from dgorl.se2 import Array
from dgorl.simulation.floors.anchors import spread_anchors
from dgorl.simulation.floors.files import OFFICE, find_floor, read_floor
from dgorl.simulation.floors.planner import RoutePlanner
from dgorl.simulation.floors.walls import Walls
from tests.support.hazards.robot import STEP_S, Localizer, Robot
from tests.support.hazards.script import Script
from tests.support.live.bench import Bench

START_S = 1000.0
PLANNING_RADIUS_M = 0.5
"""The robots avoid the narrow doors."""
RANGE_SIGMA_M = 0.05
REACH_M = 60.0


class Link(NamedTuple):
    """A range that was measured, with its true length."""

    robot: str
    peer: str
    length_m: float


@cache
def _plan_office() -> RoutePlanner:
    return RoutePlanner(read_floor(OFFICE), PLANNING_RADIUS_M)


class Site:
    """A team among light walls. The team file has the ``surveyed`` positions, and ``anchors`` the true ones."""

    def __init__(self, script: Script, bench: Bench) -> None:
        self.time_s = 0.0
        self.planner = _plan_office()
        self.random = np.random.default_rng([script.seed, 1])
        self.surveyed = {f"a{k + 1}": at for k, at in enumerate(spread_anchors(self.planner, script.anchors))}
        self.anchors = dict(self.surveyed)
        self._bench = bench
        self._noise = np.random.default_rng([script.seed, 2])
        self._walls = Walls(self.planner.site_map, "light", self.random)
        bench.air.now = START_S
        self.robots = self._place_robots(script)

    def advance(self) -> None:
        self.time_s += STEP_S
        self._bench.air.now = START_S + self.time_s

    def draw_place_near(self, position: Array, least_m: float, most_m: float) -> Array:
        while not least_m <= dist(place := self.planner.draw_place(self.random), position[:2]) <= most_m:
            pass
        return place

    def measure_ranges(self) -> Iterator[Link]:
        """Give the agents a range to each peer and to every other anchor, if in reach. Yield these links."""
        robots = [robot for robot in self.robots.values() if robot.is_on]
        ends = {robot.name: robot.pose[:2] for robot in robots} | self.anchors
        pairs = [(a.name, b.name) for a, b in combinations(robots, 2)]
        in_turn = list(self.anchors)[round(self.time_s / STEP_S) % 2 :: 2]
        pairs += [(robot.name, anchor) for robot in robots for anchor in in_turn]
        if not pairs:
            return
        first, second = (np.array([ends[name] for name in names]) for names in zip(*pairs, strict=True))
        obstruction = self._walls.obstruct(first, second)
        lengths = np.hypot(*(first - second).T)
        measured = lengths + obstruction.nlos_bias_m + self._noise.normal(0.0, RANGE_SIGMA_M, len(pairs))
        for k in np.flatnonzero(lengths <= obstruction.shorten(REACH_M)):
            robot, peer = pairs[k]
            self.robots[robot].feed("range", peer=peer, range=max(float(measured[k]), 0.05), sigma=0.1)
            yield Link(robot, peer, float(lengths[k]))

    def _place_robots(self, script: Script) -> dict[str, Robot]:
        """Return the robots, which start within a few meters of the first one."""
        settings = {
            "robots": script.names,
            "site_map": str(find_floor(OFFICE)),
            "motion": {"stays_when_off": True},
            "beacons": {name: at.tolist() for name, at in self.surveyed.items()},
        }
        team = self._bench.team("\n".join(f"{key}: {json.dumps(value)}" for key, value in settings.items()))
        first = self.planner.draw_place(self.random)
        robots = {}
        for k, name in enumerate(script.names):
            random = np.random.default_rng([script.seed, 3, k])
            pose = np.append(self.draw_place_near(first, 1.5, 6.0) if k else first, random.uniform(-pi, pi))
            robots[name] = Robot(name, self._bench, team, self.planner, pose, random)
        if not script.anchors:
            robots["r1"].localizer = Localizer(self._noise)
        return robots

"""The floor of a scenario, with its walls, its anchors and the robots' errands."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager
from functools import partial
from math import pi

import numpy as np

from dgorl.errors import ConfigurationError
from dgorl.se2 import Array, wrap
from dgorl.simulation.floors.anchors import check_anchors, spread_anchors
from dgorl.simulation.floors.errands import drive_errands
from dgorl.simulation.floors.files import read_floor
from dgorl.simulation.floors.planner import MARGIN_M, RoutePlanner
from dgorl.simulation.floors.walls import Walls
from dgorl.simulation.scenario import Scenario

GOAL_SCATTER_M = 0.1
"""A robot stops up to this far from a given goal, so that two robots never coincide."""
LEAST_REACHABLE_SHARE = 0.25
"""On cluttered real floors, a small robot reaches about half of the free area."""
REMEMBERED_GOALS = 200
GOAL_DRAWS = 6
"""A random goal is the one of this many that is farthest from the team's earlier ones, so that few rooms are missed."""


class Floor:
    """Reads the map of a scenario that has a ``floor``. Raises DgorlError if the map or a position cannot be used."""

    def __init__(self, scenario: Scenario) -> None:
        assert scenario.floor is not None
        self._scenario = scenario
        self.site_map = read_floor(scenario.floor)
        given = {"docks": [dock[:2] for dock in scenario.docks], "goals": list(scenario.goals)}
        home = next(iter(given["docks"] + given["goals"]), None)
        with _blaming(str(scenario.floor)):
            self._planner = RoutePlanner(self.site_map, scenario.robot_radius, home)
        for option, positions in given.items():
            for position in positions:
                with _blaming(option):
                    self._planner.check_reachable(position)
        self.anchors = {f"a{k}": (x, y) for k, (x, y) in enumerate(self._place_anchors().tolist(), 1)}
        self.walls: Walls | None = Walls(self.site_map, scenario.walls, scenario.generator("walls"))
        """None stands for radios above all obstacles."""
        self._visited: list[Array] = []
        # The first robot chooses last, because it may have a lidar, and its errands then show nothing about the floor.
        self._errands = [self._drive(number) for number in reversed(range(scenario.robots))][::-1]

    def poses(self, times: Array) -> Array:
        """Return the world poses (T, N, 3) of all robots after they have driven for ``times`` (T,) seconds."""
        own = [[np.interp(times, rows[:, 0], values) for values in rows[:, 1:].T] for rows in self._errands]
        poses = np.array(own).transpose(2, 0, 1)
        poses[..., 2] = wrap(poses[..., 2])
        return poses

    def describe_confinement(self) -> Iterator[str]:
        """Yield a warning if the robots can reach little of the floor."""
        if (share := self._planner.reachable_share) < LEAST_REACHABLE_SHARE:
            yield (
                f"Warning: the robots can reach only {100 * share:.1f} % of the map's free area. Check their radius, "
                "remove specks from a copy of the map, or give a dock in the part of the floor that you mean."
            )

    def _place_anchors(self) -> Array:
        anchors = self._scenario.anchors
        if isinstance(anchors, tuple):
            check_anchors(self.site_map, anchors)
            return np.array(anchors, float)
        return spread_anchors(self._planner, anchors) if anchors else np.empty((0, 2))

    def _drive(self, number: int) -> Array:
        scenario = self._scenario
        random = scenario.generator(f"errands {scenario.names[number]}")
        dock = np.array([*self._planner.draw_place(random), random.uniform(-pi, pi)])
        for given in scenario.docks[number : number + 1]:
            dock[: len(given)] = given
        goals = [self._scatter(np.array(goal), random) for goal in scenario.goals]
        if len(goals) == 1:
            goals.append(dock[:2])
        choose_goal = partial(self._choose_goal, goals, random)
        timing = {"speed": scenario.speed, "period": scenario.period, "duration": scenario.duration}
        return drive_errands(self._planner, dock, choose_goal, random, **timing)

    def _scatter(self, goal: Array, random: np.random.Generator) -> Array:
        gap = self._planner.clearance.at(goal) - self._scenario.robot_radius - MARGIN_M
        shifted = goal + min(GOAL_SCATTER_M, float(gap) / 2) * random.uniform(-0.7, 0.7, 2)
        try:
            self._planner.check_reachable(shifted)
        except ConfigurationError:
            return goal
        return shifted

    def _choose_goal(self, goals: list[Array], random: np.random.Generator, position: Array) -> Array:
        if not goals:
            return self._draw_goal(random, position)
        others = [goal for goal in goals if not np.array_equal(goal, position)] or goals
        return others[random.integers(len(others))]

    def _draw_goal(self, random: np.random.Generator, position: Array) -> Array:
        drawn = np.array([self._planner.draw_place(random) for _ in range(GOAL_DRAWS)])
        earlier = np.array([position, *self._visited[-REMEMBERED_GOALS:]])
        self._visited.append(drawn[np.linalg.norm(drawn[:, None] - earlier, axis=2).min(axis=1).argmax()])
        return self._visited[-1]


@contextmanager
def _blaming(source: str) -> Iterator[None]:
    """Name the option or the file in an error."""
    try:
        yield
    except ConfigurationError as error:
        raise ConfigurationError(f"{source}: {error}") from error

"""The floor of a scenario, with its walls, its anchors and the robots' errands."""

from collections.abc import Iterator
from contextlib import contextmanager
from copy import copy
from dataclasses import replace
from functools import partial
from itertools import cycle
from math import pi

import numpy as np

from dgorl.errors import ConfigurationError
from dgorl.se2 import Array, wrap
from dgorl.simulation.floors.anchor_plan import plan_anchors
from dgorl.simulation.floors.anchors import check_anchors, is_in_explored_space, spread_anchors
from dgorl.simulation.floors.errands import Errand, drive_errands
from dgorl.simulation.floors.files import read_floor
from dgorl.simulation.floors.planner import MARGIN_M, RoutePlanner
from dgorl.simulation.floors.walls import Walls
from dgorl.simulation.scenario import Scenario

NAV2_PADDING_M = 0.1
"""The launch file makes Nav2 keep this much more than the robot's radius from the walls."""
GOAL_SCATTER_M = 0.1
"""A robot stops up to this far from a given goal, so that two robots never coincide."""
LEAST_REACHABLE_SHARE = 0.25
"""On cluttered real floors, a small robot reaches about half of the free area."""
REMEMBERED_GOALS = 200
GOAL_DRAWS = 6
"""A random goal is the one of this many that is farthest from the team's earlier ones, so that few rooms are missed."""


class Floor:
    """Reads the map of a scenario that has a ``floor``. Raises DgorlError if the map or a position cannot be used.

    The paths keep ``padding`` meters more than the robots' radius from the walls, if that leaves a way.
    """

    def __init__(self, scenario: Scenario, padding: float = 0.0) -> None:
        assert scenario.floor is not None
        self._scenario = scenario
        self.site_map = read_floor(scenario.floor)
        self._wanted_padding = padding
        try:
            self._planner = self._make_planner(padding)
        except ConfigurationError:
            if not padding:
                raise
            self._planner = self._make_planner(0.0)
        self.anchors = {f"a{k}": (x, y) for k, (x, y) in enumerate(self._place_anchors().tolist(), 1)}
        self._draw_walls_and_errands()

    @property
    def planner(self) -> RoutePlanner:
        """The planner of the robots' paths."""
        return self._planner

    def with_first_anchors(self, count: int) -> Floor:
        """Return this floor with fewer anchors. The robots' errands and the walls stay the same."""
        floor = copy(self)
        floor.anchors = dict(list(self.anchors.items())[:count])
        return floor

    def with_seed(self, seed: int) -> Floor:
        """Return this floor with the walls' materials and the errands of another seed. The anchors stay the same."""
        floor = copy(self)
        floor._scenario = replace(self._scenario, seed=seed)
        floor._draw_walls_and_errands()
        return floor

    def repeat_errands(self, number: int) -> Iterator[Errand]:
        """Yield the errands of the robot with this index without end, for a robot that drives at its own pace."""
        return cycle(self._errands[number])

    def poses(self, times: Array) -> Array:
        """Return the world poses (T, N, 3) of all robots after they have driven for ``times`` (T,) seconds."""
        own = [[np.interp(times, rows[:, 0], values) for values in rows[:, 1:].T] for rows in self._motions]
        poses = np.array(own).transpose(2, 0, 1)
        poses[..., 2] = wrap(poses[..., 2])
        return poses

    def list_warnings(self) -> Iterator[str]:
        """Yield the doubts about the robots' space, their padding and the anchors' positions."""
        if self._planner.padding < self._wanted_padding:
            yield (
                f"Warning: with its padding of {self._wanted_padding:g} m, Nav2 would not reach all docks and "
                "goals, so the robots plan without it. Lower Nav2's `footprint_padding`, or choose other places."
            )
        if self._planner.is_confined:
            yield (
                f"The map's surroundings are free, so the robots keep to {self._planner.reachable_m2:,.0f} m² between "
                "its walls. If that is the wrong part of the map, give a dock in the right one."
            )
        elif (share := self._planner.reachable_share) < LEAST_REACHABLE_SHARE:
            yield (
                f"Warning: the robots can reach only {100 * share:.1f} % of the map's free area. Check their radius, "
                "remove specks from a copy of the map, or give a dock in the part of the floor that you mean."
            )
        if self._planner.may_be_outdoors and not self._scenario.goals:
            yield (
                "Warning: the robots' space is open to the map's border, so they may drive outside the building. "
                "Give a dock or goals inside it, or paint its surroundings gray in a copy of the map."
            )
        for name in (name for name, at in self.anchors.items() if not is_in_explored_space(self.site_map, at)):
            yield (
                f"Warning: the anchor {name} lies in a wall or in unexplored space, whose obstacles the simulation "
                "does not know. Check its position."
            )

    def _make_planner(self, padding: float) -> RoutePlanner:
        """Return a planner that reaches all docks and goals."""
        scenario = self._scenario
        given = {"docks": [dock[:2] for dock in scenario.docks], "goals": list(scenario.goals)}
        home = next(iter(given["docks"] + given["goals"]), None)
        with _blaming(str(scenario.floor)):
            planner = RoutePlanner(self.site_map, scenario.robot_radius, home, padding)
        for option, positions in given.items():
            for position in positions:
                with _blaming(option):
                    planner.check_reachable(position)
        return planner

    def _place_anchors(self) -> Array:
        anchors = self._scenario.anchors
        if isinstance(anchors, tuple):
            check_anchors(self.site_map, anchors)
            return np.array(anchors, float)
        if not anchors:
            return np.empty((0, 2))
        if self._scenario.anchor_placement == "spread":
            return spread_anchors(self._planner, anchors)
        return plan_anchors(self._planner, self._scenario)

    def _draw_walls_and_errands(self) -> None:
        scenario = self._scenario
        self.walls: Walls | None = Walls(self.site_map, scenario.walls, scenario.generator("walls"))
        """None stands for radios above all obstacles."""
        self._visited: list[Array] = []
        # The first robot chooses last, because it may have a lidar, and its errands then show nothing about the floor.
        drives = [self._drive(number) for number in reversed(range(scenario.robots))]
        self._motions, self._errands = zip(*reversed(drives), strict=True)
        self.docks: Array = self.poses(np.zeros(1))[0]
        """The initial poses (N, 3)."""

    def _drive(self, number: int) -> tuple[Array, list[Errand]]:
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

"""Builds the factor graphs for the solver comparison from sliding windows of simulated teams."""

import itertools
from collections.abc import Iterator
from dataclasses import dataclass, replace
from typing import Literal

import numpy as np

from dgorl import _core, se2
from dgorl.configuration import Configuration, merge
from dgorl.estimator.optimization.problem import Indices, Problem
from dgorl.estimator.times import checkpoint_due
from dgorl.localizer import Team
from dgorl.measurements import known_at
from dgorl.replay import known_starts
from dgorl.se2 import Array
from dgorl.sensing.kinds import robots_of
from dgorl.simulation.recording import simulate
from dgorl.simulation.scenario import Scenario

Sensor = Literal["rssi", "range"]
Start = Literal["tracking", "dead reckoning"]
KEYFRAMES = 60
"""The number of keyframes per robot. They span 29.5 s, the longest window before marginalization begins."""


@dataclass(frozen=True)
class Shape:
    """The size and connectivity of a team's graph.

    ``area`` is the side of the square and ``reach`` is the radio range, both in meters. ``clusters`` splits the team
    into equal groups without measurements between them. With ``connected``, disconnected teams are skipped.
    """

    robots: int = 5
    keyframes: int = KEYFRAMES
    area: float = 60.0
    reach: float = 40.0
    clusters: int = 1
    connected: bool = False


PAPER = Shape()


@dataclass(frozen=True)
class SolverGraph:
    """A factor graph with its initial guess, and the newest poses (n,) whose joint covariance is requested."""

    seed: int
    sensor: Sensor
    start: Start
    problem: Problem
    newest: Indices


def team_graphs(count: int, seed: int, sensor: Sensor, shape: Shape) -> Iterator[tuple[SolverGraph, ...]]:
    """Yield the factor graphs of ``count`` simulated teams, with consecutive random seeds from ``seed``."""
    drawn = (solver_graphs(k, sensor, shape) for k in itertools.count(seed))
    return itertools.islice((graphs for graphs in drawn if not shape.connected or _connected(graphs[0])), count)


def solver_graphs(seed: int, sensor: Sensor, shape: Shape = PAPER) -> tuple[SolverGraph, ...]:
    """Return one simulated team's factor graph twice, with different initial guesses.

    The "tracking" guess is the optimum at the last checkpoint, extended by odometry. The "dead reckoning"
    guess uses only the initial poses and odometry. Robust kernels and calibration are off, so that all solvers have the
    same factors.
    """
    scenario = Scenario(
        robots=shape.robots,
        area=shape.area,
        steps=shape.keyframes,
        sensors=(sensor,),
        comm_range=shape.reach,
        seed=seed,
    )
    log = simulate(scenario)
    configuration = merge(Configuration(), log.configuration, "the simulated log")
    configuration = merge(
        configuration, {"ranging": {"kernel": "none"}, "window": "all", "calibration": False}, "the comparison"
    )
    team = Team(configuration)
    now = (shape.keyframes - 1) / 2
    group = {name: k * shape.clusters // shape.robots for k, name in enumerate(scenario.names)}
    for measurement in sorted([*known_starts(log), *log.measurements], key=known_at):
        together = len({group[name] for name in robots_of(measurement) if name in group}) == 1
        if known_at(measurement) <= now and together:
            team.add(measurement)
    earlier = team.update(checkpoint_due(now)).merged
    window = team.update(now).merged[0].window
    newest = np.array([offset + count - 1 for offset, _, count in window.layout.values()], dtype=np.int64)
    reckoned = np.array(window.problem.initial)
    known = window.problem.relative_poses
    assert known is not None
    for offset, _, count in window.layout.values():
        row = int(np.flatnonzero(known.j == offset)[0])
        start = se2.compose(reckoned[known.i[row]], known.delta[row])
        reckoned[offset : offset + count] = _core.chain(start, _motion(window.problem, offset, count))
    extended = reckoned.copy()
    for state in earlier:
        for key, (begin, _, solved) in state.window.layout.items():
            (offset, _, count), poses = window.layout[key], state.solution.poses[begin : begin + solved]
            rest = _core.chain(poses[-1], _motion(window.problem, offset, count)[solved - 1 :])
            extended[offset : offset + count] = np.concatenate([poses[:-1], rest])
    return (
        SolverGraph(seed, sensor, "tracking", replace(window.problem, initial=extended), newest),
        SolverGraph(seed, sensor, "dead reckoning", replace(window.problem, initial=reckoned), newest),
    )


def _connected(graph: SolverGraph) -> bool:
    """Return whether the measurements connect all robots, directly or through others."""
    readings, robots = graph.problem.scalars[0], len(graph.newest)
    i, j = (np.searchsorted(graph.newest, ends) for ends in (readings.i, readings.j))
    reachable = np.eye(robots, dtype=bool)
    reachable[i, j] = reachable[j, i] = True
    # Each squaring doubles the length of the paths that are covered.
    for _ in range(robots.bit_length()):
        reachable = reachable @ reachable
    return bool(reachable.all())


def _motion(problem: Problem, offset: int, count: int) -> Array:
    """Return the odometry (count - 1, 3) between consecutive poses of one robot."""
    i, _, delta, _ = problem.odometry
    return delta[(i >= offset) & (i < offset + count - 1)]

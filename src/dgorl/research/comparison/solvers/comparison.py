"""Times several solvers on the same graphs, with the same initial guesses and the same cost function."""

import gc
import time
from collections.abc import Callable, Iterator, Mapping, Sequence
from statistics import median
from typing import get_args

import numpy as np

from dgorl.errors import MissingExtraError
from dgorl.estimator.optimization import native
from dgorl.estimator.optimization.graph.tuning import GRAPH
from dgorl.estimator.optimization.tuning import OPTIMIZATION
from dgorl.research.comparison.solvers import cpp_g2o, python_gtsam
from dgorl.research.comparison.solvers.graphs import PAPER, Sensor, Shape, SolverGraph, Start, team_graphs
from dgorl.research.comparison.solvers.reference import Figure, reference_ms
from dgorl.research.comparison.solvers.run import SolverRun
from dgorl.research.comparison.solvers.table import AGREEMENT, SolverRow, SolverTable

Peer = Callable[[SolverGraph, int], SolverRun]


def _native(graph: SolverGraph, iterations: int = OPTIMIZATION.max_iterations) -> SolverRun:
    """Solve a graph with DGORL's core as an update does, and time the steps.

    The core optimizes and computes marginals in one call, so the optimization is run again to time it separately.
    """
    problem = graph.problem
    began = time.process_time()
    built = native.build(problem)
    ready = time.process_time()
    found = built.solve(problem.initial, graph.newest, iterations, GRAPH.update_tolerance)
    solved = time.process_time()
    built.optimize(problem.initial[None], iterations, GRAPH.update_tolerance)
    ended = time.process_time()
    both, optimise = 1e3 * (solved - ready), 1e3 * (ended - solved)
    return SolverRun(found.poses[0], 1e3 * (ready - began), optimise, both - optimise, int(found.iterations[0]))


PEERS: Mapping[str, Peer] = {
    "native, told": _native,
    "g2o": lambda graph, iterations: cpp_g2o.optimize(graph.problem, graph.newest, iterations),
    "gtsam": lambda graph, iterations: python_gtsam.optimize(graph.problem, graph.newest, iterations),
}
SLOW, SLOW_REPEATS = ("gtsam",), 3
"""The solvers that take up to seconds per graph, and the smaller number of repeats that they get."""
MOST_ITERATIONS = 40
"""A solver that has not reached the optimum after this many iterations is in another local minimum."""


def compare_solvers(
    graphs: int = 10,
    seed: int = 0,
    sensors: Sequence[Sensor] = ("rssi",),
    peers: Sequence[str] = tuple(PEERS),
    repeats: int = 10,
    *,
    shape: Shape = PAPER,
    starts: Sequence[Start] = get_args(Start),
) -> SolverTable:
    """Time the native core and other solvers on the graphs of ``graphs`` simulated teams.

    The native core uses its own stopping rule. Every other solver runs exactly as many iterations as it needs to reach
    the optimal cost, so it spends no time detecting convergence. The entry "native, told" is the core under that rule.
    The solvers take turns ``repeats`` times. Unavailable solvers are listed with the reason.
    """
    rows: list[SolverRow] = []
    missing: dict[str, str] = {}
    for graph, best in _graphs(graphs, seed, sensors, shape):
        if graph.start not in starts:
            continue
        contenders: dict[str, tuple[Peer, int]] = {"native": (_native, OPTIMIZATION.max_iterations)}
        for name in (peer for peer in peers if peer not in missing):
            try:
                contenders[name] = PEERS[name], _iterations_needed(graph, PEERS[name], best)
            except MissingExtraError as error:
                missing[name] = str(error)
        rows += _rows(graph, contenders, best, repeats)
    return SolverTable(tuple(rows), missing)


def _graphs(count: int, seed: int, sensors: Sequence[Sensor], shape: Shape) -> Iterator[tuple[SolverGraph, float]]:
    """Yield each graph with its lowest known cost. Graphs with only RSSI can have several local minima."""
    for sensor in sensors:
        for starts in team_graphs(count, seed, sensor, shape):
            costs = [native.graph(graph.problem).optimize(graph.problem.initial[None], 200).cost[0] for graph in starts]
            yield from ((graph, float(min(costs))) for graph in starts)


def _iterations_needed(graph: SolverGraph, peer: Peer, best: float) -> int:
    """Return the number of iterations after which a solver reaches the optimal cost, or else stops improving."""
    cost = native.graph(graph.problem).cost
    costs: list[float] = []
    while len(costs) < MOST_ITERATIONS:
        costs.append(cost(peer(graph, len(costs) + 1).poses))
        if costs[-1] < best * (1 + AGREEMENT):
            return len(costs)
    return next(k for k, reached in enumerate(costs, 1) if reached <= costs[-1] * (1 + AGREEMENT))


def _rows(
    graph: SolverGraph, contenders: Mapping[str, tuple[Peer, int]], best: float, repeats: int
) -> Iterator[SolverRow]:
    """Time all solvers on one graph. Each repeat also times a fixed reference calculation, to gauge the machine."""
    runs: dict[str, list[SolverRun]] = {name: [] for name in contenders}
    references = []
    for repeat in range(repeats):
        gc.disable()
        references.append(reference_ms())
        for name, (solver, iterations) in contenders.items():
            if repeat < SLOW_REPEATS or name not in SLOW:
                runs[name].append(solver(graph, iterations))
        gc.enable()
    for name, found in runs.items():
        yield _row(graph, name, best, found, references)


def _row(
    graph: SolverGraph, solver: str, best: float, runs: Sequence[SolverRun], references: Sequence[float]
) -> SolverRow:
    cost = native.graph(graph.problem).cost(runs[0].poses)
    marginals = [run.marginals_ms for run in runs if run.marginals_ms is not None]
    return SolverRow(
        graph=graph.seed,
        sensor=graph.sensor,
        start=graph.start,
        solver=solver,
        poses=int(np.count_nonzero(~graph.problem.fixed)),
        readings=len(graph.problem.scalars[0].value),
        build_ms=median(run.build_ms for run in runs),
        optimise_ms=median(run.optimise_ms for run in runs),
        marginals_ms=median(marginals) if marginals else None,
        total_ms=median(run.total_ms for run in runs),
        iterations=runs[0].iterations,
        cost=cost,
        off=cost / best - 1,
        references=Figure.of([run.total_ms / ms for run, ms in zip(runs, references, strict=False)]),
    )

"""CPU time and memory of the solver and of one robot's updates, compared with g2o and GTSAM."""

from collections.abc import Callable, Iterator
from dataclasses import replace
from math import inf

import numpy as np

from benchmarks.options import Options
from benchmarks.scoring import SCORE_COLUMNS, run, score
from benchmarks.tables import describe_seeds, number, table
from dgorl import Scenario, simulate
from dgorl.research.comparison.bench.cases import GRAPHS
from dgorl.research.comparison.experiment.experiments import available
from dgorl.research.comparison.experiment.workers import on_processes
from dgorl.research.comparison.solvers.comparison import PEERS, compare_solvers
from dgorl.research.comparison.solvers.graphs import Shape, SolverGraph, team_graphs
from dgorl.research.comparison.solvers.table import SolverTable
from dgorl.runtime.resources import peak_rss_mb

SEEDS = 2
REPEATS = 5
GRAPH_CASES = ("5x60", "20x20", "50x20-sparse")
SOLVER_NAMES = {"native": "DGORL", "g2o": "g2o, C++", "gtsam": "GTSAM, from Python"}
SMOOTHER = "gtsam-fixed-lag"
UWB = Scenario(steps=600, area=30.0, sensors=("range",))
TEAMS = (
    ("5 robots, RSSI", "known", Scenario(steps=600)),
    ("5 robots, UWB", "known", UWB),
    ("5 robots, UWB", "unknown", UWB),
    ("20 robots in 30 m, UWB", "known", replace(UWB, robots=20, steps=120)),
    ("20 robots in 120 m, UWB", "known", replace(UWB, robots=20, steps=120, area=120.0)),
    ("50 robots in 120 m, UWB", "known", replace(UWB, robots=50, steps=120, area=120.0)),
)


def measure(options: Options) -> str:
    """Return the Markdown tables that compare the solvers and the cost of one robot's updates."""
    seeds, missing = options.seed_range(SEEDS), dict[str, str]()
    header = (
        "Robots x keyframes",
        "Solver",
        "Optimize (ms)",
        "Total (ms)",
        "Total / DGORL",
        "Same optimum",
        "Added memory (MB)",
    )
    solvers = table(header, _solver_rows(options, seeds, missing))
    header = (
        "Team",
        "Initial poses",
        "Estimator",
        "Median (ms)",
        "Mean (ms)",
        "Slowest (ms)",
        "Memory (MB)",
        *SCORE_COLUMNS[:4],
    )
    updates = table(header, _update_rows(options, seeds))
    notes = "".join(f" {SOLVER_NAMES[name]} was not available and was not measured." for name in missing)
    return f"{solvers}\n\n{updates}\n\n{describe_seeds(seeds)}{notes}"


def _solver_rows(options: Options, seeds: range, missing: dict[str, str]) -> Iterator[list[str]]:
    for case in GRAPH_CASES if options.seconds == inf else ("5x10",):
        comparison = _in_new_process(_compare_solvers, (GRAPHS[case], seeds))
        missing |= comparison.missing
        graph = next(team_graphs(1, seeds[0], "range", GRAPHS[case]))[0]
        for row in comparison.summary():
            memory = _in_new_process(_solver_memory, (row.solver, graph, row.most_iterations))
            times = map(number, (row.optimise_ms, row.total_ms, row.total_ratio))
            yield [case, SOLVER_NAMES[row.solver], *times, f"{row.reached} of {row.graphs}", number(memory, 0)]


def _compare_solvers(task: tuple[Shape, range]) -> SolverTable:
    shape, seeds = task
    return compare_solvers(
        len(seeds), seeds[0], ("range",), ("g2o", "gtsam"), REPEATS, shape=shape, starts=("tracking",)
    )


def _solver_memory(task: tuple[str, SolverGraph, int]) -> float | None:
    """Return how much loading a solver and solving one graph raise the peak memory of the process, in MB."""
    solver, graph, iterations = task
    before = peak_rss_mb()
    PEERS["native, told" if solver == "native" else solver](graph, iterations)
    after = peak_rss_mb()
    return None if before is None or after is None else after - before


def _update_rows(options: Options, seeds: range) -> Iterator[list[str]]:
    for title, initial, scenario in TEAMS:
        for estimator in ("dgorl", SMOOTHER) if initial == "known" and available(SMOOTHER) else ("dgorl",):
            task = [options.scenario(scenario, seed) for seed in seeds], initial, estimator
            yield [title, initial, f"`{estimator}`", *_in_new_process(_measure_updates, task)]


def _measure_updates(task: tuple[list[Scenario], str, str]) -> list[str]:
    """Replay simulated teams, and return table cells with the CPU time, memory and accuracy of robot r1's updates."""
    scenarios, initial, estimator = task
    runs = [run(simulate(scenarios[0]), initial, estimator, egos=["r1"])]
    memory = peak_rss_mb()  # The results of further seeds would add to the peak.
    runs += [run(simulate(scenario), initial, estimator, egos=["r1"]) for scenario in scenarios[1:]]
    seconds = np.concatenate([records.tick_s["r1"] for records in runs])
    accuracy = score([pair for records in runs for pair in records.between_robots()]).cells()[:4]
    times = (number(value, 1) for value in 1e3 * np.array([np.median(seconds), seconds.mean(), seconds.max()]))
    return [*times, number(memory, 0), *accuracy]


def _in_new_process[Task, Result](function: Callable[[Task], Result], task: Task) -> Result:
    """Run a function in a fresh single-threaded process, so that earlier work does not affect its time or memory."""
    ((_, result),) = on_processes(function, [task], workers=1)
    return result

"""The figures that the paper reports, beside those that DGORL reaches in the paper's scenario."""

from collections.abc import Iterator, Sequence
from dataclasses import replace

import numpy as np

from benchmarks.options import Options
from benchmarks.paper import FIRST_SCORED_S, KNOWN
from benchmarks.scoring import run, squared_errors
from benchmarks.tables import describe_seeds, table, with_interval
from dgorl import WORLD, Scenario, se2, simulate
from dgorl.research.comparison.experiment import one_robot
from dgorl.research.comparison.experiment.experiments import RANGE_SIGMAS_M, with_ranges
from dgorl.research.comparison.experiment.statistics import ratio, root_ratio
from dgorl.research.comparison.solvers.comparison import compare_solvers
from dgorl.se2 import Array
from dgorl.tools.evaluation.records import Records

Row = tuple[str, str, str]

SEEDS = 60
"""Ten trials cannot tell an improvement of 10 % from none."""
LOWER_RELIEFS_M = (1.0, 0.5)


def measure(options: Options) -> str:
    """Return the table of the claims on accuracy and on effort."""
    seeds = options.seed_range(SEEDS)
    scenarios = [options.scenario(KNOWN, seed) for seed in seeds]
    rows = [*_measure_accuracy(scenarios), *_measure_with_ranges(scenarios), *_measure_effort(scenarios)]
    return f"{table(('With known initial poses', 'Paper', 'DGORL'), rows)}\n\n{describe_seeds(seeds)}"


def _measure_accuracy(scenarios: Sequence[Scenario]) -> Iterator[Row]:
    ours = _run_all(scenarios, "dgorl")
    reckoned = _run_all(scenarios, "dead-reckoning")
    yield "Absolute error (m)", "4.2", _mean_error(ours)
    yield "The same with `dead-reckoning` (m)", "–", _mean_error(reckoned)
    yield "Absolute error relative to the area's side (%)", "8", _mean_error(ours, 100 / KNOWN.area)
    yield "Improvement over `split-ci` (%)", "–", _improvement(ours, _run_all(scenarios, "split-ci"))
    yield "Improvement over `trn` (%)", "23", _improvement(ours, _run_all(scenarios, "trn"))
    for relief in LOWER_RELIEFS_M:
        flatter = [replace(each, relief=relief) for each in scenarios]
        yield f"The same with a relief of {relief:g} m (%)", "–", _improvement(ours, _run_all(flatter, "trn"))


def _measure_with_ranges(scenarios: Sequence[Scenario]) -> Iterator[Row]:
    for sigma_m in RANGE_SIGMAS_M:
        ranging = [with_ranges(each, sigma_m) for each in scenarios]
        ours = _run_all(ranging, "dgorl")
        theirs = _run_all(ranging, "trn")
        yield f"Improvement over `trn` with ranges of σ {sigma_m:g} m (%)", "23", _improvement(ours, theirs)
        yield f"Absolute error with ranges of σ {sigma_m:g} m (m)", "–", _mean_error(ours)
        yield f"That of `trn` with ranges of σ {sigma_m:g} m (m)", "–", _mean_error(theirs)


def _measure_effort(scenarios: Sequence[Scenario]) -> Iterator[Row]:
    comparison = compare_solvers(len(scenarios), scenarios[0].seed, peers=())
    of_core = (row for row in comparison.summary() if row.solver == "native")
    slowest = max(of_core, key=lambda row: row.mean_ms)  # There is one row for each kind of initial guess.
    yield "Solver time (ms)", "10.2 ± 2.7", f"{slowest.mean_ms:.1f} ± {slowest.std_ms:.1f}"
    with one_robot.processes(scenarios, "known") as processes:
        loads = [one_robot.cost(each).percent for each in processes]
    yield "CPU load (% of a core)", "143 ± 49", f"{np.mean(loads):.1f} ± {np.std(loads):.1f}"


def _run_all(scenarios: Sequence[Scenario], estimator: str) -> list[Records]:
    return [run(simulate(each), "known", estimator) for each in scenarios]


def _mean_error(runs: Sequence[Records], factor: float = 1.0) -> str:
    return with_interval([(factor * errors.sum(), errors.size) for errors in map(_absolute_errors, runs)], ratio)


def _improvement(ours: Sequence[Records], theirs: Sequence[Records]) -> str:
    """Return the percentage by which our relative RMSE is smaller."""
    sums = [(_total(one), _total(other)) for one, other in zip(ours, theirs, strict=True)]
    return with_interval(sums, lambda each: 100 * (1 - root_ratio(each)), decimals=1)


def _absolute_errors(records: Records) -> Array:
    """Return the error of every robot's own position in the world frame, in meters."""
    views = [records.pairs[ego, WORLD] for ego in records.egos]
    return np.concatenate([np.hypot(*(se2.inverse(v.pose) - se2.inverse(v.truth))[:, :2].T) for v in views])


def _total(records: Records) -> float:
    return sum(float(squared_errors(pair)[pair.t >= FIRST_SCORED_S].sum()) for pair in records.between_robots())

"""The paper's scenario, compared with the Cramér–Rao bound and with the baselines.

The project's own target is the gain over ``split-ci`` that an RMSE of 1.05 times the bound would give. For the
consistency test, the NEES of each pair and update is averaged over the trials and compared with its chi-squared band.
Pairs within a trial share errors, so they are not treated as independent.
"""

from collections.abc import Mapping, Sequence
from dataclasses import replace

import numpy as np

from benchmarks.options import Options
from benchmarks.scoring import SCORE_COLUMNS, run, score, squared_errors
from benchmarks.tables import describe_seeds, table, with_interval
from dgorl import Log, Scenario, simulate
from dgorl.replay import known_starts
from dgorl.research.comparison.baselines.estimators import NAMES
from dgorl.research.comparison.experiment.bounds import bound
from dgorl.research.comparison.experiment.experiments import available
from dgorl.research.comparison.experiment.statistics import root_ratio
from dgorl.se2 import Array
from dgorl.tools.evaluation.records import Records

SEEDS = 10
KNOWN = Scenario(terrain=True)
UNKNOWN = replace(KNOWN, steps=200, terrain=False)
FIRST_SCORED_S = 5.0
"""The time in seconds from which updates are scored. Earlier ones only reflect the prior on the initial poses."""
BOUND_INTERVAL = 5
"""The Cramér–Rao bound is expensive, so it is evaluated only once in this many updates."""

Bound = Mapping[tuple[str, str], Array]


def measure(options: Options) -> str:
    """Return the table of all estimators."""
    seeds = options.seed_range(SEEDS)
    logs = [simulate(options.scenario(KNOWN, seed)) for seed in seeds]
    runs = {name: [run(log, "known", name) for log in logs] for name in NAMES if available(name)}
    runs["dgorl, calibration: false"] = [run(log, "known", calibration=False) for log in logs]
    bounds = [_bound(log, records, "known") for log, records in zip(logs, runs["dgorl"], strict=True)]
    rows = [_row(name, "known", runs[name], bounds) for name in sorted(runs, key=lambda name: "dgorl" not in name)]
    logs = [simulate(options.scenario(UNKNOWN, seed)) for seed in seeds]
    unknown = [run(log, "unknown") for log in logs]
    bounds = [_bound(log, records, "unknown") for log, records in zip(logs, unknown, strict=True)]
    rows.append(_row("dgorl", "unknown", unknown, bounds))
    missing = "".join(f" `{name}` is not installed and was not measured." for name in NAMES if not available(name))
    estimators = table(("Estimator", "Initial poses", *SCORE_COLUMNS, "RMSE / bound"), rows)
    return f"{estimators}\n\n{describe_seeds(seeds)}{missing}"


def _row(name: str, initial: str, runs: Sequence[Records], bounds: Sequence[Bound]) -> list[str]:
    pairs = [pair for records in runs for pair in records.between_robots()]
    sums = [_error_and_bound(records, limit, initial) for records, limit in zip(runs, bounds, strict=True)]
    return [f"`{name}`", initial, *score(pairs, FIRST_SCORED_S).cells(), with_interval(sums, root_ratio)]


def _bound(log: Log, records: Records, initial: str) -> Bound:
    starts = known_starts(log) if initial == "known" else []
    return bound(log, log.settings(), [*starts], records.stamps[::BOUND_INTERVAL])


def _error_and_bound(records: Records, limit: Bound, initial: str) -> Array:
    """Return the summed squared position error and the summed Cramér–Rao bound.

    With unknown initial poses, only updates in which the peer is located count.
    """
    sums = np.zeros(2)
    for pair in records.between_robots():
        if (pair.ego, pair.peer) in limit:
            variance = np.trace(limit[pair.ego, pair.peer][:, :2, :2], axis1=1, axis2=2)
            values = np.column_stack([squared_errors(pair)[::BOUND_INTERVAL], variance])
            is_scored = (pair.t >= FIRST_SCORED_S) & (pair.located | (initial == "known"))
            sums += values[is_scored[::BOUND_INTERVAL] & np.isfinite(values).all(axis=1)].sum(axis=0)
    return sums

"""The paper's scenario, compared with the Cramér–Rao bound and with the baselines."""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from dataclasses import replace

import numpy as np

from benchmarks.scoring import SCORE_COLUMNS, Options, describe_seeds, number, run, score, squared_errors, table
from dgorl import WORLD, Log, Scenario, se2, simulate
from dgorl.comparison.baselines.estimators import NAMES
from dgorl.comparison.experiment.bounds import bound
from dgorl.comparison.experiment.experiments import available
from dgorl.comparison.experiment.statistics import bootstrap, ratio, root_ratio
from dgorl.evaluation.records import Records
from dgorl.replay import known_starts
from dgorl.se2 import Array

SEEDS = 10
KNOWN = Scenario(terrain=True)
UNKNOWN = replace(KNOWN, steps=200, terrain=False)
FIRST_SCORED_S = 5.0
"""The time in seconds from which updates are scored. Earlier ones only reflect the prior on the initial poses."""
BOUND_INTERVAL = 5
"""The Cramér–Rao bound is expensive, so it is evaluated only once in this many updates."""

Bound = Mapping[tuple[str, str], Array]


def measure(options: Options) -> str:
    """Return the table of all estimators, and the table of the paper's accuracy claims."""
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
    return f"{estimators}\n\n{_claims(runs)}\n\n{describe_seeds(seeds)}{missing}"


def _row(name: str, initial: str, runs: Sequence[Records], bounds: Sequence[Bound]) -> list[str]:
    pairs = [pair for records in runs for pair in records.between_robots()]
    sums = [_error_and_bound(records, limit, initial) for records, limit in zip(runs, bounds, strict=True)]
    return [f"`{name}`", initial, *score(pairs, FIRST_SCORED_S).cells(), _with_interval(sums, root_ratio)]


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


def _claims(runs: Mapping[str, Sequence[Records]]) -> str:
    absolute = [(errors.sum(), errors.size) for errors in map(_absolute_errors, runs["dgorl"])]
    reckoned = [(errors.sum(), errors.size) for errors in map(_absolute_errors, runs["dead-reckoning"])]
    rows = [
        ("Mean absolute position error (m)", "4.2", _with_interval(absolute, ratio)),
        (
            "The same, relative to the side of the area (%)",
            "8",
            _with_interval(absolute, lambda s: 100 * ratio(s) / KNOWN.area),
        ),
        ("Mean absolute position error of `dead-reckoning` (m)", "–", _with_interval(reckoned, ratio)),
    ]
    for name, claimed in (("trn", "23"), ("split-ci", "–")):
        sums = [(_total(ours), _total(theirs)) for ours, theirs in zip(runs["dgorl"], runs[name], strict=True)]
        reduction = _with_interval(sums, lambda s: 100 * (1 - root_ratio(s)), decimals=1)
        rows.append((f"Reduction of RMSE compared with `{name}` (%)", claimed, reduction))
    return table(("Claim, with known initial poses", "Paper", "Measured"), rows)


def _absolute_errors(records: Records) -> Array:
    """Return the error of every robot's own position in the world frame, in meters."""
    views = [records.pairs[ego, WORLD] for ego in records.egos]
    return np.concatenate([np.hypot(*(se2.inverse(v.pose) - se2.inverse(v.truth))[:, :2].T) for v in views])


def _total(records: Records) -> float:
    return sum(float(squared_errors(pair)[pair.t >= FIRST_SCORED_S].sum()) for pair in records.between_robots())


def _with_interval(per_trial: Sequence[object], statistic: Callable[[Array], Array], decimals: int = 2) -> str:
    """Format a statistic of sums over trials, with its 95 % bootstrap interval."""
    sums = np.array(per_trial, dtype=float)
    with np.errstate(invalid="ignore"):
        value = float(statistic(sums.sum(axis=0)))
    low, high = bootstrap(sums, statistic)
    interval = f" ({number(low, decimals)} to {number(high, decimals)})" if len(sums) > 1 and np.isfinite(value) else ""
    return number(value, decimals) + interval

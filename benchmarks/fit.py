"""Fit the tracker's statistics to logs with ground truth, and judge the fit on platforms that it left out.

One evaluation on all logs takes minutes, and its loss is rough. So each run changes all values at random and tracks one
team. A quadratic response surface is fitted to these runs (Box and Wilson, JRSS B 1951), and then minimized.

Each team is tracked from its true initial poses, without the search. The loss is the negative log score of the
published positions, plus a penalty for the time in which a team is misled. One fit moves a value by a factor of at most
1.8, so copy the values and fit again if one reaches that limit.
"""

import argparse
import multiprocessing
import os
import sys
from collections.abc import Mapping, Sequence
from dataclasses import replace
from functools import cache
from pathlib import Path
from typing import Any

import numpy as np
from scipy.optimize import minimize

import dgorl
from benchmarks import tracker_alone
from benchmarks.tables import number, table
from benchmarks.tracker_alone import Result
from dgorl.estimator.sensors.statistics import STATISTICS, TrackerStatistics
from dgorl.se2 import Array

FITTED = (
    *(
        f"odometry_models.{name}.{axis}_noise"
        for name in ("inertial", "encoders")
        for axis in ("forward", "lateral", "heading")
    ),
    *(f"odometry_models.{name}.heading_noise" for name in ("slipping", "skidding", "poor")),
    *(f"sensors.{name}" for name in ("shared_range_offset_m", "own_range_offset_m")),
    *(f"filter.{name}_time_s" for name in ("slow", "link_offset")),
    *(f"filter.{name}_cost" for name in ("raising", "lowering", "odd_robot", "failure")),
    *(f"filter.failure_{name}_noise" for name in ("position", "heading")),
    *(f"filter.{name}" for name in ("freedom", "tempering")),
    *("drift_time_s", "slow_range_error_m", "link_offset_m", "least_slow_share"),
)
"""The values that are fitted by default. Scales, drifts and delays are not, because recordings show them."""
STEP = 1.5
"""A run multiplies each value by this factor, divides it by that, or leaves it alone."""
LARGEST_STEPS = 1.5
"""The fit moves a value by at most this many steps, beyond which the surface says little."""
STIFFNESS = 0.03
"""The curvature in nats per squared step that holds a value in place unless the runs say otherwise."""
LARGEST_DEVIATION = 1.5
"""A run counts as at most this many nats from the median of its team, because a team that is lost would dominate."""

_load = cache(tracker_alone.load)
"""Each worker process loads a log once, because a loaded one cannot be sent to it."""


def value_of(statistics: Any, name: str) -> Any:
    """Return the value with a dotted name."""
    for part in name.split("."):
        statistics = getattr(statistics, part)
    return statistics


def with_value(statistics: Any, name: str, value: float) -> Any:
    """Return the statistics with another value for a dotted name."""
    first, _, rest = name.partition(".")
    return replace(statistics, **{first: with_value(getattr(statistics, first), rest, value) if rest else value})


def moved(names: Sequence[str], steps: Array) -> TrackerStatistics:
    """Return the present statistics with each of the named values moved by a number of steps."""
    statistics = STATISTICS
    for name, count in zip(names, steps.tolist(), strict=True):
        statistics = with_value(statistics, name, value_of(STATISTICS, name) * STEP**count)
    return statistics


def draw_runs(platforms: Sequence[str], runs: int, values: int, seed: int) -> tuple[Array, Array]:
    """Return the team (runs,) and the steps (runs, values) of each run. All platforms get equally many.

    The runs come in pairs with opposite steps, so that a team's own loss cancels in the slopes.
    """
    random = np.random.default_rng(seed)
    groups = [random.permutation(np.flatnonzero(np.equal(platforms, name))) for name in sorted(set(platforms))]
    teams = [(own := groups[k % len(groups)])[k // len(groups) % len(own)] for k in range(runs // 2)]
    steps = random.integers(-1, 2, (len(teams), values)).astype(float)
    return np.repeat(teams, 2), np.stack([steps, -steps], axis=1).reshape(-1, values)


def find_best_steps(teams: Array, steps: Array, losses: Array) -> Array:
    """Return the steps (values,) that minimize a separable quadratic which is fitted to the losses of some runs."""
    features, deviations = np.hstack([steps, steps**2 / 2]), losses.copy()
    for own in (teams == team for team in np.unique(teams)):
        deviations[own] = np.clip(losses[own] - np.median(losses[own]), -LARGEST_DEVIATION, LARGEST_DEVIATION)
        deviations[own] -= deviations[own].mean()
        features[own] -= features[own].mean(axis=0)
    inverse = np.linalg.pinv(features.T @ features)
    coefficients = inverse @ features.T @ deviations
    errors = np.std(deviations - features @ coefficients) * np.sqrt(inverse.diagonal())
    # Each coefficient shrinks by its standard error, so that noise moves few values.
    slope, curvature = np.split(np.sign(coefficients) * np.maximum(np.abs(coefficients) - errors, 0.0), 2)
    curvature = np.maximum(curvature, 0.0) + STIFFNESS

    def surface(x: Array) -> tuple[float, Array]:
        return float(x @ (slope + curvature * x / 2)), slope + curvature * x

    bounds = [(-LARGEST_STEPS, LARGEST_STEPS)] * len(slope)
    return np.asarray(minimize(surface, np.zeros(len(slope)), jac=True, bounds=bounds, tol=1e-12).x)


def fit(logs: Sequence[Path], names: Sequence[str], runs: int, seed: int, jobs: int) -> str:
    """Return the tables of the fitted values, and of each platform's scores with a fit that left it out."""
    platforms = np.array([_load(log).platform for log in logs])
    teams, steps = draw_runs(platforms.tolist(), runs, len(names), seed)
    with multiprocessing.Pool(jobs) as pool:
        results = pool.starmap(_score, [(logs[k], moved(names, each)) for k, each in zip(teams, steps, strict=True)], 4)
        losses, without = np.array([each.loss for each in results]), {}
        for name in sorted(set(platforms.tolist())):
            kept = platforms[teams] != name
            without[name] = moved(names, find_best_steps(teams[kept], steps[kept], losses[kept]))
        before = pool.starmap(_score, [(log, STATISTICS) for log in logs], 1)
        after = pool.starmap(_score, [(log, without[_load(log).platform]) for log in logs], 1)
    best = moved(names, find_best_steps(teams, steps, losses))
    values = [[name, f"{value_of(STATISTICS, name):.3g}", f"{value_of(best, name):.3g}"] for name in names]
    return f"{table(('Value', 'Present', 'Fitted'), values)}\n\n{_compare(platforms, before, after)}"


def _score(log: Path, statistics: TrackerStatistics) -> Result:
    try:
        return tracker_alone.score(_load(log), statistics)
    except dgorl.errors.Undetermined:  # The tracker has diverged, which is the worst result.
        return Result(tracker_alone.MISLED_PRICE, np.nan, 0.0, 0.0, 0.0, np.nan)


def _compare(platforms: Array, before: Sequence[Result], after: Sequence[Result]) -> str:
    """Return a table of each platform's mean results with the present values, and with those fitted without it."""
    means: Mapping[str, Array] = {
        name: np.array([np.array(each)[platforms == name].mean(axis=0) for each in (before, after)])
        for name in sorted(set(platforms.tolist()))
    }
    rows = []
    for name, both in {**means, "Mean of the platforms": np.mean(list(means.values()), axis=0)}.items():
        columns = zip((both * (1, 1, 100, 100, 1, 1)).T, (3, 2, 1, 1, 1, 3), strict=True)
        rows.append([name, *(" → ".join(number(x, decimals) for x in pair) for pair, decimals in columns)])
    header = ("Left out", "Loss", "Median error (m)", "Located (%)", "Coverage (%)", "Misled (s)", "Log score")
    return table(header, rows)


def main(arguments: Sequence[str] | None = None) -> None:
    """Fit the statistics, and print the results."""
    parser = argparse.ArgumentParser(prog="python -m benchmarks.fit", description=__doc__)
    parser.add_argument("logs", type=Path, nargs="+", help="Log folders. The folder above each names its platform.")
    parser.add_argument("--values", nargs="+", default=FITTED, help="Dotted names of the statistics to fit.")
    parser.add_argument("--runs", type=int, default=3000, help="Number of runs, each of which tracks one team.")
    parser.add_argument("--seed", type=int, default=0, help="Random seed.")
    parser.add_argument("--jobs", type=int, default=os.cpu_count(), help="Number of processes.")
    given = parser.parse_args(arguments)
    for name in given.values:
        try:
            is_positive = isinstance(value := value_of(STATISTICS, name), float) and value > 0.0
        except AttributeError:
            is_positive = False
        if not is_positive:
            parser.error(f"--values: {name} is no positive number in src/dgorl/estimator/sensors/statistics.py")
    if given.runs < (least := max(8 * len(given.values), 4 * len(given.logs))) or given.jobs < 1 or given.seed < 0:
        parser.error(
            f"--runs must be at least {least} for these values and logs, --jobs at least 1, and --seed at least 0"
        )
    try:
        cases = [_load(folder) for folder in given.logs]
    except (dgorl.DgorlError, OSError) as error:
        sys.exit(f"error: {error}")
    if len({case.platform for case in cases}) < 2:
        parser.error("the fit needs two or more platforms. Put the logs of each into a folder of its own")
    print(fit(given.logs, given.values, given.runs, given.seed, given.jobs))


if __name__ == "__main__":
    main()

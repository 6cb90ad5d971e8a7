"""Working shifts, in which robots part and meet again, take a break, and are switched off."""

from collections.abc import Callable, Iterable, Mapping
from dataclasses import replace
from math import inf
from typing import NamedTuple

import numpy as np

from benchmarks.options import Options
from benchmarks.scoring import NEAR_M, is_wrong_and_near, run, squared_errors
from benchmarks.tables import describe_seeds, table, with_interval
from dgorl import Scenario, simulate
from dgorl.research.comparison.experiment.statistics import ratio, root_ratio
from dgorl.se2 import Array
from dgorl.simulation.shifts import off_times
from dgorl.tools.evaluation.metrics import CHI2_95_2DOF, is_wrong, position_nees
from dgorl.tools.evaluation.records import PairRecord

SEEDS = 12
DURATION_S = 900.0
PERIOD_S = 1.0
BREAK_SHARE = 0.15
STARTUP_S = 90.0
"""The figures of near peers leave out this time, in which the team is first located."""
RESTART_S = 60.0

TEAM = Scenario(
    route="shift",
    sensors=("range",),
    period=0.25,
    spacing=5.0,
    range_sigma=0.05,
    range_bias=0.05,
    range_slow_sigma=0.1,
    range_slow_distance=1.5,
)
SITES = {
    "open": replace(TEAM, area=55.0, speed=1.0, comm_range=25.0),
    "warehouse": replace(TEAM, area=30.0, speed=1.0, comm_range=30.0, racks=1.0, rack_excess=0.4, rack_reach=0.9),
    "campus": replace(TEAM, area=220.0, speed=1.8, comm_range=50.0),
}


class Row(NamedTuple):
    """One row of the table: its label, a key of ``SITES``, and the estimator's settings as nested data."""

    label: str
    site: str
    settings: Mapping[str, object]


ROWS = (
    Row("Open", "open", {}),
    Row("Warehouse", "warehouse", {}),
    Row("Warehouse, with `stays_when_off`", "warehouse", {"motion": {"stays_when_off": True}}),
    Row("Campus", "campus", {}),
)
HEADER = (
    "Site",
    "Misled, near peers (s/h)",
    "Misled, all (s/h)",
    "Near peers located (%)",
    "After a restart (%)",
    "RMSE (m)",
    "Coverage (%)",
)


class Samples(NamedTuple):
    """The samples of one shift, for each column after the first of ``HEADER``."""

    is_misled_near: Array
    is_misled: Array
    is_located_near: Array
    is_located_after_restart: Array
    squared_m: Array
    is_covered: Array


def draw_shift(site: str, seed: int, seconds: float) -> Scenario:
    """Return a shift on a site. The seed also chooses the team's size, its gyros, and how many are switched off."""
    robots = 3 + seed % 3
    return replace(
        SITES[site],
        seed=seed,
        robots=robots,
        gyro=seed % 4 < 2,
        steps=round(seconds / TEAM.period),
        parked=3.0,
        break_time=BREAK_SHARE * seconds,
        switched_off=1 + seed // 2 % robots,
    )


def measure(options: Options) -> str:
    """Return the table of all rows, with unknown initial poses."""
    seeds = options.reserved_seeds(SEEDS)
    seconds = min(DURATION_S, options.seconds)
    rows = [[row.label, *score_shifts(row, seeds, seconds)] for row in ROWS]
    note = f"{describe_seeds(seeds)} Parentheses give 95 % bootstrap intervals over the shifts."
    return f"{table(HEADER, rows)}\n\n{note}"


def score_shifts(row: Row, seeds: range, seconds: float) -> list[str]:
    """Replay one shift per seed, and return the pooled figures as table cells."""
    shifts = [_replay_shift(row, seed, seconds) for seed in seeds]
    return [
        _pool((3600 * shift.is_misled_near for shift in shifts), ratio, 0),
        _pool((3600 * shift.is_misled for shift in shifts), ratio, 0),
        _pool((100 * shift.is_located_near for shift in shifts), ratio, 0),
        _pool((100 * shift.is_located_after_restart for shift in shifts), ratio, 0),
        _pool((shift.squared_m for shift in shifts), root_ratio, 2),
        _pool((100 * shift.is_covered for shift in shifts), ratio, 0),
    ]


def _replay_shift(row: Row, seed: int, seconds: float) -> Samples:
    scenario = draw_shift(row.site, seed, seconds)
    off = {name: span for name, (span,) in off_times(scenario).items()}
    restarts = {name: (on, on + RESTART_S) for name, (_, on) in off.items()}
    pairs = run(simulate(scenario), "unknown", **{"period": PERIOD_S, **row.settings}).between_robots()
    wrong_near, wrong, near, restarted, squared, covered = [], [], [], [], [], []
    for pair in pairs:
        both = pair.ego, pair.peer
        is_on = ~_is_during(pair, off, [pair.ego])
        is_near = (np.hypot(*pair.truth[:, :2].T) < NEAR_M) & (pair.t > STARTUP_S) & ~_is_during(pair, off, both)
        wrong_near.append(is_wrong_and_near(pair) & is_on)
        wrong.append(is_wrong(pair) & is_on)
        near.append(pair.located[is_near])
        restarted.append(pair.located[is_near & _is_during(pair, restarts, both)])
        squared.append(squared_errors(pair)[is_near & pair.located])
        covered.append(position_nees(pair)[pair.located] <= CHI2_95_2DOF)
    per_update = (np.any(flags, axis=0) for flags in (wrong_near, wrong))
    return Samples(*per_update, *map(np.concatenate, (near, restarted, squared, covered)))


def _is_during(pair: PairRecord, spans: Mapping[str, tuple[float, float]], robots: Iterable[str]) -> np.ndarray:
    """Return for each update whether it lies within the time span of any of the robots."""
    chosen = (spans.get(name, (inf, inf)) for name in robots)
    return np.any([(begin < pair.t) & (pair.t < end) for begin, end in chosen], axis=0)


def _pool(shifts: Iterable[Array], statistic: Callable[[Array], Array], decimals: int) -> str:
    """Format a statistic of the sum and the number of all samples, with its interval over the shifts."""
    return with_interval([(samples.sum(), len(samples)) for samples in shifts], statistic, decimals)

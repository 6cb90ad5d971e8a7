"""Working shifts, in which robots part and meet again, take a break, and are switched off."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from dataclasses import replace
from math import inf, nan
from typing import NamedTuple

import numpy as np

from benchmarks.scoring import Options, describe_seeds, number, run, squared_errors, table
from dgorl import Scenario, simulate
from dgorl.evaluation.metrics import CHI2_95_2DOF, is_wrong, position_nees
from dgorl.evaluation.records import PairRecord
from dgorl.simulation.shifts import off_times

SEEDS = 6
DURATION_S = 900.0
PERIOD_S = 1.0
BREAK_SHARE = 0.15
NEAR_M = 10.0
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
HEADER = ("Site", "Misled (s/h)", "Near peers located (%)", "After a restart (%)", "RMSE (m)", "Coverage (%)")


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
    seeds = options.seed_range(SEEDS)
    seconds = min(DURATION_S, options.seconds)
    rows = [[row.label, *score_shifts(row, seeds, seconds)] for row in ROWS]
    return f"{table(HEADER, rows)}\n\n{describe_seeds(seeds)}"


def score_shifts(row: Row, seeds: range, seconds: float) -> list[str]:
    """Replay one shift per seed, and return the pooled figures as table cells."""
    misled_s = 0.0
    near, restarted, squared, covered = [], [], [], []
    for seed in seeds:
        scenario = draw_shift(row.site, seed, seconds)
        off = {name: span for name, (span,) in off_times(scenario).items()}
        pairs = run(simulate(scenario), "unknown", **{"period": PERIOD_S, **row.settings}).between_robots()
        is_misled = np.any([is_wrong(pair) & ~_is_during(pair, off, [pair.ego]) for pair in pairs], axis=0)
        misled_s += seconds * is_misled.mean()
        restarts = {name: (on, on + RESTART_S) for name, (_, on) in off.items()}
        for pair in pairs:
            both = pair.ego, pair.peer
            is_near = (np.hypot(*pair.truth[:, :2].T) < NEAR_M) & (pair.t > STARTUP_S) & ~_is_during(pair, off, both)
            near.append(pair.located[is_near])
            restarted.append(pair.located[is_near & _is_during(pair, restarts, both)])
            squared.append(squared_errors(pair)[is_near & pair.located])
            covered.append(position_nees(pair)[pair.located] <= CHI2_95_2DOF)
    hours = len(seeds) * seconds / 3600
    return [
        number(misled_s / hours, 0),
        number(100 * _pool(near), 1),
        number(100 * _pool(restarted), 1),
        number(_pool(squared) ** 0.5),
        number(100 * _pool(covered), 1),
    ]


def _is_during(pair: PairRecord, spans: Mapping[str, tuple[float, float]], robots: Iterable[str]) -> np.ndarray:
    """Return for each update whether it lies within the time span of any of the robots."""
    chosen = (spans.get(name, (inf, inf)) for name in robots)
    return np.any([(begin < pair.t) & (pair.t < end) for begin, end in chosen], axis=0)


def _pool(samples: list[np.ndarray]) -> float:
    """Return the mean of all samples, or NaN if there are none."""
    values = np.concatenate(samples)
    return float(values.mean()) if len(values) else nan

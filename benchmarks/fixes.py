"""Shifts in which some robots know where they are on the site."""

from dataclasses import replace
from typing import Literal

import numpy as np

from benchmarks.options import Options
from benchmarks.scoring import run
from benchmarks.shifts import DURATION_S, PERIOD_S, draw_shift
from benchmarks.site_scores import COLUMNS, SiteScores, Truth
from benchmarks.tables import INTERVALS, describe_seeds, number, table
from dgorl import WORLD, Log, Scenario, localize, se2, simulate
from dgorl.se2 import Array

Source = Literal["docks", "map", "lost", "gnss", "consumer_gnss"]

SEEDS = 4
ROWS: tuple[tuple[str, str, Source], ...] = (
    ("Docks", "open", "docks"),
    ("A map on one robot", "open", "map"),
    ("The same, 5 m off for a fifth of the time", "open", "lost"),
    ("A map on one robot, among racks", "warehouse", "map"),
    ("GNSS on every robot", "open", "gnss"),
    ("Consumer GNSS on every robot, with `status.accuracy: 5`", "open", "consumer_gnss"),
)
SETTINGS = {"consumer_gnss": {"status": {"accuracy": 5.0}}}
RSSI_DURATION_S = 1800.0
RSSI_PARTS = 3


def measure(options: Options) -> str:
    """Return the table of the sources of fixes, and that of RSSI beside dead reckoning."""
    seeds = options.seed_range(SEEDS)
    seconds = min(DURATION_S, options.seconds)
    rows = [[label, *_score_source(site, source, seeds, seconds)] for label, site, source in ROWS]
    with_rssi = _compare_with_rssi(seeds, min(RSSI_DURATION_S, options.seconds))
    return f"{table(('Fixes', *COLUMNS), rows)}\n\n{with_rssi}\n\n{describe_seeds(seeds)} {INTERVALS}"


def _score_source(site: str, source: Source, seeds: range, seconds: float) -> list[str]:
    scores = SiteScores()
    for seed in seeds:
        scenario = replace(draw_shift(site, seed, seconds), fixes=(source,))
        log = simulate(scenario)
        truth = Truth(scenario, log.truth)
        scores.begin_team()
        for tick in localize(log, {"period": PERIOD_S, **SETTINGS.get(source, {})}):
            scores.add(tick.estimates, truth.at(tick.stamp))
    return scores.cells()


def _compare_with_rssi(seeds: range, seconds: float) -> str:
    """Return the world RMSE of the robots without a map in each part of a shift, from known initial poses."""
    logs = [simulate(_draw_rssi_shift(seed, seconds)) for seed in seeds]
    rows = []
    for estimator in ("dgorl", "dead-reckoning"):
        squared = np.concatenate([_squared_world_errors(log, estimator) for log in logs])
        parts = np.array_split(squared, RSSI_PARTS, axis=1)
        rows.append([f"`{estimator}`", *(number(np.nanmean(each) ** 0.5) for each in parts)])
    ends = np.linspace(0.0, seconds / 60, RSSI_PARTS + 1)[1:]
    return table(("With RSSI", *(f"RMSE up to minute {end:.0f} (m)" for end in ends)), rows)


def _draw_rssi_shift(seed: int, seconds: float) -> Scenario:
    shift = replace(draw_shift("open", seed, seconds), fixes=("map",), switched_off=0, area=30.0, comm_range=40.0)
    return replace(shift, sensors=("rssi",), shadowing_db=5.0, shadowing_correlation=4.0)


def _squared_world_errors(log: Log, estimator: str) -> Array:
    records = run(log, "known", estimator, log.robots[1:], period=PERIOD_S)
    views = (records.pairs[ego, WORLD] for ego in records.egos)
    return np.array([((se2.inverse(each.pose) - se2.inverse(each.truth))[:, :2] ** 2).sum(axis=1) for each in views])

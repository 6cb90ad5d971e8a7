"""What to expect in each situation, measured on teams of the gate's families that serve for nothing else."""

from collections.abc import Sequence
from dataclasses import replace
from functools import partial
from math import inf
from typing import NamedTuple

import numpy as np

from benchmarks.gate.teams import FAMILIES, ROUND_SPAN
from benchmarks.options import Options
from benchmarks.population import MISLED_S, Outcome, judge
from benchmarks.processes import open_pool
from benchmarks.scoring import is_wrong_and_near, run, squared_errors
from benchmarks.tables import INTERVALS, median_time, number, table, with_interval
from dgorl.measurements import known_at
from dgorl.research.comparison.experiment.statistics import ratio, root_ratio
from dgorl.tools.evaluation.metrics import CHI2_95_2DOF, is_wrong, position_nees
from dgorl.tools.evaluation.records import PairRecord

RESERVED_ROUND = 1000
"""No change of the estimator may be judged on this round of the gate."""
PERIOD_S = 1.0


class Situation(NamedTuple):
    """One row of the table: its label, a family of the gate, and the number of its teams."""

    label: str
    family: str
    teams: int


SITUATIONS = (
    Situation("Random small teams", "random", 20),
    Situation("Light racks", "racks", 16),
    Situation("Rows of heavy racks", "clutter", 12),
    Situation("A third of the ranges blocked", "obstructed", 12),
    Situation("Vehicles in a column", "column", 12),
    Situation("One robot stalls", "stalled", 12),
    Situation("8 to 20 robots", "large", 8),
)
BUILDINGS = (Situation("Without a site map", "no_map", 24), Situation("With the site map", "right_map", 24))
HEADER = (
    "Situation",
    "Initialization (s)",
    "Located (%)",
    "RMSE (m)",
    "Coverage (%)",
    "Misled, near peers (s/h)",
    "Misled, all (s/h)",
    "Teams misled",
    "Largest wrong error (m)",
)


class Sums(NamedTuple):
    """What one team adds to its row. The counts are samples, except for ``updates`` and those that are misled."""

    samples: int
    located: int
    squared_m: float
    covered: int
    updates: int
    misled_near: int
    misled: int
    initializations_s: Sequence[float]
    outcome: Outcome


def measure(options: Options, situations: Sequence[Situation] = SITUATIONS) -> str:
    """Return the table of some situations, with unknown initial poses."""
    rows = []
    with open_pool() as pool:
        for each in situations:
            numbers = [RESERVED_ROUND * ROUND_SPAN + seed for seed in options.seed_range(each.teams)]
            teams = list(pool.map(partial(replay_team, each.family, options.seconds), numbers))
            rows.append([each.label, *describe(teams)])
    return f"{table(HEADER, rows)}\n\n{INTERVALS}"


def measure_buildings(options: Options) -> str:
    """Return the table of the same small teams without and with a site map."""
    return measure(options, BUILDINGS)


def replay_team(family: str, seconds: float, team_number: int) -> Sums:
    """Replay the first ``seconds`` of one team."""
    log = FAMILIES[family](team_number)
    log = replace(log, measurements=tuple(m for m in log.measurements if known_at(m) <= seconds))
    return sum_up(run(log, "unknown", period=PERIOD_S).between_robots())


def sum_up(pairs: Sequence[PairRecord]) -> Sums:
    """Return the sums of one team from the records of its pairs, which share their update times."""
    is_located = np.array([pair.located for pair in pairs])
    return Sums(
        samples=is_located.size,
        located=int(is_located.sum()),
        squared_m=sum(float(squared_errors(pair)[pair.located].sum()) for pair in pairs),
        covered=sum(int((position_nees(pair)[pair.located] <= CHI2_95_2DOF).sum()) for pair in pairs),
        updates=is_located.shape[1],
        misled_near=int(np.any([is_wrong_and_near(pair) for pair in pairs], axis=0).sum()),
        misled=int(np.any([is_wrong(pair) for pair in pairs], axis=0).sum()),
        initializations_s=[pair.t[pair.located].min(initial=inf) - pair.t[0] for pair in pairs],
        outcome=judge(pairs),
    )


def describe(teams: Sequence[Sums]) -> list[str]:
    """Return the table cells of some teams."""
    misled_teams = sum(team.outcome.misled_s >= MISLED_S for team in teams)
    return [
        median_time(time for team in teams for time in team.initializations_s),
        with_interval([(100 * team.located, team.samples) for team in teams], ratio, 0),
        with_interval([(team.squared_m, team.located) for team in teams], root_ratio),
        with_interval([(100 * team.covered, team.located) for team in teams], ratio, 0),
        with_interval([(3600 * team.misled_near, team.updates) for team in teams], ratio, 0),
        with_interval([(3600 * team.misled, team.updates) for team in teams], ratio, 0),
        f"{misled_teams} of {len(teams)}",
        number(max(team.outcome.wrong_m for team in teams), 0),
    ]

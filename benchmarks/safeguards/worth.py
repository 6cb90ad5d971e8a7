"""Replays teams with and without each safeguard, and tabulates the changes."""

import os
from collections.abc import Collection, Iterable, Mapping, Sequence
from functools import partial

import numpy as np

from benchmarks.gate.results import Result
from benchmarks.gate.results import measure as measure_team
from benchmarks.gate.teams import GateTeam, draw_round
from benchmarks.options import Options
from benchmarks.processes import open_pool
from benchmarks.safeguards.patches import Switch, applied, watching
from benchmarks.safeguards.switches import SWITCHES, find_switch
from benchmarks.tables import describe_seeds, table
from dgorl.se2 import Array

HEADER = (
    "Without",
    "Families",
    "Teams",
    "Affected",
    "Score (nats)",
    "Error (%)",
    "Located (points)",
    "Coverage (points)",
    "Misled (s)",
    "Wrong distance (s)",
)
Pair = tuple[Result, Result]
"""The results of one team with and without a safeguard."""


def measure(options: Options) -> str:
    """Return the table of all safeguards. Each seed is one round of the gate's teams."""
    rounds = options.seed_range(1)
    return f"{measure_worth(list(SWITCHES), rounds, (), os.cpu_count() or 1)}\n\n{describe_seeds(rounds)}"


def measure_worth(names: Sequence[str], rounds: Iterable[int], families: Collection[str], jobs: int) -> str:
    """Return the table of some safeguards. If ``families`` are given, only their teams are replayed."""
    switches = {name: find_switch(name) for name in names}
    drawn = (team for number in rounds for team in draw_round(number) if not families or team.family in families)
    teams = [team for team in drawn if any(_concerns(switch, team) for switch in switches.values())]
    with open_pool(jobs) as pool:
        found = list(pool.map(partial(compare_team, names), teams))
    rows = (describe(switch, [each[name] for each in found if name in each]) for name, switch in switches.items())
    return table(HEADER, rows)


def compare_team(names: Sequence[str], team: GateTeam) -> Mapping[str, Pair]:
    """Return the results of one team for those of the safeguards that concern it."""
    switches = {name: switch for name in names if _concerns(switch := find_switch(name), team)}
    log = team.simulate()
    with watching(switches) as acting:
        usual = measure_team(team, log)
    found = dict.fromkeys(switches, (usual, usual))
    for name in sorted(acting):
        with applied(switches[name].changes):
            found[name] = usual, measure_team(team, log)
    return found


def describe(switch: Switch, pairs: Sequence[Pair]) -> list[str]:
    """Return the row of a safeguard, with the mean changes of the teams that it affects."""
    affected = [pair for pair in pairs if not np.array_equal(*pair, equal_nan=True)]

    def changes(field: str) -> Array:
        return np.array([getattr(without, field) - getattr(usual, field) for usual, without in affected])

    errors = 100 * np.log([without.error_m / usual.error_m for usual, without in affected])
    shares = 100 * changes("located"), 100 * changes("coverage")
    figures = changes("score"), errors, *shares, changes("misled_s"), changes("wrong_distance_s")
    counts = str(len(pairs)), str(len(affected))
    return [switch.title, ", ".join(switch.families) or "all", *counts, *map(_format_mean, figures)]


def _concerns(switch: Switch, team: GateTeam) -> bool:
    return not switch.families or team.family in switch.families


def _format_mean(values: Array) -> str:
    """Format a mean with its standard error, which needs two values."""
    known = values[np.isfinite(values)]
    if len(known) < 2:
        return f"{known[0]:+.2f}" if len(known) else "–"
    return f"{known.mean():+.2f} ± {known.std(ddof=1) / np.sqrt(len(known)):.2f}"

"""Measures one team of the gate, and stores the results of all."""

from __future__ import annotations

import csv
from collections.abc import Mapping
from pathlib import Path
from typing import NamedTuple

from benchmarks.gate.teams import GateTeam
from benchmarks.population import judge
from benchmarks.scoring import run, typical_error
from dgorl import DgorlError
from dgorl.io.output_files import atomic_file

STORED = Path(__file__).with_name("stored.csv")
PERIOD_S = 1.0
DECIMALS = 4


class Result(NamedTuple):
    """The figures of one team. The error and the coverage are NaN if nothing is located."""

    error_m: float
    located: float
    coverage: float
    misled_s: float
    wrong_distance_s: float


def measure(team: GateTeam) -> Result:
    """Replay a team, and return its figures over all pairs, rounded as they are stored."""
    try:
        pairs = run(team.simulate(), team.initial, period=PERIOD_S).between_robots()
    except Exception as error:
        error.add_note(f"This happened in the team {team.name}.")
        raise
    if team.family == "tags":  # The robots would outnumber the tag.
        tag = max((pair.peer for pair in pairs), key=lambda name: (name.startswith("p"), name))
        pairs = [pair for pair in pairs if pair.peer == tag]
    found = judge(pairs)
    values = typical_error(pairs), found.score.located, found.score.coverage, found.misled_s, found.wrong_distance_s
    return Result(*(round(value, DECIMALS) for value in values))


def write(path: Path, results: Mapping[str, Result]) -> None:
    """Write the results by the names of their teams, one on each line."""
    with atomic_file(path) as staged, staged.open("w", newline="", encoding="utf-8") as file:
        rows = ([name, *result] for name, result in results.items())
        csv.writer(file, lineterminator="\n").writerows([["team", *Result._fields], *rows])


def read(path: Path) -> dict[str, Result]:
    """Return the results that :func:`write` has stored. Raises DgorlError if a line is damaged."""
    results = {}
    with path.open(newline="", encoding="utf-8-sig") as file:
        rows = csv.DictReader(file)
        for row in rows:
            try:
                results[row["team"]] = Result(*(float(row[name]) for name in Result._fields))
            except (KeyError, TypeError, ValueError):
                raise DgorlError(
                    f"{path}:{rows.line_num}: expected the columns team, {', '.join(Result._fields)}, with a name and "
                    "numbers. Restore the file from git, or run `make gate-renew`."
                ) from None
    return results

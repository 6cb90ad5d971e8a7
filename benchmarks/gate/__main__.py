"""Replay fixed teams, and fail if their results are significantly worse than the stored ones."""

from __future__ import annotations

import argparse
import os
import sys
from collections.abc import Sequence
from concurrent.futures import ProcessPoolExecutor
from itertools import groupby
from pathlib import Path

import numpy as np
from rich.console import Console
from rich.progress import track
from threadpoolctl import threadpool_limits

from benchmarks.gate.comparison import FIGURES, Change, Results, compare, most_changed
from benchmarks.gate.results import STORED, Result, measure, read, write
from benchmarks.gate.teams import FAMILIES, TEAMS, GateTeam
from benchmarks.scoring import number
from dgorl import DgorlError
from dgorl.logs.writer import write_folder

SHOWN_TEAMS = 10
LEAST_TEAMS = 8
"""With fewer teams, the permutation test can find no loss significant."""


def main(arguments: Sequence[str] | None = None) -> int:
    """Run the gate, and return the exit code."""
    parser = argparse.ArgumentParser(prog="python -m benchmarks.gate", description=__doc__)
    parser.add_argument("--only", nargs="+", metavar="NAME", help=f"Teams, or families: {', '.join(FAMILIES)}.")
    parser.add_argument("--renew", action="store_true", help="Store the new results, whether or not they are worse.")
    parser.add_argument("--stored", type=Path, default=STORED, metavar="FILE", help="The file of stored results.")
    parser.add_argument("--logs", type=Path, metavar="FOLDER", help="Write the teams' logs instead of replaying them.")
    parser.add_argument("--jobs", type=int, default=os.cpu_count() or 1, help="The number of processes.")
    given = parser.parse_args(arguments)
    if unknown := set(given.only or ()) - {*FAMILIES, *(team.name for team in TEAMS)}:
        parser.error(f"no family or team is called {', '.join(sorted(unknown))}. {STORED} lists the teams.")
    if given.jobs < 1:
        parser.error("--jobs must be at least 1")
    teams = [team for team in TEAMS if not given.only or {team.name, team.family} & set(given.only)]
    try:
        if given.logs is None:
            return _run(teams, given.stored, given.jobs, renews=given.renew)
        for team in teams:
            write_folder(team.simulate(), folder := given.logs / team.name)
            print(folder)
    except (DgorlError, OSError) as error:
        print(f"error: {error}", *getattr(error, "__notes__", ()), file=sys.stderr)
        return 2
    return 0


def _run(teams: Sequence[GateTeam], path: Path, jobs: int, *, renews: bool) -> int:
    stored = {} if renews and not path.exists() else read(path)
    if not renews and (new := [team.name for team in teams if team.name not in stored]):
        raise DgorlError(f"{path} has no result of the team {new[0]}. Run `make gate-renew` before your change.")
    with ProcessPoolExecutor(jobs, initializer=threadpool_limits, initargs=(1,)) as pool:
        console = Console(stderr=True)
        found = track(pool.map(measure, teams), "Replaying", len(teams), console=console, transient=True)
        results = dict(zip((team.name for team in teams), found, strict=True))
    compared = {name: result for name, result in results.items() if name in stored}
    losses = report(stored, compared) if compared else []
    if renews:
        merged = stored | results
        write(path, {team.name: merged[team.name] for team in TEAMS if team.name in merged})
        print(f"The results of {len(results)} teams are stored in {path}.")
        return 0
    print("The gate fails." if losses else "The gate passes: no loss is significant.")
    if len(teams) < LEAST_TEAMS:
        print(f"Fewer than {LEAST_TEAMS} teams can never fail it, so read their figures.")
    return int(bool(losses))


def report(before: Results, after: Results) -> list[Change]:
    """Print the figures of each family, the teams that changed most, and the significant losses. Return the losses."""
    changes, titles = list(compare(before, after)), [figure.title for figure in FIGURES]
    rows = [
        [family, *(_cell(each.before, each.after) + " LOSS" * each.is_loss for each in group)]
        for family, group in groupby(changes, lambda each: each.family)
    ]
    print("A changed figure is shown as stored → present.\n", _aligned(["family", *titles], rows), sep="\n")
    changed = most_changed(before, after)
    print(f"\n{len(changed)} of {len(after)} teams have changed.")
    if changed:
        rows = [[name, *_cells_of_team(before[name], after[name])] for name in changed[:SHOWN_TEAMS]]
        print(_aligned(["changed most", *titles], rows), end="\n\n")
    losses = [each for each in changes if each.is_loss]
    for each in losses:
        change = _cell(each.before, each.after)
        print(f"Loss in {each.family} teams: {each.figure.title} {change}, p = {each.p_value:.4f}.")
    return losses


def _cells_of_team(before: Result, after: Result) -> list[str]:
    return [_cell(*(figure.pool(np.array([getattr(r, figure.field)])) for r in (before, after))) for figure in FIGURES]


def _cell(before: float, after: float) -> str:
    old, new = number(before), number(after)
    return old if old == new else f"{old} → {new}"


def _aligned(header: list[str], rows: list[list[str]]) -> str:
    widths = [max(map(len, column)) for column in zip(header, *rows, strict=True)]
    return "\n".join("  ".join(map(str.ljust, row, widths)).rstrip() for row in (header, *rows))


if __name__ == "__main__":
    sys.exit(main())

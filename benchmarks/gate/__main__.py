"""Replay fixed teams, and fail if their results are significantly worse than the stored ones."""

import argparse
import os
import sys
from collections.abc import Mapping, Sequence
from itertools import groupby
from pathlib import Path

import numpy as np

from benchmarks.gate.comparison import (
    FIGURES,
    Change,
    Results,
    compare,
    compare_recordings,
    most_changed,
    score_changes,
)
from benchmarks.gate.recorded import FAMILY, RECORDED, find_recorded, load_team
from benchmarks.gate.results import STORED, Result, read, write
from benchmarks.gate.teams import FAMILIES, ROUND_SPAN, GateTeam, draw_round
from benchmarks.gate.workers import measure_all
from benchmarks.tables import number
from dgorl import DgorlError
from dgorl.logs.writer import write_folder

SHOWN_TEAMS = 10
LEAST_TEAMS = 8
"""With fewer teams, the permutation test can find no loss significant."""


def main(arguments: Sequence[str] | None = None) -> int:
    """Run the gate, and return the exit code."""
    parser = argparse.ArgumentParser(prog="python -m benchmarks.gate", description=__doc__)
    parser.add_argument(
        "--only", nargs="+", metavar="NAME", help=f"Teams, or families: {', '.join(FAMILIES)}, {FAMILY}."
    )
    parser.add_argument("--renew", action="store_true", help="Store the new results, whether or not they are worse.")
    parser.add_argument("--stored", type=Path, default=STORED, metavar="FILE", help="The file of stored results.")
    parser.add_argument("--logs", type=Path, metavar="FOLDER", help="Write the teams' logs instead of replaying them.")
    parser.add_argument("--jobs", type=int, default=os.cpu_count() or 1, help="The number of processes.")
    parser.add_argument(
        "--rounds", nargs="+", type=int, default=[0], metavar="N", help="Each round from 1 on has new seeds."
    )
    parser.add_argument("--placebo", action="store_true", help="Also show how much a meaningless change does.")
    given = parser.parse_args(arguments)
    if given.jobs < 1:
        parser.error("--jobs must be at least 1")
    if min(given.rounds) < 0:
        parser.error("--rounds must be 0 or more")
    if any(given.rounds) and given.stored == STORED and given.logs is None:
        parser.error("further rounds need a file of their own. Add --stored FILE, and --renew before your change.")
    drawn = [team for number in dict.fromkeys(given.rounds) for team in draw_round(number)]
    if 0 in given.rounds:
        drawn = [*RECORDED, *drawn]
    if unknown := set(given.only or ()) - {*FAMILIES, FAMILY, *(team.name for team in drawn)}:
        parser.error(f"no family or team is called {', '.join(sorted(unknown))}. {given.stored} lists the teams.")
    teams = [team for team in drawn if not given.only or {team.name, team.family} & set(given.only)]
    if absent := [team for team in teams if team in RECORDED and team not in find_recorded()]:
        print(f"These teams are skipped, because DGORL_DATA lacks them: {', '.join(team.name for team in absent)}.")
        teams = [team for team in teams if team not in absent]
    try:
        if given.logs is None:
            return _run(teams, given.stored, given.jobs, renews=given.renew, has_placebo=given.placebo)
        for team in teams:
            write_folder(load_team(team), folder := given.logs / team.name)
            print(folder)
    except (DgorlError, OSError) as error:
        print(f"error: {error}", *getattr(error, "__notes__", ()), file=sys.stderr)
        return 2
    return 0


def _run(teams: Sequence[GateTeam], path: Path, jobs: int, *, renews: bool, has_placebo: bool) -> int:
    stored = {} if renews and not path.exists() else read(path)
    if not renews and (new := [team.name for team in teams if team.name not in stored]):
        raise DgorlError(f"{path} has no result of the team {new[0]}. Run `make gate-renew` before your change.")
    results = measure_all(teams, jobs, is_placebo=False)
    compared = {name: result for name, result in results.items() if name in stored}
    losses = report(stored, compared) if compared else []
    scores = {"stored → present": score_changes(stored, compared)}
    if has_placebo:
        scores["present → placebo"] = score_changes(results, measure_all(teams, jobs, is_placebo=True))
    _report_scores(scores)
    if renews:
        write(path, _sort_by_round(stored | results))
        print(f"The results of {len(results)} teams are stored in {path}.")
        return 0
    print("The gate fails." if losses else "The gate passes: no loss is significant.")
    if len(teams) < LEAST_TEAMS:
        print(f"Fewer than {LEAST_TEAMS} simulated teams can never fail it, so read their figures.")
    return int(bool(losses))


def _sort_by_round(results: Results) -> dict[str, Result]:
    """Return the results in the order of their teams, without those of teams that the gate lacks."""
    rounds = sorted({int(name.split("/")[1]) // ROUND_SPAN for name in results if not name.startswith(FAMILY)})
    names = [team.name for round_number in rounds for team in draw_round(round_number)]
    names += [team.name for team in RECORDED]
    return {name: results[name] for name in names if name in results}


def _report_scores(columns: Mapping[str, Mapping[str, tuple[float, float]]]) -> None:
    """Print the changes of the score side by side, if there are any."""
    columns = {title: each for title, each in columns.items() if any(mean for mean, _ in each.values())}
    families = dict.fromkeys(family for each in columns.values() for family in each)
    rows = [
        [family, *("{:+.3f} ± {:.3f}".format(*each[family]) if family in each else "–" for each in columns.values())]
        for family in families
    ]
    if rows:
        print("The mean change of the score in nats, with its standard error. A negative one is a gain.")
        print(_aligned(["family", *columns], rows), end="\n\n")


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
    for each in (of_recordings := list(compare_recordings(before, after))):
        print(f"Loss in {each.family}: {each.figure.title} {_cell(each.before, each.after)}.")
    return losses + of_recordings


def _cells_of_team(before: Result, after: Result) -> list[str]:
    return [_cell(*(figure.pool(np.array([getattr(r, figure.field)])) for r in (before, after))) for figure in FIGURES]


def _cell(before: float, after: float) -> str:
    old, new = number(before), number(after)
    return old if old == new else f"{old} → {new}"


def _aligned(header: list[str], rows: list[list[str]]) -> str:
    widths = [max(map(len, column)) for column in zip(header, *rows, strict=True)]
    return "\n".join("  ".join(map(str.ljust, row, widths, strict=True)).rstrip() for row in (header, *rows))


if __name__ == "__main__":
    sys.exit(main())

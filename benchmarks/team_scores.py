"""Scores teams from unknown and from known initial poses, and shows both in one table."""

from collections.abc import Mapping, Sequence

from benchmarks.population import Outcome, judge, summarize
from benchmarks.scoring import run
from benchmarks.tables import median_with_interval, number, table
from dgorl import Log

COLUMNS = ("Teams", "Median RMSE (m)", "Located (%)", "Coverage (%)", "Teams misled", "Longest (s)")

Outcomes = tuple[Outcome, ...]
"""The outcomes of one team from unknown and from known initial poses."""


def judge_team(log: Log) -> Outcomes:
    """Replay a team from unknown and from known initial poses."""
    return tuple(judge(run(log, initial).between_robots()) for initial in ("unknown", "known"))


def format_scores(heading: str, groups: Mapping[str, Sequence[Outcomes]]) -> str:
    """Return a table with one row for each group of teams."""
    rows = []
    for title, teams in groups.items():
        both = map(_cells, zip(*teams, strict=True))
        rows.append([title, str(len(teams)), *map(" / ".join, zip(*both, strict=True))])
    return table((heading, *COLUMNS), rows)


def _cells(outcomes: Sequence[Outcome]) -> list[str]:
    found = summarize(dict(enumerate(outcomes)))
    shares = (number(100 * share, 0) for share in (found.located, found.coverage))
    rmse = median_with_interval([outcome.score.rmse_m for outcome in outcomes])
    return [rmse, *shares, str(len(found.misled)), number(found.longest_misled_s, 1)]

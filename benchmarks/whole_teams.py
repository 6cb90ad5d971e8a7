"""The whole real teams of ``make data``, replayed from unknown initial poses with the default configuration."""

from collections.abc import Sequence
from dataclasses import replace

from benchmarks import recordings
from benchmarks.data import TEAMS_FOLDER
from benchmarks.data.teams import TEAMS
from benchmarks.options import Options
from benchmarks.population import MISLED_S, judge
from benchmarks.scoring import SCORE_COLUMNS, median_initialization_time, run, score
from benchmarks.tables import number, table
from dgorl import DgorlError
from dgorl.tools.evaluation.records import PairRecord

HEADER = ("Recording", *SCORE_COLUMNS, "Initialization (s)", "Teams misled", "Largest wrong error (m)")


def measure(options: Options) -> str:
    """Return the table of each team, and of its runs if it has several. Raises DgorlError if a team is missing."""
    folder = options.tracks / TEAMS_FOLDER
    runs = {team: sorted(path.name for path in folder.glob(f"{team}/run*")) for team in TEAMS}
    if missing := ", ".join(team for team in TEAMS if not runs[team]):
        raise DgorlError(f"{options.tracks}: these teams are missing: {missing}. Run `make data`.")
    rows = []
    for team, names in runs.items():
        replays = {name: _replay(f"{team}/{name}", replace(options, data=folder)) for name in names}
        rows.append([team.upper(), *_describe(list(replays.values()))])
        if len(replays) > 1:
            rows += [[f"{team.upper()}, `{name}`", *_describe([pairs])] for name, pairs in replays.items()]
    return table(HEADER, rows)


def _replay(path: str, options: Options) -> list[PairRecord]:
    log = recordings.load(recordings.Recording(path, path, "UWB"), options)
    return [pair for pair in run(log, "unknown").between_robots() if pair.peer in log.robots]


def _describe(replays: Sequence[Sequence[PairRecord]]) -> list[str]:
    pooled = [pair for pairs in replays for pair in pairs]
    outcomes = [judge(pairs) for pairs in replays]
    misled = sum(outcome.misled_s >= MISLED_S for outcome in outcomes)
    return [
        *score(pooled).cells(),
        median_initialization_time(pooled),
        f"{misled} of {len(replays)}",
        number(max(outcome.wrong_m for outcome in outcomes), 0),
    ]

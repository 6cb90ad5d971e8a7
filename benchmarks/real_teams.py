"""Teams that replay the recorded odometry of real robots, by platform. A platform is one kind of robot."""

from __future__ import annotations

from benchmarks import recordings
from benchmarks.population import Outcome, judge, summarize
from benchmarks.scoring import Options, number, run, table
from dgorl import DgorlError

FOLDER = "teams"
"""The folder within the data folder, which holds one log folder PLATFORM/TEAM for each team."""
INITIAL_POSES = ("unknown", "known")
COLUMNS = ("Platform", "Teams", "Median RMSE (m)", "Located (%)", "Coverage (%)", "Teams misled", "Longest (s)")


def measure(options: Options) -> str:
    """Return the table of all platforms. Each cell has the figure for unknown, and then for known initial poses."""
    assert options.data is not None
    folders = sorted(path for path in options.data.glob(f"{FOLDER}/*/*") if path.is_dir())
    if not folders:
        raise DgorlError(f"{options.data}: this folder contains no log {FOLDER}/PLATFORM/TEAM")
    outcomes: dict[str, dict[int, Outcome]] = {initial: {} for initial in INITIAL_POSES}
    platforms: dict[str, list[int]] = {}
    for team, folder in enumerate(folders):
        platforms.setdefault(folder.parent.name, []).append(team)
        log = recordings.load(recordings.Recording(folder.name, str(folder.relative_to(options.data)), "UWB"), options)
        for initial, by_team in outcomes.items():
            by_team[team] = judge(run(log, initial).between_robots())
    rows = []
    for title, teams in {**platforms, "**All**": list(range(len(folders)))}.items():
        both = (_cells({team: by_team[team] for team in teams}) for by_team in outcomes.values())
        rows.append([title, str(len(teams)), *map(" / ".join, zip(*both, strict=True))])
    largest = max(outcome.wrong_m for by_team in outcomes.values() for outcome in by_team.values())
    return f"{table(COLUMNS, rows)}\n\nThe largest error of a wrong pose is {number(largest, 1)} m."


def _cells(outcomes: dict[int, Outcome]) -> list[str]:
    found = summarize(outcomes)
    shares = (number(100 * share, 0) for share in (found.located, found.coverage))
    return [number(found.median_rmse_m), *shares, str(len(found.misled)), number(found.longest_misled_s, 1)]

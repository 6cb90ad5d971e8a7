"""Teams that replay the public recordings of ``make data``."""

import sys
from collections.abc import Iterator
from dataclasses import replace

from benchmarks.assemble import SIZES, assemble_team, read_radio, read_segments
from benchmarks.data import PLATFORMS_FOLDER, RADIOS_FOLDER
from benchmarks.data.platforms import PLATFORMS
from benchmarks.data.range_errors import RADIOS
from benchmarks.options import Options
from benchmarks.tables import number
from benchmarks.team_scores import Outcomes, format_scores, judge_team
from dgorl import DgorlError, Log

TEAMS = 2 * len(SIZES)
"""The number of teams of each platform."""


def measure(options: Options) -> str:
    """Return the table of all teams, by the kind of their platform."""
    groups: dict[str, list[Outcomes]] = {}
    for name, log in assemble_teams(options):
        print(f"  {log.path}", file=sys.stderr, flush=True)
        platform, team = PLATFORMS[name], judge_team(log)
        sensors = "Gyro or camera" if platform.has_gyro_or_camera else "Wheels only"
        group = f"{sensors}, {'fitted' if platform.is_fitted else 'held out'}"
        groups.setdefault(group, []).append(team)
    teams = [team for group in groups.values() for team in group]
    largest_m = max(outcome.wrong_m for team in teams for outcome in team)
    summary = format_scores("Platforms", {**groups, "**All**": teams})
    note = f"Each of the {len(PLATFORMS)} platforms has {len(teams) // len(PLATFORMS)} teams. "
    note += f"The largest error of a wrong pose is {number(largest_m, 1)} m." if largest_m else "No pose is wrong."
    return f"{summary}\n\n{note}"


def assemble_teams(options: Options) -> Iterator[tuple[str, Log]]:
    """Yield the platform and the log of each team. Raises DgorlError unless all recordings are converted."""
    runs = {name: sorted(options.tracks.glob(f"{PLATFORMS_FOLDER}/{name}/[!.]*/odometry.csv")) for name in PLATFORMS}
    if missing := ", ".join(name for name, files in runs.items() if not files):
        raise DgorlError(f"{options.tracks}: these platforms are missing: {missing}. Run `make data`.")
    radios = [read_radio(options.tracks / RADIOS_FOLDER / name) for name in RADIOS]
    for index, (name, platform) in enumerate(PLATFORMS.items()):
        segments, seconds = read_segments([file.parent for file in runs[name]]), min(platform.seconds, options.seconds)
        for team in options.reserved_seeds(TEAMS):
            log = assemble_team(segments, radios, team, seconds=seconds, area_m=platform.area_m, name=name)
            # Half of the teams of each platform, and about half of each size, declare their odometry type.
            is_declared = (index + team + team // len(SIZES)) % 2 == 0
            yield name, log if is_declared else replace(log, configuration={})

"""Random teams of 8 to 20 robots that must find each other, which is where most wrong merges happen."""

from __future__ import annotations

from dataclasses import replace

from benchmarks.population import DURATION_S, Outcome, Team, draw_team, judge, summarize
from benchmarks.scoring import Options, number, run, table

TEAMS = 16
SIZES = (8, 10, 14, 20)
PERIOD_S = 0.5
"""The time between the ranges of a pair. Many radios have to share the air."""
SIDE_PER_ROBOT_M = 1.5
COLUMNS = (
    "Robots",
    "Teams misled",
    "Longest (s)",
    "Largest wrong error (m)",
    "Located (%)",
    "Coverage (%)",
    "Median RMSE (m)",
)


def draw_large_team(team_number: int) -> Team:
    """Return the population's team with this number, but with more robots and enough room for them."""
    team = draw_team(team_number)
    robots = SIZES[team_number % len(SIZES)]
    area = max(team.scenario.area, SIDE_PER_ROBOT_M * robots)
    steps = round(DURATION_S / PERIOD_S)
    return replace(team, scenario=replace(team.scenario, robots=robots, area=area, period=PERIOD_S, steps=steps))


def measure(options: Options) -> str:
    """Return the table by team size, from unknown initial poses."""
    numbers = options.seed_range(TEAMS)
    by_size: dict[int, dict[int, Outcome]] = {}
    for team_number in numbers:
        team = draw_large_team(team_number)
        log = replace(team, scenario=options.scenario(team.scenario, team_number)).simulate()
        outcome = judge(run(log, "unknown", period=1.0).between_robots())
        by_size.setdefault(team.scenario.robots, {})[team_number] = outcome
    rows = [[str(size), *_cells(by_size[size])] for size in sorted(by_size)]
    return f"{table(COLUMNS, rows)}\n\nTeams {numbers[0]} to {numbers[-1]}."


def _cells(outcomes: dict[int, Outcome]) -> list[str]:
    summary = summarize(outcomes)
    return [
        f"{len(summary.misled)} of {len(outcomes)}",
        number(summary.longest_misled_s, 0),
        number(summary.largest_wrong_m, 0),
        number(100 * summary.located, 0),
        number(100 * summary.coverage, 0),
        number(summary.median_rmse_m),
    ]

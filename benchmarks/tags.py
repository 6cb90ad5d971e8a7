"""People who wear a tag: among several robots, and followed by one robot with three antennas."""

from dataclasses import replace

import numpy as np

from benchmarks import tag_population
from benchmarks.options import Options
from benchmarks.scoring import SCORE_COLUMNS, run, score
from benchmarks.tables import describe_seeds, number, table
from dgorl import Scenario, simulate

SEEDS, FIRST_SCORED_S = 3, 10.0
TEAM = Scenario(
    robots=5,
    people=1,
    route="warehouse",
    area=16.0,
    parked=3.0,
    gyro=True,
    gyro_rate=10.0,
    period=0.1,
    steps=900,
    sensors=("range",),
    range_sigma=0.04,
    range_slow_sigma=0.03,
    range_bias=0.03,
)
TEAMS = {
    "5 robots, no person": replace(TEAM, people=0),
    "5 robots, 1 person": TEAM,
    "5 robots, 10 people": replace(TEAM, people=10),
    "2 robots, 1 person": replace(TEAM, robots=2),
    **{
        f"1 robot, 3 antennas on a circle of {diameter:g} m": replace(
            TEAM, robots=1, antennas=3, antenna_spacing=diameter
        )
        for diameter in (0.3, 0.6, 1.2)
    },
}


def measure(options: Options) -> str:
    """Return the scores of the tags, the error of their direction, what they cost, and how many mislead."""
    seeds, rows = options.seed_range(SEEDS), []
    for title, team in TEAMS.items():
        runs = [run(simulate(options.scenario(team, seed)), "known", egos=["r1"]) for seed in seeds]
        pairs = [pair for records in runs for pair in records.between_robots()]
        tags, robots = ([pair for pair in pairs if (pair.peer in team.tags) == is_tag] for is_tag in (True, False))
        angles = [
            abs(np.angle(complex(*seen[:2]) / complex(*true[:2])))
            for pair in tags
            for seen, true in zip(pair.pose, pair.truth, strict=True)
            if np.isfinite(seen).all()
        ]
        direction = number(np.degrees(np.median(angles)) if angles else None, 1)
        update = number(1e3 * np.mean([records.tick_s["r1"].mean() for records in runs]), 1)
        of_robots = number(score(robots, FIRST_SCORED_S).rmse_m)
        rows.append([title, *score(tags, FIRST_SCORED_S).cells()[:4], direction, of_robots, update])
    header = ("Team", *SCORE_COLUMNS[:4], "Direction (°)", "RMSE of robots (m)", "Update (ms)")
    return f"{table(header, rows)}\n\n{describe_seeds(seeds)}\n\n{tag_population.measure(options)}"

"""What a site map gains among racks, and what it costs an agent.

``python -m benchmarks.site_maps`` measures only that cost, and ``--seeds`` and ``--seconds`` shorten the run. To
compare another release, run it in this checkout with an interpreter that has that release installed.
"""

import argparse
from collections.abc import Iterator
from dataclasses import replace
from math import inf

from benchmarks.live import GOOD_LINK, run_agent
from benchmarks.options import Options
from benchmarks.scoring import SCORE_COLUMNS, run, score
from benchmarks.tables import describe_seeds, number, table
from benchmarks.teams import REAL_RADIOS
from dgorl import Scenario, simulate
from dgorl.simulation.racks import map_racks

SEEDS = 3
RACKS = replace(
    REAL_RADIOS,
    route="shift",
    spacing=5.0,
    speed=1.0,
    racks=1.0,
    rack_excess=0.24,
    rack_spread=0.4,
    gyro=True,
    gyro_rate=10.0,
)
LARGE_TEAM = replace(RACKS, robots=20, area=40.0, period=0.5, steps=240)
LARGE_SITE = replace(RACKS, robots=5, area=100.0, period=0.1, steps=1200, fixes=("docks",))
"""Its map has 2,000 by 2,000 cells."""
LOAD_CASES = {"All are tracked": LARGE_SITE, "Four are searched": replace(LARGE_SITE, fixes=("map",))}
"""In the second case, the measured robot has the only lidar, and nobody has a dock."""


def measure(options: Options) -> str:
    """Return the tables of a large team's accuracy and of an agent's load, each without and with the map."""
    seeds = options.reserved_seeds(SEEDS)
    return f"{compare_accuracy(options, seeds)}\n\n{compare_load(options, seeds)}\n\n{describe_seeds(seeds)}"


def compare_accuracy(options: Options, seeds: range) -> str:
    pairs = {"Without a map": [], "With the map": []}
    for seed in seeds:
        scenario = options.scenario(LARGE_TEAM, seed)
        log = simulate(scenario)
        for own, site_map in zip(pairs.values(), (None, map_racks(scenario)), strict=True):
            own += run(log, "known", period=2.0, site_map=site_map).between_robots()
    return table(("20 robots", *SCORE_COLUMNS), [[name, *score(own).cells()] for name, own in pairs.items()])


def compare_load(options: Options, seeds: range) -> str:
    """Return the table of an agent's load while all robots are tracked, and while four are searched for."""
    rows = [[case, *row] for case, site in LOAD_CASES.items() for row in _measure_load(site, options, seeds)]
    return table(("An agent of five", "Site map", "CPU (%)", "Peak memory (MB)"), rows)


def _measure_load(site: Scenario, options: Options, seeds: range) -> Iterator[list[str]]:
    runs = {"no": [], "yes": []}
    seconds = 0.0
    for seed in seeds:
        scenario = options.scenario(site, seed)
        log = simulate(scenario)
        seconds += scenario.duration
        for own, site_map in zip(runs.values(), (None, map_racks(scenario)), strict=True):
            own.append(run_agent(log, log.settings({"site_map": site_map}), GOOD_LINK, polls_per_second=8))
    for name, own in runs.items():
        load = 100 * sum(each.cpu_s for each in own) / seconds
        peak_mb = max(each.peaks_mb[-1] for each in own)
        yield [name, number(load, 1), number(peak_mb, 1)]


def main() -> None:
    """Print the table of the agent's load alone."""
    parser = argparse.ArgumentParser(prog="python -m benchmarks.site_maps", description=compare_load.__doc__)
    parser.add_argument("--seeds", type=int, default=SEEDS, help="The number of teams in each case.")
    parser.add_argument("--seconds", type=float, default=inf, help="Shorten each drive to this time.")
    given = parser.parse_args()
    if given.seeds < 1 or not given.seconds >= 1.0:
        parser.error("--seeds and --seconds must be at least 1")
    options = Options(seeds=given.seeds, seconds=given.seconds)
    seeds = options.reserved_seeds(SEEDS)
    print(f"{compare_load(options, seeds)}\n\n{describe_seeds(seeds)}")


if __name__ == "__main__":
    main()

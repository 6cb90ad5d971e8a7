"""What a site map gains on a floor, if it is right, incomplete, or irrelevant to the radios."""

from collections import defaultdict
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from copy import copy
from dataclasses import replace
from pathlib import Path
from tempfile import TemporaryDirectory

import numpy as np

from benchmarks.options import Options
from benchmarks.scoring import run, score, squared_errors
from benchmarks.tables import INTERVALS, describe_seeds, number, table, with_interval
from dgorl import Log, Scenario
from dgorl.cli.floor_options import FLOOR_TEAM
from dgorl.occupancy.files import MAP_FILE, write_map
from dgorl.occupancy.grid import FREE, OccupancyMap
from dgorl.research.comparison.experiment.statistics import ratio
from dgorl.simulation.racks import map_racks
from dgorl.simulation.recording import record_motion
from dgorl.simulation.world import move
from dgorl.tools.evaluation.metrics import is_wrong
from dgorl.tools.evaluation.records import PairRecord
from dgorl.tools.evaluation.world_scores import record_world_poses

TEAMS = 6
TEAM = replace(FLOOR_TEAM, robots=4, steps=960, fixes=("map",))
WAREHOUSE = Scenario(route="shift", area=40.0, spacing=4.0, racks=1.0)
GOAL_TOLERANCE_M = 0.25
GAP_M = 3.0
MISSING_SHARE = 1 / 3
"""The incomplete map lacks all obstacles in this share of its squares, whose side is ``GAP_M``."""
COLUMNS = ("RMSE (m)", "Within 0.25 m (%)", "Coverage (%)", "Misled (s/h)")

WorldPoses = Sequence[PairRecord]
"""Those of a team's robots without a lidar."""


def measure(options: Options) -> str:
    """Return the table, in which each cell compares the same teams without and with the map."""
    seeds = options.reserved_seeds(TEAMS)
    results: dict[str, list[tuple[WorldPoses, WorldPoses]]] = defaultdict(list)
    with draw_teams(options, seeds) as scenarios:
        for scenario in scenarios:
            for case, without_map, with_map in _run_cases(scenario):
                results[case].append((without_map, with_map))
    rows = []
    for case, pairs in results.items():
        before, after = (_summarize(teams) for teams in zip(*pairs, strict=True))
        rows.append([case, *(f"{a} → {b}" for a, b in zip(before, after, strict=True))])
    return f"{table(('Case', *COLUMNS), rows)}\n\n{describe_seeds(seeds)} {INTERVALS}"


@contextmanager
def draw_teams(options: Options, seeds: range) -> Iterator[list[Scenario]]:
    """Provide a team for each seed, on three floors in turn. The warehouse's map file is deleted on exit."""
    with TemporaryDirectory() as folder:
        write_map(map_racks(WAREHOUSE), Path(folder))
        sites = [TEAM, replace(TEAM, walls="heavy"), replace(TEAM, floor=str(Path(folder, MAP_FILE)))]
        yield [options.scenario(sites[seed % len(sites)], seed) for seed in seeds]


def _run_cases(scenario: Scenario) -> Iterator[tuple[str, WorldPoses, WorldPoses]]:
    team = move(scenario)
    assert team.floor is not None
    site_map = team.floor.site_map
    log = record_motion(scenario, team)
    without_map = _localize(log, "known", None)
    yield "Known initial poses", without_map, _localize(log, "known", site_map)
    incomplete = _erase_obstacles(site_map, scenario.generator("missing obstacles"))
    yield (
        "Known poses, with a third of the obstacles missing on the map",
        without_map,
        _localize(log, "known", incomplete),
    )
    open_floor = copy(team.floor)
    open_floor.walls = None
    clear = record_motion(scenario, replace(team, floor=open_floor))
    case = "Known poses, with the radios above all obstacles"
    yield case, _localize(clear, "known", None), _localize(clear, "known", site_map)
    yield "Unknown initial poses", _localize(log, "unknown", None), _localize(log, "unknown", site_map)


def _localize(log: Log, initial: str, site_map: OccupancyMap | None) -> WorldPoses:
    egos = log.robots[1:]
    records = run(log, initial, egos=egos, site_map=site_map, period=1.0)
    return [record_world_poses(records, ego) for ego in egos]


def _erase_obstacles(site_map: OccupancyMap, random: np.random.Generator) -> OccupancyMap:
    rows, columns = (np.arange(count) // round(GAP_M / site_map.resolution) for count in site_map.shape)
    is_missing = random.uniform(size=(rows[-1] + 1, columns[-1] + 1)) < MISSING_SHARE
    cells = site_map.cells()
    cells[is_missing[np.ix_(rows, columns)]] = FREE
    return OccupancyMap.from_cells(cells, site_map.resolution, site_map.origin)


def _summarize(teams: Sequence[WorldPoses]) -> list[str]:
    """Return the cells of ``COLUMNS``. The RMSE is a geometric mean over the teams that have any world pose."""
    robots = [record for team in teams for record in team]
    rmses = [rmse for team in teams if np.isfinite(rmse := score(team).rmse_m)]
    is_good = np.concatenate([each.located & (squared_errors(each) < GOAL_TOLERANCE_M**2) for each in robots])
    is_misled = [np.any([is_wrong(each) for each in team], axis=0) for team in teams]
    return [
        number(np.exp(np.mean(np.log(rmses))) if rmses else None),
        number(100 * is_good.mean(), 0),
        number(100 * score(robots).coverage, 0),
        with_interval([(3600 * each.sum(), len(each)) for each in is_misled], ratio, 0),
    ]

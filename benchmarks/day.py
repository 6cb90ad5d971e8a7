"""One team that works for a whole day, to show whether integrity, CPU time or memory age."""

import pickle
import sys
import time
from concurrent.futures import ProcessPoolExecutor
from dataclasses import replace
from itertools import groupby
from math import ceil
from multiprocessing import get_context
from pathlib import Path
from tempfile import TemporaryDirectory

from benchmarks.options import Options
from benchmarks.shifts import PERIOD_S, TEAM
from benchmarks.site_scores import COLUMNS, SiteScores, Truth
from benchmarks.tables import describe_seeds, number, table
from dgorl import Configuration, Localizer, Scenario, Team, simulate
from dgorl.measurements import known_at
from dgorl.runtime.resources import peak_rss_mb

DAY_S = 86_400.0
PARTS = 6
BREAKS = 24
BREAK_SHARE = 0.1
SITE = replace(TEAM, robots=3, area=90.0, speed=1.0, comm_range=30.0, fixes=("docks",))


def measure(options: Options) -> str:
    """Return one row for each part of the day. A process of its own reads the log piece by piece, as a robot would."""
    seconds = min(DAY_S, options.seconds)
    breaks = ceil(BREAKS * seconds / DAY_S)
    scenario = replace(
        SITE,
        seed=options.reserved_seeds(1)[0],
        steps=round(seconds / SITE.period),
        breaks=breaks,
        break_time=BREAK_SHARE * seconds / breaks,
        switched_off=2,
    )
    with TemporaryDirectory() as folder, ProcessPoolExecutor(1, get_context("spawn")) as pool:
        path = Path(folder, "updates")
        configuration = _write_updates(scenario, path)
        rows = pool.submit(_localize, path, configuration, scenario).result()
    header = "Up to hour", *COLUMNS, "CPU (% of a core)", "Peak memory (MB)"
    return f"{table(header, rows)}\n\n{describe_seeds(range(scenario.seed, scenario.seed + 1))}"


def _write_updates(scenario: Scenario, path: Path) -> Configuration:
    """Write the time, the new measurements and the true poses of each update, and return the log's settings."""
    log = simulate(scenario)
    truth = Truth(scenario, log.truth)
    with path.open("wb") as file:
        for now, measurements in groupby(log.measurements, lambda m: PERIOD_S * ceil(known_at(m) / PERIOD_S)):
            pickle.dump((now, list(measurements), truth.at(min(now, scenario.duration))), file)
    return log.settings()


def _localize(path: Path, configuration: Configuration, scenario: Scenario) -> list[list[str]]:
    team = Team(configuration)
    localizers = [Localizer(name, team=team) for name in scenario.names]
    part_s = scenario.duration / PARTS
    rows = []
    now = 0.0
    with path.open("rb") as file:
        for part in range(1, PARTS + 1):
            scores = SiteScores()
            cpu_s = 0.0
            while now < part * part_s and file.peek(1):
                now, measurements, truth = pickle.load(file)
                began = time.process_time()
                for measurement in measurements:
                    team.add(measurement)
                estimates = {each.robot: each.update(now) for each in localizers}
                cpu_s += time.process_time() - began
                scores.add(estimates, truth)
            rows.append([f"{now / 3600:.3g}", *scores.cells(), number(100 * cpu_s / part_s), number(peak_rss_mb(), 0)])
            print(*rows[-1], file=sys.stderr, flush=True)
    return rows

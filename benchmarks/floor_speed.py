"""What it costs to try a team on a large floor, and to plan its anchors."""

import io
import time
from collections.abc import Callable
from concurrent.futures import ProcessPoolExecutor
from contextlib import redirect_stderr, redirect_stdout
from dataclasses import replace
from functools import partial
from multiprocessing import get_context
from pathlib import Path
from tempfile import TemporaryDirectory

from benchmarks.options import Options
from benchmarks.tables import describe_seeds, number, table
from dgorl import Scenario
from dgorl.cli.commands import demo
from dgorl.cli.floor_options import FLOOR_TEAM, FloorOptions
from dgorl.occupancy.files import MAP_FILE, write_map
from dgorl.runtime.resources import peak_rss_mb
from dgorl.simulation.floors.floor import NAV2_PADDING_M, Floor
from dgorl.simulation.racks import map_racks

SITE = Scenario(route="warehouse", area=100.0, spacing=5.0, racks=0.7)
"""Its map has 2,000 by 2,000 cells, most of which are free."""


def measure(options: Options) -> str:
    """Return the table of the CPU times and the memory."""
    seeds = options.reserved_seeds(1)[:1]
    with TemporaryDirectory() as folder:
        write_map(map_racks(SITE), Path(folder))
        floor = Path(folder, MAP_FILE)
        building = FloorOptions(floor=floor, minutes=min(FloorOptions.minutes, options.seconds / 60))
        lidar = demo.Options(out=Path(folder, "out"), seed=seeds[0], building=building)
        tasks = {
            "The demo with one lidar": partial(demo.main, lidar),
            "The demo with eight anchors": partial(demo.main, replace(lidar, building=replace(building, anchors=8))),
            "Planning 16 anchors": partial(_plan, replace(FLOOR_TEAM, floor=str(floor), anchors=16, steps=1)),
        }
        rows = [[name, *_in_new_process(task)] for name, task in tasks.items()]
    return f"{table(('Task', 'CPU time (s)', 'Peak memory (MB)'), rows)}\n\n{describe_seeds(seeds)}"


def _plan(scenario: Scenario) -> None:
    Floor(scenario, NAV2_PADDING_M)


def _in_new_process(task: Callable[[], None]) -> tuple[str, str]:
    with ProcessPoolExecutor(1, get_context("spawn")) as pool:
        return pool.submit(_measure_costs, task).result()


def _measure_costs(task: Callable[[], None]) -> tuple[str, str]:
    began = time.process_time()
    with redirect_stdout(io.StringIO()), redirect_stderr(io.StringIO()):
        task()
    return number(time.process_time() - began, 0), number(peak_rss_mb(), 0)

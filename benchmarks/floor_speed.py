"""What it costs to simulate a team on a large floor, compared with localizing it."""

from __future__ import annotations

import time
from concurrent.futures import ProcessPoolExecutor
from dataclasses import replace
from multiprocessing import get_context
from pathlib import Path
from tempfile import TemporaryDirectory

import numpy as np

from benchmarks.options import Options
from benchmarks.scoring import run
from benchmarks.tables import describe_seeds, number, table
from dgorl import Scenario, simulate
from dgorl.cli.floor_options import FLOOR_TEAM
from dgorl.occupancy.files import MAP_FILE, write_map
from dgorl.runtime.resources import peak_rss_mb
from dgorl.simulation.racks import map_racks

SITE = Scenario(route="warehouse", area=100.0, spacing=5.0, racks=0.7)
"""Its map has 2,000 by 2,000 cells, most of which are free."""
SETUPS = {"One lidar": FLOOR_TEAM, "Eight anchors": replace(FLOOR_TEAM, anchors=8, fixes=("docks",))}


def measure(options: Options) -> str:
    """Return the table of the mean CPU times and the largest memory."""
    seeds = options.reserved_seeds(1)
    rows = []
    with TemporaryDirectory() as folder:
        write_map(map_racks(SITE), Path(folder))
        for name, setup in SETUPS.items():
            scenario = replace(setup, floor=str(Path(folder, MAP_FILE)))
            costs = np.array([_in_new_process(options.scenario(scenario, seed)) for seed in seeds], float)
            simulation_s, replay_s, _ = costs.mean(axis=0)
            rows.append([name, number(simulation_s, 1), number(replay_s, 1), number(costs[:, 2].max(), 0)])
    header = ("Five robots", "Simulation (s)", "Replay (s)", "Peak memory of the simulation (MB)")
    return f"{table(header, rows)}\n\n{describe_seeds(seeds)}"


def _in_new_process(scenario: Scenario) -> tuple[float, float, float | None]:
    with ProcessPoolExecutor(1, get_context("spawn")) as pool:
        return pool.submit(_measure_costs, scenario).result()


def _measure_costs(scenario: Scenario) -> tuple[float, float, float | None]:
    began = time.process_time()
    log = simulate(scenario)
    simulated = time.process_time()
    peak_mb = peak_rss_mb()
    run(log, "unknown")
    return simulated - began, time.process_time() - simulated, peak_mb

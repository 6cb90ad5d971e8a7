"""Smoothing beside the live estimate, on recordings and simulated teams, and its cost on long logs."""

import json
import subprocess
import sys
from collections.abc import Iterator, Sequence
from dataclasses import replace
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any

import dgorl
from benchmarks import recordings, teams
from benchmarks.options import Options
from benchmarks.scoring import SCORE_COLUMNS, score
from benchmarks.tables import describe_seeds, table
from dgorl import Log, Scenario, simulate
from dgorl.logs.writer import write_folder
from dgorl.tools.evaluation.records import PairRecord, collect

SEEDS = 5
TEAMS = tuple(row for row in teams.ROWS if row[0] in ("Warehouse", "Warehouse with racks"))
LONG = Scenario(robots=5, area=15.0, speed=0.15, sensors=("range",), range_bias=0.07)
DURATIONS_S = (900.0, 3600.0)


def measure(options: Options) -> str:
    """Return the table of accuracy, followed by the time and memory that smoothing takes."""
    seeds = options.seed_range(SEEDS)
    rows = [*_recording_rows(options)]
    for title, sensors, initial, scenario in TEAMS:
        logs = [simulate(options.scenario(scenario, seed)) for seed in seeds]
        rows.append([f"Simulated: {title.lower()}", sensors, initial, *_cells(logs, initial)])
    header = ("Log", "Sensors", "Initial poses", *SCORE_COLUMNS)
    return f"{table(header, rows)}\n\nSimulated teams: {describe_seeds(seeds)}\n\n{_describe_cost(options)}"


def _recording_rows(options: Options) -> Iterator[list[str]]:
    for row in recordings.RECORDINGS:
        is_present = options.data is not None and (options.data / row.path).exists()
        if is_present and row.initial == "unknown":
            cells = _cells([recordings.load(row, options)], row.initial, row.egos, row.peers)
            yield [row.title, row.sensors, row.initial, *cells]


def _cells(
    logs: Sequence[Log], initial: str, egos: Sequence[str] | None = None, peers: Sequence[str] | None = None
) -> list[str]:
    smoothed: list[PairRecord] = []
    for log in logs:
        result = dgorl.smooth(log, initial="known" if initial == "known" else "unknown", egos=egos)
        smoothed += (pair for pair in collect(result, log.truth).between_robots() if pair.peer in (peers or log.robots))
    return [*score(smoothed).cells()]


def _describe_cost(options: Options) -> str:
    """Run the command in new processes, because a process remembers only its largest use of memory."""
    rows = []
    for duration_s in DURATIONS_S:
        scenario = options.scenario(replace(LONG, steps=round(duration_s / LONG.period)), options.first_seed)
        with TemporaryDirectory() as folder:
            write_folder(simulate(scenario), Path(folder, "log"))
            summary = _run(Path(folder))
        whole, own = summary["process"], summary["smoothed"]["cpu_s"]
        values = scenario.steps * scenario.period, whole["cpu_s"], own, whole["peak_rss_mb"]
        rows.append([f"{value:,.0f}" for value in values])
    header = ("Length of the log (s)", "Total CPU time (s)", "CPU time of smoothing (s)", "Peak memory (MB)")
    subject = f"This is the cost of `dgorl run --smooth --ego r1` with {LONG.robots} simulated robots:"
    return f"{subject}\n\n{table(header, rows)}"


def _run(folder: Path) -> Any:
    command = [sys.executable, "-m", "dgorl", "run", "log", "--smooth", "--ego", "r1", "--no-report", "--json"]
    return json.loads(subprocess.run(command, cwd=folder, capture_output=True, check=True).stdout)

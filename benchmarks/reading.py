"""The time and memory that reading a log folder and ``dgorl run`` take on MRCLAM 6.

For the log folder, the recording is rewritten as CSV tables and repeated in time.
"""

from __future__ import annotations

import json
import os
import subprocess
import sys
from collections.abc import Sequence
from math import inf
from pathlib import Path
from statistics import median
from tempfile import TemporaryDirectory

from benchmarks.scoring import Options, number, table
from dgorl.comparison.experiment.workers import single_threaded

REPETITIONS = (1, 3)
PERIOD_S = 1000
"""The time between two repetitions, which is longer than one MRCLAM 6 recording."""
TRIALS = 3

_READ = """
import gc, sys, time
from pathlib import Path
from dgorl.cli.reading import read
try:
    from dgorl.runtime.resources import peak_rss_mb
except ImportError:  # The other version is 0.3.0 or older.
    from dgorl.resources import peak_rss_mb
started = time.process_time()
measurements = tuple(read(Path(sys.argv[1])).measurements)
gc.collect(0)
print(time.process_time() - started, peak_rss_mb() or "nan")
"""
"""Times reading until every measurement is an object and no garbage collection is pending. Imports are not timed."""


def rows_of(path: Path) -> list[list[str]]:
    """Return the rows of an MRCLAM file as text."""
    return [line.split() for line in path.read_text().splitlines() if line.strip() and not line.startswith("#")]


def write_tables(source: Path, folder: Path, repetitions: int) -> int:
    """Write the repeated recording as a log folder, and return its number of rows."""
    robots = {barcode: f"r{subject}" for subject, barcode in rows_of(source / "Barcodes.dat") if int(subject) <= 5}
    tables: dict[tuple[str, str], list[tuple[float, str]]] = {}
    for robot in robots.values():
        odometry, sightings, truth = (
            rows_of(source / f"Robot{robot[1:]}_{name}.dat") for name in ("Odometry", "Measurement", "Groundtruth")
        )
        peers = [(t, f"{robots[code]},{distance}") for t, code, distance, _ in sightings if code in robots]
        for key, rows in (
            (("odometry", "t,robot,v,omega"), odometry),
            (("ranges", "t,from,to,range"), peers),
            (("groundtruth", "t,robot,x,y,theta"), truth),
        ):
            tables.setdefault(key, []).extend((float(t), ",".join([robot, *rest])) for t, *rest in rows)
    for (name, header), lines in tables.items():
        lines.sort()
        with (folder / f"{name}.csv").open("w") as file:
            file.write(f"{header}\n")
            file.writelines(f"{t + k * PERIOD_S:.3f},{rest}\n" for k in range(repetitions) for t, rest in lines)
    return repetitions * sum(map(len, tables.values()))


def measure(options: Options) -> str:
    """Return the table of median CPU times and memory. Each trial is a fresh process, and the versions take turns."""
    assert options.data is not None
    source, is_whole = (options.data / "mrclam6").absolute(), options.seconds == inf
    pythons = [sys.executable, *([str(options.peer.absolute())] if options.peer else [])]
    rows = []
    for repetitions in REPETITIONS if is_whole else REPETITIONS[:1]:
        with TemporaryDirectory() as folder:
            count = write_tables(source, Path(folder), repetitions)
            trials = [[_read(python, folder) for python in pythons] for _ in range(TRIALS if is_whole else 1)]
        rows.append([f"Read a log folder of {count:,} rows", *_cells(trials)])
    if is_whole:
        trials = [[_run(python, source) for python in pythons] for _ in range(TRIALS)]
        rows.append(["`dgorl run --no-report`, whole process", *_cells(trials)])
    header = ["Task", "CPU time (s)", "Peak memory (MB)"]
    if options.peer:
        peer = _output(pythons[1], "-m", "dgorl", "--version").split()[-1]
        header += [f"CPU time of {peer} (s)", f"Peak memory of {peer} (MB)", "Speedup"]
    return table(header, rows)


def _cells(trials: Sequence[Sequence[tuple[float, float]]]) -> list[str]:
    """Return the median time and memory of each version, and the ratio of the times if there are two versions."""
    medians = [[median(values) for values in zip(*own, strict=True)] for own in zip(*trials, strict=True)]
    cells = [cell for seconds, megabytes in medians for cell in (number(seconds, 2), number(megabytes, 0))]
    return cells + [number(seconds / medians[0][0], 1) for seconds, _ in medians[1:]]


def _read(python: str, folder: str) -> tuple[float, float]:
    """Read a log, and return the CPU time in seconds and the peak memory of the process in MB."""
    seconds, megabytes = map(float, _output(python, "-c", _READ, folder).split())
    return seconds, megabytes


def _run(python: str, log: Path) -> tuple[float, float]:
    """Return the CPU time in seconds of ``dgorl run``, from its start to its exit, and its peak memory in MB."""
    before = os.times()
    summary = json.loads(_output(python, "-m", "dgorl", "run", str(log), "--no-report", "--json"))
    after = os.times()
    seconds = after.children_user + after.children_system - before.children_user - before.children_system
    return seconds, float(summary["process"]["peak_rss_mb"] or "nan")


def _output(python: str, *arguments: str) -> str:
    with TemporaryDirectory() as folder, single_threaded():
        return subprocess.run([python, *arguments], cwd=folder, capture_output=True, text=True, check=True).stdout

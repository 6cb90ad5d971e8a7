"""The time and memory that reading a log folder takes. MRCLAM 6 is rewritten as CSV tables and repeated in time."""

from __future__ import annotations

import time
from math import inf
from pathlib import Path
from tempfile import TemporaryDirectory

from benchmarks.scoring import Options, number, table
from dgorl.evaluation.experiment.workers import on_processes
from dgorl.logs import formats
from dgorl.resources import peak_rss_mb

REPETITIONS = (1, 3)
PERIOD_S = 1000
"""The time between two repetitions, which is longer than one MRCLAM 6 recording."""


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
    """Return the table of the CPU time and memory for reading a log. Each size is read in a fresh process."""
    assert options.data is not None
    rows = []
    for repetitions in REPETITIONS if options.seconds == inf else REPETITIONS[:1]:
        with TemporaryDirectory() as folder:
            count = write_tables(options.data / "mrclam6", Path(folder), repetitions)
            ((_, (seconds, megabytes)),) = on_processes(_read, [Path(folder)], workers=1)
        rows.append([str(repetitions), f"{count:,}", number(seconds, 1), number(megabytes, 0)])
    return table(("Repetitions", "Rows", "CPU time (s)", "Peak memory (MB)"), rows)


def _read(folder: Path) -> tuple[float, float | None]:
    """Read a log, and return the CPU time in seconds and the peak memory of the process in MB."""
    started = time.process_time()
    formats.read(folder)
    return time.process_time() - started, peak_rss_mb()

"""Errors of moving UWB radios: the measured range minus the true distance, with its bias and outliers.

A converter yields the name of each link, and its rows of time and error in seconds and meters. Its time shift aligns
the ranges with the ground truth.
"""

from collections.abc import Callable, Iterator, Mapping
from functools import partial
from pathlib import Path

import numpy as np

from benchmarks.data import sources
from benchmarks.data.formats import UPF_RUNS, read_columns, read_labyrinth, read_upf
from benchmarks.data.sources import Read
from benchmarks.data.tracks import interpolate, is_covered
from dgorl.se2 import Array

Links = Iterator[tuple[str, Array]]


def convert_hanyang(sight: str, read: Read) -> Links:
    """Convert the outdoor runs labeled ``LOS`` or ``NLOS``. The anchors are close together, so two are enough."""
    for case, route in enumerate("AABB", start=1):
        folder = f"Dynamic_measurements/{sight}/Trajectory_{route}/Case_{case}"
        tag = read_columns(read(sources.HANYANG, f"{folder}/trajectory.csv"), "timestamp", *"xyz")
        tag[:, 0] *= 1e-9
        tag[:, 3] += 1.0  # The tag starts 1 m above the ground.
        for anchor in (5, 12):
            columns = (f"field.{name}" for name in ("stamp", "distanceFromTag", *"xyz"))
            rows = read_columns(read(sources.HANYANG, f"{folder}/A{anchor}.csv"), *columns)
            yield f"{case}_{anchor}", _subtract_distance(1e-9 * rows[:, 0] - 0.175, rows[:, 1], tag, rows[:, 2:])


def convert_labyrinth(read: Read) -> Links:
    """Convert the ranges from a robot in a maze to four anchors."""
    ranges, robot = read_labyrinth(read, "range2"), read_labyrinth(read, "gt2")
    for anchor in np.unique(ranges[:, 5]):
        rows = ranges[ranges[:, 5] == anchor]
        yield f"1_{anchor:.0f}", _subtract_distance(rows[:, 0] - 0.08, rows[:, 1], robot, rows[:, 3:5])


def convert_tiers(read: Read) -> Links:
    """Convert the ranges between four ground robots."""
    file = read(sources.TIERS, "script/format_data/20221011_processed.csv")
    rows = read_columns(file, "timestamp", "error", "node1", "node2")
    fraction, seconds = np.modf(rows[:, 0])
    rows[:, 0] = seconds + 10 * fraction  # The published fractions of a second are ten times too small.
    for pair in np.unique(rows[:, 2:].astype(int), axis=0):
        yield f"1_{pair[0]}-{pair[1]}", rows[(rows[:, 2:] == pair).all(axis=1), :2]


def convert_upf(read: Read) -> Links:
    """Convert the ranges between two ground robots, which their authors interpolated to 10 Hz."""
    for run in UPF_RUNS:
        experiment = read_upf(read, run)
        frames = (experiment[robot].vicon_frame for robot in ("tb2", "tb3"))
        robot, peer = (np.column_stack([frame.sampled_t, frame.sampled_p]) for frame in frames)
        t, ranges = np.array(experiment["uwb"].sampled_t) + 0.15, np.array(experiment["uwb"].sampled_d)
        yield f"{run}_2-3", _subtract_distance(t, ranges, robot, interpolate(peer, t))


RADIOS: Mapping[str, Callable[[Read], Links]] = {
    "hanyang_los": partial(convert_hanyang, "LOS"),
    "hanyang_nlos": partial(convert_hanyang, "NLOS"),
    "labyrinth": convert_labyrinth,
    "tiers": convert_tiers,
    "upf": convert_upf,
}


def write_links(folder: Path, links: Links) -> None:
    """Write one table for each link into an existing folder."""
    for name, rows in links:
        np.savetxt(folder / f"{name}.csv", rows - (rows[0, 0], 0), fmt="%.3f,%.3f", header="t,error", comments="")


def _subtract_distance(t: Array, ranges: Array, path: Array, others: Array) -> Array:
    """Return the errors of the ranges from a ``path`` (rows of time and position) to the positions ``others``."""
    errors = ranges - np.linalg.norm(interpolate(path, t) - others, axis=1)
    return np.column_stack([t, errors])[is_covered(path[:, 0], t, gap_s=0.5) & (ranges > 0)]

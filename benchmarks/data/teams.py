"""Recordings of whole teams, whose robots drove together. The converters correct only the ground truth."""

from collections.abc import Callable, Mapping
from dataclasses import replace
from pathlib import Path
from tempfile import TemporaryDirectory

import numpy as np
from scipy.ndimage import median_filter

import dgorl
from benchmarks.data import sources
from benchmarks.data.converters import read_upf_tracks
from benchmarks.data.formats import UPF_RUNS, read_upf
from benchmarks.data.sources import Read
from dgorl import se2
from dgorl.logs.writer import write_folder
from dgorl.se2 import Array

JUMP_RAD = 0.1
JUMP_SAMPLES = 81
"""A true heading has jumped if it is ``JUMP_RAD`` from the median of this many samples, which span 4 s in TIERS."""
TRAVEL_SAMPLES = 10
TRAVEL_M = 0.05
"""A robot shows its direction of travel if it advances this far within ``TRAVEL_SAMPLES``."""


def convert_tiers(read: Read, folder: Path) -> None:
    """Write the log of TIERS's four moving robots. The fifth is parked, and is a beacon at an unknown position."""
    with TemporaryDirectory() as temporary:
        file = Path(temporary, "tiers.pyfg")
        file.write_bytes(read(sources.TIERS_TEAM, "examples/data/tiers.pyfg").getvalue())
        log = dgorl.open(file)
    corrected = {robot: correct_headings(log.truth[robot]) for robot in log.robots}
    write_folder(replace(log, truth={**log.truth, **corrected}, starts={}), folder / "run1")


def correct_headings(truth: Array) -> Array:
    """Return a trajectory without the jumps of its heading, and turned by one angle toward its direction of travel."""
    headings = np.unwrap(truth[:, 3])
    typical = median_filter(headings, JUMP_SAMPLES, mode="nearest")
    kept = truth[np.abs(headings - typical) < JUMP_RAD]
    steps = se2.log(se2.between(kept[:-TRAVEL_SAMPLES, 1:], kept[TRAVEL_SAMPLES:, 1:]))
    forward = steps[steps[:, 0] > TRAVEL_M]
    turn_rad = np.median(np.arctan2(forward[:, 1], forward[:, 0]))
    return np.column_stack([kept[:, :3], se2.wrap(kept[:, 3] + turn_rad)])


def convert_upf(read: Read, folder: Path) -> None:
    """Write one log for each of UPF's experiments with two moving robots and a line of sight."""
    for run in UPF_RUNS:
        experiment = read_upf(read, run)
        tracks = read_upf_tracks(experiment)
        ranges = np.column_stack([experiment["uwb"].sampled_t, experiment["uwb"].sampled_d])
        log = folder / f"run{run}"
        log.mkdir()
        (log / "team.yaml").write_text("odometry: {default: visual_inertial}\n", encoding="utf-8")
        _write_poses(log / "odometry.csv", {track.name: track.odometry for track in tracks})
        _write_poses(log / "groundtruth.csv", {track.name: track.truth for track in tracks})
        np.savetxt(log / "ranges.csv", ranges, fmt="%.6f,tb2,tb3,%.6f", header="t,from,to,range", comments="")


TEAMS: Mapping[str, Callable[[Read, Path], None]] = {"tiers": convert_tiers, "upf": convert_upf}
"""Each converter writes log folders into an existing folder."""


def _write_poses(path: Path, trajectories: Mapping[str, Array]) -> None:
    with path.open("w", encoding="utf-8") as file:
        file.write("robot,t,x,y,theta\n")
        for robot, rows in trajectories.items():
            np.savetxt(file, rows, fmt=robot + ",%.6f" * 4)

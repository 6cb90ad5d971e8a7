"""Reads a folder of the UTIAS MRCLAM data set.

The folder holds Barcodes.dat and, for each robot, RobotN_Odometry.dat, RobotN_Measurement.dat and
RobotN_Groundtruth.dat. The robots are named ``r1`` to ``rN``. Each barcode that a camera saw becomes a range and a
bearing. The data set's "range" is the depth z along the optical axis, so the distance is z / cos(bearing).
"""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Iterator, Mapping
from math import cos, pi
from pathlib import Path

import numpy as np

from dgorl.errors import LogError
from dgorl.logs.account import ReadReport
from dgorl.logs.log import Log, in_order
from dgorl.logs.odometry import odometry_of
from dgorl.logs.stamps import LogStamps, Span, check_overlap, odometry_span
from dgorl.logs.text import (
    Columns,
    Row,
    TimeOrderCheck,
    dat_rows,
    with_location,
    without_duplicates,
)
from dgorl.logs.truth import first_odometry, fixed_truth, starts_from, unique_by_time
from dgorl.measurements import Bearing, Measurement, Movement, Range
from dgorl.motion.forms import Form
from dgorl.motion.steps import Sample, Source
from dgorl.screening import invalid_value
from dgorl.se2 import Array

UNUSED_LANDMARK = "landmark"
"""The key in ``Log.skipped`` that counts observations of landmarks, which are read only on request."""

_CLOCK_STEP_S = 1.0
"""If timestamps go back by more than this many seconds in consecutive rows, the clock was set back."""

_ODOMETRY: Columns = ("t", "v", "omega")
_MEASUREMENT: Columns = ("t", "barcode", "range", "bearing")
_GROUNDTRUTH: Columns = ("t", "x", "y", "theta")
_LANDMARK: Columns = ("subject", "x", "y", "sigma_x", "sigma_y")

_LANDMARK_SETTINGS = {"ranging": {"thinning": 0.5}, "bearings": {"thinning": 0.5}}
"""Settings for landmarks. Camera errors stay correlated during an observation, so using all would be overconfident."""


def read_mrclam(path: Path, landmarks: bool = False) -> Log:
    """Read an MRCLAM folder. With ``landmarks``, these become the beacons ``L6``, ``L7`` and so on. Raises LogError."""
    numbers = sorted(
        int(match[1]) for file in path.iterdir() if (match := re.fullmatch(r"Robot(\d+)_Odometry\.dat", file.name))
    )
    if not numbers:
        raise LogError(path, None, "holds no RobotN_Odometry.dat; unpack the whole data set into one folder")
    robots = {number: f"r{number}" for number in numbers}
    subjects = _barcodes(path / "Barcodes.dat")
    odometry: list[Movement] = []
    skipped, stamps, rows = Counter[str](), LogStamps(), Counter[str]()
    for number, robot in robots.items():
        twists = list(_twists(path / f"Robot{number}_Odometry.dat", stamps, skipped))
        rows[robot] = len(twists)
        lines, samples = [row for row, _ in twists], [sample for _, sample in twists]
        odometry += (
            odometry_of(Source(robot, Form.TWISTS, True), samples, lines.__getitem__, ReadReport()) if twists else ()
        )
    beacons = {number: f"L{number}" for number in sorted(set(subjects.values()) - set(numbers)) if landmarks}
    measurements: list[Measurement] = [*odometry]
    for number in robots:
        file = path / f"Robot{number}_Measurement.dat"
        measurements += _sightings(file, number, robots | beacons, subjects, stamps, skipped)
    if not odometry:
        raise LogError(path, None, "holds no odometry; each robot needs at least two rows")
    stamps.check()
    span = odometry_span(odometry)
    files = {robot: path / f"Robot{number}_Groundtruth.dat" for number, robot in robots.items()}
    truth = {robot: _truth(file, span) for robot, file in files.items() if file.exists()}
    settings = {"beacons": dict.fromkeys(beacons.values()), **_LANDMARK_SETTINGS} if beacons else {}
    if beacons and (path / "Landmark_Groundtruth.dat").exists():
        positions = _landmark_positions(path / "Landmark_Groundtruth.dat", beacons)
        truth |= fixed_truth(positions, np.array([*span, *(step.end for step in odometry)]))
    starts = starts_from(truth, first_odometry(odometry, beacons.values()))
    return Log(path, tuple(robots.values()), in_order(measurements), truth, starts, settings, dict(skipped), dict(rows))


def _landmark_positions(path: Path, beacons: Mapping[int, str]) -> dict[str, tuple[float, float]]:
    rows = (row for row in dat_rows(path, _LANDMARK) if row.whole(0) in beacons)
    return {beacons[row.whole(0)]: (row.number(1), row.number(2)) for row in rows}


def _barcodes(path: Path) -> Mapping[int, int]:
    """Read Barcodes.dat, and return the number of the robot or landmark ("subject") that carries each barcode."""
    subjects: dict[int, int] = {}
    for row in dat_rows(path, ("subject", "barcode")):
        barcode = row.whole(1)
        if barcode in subjects:
            raise row.error(f"barcode {barcode} appears twice; give each subject its own")
        subjects[barcode] = row.whole(0)
    return subjects


def _twists(path: Path, stamps: LogStamps, skipped: Counter[str]) -> Iterator[tuple[Row, Sample]]:
    """Yield a robot's twists in the order of time. Of rows with the same timestamp, only the last is used.

    The published files have a few rows that are earlier than the row before them. These are left out and counted.
    """
    last: tuple[Row, Sample] | None = None
    was_late, late_lines = False, list[int]()
    for row in dat_rows(path, _ODOMETRY):
        stamp, v, omega = row.numbers(0, 3)
        stamps.add_row(row, stamp, "odometry", is_twist=True)
        if last is not None and stamp < last[1].stamp:
            if was_late and last[1].stamp - stamp > _CLOCK_STEP_S:
                raise row.error(f"time runs backwards: {stamp!r} after {last[1].stamp!r}; sort the rows by time")
            was_late = True
            late_lines.append(row.line)
            continue
        was_late = False
        if last is not None and stamp > last[1].stamp:
            yield last
        last = row, Sample(stamp, twist=(v, omega))
    if last is not None:
        yield last
    if late_lines:
        skipped[with_location("odometry row out of order", path, late_lines[0], len(late_lines))] += len(late_lines)


def _sightings(
    path: Path,
    observer: int,
    members: Mapping[int, str],
    subjects: Mapping[int, int],
    stamps: LogStamps,
    skipped: Counter[str],
) -> Iterator[Range | Bearing]:
    robot = members[observer]
    for row in without_duplicates(dat_rows(path, _MEASUREMENT), skipped):
        stamp, depth, bearing = row.number(0), row.number(2), row.number(3)
        stamps.add_row(row, stamp, "measurements")
        subject = subjects.get(row.whole(1))
        if subject is None:
            skipped["unknown barcode"] += 1
        elif subject == observer:
            skipped["own barcode"] += 1
        elif subject not in members:
            skipped[UNUSED_LANDMARK] += 1
        elif reason := invalid_value("range", depth):
            skipped[reason] += 1
        elif abs(bearing) >= pi / 2:
            raise row.error(f"bearing {bearing} is behind the camera; it must be within ±π/2")
        else:
            yield row.make(Range, robot, members[subject], stamp, depth / cos(bearing))
            yield row.make(Bearing, robot, members[subject], stamp, bearing)


def _truth(path: Path, span: Span) -> Array:
    forward = TimeOrderCheck()
    rows, lines = [], []
    for row in dat_rows(path, _GROUNDTRUTH):
        forward.check(row, row.number(0))
        rows.append(row.numbers(0, 4))
        lines.append(row.line)
    if not rows:
        raise LogError(path, None, "holds no ground truth; remove the file if there is none")
    check_overlap(path, lines, np.array(rows)[:, 0], span)
    return unique_by_time(rows)

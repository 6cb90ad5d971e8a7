"""Reads a folder of the UTIAS MRCLAM data set.

The folder holds Barcodes.dat and, for each robot, RobotN_Odometry.dat, RobotN_Measurement.dat and
RobotN_Groundtruth.dat. The robots are named ``r1`` to ``rN``. Each barcode that a camera saw becomes a range and a
bearing. The data set's "range" is the depth z along the optical axis, so the distance is z / cos(bearing).
"""

import re
from collections import Counter
from collections.abc import Iterator, Mapping
from math import cos, pi
from pathlib import Path

import numpy as np

from dgorl.errors import LogError
from dgorl.logs.account import ReadReport
from dgorl.logs.layouts import HELD_TWISTS
from dgorl.logs.log import Log, in_order
from dgorl.logs.odometry import steps_from_samples
from dgorl.logs.stamps import LogStamps, Span, check_overlap, odometry_span
from dgorl.logs.table import Table
from dgorl.logs.text import Columns, backwards_text, dat_numbers, dat_rows, with_location, without_duplicates
from dgorl.logs.truth import first_odometry, fixed_truth, starts_from, unique_by_time
from dgorl.measurements import Bearing, Measurement, Movement, Range
from dgorl.se2 import Array
from dgorl.sensing.screening import invalid_value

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
    odometry, ends = list[Movement](), list[Movement]()
    skipped, stamps, rows = Counter[str](), LogStamps(), Counter[str]()
    for number, robot in robots.items():
        twists = _twists(path / f"Robot{number}_Odometry.dat", stamps, skipped)
        rows[robot] = len(twists)
        steps = steps_from_samples(robot, twists, ReadReport()) if len(twists) else ()
        odometry += steps
        ends += [*steps[:1], *steps[-1:]]
    beacons = {number: f"L{number}" for number in sorted(set(subjects.values()) - set(numbers)) if landmarks}
    measurements: list[Measurement] = [*odometry]
    for number in robots:
        file = path / f"Robot{number}_Measurement.dat"
        measurements += _sightings(file, number, robots | beacons, subjects, stamps, skipped)
    if not odometry:
        raise LogError(path, None, "holds no odometry; each robot needs at least two rows")
    stamps.check()
    span = odometry_span(ends)
    files = {robot: path / f"Robot{number}_Groundtruth.dat" for number, robot in robots.items()}
    truth = {robot: _truth(file, span) for robot, file in files.items() if file.exists()}
    settings = {"beacons": dict.fromkeys(beacons.values()), **_LANDMARK_SETTINGS} if beacons else {}
    settings |= {"odometry": {"default": "commanded"}}
    if beacons and (path / "Landmark_Groundtruth.dat").exists():
        positions = _landmark_positions(path / "Landmark_Groundtruth.dat", beacons)
        truth |= fixed_truth(positions, np.array([*span, *(step.end for step in odometry)]))
    starts = starts_from(truth, first_odometry(ends, beacons.values()))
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


def _twists(path: Path, stamps: LogStamps, skipped: Counter[str]) -> Table:
    """Return a robot's twists in the order of time. Of rows with the same timestamp, only the last is used.

    The published files have a few rows that are earlier than the row before them. These are left out and counted.
    """
    lines, values = dat_numbers(path, _ODOMETRY)
    table = Table(path, HELD_TWISTS, lines, dict(zip(_ODOMETRY, values.T, strict=True)), {}, {})
    stamps.add_table(table, "odometry")
    t = table.numbers["t"]
    latest = np.maximum.accumulate(t)
    is_late = t < latest
    for index in np.flatnonzero(is_late[:-1] & (latest - t > _CLOCK_STEP_S)[1:])[:1] + 1:
        raise table.row(int(index)).error(backwards_text(t[index], latest[index]))
    if count := int(is_late.sum()):
        skipped[with_location("odometry row out of order", path, int(lines[is_late][0]), count)] += count
    table = table.take(~is_late)
    return table.take(np.diff(table.numbers["t"], append=np.inf) > 0)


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
    lines, rows = dat_numbers(path, _GROUNDTRUTH)
    if not len(rows):
        raise LogError(path, None, "holds no ground truth; remove the file if there is none")
    t = rows[:, 0]
    for index in np.flatnonzero(t[1:] < t[:-1])[:1] + 1:
        raise LogError(path, int(lines[index]), backwards_text(t[index], t[index - 1]))
    check_overlap(path, lines.tolist(), t, span)
    return unique_by_time(rows)

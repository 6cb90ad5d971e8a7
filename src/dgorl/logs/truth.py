"""Reads ground truth, which is kept apart from the measurements, and takes initial poses from it."""

from collections.abc import Collection, Iterable, Mapping, Sequence
from contextlib import suppress
from dataclasses import replace
from pathlib import Path

import numpy as np

from dgorl.errors import LogError
from dgorl.logs import layouts, px4
from dgorl.logs.account import ReadReport
from dgorl.logs.log import Log
from dgorl.logs.names import Roster, with_robot_column
from dgorl.logs.odometry_heights import with_z
from dgorl.logs.pose_tables import planar_poses
from dgorl.logs.stamps import Span, active_spans, check_overlap, odometry_span
from dgorl.logs.table import Table
from dgorl.logs.time_units import Timebase
from dgorl.measurements import LARGEST, Measurement, Movement, Start
from dgorl.se2 import Array


def read_truth(
    path: str | Path,
    robots: Collection[str],
    span: Span | None = None,
    report: ReadReport | None = None,
    *,
    needs_headings: bool = True,
) -> dict[str, Array]:
    """Read a ground truth table with the columns ``t,robot,x,y,theta``, or with quaternions.

    Args:
        path: The file.
        robots: The names that the file may contain.
        span: The period of the odometry in seconds, which each robot's ground truth must overlap.
        report: Receives what was left out or assumed.
        needs_headings: If false, ``t,robot,x,y`` is enough, and the headings are then zero.

    Returns:
        For each robot, an array of shape (T, 4) with t, x, y and theta in seconds, meters and radians, sorted by time.

    Raises:
        LogError: The file is corrupt or empty, names an unknown robot, or is on another clock.
    """
    return _read(Path(path), robots, span, ReadReport() if report is None else report, needs_headings=needs_headings)[0]


def with_truth_from(log: Log, path: Path, report: ReadReport) -> Log:
    """Return a log with the ground truth of a table, for its members and its period. Tags alone need no headings."""
    truth, heights = _read(path, log.members, odometry_span(log.measurements), report, needs_headings=bool(log.robots))
    return replace(log, truth=truth, true_heights=heights)


def _read(
    path: Path, robots: Collection[str], span: Span | None, report: ReadReport, *, needs_headings: bool
) -> tuple[dict[str, Array], dict[str, Array]]:
    wanted = layouts.POSES if needs_headings else layouts.POSES_OR_POSITIONS
    table = px4.read_poses(path, wanted, report)
    with suppress(LogError):  # Ground truth is usable without a readable z.
        table = with_z(table, path, report)
    table = with_robot_column(table, "robot", "")
    table = Roster(robots, (), report, is_open=False).resolve(table, "robot").complete(["t", "robot"], report)
    table = Timebase(report, span).convert(table)
    truth = truth_of([table], span, report)
    if not truth:
        raise LogError(path, None, "holds no ground truth; it needs at least one row with a valid pose")
    return truth, true_heights_of([table])


def true_heights_of(tables: Sequence[Table]) -> dict[str, Array]:
    """Return each robot's rows of t and z (T, 2) from tables of ground truth, as :func:`truth_of` takes them."""
    parts: dict[str, list[Array]] = {}
    for table in tables:
        for robot, own in table.groups("robot").items() if "z" in table else ():
            parts.setdefault(robot, []).append(np.column_stack([own.numbers["t"], own.numbers["z"]]))
    return _select_true_heights({robot: np.concatenate(own) for robot, own in sorted(parts.items())})


def split_truth(rows: Mapping[str, Array]) -> tuple[dict[str, Array], dict[str, Array]]:
    """Return the ground truth and the true heights of a log, from each robot's rows of t, x, y, theta and z (T, 5)."""
    planar = {robot: own[:, :4] for robot, own in rows.items()}
    return planar, _select_true_heights({robot: own[:, [0, 4]] for robot, own in rows.items()})


def _select_true_heights(rows: Mapping[str, Array]) -> dict[str, Array]:
    """Return each robot's valid rows of t and z, sorted. A z that is 0 for all robots only fills a column."""
    valid = {robot: own[np.abs(own[:, 1]) <= LARGEST] for robot, own in rows.items()}
    if not any(own[:, 1].any() for own in valid.values()):
        return {}
    return {
        robot: unique_by_time(own[np.argsort(own[:, 0], kind="stable")]) for robot, own in valid.items() if len(own)
    }


def find_true_z(log: Log, robot: str) -> Array:
    """Return the z (T,) of each row of a robot's ground truth, which is 0 if it has none."""
    stamps = log.truth[robot][:, 0]
    known = log.true_heights.get(robot)
    return np.zeros(len(stamps)) if known is None else np.interp(stamps, known[:, 0], known[:, 1])


def truth_of(tables: Sequence[Table], span: Span | None, report: ReadReport) -> dict[str, Array]:
    """Return each robot's ground truth from tables, in the form that :func:`read_truth` returns.

    The tables must have resolved robot names and timestamps in seconds.
    """
    parts: dict[str, list[Array]] = {}
    for table in tables:
        for robot, own in table.groups("robot").items():
            own = own.sorted_by("t")
            rows = np.column_stack([own.numbers["t"], planar_poses(own)])
            is_invalid = ~np.isfinite(rows).all(axis=1)
            own = own.without(is_invalid, "ground truth row without a valid pose", report)
            if len(own):
                if span is not None:
                    check_overlap(own.path, own.lines.tolist(), own.numbers["t"], span, robot)
                parts.setdefault(robot, []).append(rows[~is_invalid])
    joined = {robot: np.concatenate(own) for robot, own in sorted(parts.items())}
    return {robot: unique_by_time(rows[np.argsort(rows[:, 0], kind="stable")]) for robot, rows in joined.items()}


def unique_by_time(rows: Sequence[Sequence[float]] | Array) -> Array:
    """Return time-sorted rows as an array with strictly increasing timestamps. Of equal ones, the last row is kept."""
    values = np.array(rows, dtype=float)
    stamps: Array = values[:, 0]
    is_last = np.append(stamps[1:] > stamps[:-1], True)
    return values[is_last]


def stationary_truth(place: tuple[float, float], first: float, last: float) -> Array:
    """Return ground truth for a fixed position from ``first`` to ``last``, with a row every 0.5 s and heading 0."""
    stamps = np.append(np.arange(first, last, 0.5), last)
    return np.column_stack([stamps, *(np.full(len(stamps), value) for value in (*place, 0.0))])


def fixed_truth(positions: Mapping[str, tuple[float, float]], stamps: Array) -> dict[str, Array]:
    """Return ground truth for beacons at fixed (x, y) positions, over the periods in which a log has ``stamps``."""
    spans = active_spans(stamps) if positions else []
    return {name: np.concatenate([stationary_truth(at, *span) for span in spans]) for name, at in positions.items()}


def first_odometry(measurements: Iterable[Measurement], beacons: Iterable[str] = ()) -> dict[str, float]:
    """Return the time at which each robot's odometry begins. Beacons get the earliest of these times."""
    first: dict[str, float] = {}
    for measurement in measurements:
        if isinstance(measurement, Movement):
            first[measurement.robot] = min(first.get(measurement.robot, measurement.start), measurement.start)
    return first | dict.fromkeys(beacons, min(first.values(), default=0.0))


def starts_from(truth: Mapping[str, Array], first: Mapping[str, float]) -> dict[str, Start]:
    """Return each robot's initial pose from its ground truth.

    This is the last true pose at or before the robot's time in ``first``, or else its first true pose. No other row of
    the ground truth has any influence on the result.
    """
    starts = {}
    for robot, rows in truth.items():
        if robot in first and len(rows):
            index = max(int(np.searchsorted(rows[:, 0], first[robot], side="right")) - 1, 0)
            stamp, x, y, theta = (float(value) for value in rows[index])
            starts[robot] = Start(stamp, (x, y, theta))
    return starts

"""Turns odometry tables into odometry measurements. A table may hold twists, displacements or poses.

A robot's consecutive files with the same columns are one table. A file of poses that begins after a pause, or at x = y
= 0, may have its own odometry frame. If a table has both poses and twists, its poses bridge pauses once the two have
agreed while the robot moved. Of two rows with one timestamp, the later one is used.
"""

from collections.abc import Sequence
from contextlib import suppress
from dataclasses import replace
from itertools import repeat
from math import isfinite
from pathlib import Path

import numpy as np

from dgorl import se2
from dgorl.errors import LogError, MeasurementError
from dgorl.logs import layouts, px4
from dgorl.logs.account import ReadReport
from dgorl.logs.odometry_heights import with_z
from dgorl.logs.pose_tables import planar_poses, with_checked_headings
from dgorl.logs.table import HeaderError, Table, read_table
from dgorl.logs.text import Row
from dgorl.measurements import (
    LARGEST,
    LONGEST,
    Covariance,
    Displacement,
    Movement,
    Odometry,
    check_covariance,
)
from dgorl.se2 import Array
from dgorl.sensing.forms import Form
from dgorl.sensing.measurement_arrays import odometry_from_columns
from dgorl.sensing.steps import MAX_TWIST_HOLD_S, Sample, Source, convert_recording, held_twists, roundings

_OVERLAP_S, _OVERLAP_SHARE = 1.5e-3, 0.1
"""The overlap of odometry intervals that rounding to milliseconds can cause, in seconds and as a fraction."""


def read_odometry_table(path: Path, report: ReadReport, *, may_be_tum: bool, reads_z: bool = True) -> Table:
    """Read an odometry file. If it has both poses and twists, the table has the columns of both.

    Its layout is that of the preferred form, unless that form shows no motion.
    """
    header = layouts.TUM_HEADER if may_be_tum else ()
    trial = ReadReport()
    table = px4.read_poses(path, layouts.ODOMETRY, trial, default_header=header)
    if px4.is_converted(table):
        pass  # Its other columns have NED axes too.
    elif "t" in table and not _shows_motion(table):
        with suppress(HeaderError):
            others = [layout for layout in layouts.ODOMETRY if layout is not table.layout]
            if _shows_motion(other := read_table(path, others, second_trial := ReadReport())):
                table, trial = other, second_trial
    elif table.layout is layouts.HELD_TWISTS or table.layout in layouts.POSES:
        second_trial = ReadReport()
        try:
            other = read_table(path, layouts.POSES if "v" in table else [layouts.HELD_TWISTS], second_trial)
        except HeaderError:
            pass
        except LogError as error:  # The second form only serves as a check, so the file is usable without it.
            report.note(f"The twists are not compared with the poses: {error}.")
        else:
            if table.has_rows_of(other):
                trial.withdraw_used(second_trial)
                table = table.joined_with(other, trial)
    if reads_z:
        table = with_z(table, path, trial, header)
    report.include(trial)
    return table


def _shows_motion(table: Table) -> bool:
    values = [column[np.isfinite(column)] for name, column in table.numbers.items() if name in ("v", "x", "y", "dx")]
    return any(column.any() if "x" not in table else len(np.unique(column)) > 1 for column in values)


def merge_parts(parts: Sequence[Table]) -> list[Table]:
    """Merge those of one robot's tables that continue each other, so that the motion between two files is kept."""
    groups: list[list[Table]] = []
    for part in sorted(parts, key=lambda part: part.numbers["t" if "t" in part else "start"].min()):
        if groups and _is_continued(groups[-1][-1], part):
            groups[-1].append(part)
        else:
            groups.append([part])
    return [Table.concatenate(group) for group in groups]


def _is_continued(before: Table, after: Table) -> bool:
    """Return whether a table follows another in time, with the same columns and in the same odometry frame."""
    one, other = ((part.layout, {*part.numbers, *part.texts}, part.units) for part in (before, after))
    if "t" not in before or one != other:
        return False
    last, first = before.numbers["t"].argmax(), after.numbers["t"].argmin()
    pause = float(after.numbers["t"][first] - before.numbers["t"][last])
    if pause <= 0 or "x" not in before:
        return pause > 0
    # Poses that begin after a pause or at the origin may have a frame of their own.
    period = float(np.median(np.diff(np.sort(before.numbers["t"])))) if len(before) > 1 else 0.0
    end, start = ((part.numbers["x"][row], part.numbers["y"][row]) for part, row in ((before, last), (after, first)))
    return pause <= max(MAX_TWIST_HOLD_S, 2 * period) and (any(start) or not any(end))


def odometry_steps(robot: str, table: Table, report: ReadReport) -> Sequence[Movement]:
    """Return one robot's odometry from its rows, which have timestamps in seconds and may come in any order.

    Raises LogError if rows overlap in time.
    """
    if table.layout not in layouts.POSES:  # An invalid pose means lost tracking, which is handled below.
        table = table.complete([column.name for column in table.layout.required], report)
    if not len(table):
        return []
    table = _one_row_per_instant(robot, table.sorted_by("t"), report) if "t" in table else table.sorted_by("start")
    if table.layout in layouts.POSES or table.layout is layouts.HELD_TWISTS:
        steps = steps_from_samples(robot, table, report)
    else:
        steps = _from_intervals(robot, _with_intervals(table) if table.layout is layouts.INCREMENTS else table)
    return _with_gyro_flags(steps, table) if "gyro_aided" in table else steps


def _one_row_per_instant(robot: str, table: Table, report: ReadReport) -> Table:
    is_replaced = np.append(np.diff(table.numbers["t"]) == 0, False)
    if is_replaced.sum() > max(2, 0.1 * len(table)):
        index = int(np.argmax(is_replaced)) + 1
        raise table.row(index).error(
            f"{robot} has different rows with the same timestamp {float(table.numbers['t'][index])!r}, and so do "
            f"{is_replaced.sum() - 1} more; record timestamps with more digits, and only one odometry source per robot"
        )
    return table.without(is_replaced, "odometry row replaced by a later row with the same timestamp", report)


def _with_intervals(table: Table) -> Table:
    """Add ``start`` and ``end`` times to a table of odometry increments that has one timestamp per row.

    An increment ends at its own timestamp and starts at that of the previous row. After a gap, it gets the usual
    duration.
    """
    ends = table.numbers["t"]
    usual = min(float(np.median(np.diff(ends))), LONGEST) if len(ends) > 1 else 0.1
    previous = np.append(-np.inf, ends[:-1])
    starts = np.where(ends - previous <= min(max(MAX_TWIST_HOLD_S, 2 * usual), LONGEST), previous, ends - usual)
    return replace(table, numbers={**table.numbers, "start": starts, "end": ends})


def _from_intervals(robot: str, table: Table) -> list[Movement]:
    """Return the odometry of rows that are sorted by their start. Raises LogError if they overlap."""
    start, end = table.numbers["start"], table.numbers["end"]
    last_end = np.append(start[0], end[:-1])
    with np.errstate(over="ignore", invalid="ignore"):
        margin = roundings(last_end)
        overlaps = start < last_end - np.maximum(margin, np.minimum(_OVERLAP_S, _OVERLAP_SHARE * (end - last_end)))
        # Only the timestamp is corrected, and the motion is kept in full.
        corrected = np.where((end > last_end) & (last_end > start + margin), last_end, start)
    count = int(np.argmax(overlaps)) if overlaps.any() else len(table)
    motions = _twists(table) if "v" in table else np.column_stack([table.numbers[n] for n in ("dx", "dy", "dtheta")])
    steps = _interval_steps(robot, np.column_stack([corrected, end, motions])[:count], table)
    if count < len(table):
        what = f"this row starts at {float(start[count])!r}, but another ends at {float(last_end[count])!r}"
        remedy = "correct the timestamps or remove one of the rows"
        raise table.row(count).error(f"the odometry of {robot} overlaps: {what}; {remedy}")
    return steps


def _interval_steps(robot: str, rows: Array, table: Table) -> list[Movement]:
    """Return a step for each row of start, end and motion. ``rows`` stands for the first rows of the table."""
    if rows.shape[1] == 4:
        with suppress(MeasurementError):  # The loop below finds the line of the error.
            return list(odometry_from_columns(robot, *rows.T))
    steps = list[Movement]()
    covariances = zip(*(table.values(column.name) for column in layouts.COVARIANCE), strict=True)
    for index, ((start, end, *motion), entries) in enumerate(zip(rows.tolist(), covariances, strict=False)):
        row = table.row(index)
        if len(motion) == 2:
            steps.append(row.make(Odometry, robot, start, end, *motion))
        elif "v" in table:
            steps.append(row.make(Displacement, robot, start, end, *se2.exp(np.array(motion) * (end - start)).tolist()))
        else:
            steps.append(row.make(Displacement, robot, start, end, *motion, covariance_of(row, entries)))
    return steps


def covariance_of(row: Row, entries: tuple[float | None, ...]) -> Covariance | None:
    """Return a row's covariance, or None if all its entries are empty. Empty off-diagonal entries count as zero."""
    if entries.count(None) == len(entries):
        return None
    xx, xy, xt, yy, yt, tt = (entry or 0.0 for entry in entries)
    row.make(check_covariance, (xx, xy, xt, yy, yt, tt), advice="; leave the six empty if it is unknown")
    return xx, xy, xt, yy, yt, tt


def steps_from_samples(robot: str, table: Table, report: ReadReport) -> Sequence[Movement]:
    """Return the odometry of a table with poses, twists that hold until the next row, or both.

    The timestamps must increase. Raises LogError for an impossible value.
    """
    form = Form.POSES if table.layout in layouts.POSES else Form.TWISTS
    stamps, poses = table.numbers["t"], None
    if px4.is_converted(table):  # Its axes are known, and a drone that flies sideways could fail their check.
        poses = planar_poses(table)
    elif "x" in table:
        with suppress(*[LogError] * (form is Form.TWISTS)):  # Poses that only serve as a check may be unusable.
            poses = with_checked_headings(table, planar_poses(table), report)
    twists = _twists(table) if "v" in table else None
    if form is Form.TWISTS and twists is not None:
        with np.errstate(over="ignore"):
            sizes = np.abs(twists).sum(axis=1)
        for index in np.flatnonzero(sizes > LARGEST).tolist():
            *velocity, omega = twists[index].tolist()
            table.row(index).make(Odometry, robot, 0.0, 1.0, max(velocity, key=abs), omega)
        if poses is None and twists.shape[1] == 2:
            return table.row(0).make(held_twists, robot, stamps, *twists.T)
    columns = ([None] * len(table) if rows is None else map(_finite, rows.tolist()) for rows in (poses, twists))
    resets = table.numbers["resets"].tolist() if px4.is_converted(table) else repeat(0.0)
    samples = list(map(Sample, stamps.tolist(), *columns, repeat(0.0), resets))
    has_both = any(sample.pose for sample in samples) and any(sample.twist for sample in samples)

    def leave_out(index: int, reason: str, count: int) -> None:
        row = table.row(index)
        report.leave_out(reason, row.path, row.line, count)

    source = Source(robot, form, not has_both)
    converted = table.row(0).make(convert_recording, source, stamps.tolist(), samples.__iter__, leave_out)
    report.faults += converted.faults
    return converted.steps


def _finite(values: list[float]) -> list[float] | None:
    return values if isfinite(sum(values)) else None


def _twists(table: Table) -> Array:
    """Return v and omega (N, 2), or v, vy and omega (N, 3) if the robot ever moves sideways."""
    lateral = np.nan_to_num(table.numbers.get("vy", np.zeros(1)))
    return np.column_stack([table.numbers["v"], *[lateral] * bool(lateral.any()), table.numbers["omega"]])


def _with_gyro_flags(steps: Sequence[Movement], table: Table) -> list[Movement]:
    """Return the steps with the ``gyro_aided`` flags of the rows from which they were made."""
    if "start" in table or table.layout is layouts.HELD_TWISTS:
        starts = table.numbers["start" if "start" in table else "t"]
        rows = np.searchsorted(starts, [step.start for step in steps], side="right") - 1
    else:
        rows = np.searchsorted(table.numbers["t"], [step.end for step in steps])
    flags = table.texts["gyro_aided"].take(rows).changed(str.lower)
    for flag, index in flags.first_rows().items():
        if flag not in layouts.FLAGS:
            raise table.row(int(rows[index])).error("`gyro_aided` must be 1, 0, true, false or empty")
    pairs = zip(steps, flags.array(), strict=True)
    return [replace(step, gyro_aided=True) if layouts.FLAGS[flag] else step for step, flag in pairs]

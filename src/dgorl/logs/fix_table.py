"""Turns a table of positions in the world frame, or of GNSS coordinates, into fixes.

A row of an exported topic is left out if its covariance is zero or singular, or if it is in ``odom``, which drifts and
has another origin on each robot. If no row of a robot states a covariance, its fixes get the default σ.
"""

from collections.abc import Iterator, Sequence
from math import sqrt
from typing import Any

import numpy as np

from dgorl.configuration import Configuration
from dgorl.errors import MeasurementError
from dgorl.io.text import quoted
from dgorl.logs import layouts
from dgorl.logs.account import ReadReport
from dgorl.logs.pose_tables import quaternion_yaw
from dgorl.logs.sensor_tables import sigma_unit
from dgorl.logs.table import Table
from dgorl.logs.text import Row
from dgorl.measurements import FIX_SIGMA, Fix, check_covariance
from dgorl.sensing.fixes import (
    LARGEST_HEADING,
    LEAST_VARIANCE,
    NO_SOLUTION,
    TOO_FAR,
    FarFixError,
    are_outliers,
    gnss_covariance,
    has_heading,
    invalid_fix,
    is_drifting_frame,
    operator_covariance,
    project_gnss,
    round_variances,
    variances_of,
)

_DEFAULT_SIGMA = "its fixes get the default σ; a column `sigma` replaces that"


def lacks_origin(table: Table, configuration: Configuration) -> bool:
    """Return whether a table has only latitudes and longitudes, and the settings give no ``origin`` for them."""
    return configuration.origin is None and "x" not in table


def read_fixes(table: Table, configuration: Configuration, report: ReadReport) -> Iterator[Fix]:
    """Yield the fixes of a table. Rows without a measurement are counted, and impossible ones raise LogError."""
    far: list[tuple[Row, FarFixError]] = []
    count = 0
    if "status" in table:
        table = table.without(table.numbers["status"] < 0, NO_SOLUTION, report)
    table = _without_odometry_frames(table, report)
    for row, fix, is_gnss in _read_rows(table, configuration, report):
        count += is_gnss
        try:
            yield project_gnss(fix, configuration) if is_gnss else fix
        except FarFixError as error:
            far.append((row, error))
            report.leave_out(TOO_FAR, row.path, row.line)
        except MeasurementError as error:
            raise row.error(str(error)) from error
    if not are_outliers(len(far), count):
        row, first = far[0]
        raise row.error(str(first))


def _read_rows(table: Table, configuration: Configuration, report: ReadReport) -> Iterator[tuple[Row, Fix, bool]]:
    """Yield each usable row, its fix, and whether that is still in degrees."""
    columns = (
        _cells(table, "robot", "t"),
        _cells(table, "x", "y"),
        _cells(table, "latitude", "longitude"),
        _headings(table),
        zip(_sigmas(table, "sigma", "x", report), _sigmas(table, "heading_sigma", "theta", report), strict=True),
        _cells(table, *(column.name for column in layouts.COVARIANCE)),
        _exported_covariances(table),
        _cells(table, "antenna_x", "antenna_y"),
    )
    is_identity = _find_identities(table)
    by_operator = _find_operator_poses(table)
    with_covariance = _find_robots_with_covariance(table, by_operator)
    for index, cells in enumerate(zip(*columns, strict=True)):
        head, meters, degrees, theta, sigmas, entries, exported, offset = cells
        row = table.row(index)
        is_gnss = "latitude" in table and meters == (None, None)
        position = degrees if is_gnss else meters
        sigma, heading_sigma = sigmas
        if by_operator[index]:
            exported = exported and operator_covariance(exported)
        elif not is_gnss and not heading_sigma and entries[-1] is None:
            xx, *_, tt = exported or (0.0, 0.0)
            theta = theta if has_heading(xx, tt, is_identity=is_identity[index]) else None
        if theta is None and not heading_sigma:
            heading_sigma = None
        covariance = _covariance(entries, with_heading=theta is not None)
        variances: Sequence[float] = variances_of(covariance)
        if covariance is not None or sigma is not None:
            exported = None
        if exported is not None and not by_operator[index] and head[0] not in with_covariance:
            report.note(f"{row.path.name}: the covariance of {head[0]} is never set, so {_DEFAULT_SIGMA}.")
            heading_sigma = heading_sigma or _heading_sigma_in(exported, theta)
            exported = None
        if exported is not None:
            if heading_sigma is not None:
                exported = (*exported[:2], 0.0, exported[3], 0.0, heading_sigma**2)
                heading_sigma = None
            covariance = _covariance(exported, with_heading=theta is not None)
            variances = round_variances(variances_of(covariance))
        reason = invalid_fix(position, (sigma, heading_sigma, *variances), is_gnss=is_gnss)
        if reason := reason or _invalid_covariance(covariance if exported else None):
            if by_operator[index]:
                raise row.error(f"an operator's pose cannot be a {reason}; correct or remove this row")
            report.leave_out(reason, row.path, row.line)
            continue
        antenna = tuple(value or 0.0 for value in offset)
        fix = row.make(Fix, *head, *position, theta, sigma, heading_sigma, covariance, antenna, by_operator[index])
        if fix.robot in configuration.tags:
            report.leave_out("fix of a tag (only a robot with odometry can use fixes)", row.path, row.line)
            continue
        yield row, fix, is_gnss


def _without_odometry_frames(table: Table, report: ReadReport) -> Table:
    for frame in filter(is_drifting_frame, table.texts["frame_id"].first_rows() if "frame_id" in table else ()):
        remedy = "export poses in the map's frame, or remove the frame's column if all robots share it"
        reason = f"fix in the odometry frame {quoted(frame)}; {remedy}"
        table = table.without(table.texts["frame_id"].is_equal(frame), reason, report)
    return table


def _exported_covariances(table: Table) -> Iterator[tuple[Any, ...] | None]:
    """Yield the six entries of each row's covariance, if the table is a ROS topic that has one."""
    poses = _cells(table, *(column.name for column in layouts.POSE_COVARIANCE))
    positions = _cells(table, *(column.name for column in layouts.GNSS_COVARIANCE))
    kinds = table.values(layouts.GNSS_COVARIANCE_TYPE.name)
    is_pose = layouts.POSE_COVARIANCE[0].name in table
    for pose, position, kind in zip(poses, positions, kinds, strict=True):
        xx, xy, yy = (entry or 0.0 for entry in position)
        if is_pose:
            yield tuple(entry or 0.0 for entry in pose)
        elif layouts.GNSS_COVARIANCE[0].name in table and gnss_covariance(xx, xy, yy, is_known=bool(kind)):
            yield xx, xy, 0.0, yy, 0.0, None
        else:
            yield None


def _find_robots_with_covariance(table: Table, by_operator: Sequence[bool]) -> set[str]:
    """Return the robots whose exported fixes ever state a variance of the position. A zero then marks a bad fix."""
    rows = zip(_cells(table, "robot"), _exported_covariances(table), by_operator, strict=True)
    stated = ((robot, entries) for (robot,), entries, is_set in rows if entries is not None and not is_set)
    return {robot for robot, entries in stated if max(entries[0], entries[3]) >= LEAST_VARIANCE}


def _heading_sigma_in(exported: Sequence[float | None], theta: float | None) -> float | None:
    variance = exported[-1] or 0.0
    return sqrt(variance) if theta is not None and variance >= LEAST_VARIANCE else None


def _invalid_covariance(covariance: tuple[float, ...] | None) -> str | None:
    """Return why an upper triangle with three or six entries is no covariance, if it is none."""
    try:
        match covariance:
            case (xx, xy, yy):
                check_covariance((xx, xy, 0.0, yy, 0.0, 1.0))
            case (xx, xy, xt, yy, yt, tt):
                check_covariance((xx, xy, xt, yy, yt, tt))
    except MeasurementError:
        return "fix whose covariance is too large or not positive definite"
    return None


def _find_identities(table: Table) -> list[bool]:
    """Return for each row whether its heading comes from a quaternion that is exactly the identity."""
    if "theta" in table or "qz" not in table:
        return [False] * len(table)
    return [not any(vector) for vector in _cells(table, "qx", "qy", "qz")]


def _find_operator_poses(table: Table) -> list[bool]:
    """Return for each row whether an operator has set its pose. Raises LogError if a cell is no flag."""
    if "by_operator" not in table:
        return [False] * len(table)
    flags = table.texts["by_operator"].changed(str.lower)
    for flag, index in flags.first_rows().items():
        if flag not in layouts.FLAGS:
            raise table.row(index).error(f"`by_operator` must be 1, 0, true, false or empty, got {quoted(flag)}")
    return [layouts.FLAGS[flag] for flag in flags.array()]


def _cells(table: Table, *names: str) -> Iterator[tuple[Any, ...]]:
    return zip(*map(table.values, names), strict=True)


def _sigmas(table: Table, name: str, quantity: str, report: ReadReport) -> list[float | None]:
    values = table.values(name)
    unit = sigma_unit(table, name, np.array([value for value in values if value]), quantity, report)
    return [value and value * unit for value in values]


def _headings(table: Table) -> list[float | None]:
    """Return each row's heading in radians, or None. Raises LogError for degrees that the header does not declare."""
    if "theta" not in table and "qz" in table and "qw" in table:
        return [None if np.isnan(yaw) else yaw for yaw in quaternion_yaw(table, check=True).tolist()]
    if "theta" in table and "theta" not in table.units:
        for index in np.flatnonzero(np.abs(table.numbers["theta"]) > LARGEST_HEADING)[:1].tolist():
            what = f"the heading {table.numbers['theta'][index]:g} is more than a turn, so its unit is unclear"
            raise table.row(index).error(f"{what}; name the column `theta_deg` or `theta_rad`")
    return table.values("theta")


def _covariance(entries: Sequence[float | None], *, with_heading: bool) -> tuple[float, ...] | None:
    if all(entry is None for entry in entries):
        return None
    xx, xy, xt, yy, yt, tt = (entry or 0.0 for entry in entries)
    if entries[-1] is None:
        tt = FIX_SIGMA[1] ** 2
    return (xx, xy, xt, yy, yt, tt) if with_heading else (xx, xy, yy)

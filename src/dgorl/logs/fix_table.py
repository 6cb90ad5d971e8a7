"""Turns a table of positions in the world frame, or of GNSS coordinates, into fixes."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from typing import Any

import numpy as np

from dgorl.configuration import Configuration
from dgorl.logs import layouts
from dgorl.logs.account import ReadReport
from dgorl.logs.pose_tables import quaternion_yaw
from dgorl.logs.sensor_tables import sigma_unit
from dgorl.logs.table import Table
from dgorl.measurements import FIX_SIGMA, Fix
from dgorl.sensing.fixes import LARGEST_HEADING, NO_SOLUTION, invalid_fix, project_gnss, variances_of


def read_fixes(table: Table, configuration: Configuration, report: ReadReport) -> Iterator[Fix]:
    """Yield the fixes of a table. Rows without a measurement are counted, and impossible ones raise LogError."""
    if "status" in table:
        table = table.without(table.numbers["status"] < 0, NO_SOLUTION, report)
    columns = (
        _cells(table, "robot", "t"),
        _cells(table, "x", "y"),
        _cells(table, "latitude", "longitude"),
        _headings(table),
        zip(_sigmas(table, "sigma", "x", report), _sigmas(table, "heading_sigma", "theta", report), strict=True),
        _cells(table, *(column.name for column in layouts.COVARIANCE)),
        _cells(table, "antenna_x", "antenna_y"),
    )
    for index, (head, meters, degrees, theta, sigmas, entries, offset) in enumerate(zip(*columns, strict=True)):
        row = table.row(index)
        is_gnss = "latitude" in table and meters == (None, None)
        position = degrees if is_gnss else meters
        covariance = _covariance(entries, has_heading=theta is not None)
        sigma, heading_sigma = sigmas
        if theta is None and not heading_sigma:
            heading_sigma = None
        if reason := invalid_fix(position, (sigma, heading_sigma, *variances_of(covariance)), is_gnss=is_gnss):
            report.leave_out(reason, row.path, row.line)
            continue
        antenna = tuple(value or 0.0 for value in offset)
        fix = row.make(Fix, *head, *position, theta, sigma, heading_sigma, covariance, antenna)
        if fix.robot in configuration.tags:
            report.leave_out("fix of a tag (only a robot with odometry can use fixes)", row.path, row.line)
            continue
        yield row.make(project_gnss, fix, configuration) if is_gnss else fix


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
        for index in np.flatnonzero(np.abs(table.numbers["theta"]) > LARGEST_HEADING)[:1]:
            what = f"the heading {table.numbers['theta'][index]:g} is more than a turn, so its unit is unclear"
            raise table.row(index).error(f"{what}; name the column `theta_deg` or `theta_rad`")
    return table.values("theta")


def _covariance(entries: Sequence[float | None], *, has_heading: bool) -> tuple[float, ...] | None:
    if all(entry is None for entry in entries):
        return None
    xx, xy, xt, yy, yt, tt = (entry or 0.0 for entry in entries)
    if entries[-1] is None:
        tt = FIX_SIGMA[1] ** 2
    return (xx, xy, xt, yy, yt, tt) if has_heading else (xx, xy, yy)

"""Turns the tables of ranges, RSSI, bearings, relative poses, heights and gyro samples into measurements.

All tables must have timestamps in seconds and the names of the log's robots and beacons.
"""

from collections.abc import Callable, Iterator, Mapping
from dataclasses import replace
from typing import Any

import numpy as np

from dgorl.configuration import tags_in
from dgorl.io.text import brief, quoted
from dgorl.logs import layouts
from dgorl.logs.account import ReadReport
from dgorl.logs.cells import is_missing
from dgorl.logs.elevation import Altitude
from dgorl.logs.log import attribute_to_robot
from dgorl.logs.odometry import covariance_of
from dgorl.logs.pose_tables import quaternion_yaw
from dgorl.logs.table import Table
from dgorl.logs.text import Row
from dgorl.measurements import BODY_ORIGIN, SMALLEST_SIGMA, Bearing, Height, Measurement, RelativePose, Scalar, YawRate
from dgorl.se2 import Array
from dgorl.sensing.kinds import Kind, relative_position
from dgorl.sensing.measurement_arrays import yaw_rates_from_columns
from dgorl.sensing.screening import invalid_value

_DEFAULT_POSE_SIGMA = 0.1
"""The standard deviation, in meters and radians, of a relative pose that has no covariance."""
_BEST_SIGMA = 2e-3
"""The smallest plausible standard deviation of a range or bearing sensor, in meters or radians."""


def between_robots(kind: Kind, table: Table, settings: Mapping[str, Any], report: ReadReport) -> Iterator[Scalar]:
    """Yield the ranges, RSSI values or bearings of a table. ``settings`` are those of team.yaml."""
    beacons, antennas = settings.get("beacons", {}), settings.get("antennas", {})
    passive = {*beacons, *tags_in(settings)}
    construct: Callable[..., Scalar] = kind.measurement
    table = _without_self_measurements(table, report)
    columns = (table.values(name) for name in ("from", "to", "t", kind.name, "exchange", "from_antenna", "to_antenna"))
    rows = zip(*columns, _sigmas(table, kind.name, report), table.values("nlos_probability"), strict=True)
    for index, (source, target, stamp, value, exchange, own_antenna, peer_antenna, sigma, nlos) in enumerate(rows):
        row = table.row(index)
        if reason := invalid_value(kind.name, value):
            report.leave_out(f"{kind.name} that is empty or NaN" if value is None else reason, row.path, row.line)
            continue
        if kind.measurement is Bearing and source in passive:
            what = "beacon" if source in beacons else "tag"
            raise row.error(f"{source} is a {what}, and a {what} has no heading to measure from; remove its bearings")
        if not own_antenna == peer_antenna == BODY_ORIGIN:
            own_antenna = _antenna(row, own_antenna, source, antennas)
            peer_antenna = _antenna(row, peer_antenna, target, antennas)
        optional = sigma, _exchange(row, exchange), own_antenna, peer_antenna, nlos
        measurement = row.make(construct, source, target, stamp, value, *optional[: len(kind.optional)])
        yield attribute_to_robot(measurement, passive) if source in passive else measurement


def relative_poses(table: Table, report: ReadReport) -> Iterator[Measurement]:
    """Yield the relative poses of a table. A row without a heading becomes a range and a bearing."""
    table = _without_self_measurements(table, report).complete(("x", "y"), report)
    if "theta" not in table and "qz" in table and "qw" in table:
        table = replace(table, numbers={**table.numbers, "theta": quaternion_yaw(table)})
    poses = zip(*(table.values(name) for name in ("from", "to", "t", "x", "y", "theta")), strict=True)
    covariances = zip(*(table.values(column.name) for column in layouts.COVARIANCE), strict=True)
    variance = _DEFAULT_POSE_SIGMA**2
    for index, ((*position, theta), entries) in enumerate(zip(poses, covariances, strict=True)):
        row = table.row(index)
        if entries.count(None) == len(entries):
            entries = (variance, 0.0, 0.0, variance, 0.0, variance)
            report.note(f"{row.path.name}: rows without a covariance get σ = {_DEFAULT_POSE_SIGMA:g} m and rad.")
        if theta is None:
            yield from row.make(relative_position, *position, tuple(entries[k] or 0.0 for k in (0, 1, 3)))
        else:
            yield row.make(RelativePose, *position, theta, covariance_of(row, entries))


def heights(table: Table, report: ReadReport) -> Iterator[Height]:
    """Yield the rows of a table as measurements of the robots' heights above the ground."""
    table = table.complete(["z"], report)
    rows = zip(*map(table.values, ("robot", "t", "z")), _sigmas(table, "z", report), strict=True)
    return (table.row(index).make(Height, *values) for index, values in enumerate(rows))


def yaw_rates(table: Table, report: ReadReport) -> list[YawRate]:
    """Return the gyro samples of a table."""
    table = table.complete(["yaw_rate"], report)
    robots, stamps, rates = table.values("robot"), table.numbers["t"], table.numbers["yaw_rate"]

    def construct(k: int) -> YawRate:
        return table.row(k).make(YawRate, robots[k], float(stamps[k]), float(rates[k]))

    return yaw_rates_from_columns(robots, stamps, rates, construct)


def altitudes(table: Table, report: ReadReport) -> Iterator[Altitude]:
    """Yield the terrain heights of a table in the order of time."""
    table = table.complete(["height", "sigma"], report).sorted_by("t")
    rows = zip(*map(table.values, ("robot", "t", "height", "sigma")), strict=True)
    return (table.row(index).make(Altitude, *values) for index, values in enumerate(rows))


def _without_self_measurements(table: Table, report: ReadReport) -> Table:
    is_own = table.texts["from"].array() == table.texts["to"].array()
    return table.without(is_own, "measurement from a robot to itself", report)


def _sigmas(table: Table, quantity: str, report: ReadReport) -> list[float | None]:
    """Return each row's standard deviation in SI units, or None where it is unknown."""
    if "sigma" in table:
        sigma = table.numbers["sigma"]
    elif "variance" in table:
        sigma = np.sqrt(np.maximum(table.numbers["variance"], 0.0))
    else:
        return [None] * len(table)
    is_known = np.isfinite(sigma) & (sigma >= SMALLEST_SIGMA)
    if unusable := int(np.sum(~is_known & ~np.isnan(sigma))):
        report.note(
            f"{table.path.name}: `sigma` is zero, negative or infinite in {unusable} rows, and is ignored there."
        )
    sigma = sigma * sigma_unit(table, "sigma", sigma[is_known], quantity, report)
    return [value if known else None for value, known in zip(sigma.tolist(), is_known.tolist(), strict=True)]


def sigma_unit(table: Table, name: str, known: Array, quantity: str, report: ReadReport) -> float:
    """Return the factor for the ``known`` standard deviations of a column, if only their ``quantity`` has a unit."""
    unit = table.units.get(quantity, 1.0)
    if unit == 1.0 or name in table.units or not len(known):
        return 1.0
    shares_unit = float(np.median(known)) * unit >= _BEST_SIGMA
    read_as = f"the unit of `{quantity}`" if shares_unit else "meters or radians"
    report.note(f"{table.path.name}: `{name}` has no unit in the header, and is read in {read_as}.")
    return unit if shares_unit else 1.0


def _exchange(row: Row, text: str | None) -> int | None:
    if text is None or is_missing(text):
        return None
    try:
        return int(text.removesuffix(".0"))
    except ValueError:
        raise row.error(f"`exchange` must be a whole number or empty, got {quoted(text)}") from None


def _antenna(row: Row, name: str | None, robot: str, antennas: Mapping[str, Any]) -> str | None:
    if name is None:
        return None
    known = antennas.get(robot, antennas.get("default"))
    names = list(known) if isinstance(known, Mapping) else []
    if name in names:
        return name
    if is_missing(name):
        return None
    has = f"its antennas are {brief(', '.join(names))}" if names else "it has no named antennas"
    raise row.error(f"{robot} has no antenna {quoted(name)}; {has}; add the name under `antennas` in team.yaml")

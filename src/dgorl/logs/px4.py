"""Recognizes the tables of poses of PX4 and other autopilots, and converts their NED axes to those of REP 103.

The result has x north, y west and z up, as for PX4's messages in a bag.
"""

import re
from collections.abc import Sequence
from dataclasses import replace
from pathlib import Path

import numpy as np

from dgorl.errors import LogError
from dgorl.logs import layouts
from dgorl.logs.account import ReadReport
from dgorl.logs.columns import ANGLE, LENGTH, Column, Layout
from dgorl.logs.pose_tables import quaternion_yaw
from dgorl.logs.table import Table, read_table
from dgorl.se2 import Array

EXPORT_NAME = re.compile(r"(?:(.+?)[-_. ]+)?vehicle_local_position(?:_0)?|(.+?)_vehicle_(odometry)_0", re.IGNORECASE)
"""The names that ``ulog2csv`` gives to the tables of PX4's estimate. The groups form an ordinary name."""
OTHER_TOPIC = re.compile(
    r"(.+?)_(?:vehicle|estimator|sensor|distance_sensor|obstacle_distance)_(?!local_position_groundtruth)(?:\w+_)?\d+"
)
"""The names that ``ulog2csv`` gives to topics that could pass for a table of a log. The group is the ULog's name."""

_HEIGHT_PERIOD_S = 0.1
_INVALID = ("0", "0.0", "false")

_X, _Y = Column("x", "*position.x position[0]", units=LENGTH), Column("y", "*position.y position[1]", units=LENGTH)
_QUATERNION = tuple(Column(f"q{axis}", f"q[{k}]") for k, axis in enumerate("wxyz"))
_FLAGS = (Column("xy_valid", "*position.xy_valid", "text"), Column("z_valid", "*position.z_valid", "text"))
_COUNTERS = tuple(Column(name, f"*.{name}") for name in ("xy_reset_counter", "heading_reset_counter"))
_ODOMETRY_COUNTER = Column("reset_counter")
_MARK = Column("px4", "v_xy_valid xy_global z_global dist_bottom_valid z_deriv delta_xy", "text")
_OPTIONAL = (
    Column("z", "*position.z position[2]", units=LENGTH),
    Column("theta", "heading yaw *position.heading", units=ANGLE),
    Column("sigma", "epv *position.epv", units=LENGTH),
    Column("z_reset_counter", "*.z_reset_counter"),
    Column("delta_z", "*position.delta_z", units=LENGTH),
    *(*_FLAGS, *_COUNTERS, layouts.ROBOT),
)


class NoPositionError(LogError):
    """A file of PX4 is sound, but has no valid position."""


def _layout(*marks: Column) -> Layout:
    optional = (column for column in (*_OPTIONAL, _ODOMETRY_COUNTER) if column not in marks)
    return Layout("", (layouts.T, _X, _Y, *marks), tuple(optional))


LAYOUTS = (
    *(_layout(mark) for mark in (_FLAGS[0], _COUNTERS[0], _MARK)),
    *(_layout(*_QUATERNION, mark) for mark in (_ODOMETRY_COUNTER, Column("px4", "pose_frame local_frame", "text"))),
)
"""The topics ``vehicle_local_position`` and ``vehicle_odometry``. Each layout requires a column that only PX4 has."""
_UNMARKED = _layout()
_NAMED_AXES = Layout(
    "",
    (layouts.T, *(Column(name, units=LENGTH) for name in ("north", "east", "down"))),
    (layouts.THETA, layouts.QX, layouts.QY, layouts.QZ, layouts.QW, layouts.NANOSECONDS, layouts.ROBOT),
)
"""A table of any autopilot whose columns are named after the axes."""


def read_poses(
    path: Path, wanted: Sequence[Layout], report: ReadReport, *, default_header: Sequence[str] = ()
) -> Table:
    """Read a table of poses or heights like ``read_table``, and convert it if it is PX4's."""
    own = (*LAYOUTS, _UNMARKED) if "vehicle_local_position" in path.name.lower() else LAYOUTS
    table = read_table(path, (*own, *wanted, _NAMED_AXES), report, default_header=default_header)
    if table.layout is _NAMED_AXES:
        renamed = {"north": "x", "east": "y", "down": "z"}
        numbers = {renamed.get(name, name): column for name, column in table.numbers.items()}
        return from_ned(replace(table, numbers=numbers), wanted, report)
    return from_ned(table, wanted, report) if table.layout in own else table


def from_ned(table: Table, wanted: Sequence[Layout], report: ReadReport) -> Table:
    """Convert a table with one of the ``LAYOUTS`` to the first wanted layout that it fits, or raise LogError.

    Invalid positions and heights become NaN. The column ``resets`` changes whenever PX4 has reset the pose.
    """
    given = table.numbers
    numbers = {"t": given["t"], "x": _where_valid(table, "x", "xy_valid"), "y": -given["y"]}
    if "qw" in table or "theta" in table:
        numbers["theta"] = -(quaternion_yaw(table) if "qw" in table else given["theta"])
    if "z" in table:
        numbers["z"] = -_without_height_resets(table, report)
    if "sigma" in table:
        numbers["sigma"] = given["sigma"]
    counters = [np.nan_to_num(given[c.name]) for c in (*_COUNTERS, _ODOMETRY_COUNTER) if c.name in table]
    numbers["resets"] = sum(counters, np.zeros(len(table)))
    layout = next((each for each in wanted if all(column.name in numbers for column in each.required)), None)
    if layout is None:
        if table.layout is _NAMED_AXES:
            raise LogError(table.path, None, "this table has NED axes, but no heading; add a column `yaw`")
        what = "this table of PX4 has NED axes, and needs the columns `x`, `y`, `z` and `heading` to be converted"
        raise LogError(table.path, None, f"{what}; export all columns of vehicle_local_position")
    cause = "the poses count north, east and down" if table.layout is _NAMED_AXES else "the poses are PX4's"
    report.note(f"{table.path.name}: {cause}, so their NED axes are converted to north, west and up.")
    texts = {name: column for name, column in table.texts.items() if name == "robot"}
    return replace(table, layout=layout, numbers=numbers, texts=texts)


def is_converted(table: Table) -> bool:
    """Return whether a table is a result of :func:`from_ned`."""
    return "resets" in table


def heights_in(table: Table) -> Table:
    """Return the valid heights of one robot's converted poses, at up to 10 Hz. The timestamps must be in seconds."""
    table = table.take(np.isfinite(table.numbers["z"]))
    return table.take(np.unique(np.floor(table.numbers["t"] / _HEIGHT_PERIOD_S + 1e-3), return_index=True)[1])


def check_positions(table: Table) -> None:
    """Raise NoPositionError if a converted table has rows, but PX4 has marked their positions as invalid."""
    if np.count_nonzero(np.isfinite(table.numbers["x"])) < 2 <= len(table):
        what = "PX4 marks its positions as invalid (`xy_valid`), as it does without GNSS, optical flow or vision"
        remedy = "give PX4 such a sensor, or locate the vehicle as a tag among anchors"
        raise NoPositionError(table.path, None, f"{what}, so they give no odometry; {remedy}")


def _without_height_resets(table: Table, report: ReadReport) -> Array:
    """Return the valid values of z, without the steps by which PX4 has reset its estimate."""
    z = _where_valid(table, "z", "z_valid").copy()
    given = table.numbers
    if (counter := given.get("z_reset_counter", given.get(_ODOMETRY_COUNTER.name))) is None:
        return z
    stated = given.get("delta_z", np.full(len(z), np.nan))
    vehicles = table.texts["robot"].codes if "robot" in table else np.zeros(len(z))
    valid = np.flatnonzero(np.isfinite(z) & np.isfinite(counter))
    valid = valid[np.argsort(given["t"][valid], kind="stable")]
    for vehicle in np.unique(vehicles):
        rows = valid[vehicles[valid] == vehicle]
        resets = np.diff(counter[rows]) % 256
        # PX4 states the size of only its latest reset.
        latest = stated[rows[1:]]
        is_stated = (resets == 1) & np.isfinite(latest)
        rises = np.diff(z[rows])
        sizes = np.where(is_stated, latest, rises)
        steps = np.where(resets > 0, sizes, 0.0)
        z[rows[1:]] -= np.cumsum(steps)
        if steps.any():
            largest = np.abs(steps).max()
            report.note(f"{table.path.name}: PX4's resets of the height, by up to {largest:.2f} m, are removed.")
    return z


def _where_valid(table: Table, name: str, flag: str) -> Array:
    if flag not in table:
        return table.numbers[name]
    flags = table.texts[flag].changed(str.lower)
    return np.where(np.logical_or.reduce([flags.is_equal(text) for text in _INVALID]), np.nan, table.numbers[name])

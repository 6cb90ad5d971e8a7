"""Reads the poses, heights and gyro samples of one vehicle from a ULog file of PX4. Requires ``pyulog``.

Heights count from where PX4 started, with ``epv`` as their σ and without the steps of its resets. The gyro's rates are
corrected for the vehicle's tilt. Timestamps follow the GNSS time, or else ``boot_time_utc_us``.
"""

import io
from collections.abc import Mapping
from contextlib import redirect_stdout
from pathlib import Path
from typing import Any

import numpy as np
from numpy.typing import NDArray

from dgorl.errors import LogError, MissingExtraError, pip_install
from dgorl.io.text import brief
from dgorl.logs import layouts, px4
from dgorl.logs.account import ReadReport
from dgorl.logs.columns import Layout, is_complete, match_header, split_unit
from dgorl.logs.table import Table, Texts
from dgorl.se2 import Array

SUFFIX = ".ulg"

_POSES = ("vehicle_local_position", "vehicle_odometry")
_GYROS = {"vehicle_angular_velocity": "xyz", "sensor_combined": "gyro_rad"}
_ATTITUDE = "vehicle_attitude"
_GNSS = ("vehicle_gps_position", "sensor_gps")
"""The topics of each kind in the order of preference. A gyro's topic comes with the field of its three rates."""
_LEAST_LEVEL = 0.1
"""The squared cosine of the pitch below which a vehicle has no heading whose rate could be computed."""
_EARLIEST_BOOT_US = 1.2e15
"""This is in 2008. A clock that was never set counts from 1970 or 2000."""

Topics = Mapping[str, Mapping[str, NDArray[Any]]]


def read_ulog(path: Path, report: ReadReport, *, in_unix_time: bool) -> tuple[Table, Table | None]:
    """Return a vehicle's poses with their heights, and its yaw rates if it has any, in the axes of REP 103.

    The timestamps are in seconds since the autopilot started, or ``in_unix_time``. A row's line is the number of its
    message within the topic. Raises LogError, or MissingExtraError without ``pyulog``.
    """
    topics, boot_time_us = _load(path, report)
    offset_us = _unix_offset_us(path, topics, boot_time_us) if in_unix_time else 0.0
    for fields in (topics[name] for name in _POSES if name in topics):
        names = list(fields)
        for layout in px4.LAYOUTS:
            if is_complete(layout, matches := match_header(layout, [split_unit(name) for name in names])):
                columns = {column.name: fields[names[match.position]] for column, match in matches.items()}
                poses = px4.from_ned(_table(path, layout, columns, offset_us), layouts.POSES, report)
                return poses, _yaw_rates(path, topics, offset_us)
    raise LogError(path, None, f"this log has no local position; make PX4 log the topic {_POSES[0]} (SDLOG_PROFILE)")


def _load(path: Path, report: ReadReport) -> tuple[Topics, object]:
    """Return the topics of a file, and its entry ``boot_time_utc_us`` or None."""
    try:
        from pyulog import ULog
    except ImportError as error:
        raise MissingExtraError(f"{path}: reading PX4's logs requires pyulog: {pip_install('pyulog')}") from error
    try:
        with path.open("rb") as file, redirect_stdout(io.StringIO()):  # pyulog prints what it finds damaged.
            log = ULog(file, [*_POSES, *_GYROS, _ATTITUDE, *_GNSS])
    except Exception as error:  # A damaged file can make the parser raise anything.
        what = f"cannot be read as a ULog file ({brief(str(error))}); download it from the vehicle again"
        raise LogError(path, None, what) from error
    if log.file_corruption:
        report.note(f"{path.name}: parts of the file are damaged, and their messages are missing.")
    topics = {data.name: data.data for data in log.data_list if data.multi_id == 0 and "timestamp" in data.data}
    return topics, log.msg_info_dict.get("boot_time_utc_us")


def _unix_offset_us(path: Path, topics: Topics, boot_time_us: object) -> float:
    """Return the Unix time at which the autopilot started, in microseconds. Raises LogError if it is unknown."""
    for fields in (topics[name] for name in _GNSS if "time_utc_usec" in topics.get(name, ())):
        utc = fields["time_utc_usec"].astype(float)
        offsets = utc - fields["timestamp"].astype(float) - fields.get("timestamp_time_relative", 0)
        if np.any(utc > 0):
            return float(np.rint(np.median(offsets[utc > 0])))
    if isinstance(boot_time_us, int) and boot_time_us > _EARLIEST_BOOT_US:
        return float(boot_time_us)
    what = "the other files are in Unix time, but this log has no GNSS time and no valid `boot_time_utc_us`"
    raise LogError(path, None, f"{what}; give their timestamps in seconds since the autopilot started")


def _table(path: Path, layout: Layout, columns: Mapping[str, NDArray[Any]], offset_us: float) -> Table:
    is_text = {column.name for column in layout.columns if column.type == "text"}
    texts = {name: Texts.of(map(str, values.tolist())) for name, values in columns.items() if name in is_text}
    numbers = {name: values.astype(float) for name, values in columns.items() if name not in is_text}
    numbers["t"] = (numbers["t"] + offset_us) / 1e6
    lines = np.arange(1, len(numbers["t"]) + 1, dtype=np.int64)
    return Table(path, layout, lines, numbers, texts, {"t": 1.0}).take(columns["t"] > 0)  # Zero means never published.


def _yaw_rates(path: Path, topics: Topics, offset_us: float) -> Table | None:
    """Return the rate of the heading. It differs from the gyro's z rate while the vehicle is tilted."""
    for topic, field in _GYROS.items():
        if f"{field}[2]" in (fields := topics.get(topic, {})):
            down = _down_in_body(topics.get(_ATTITUDE, {}), fields["timestamp"].astype(float))
            level = down[1] ** 2 + down[2] ** 2
            turn = down[1] * fields[f"{field}[1]"] + down[2] * fields[f"{field}[2]"]
            rates = -turn / np.where(level > _LEAST_LEVEL, level, np.nan)
            return _table(path, layouts.GYRO, {"t": fields["timestamp"], "yaw_rate": rates}, offset_us)
    return None


def _down_in_body(attitude: Mapping[str, NDArray[Any]], stamps_us: Array) -> Array:
    """Return the downward direction (3, N) in the FRD body frame. Without an attitude, the vehicle counts as level."""
    if "q[3]" not in attitude:
        return np.array([[0.0], [0.0], [1.0]])
    w, x, y, z = (attitude[f"q[{k}]"].astype(float) for k in range(4))
    down = 2 * (x * z - w * y), 2 * (y * z + w * x), 1 - 2 * (x * x + y * y)
    return np.array([np.interp(stamps_us, attitude["timestamp"].astype(float), part) for part in down])

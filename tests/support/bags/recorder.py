"""Builds ROS messages from a few values, and writes them as bags of any format with ``rosbags``."""

from collections.abc import Iterable, Mapping
from math import cos, sin
from pathlib import Path
from typing import Any, Literal, NamedTuple

import numpy as np
from rosbags.rosbag1 import Writer as Writer1
from rosbags.rosbag2 import CompressionFormat, CompressionMode, StoragePlugin
from rosbags.rosbag2 import Writer as Writer2
from rosbags.typesys import Stores, get_types_from_msg, get_typestore
from rosbags.typesys.store import Typestore

Format = Literal["ros1", "sqlite3", "mcap", "sqlite3-messages", "sqlite3-file", "mcap-chunks"]
COMPRESSION = {"messages": CompressionMode.MESSAGE, "file": CompressionMode.FILE, "chunks": CompressionMode.STORAGE}
BASE, NAME, ARRAY = 1, 2, 3
BYTES = {"byte": "uint8", "char": "uint8"}
"""The NumPy names of the ROS types whose names NumPy does not share."""


class Recorded(NamedTuple):
    """A message as a bag stores it. ``log`` is the time at which it was recorded, in nanoseconds."""

    topic: str
    log: int
    message: Any


def store(ros: Literal[1, 2] = 2, definitions: Mapping[str, str] | None = None) -> Typestore:
    """Return the standard ROS types together with those in ``definitions``, which maps names to .msg text."""
    types = get_typestore(Stores.ROS1_NOETIC if ros == 1 else Stores.ROS2_HUMBLE)
    for name, text in (definitions or {}).items():
        types.register(get_types_from_msg(text, name))
    return types


def message(types: Typestore, kind: str, values: Mapping[str, Any] | None = None) -> Any:
    """Create a message from values given by dotted name, with times in nanoseconds. Other fields are zero."""
    values = values or {}
    fields = {}
    for name, field_type in types.fielddefs[kind][1]:
        nested = {k.partition(".")[2]: v for k, v in values.items() if k.startswith(f"{name}.")}
        fields[name] = (
            values[name] if name in values and not _is_time(field_type) else _default(types, field_type, nested)
        )
        if name in values and _is_time(field_type):
            second, rest = divmod(values[name], 10**9)
            fields[name] = types.types[field_type[1]](second, rest)
    return types.types[kind](**fields)


def _is_time(field_type: Any) -> bool:
    return bool(field_type[1] == "builtin_interfaces/msg/Time")


def _default(types: Typestore, field_type: Any, values: Mapping[str, Any]) -> Any:
    """Return the value of a field: a nested message filled from ``values``, or else zero or empty."""
    if field_type[0] == NAME:
        return message(types, field_type[1], values)
    if field_type[0] == BASE:
        return {"string": "", "bool": False}.get(field_type[1][0], 0)
    (inner, description), count = field_type[1]
    if inner == BASE and description[0] != "string":
        return np.zeros(count if field_type[0] == ARRAY else 0, dtype=BYTES.get(description[0], description[0]))
    return [_default(types, (inner, description), {}) for _ in range(count if field_type[0] == ARRAY else 0)]


def odometry(types: Typestore, stamp: int, x: float, y: float, yaw: float) -> Any:
    """Create a nav_msgs/Odometry message for a planar pose."""
    orientation = {"pose.pose.orientation.z": sin(yaw / 2), "pose.pose.orientation.w": cos(yaw / 2)}
    values = {"header.stamp": stamp, "pose.pose.position.x": x, "pose.pose.position.y": y}
    return message(types, "nav_msgs/msg/Odometry", values | orientation)


def write_bag(path: Path, types: Typestore, messages: Iterable[Recorded], bag_format: Format = "sqlite3") -> Path:
    """Write a bag, and return the path that opens it."""
    if bag_format == "ros1":
        with Writer1(path.with_suffix(".bag")) as ros1_writer:
            connections = {}
            for topic, log, content in messages:
                kind = content.__msgtype__
                if topic not in connections:
                    connections[topic] = ros1_writer.add_connection(topic, kind, typestore=types)
                ros1_writer.write(connections[topic], log, types.serialize_ros1(content, kind))
        return path.with_suffix(".bag")
    storage, _, compression = bag_format.partition("-")
    writer = Writer2(path, version=9, storage_plugin=StoragePlugin[storage.upper()])
    if compression:
        writer.set_compression(COMPRESSION[compression], CompressionFormat.ZSTD)
    with writer:
        connections2 = {}
        for topic, log, content in messages:
            kind = content.__msgtype__
            if topic not in connections2:
                connections2[topic] = writer.add_connection(topic, kind, typestore=types)
            writer.write(connections2[topic], log, types.serialize_cdr(content, kind))
    return path

"""Reads the timestamp that a message's sender gave it."""

from collections.abc import Callable
from typing import TYPE_CHECKING, Any

from dgorl.logs.bags.fields import Definitions, fields_of

if TYPE_CHECKING:
    from dgorl.logs.bags.bag import Source

Stamp = Callable[[Any], int]
"""A function that returns the timestamp of a message in nanoseconds, which is 0 if the sender left it empty."""


def seconds(stamp: int) -> float:
    """Convert nanoseconds to seconds, rounded to the microsecond that a float resolves in Unix time."""
    return round(stamp * 1e-9, 6)


def header_stamp(bag: Source, topic: str) -> Stamp | None:
    """Return the timestamp getter for a topic, or None if its messages have no timestamp."""
    return stamp_getter(bag.definitions, bag.topics[topic].type)


def stamp_getter(definitions: Definitions, kind: str) -> Stamp | None:
    """Return the timestamp getter for a message type: its header, a ``stamp`` field, or PX4's microseconds."""
    fields = {name: content[1] for name, content in fields_of(definitions, kind).items()}
    if fields.get("header") == "std_msgs/msg/Header":
        return lambda message: nanoseconds(message.header.stamp)
    if fields.get("stamp") == "builtin_interfaces/msg/Time":
        return lambda message: nanoseconds(message.stamp)
    if kind.startswith("px4_msgs/") and "timestamp" in fields:
        return lambda message: 1000 * int(getattr(message, "timestamp_sample", 0) or message.timestamp)
    return None


def nanoseconds(time: Any) -> int:
    """Convert a ROS ``Time`` to nanoseconds."""
    return int(time.sec * 1_000_000_000 + time.nanosec)

"""A second DDS implementation, Eclipse Cyclone DDS, against which the node's fallback without rclpy is tested."""

from collections.abc import Callable
from functools import cache
from typing import Any

import numpy as np
from cyclonedds.core import Policy, Qos
from cyclonedds.domain import DomainParticipant
from cyclonedds.idl import IdlStruct, make_idl_struct, types
from cyclonedds.pub import DataWriter
from cyclonedds.sub import DataReader
from cyclonedds.topic import Topic
from cyclonedds.util import duration
from rosbags.typesys import Stores, get_typestore
from rosbags.typesys.store import Typestore

from tests.support.ros2.inbox import Inbox

BASE, NAME, ARRAY = 1, 2, 3
PRIMITIVES = {"bool": bool, "string": str, "byte": types.uint8, "char": types.uint8, "octet": types.uint8}
PRIMITIVES |= {f"{sign}int{bits}": getattr(types, f"{sign}int{bits}") for sign in ("", "u") for bits in (8, 16, 32, 64)}
PRIMITIVES |= {f"float{bits}": getattr(types, f"float{bits}") for bits in (32, 64)}

STORE: Typestore = get_typestore(Stores.ROS2_HUMBLE)
QOS = Qos(Policy.Reliability.Reliable(duration(seconds=5)), Policy.History.KeepLast(2000))


def mangled(kind: str) -> str:
    """Return the DDS name of a type such as ``nav_msgs/msg/Odometry``."""
    package, folder, name = kind.split("/")
    return f"{package}::{folder}::dds_::{name}_"


@cache
def dds_type(kind: str) -> type[IdlStruct]:
    fields = {name: _field_type(description) for name, description in STORE.fielddefs[kind][1]}
    return make_idl_struct(kind.split("/")[-1], mangled(kind), fields)


def _field_type(description: Any) -> Any:
    if description[0] == BASE:
        return PRIMITIVES[description[1][0]]
    if description[0] == NAME:
        return dds_type(description[1])
    inner, count = description[1]
    return types.array[_field_type(inner), count] if description[0] == ARRAY else types.sequence[_field_type(inner)]


def _converted(message: Any) -> Any:
    """Convert a ``rosbags`` message to the type that Cyclone expects."""
    if isinstance(message, np.ndarray):
        return message.tolist()
    if isinstance(message, list):
        return [_converted(one) for one in message]
    if not hasattr(message, "__msgtype__"):
        return message
    fields = [name for name, _ in STORE.fielddefs[message.__msgtype__][1]]
    return dds_type(message.__msgtype__)(**{name: _converted(getattr(message, name)) for name in fields})


class Cyclone:
    """A participant that uses ROS 2's conventions for topic and type names."""

    def __init__(self, domain: int) -> None:
        self._participant = DomainParticipant(domain)
        self._endpoints: list[Any] = []

    def publisher(self, topic: str, kind: str) -> Callable[[Any], None]:
        writer = DataWriter(self._participant, self._topic(topic, kind), QOS)
        self._endpoints.append(writer)
        return lambda message: writer.write(_converted(message))

    def subscribe(self, topic: str, kind: str) -> Inbox:
        reader = DataReader(self._participant, self._topic(topic, kind), QOS)
        self._endpoints.append(reader)
        return Inbox(lambda: [message for message in reader.take(1000) if isinstance(message, IdlStruct)])

    def close(self) -> None:
        self._endpoints.clear()
        del self._participant

    def _topic(self, topic: str, kind: str) -> Topic:
        return Topic(self._participant, f"rt{topic}", dds_type(kind))

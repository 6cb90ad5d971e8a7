"""Defines a ROS 2 message in the package ``dgorl_msgs`` for each class in :mod:`dgorl.measurements`.

The definitions are derived from the classes and stored in the MCAP file, so that any MCAP reader can decode them. An
optional field becomes a list with zero or one element. Timestamps stay in seconds, without rounding.
"""

import re
from collections.abc import Callable, Mapping
from dataclasses import fields
from functools import cache
from math import floor, pi
from operator import itemgetter
from struct import Struct, pack
from types import NoneType, UnionType
from typing import TYPE_CHECKING, Any, NamedTuple, Union, get_args, get_origin, get_type_hints

import msgspec
import numpy as np

from dgorl.measurements import ClockReading, Measurement

if TYPE_CHECKING:
    from rosbags.typesys.store import Typestore

PACKAGE = "dgorl_msgs/msg"
PLAIN: Mapping[type, str] = {float: "float64", int: "uint64", str: "string", bool: "bool"}
CLASSES: tuple[type, ...] = (*get_args(Measurement), ClockReading)
"""The measurement classes that an MCAP file stores. After adding a class or field, increase ``mcap.FORMAT_VERSION``."""
FIELDS_ADDED_IN = {"gyro_aided": 2, "nlos_probability": 3, "by_operator": 6}
"""The format version that added each field. In a file of an older version, the field takes its default value."""

_MARKED_NANOSECONDS = 0x71FEF9C1 * 10**9 + 0x31FDF8C0
_MARKED_FLOAT = -pi * 1e-200
"""The eight bytes of each of these values occur in no text, and in no plausible number of a message."""

TICK = f"{PACKAGE}/Tick"
TICK_DEFINITION = """\
# One update of a live robot. `now` is its time in seconds on the clock of that robot.
std_msgs/Header header
uint32 number
float64 now
# For each group of measurements accepted in this update, the clock of its timestamps (empty if shared).
string[] clocks
uint64[] epochs
# The epoch of the agent if it started with this update.
uint64[] started
"""


class TimedMessage(msgspec.Struct, frozen=True, gc=False):
    """A serialized message with its recording time in nanoseconds, its topic and the name of its type."""

    at: int
    topic: str
    kind: str
    data: bytes


def nanoseconds(stamp: float) -> int:
    """Convert seconds to ROS time. Multiplying a Unix time by 1e9 directly would be off by about 100 ns.

    ROS has no negative times, so an update that came before a log's first measurement at 0 s is recorded at zero.
    """
    whole = floor(stamp)
    return whole * 1_000_000_000 + round((stamp - whole) * 1e9) if stamp > 0.0 else 0


@cache
def _types(version: int) -> Typestore:
    from rosbags.typesys import Stores, get_types_from_msg, get_typestore

    types = get_typestore(Stores.ROS2_HUMBLE)
    for message in (message_of(kind, version) for kind in CLASSES):
        types.register(get_types_from_msg(message.definition, message.name))
    types.register(get_types_from_msg(TICK_DEFINITION, TICK))
    return types


class MessageFactory:
    """Creates standard ROS 2 messages and those of ``dgorl_msgs`` in a format version. Requires ``rosbags``."""

    def __init__(self, version: int) -> None:
        self.version, self.types = version, _types(version)
        self._time, self._header = (
            self.types.types[name] for name in ("builtin_interfaces/msg/Time", "std_msgs/msg/Header")
        )

    def __call__(self, name: str, *values: Any) -> Any:
        """Create a message from the values of its fields, in their order."""
        return self.types.types[name](*values)

    def header(self, at: int, frame: str = "") -> Any:
        """Create a header with a timestamp in nanoseconds."""
        return self._header(self._time(*divmod(at, 1_000_000_000)), frame)

    def timed(self, at: int, topic: str, message: Any) -> TimedMessage:
        """Serialize a message that is recorded on a topic at ``at`` nanoseconds."""
        kind = message.__msgtype__
        return TimedMessage(at, topic, kind, bytes(self.types.serialize_cdr(message, kind)))


class MessageTemplate:
    """Serializes the messages of one topic that differ only in their time and in some floats.

    ``build`` creates a message from a time in nanoseconds and ``count`` floats. It is called once, with marks that show
    where the serializer puts each value. Filling those places is ten times as fast as serializing each message.
    """

    def __init__(self, make: MessageFactory, topic: str, build: Callable[..., Any], count: int) -> None:
        at = _MARKED_NANOSECONDS
        values = [_MARKED_FLOAT * (k + 1) for k in range(count)]
        marked = make.timed(at, topic, build(at, *values))
        self._topic, self._kind = topic, marked.kind
        codes = "Q" + "d" * count
        marks = [pack(f"<{code}", value) for code, value in zip(codes, (_pack_time(at), *values), strict=True)]
        pieces = re.split(b"(%b)" % b"|".join(map(re.escape, marks)), marked.data)
        self._constants = tuple(piece for piece in pieces if piece not in marks)
        layout = (codes[marks.index(piece)] if piece in marks else f"{len(piece)}s" for piece in pieces)
        self._pack = Struct("<" + "".join(layout)).pack
        self._arrange = itemgetter(*map([*marks, *self._constants].index, pieces))

    def __call__(self, at: int, values: tuple[float, ...]) -> TimedMessage:
        """Return the message with these values, at ``at`` nanoseconds."""
        data = self._pack(*self._arrange((_pack_time(at), *values, *self._constants)))
        return TimedMessage(at, self._topic, self._kind, data)


def _pack_time(at: int) -> int:
    """Return the seconds and nanoseconds of a header as one number, because a short mark could occur by chance."""
    seconds, rest = divmod(at, 1_000_000_000)
    return seconds | rest << 32


class Message(NamedTuple):
    """The ROS message type for a measurement class, with the functions that encode and decode each field."""

    name: str
    definition: str
    encode: tuple[tuple[str, Callable[[Any], Any]], ...]
    decode: tuple[tuple[str, Callable[[Any], Any]], ...]


def message_of(kind: type, version: int = 1) -> Message:
    """Return the ROS message type for a measurement class in a format version.

    The message has the extra field ``part``. In a journal, it numbers the groups of measurements that arrived together.
    In other logs, it is 0.
    """
    hints = get_type_hints(kind)
    lines, encode, decode = ["std_msgs/Header header", "uint32 part"], [], []
    for field in fields(kind):
        if FIELDS_ADDED_IN.get(field.name, 1) > version:
            continue
        holds, maybe, listed = _plain(hints[field.name])
        lines.append(f"{PLAIN[holds]}{'[]' if maybe or listed else ''} {field.name}")
        encode.append((field.name, _encoder(holds, maybe, listed)))
        decode.append((field.name, _decoder(holds, maybe, listed)))
    name = f"{PACKAGE}/{kind.__name__}"
    return Message(name, "\n".join(lines) + "\n", tuple(encode), tuple(decode))


def _plain(hint: Any) -> tuple[type, bool, bool]:
    """Return a field's element type, whether it is optional, and whether it is a tuple."""
    options = get_args(hint) if get_origin(hint) in (Union, UnionType) else (hint,)
    (only,) = (option for option in options if option is not NoneType)
    listed = get_origin(only) is tuple
    return (get_args(only)[0] if listed else only), NoneType in options, listed


def _encoder(holds: type, maybe: bool, listed: bool) -> Callable[[Any], Any]:
    if not maybe and not listed:
        return lambda value: value
    values: Callable[[Any], Any] = (lambda v: v or ()) if listed else (lambda v: () if v is None else (v,))
    if holds is str:
        return lambda value: list(values(value))
    return lambda value: np.array(values(value), dtype=PLAIN[holds])


def _decoder(holds: type, maybe: bool, listed: bool) -> Callable[[Any], Any]:
    if not maybe and not listed:
        return holds
    if listed:
        return lambda value: tuple(map(holds, value)) if len(value) or not maybe else None
    return lambda value: holds(value[0]) if len(value) else None

"""Writes a log and its estimates as an MCAP file of ROS 2 messages, for Foxglove, Lichtblick and Rerun.

Each measurement is one message (see ``messages``) in the namespace of the robot that made it. The file also contains
standard messages that viewers can draw (see ``views``). The topic ``/dgorl/log`` holds the rest of the log, so that
``recorded`` can restore it.
"""

from collections.abc import Callable, Iterable, Iterator, Mapping
from dataclasses import fields
from heapq import merge
from operator import attrgetter
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any

import msgspec
import numpy as np

from dgorl.errors import LogError, MissingExtraError, pip_install
from dgorl.estimator.pipeline.saved.state import SavedState
from dgorl.io.text import as_dict
from dgorl.logs.bags.message_types import EXPORT_TOPIC
from dgorl.logs.convert.messages import (
    TICK,
    Message,
    MessageFactory,
    MessageTemplate,
    TimedMessage,
    message_of,
    nanoseconds,
)
from dgorl.logs.convert.views import Series, views
from dgorl.logs.journal import RunStart
from dgorl.logs.log import Log, Part, find_unreplayed
from dgorl.logs.simulated_ranges import SIMULATED_RANGES
from dgorl.measurements import ClockReading, Displacement, Odometry, Range, YawRate, known_at
from dgorl.sensing.kinds import robots_of
from dgorl.sensing.measurement_arrays import known_times

FORMAT_VERSION = 8
"""The version of DGORL's MCAP format. ``recorded`` reads the earlier ones too."""
ABOUT = EXPORT_TOPIC
TICKS = "/dgorl/ticks"
LAST = 2**31
"""The end of ROS time in seconds, because ROS stores the seconds of a timestamp in a signed 32-bit integer."""

Watch = Callable[[Iterable[TimedMessage]], Iterable[TimedMessage]]


class About(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """The JSON message on the topic ``/dgorl/log``, which holds everything in a log that is not a measurement.

    If the log was recorded by a live robot, ``live`` names that robot, and ``run_settings`` maps the number of the
    first update after each start of its agent to the settings that it was started with. ``states`` maps it to the
    saved state that it restored, and ``stops`` maps the number of a part to its ``stop``.
    ``simulated_ranges`` says whether simulated ranges were added to a recording.
    """

    robots: tuple[str, ...]
    starts: dict[str, tuple[float, tuple[float, float, float]]]
    configuration: dict[str, Any]
    live: str | None = None
    version: int = 1
    run_settings: dict[int, dict[str, Any]] = msgspec.field(default_factory=dict)
    states: dict[int, SavedState] = msgspec.field(default_factory=dict)
    stops: dict[int, tuple[str, float]] = msgspec.field(default_factory=dict)
    simulated_ranges: bool = False


def write_mcap(log: Log, path: Path, estimates: Iterable[Series] = (), watch: Watch = iter) -> None:
    """Write a log and its estimates to an MCAP file.

    Raises LogError for values that ROS cannot hold, MissingExtraError without ``rosbags``, and OSError.
    """
    try:
        from rosbags.rosbag2 import CompressionFormat, CompressionMode, StoragePlugin, Writer
    except ImportError as error:
        raise MissingExtraError(
            f"{path}: writing MCAP requires the rosbags package: {pip_install('rosbags')}"
        ) from error

    _check_times(log)
    make = MessageFactory(FORMAT_VERSION)
    with TemporaryDirectory(prefix=".unfinished-", dir=path.parent) as folder:
        writer = Writer(Path(folder, "bag"), version=9, storage_plugin=StoragePlugin.MCAP)
        writer.set_compression(CompressionMode.STORAGE, CompressionFormat.ZSTD)
        connections: dict[str, Any] = {}
        with writer:
            for message in watch(_messages(log, make, estimates)):
                if (topic := message.topic) not in connections:
                    connections[topic] = writer.add_connection(topic, message.kind, typestore=make.types)
                writer.write(connections[topic], message.at, message.data)
        Path(folder, "bag", "bag.mcap").replace(path)


def _find_states(log: Log) -> dict[int, SavedState]:
    steps = log.live.steps if log.live else ()
    return {k: step.state for k, step in enumerate(steps) if isinstance(step, RunStart) and step.state}


def _find_stops(log: Log) -> dict[int, tuple[str, float]]:
    parts = (part for step in (log.live.steps if log.live else ()) for part in step.admitted)
    return {k: part.stop for k, part in enumerate(parts) if part.stop}


def _check_times(log: Log) -> None:
    stamps = known_times(log.measurements).tolist()
    stamps += [m.start for m in log.measurements if isinstance(m, (Odometry, Displacement))]
    stamps += [rows[k, 0] for rows in log.truth.values() if len(rows) for k in (0, -1)]
    if stamps and not 0.0 <= min(stamps) <= max(stamps) < LAST:
        span = f"{min(stamps):.12g} to {max(stamps):.12g} s"
        raise LogError(log.path, None, f"ROS counts seconds from 0 to 2^31, but this log spans {span}; shift its times")


def _messages(log: Log, make: MessageFactory, estimates: Iterable[Series]) -> Iterator[TimedMessage]:
    """Yield all ROS messages of the MCAP file in time order, beginning with the description of the log."""
    streams = _measurements(log, make), _unreplayed(log, make), *views(log, make, estimates)
    merged = merge(*streams, key=attrgetter("at"))
    first = next(merged, None)
    starts = {robot: (start.stamp, start.pose) for robot, start in log.starts.items()}
    live = log.live.robot if log.live else None
    steps = log.live.steps if log.live else ()
    runs = {k: as_dict(dict(step.settings)) for k, step in enumerate(steps) if isinstance(step, RunStart)}
    states = _find_states(log)
    stops = _find_stops(log)
    simulated_ranges = SIMULATED_RANGES in log.notes
    settings = as_dict(dict(log.configuration))
    about = About(log.robots, starts, settings, live, make.version, runs, states, stops, simulated_ranges)
    yield make.timed(first.at if first else 0, ABOUT, make("std_msgs/msg/String", msgspec.json.encode(about).decode()))
    yield from () if first is None else (first,)
    yield from merged


def _measurements(log: Log, make: MessageFactory) -> Iterator[TimedMessage]:
    """Yield a log's measurements as ROS messages in arrival order.

    If a live robot recorded the log, also yield one message for each update of its estimator.
    """
    encode = _Encoder(make, log.path)
    if log.live is None:
        for measurement in log.measurements:
            yield encode(measurement, nanoseconds(known_at(measurement)), 0)
        return
    parts, latest = 0, 0
    for number, step in enumerate(log.live.steps):
        at = latest = max(nanoseconds(step.now), latest)  # Time in the file must not follow a clock that was set back.
        for part, admitted in enumerate(step.admitted, parts):
            for known in (*admitted.measurements, *admitted.readings):
                yield encode(known, at, part)
        parts += len(step.admitted)
        began = [] if step.started is None else [step.started[1]]
        yield make.timed(
            at, TICKS, make(TICK, make.header(at), number, step.now, *_clocks(step.admitted), _whole(began))
        )


def _unreplayed(log: Log, make: MessageFactory) -> Iterator[TimedMessage]:
    """Yield the measurements that an overloaded agent left out, as a last part that belongs to no update."""
    encode = _Encoder(make, log.path)
    part = sum(len(step.admitted) for step in log.live.steps) if log.live else 0
    for measurement in find_unreplayed(log):
        yield encode(measurement, nanoseconds(known_at(measurement)), part)


def _clocks(parts: Iterable[Part]) -> tuple[list[str], Any]:
    clocks = [part.clock or ("", 0) for part in parts]
    return [robot for robot, _ in clocks], _whole([epoch for _, epoch in clocks])


def _whole(numbers: list[int]) -> Any:
    return np.array(numbers, dtype=np.uint64)


def _list_floats(kind: type) -> list[str]:
    return [field.name for field in fields(kind) if field.type is float]


_FREQUENT: Mapping[type, tuple[Callable[[Any], Any], Callable[[Any], Any]]] = {
    kind: (attrgetter(*_list_floats(kind)), attrgetter(*(each.name for each in fields(kind) if each.type is not float)))
    for kind in (Odometry, YawRate, Range)
}
"""The classes that make up most of a log, each with the getters of its floats and of its other fields."""
_MOST_TEMPLATES = 2000
"""Ranges that each state their own σ or exchange number share no template, so the number is bounded."""


class _Encoder:
    """Converts DGORL's measurements to ROS messages of the package ``dgorl_msgs``."""

    def __init__(self, make: MessageFactory, path: Path) -> None:
        self._make, self._path = make, path
        self._known: dict[type, Message] = {}
        self._templates: dict[tuple[object, ...], MessageTemplate] = {}

    def __call__(self, measurement: Any, at: int, part: int) -> TimedMessage:
        """Convert a measurement that arrived at ``at`` nanoseconds. Raises LogError for an integer above 64 bits."""
        kind = type(measurement)
        if part or kind not in _FREQUENT:
            return self._make.timed(at, *self._build(measurement, at, part))
        get_floats, get_others = _FREQUENT[kind]
        key = kind, get_others(measurement)
        if (template := self._templates.get(key)) is None:
            if len(self._templates) >= _MOST_TEMPLATES:
                return self._make.timed(at, *self._build(measurement, at, part))
            template = self._templates[key] = self._make_template(measurement)
        return template(at, get_floats(measurement))

    def _make_template(self, example: Any) -> MessageTemplate:
        """Return the template for the measurements that differ from an example only in their floats."""
        names = _list_floats(type(example))

        def build(at: int, *values: float) -> Any:
            return self._build(example, at, 0, dict(zip(names, values, strict=True)))[1]

        return MessageTemplate(self._make, self._build(example, 0, 0)[0], build, len(names))

    def _build(self, measurement: Any, at: int, part: int, floats: Mapping[str, float] = {}) -> tuple[str, Any]:
        """Return the topic and the message of a measurement, with some ``floats`` in place of its fields."""
        kind = type(measurement)
        message = self._known.get(kind)
        if message is None:
            message = self._known[kind] = message_of(kind, self._make.version)
        author = measurement.robot if kind is ClockReading else robots_of(measurement)[0]
        try:
            values = [encode(floats.get(field, getattr(measurement, field))) for field, encode in message.encode]
        except OverflowError as error:
            raise LogError(
                self._path, None, f"a number is too large for ROS, whose integers have 64 bits: {error}"
            ) from error
        header = self._make.header(at, f"{author}/base_link")
        return f"/{author}/{kind.__name__.lower()}", self._make(message.name, header, part, *values)

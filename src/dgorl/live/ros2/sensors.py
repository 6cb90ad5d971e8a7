"""Convert a topic's messages to the agent's JSON lines, with the same topic map and conventions as for bags."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from pathlib import Path
from typing import TYPE_CHECKING, Any

from dgorl.errors import LogError, MeasurementError
from dgorl.kinds import robots_of
from dgorl.live.agent.sensor_lines import line_of
from dgorl.live.ros2.decoding import UndecodableMessage, decode
from dgorl.live.ros2.live_map import IMU
from dgorl.live.ros2.odometry import PoseSteps, TwistSteps
from dgorl.logs.bags.bag import Topic
from dgorl.logs.bags.fields import Definitions
from dgorl.logs.bags.harvest import ExtractedData, MessageCallback, message_callbacks
from dgorl.logs.bags.imu import GyroReader
from dgorl.logs.bags.mapping import BagMap, Robot
from dgorl.logs.bags.message_types import TWISTS
from dgorl.logs.bags.poses import seconds
from dgorl.logs.bags.stamps import header_stamp
from dgorl.logs.bags.transforms import TransformTree

if TYPE_CHECKING:
    from rosbags.typesys.store import Typestore

DELAY_SAMPLES = 50
"""The delay between timestamp and arrival is measured for this many messages of each topic."""


@dataclass(frozen=True)
class _LiveSource:
    """Presents one live topic to the bag readers as if it were a bag."""

    path: Path
    topics: Mapping[str, Topic]
    definitions: Definitions


class TopicReader:
    """Decodes one topic's messages and applies the topic map to them. It is not thread-safe.

    The results accumulate in ``harvest``. ``delays`` holds the delays of the first messages in seconds.
    """

    def __init__(
        self,
        bag_map: BagMap,
        topic: str,
        message_type: str,
        layouts: Sequence[Typestore],
        skipped: Counter[str] | None = None,
    ) -> None:
        self.harvest = ExtractedData(skipped=Counter() if skipped is None else skipped)
        self.delays: list[float] = []
        self.uses_arrival_time = False
        self._map, self._topic, self._type, self._layouts = bag_map, topic, message_type, list(layouts)
        self._layout: Typestore | None = None
        self._takers: list[MessageCallback] = []

    def read(self, raw: bytes, arrival_ns: int) -> tuple[Any, int]:
        """Process a CDR message, and return the decoded message and its timestamp in nanoseconds.

        A message without a timestamp gets its arrival time. Raises LogError if the topic map does not fit the message
        type, and UndecodableMessage if the bytes fit none of the layouts.
        """
        message = self._decode(raw)
        stamp_ns = self._stamp_of(message) if self._stamp_of else 0
        if stamp_ns and len(self.delays) < DELAY_SAMPLES:
            self.delays.append((arrival_ns - stamp_ns) * 1e-9)
        for take in self._takers:
            take(message, stamp_ns or arrival_ns)
        return message, stamp_ns or arrival_ns

    def _decode(self, raw: bytes) -> Any:
        """Decode a message with the type definition that worked last, or else with any other candidate.

        The definition that worked last may be wrong, because a message with an empty array fits all of them.
        """
        failure: Exception = UndecodableMessage(f"the definition of {self._type} is unknown")
        for layout in sorted(self._layouts, key=lambda layout: layout is not self._layout):
            try:
                message = decode(layout, self._type, raw)
                if layout is not self._layout:
                    self._bind(layout)
                return message
            except UndecodableMessage as error:
                failure = failure if isinstance(failure, LogError) else error
            except LogError as error:
                failure = error if self._layout is None else failure
        raise failure

    def _bind(self, layout: Typestore) -> None:
        source = _LiveSource(Path(self._topic), {self._topic: Topic(self._topic, self._type, 1)}, layout.fielddefs)
        self._takers = message_callbacks(source, self._map, self.harvest).get(self._topic, [])
        self._stamp_of = None if self._map.stamps == "log" else header_stamp(source, self._topic)
        self._layout, self.uses_arrival_time = layout, self._stamp_of is None


class TopicSensor:
    """Produces one robot's JSON lines from one topic.

    Measurements that other robots made are left to their agents; ``other_robots`` collects their names. ``skipped``
    counts invalid input by reason. ``static_transforms`` gives the mounting of the IMU.
    """

    def __init__(
        self,
        robot: str,
        bag_map: BagMap,
        topic: str,
        message_type: str,
        layouts: Sequence[Typestore],
        skipped: Counter[str] | None = None,
        static_transforms: TransformTree | None = None,
    ) -> None:
        rules = _with_twist_fields(rules_for(bag_map, robot, topic), robot, message_type)
        self.reader = TopicReader(rules, topic, message_type, layouts, skipped)
        self.skipped = self.reader.harvest.skipped
        self.other_robots: set[str] = set()
        self._robot, self._topic = robot, topic
        self._poses: PoseSteps | None = None
        self._twists = TwistSteps(robot)
        imu = bag_map.robots[robot].imu
        self._gyro = GyroReader(robot, imu, static_transforms) if imu and imu.topic == topic else None
        if self._gyro is not None:
            if message_type != IMU:
                raise bag_map.error(f"robots.{robot}.imu", f"{topic} must be a {IMU}, but is a {message_type}")
            self._gyro.skipped = self.skipped

    def lines(self, raw: bytes, arrival_ns: int) -> Iterator[bytes]:
        """Convert one serialized ROS message to zero or more JSON measurement lines for the agent.

        Raises the same errors as :meth:`TopicReader.read`.
        """
        message, stamp_ns = self.reader.read(raw, arrival_ns)
        harvest, robot = self.reader.harvest, self._robot
        if self._gyro is not None and (sample := self._gyro.read(message, seconds(stamp_ns))) is not None:
            yield line_of(sample)
        if robot in harvest.odometry:
            self._poses = self._poses or PoseSteps(robot, self.skipped, always_sum=self.reader.uses_arrival_time)
            yield from map(line_of, self._poses.consume(harvest.odometry[robot]))
        if robot in harvest.twists:
            yield from map(line_of, self._twists.consume(harvest.twists[robot]))
        measurements, harvest.readings[:] = harvest.readings[:], ()
        for measurement in measurements:
            if (author := robots_of(measurement)[0]) != robot:
                self.other_robots.add(author)
                continue
            try:
                yield line_of(measurement)
            except MeasurementError as error:
                self.skipped[f"{error}, on {self._topic}"] += 1


def _with_twist_fields(bag_map: BagMap, robot: str, message_type: str) -> BagMap:
    """Return the topic map with the fields ``v`` and ``omega`` filled in if the odometry is a standard twist message.

    The user then does not have to name these fields.
    """
    entry = bag_map.robots[robot]
    if message_type not in TWISTS or entry.odometry is None or entry.odometry.v is not None:
        return bag_map
    twist = "twist." * (("Stamped" in message_type) + ("Covariance" in message_type))
    source = replace(entry.odometry, v=f"{twist}linear.x", omega=f"{twist}angular.z")
    return replace(bag_map, robots={**bag_map.robots, robot: replace(entry, odometry=source)})


def rules_for(bag_map: BagMap, robot: str, topic: str) -> BagMap:
    """Return the part of a map from topics to sensors that applies to ``topic``, without other robots' odometry."""

    def restrict(name: str, entry: Robot) -> Robot:
        is_here = name == robot and entry.odometry is not None and entry.odometry.topic == topic
        return replace(entry, truth=None, imu=None, odometry=entry.odometry if is_here else None)

    robots = {name: restrict(name, entry) for name, entry in bag_map.robots.items()}
    readings = tuple(rule for rule in bag_map.readings if rule.pattern.fullmatch(topic))
    return replace(bag_map, robots=robots, readings=readings)

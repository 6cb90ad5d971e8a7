"""Convert a topic's messages to the agent's JSON lines, with the same topic map and conventions as for bags."""

from collections import Counter
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from pathlib import Path
from typing import TYPE_CHECKING, Any

from dgorl.errors import LogError, MeasurementError
from dgorl.findings import Code
from dgorl.live.agent.own_sensors import LATE_INPUT_S, STARTUP_S
from dgorl.live.agent.sensor_lines import fix_line, line_of
from dgorl.live.ros2.decoding import UndecodableMessage, decode
from dgorl.live.ros2.header_clock import OTHER_CLOCK_NS, HeaderClock
from dgorl.live.ros2.live_map import IMU
from dgorl.live.ros2.odometry import LiveOdometry
from dgorl.logs.bags.antennas import RADIO_SECTIONS, frame_of
from dgorl.logs.bags.bag import Topic
from dgorl.logs.bags.fields import Definitions, FieldError
from dgorl.logs.bags.fix_messages import open_fix_reader
from dgorl.logs.bags.harvest import ExtractedData, MessageCallback, measurement_callbacks
from dgorl.logs.bags.imu import Averager, GyroReader
from dgorl.logs.bags.lift_messages import FlightCheck
from dgorl.logs.bags.mapping import BagMap
from dgorl.logs.bags.message_types import TF
from dgorl.logs.bags.pose_messages import PoseReader, PoseSample, for_type, is_selected, source_reader
from dgorl.logs.bags.stamps import header_stamp, seconds
from dgorl.logs.bags.tf_fixes import TfFixReader
from dgorl.logs.bags.transforms import TransformTree
from dgorl.logs.log import attribute_to_robot
from dgorl.measurements import WORLD, Height, Measurement, Range
from dgorl.sensing.faults import SensorFault
from dgorl.sensing.kinds import robots_of
from dgorl.sensing.lifts import Sway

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
    """Decodes one topic's messages and applies the topic map to them, for one robot. It is not thread-safe.

    The measurements between robots accumulate in ``harvest``. ``delays`` holds the delays of the first messages in
    seconds.
    """

    def __init__(
        self,
        bag_map: BagMap,
        robot: str,
        topic: str,
        message_type: str,
        layouts: Sequence[Typestore],
        skipped: Counter[str] | None = None,
    ) -> None:
        self.harvest = ExtractedData(skipped=Counter() if skipped is None else skipped)
        self.delays: list[float] = []
        self.uses_arrival_time = False
        entry = bag_map.robots[robot]
        self.odometry = (
            for_type(entry.odometry, message_type) if entry.odometry and entry.odometry.topic == topic else None
        )
        self._map = replace(bag_map, readings=tuple(rule for rule in bag_map.readings if rule.pattern.fullmatch(topic)))
        self._robot, self._topic, self._type, self._layouts = robot, topic, message_type, list(layouts)
        self._offset_ns = round(entry.time_offset * 1e9)
        self.is_latched = entry.fix is not None and entry.fix.topic == topic and entry.fix.is_latched
        """Whether an old timestamp is normal, and no sign of another clock."""
        self.clock = HeaderClock(may_shift=bag_map.stamps is None and not entry.time_offset and not self.is_latched)
        self.odometry_shift_ns = 0
        """The shift of the robot's odometry. A latched topic takes it over, because its delays prove nothing."""
        self._layout: Typestore | None = None
        self._takers: list[MessageCallback] = []
        self._read_poses: PoseReader = lambda _: ()

    def read(self, raw: bytes, arrival_ns: int) -> tuple[Any, int, list[tuple[PoseSample, int]]]:
        """Process a CDR message. Return it decoded, its timestamp in nanoseconds, and its odometry with timestamps.

        A message without a timestamp gets its arrival time. Raises LogError if the topic map does not fit the message
        type, and UndecodableMessage if the bytes fit none of the layouts.
        """
        message = self._decode(raw)
        stamp_ns = self._timed(self._stamp_of(message) if self._stamp_of else 0, arrival_ns)
        for take in self._takers:
            take(message, stamp_ns)
        poses = [pose for pose in self._read_poses(message) if self.odometry and is_selected(self.odometry, pose)]
        is_tf = self._type in TF
        return message, stamp_ns, [(p, self.time_transform(p.stamp, arrival_ns) if is_tf else stamp_ns) for p in poses]

    def time_transform(self, header_ns: int, arrival_ns: int) -> int:
        """Return the time of one transform of a TF message in nanoseconds, on the team's clock."""
        return self._timed(0 if self.uses_arrival_time else header_ns, arrival_ns)

    def _timed(self, header_ns: int, arrival_ns: int) -> int:
        """Return the time of a measurement on the team's clock."""
        if not header_ns:
            return arrival_ns + self._offset_ns
        if self.is_latched and header_ns + self.odometry_shift_ns < arrival_ns + OTHER_CLOCK_NS:
            header_ns += self.odometry_shift_ns
        delay = arrival_ns - header_ns - self._offset_ns
        if len(self.delays) < DELAY_SAMPLES:
            self.delays.append(min(delay, delay + self._offset_ns, key=abs) * 1e-9)
        return self.clock.convert(header_ns + self._offset_ns, arrival_ns)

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
        self._takers = measurement_callbacks(source, self._map, self.harvest).get(self._topic, [])
        if self.odometry is not None:
            try:
                self._read_poses = source_reader(layout.fielddefs, self._type, self.odometry)
            except FieldError as error:
                raise self._map.error(f"robots.{self._robot}.odometry", str(error)) from error
        self._stamp_of = None if self._map.stamps == "log" else header_stamp(source, self._topic)
        is_stamped = self._stamp_of is not None or (self._type in TF and self._map.stamps != "log")
        self._layout, self.uses_arrival_time = layout, not is_stamped


class TopicSensor:
    """Produces one robot's JSON lines from one topic.

    Measurements that other robots made are left to their agents; ``other_robots`` collects their names. ``skipped``
    counts invalid input by reason. ``static_transforms`` gives the mountings of the sensors. ``antenna_frames`` maps
    the frames of the robot's radio messages to the time of the first. ``flight`` is given if lifts are detected. It
    then receives the robot's poses and heights, and ``sway`` is what the last message has shown.
    ``has_odometry_heights`` is as the setting ``heights_from_odometry``.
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
        flight: FlightCheck | None = None,
        *,
        has_odometry_heights: bool | None = False,
    ) -> None:
        self.sway = Sway.NONE
        self._flight = flight
        self.reader = TopicReader(bag_map, robot, topic, message_type, layouts, skipped)
        self._late_since: float | None = None
        self._first_arrival_ns: int | None = None
        self.skipped = self.reader.harvest.skipped
        self.other_robots: set[str] = set()
        self.antenna_frames: dict[str, float] = {}
        self._robot, self._topic = robot, topic
        self._senders, self._beacons = bag_map.passive if robot == WORLD else {robot}, bag_map.beacons
        self.odometry_frames: tuple[float, str, str] | None = None
        """The time of the first odometry in seconds, and the names that it gives to its frame and the robot's."""
        self._tree = tree = TransformTree(robot) if static_transforms is None else static_transforms
        source, imu = self.reader.odometry, bag_map.robots[robot].imu
        self.odometry = (
            LiveOdometry(bag_map, robot, source, tree, self.skipped, gives_heights=has_odometry_heights)
            if source
            else None
        )
        self._gyro = GyroReader(robot, imu, tree, self.skipped) if imu and imu.topic == topic else None
        fix = bag_map.robots[robot].fix
        has_fixes = fix is not None and fix.topic == topic
        self.fixes = open_fix_reader(bag_map, robot, message_type, tree, self.skipped) if has_fixes else None
        self._has_started = False
        self._averager = Averager()
        self._is_radio = any(rule.section in RADIO_SECTIONS and rule.topics([topic]) for rule in bag_map.readings)
        if self._gyro is not None and message_type != IMU:
            raise bag_map.error(f"robots.{robot}.imu", f"{topic} must be a {IMU}, but is a {message_type}")

    @property
    def faults(self) -> list[SensorFault]:
        """The faults of the odometry on this topic, and its missing transform or backlog for as long as that lasts."""
        faults = [] if self.odometry is None else self.odometry.faults
        if isinstance(self.fixes, TfFixReader) and not self.fixes.has_pose and self._has_started:
            began = seconds(self._first_arrival_ns or 0)
            sensor = f"fix topic {self._topic}"
            symptom = "has no pose"
            action = "there are no fixes"
            fault = SensorFault(self._robot, sensor, began, symptom, action, self.fixes.missing_link, Code.FIX_MISSING)
            faults = [*faults, fault]
        if isinstance(self.fixes, TfFixReader) and (conflict := self.fixes.fault):
            faults = [*faults, conflict]
        if (since := self._late_since) is None:
            return faults
        symptom = f"arrives {self.reader.clock.backlog_ns * 1e-9:.1f} s late"
        advice = "reduce the CPU load; if the driver uses another clock, set `stamps: log` in the topic map"
        action = "its timestamps are kept"
        late = SensorFault(self._robot, f"topic {self._topic}", since, symptom, action, advice, Code.INPUT_LATE)
        return [*faults, late]

    def lines(self, raw: bytes, arrival_ns: int) -> Iterator[bytes]:
        """Convert one serialized ROS message to zero or more JSON measurement lines for the agent.

        Raises the same errors as :meth:`TopicReader.read`.
        """
        message, stamp_ns, poses = self.reader.read(raw, arrival_ns)
        if self._first_arrival_ns is None:
            self._first_arrival_ns = arrival_ns
        self._has_started = arrival_ns - self._first_arrival_ns > STARTUP_S * 1e9
        is_late = self._has_started and self.reader.clock.backlog_ns > LATE_INPUT_S * 1e9
        self._late_since = (self._late_since or seconds(stamp_ns)) if is_late else None
        yield from self._fix_lines(message, stamp_ns, arrival_ns)
        measurements: list[Measurement] = []
        self.sway = Sway.NONE
        if self._gyro is not None and (sample := self._gyro.read(message, seconds(stamp_ns))) is not None:
            measurements += self._averager.add(sample)
            if self._flight is not None:
                self.sway = self._gyro.measure_sway(message, sample.stamp)
        for pose, pose_ns in poses:
            assert self.odometry is not None
            if self._flight is not None:
                self._flight.add_pose(pose)
            self._tree.odometry_frame = pose.child_frame
            self._tree.odometry_parent = pose.frame
            self.odometry_frames = self.odometry_frames or (seconds(pose_ns), pose.frame, pose.child_frame)
            measurements += self.odometry.add(pose, pose_ns, has_jitter=self.reader.uses_arrival_time)
        measurements += self.reader.harvest.readings
        self.reader.harvest.readings.clear()
        for given in measurements:
            measurement = attribute_to_robot(given, self._beacons) if isinstance(given, Range) else given
            if (author := robots_of(measurement)[0]) not in self._senders:
                self.other_robots.add(author)
                continue
            if self._flight is not None and isinstance(measurement, Height):
                self._flight.add_height(measurement.z)
            if self._is_radio and frame_of(message).lstrip("/") in self._tree:
                self.antenna_frames.setdefault(frame_of(message), seconds(stamp_ns))
            try:
                yield line_of(measurement, author if self._robot == WORLD else None)
            except MeasurementError as error:
                self.skipped[f"{error}, on {self._topic}"] += 1

    def _fix_lines(self, message: Any, stamp_ns: int, arrival_ns: int) -> Iterator[bytes]:
        if (reader := self.fixes) is None:
            return
        items: list[tuple[int, Any]] = [(stamp_ns, message)]
        if isinstance(reader, TfFixReader):
            items = [(self.reader.time_transform(header, arrival_ns), pose) for header, pose in reader.select(message)]
        for item_ns, item in items:
            if fix := reader.read(item, seconds(item_ns)):
                yield fix_line(fix, hold=reader.source.is_held, is_gnss=reader.is_gnss)

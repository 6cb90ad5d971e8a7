"""Reads the odometry, gyro and ground truth of one robot from a bag."""

from collections import Counter, defaultdict
from collections.abc import Callable, Iterable
from dataclasses import dataclass, field, replace
from operator import attrgetter
from typing import Any, NamedTuple

import numpy as np

from dgorl.errors import LogError, MeasurementError
from dgorl.logs.bags.bag import Bag
from dgorl.logs.bags.fields import FieldError
from dgorl.logs.bags.harvest import require_topic
from dgorl.logs.bags.imu import Averager, GyroReader, Mounting
from dgorl.logs.bags.lift_messages import FlightCheck
from dgorl.logs.bags.mapping import BagMap, ImuSource, PoseSource
from dgorl.logs.bags.message_types import IMU, TF
from dgorl.logs.bags.naming import robot_in_topic
from dgorl.logs.bags.pose_messages import for_type, is_selected, source_reader
from dgorl.logs.bags.stamps import header_stamp, seconds
from dgorl.logs.bags.trajectory import Trajectory, TrajectoryError
from dgorl.logs.bags.transforms import TransformTree, is_odometry_frame
from dgorl.measurements import Movement, YawRate
from dgorl.se2 import Array
from dgorl.sensing.faults import SensorFault
from dgorl.sensing.lifts import Sway
from dgorl.sensing.steps import convert_recording

WRITE_A_MAP = (
    "`dgorl inspect BAG --write topics.yaml` writes a topic map to edit, and `--topic-map topics.yaml` applies it"
)


class Stream(NamedTuple):
    """The messages of a topic that come from one sensor, and therefore from one clock.

    ``select`` takes a message and its publisher. For each item in the message that comes from this sensor, it yields
    the header timestamp (0 if there is none) and the item. ``take`` receives an item and its final timestamp.
    Timestamps are in nanoseconds.
    """

    name: str
    topic: str
    robot: str | None
    select: Callable[[Any, str], Iterable[tuple[int, Any]]]
    take: Callable[[Any, int], None]
    is_odometry: bool = False


@dataclass
class Account:
    """Collects what the bag reader leaves out, assumes or does not read, so that the user can be told."""

    skipped: Counter[str] = field(default_factory=Counter)
    unread: dict[str, str] = field(default_factory=dict)
    notes: list[str] = field(default_factory=list)
    faults: list[SensorFault] = field(default_factory=list)


def whole_messages(bag: Bag, topic: str) -> Callable[[Any, str], list[tuple[int, Any]]]:
    """Return the ``select`` of a :class:`Stream` that takes every message of a topic."""
    stamp = header_stamp(bag, topic) or (lambda _: 0)
    return lambda message, _: [(stamp(message), message)]


class RobotMotion:
    """Collects one robot's messages through ``streams``, and converts them once the whole bag has been read.

    ``robot`` is its entry of the topic map, to which the conversions add what they infer. Raises LogError if the topic
    map does not fit the bag.
    """

    def __init__(self, bag: Bag, bag_map: BagMap, name: str, account: Account) -> None:
        self._bag, self._map, self._name, self._account = bag, bag_map, name, account
        self.robot = robot = bag_map.robots[name]
        self.tree = _fixed_transforms(bag, name, bag_map)
        self.gyro: GyroReader | None = None
        self.flight = FlightCheck()
        self.sways: list[tuple[float, Sway]] = []
        """The times in seconds at which the IMU showed a sway, with its strength."""
        self.positions = np.zeros((0, 7))
        """The fields of a ``Position`` for each pose that :meth:`odometry` has converted."""
        self._trajectories: dict[str, Trajectory] = {}
        self._yaw_rates: list[YawRate] = []
        self._offset_ns = round(robot.time_offset * 1e9)
        sources = {"odometry": robot.odometry, "truth": robot.truth}
        self.streams = [self._pose_stream(key, source) for key, source in sources.items() if source is not None]
        if robot.imu is not None:
            self.streams.append(self._imu_stream(robot.imu))

    def odometry(self, *, has_jitter: bool) -> list[Movement]:
        """Return the robot's odometry in time order. Raises LogError."""
        if (source := self.robot.odometry) is None:
            return []
        trajectory, skipped = self._trajectories["odometry"], self._account.skipped
        if not len(trajectory) and (source.frame or source.child_frame or source.publisher):
            raise self._error("odometry", f"no message on {source.topic} has the given frames or publisher")
        stamps, rows = trajectory.in_time_order()
        if len(stamps) < len(trajectory):
            skipped[f"odometry with a repeated timestamp on {source.topic}"] += len(trajectory) - len(stamps)
        times = list(map(seconds, stamps.tolist()))
        try:
            trajectory.check_publishers()
            geometry = trajectory.geometry()
            reading = geometry.stream_source(self._name, has_jitter=has_jitter)
            steps, form, faults = convert_recording(
                reading,
                times,
                lambda: geometry.samples(stamps, rows),
                lambda _, reason, count: skipped.update({reason: count}),
            )
        except (TrajectoryError, MeasurementError) as error:
            raise self._error("odometry", str(error)) from error
        self._account.notes += geometry.notes
        self._account.faults += faults
        self.positions = geometry.positions(stamps, rows)
        use = source.use if form is reading.form else str(form)
        self.robot = replace(self.robot, odometry=replace(geometry.source, use=use))
        if not steps:
            self._account.unread[f"{source.topic} for {self._name}"] = "it has fewer than two valid messages"
        return steps

    def truth(self) -> Array | None:
        """Return the ground truth as rows of t, x, y, yaw and z (T, 5), or None if it is missing or unusable.

        Unusable ground truth is reported to the user, and does not stop the run.
        """
        if (source := self.robot.truth) is None:
            return None
        try:
            rows, geometry = self._trajectories["truth"].truth(self._account.skipped)
        except TrajectoryError as error:
            self._account.unread[source.topic] = f"{error} (topic map key `robots.{self._name}.truth`)"
            return None
        self._account.notes += geometry.notes
        return rows if len(rows) else None

    def yaw_rates(self) -> list[YawRate]:
        """Return the gyro samples in time order."""
        if (
            self.robot.imu is not None
            and self.gyro is not None
            and self.gyro.mounting not in (None, Mounting.TOPIC_MAP)
        ):
            self._account.notes.append(f"The mounting of {self.robot.imu.topic} was taken from {self.gyro.mounting}.")
        averager = Averager()
        return [mean for sample in sorted(self._yaw_rates, key=attrgetter("stamp")) for mean in averager.add(sample)]

    def _pose_stream(self, key: str, source: PoseSource) -> Stream:
        bag, topic, is_odometry = self._bag, source.topic, key == "odometry"
        require_topic(bag, self._map, f"robots.{self._name}.{key}", topic)
        try:
            read = source_reader(bag.definitions, bag.topics[topic].type, source)
        except FieldError as error:
            raise self._error(key, str(error)) from error

        def select(message: Any, publisher: str) -> list[tuple[int, Any]]:
            return [(sample.stamp, sample) for sample in read(message) if is_selected(source, sample, publisher)]

        def take(sample: Any, stamp: int) -> None:
            trajectory.add(sample, stamp + self._offset_ns * is_odometry)
            if is_odometry:
                self.flight.add_pose(sample)

        if is_odometry:
            first = (item for message, _, sender in bag.sample([topic])[topic] for _, item in select(message, sender))
            if (sample := next(first, None)) is not None:
                self.tree.odometry_frame = sample.child_frame
                self.tree.odometry_parent = sample.frame
        trajectory = self._trajectories[key] = Trajectory(for_type(source, bag.topics[topic].type), self.tree)
        robot = self._name if is_odometry else None
        return Stream(f"the {key} of {self._name} ({topic})", topic, robot, select, take, is_odometry)

    def _imu_stream(self, source: ImuSource) -> Stream:
        require_topic(self._bag, self._map, f"robots.{self._name}.imu", source.topic)
        if (kind := self._bag.topics[source.topic].type) != IMU:
            raise self._error("imu", f"{source.topic} must have the type {IMU}, but it is a {kind}")
        gyro = self.gyro = GyroReader(self._name, source, self.tree, self._account.skipped)
        every = whole_messages(self._bag, source.topic)

        def take(message: Any, stamp: int) -> None:
            if (sample := gyro.read(message, seconds(stamp + self._offset_ns))) is not None:
                self._yaw_rates.append(sample)
                if (sway := gyro.measure_sway(message, sample.stamp)) is not Sway.NONE:
                    self.sways.append((sample.stamp, sway))

        def select(message: Any, publisher: str) -> list[tuple[int, Any]]:
            return every(message, publisher) if gyro.is_selected(message) else []

        return Stream(f"the IMU of {self._name} ({source.topic})", source.topic, self._name, select, take)

    def _error(self, key: str, what: str) -> LogError:
        is_inferred = not self._map.lines
        return self._map.error(f"robots.{self._name}.{key}", f"{what}. {WRITE_A_MAP}" if is_inferred else what)


def shows_flight(bag: Bag, bag_map: BagMap) -> bool:
    """Return whether the odometry of any robot climbs in a sample of its messages. Raises LogError."""
    for name in bag_map.robots:
        flight = FlightCheck()
        for stream in RobotMotion(bag, bag_map, name, Account()).streams:
            samples = bag.sample([stream.topic])[stream.topic] if stream.is_odometry else []
            for message, _, publisher in samples:
                for _, pose in stream.select(message, publisher):
                    flight.add_pose(pose)
        if flight.is_drone:
            return True
    return False


def _fixed_transforms(bag: Bag, robot: str, bag_map: BagMap) -> TransformTree:
    """Collect the transforms that never change. ROS 1 nodes often repeat them on ``/tf``, so that is searched too."""
    topics = [name for name, topic in bag.topics.items() if topic.type in TF and topic.type in bag.definitions]
    own = [topic for topic in topics if robot_in_topic(topic, bag_map.robots) in (None, robot)]
    tree = TransformTree(robot)
    for topic, samples in bag.sample(own).items():
        links: dict[str, list[Any]] = defaultdict(list)
        for link in (link for sample in samples for link in sample.message.transforms):
            links[link.child_frame_id].append(link)
        for first, *later in links.values():
            is_fixed = topic.endswith("static") or all(link.transform == first.transform for link in later)
            if is_fixed and not is_odometry_frame(first.header.frame_id):
                tree.add_link(later[-1] if later else first)
    return tree

"""Reads the odometry, gyro and ground truth of one robot from a bag."""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Callable, Iterable
from dataclasses import dataclass, field, replace
from math import degrees, radians
from typing import Any, NamedTuple

from dgorl.errors import LogError
from dgorl.logs.bags.bag import Bag
from dgorl.logs.bags.fields import FieldError
from dgorl.logs.bags.harvest import require_topic, twist_callback
from dgorl.logs.bags.imu import GyroReader, averaged, turn_ratio
from dgorl.logs.bags.mapping import BagMap, ImuSource, PoseSource
from dgorl.logs.bags.message_types import IMU, TF
from dgorl.logs.bags.naming import robot_in_topic
from dgorl.logs.bags.pose_messages import is_selected, source_reader
from dgorl.logs.bags.poses import seconds
from dgorl.logs.bags.stamps import header_stamp
from dgorl.logs.bags.trajectory import Trajectory, TrajectoryError
from dgorl.logs.bags.transforms import TransformTree, is_odometry_frame
from dgorl.logs.text import Twist, twists_to_odometry
from dgorl.measurements import Movement, YawRate
from dgorl.se2 import Array

WRITE_A_MAP = "`dgorl inspect BAG --write map.yaml` writes a map to edit, and `--map map.yaml` applies it"
PLAUSIBLE_TURN_RATIO = (0.2, 5.0)
"""The plausible range of the gyro's turn divided by the odometry's. Skidding wheels can report twice the true turn."""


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


def whole_messages(bag: Bag, topic: str, publisher: str | None = None) -> Callable[[Any, str], list[tuple[int, Any]]]:
    """Return a filter that accepts every message of a topic, or only those of ``publisher``.

    The filter takes a message and its publisher. It returns [(header timestamp in ns, message)], or an empty list.
    """
    stamp = header_stamp(bag, topic) or (lambda _: 0)
    return lambda message, sender: [(stamp(message), message)] if not sender or publisher in (None, sender) else []


class RobotMotion:
    """Collects one robot's messages through ``streams``, and converts them once the whole bag has been read.

    Raises LogError if the topic map does not fit the bag.
    """

    def __init__(self, bag: Bag, bag_map: BagMap, name: str, account: Account) -> None:
        self._bag, self._map, self._name, self._account = bag, bag_map, name, account
        self._robot = robot = bag_map.robots[name]
        self._tree = _fixed_transforms(bag, name, bag_map)
        self._trajectories: dict[str, Trajectory] = {}
        self._twists: list[Twist] = []
        self._yaw_rates: list[YawRate] = []
        self._gyro: GyroReader | None = None
        sources = {"odometry": robot.odometry, "truth": robot.truth}
        self.streams = [self._pose_stream(key, source) for key, source in sources.items() if source is not None]
        if robot.imu is not None:
            self.streams.append(self._imu_stream(robot.imu))

    def odometry(self, *, even: bool) -> list[Movement]:
        """Return the robot's odometry in time order.

        With ``even``, it is downsampled to at most 20 Hz. Raises LogError.
        """
        if (source := self._robot.odometry) is None:
            return []
        trajectory = self._trajectories.get("odometry")
        if trajectory is None:
            latest = {twist.stamp: twist for twist in self._twists}
            steps: list[Movement] = list(twists_to_odometry(self._name, [latest[stamp] for stamp in sorted(latest)]))
        else:
            if not len(trajectory) and source != PoseSource(source.topic, type=source.type, axes=source.axes):
                raise self._error("odometry", f"no message on {source.topic} has the given frames or publisher")
            try:
                steps = list(trajectory.odometry(self._name, self._account.skipped, even=even))
            except TrajectoryError as error:
                raise self._error("odometry", str(error)) from error
            self._account.notes += trajectory.notes
        if not steps:
            self._account.unread[f"{source.topic} for {self._name}"] = "it has fewer than two valid messages"
        return steps

    def truth(self) -> Array | None:
        """Return the ground truth as rows of t, x, y and yaw (T, 4), or None if it is missing or unusable.

        Unusable ground truth is reported to the user, and does not stop the run.
        """
        if (source := self._robot.truth) is None:
            return None
        try:
            rows = self._trajectories["truth"].truth(self._account.skipped)
        except TrajectoryError as error:
            self._account.unread[source.topic] = f"{error} (map key `robots.{self._name}.truth`)"
            return None
        self._account.notes += self._trajectories["truth"].notes
        return rows if len(rows) else None

    def yaw_rates(self, odometry: list[Movement]) -> list[YawRate]:
        """Return the gyro samples, after checking their unit and sign against the odometry. Raises LogError."""
        source, gyro = self._robot.imu, self._gyro
        if source is None or gyro is None:
            return []
        self._account.skipped += gyro.skipped
        samples = averaged(self._yaw_rates)
        if not any(sample.yaw_rate for sample in samples):
            self._account.unread[source.topic] = "it reports no angular velocity about the vertical axis"
            return []
        if gyro.mounting not in (None, "the map"):
            self._account.notes.append(f"The mounting of {source.topic} was taken from {gyro.mounting}.")
        ratio, scale = turn_ratio(samples, odometry), 1.0
        low, high = PLAUSIBLE_TURN_RATIO
        if ratio is None:
            return samples
        if source.unit is None and degrees(low) < abs(ratio) < degrees(high):
            scale = radians(1.0)
            self._account.notes.append(
                f"{source.topic} turns {abs(ratio):.0f} times as far as the odometry, so it is read in deg/s."
            )
        if source.up is None:
            if not low < abs(ratio) * scale < high:
                self._account.unread[source.topic] = (
                    f"its turns do not match those of the odometry; to use it anyway, set `robots.{self._name}.imu.up`"
                )
                return []
            if ratio < 0:
                scale = -scale
                self._check_reversal(source, gyro)
        return samples if scale == 1.0 else [replace(m, yaw_rate=scale * m.yaw_rate) for m in samples]

    def _check_reversal(self, source: ImuSource, gyro: GyroReader) -> None:
        """Handle a gyro that turns opposite to the odometry, by noting that it is read as upside down.

        Raises LogError if the gyro's mounting is known and the odometry's axes are not declared, because the odometry
        may then be the one that is reversed.
        """
        odometry = self._robot.odometry
        if gyro.mounting is not None and odometry is not None and odometry.axes is None:
            raise self._error(
                "odometry",
                f"{odometry.topic} and {source.topic} turn in opposite directions, so one of them has its z axis "
                "pointing down. Set the odometry's `axes` to `frd` if it is NED, or to `flu` if it follows REP 103",
            )
        self._account.notes.append(f"{source.topic} turns opposite to the odometry, so it is read as upside down.")

    def _pose_stream(self, key: str, source: PoseSource) -> Stream:
        bag, topic = self._bag, source.topic
        require_topic(bag, self._map, f"robots.{self._name}.{key}", topic)
        name, robot = f"the {key} of {self._name} ({topic})", self._name if key == "odometry" else None
        try:
            if source.v is not None:
                take = twist_callback(bag, source, self._twists, self._account.skipped)
                return Stream(name, topic, robot, whole_messages(bag, topic, source.publisher), take, is_odometry=True)
            read = source_reader(bag.definitions, bag.topics[topic].type, source)
        except FieldError as error:
            raise self._error(key, str(error)) from error

        def select(message: Any, publisher: str) -> list[tuple[int, Any]]:
            return [(sample.stamp, sample) for sample in read(message) if is_selected(source, sample, publisher)]

        trajectory = self._trajectories[key] = Trajectory(source, self._tree)
        return Stream(name, topic, robot, select, trajectory.add, is_odometry=key == "odometry")

    def _imu_stream(self, source: ImuSource) -> Stream:
        require_topic(self._bag, self._map, f"robots.{self._name}.imu", source.topic)
        if (kind := self._bag.topics[source.topic].type) != IMU:
            raise self._error("imu", f"{source.topic} must have the type {IMU}, but it is a {kind}")
        gyro = self._gyro = GyroReader(self._name, source, self._tree)
        every = whole_messages(self._bag, source.topic)

        def take(message: Any, stamp: int) -> None:
            if (sample := gyro.read(message, seconds(stamp))) is not None:
                self._yaw_rates.append(sample)

        def select(message: Any, publisher: str) -> list[tuple[int, Any]]:
            return every(message, publisher) if gyro.is_selected(message) else []

        return Stream(f"the IMU of {self._name} ({source.topic})", source.topic, self._name, select, take)

    def _error(self, key: str, what: str) -> LogError:
        is_inferred = not self._map.lines
        return self._map.error(f"robots.{self._name}.{key}", f"{what}. {WRITE_A_MAP}" if is_inferred else what)


def _fixed_transforms(bag: Bag, robot: str, bag_map: BagMap) -> TransformTree:
    """Collect the transforms that never change. ROS 1 nodes often repeat them on ``/tf``, so that is searched too."""
    topics = [name for name, topic in bag.topics.items() if topic.type in TF and topic.type in bag.definitions]
    own = [topic for topic in topics if robot_in_topic(topic, bag_map.robots) in (None, robot)]
    tree = TransformTree()
    for topic, samples in bag.sample(own).items():
        links: dict[str, list[Any]] = defaultdict(list)
        for link in (link for sample in samples for link in sample.message.transforms):
            links[link.child_frame_id].append(link)
        for first, *later in links.values():
            is_fixed = topic.endswith("static") or all(link.transform == first.transform for link in later)
            if is_fixed and not is_odometry_frame(first.header.frame_id):
                tree.add_link(later[-1] if later else first)
    return tree

"""The topic map, which says which topics and fields hold odometry, gyro samples, ground truth and measurements."""

import re
from collections.abc import Collection, Mapping
from dataclasses import dataclass, field
from pathlib import Path
from types import MappingProxyType
from typing import Any, Literal

from dgorl.configuration import OdometryType
from dgorl.errors import LogError
from dgorl.io.yaml_files import yaml_text
from dgorl.sensing.kinds import KINDS, Kind

MAP_VERSION = 6
"""The format version of topic map files. A map without the key ``version`` has version 1."""

AMCL_TOPIC = "amcl_pose"
MAP_FRAME = "map"

Vector = tuple[float, float, float]
Antenna = Vector
Stamps = Literal["header", "log"]

SECTIONS: Mapping[str, Kind] = MappingProxyType({kind.plural: kind for kind in KINDS})
"""The sections of a topic map that hold measurements between robots. They are named like the files of a log folder."""
POSES = "poses"
"""The name of the topic map's section for relative poses."""
HEIGHTS = "heights"
"""The name of the topic map's section for a robot's height above the ground."""
UNITS: Mapping[str, Mapping[str, float]] = MappingProxyType(
    {
        "ranges": {"m": 1.0, "cm": 0.01, "mm": 0.001},
        HEIGHTS: {"m": 1.0, "cm": 0.01, "mm": 0.001},
        "bearings": {"rad": 1.0, "deg": 0.017453292519943295},
    }
)
"""The units that each section of a topic map accepts, with their sizes in meters or radians."""


@dataclass(frozen=True)
class PoseSource:
    """The source of a robot's odometry or ground truth."""

    topic: str
    """The topic. A plain string is short for this key alone."""
    pose: str | None = None
    """The field that holds the pose. The default is the outermost pose in the message."""
    v: str | None = None
    """For odometry, the field of the forward speed in m/s, in place of a pose."""
    omega: str | None = None
    """The field of the turn rate in rad/s, beside ``v``. With ``axes: frd`` or ``rdf``, its sign is reversed."""
    frame: str | None = None
    """Selects the stream of a shared topic that has this fixed frame."""
    child_frame: str | None = None
    """Selects the stream that has this body frame. TF requires it."""
    publisher: str | None = None
    """Selects the stream that this node has published. Only ROS 1 bags store the publisher."""
    axes: str | None = None
    """The directions of the body's x, y and z axes, such as ``frd``."""
    type: OdometryType | None = None
    """The odometry type, which selects the noise model."""
    use: str | None = None
    """Whether the ``poses`` or the ``twists`` are read. By default, the two are compared."""
    vertical: Vector | None = None
    """The upward direction ``[x, y, z]`` in a tilted fixed frame."""


@dataclass(frozen=True)
class ImuSource:
    """A robot's ``sensor_msgs/Imu`` topic."""

    topic: str
    """The topic."""
    up: Vector | None = None
    """The robot's upward direction in the IMU's frame, as an axis such as ``-y`` or as a vector.

    By default, it follows from TF, the frame's name or gravity.
    """
    frame: str | None = None
    """Selects one robot from a shared topic."""
    unit: str | None = None
    """It is ``deg`` for a driver that reports degrees per second."""
    scale: float | None = None
    """The factor by which the yaw rate is multiplied."""


@dataclass(frozen=True)
class FixSource:
    """The topic of a robot's fixes. Only the user names it, because a guess could select the ground truth."""

    topic: str
    """The topic."""
    sigma: float | None = None
    """The σ of the position in meters, which replaces the message's covariance."""
    heading_sigma: float | None = None
    """The same for the heading, in radians."""
    heading: bool | None = None
    """Whether the orientation is used.

    By default it is, unless its variance is zero or huge. In a message without any covariance, it is used unless it is
    exactly the identity.
    """
    hold: bool | None = None
    """Whether the source is silent at rest, so that its last fix is repeated. By default, only ``amcl_pose`` is."""
    latched: bool | None = None
    """Whether the publisher is transient local. By default, only that of ``amcl_pose`` is."""
    owns_tf: bool | None = None
    """Whether the source publishes ``map`` → ``odom``, so that the node does not. This is assumed for all but GNSS."""
    frame: str | None = None
    """For TF, the name of the world frame.

    On another topic, it declares that this odometry frame is the world, because all robots share it.
    """
    child_frame: str | None = None
    """The sensor whose pose the topic has, such as Cartographer's ``imu_link``.

    ``/tf_static`` must connect it with the base. The default is the base, or the message's ``child_frame_id``. TF
    requires this key, and it then names the robot's base or its ``odom``.
    """

    @property
    def looks_like_tf(self) -> bool:
        """Whether the topic is named like TF, whose type is not known until a publisher or a bag shows it."""
        return self.topic.rpartition("/")[2] == "tf"

    @property
    def is_held(self) -> bool:
        """Whether the source is silent at rest, as AMCL is, so that its last fix is repeated."""
        return self.topic.endswith(AMCL_TOPIC) if self.hold is None else self.hold

    @property
    def is_latched(self) -> bool:
        """Whether the publisher is transient local, as AMCL's is. Its first message can then be of any age."""
        return self.topic.endswith(AMCL_TOPIC) if self.latched is None else self.latched


@dataclass(frozen=True)
class InitialPoseSource:
    """The topic on which an operator sets a robot's pose, as RViz does. ``frame`` is the name of the world frame."""

    topic: str
    frame: str | None = None


@dataclass(frozen=True)
class LiftSource:
    """The topic on which a robot's base reports a lift. ``field`` is true or not 0 then, and known types need none."""

    topic: str
    field: str | None = None


@dataclass(frozen=True)
class Robot:
    """The topics and radio IDs of one robot.

    ``tags`` maps each ID to the position of its antenna in the body frame in meters, or to None if that is unknown.
    ``time_offset`` is added to the timestamps of everything that the robot measures, in seconds. ``is_tag`` declares a
    radio with the odometry type ``none``.
    """

    odometry: PoseSource | None = None
    truth: PoseSource | None = None
    tags: Mapping[str, Antenna | None] = field(default_factory=dict)
    imu: ImuSource | None = None
    time_offset: float = 0.0
    is_tag: bool = False
    fix: FixSource | None = None
    initial_pose: InitialPoseSource | None = None
    lift: LiftSource | None = None

    @property
    def own_topics(self) -> list[str]:
        """The topics of the robot's odometry, gyro, fixes and lift flag."""
        return [source.topic for source in (self.odometry, self.imu, self.fix, self.lift) if source is not None]

    @property
    def antennas(self) -> Mapping[str, Antenna]:
        """The antenna position in meters of each radio ID for which the topic map gives one."""
        return {tag: place for tag, place in self.tags.items() if place is not None}


@dataclass(frozen=True)
class MeasurementRule:
    """A rule that reads measurements from the topics matching ``topic``, where ``{from}`` and ``{to}`` match IDs.

    The field ``of`` is the map's key ``from``.
    """

    section: str
    topic: str
    value: str
    """The field that holds the measurement."""
    of: str | None = None
    """One end of the link. It is a robot, an ID, or a field that holds one.

    It is not needed if ``{from}`` stands in the topic's name.
    """
    to: str | None = None
    """The other end, in the same form."""
    unit: str | None = None
    """It is ``m``, ``cm`` or ``mm`` for ranges and heights, and ``rad`` or ``deg`` for bearings."""
    sigma: str | float | tuple[float, ...] | None = None
    """A field or a number, where 0 means unknown. Relative poses need ``[x, y, yaw]``, or else a ``variance``."""
    variance: str | None = None
    """The field that holds the variance. For relative poses, it holds a 6 × 6 ROS covariance."""
    exchange: str | None = None
    """The field that numbers a two-way exchange, so that it counts once if both ends report it."""
    valid: Mapping[str, tuple[float | str, float | str]] = field(default_factory=dict)
    """Fields with their accepted value or ``[smallest, largest]``. Each bound is a number or a field."""
    from_role: str | None = None
    """The word ``anchor``, or a field whose value is 1 or ``anchor`` for an anchor.

    An anchor with the ID 1 is called ``anchor_1``.
    """
    to_role: str | None = None
    """The same for the other end."""
    nlos_probability: str | None = None
    """For ranges, the field with the radio's NLOS probability from 0 to 1, or with an NLOS flag.

    A negative value or NaN means unknown.
    """

    @property
    def pattern(self) -> re.Pattern[str]:
        """A regular expression for the rule's topic names.

        The groups ``of`` and ``to`` capture the radio IDs in them.
        """
        text = re.escape(self.topic).replace(r"\{from\}", "(?P<of>[^/]+)").replace(r"\{to\}", "(?P<to>[^/]+)")
        return re.compile(text)

    def topics(self, names: Collection[str]) -> list[str]:
        """Return those of the topic ``names`` that match this rule's topic pattern."""
        return [name for name in names if self.pattern.fullmatch(name)]


@dataclass(frozen=True)
class BagMap:
    """A topic map, which says which topics and fields of a bag hold each robot's odometry and measurements.

    ``stamps`` selects header timestamps or recording times. If it is None, the module ``clocks`` decides for each
    topic. ``path`` and ``lines`` locate the keys for error messages. For an inferred topic map, ``path`` is the bag.
    ``beacons`` is the setting of that name. A beacon is listed in ``robots`` too if it has further radio IDs.
    """

    path: Path
    robots: Mapping[str, Robot]
    readings: tuple[MeasurementRule, ...]
    stamps: Stamps | None = None
    lines: Mapping[str, int] = field(default_factory=dict, compare=False)
    beacons: Mapping[str, Any] = field(default_factory=dict)

    @property
    def passive(self) -> frozenset[str]:
        """The beacons and tags. What they measure counts as measured by the robot at the other end."""
        return frozenset({*self.beacons, *(name for name, robot in self.robots.items() if robot.is_tag)})

    def error(self, key: str, what: str) -> LogError:
        """Return an error that points to the line of a dotted key such as ``robots.r1.odometry``."""
        return LogError(self.path, self.lines.get(key), f"`{key}`: {what}")


def uses(bag: BagMap, topics: Collection[str]) -> dict[str, str]:
    """Return a description of what each topic is used for."""
    found: dict[str, list[str]] = {}
    for name, robot in bag.robots.items():
        sources = ("odometry", robot.odometry), ("ground truth", robot.truth), ("gyro", robot.imu), ("fixes", robot.fix)
        for what, source in (*sources, ("operator's poses", robot.initial_pose), ("lift flag", robot.lift)):
            if source is not None:
                found.setdefault(source.topic, []).append(f"{what} of {name}")
    for reading in bag.readings:
        for topic in reading.topics(topics):
            found.setdefault(topic, []).append(reading.section)
    return {topic: ", ".join(what) for topic, what in found.items()}


def map_text(bag: BagMap) -> str:
    """Return the topic map as YAML, from which ``map_file.read_map`` restores it."""
    data: dict[str, Any] = {"version": MAP_VERSION} | ({"stamps": bag.stamps} if bag.stamps else {})
    data["robots"] = {name: _robot(robot) for name, robot in bag.robots.items()}
    if bag.beacons:
        data["beacons"] = {name: None if at is None else list(at) for name, at in bag.beacons.items()}
    for reading in bag.readings:
        data.setdefault(reading.section, {})[reading.topic] = _reading(reading)
    return yaml_text(data)


def _robot(robot: Robot) -> dict[str, Any]:
    names = "odometry", "imu", "truth", "fix", "initial_pose", "lift"
    data = {name: _source(getattr(robot, name)) for name in names if getattr(robot, name)}
    if robot.is_tag:
        data["odometry"] = "none"
    if robot.time_offset:
        data["time_offset"] = robot.time_offset
    if robot.tags:
        bare = not any(robot.tags.values())
        places = {tag: None if antenna is None else list(antenna) for tag, antenna in robot.tags.items()}
        data["tags"] = list(robot.tags) if bare else places
    return data


def _source(source: PoseSource | ImuSource | FixSource | InitialPoseSource | LiftSource) -> Any:
    keys = {name: list(v) if isinstance(v, tuple) else v for name, v in vars(source).items() if v is not None}
    return source.topic if len(keys) == 1 else keys


def _reading(reading: MeasurementRule) -> dict[str, Any]:
    names = {"value": "value", "of": "from", "to": "to"}
    same = ("unit", "sigma", "variance", "exchange", "nlos_probability", "from_role", "to_role")
    names |= {name: name for name in same}
    data = {key: getattr(reading, name) for name, key in names.items() if getattr(reading, name) is not None}
    if isinstance(reading.sigma, tuple):
        data["sigma"] = list(reading.sigma)
    if reading.valid:
        data["valid"] = {path: list(bounds) for path, bounds in reading.valid.items()}
    return data

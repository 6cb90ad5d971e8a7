"""The settings of a robot's connection to ROS 2, and the topic and frame names that follow from them."""

import re
import time
from collections.abc import Callable, Collection, Mapping
from dataclasses import dataclass, field
from pathlib import Path

from dgorl.configuration import Motion, Place
from dgorl.errors import ConfigurationError
from dgorl.live.ros2.live_map import resolve
from dgorl.logs.bags.mapping import MAP_FRAME, BagMap
from dgorl.measurements import WORLD
from dgorl.permit.settings import PermitSettings

PLACEHOLDER = "{robot}"
TF_VALID_PERIODS = 2
"""By default, the transform from the team frame is dated this many updates ahead."""
AMCL_TOLERANCE_S = 1.0
"""By default, AMCL dates its transform this far ahead, and so does a node that takes its place."""
NAV2_SPEED_LIMIT_TOPIC = "speed_limit"
"""By default, Nav2's controller server listens here, and its speed filter publishes here."""


@dataclass(frozen=True)
class Frames:
    """Templates for TF frame names, in which ``{robot}`` stands for a robot's name."""

    base: str = "{robot}/base_link"
    odom: str = "{robot}/odom"
    team: str = "team"

    def base_of(self, robot: str) -> str:
        """Return the name of the ego robot's body frame."""
        return self.base.replace(PLACEHOLDER, robot)

    def odom_of(self, robot: str) -> str:
        """Return the name of the ego robot's odometry frame."""
        return self.odom.replace(PLACEHOLDER, robot)

    def peer_odom_of(self, peer: str) -> str:
        """Return the name of a peer's odometry frame.

        If the template has no ``{robot}``, the peer's name is put in front to make the frame unique.
        """
        return self.odom_of(peer) if PLACEHOLDER in self.odom else f"{peer}/{self.odom}"


NAV2_FRAMES = Frames("base_link", "odom", MAP_FRAME)


@dataclass(frozen=True)
class GuardSettings:
    """The absolute topics of the wanted and the guarded commands, and the robot's ``deceleration`` in m/s²."""

    input: str
    output: str
    is_stamped: bool = False
    """Whether both topics are taken to be stamped until their other ends have been discovered."""
    deceleration: float | None = None


@dataclass(frozen=True)
class BridgeSettings:
    """The settings of a :class:`dgorl.live.ros2.bridge.Bridge`."""

    robot: str
    peers: Collection[str]
    bag_map: BagMap
    namespace: str = "/"
    msgs: Path | None = None
    """A folder with the .msg files of custom types."""
    tf: bool = False
    """Whether to publish transforms from the robot's ``odom`` frame to those of its peers."""
    tf_topic: str = "/tf"
    frames: Frames = Frames()
    now: Callable[[], float] = time.time
    """The clock, in seconds, for messages that have no timestamp."""
    resolution: Callable[[], float] = lambda: 0.0
    """The step of that clock, in seconds."""
    reload_map: Callable[[], BagMap] | None = None
    """Reads the team file and the topic map again. It is called when a robot has joined the team."""
    antennas: Collection[Place] = ((0.0, 0.0, 0.0),)
    """The positions of the robot's antennas according to the team file."""
    team_tf: bool = False
    """Whether to publish the transform from the team frame to the robot's ``odom`` frame."""
    period: float = 0.5
    """The time between two updates, in seconds."""
    is_reference: bool = False
    """Whether the robot's ``odom`` frame is the team frame."""
    motion: Motion = field(default_factory=Motion)
    """The noise and the limits of the robot's odometry."""
    anchors: Mapping[str, tuple[float, float]] | None = None
    """The positions of the surveyed beacons in meters, if the peers are in the team frame."""
    docks: Collection[str] = ()
    expects_fixes: bool = False
    """Whether fixes will give the team frame. Poses in the reference's ``odom`` frame must then not pass for those."""
    is_localizer: bool = False
    """Whether the node takes AMCL's place, so that its transform never stops. This needs ``team_tf``."""
    tolerance: float | None = None
    """The user's choice of ``transform_tolerance``."""
    permit: PermitSettings = field(default_factory=PermitSettings)
    """The radii and the limits. Only a localizer publishes the permit."""
    detects_lifts: bool = False
    """Whether the robot counts as carried while its IMU shows a sway."""
    has_odometry_heights: bool | None = None
    """Whether the z of the robot's odometry is its height. With None, it is if it shows a flight."""
    speed_limit_topic: str = NAV2_SPEED_LIMIT_TOPIC
    speed_limit_file: Path | None = None
    """Where the speed limits are kept across a restart."""
    guard: GuardSettings | None = None
    ros_time: Callable[[], float] | None = None
    """The clock by which the base judges the age of a command, in seconds, if it can be behind ``now``."""

    @property
    def transform_tolerance(self) -> float:
        """How many seconds ahead the transform from the team frame is dated."""
        return self.tolerance or (AMCL_TOLERANCE_S if self.is_localizer else TF_VALID_PERIODS * self.period)

    @property
    def is_among_anchors(self) -> bool:
        """Whether the agent is a tag or the gateway, whose peers are in the team frame."""
        return self.robot == WORLD or self.bag_map.robots[self.robot].is_tag

    @property
    def static_tf_topic(self) -> str:
        """The topic of the static transforms, which give the mountings of the sensors."""
        return resolve(f"{self.tf_topic}_static", self.namespace)


def ros_name(robot: str) -> str:
    """Return a robot's name as part of a ROS name, which allows letters, digits and ``_``, but no leading digit."""
    return re.sub(r"^(?=\d)", "_", re.sub(r"\W", "_", robot, flags=re.ASCII))


def check_ros_names(robots: Collection[str]) -> None:
    """Raise ConfigurationError if two robots would get the same ROS name."""
    owners: dict[str, str] = {}
    for robot in robots:
        if (owner := owners.setdefault(ros_name(robot), robot)) != robot:
            raise ConfigurationError(
                f"{owner} and {robot} would both be {ros_name(robot)} in ROS 2. Rename one of them."
            )

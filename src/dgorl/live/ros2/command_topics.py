"""The two topics of a guarded robot: the commands that its controller wants, and those that its base gets."""

import logging
from collections.abc import Callable
from functools import partial
from typing import Any, NamedTuple

from dgorl.live.ros2 import messages
from dgorl.live.ros2.decoding import MessageTypes, UndecodableMessage, decode
from dgorl.live.ros2.middleware import Node
from dgorl.live.ros2.settings import BridgeSettings, GuardSettings, ros_name
from dgorl.live.ros2.velocity_topic import TWIST, CommandStamp, VelocityTopic

COMMAND_TYPES = (TWIST, messages.VELOCITY)
BODY_FRAMES = ("base_link", "base_footprint")
"""By REP 105 and REP 120, these frames have the axes of the robot's body."""

log = logging.getLogger("dgorl.ros2")


class Velocity(NamedTuple):
    """A velocity in the robot's own frame, in m/s and rad/s."""

    vx: float = 0.0
    vy: float = 0.0
    vz: float = 0.0
    omega: float = 0.0


class Command(NamedTuple):
    """What a controller wants. ``stamp`` is in seconds, and is the time of arrival if the message has none."""

    velocity: Velocity
    stamp: float
    foreign_frame: str | None = None
    """The command's frame, unless that is the robot's own."""


class CommandTopics:
    """Gives each topic the type that its other end uses. Methods raise RuntimeError if the node does.

    ``take`` gets each command in another thread. Calls of the methods must not overlap.
    """

    def __init__(
        self, settings: BridgeSettings, own: GuardSettings, node: Node, take: Callable[[Command], None]
    ) -> None:
        self._settings = settings
        self._own = own
        self._node = node
        self._take = take
        self._layouts = {kind: MessageTypes().layouts(kind)[0] for kind in COMMAND_TYPES}
        self.output = VelocityTopic(settings, node, own.output, settings.frames.base_of(settings.robot))
        self._own_frames = find_own_frames(settings)
        self._input_type: str | None = None
        self._unusable_type: str | None = None

    def assume_types(self) -> None:
        """Open the topics before their other ends are known, which a discovery server reveals only afterward."""
        self._subscribe(messages.VELOCITY if self._own.is_stamped else TWIST)
        if self._own.is_stamped:
            self.output.advertise(messages.VELOCITY)

    def find_types(self) -> tuple[str | None, list[str]]:
        """Return the type that the controller publishes, and those to which the base subscribes. This may overlap."""
        published = self._node.published_types([self._own.input]).get(self._own.input)
        return published, [kind for kind in self._node.subscribed_types(self._own.output) if kind in COMMAND_TYPES]

    def follow_controller(self, kind: str | None) -> None:
        """Subscribe with the controller's type."""
        if kind in COMMAND_TYPES:
            self._subscribe(kind)
        elif kind not in (None, self._unusable_type):
            self._unusable_type = kind
            log.error(f"{self._own.input} has the type {kind}; publish a Twist or a TwistStamped there")

    def follow_base(self, kinds: list[str]) -> None:
        """Advertise the base's type. While a subscriber has the present one, that stays."""
        if kinds and self.output.kind not in kinds:
            self.output.advertise(self._input_type if self._input_type in kinds else kinds[0])

    def publish(self, velocity: Velocity, stamp: CommandStamp) -> None:
        """Send a command to the base. While that is unknown, it is taken to have the controller's type."""
        if self.output.kind is None:
            self.output.advertise(self._input_type or TWIST)
        linear = {"x": velocity.vx, "y": velocity.vy, "z": velocity.vz}
        self.output.publish({"linear": linear, "angular": {"z": velocity.omega}}, stamp)

    def _subscribe(self, kind: str) -> None:
        if kind != self._input_type:
            self._input_type = kind
            self._node.subscribe(self._own.input, kind, partial(self._receive, kind), False)

    def _receive(self, kind: str, raw: bytes) -> None:
        try:
            message = decode(self._layouts[kind], kind, raw)
        except UndecodableMessage as error:
            log.warning("a command cannot be decoded", extra={"fields": {"why": str(error)}})
            return
        now = self._settings.now()
        if kind == TWIST:
            self._take(Command(_read_velocity(message), now))
            return
        header = message.header
        stamp = header.stamp.sec + 1e-9 * header.stamp.nanosec
        is_own = header.frame_id.lstrip("/") in self._own_frames
        self._take(Command(_read_velocity(message.twist), stamp or now, None if is_own else header.frame_id))


def find_own_frames(settings: BridgeSettings) -> set[str]:
    """Return the names that stand for the robot's own frame, among them the empty one."""
    owner, _, body = settings.frames.base_of(settings.robot).rpartition("/")
    owners = {"", settings.robot, ros_name(settings.robot), settings.namespace, owner}
    return {"", *(f"{each}/{name}".lstrip("/") for each in owners for name in (*BODY_FRAMES, body))}


def _read_velocity(twist: Any) -> Velocity:
    return Velocity(twist.linear.x, twist.linear.y, twist.linear.z, twist.angular.z)

"""The place at which velocity commands leave the node, and get their timestamps.

The controllers of ros2_control brake only when the timestamp of their last command is old. One from the future would
switch that timeout off.
"""

from collections.abc import Callable
from math import inf

from dgorl.live.ros2 import messages
from dgorl.live.ros2.middleware import Node
from dgorl.live.ros2.settings import BridgeSettings

TWIST = "geometry_msgs/msg/Twist"


class CommandStamp:
    """The timestamp of one command in seconds. It is never ahead of the clock ``now``, and never gets younger.

    A ``stamp`` from the future is replaced by the present time, once. Calls of the methods must not overlap.
    """

    def __init__(self, now: Callable[[], float], stamp: float) -> None:
        self._now = now
        self._read_at = now()
        self._stamp = min(stamp, self._read_at)

    def read(self) -> float:
        """Return the timestamp. If the clock was set back, it moves back with that clock."""
        now = self._now()
        if now < self._read_at:
            self._stamp = now - (self._read_at - self._stamp)
        self._read_at = now
        return self._stamp

    def measure_age(self) -> float:
        """Return the age of the command in seconds."""
        stamp = self.read()
        return self._read_at - stamp


class VelocityTopic:
    """A topic of commands to a base, in a ``frame``. Methods raise RuntimeError if the node does."""

    def __init__(self, settings: BridgeSettings, node: Node, topic: str, frame: str) -> None:
        self.kind: str | None = None
        """The message type, once the topic is advertised."""
        self._now = settings.ros_time or settings.now
        self._node = node
        self._topic = topic
        self._frame = frame

    def advertise(self, kind: str) -> None:
        """Open the topic for a Twist or a TwistStamped. Its subscribers get a stop when the node ends."""
        self._node.advertise(self._topic, kind)
        self._node.stop_at_end(self._topic)
        self.kind = kind

    def date(self, stamp: float = inf) -> CommandStamp:
        """Return the timestamp for all repeats of a command that has just arrived. By default, it is the present."""
        return CommandStamp(self._now, stamp)

    def publish(self, twist: messages.Message, stamp: CommandStamp) -> None:
        """Send a geometry_msgs/Twist, with a header if the topic has one."""
        message = (
            twist if self.kind == TWIST else {"header": messages.header(stamp.read(), self._frame), "twist": twist}
        )
        self._node.publish(self._topic, message)

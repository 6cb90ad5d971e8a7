"""Passes the velocity commands of one topic through a ``Guard`` to another topic."""

import logging
import threading
import time
from math import inf, isfinite
from typing import NamedTuple

from dgorl.guard.guard import Guard
from dgorl.live.agent.newest import NewestEstimate
from dgorl.live.ros2 import messages
from dgorl.live.ros2.decoding import MessageTypes, UndecodableMessage, decode
from dgorl.live.ros2.middleware import Node
from dgorl.live.ros2.settings import BridgeSettings, GuardSettings

TWIST = "geometry_msgs/msg/Twist"
REASON = "std_msgs/msg/String"
COMMAND_TIMEOUT_S = 0.5
"""A command is checked against the newest estimate for this long. A stop follows, and then silence."""

log = logging.getLogger("dgorl.ros2")


class _Command(NamedTuple):
    vx: float = 0.0
    vy: float = 0.0
    vz: float = 0.0
    omega: float = 0.0


class CommandGuard:
    """Guards the commands of one robot, and publishes why on ``reason_topic``. Raises RuntimeError if the node does."""

    def __init__(self, settings: BridgeSettings, own: GuardSettings, node: Node, reason_topic: str) -> None:
        self._settings = settings
        self._node = node
        self._output = own.output
        self._reason_topic = reason_topic
        self._type = messages.VELOCITY if own.is_stamped else TWIST
        self._layouts = MessageTypes().layouts(self._type)[0]
        radius = settings.permit.robot_radius
        self._guard = Guard(radius, own.deceleration, peer_radius=settings.permit.peer_radius or radius)
        self._newest = NewestEstimate()
        self._moves_sideways = own.moves_sideways
        self._wanted: _Command | None = None
        self._wanted_at = -inf
        self._lock = threading.Lock()
        node.advertise(own.output, self._type)
        node.advertise(reason_topic, REASON)
        node.subscribe(own.input, self._type, self._take_command, False)

    def take_update(self, line: bytes) -> None:
        """Take an estimate line of the agent."""
        self._newest.take_update(line)

    def take_prediction(self, line: bytes) -> None:
        """Take a prediction line of the agent."""
        self._newest.take_prediction(line)

    def check(self) -> None:
        """Filter the present command by the newest estimate. Without a command, the guard only follows the peers."""
        with self._lock:
            if self._wanted is None:
                self._filter(_Command())
                return
            if time.monotonic() - self._wanted_at > COMMAND_TIMEOUT_S:
                self._wanted = None
            self._publish(self._filter(self._wanted or _Command()))

    def _take_command(self, raw: bytes) -> None:
        try:
            message = decode(self._layouts, self._type, raw)
        except UndecodableMessage as error:
            log.warning("a command cannot be decoded; check --guard-stamped", extra={"fields": {"why": str(error)}})
            return
        twist = message if self._type == TWIST else message.twist
        with self._lock:
            self._wanted = _Command(twist.linear.x, twist.linear.y, twist.linear.z, twist.angular.z)
            self._wanted_at = time.monotonic()
        self.check()

    def _filter(self, wanted: _Command) -> _Command:
        estimate = self._newest.get()
        if not all(map(isfinite, wanted)):
            self._guard.filter(estimate, inf, 0.0)
            return _Command()
        if self._moves_sideways or wanted.vy:
            vx, vy = self._guard.filter_velocity(estimate, wanted.vx, wanted.vy)
            return _Command() if self._guard.must_stop else _Command(vx, vy, wanted.vz, wanted.omega)
        v, omega = self._guard.filter(estimate, wanted.vx, wanted.omega)
        return _Command() if self._guard.must_stop else _Command(v, 0.0, wanted.vz, omega)

    def _publish(self, command: _Command) -> None:
        message: messages.Message = {
            "linear": {"x": command.vx, "y": command.vy, "z": command.vz},
            "angular": {"z": command.omega},
        }
        if self._type != TWIST:
            frame = self._settings.frames.base_of(self._settings.robot)
            message = {"header": messages.header(self._settings.now(), frame), "twist": message}
        self._node.publish(self._output, message)
        why = self._guard.intervention
        self._node.publish(self._reason_topic, {"data": "" if why is None else f"{why.cause}: {why.reason}"})

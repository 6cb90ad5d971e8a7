"""Passes the velocity commands of one topic through a ``Guard`` to another topic."""

import logging
import threading
import time
from math import inf, isfinite

from dgorl.guard.guard import Guard
from dgorl.guard.intervention import Intervention, InterventionCause
from dgorl.io.text import printable
from dgorl.live.client.newest import NewestEstimate
from dgorl.live.ros2.command_topics import Command, CommandTopics, Velocity
from dgorl.live.ros2.middleware import Node
from dgorl.live.ros2.settings import BridgeSettings, GuardSettings
from dgorl.live.telemetry.report import Prediction, Report, read_output

REASON = "std_msgs/msg/String"
COMMAND_TIMEOUT_S = 0.5
"""A command is checked against the newest estimate until it is this old. A stop follows, and then silence."""
_STOP = Velocity()
_FAILED = Intervention(InterventionCause.STALE_ESTIMATE, "the guard has failed; report the traceback in the node's log")

log = logging.getLogger("dgorl.ros2")


class CommandGuard:
    """Guards the commands of one robot, and publishes why on ``reason_topic``. Raises RuntimeError if the node does.

    Any thread may call its methods. With ``subscribe_early``, it subscribes before it has discovered the controller.
    """

    def __init__(
        self, settings: BridgeSettings, own: GuardSettings, node: Node, reason_topic: str, subscribe_early: bool = True
    ) -> None:
        self._now = settings.now
        self._node = node
        self._reason_topic = reason_topic
        radius = settings.permit.robot_radius
        self._guard = Guard(radius, own.deceleration, peer_radius=settings.permit.peer_radius or radius)
        self._newest = NewestEstimate(settings.now)
        self._moves_sideways = own.moves_sideways
        self._wanted: Command | None = None
        self._expires_at = -inf
        """The end of the wanted command on the monotonic clock."""
        self._refusal: Intervention | None = None
        self._is_closed = False
        self._lock = threading.Lock()
        self._topics = CommandTopics(settings, own, node, self._take_command)
        node.advertise(reason_topic, REASON)
        if subscribe_early:
            self._topics.assume_types()
        self.discover()

    def take_update(self, update: Report | bytes) -> None:
        """Take the agent's output of an update, or its line."""
        self._newest.take_update(read_output(Report, update) if isinstance(update, bytes) else update)

    def take_prediction(self, prediction: Prediction) -> None:
        """Take a prediction of the agent."""
        self._newest.take_prediction(prediction)

    def discover(self) -> None:
        """Follow the message types of the controller and the base. Only one thread may call this, regularly."""
        published, subscribed = self._topics.find_types()
        self._topics.follow_controller(published)  # Under the lock, this would wait for a callback that needs it.
        with self._lock:
            self._topics.follow_base(subscribed)

    def check(self) -> None:
        """Filter the present command by the newest estimate. Without a command, the guard only follows the peers."""
        with self._lock:
            if self._is_closed:
                return
            had_command = self._wanted is not None
            if time.monotonic() > self._expires_at:
                self._wanted = None
            try:
                velocity = self._filter(_STOP if self._wanted is None else self._wanted.velocity)
                why = self._refusal or self._guard.intervention
            except Exception:  # The base would keep its last command.
                log.exception("the guard has failed, so the robot stops")
                velocity, why = _STOP, _FAILED
            if had_command:
                self._publish(velocity, why)

    def close(self) -> None:
        """Stop the robot if it follows a command, and pass on no other."""
        with self._lock:
            self._is_closed = True
            if self._wanted is not None:
                self._wanted = None
                self._publish(_STOP, None)

    def _take_command(self, command: Command) -> None:
        age = max(self._now() - command.stamp, 0.0)
        refusal = _find_refusal(command, age)
        with self._lock:
            if refusal is not None and self._refusal is None:
                log.warning("a command stops the robot", extra={"fields": {"why": refusal.reason}})
            self._refusal = refusal
            self._wanted = command
            self._expires_at = -inf if refusal else time.monotonic() + COMMAND_TIMEOUT_S - age
        try:
            self.check()
        except RuntimeError as error:
            log.error("cannot publish a guarded command", extra={"fields": {"why": str(error)}})

    def _filter(self, wanted: Velocity) -> Velocity:
        estimate = self._newest.get()
        if not all(map(isfinite, wanted)):
            self._guard.filter(estimate, inf, 0.0)
            return _STOP
        if self._moves_sideways or wanted.vy:
            vx, vy = self._guard.filter_velocity(estimate, wanted.vx, wanted.vy)
            omega = wanted.omega
        else:
            vx, omega = self._guard.filter(estimate, wanted.vx, wanted.omega)
            vy = 0.0
        if self._guard.must_stop:
            return _STOP
        return Velocity(vx, vy, wanted.vz and self._guard.filter_climb(estimate, wanted.vz), omega)

    def _publish(self, velocity: Velocity, why: Intervention | None) -> None:
        """Publish a motion with the timestamp of its command, or a stop with the present one."""
        stamp = self._now() if self._wanted is None or velocity == _STOP else self._wanted.stamp
        self._topics.publish(velocity, stamp)
        self._node.publish(self._reason_topic, {"data": "" if why is None else f"{why.cause}: {why.reason}"})


def _find_refusal(command: Command, age: float) -> Intervention | None:
    if command.foreign_frame is not None:
        frame = printable(command.foreign_frame)
        reason = f"the command is in the frame {frame}; give it in the robot's own, or name that with --base-frame"
    elif age > COMMAND_TIMEOUT_S:
        reason = f"the command is {age:.1f} s old; check the network, and that the controller has the robot's clock"
    else:
        return None
    return Intervention(InterventionCause.INVALID_COMMAND, reason)

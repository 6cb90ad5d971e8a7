"""Passes the velocity commands of one topic through a ``Guard`` to another topic, or drives to a goal."""

import logging
import threading
import time
from math import inf, isfinite

from dgorl.body_settings import body_of
from dgorl.drive_permit import StopReason
from dgorl.estimate import Estimate
from dgorl.guard.groups.group import Group
from dgorl.guard.guard import Guard
from dgorl.guard.intervention import Intervention, InterventionCause
from dgorl.io.text import printable
from dgorl.live.client.newest import NewestEstimate
from dgorl.live.ros2.command_topics import Command, CommandTopics, Velocity
from dgorl.live.ros2.goal_topic import Goal, GoalTopic
from dgorl.live.ros2.group_topic import GroupTopic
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
    """Guards one robot. Its own topics, such as `goal`, have a ``prefix``. Raises RuntimeError as the node.

    Any thread may call its methods. With ``subscribe_early``, it subscribes before it has discovered the controller.
    """

    def __init__(
        self, settings: BridgeSettings, own: GuardSettings, node: Node, prefix: str, subscribe_early: bool = True
    ) -> None:
        self._now = settings.now
        self._node = node
        self._prefix = prefix
        permit = settings.permit
        radius = permit.radius_of(settings.robot)
        self._guard = Guard(radius, own.deceleration, peer_radius=permit.radius_of_peer("default") or radius)
        self._body = body_of(permit.configuration, settings.robot)
        self._newest = NewestEstimate(settings.now)
        self._goal: Goal | None = None
        self._wanted: Command | None = None
        self._expires_at = -inf
        """The end of the wanted command on the monotonic clock."""
        self._refusal: Intervention | None = None
        self._invalid_groups: Intervention | None = None
        """A robot that may carry a load must not drive alone, so it stands until a valid declaration arrives."""
        self._is_closed = False
        self._lock = threading.Lock()
        self._topics = CommandTopics(settings, own, node, self._take_command)
        self._stamp = self._topics.output.date()
        """The timestamp of the wanted command, as the base gets it."""
        node.advertise(prefix + "guard", REASON)
        node.advertise(prefix + "progress", REASON)
        self._goals = GoalTopic(settings, node, prefix + "goal", self._take_goal)
        GroupTopic(node, prefix + "groups", self._take_groups)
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
            was_driving = self._is_driving
            if time.monotonic() > self._expires_at:
                self._wanted = None
            try:
                velocity = self._steer(self._newest.get())
                why = self._invalid_groups or self._refusal or self._guard.intervention
            except Exception:  # The base would keep its last command.
                log.exception("the guard has failed, so the robot stops")
                velocity, why = _STOP, _FAILED
            if was_driving:
                self._publish(velocity, why)

    def cancel_goal(self) -> None:
        """End the robot's goal, so that it does not set off in somebody's hands. The next check sends the stop."""
        with self._lock:
            if self._goal is not None:
                self._replace_goal(None)

    def close(self) -> None:
        """Stop the robot if it follows a command or a goal, and pass on no other."""
        with self._lock:
            self._is_closed = True
            if self._is_driving:
                self._wanted = self._goal = None
                self._publish(_STOP, None)

    @property
    def _is_driving(self) -> bool:
        return self._wanted is not None or self._goal is not None

    def _replace_goal(self, goal: Goal | None) -> None:
        self._goal = goal
        self._wanted = Command(_STOP, self._now())  # It has expired, so it gives one stop unless there is a goal.
        self._expires_at = -inf

    def _take_goal(self, goal: Goal | Intervention) -> None:
        with self._lock:
            self._replace_goal(goal if isinstance(goal, Goal) else None)
            self._refusal = None if isinstance(goal, Goal) else goal
        if isinstance(goal, Intervention):
            log.warning("a goal stops the robot", extra={"fields": {"why": goal.reason}})
        self._check_at_once()

    def _take_groups(self, groups: list[Group] | Intervention) -> None:
        with self._lock:
            self._invalid_groups = groups if isinstance(groups, Intervention) else None
            if not isinstance(groups, Intervention):
                self._guard.declare(*groups)
        self._check_at_once()

    def _take_command(self, command: Command) -> None:
        age = max(self._now() - command.stamp, 0.0)
        stamp = self._topics.output.date(command.stamp)
        refusal = _find_refusal(command, age)
        with self._lock:
            if refusal is not None and self._refusal is None:
                log.warning("a command stops the robot", extra={"fields": {"why": refusal.reason}})
            self._refusal = refusal
            self._wanted = command
            self._stamp = stamp
            self._goal = None
            self._expires_at = -inf if refusal else time.monotonic() + COMMAND_TIMEOUT_S - age
        self._check_at_once()

    def _check_at_once(self) -> None:
        try:
            self.check()
        except RuntimeError as error:
            log.error("cannot publish a guarded command", extra={"fields": {"why": str(error)}})

    def _steer(self, estimate: Estimate | None) -> Velocity:
        if estimate is not None:
            self._goals.follow(estimate)
            if estimate.permit is not None and estimate.permit.stop_reason is StopReason.CARRIED:
                self._goal = None
        if self._invalid_groups is not None:
            return self._filter(estimate, _STOP)
        if self._goal is None:
            return self._filter(estimate, _STOP if self._wanted is None else self._wanted.velocity)
        point = self._goals.locate(self._goal)
        arguments = estimate, point.real, point.imag, self._body.speed
        if self._body.sideways:
            vx, vy, omega = self._guard.go_to_velocity(*arguments, frame=self._goal.frame)
            return Velocity(vx, vy, 0.0, omega)
        vx, omega = self._guard.go_to(*arguments, frame=self._goal.frame)
        return Velocity(vx, omega=omega)

    def _filter(self, estimate: Estimate | None, wanted: Velocity) -> Velocity:
        if not all(map(isfinite, wanted)):
            self._guard.filter(estimate, inf, 0.0)
            return _STOP
        if self._body.sideways or wanted.vy:
            vx, vy = self._guard.filter_velocity(estimate, wanted.vx, wanted.vy)
            omega = min(max(wanted.omega, -self._body.turn_rate), self._body.turn_rate)
        else:
            vx, omega = self._guard.filter(estimate, wanted.vx, wanted.omega)
            vy = 0.0
        if self._guard.must_stop:
            return _STOP
        return Velocity(vx, vy, wanted.vz and self._guard.filter_climb(estimate, wanted.vz), omega)

    def _publish(self, velocity: Velocity, why: Intervention | None) -> None:
        """Publish a motion with the timestamp of its command, or a stop with the present one."""
        stamp = self._topics.output.date() if self._wanted is None or velocity == _STOP else self._stamp
        self._topics.publish(velocity, stamp)
        self._node.publish(self._prefix + "guard", {"data": "" if why is None else f"{why.cause}: {why.reason}"})
        self._node.publish(self._prefix + "progress", {"data": "" if self._goal is None else str(self._guard.progress)})


def _find_refusal(command: Command, age: float) -> Intervention | None:
    if command.foreign_frame is not None:
        frame = printable(command.foreign_frame)
        reason = f"the command is in the frame {frame}; give it in the robot's own, or name that with --base-frame"
    elif age > COMMAND_TIMEOUT_S:
        reason = f"the command is {age:.1f} s old; check the network, and that the controller has the robot's clock"
    else:
        return None
    return Intervention(InterventionCause.INVALID_COMMAND, reason)

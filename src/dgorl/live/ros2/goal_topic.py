"""The goal of a guarded robot, which arrives on a topic and lasts until another one or a command replaces it."""

import logging
from collections.abc import Callable
from math import inf, isfinite
from typing import NamedTuple

from dgorl.estimate import Estimate
from dgorl.guard.goals import TEAM
from dgorl.guard.intervention import Intervention, InterventionCause
from dgorl.guard.trail import Trail
from dgorl.guard.tuning import TUNING
from dgorl.io.text import printable
from dgorl.live.ros2.command_topics import find_own_frames
from dgorl.live.ros2.decoding import MessageTypes, UndecodableMessage, decode
from dgorl.live.ros2.middleware import Node
from dgorl.live.ros2.settings import PLACEHOLDER, BridgeSettings
from dgorl.measurements import WORLD

GOAL = "geometry_msgs/msg/PoseStamped"

log = logging.getLogger("dgorl.ros2")


class Goal(NamedTuple):
    """A point in a ``frame`` of the guard. Without one, it is fixed along the axes of the robot's odometry."""

    point: complex
    frame: str | None


class GoalTopic:
    """Reads the goals on a ``topic``. ``take`` gets each in another thread, or why it is unusable."""

    def __init__(
        self, settings: BridgeSettings, node: Node, topic: str, take: Callable[[Goal | Intervention], None]
    ) -> None:
        self._settings = settings
        self._take = take
        self._layout = MessageTypes().layouts(GOAL)[0]
        self._own_frames = find_own_frames(settings) - {""}
        self._peers = set(settings.peers)
        self._trail = Trail()
        node.subscribe(topic, GOAL, self._receive, False, reliable=True)

    def follow(self, estimate: Estimate) -> None:
        """Follow the robot's motion, so that a goal stays where it was set."""
        trail = self._trail
        elapsed_s = estimate.stamp - trail.now
        if not isfinite(estimate.stamp + sum(estimate.twist)):
            return
        if elapsed_s < -TUNING.oldest_estimate_s:  # The clock was set back.
            trail.now = -inf
        trail.integrate(estimate.stamp, estimate.twist, min(max(elapsed_s, 0.0), TUNING.oldest_estimate_s))
        self._peers = set(estimate.peers)

    def locate(self, goal: Goal) -> complex:
        """Return the point of a goal in its frame, or else in the robot's present one."""
        return goal.point if goal.frame else (goal.point - self._trail.position) / self._trail.heading

    def _receive(self, raw: bytes) -> None:
        try:
            message = decode(self._layout, GOAL, raw)
        except UndecodableMessage as error:
            log.warning("a goal cannot be decoded", extra={"fields": {"why": str(error)}})
            return
        point = complex(message.pose.position.x, message.pose.position.y)
        self._take(self._interpret(point, message.header.frame_id.lstrip("/")))

    def _interpret(self, point: complex, frame: str) -> Goal | Intervention:
        frames = self._settings.frames
        if frame == frames.team:
            return Goal(point, WORLD if self._settings.expects_fixes or self._settings.is_localizer else TEAM)
        if frame in self._own_frames:
            return Goal(self._trail.position + point * self._trail.heading, None)
        for peer in self._peers:
            if frame == peer or (PLACEHOLDER in frames.base and frame == frames.base_of(peer)):
                return Goal(point, peer)
        known = f"{frames.team}, {frames.base_of(self._settings.robot)} or the name of a peer"
        reason = f"the goal is in the frame '{printable(frame)}'; give it in {known}"
        return Intervention(InterventionCause.INVALID_COMMAND, reason)

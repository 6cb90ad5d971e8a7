"""Publishes the motion that is suggested to a robot to help localization."""

import threading

from dgorl.estimate import Maneuver
from dgorl.live.ros2 import messages
from dgorl.live.ros2.middleware import Node
from dgorl.live.ros2.settings import BridgeSettings
from dgorl.live.ros2.velocity_topic import CommandStamp, VelocityTopic


class ManeuverTopic:
    """Each maneuver ends with one stop. The topic is then silent, so that a multiplexer switches to another input.

    Any thread may call the methods, which raise RuntimeError if the node does.
    """

    def __init__(self, settings: BridgeSettings, node: Node, topic: str, frame: str) -> None:
        self._topic = VelocityTopic(settings, node, topic, frame)
        self._stamp: CommandStamp | None = None
        """The timestamp of the maneuver that the robot drives."""
        self._duration_s = 0.0
        self._lock = threading.Lock()
        self._topic.advertise(messages.VELOCITY)

    def publish(self, stamp: float, move: Maneuver | None) -> None:
        """Publish the maneuver of an estimate at ``stamp`` seconds. Without one, end the last."""
        with self._lock:
            if move is None:
                self._stop()
            else:
                self._stamp = self._topic.date(stamp)
                self._duration_s = move.duration
                self._topic.publish(messages.maneuver(move), self._stamp)

    def end_if_expired(self) -> None:
        """End a maneuver that no estimate has renewed, as after the loss of the agent."""
        with self._lock:
            if self._stamp is not None and self._stamp.measure_age() >= self._duration_s:
                self._stop()

    def _stop(self) -> None:
        if self._stamp is not None:
            self._topic.publish(messages.maneuver(Maneuver(0.0, 0.0, 0.0)), self._topic.date())
            self._stamp = None

"""Publishes the motion that is suggested to a robot to help localization."""

import threading

from dgorl.estimate import Maneuver
from dgorl.live.ros2 import messages
from dgorl.live.ros2.middleware import Node
from dgorl.live.ros2.settings import BridgeSettings


class ManeuverTopic:
    """Each maneuver ends with one stop. The topic is then silent, so that a multiplexer switches to another input.

    Any thread may call the methods, which raise RuntimeError if the node does.
    """

    def __init__(self, settings: BridgeSettings, node: Node, topic: str, frame: str) -> None:
        self._now = settings.now
        self._node = node
        self._topic = topic
        self._frame = frame
        self._ends_at: float | None = None
        self._lock = threading.Lock()
        node.advertise(topic, messages.VELOCITY)
        node.stop_at_end(topic)

    def publish(self, stamp: float, move: Maneuver | None) -> None:
        """Publish the maneuver of an estimate at ``stamp`` seconds. Without one, end the last."""
        with self._lock:
            if move is None:
                self._stop()
            else:
                self._send(stamp, move)
                self._ends_at = stamp + move.duration

    def end_if_expired(self) -> None:
        """End a maneuver that no estimate has renewed, as after the loss of the agent."""
        with self._lock:
            if self._ends_at is not None and self._now() >= self._ends_at:
                self._stop()

    def _stop(self) -> None:
        if self._ends_at is not None:
            self._send(self._now(), Maneuver(0.0, 0.0, 0.0))
            self._ends_at = None

    def _send(self, stamp: float, move: Maneuver) -> None:
        self._node.publish(self._topic, messages.maneuver(messages.header(stamp, self._frame), move))

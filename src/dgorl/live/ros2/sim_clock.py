"""Follow a simulator's clock, as ``use_sim_time`` does in ROS 2."""

import logging
import struct
import threading

from dgorl.live.ros2.middleware import Node

TOPIC, TYPE = "/clock", "rosgraph_msgs/msg/Clock"
RESTART_THRESHOLD_S = 1.0
"""If the clock goes back by more than this, the simulation has been restarted."""

log = logging.getLogger("dgorl.ros2")


class SimClock:
    """The latest time on ``/clock``, as a replacement for an agent's system clock. It never goes backward."""

    rate = 1.0

    def __init__(self, node: Node) -> None:
        self._now = self._step = 0.0
        self._ros_time = 0.0
        self._has_time = threading.Event()
        self._has_warned = False
        node.subscribe(TOPIC, TYPE, self._receive, False)

    def wait(self, seconds: float) -> bool:
        """Wait up to ``seconds`` for the first clock message, and return whether one has arrived."""
        return self._has_time.wait(seconds)

    def now(self) -> float:
        """Return the simulated time in seconds."""
        return self._now

    def ros_time(self) -> float:
        """Return the time of the last message in seconds. As for other nodes, it goes back after a restart."""
        return self._ros_time

    def resolution(self) -> float:
        """Return the clock's latest step in seconds. The simulator's messages may be that far ahead of the clock."""
        return self._step

    def recording(self) -> float:
        """Return the simulated time in seconds. A simulated robot's clock has no offset."""
        return self._now

    def _receive(self, raw: bytes) -> None:
        if len(raw) < 12:
            return
        seconds, nanoseconds = struct.unpack_from("<iI" if raw[1] else ">iI", raw, 4)
        now = seconds + nanoseconds * 1e-9
        self._ros_time = now
        if now < self._now - RESTART_THRESHOLD_S and not self._has_warned:
            self._has_warned = True
            log.error("the simulation's clock went backward; restart dgorl ros2 to follow the new simulation")
        if now > self._now:
            self._now, self._step = now, now - self._now if self._has_time.is_set() else 0.0
        self._has_time.set()

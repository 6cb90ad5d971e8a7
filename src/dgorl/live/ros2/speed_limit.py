"""Gives Nav2's controller the permit's speed limit, without ever lifting that of a speed zone.

The controller obeys only the last message, and Nav2's speed filter publishes only when the zone changes. So the node
listens to the other limits, and publishes the lower one. A file keeps them across a restart.
"""

import logging
from pathlib import Path
from typing import NamedTuple

import msgspec

from dgorl.errors import DgorlError
from dgorl.io.output_files import atomic_file
from dgorl.live.ros2 import messages
from dgorl.live.ros2.dds_node import PUBLISHED_DEFINITIONS
from dgorl.live.ros2.decoding import UndecodableMessage, decode, store_of
from dgorl.live.ros2.live_map import resolve
from dgorl.live.ros2.middleware import Node
from dgorl.live.ros2.settings import NAV2_SPEED_LIMIT_TOPIC, BridgeSettings

SPEED_LIMIT = "nav2_msgs/msg/SpeedLimit"
DEFINITIONS = {
    **PUBLISHED_DEFINITIONS,
    "std_msgs/msg/Header": "builtin_interfaces/Time stamp\nstring frame_id",
    "builtin_interfaces/msg/Time": "int32 sec\nuint32 nanosec",
}
NO_LIMIT = 0.0
OWN_FRAME = "dgorl"
"""Nav2 ignores the frame of a limit, so it marks those of DGORL's nodes."""

log = logging.getLogger("dgorl.ros2")


class Limit(NamedTuple):
    """A speed in m/s, or else a percentage of the controller's own speed."""

    value: float = NO_LIMIT
    is_percentage: bool = False


class _Memory(NamedTuple):
    """The last limit of others, and the last one of this node. Without any, the node has nothing to lift."""

    other: Limit = Limit()
    published: Limit = Limit()


class SpeedLimiter:
    """Publishes the speed limit if it ``is_available``, which needs Nav2's messages. Calls must not overlap."""

    def __init__(self, settings: BridgeSettings, node: Node) -> None:
        self._node = node
        self._topic = resolve(settings.speed_limit_topic, settings.namespace)
        self._top_speed = settings.motion.maximum_speed
        self._types = store_of(DEFINITIONS)
        self._path = settings.speed_limit_file
        self._stored = _Memory() if self._path is None else _read_memory(self._path)
        self._other, self._published = self._stored
        self.is_available = False
        others = resolve(NAV2_SPEED_LIMIT_TOPIC, settings.namespace)
        try:
            node.advertise(self._topic, SPEED_LIMIT)
            node.subscribe(others, SPEED_LIMIT, self._receive, False, reliable=True)
        except RuntimeError as error:
            log.warning("the speed limit slows no robot; install nav2_msgs", extra={"fields": {"why": str(error)}})
        else:
            self.is_available = True

    def publish(self, speed: float | None, now: float) -> None:
        """Publish the limit at ``now`` seconds, given that of the permit in m/s, if any."""
        limit = self._other if speed is None else self._find_lower(speed)
        # The controller server may have started after the last change, so the permit's limit is repeated.
        if self.is_available and (speed is not None or limit != self._published):
            header = messages.header(now, OWN_FRAME)
            message = {"header": header, "percentage": limit.is_percentage, "speed_limit": limit.value}
            self._node.publish(self._topic, message)
            self._published = limit
        self._store(_Memory(self._other, self._published))

    def _store(self, memory: _Memory) -> None:
        if self._path is None or memory == self._stored:
            return
        self._stored = memory
        try:
            with atomic_file(self._path) as new:
                new.write_bytes(msgspec.json.encode(memory))
        except (DgorlError, OSError) as error:
            log.warning("the speed limit will not outlast a restart", extra={"fields": {"why": str(error)}})

    def _find_lower(self, speed: float) -> Limit:
        """Return a limit that exceeds neither a speed in m/s nor the other limit."""
        other = self._other
        if other.value == NO_LIMIT:
            return Limit(speed)
        # The controller's own speed is unknown, but it is at most the top speed.
        own = 100 * speed / self._top_speed if other.is_percentage else speed
        return Limit(min(other.value, own), other.is_percentage)

    def _receive(self, raw: bytes) -> None:
        try:
            message = decode(self._types, SPEED_LIMIT, raw)
        except UndecodableMessage as error:
            log.warning("a speed limit cannot be decoded", extra={"fields": {"why": str(error)}})
            return
        if message.header.frame_id != OWN_FRAME:
            is_limit = message.speed_limit > 0
            self._other = Limit(float(message.speed_limit), bool(message.percentage)) if is_limit else Limit()


def _read_memory(path: Path) -> _Memory:
    try:
        memory = msgspec.json.decode(path.read_bytes(), type=_Memory)
    except OSError, msgspec.MsgspecError:
        return _Memory()
    if memory.other != Limit():
        log.info("the last speed limit of others still applies", extra={"fields": memory.other._asdict()})
    return memory

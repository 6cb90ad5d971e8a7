"""The size and the limits of a robot or a tag, as the guard, the permit, the maneuvers and the simulator use them."""

from collections.abc import Mapping
from math import inf
from typing import NamedTuple

USUAL_RADIUS_M = 0.2
"""The guard assumes this radius for a robot that has none in its settings or its arguments."""


class Body(NamedTuple):
    """The size and the limits of a robot or a tag. The setting ``bodies`` has these keys."""

    radius: float | None = None
    """The radius of the circle around it, in meters.

    It is None unless the settings state it. The guard then assumes 0.2, and the permit 0.22, or 0.3 for a peer.
    """
    height: float = 0.5
    """How far it reaches above its own level, in meters. The default is 0.5, and 2 for a tag."""
    speed: float = 1.0
    """Its top speed in m/s. The default is ``motion.maximum_speed``, and 2 for a tag."""
    turn_rate: float = 2.0
    """Its top turn rate in rad/s. The default is ``motion.maximum_turn_rate``."""
    deceleration: float = 1.0
    """The deceleration that its brakes always achieve, in m/s². The default is 1."""
    turning_radius: float = 0.0
    """Its smallest turning radius in meters. With 0, it turns on the spot.

    The default is ``maneuvers.turning_radius``, or 1 for ``ackermann``.
    """
    sideways: bool = False
    """Whether it can move sideways. By default, only ``omnidirectional`` robots can."""
    climbs: bool = True
    """Whether it may change its height, so that others pass it with more room.

    By default, the odometry types with wheels do not.
    """

    def find_turn_rate(self, speed: float) -> float:
        """Return its largest turn rate in rad/s at a speed in m/s."""
        return min(self.turn_rate, abs(speed) / self.turning_radius if self.turning_radius else inf)


_USUAL = Body()


def look_up(bodies: Mapping[str, Body], name: str) -> Body:
    """Return the body of a robot or a tag among those of an estimate."""
    return bodies.get(name) or bodies.get("default", _USUAL)

"""The size and the limits of a robot or a tag, as the guard, the permit, the maneuvers and the simulator use them."""

from collections.abc import Mapping
from math import inf
from typing import NamedTuple

USUAL_RADIUS_M = 0.2
"""The guard assumes this radius for a robot that has none in its settings or its arguments."""


class Body(NamedTuple):
    """The size and the limits of a robot or a tag. The setting ``bodies`` has these keys."""

    radius: float | None = None
    """That of the circle around it, in meters. It is None unless the settings state it."""
    height: float = 0.5
    """How far it reaches above its own level, in meters."""
    speed: float = 1.0
    turn_rate: float = 2.0
    """Its top speed in m/s, and its top turn rate in rad/s."""
    deceleration: float = 1.0
    """What its brakes always achieve, in m/s²."""
    turning_radius: float = 0.0
    """The least one in meters. With 0, it turns on the spot."""
    sideways: bool = False
    climbs: bool = True
    """Whether it can move sideways, and whether it may change its height."""

    def find_turn_rate(self, speed: float) -> float:
        """Return its largest turn rate in rad/s at a speed in m/s."""
        return min(self.turn_rate, abs(speed) / self.turning_radius if self.turning_radius else inf)


_USUAL = Body()


def look_up(bodies: Mapping[str, Body], name: str) -> Body:
    """Return the body of a robot or a tag among those of an estimate."""
    return bodies.get(name) or bodies.get("default", _USUAL)

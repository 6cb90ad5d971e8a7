"""The definition of a standstill. The core has the same one, and owns its limits."""

from collections.abc import Iterable
from math import hypot

from dgorl import _core, se2
from dgorl.measurements import Displacement, Movement

PARKED_SPEED = _core.PARKED_SPEED
"""A slower robot is at rest, in m/s."""
TURN_RADIUS_M = _core.TURN_RADIUS_M
"""A turn counts like the travel of a point at this distance."""


def motion_of(row: Movement) -> tuple[float, float, float]:
    """Return the motion (dx, dy, dtheta) of an odometry measurement in meters and radians. The angle is not wrapped."""
    if isinstance(row, Displacement):
        return row.dx, row.dy, row.dtheta
    return se2.arc((row.v, 0.0, row.omega), row.end - row.start)


def travel_of(motion: Iterable[float]) -> float:
    """Return the size of a motion (dx, dy, dtheta) in meters."""
    dx, dy, dtheta = motion
    return hypot(dx, dy) + TURN_RADIUS_M * abs(dtheta)


def is_standstill(motion: Iterable[float], seconds: float, speed: float = PARKED_SPEED) -> bool:
    """Return whether a motion (dx, dy, dtheta) in some seconds is slower than a ``speed`` in m/s."""
    return travel_of(motion) < speed * seconds


def is_parked(row: Movement, speed: float = PARKED_SPEED) -> bool:
    """Return whether the robot is at rest during an odometry measurement."""
    return is_standstill(motion_of(row), row.end - row.start, speed)

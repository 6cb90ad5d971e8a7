"""Decides from odometry whether a robot is at rest."""

from __future__ import annotations

from collections.abc import Sequence
from math import hypot

from dgorl import se2
from dgorl.measurements import Displacement, Movement

PARKED_SPEED = 0.02
"""A slower robot is at rest, in m/s. The core's ``is_parked`` has the same limit and radius."""
TURN_RADIUS_M = 0.3
"""A turn counts like the travel of a point at this distance."""


def motion_of(row: Movement) -> tuple[float, float, float]:
    """Return the motion (dx, dy, dtheta) of an odometry measurement in meters and radians. The angle is not wrapped."""
    if isinstance(row, Displacement):
        return row.dx, row.dy, row.dtheta
    return se2.arc((row.v, 0.0, row.omega), row.end - row.start)


def travel_of(motion: Sequence[float]) -> float:
    """Return the size of a motion (dx, dy, dtheta) in meters."""
    dx, dy, dtheta = motion
    return hypot(dx, dy) + TURN_RADIUS_M * abs(dtheta)


def is_parked(row: Movement) -> bool:
    """Return whether the robot is at rest during an odometry measurement."""
    return travel_of(motion_of(row)) < PARKED_SPEED * (row.end - row.start)

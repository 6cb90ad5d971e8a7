"""A robot that pushes without advancing has touched something. It backs off, and avoids that place for a while."""

from math import inf

import numpy as np

from dgorl.guard.intervention import InterventionCause
from dgorl.guard.points import Points
from dgorl.guard.trail import Trail
from dgorl.guard.tuning import TUNING

_FRONT = np.exp(1j * np.radians([-40, -20, 0, 20, 40]))
"""Where on its rim a robot may have been stopped, from its direction of travel."""


class Bumper:
    """The last contact of one robot."""

    def __init__(self) -> None:
        self._stamp = -inf
        self._position = 0j
        self._direction = 0j
        """Where the robot was and where it pushed, along the axes of its odometry."""

    def take(self, push: complex, trail: Trail) -> None:
        """Take the unit vector in the robot's frame along which it pushes in vain, or zero."""
        # A stall is still reported for some time while the robot backs off.
        is_opposite = (push * trail.heading * self._direction.conjugate()).real < 0
        if push and not (is_opposite and trail.now - self._stamp < TUNING.contact_memory_s):
            self._stamp = trail.now
            self._position = trail.position
            self._direction = push * trail.heading

    def find_points(self, trail: Trail, radius: float) -> list[Points]:
        """Return what a robot with this radius has lately touched."""
        if trail.now - self._stamp > TUNING.contact_memory_s:
            return []
        places = self._position + radius * self._direction * _FRONT
        positions = (places - trail.position) / trail.heading
        return [Points(InterventionCause.CONTACT, positions, radius + TUNING.pose_margin_m)]

    def find_retreat(self, trail: Trail) -> complex:
        """Return the unit vector in the robot's frame along which it must back off now, or zero."""
        is_due = trail.now - self._stamp < TUNING.patience_s
        is_touching = abs(trail.position - self._position) < TUNING.pose_margin_m
        return -self._direction / trail.heading if is_due and is_touching else 0j

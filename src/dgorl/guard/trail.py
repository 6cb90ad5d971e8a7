"""The path of a robot in the last seconds, by its odometry."""

from bisect import bisect_left
from cmath import rect
from math import inf

Twist = tuple[float, float, float]
"""A velocity (vx, vy, omega) in the robot's own frame."""

_KEPT_S = 12.0
"""No range of an estimate is older."""


class Trail:
    """A robot's ``position`` and its unit ``heading`` at ``now`` seconds, along the axes of its odometry."""

    def __init__(self) -> None:
        self.now = -inf
        self.position = 0j
        self.heading = 1 + 0j
        self.travel_m = 0.0
        self._stamps: list[float] = []
        self._positions: list[complex] = []
        self._travels: list[float] = []

    def integrate(self, now: float, twist: Twist, elapsed_s: float) -> complex:
        """Follow a twist for the time until ``now`` seconds, and return that motion."""
        vx, vy, omega = twist
        half_turn = rect(1.0, omega * elapsed_s / 2)
        motion = complex(vx, vy) * elapsed_s * self.heading * half_turn
        self._advance(now, motion, self.heading * half_turn * half_turn)
        return motion

    def move_to(self, now: float, pose: tuple[float, float, float]) -> complex:
        """Go to the dead-reckoned pose of ``now`` seconds, and return that motion."""
        x, y, heading = pose
        motion = complex(x, y) - self.position
        self._advance(now, motion, rect(1.0, heading))
        return motion

    def since(self, stamp: float) -> tuple[complex, float]:
        """Return the motion and the length of the path in meters since the first step at or after ``stamp`` seconds."""
        index = min(bisect_left(self._stamps, stamp - 1e-3), len(self._stamps) - 1)
        return self.position - self._positions[index], self.travel_m - self._travels[index]

    def _advance(self, now: float, motion: complex, heading: complex) -> None:
        self.position += motion
        self.heading = heading
        self.travel_m += abs(motion)
        if now > self.now:
            self.now = now
            self._stamps.append(now)
            self._positions.append(self.position)
            self._travels.append(self.travel_m)
        if self._stamps[0] < now - 2 * _KEPT_S:
            outdated = bisect_left(self._stamps, now - _KEPT_S)
            del self._stamps[:outdated], self._positions[:outdated], self._travels[:outdated]

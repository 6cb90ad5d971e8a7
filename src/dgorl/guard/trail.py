"""The path of a robot in the last seconds, by its odometry."""

from bisect import bisect_left
from cmath import rect

_KEPT_S = 12.0
"""No range of an estimate is older."""


class Trail:
    """Integrates a robot's twist. Its ``position`` and its unit ``heading`` are along the axes of its odometry."""

    def __init__(self) -> None:
        self.position = 0j
        self.heading = 1 + 0j
        self._travel_m = 0.0
        self._stamps: list[float] = []
        self._states: list[tuple[complex, float]] = []

    def advance(self, now: float, twist: tuple[float, float, float], elapsed_s: float) -> complex:
        """Follow a twist for the time until ``now`` seconds, and return that motion."""
        vx, vy, omega = twist
        half_turn = rect(1.0, omega * elapsed_s / 2)
        motion = complex(vx, vy) * elapsed_s * self.heading * half_turn
        self.position += motion
        self.heading *= half_turn * half_turn
        self._travel_m += abs(motion)
        if not self._stamps or now > self._stamps[-1]:
            self._stamps.append(now)
            self._states.append((self.position, self._travel_m))
        if self._stamps[0] < now - 2 * _KEPT_S:
            outdated = bisect_left(self._stamps, now - _KEPT_S)
            del self._stamps[:outdated], self._states[:outdated]
        return motion

    def since(self, stamp: float) -> tuple[complex, float]:
        """Return the motion and the length of the path in meters since the first step at or after ``stamp`` seconds."""
        index = min(bisect_left(self._stamps, stamp - 1e-3), len(self._stamps) - 1)
        position, travel_m = self._states[index]
        return self.position - position, self._travel_m - travel_m

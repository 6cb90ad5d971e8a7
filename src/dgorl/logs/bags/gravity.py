"""Finds the upward direction of an IMU from its accelerometer."""

from collections.abc import Sequence
from math import dist, hypot, inf

GRAVITY_RANGES = (8.0, 12.0), (0.8, 1.2)
"""The magnitudes that can be gravity, in m/s² and in multiples of g, which some drivers report."""
DIRECTION_SAMPLES = 200
"""The direction is the mean of this many samples, and is constant until the robot has turned out to lie differently."""
WINDOW_S = 2.0
STEADY_RAD = 0.05
TILTED_RAD = 0.1
"""The direction starts again if the means of two successive windows agree, and differ from it by this much.

A robot may have booted on its side. Its own acceleration is rarely that strong for so long.
"""
LEAST_SHARE = 0.4
"""Gravity is in at least this share of all samples. Vibration hides it in some, but an acceleration passes."""
WEIGHTLESS_MAGNITUDE = 0.3
WEIGHTLESS_SAMPLES = 20
"""This many samples in a row below this magnitude show that the driver removes gravity."""


class GravityFinder:
    """Tells gravity from the robot's own acceleration, which can have the same magnitude but does not last."""

    def __init__(self) -> None:
        self._count = 0
        self._direction_count = 0
        self._weightless_count = 0
        self._total = [0.0, 0.0, 0.0]
        self._direction = self._total
        self._window_start = -inf
        self._window = self._previous_window = self._total

    def add(self, stamp: float, acceleration: Sequence[float]) -> Sequence[float] | None:
        """Take a sample (3,) at a time in seconds. Return a vector that points up, or None if no gravity shows."""
        size = hypot(*acceleration)
        if self._weightless_count >= WEIGHTLESS_SAMPLES:
            return None
        # A driver that has not started yet sends zeros.
        self._weightless_count = self._weightless_count + 1 if 0 < size < WEIGHTLESS_MAGNITUDE else 0
        self._count += 1
        if not 0 <= stamp - self._window_start < WINDOW_S:
            self._end_window(stamp)
        if any(low < size < high for low, high in GRAVITY_RANGES):
            unit = [each / size for each in acceleration]
            self._total = _sum(self._total, unit)
            self._window = _sum(self._window, unit)
            if self._direction_count < DIRECTION_SAMPLES:
                self._direction_count += 1
                self._direction = _sum(self._direction, unit)
        return self._direction if hypot(*self._total) > LEAST_SHARE * self._count else None

    def _end_window(self, stamp: float) -> None:
        is_steady = _angle(self._window, self._previous_window) < STEADY_RAD
        if is_steady and _angle(self._window, self._direction) > TILTED_RAD:
            self._direction = self._total = _sum(self._window, self._previous_window)
            self._direction_count = self._count = round(hypot(*self._total))
        self._previous_window = self._window
        self._window = [0.0, 0.0, 0.0]
        self._window_start = stamp


def _sum(first: Sequence[float], second: Sequence[float]) -> list[float]:
    return [a + b for a, b in zip(first, second, strict=True)]


def _angle(first: Sequence[float], second: Sequence[float]) -> float:
    """Return about the angle in radians between two vectors, or infinity if either is zero."""
    if not (any(first) and any(second)):
        return inf
    return dist([each / hypot(*first) for each in first], [each / hypot(*second) for each in second])

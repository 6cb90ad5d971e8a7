"""Finds the upward direction of an IMU from its accelerometer."""

from __future__ import annotations

from collections.abc import Sequence
from math import hypot

GRAVITY_RANGES = (8.0, 12.0), (0.8, 1.2)
"""The magnitudes that can be gravity, in m/s² and in multiples of g, which some drivers report."""
DIRECTION_SAMPLES = 200
"""The direction is the mean of this many samples, and is constant afterward."""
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

    def add(self, acceleration: Sequence[float]) -> Sequence[float] | None:
        """Take a sample (3,), and return a vector that points up, or None if the samples so far show no gravity."""
        size = hypot(*acceleration)
        if self._weightless_count >= WEIGHTLESS_SAMPLES:
            return None
        # A driver that has not started yet sends zeros.
        self._weightless_count = self._weightless_count + 1 if 0 < size < WEIGHTLESS_MAGNITUDE else 0
        self._count += 1
        if any(low < size < high for low, high in GRAVITY_RANGES):
            self._total = [total + each / size for total, each in zip(self._total, acceleration, strict=True)]
            if self._direction_count < DIRECTION_SAMPLES:
                self._direction_count += 1
                self._direction = self._total
        return self._direction if hypot(*self._total) > LEAST_SHARE * self._count else None

"""Notices that two nodes publish the same transform. TF does not name its publishers, so only the values show it."""

from collections import deque
from math import inf

import numpy as np

from dgorl.se2 import Array

LEAST_DIFFERENCE_M = 0.3
"""Two values conflict if they move the robot's surroundings by more than this."""
SAME_SHARE = 0.1
"""Two values come from one publisher if they differ by less than this share of the conflict."""
LEAST_INTRUSIONS = 3
"""Fewer may be a localizer's outliers."""
MEMORY_S = 15.0
"""A conflict ends after this many seconds without an intrusion."""
_SURROUNDINGS = np.array([[2.0, 0.0, 0.0, 1.0], [-2.0, 0.0, 0.0, 1.0]]).T
"""Two points in the robot's frame, which a difference in heading moves too."""


class PublisherCheck:
    """Watches the values (4, 4) of one transform for intrusions: single messages that differ from both neighbors.

    A localizer's correction lasts, whereas the slower of two publishers keeps intruding with the same value.
    """

    def __init__(self) -> None:
        self.T_child_robot = np.eye(4)
        """Values are compared at the robot, because a small turn of it moves a distant origin a long way."""
        self._values: deque[Array] = deque(maxlen=3)
        self._rivals: tuple[Array, ...] = ()
        self._count = 0
        self._intruded_at = -inf

    @property
    def has_conflict(self) -> bool:
        """Whether the transform has two publishers now."""
        return self._count >= LEAST_INTRUSIONS

    @property
    def has_placeholder(self) -> bool:
        """Whether one of two publishers only repeats the identity, so that the other one is the localizer."""
        return self.has_conflict and any(map(is_identity, self._rivals))

    def add(self, value: Array, now: float) -> None:
        """Take the next value, at about ``now`` seconds."""
        if abs(now - self._intruded_at) > MEMORY_S:
            self._count = 0
        self._values.append(value)
        if len(self._values) < 3:
            return
        before, middle, after = self._values
        difference = self._distance(middle, after)
        if difference < LEAST_DIFFERENCE_M or self._distance(before, after) > SAME_SHARE * difference:
            return
        is_repeated = any(self._distance(middle, rival) < SAME_SHARE * difference for rival in self._rivals)
        self._count = self._count + 1 if is_repeated or self.has_conflict else 1
        self._rivals = middle, after
        self._intruded_at = now

    def _distance(self, a: Array, b: Array) -> float:
        shifts = (a - b) @ self.T_child_robot @ _SURROUNDINGS
        return float(np.hypot(shifts[0], shifts[1]).max())


def is_identity(value: Array) -> bool:
    """Return whether a transform (4, 4) is exactly the identity."""
    return np.array_equal(value, np.eye(4))

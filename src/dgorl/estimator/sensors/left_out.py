"""The measurements that tests have rejected, and that factor graphs therefore omit."""

from collections.abc import Sequence
from dataclasses import dataclass, field

import numpy as np

from dgorl.se2 import Array


@dataclass(frozen=True, eq=False)
class LeftOut:
    """Blocked ranges, and the measurements of robots that were set aside.

    Each of the sorted ``rows`` (K, 6) identifies a measurement by its timestamp, its reported value, the numbers of its
    two segments, its pair of antennas and its kind.
    """

    rows: Array = field(default_factory=lambda: np.zeros((0, 6)))

    def adding(self, *more: Array) -> LeftOut:
        """Return these measurements together with further rows (K, 6)."""
        if not any(map(len, more)):
            return self
        rows = np.concatenate([self.rows, *more])
        return LeftOut(rows[np.lexsort(rows.T[::-1])])

    def since(self, stamp: float) -> LeftOut:
        """Return the measurements from ``stamp`` seconds on."""
        return LeftOut(self.rows[np.searchsorted(self.rows[:, 0], stamp) :])

    def until(self, stamp: float) -> LeftOut:
        """Return the measurements up to ``stamp`` seconds."""
        return LeftOut(self.rows[: np.searchsorted(self.rows[:, 0], stamp, "right")])

    def among(self, numbers: Sequence[int]) -> LeftOut:
        """Return the measurements between the segments with these numbers."""
        # `np.isin` would load a large part of NumPy.
        return LeftOut(self.rows[(self.rows[:, 2:4, None] == [-1, *numbers]).any(axis=2).all(axis=1)])

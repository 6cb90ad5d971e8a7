"""The height of each robot above the ground plane, as the robot measures it."""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from math import inf

import numpy as np

from dgorl import _core
from dgorl.estimator.store.selection import UNREPORTED, second, select_excess
from dgorl.estimator.store.tuning import STORE
from dgorl.measurements import Height, Measurement
from dgorl.se2 import Array

HEIGHT_SIGMA = 0.1
"""Standard deviation of a height that does not state one, in meters."""


class Heights:
    """The height measurements of one robot, as sorted rows of timestamp, height and standard deviation."""

    def __init__(self, robot: str) -> None:
        self._robot = robot
        self._rows = np.zeros((0, 3))

    def has(self, m: Height) -> bool:
        """Return whether this measurement was added before."""
        return bool((self._rows == _height_row(m)).all(axis=1).any())

    def add(self, measured: Sequence[Height]) -> float:
        """Add measurements in any order, and return the time from which heights may have changed.

        Excessive rates are subsampled.
        """
        self._rows = np.unique(np.concatenate([self._rows, list(map(_height_row, measured))]), axis=0)
        touched = {second(m.stamp) for m in measured}
        for number in touched:
            first, last = np.searchsorted(self._rows[:, 0], (number - 1, number), "right")
            if last - first > STORE.max_rate_per_pair:
                rows = enumerate(self._rows[first:last].tolist(), int(first))
                orders = {(t, self._robot, self._robot, z, sigma, 0, 0, UNREPORTED): k for k, (t, z, sigma) in rows}
                self._rows = np.delete(self._rows, [orders[order] for order in select_excess(orders)], axis=0)
        return float(np.nextafter(min(touched) - 1, inf))

    def at(self, stamps: Array, until: float) -> tuple[Array, Array]:
        """Return the heights (M,) at these timestamps and their variances, from the measurements up to ``until``.

        Heights are interpolated linearly. An altimeter's error persists, so several measurements do not reduce the
        variance. A robot that has not reported a height is on the ground.
        """
        return _core.heights_at(self._rows, stamps, until)

    def newest(self, now: float) -> tuple[float, float] | None:
        """Return the height at ``now`` seconds and its variance, or None if none has been measured by then."""
        if not len(self._rows) or self._rows[0, 0] > now:
            return None
        z, variance = self.at(np.array([now]), now)
        return float(z[0]), float(variance[0])

    def since(self, stamp: float) -> Array:
        """Return the rows (K, 3) that determine the heights from ``stamp`` seconds on."""
        return self._rows[max(int(np.searchsorted(self._rows[:, 0], stamp, "left")) - 1, 0) :]

    def forget(self, before: float) -> None:
        """Drop the measurements before this time, except the last one."""
        self._rows = self.since(before)

    def rewind(self, since: float) -> None:
        """Drop the measurements after this time."""
        self._rows = self._rows[: np.searchsorted(self._rows[:, 0], since, "right")]


def heights_of(measurements: Iterable[Measurement]) -> dict[str, Heights]:
    """Return the height measurements among these measurements, by robot."""
    by_robot: dict[str, list[Height]] = {}
    for m in measurements:
        if isinstance(m, Height):
            by_robot.setdefault(m.robot, []).append(m)
    found = {robot: Heights(robot) for robot in by_robot}
    for robot, own in by_robot.items():
        found[robot].add(own)
    return found


def _height_row(m: Height) -> tuple[float, float, float]:
    return m.stamp, m.z, m.sigma or HEIGHT_SIGMA

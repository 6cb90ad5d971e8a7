"""Turn a stream of odometry messages into the same steps that ``logs.bags.poses`` computes from a whole bag."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator

import numpy as np

from dgorl.logs.bags.poses import Poses, downsampled_indices, is_fast, steps
from dgorl.logs.text import Twist, twists_to_odometry
from dgorl.measurements import Displacement, Odometry

RATE_SAMPLES = 10
"""The number of poses from which the rate of the odometry is estimated."""


class PoseSteps:
    """Computes displacements from consecutive odometry poses.

    High-rate odometry is summed into longer steps, so the first ``RATE_SAMPLES`` poses are held back until the rate is
    known. ``always_sum`` sums at any rate. It is for poses that get their timestamp on arrival, whose intervals are
    irregular.
    """

    def __init__(self, robot: str, skipped: Counter[str], *, always_sum: bool) -> None:
        self._robot, self._skipped = robot, skipped
        self._is_summed = True if always_sum else None
        self._pending = Poses()
        self._last_stamp_ns = -1

    def consume(self, poses: Poses) -> Iterator[Displacement]:
        """Empty ``poses`` and yield the steps that they complete. Late and repeated poses are skipped."""
        for k, stamp_ns in enumerate(poses.stamps):
            if stamp_ns > self._last_stamp_ns:
                self._last_stamp_ns = stamp_ns
                self._pending.stamps.append(stamp_ns)
                self._pending.values.extend(poses.values[3 * k : 3 * k + 3])
            else:
                self._skipped["odometry pose that is not newer than the previous one"] += 1
        del poses.stamps[:], poses.values[:]
        stamps = np.array(self._pending.stamps, dtype=np.int64)
        if self._is_summed is None:
            if len(stamps) < RATE_SAMPLES:
                return
            self._is_summed = is_fast(stamps)
        values, kept = np.array(self._pending.values).reshape(-1, 3), np.arange(len(stamps))
        if self._is_summed and len(stamps):  # A NaN pose marks lost tracking, and no sum may skip over it.
            kept = np.union1d(downsampled_indices(stamps), np.flatnonzero(np.isnan(values[:, 0])))
        if len(kept) < 2:
            return
        del self._pending.stamps[: kept[-1]], self._pending.values[: 3 * kept[-1]]
        yield from steps(self._robot, stamps[kept], values[kept], self._skipped, summed=self._is_summed)


class TwistSteps:
    """Computes odometry from twists. Each twist holds until the next one."""

    def __init__(self, robot: str) -> None:
        self._robot = robot
        self._last: Twist | None = None

    def consume(self, twists: list[Twist]) -> Iterator[Odometry]:
        """Empty ``twists`` and yield the steps that they complete."""
        for twist in twists:
            if self._last is not None and twist.stamp <= self._last.stamp:
                continue
            if self._last is not None:
                yield from twists_to_odometry(self._robot, [self._last, twist])
            self._last = twist
        twists.clear()

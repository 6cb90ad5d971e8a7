"""Converts a series of planar poses to odometry steps or to ground truth."""

from __future__ import annotations

from array import array
from collections import Counter
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, field
from math import isnan

import numpy as np
from numpy.typing import NDArray

from dgorl import se2
from dgorl.measurements import LONGEST, Displacement
from dgorl.se2 import Array

SHORTEST = 50_000_000
"""The shortest duration of a downsampled odometry step, in nanoseconds.

A rate of 20 Hz captures a robot's path well enough.
"""
FAST = 150.0
"""Odometry above this rate in Hz is downsampled. The limit includes 200 Hz sources that lose some messages."""
DIGITS = 6
"""Downsampled steps are rounded to µm and µrad, which removes the rounding noise of the quaternions."""


@dataclass
class Poses:
    """A series of planar poses: timestamps in nanoseconds, and x, y and yaw in one flat array. NaN marks a gap."""

    stamps: array[int] = field(default_factory=lambda: array("q"))
    values: array[float] = field(default_factory=lambda: array("d"))

    def in_time_order(self) -> tuple[NDArray[np.int64], Array]:
        """Return the timestamps (N,) and poses (N, 3), sorted as in :func:`sort_by_time`."""
        return sort_by_time(np.array(self.stamps, dtype=np.int64), np.array(self.values).reshape(-1, 3))


def sort_by_time(stamps: NDArray[np.int64], rows: Array) -> tuple[NDArray[np.int64], Array]:
    """Sort rows by their timestamps. Of several rows with the same timestamp, the last one is kept."""
    order = np.argsort(stamps, kind="stable")
    is_last = np.append(np.diff(stamps[order]) > 0, True)[: len(stamps)]
    return stamps[order[is_last]], rows[order[is_last]]


def seconds(stamp: int) -> float:
    """Convert nanoseconds to seconds, rounded to the microsecond that a float resolves in Unix time."""
    return round(stamp * 1e-9, 6)


def displacements(robot: str, poses: Poses, skipped: Counter[str], *, even: bool) -> Iterator[Displacement]:
    """Yield the odometry steps between a robot's poses.

    If ``even`` is set or the rate exceeds 150 Hz, the poses are first downsampled to at most 20 Hz. The steps have no
    covariance, because the covariance in an odometry message accumulates from the start.
    """
    yield from steps_between(robot, *poses.in_time_order(), skipped, even=even)


def steps_between(
    robot: str, stamps: NDArray[np.int64], values: Array, skipped: Counter[str], *, even: bool
) -> Iterator[Displacement]:
    """Yield the odometry steps between poses (N, 3) at increasing timestamps (N,), as :func:`displacements` does."""
    if len(stamps) < 2:
        return
    summed = even or is_fast(stamps)
    if summed:
        kept = np.union1d(downsampled_indices(stamps), np.flatnonzero(np.isnan(values[:, 0])))
        stamps, values = stamps[kept], values[kept]
    yield from steps(robot, stamps, values, skipped, summed=summed)


def is_fast(stamps: NDArray[np.int64]) -> bool:
    """Return whether odometry with these timestamps (at least two, in ns) exceeds 150 Hz and must be downsampled."""
    return 1e9 / float(np.median(np.diff(stamps))) > FAST


def steps(
    robot: str, stamps: NDArray[np.int64], values: Array, skipped: Counter[str], *, summed: bool
) -> Iterator[Displacement]:
    """Yield the odometry step from each pose (N, 3) to the next, except across NaN poses and long pauses.

    ``summed`` says that the poses were downsampled, in which case the steps are rounded to six decimals.
    """
    moved = se2.between(values[:-1], values[1:])
    if summed:
        moved = np.round(moved, DIGITS)
    times = [seconds(stamp) for stamp in stamps.tolist()]
    for start, end, (dx, dy, dtheta) in zip(times[:-1], times[1:], moved.tolist(), strict=True):
        if end - start > LONGEST:
            skipped[f"odometry step that lasts more than {LONGEST:g} s"] += 1
        elif end > start and not isnan(dx):
            yield Displacement(robot, start, end, dx, dy, dtheta)


def downsampled_indices(stamps: NDArray[np.int64]) -> Sequence[int]:
    """Return the indices that downsample increasing timestamps (in nanoseconds) to at most 20 Hz."""
    kept, last = [0], int(stamps[0])
    for k, stamp in enumerate(stamps.tolist()):
        if stamp - last >= SHORTEST:
            kept.append(k)
            last = stamp
    return kept


def truth(stamps: NDArray[np.int64], values: Array) -> Array:
    """Return ground truth as rows of t, x, y and yaw (T, 4), at no more than 20 Hz."""
    if not len(stamps):
        return np.empty((0, 4))
    kept = downsampled_indices(stamps)
    return np.column_stack([[seconds(stamp) for stamp in stamps[kept].tolist()], values[kept]])

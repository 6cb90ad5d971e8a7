"""The paths that twists produce, and the distances between robots along them. Positions are complex numbers."""

from collections.abc import Sequence
from math import inf
from typing import NamedTuple

import numpy as np
from numpy.typing import ArrayLike, NDArray

from dgorl import se2
from dgorl.estimator.store.segments import Segment, SegmentKey, odometry
from dgorl.estimator.times import KEYFRAMES_PER_SECOND
from dgorl.se2 import Array

Path = NDArray[np.complex128]
"""Positions x + iy in meters, in the frame that the robot had at the start."""


def positions(poses: Array) -> Path:
    """Return the positions (...,) of poses (..., 3)."""
    return np.asarray(poses[..., 0] + 1j * poses[..., 1])


def arcs(twists: ArrayLike, times: Array) -> Array:
    """Return the poses (..., T, 3) that constant twists (..., 3) reach at ``times`` (T,) in seconds."""
    return se2.exp(np.asarray(twists, dtype=float)[..., None, :] * times[:, None])


def distances_along(T_a_b: Array, path_a: Path, path_b: Path) -> Array:
    """Return the distances (M, ...) of two robots that start at relative poses (M, 3) and follow paths (...)."""
    start = T_a_b.reshape(len(T_a_b), *[1] * max(path_a.ndim, path_b.ndim), 3)
    return np.asarray(np.abs(positions(start) + np.exp(1j * start[..., 2]) * path_b - path_a))


class Trail(NamedTuple):
    """A robot's odometry: the motions (K, 3) between its keyframes, of which the last is at ``end`` seconds."""

    steps: Array
    end: float

    def find_path(self) -> Path:
        """Return its positions (K + 1,) at the keyframes, in the frame that it has at the last one."""
        headings = np.concatenate([[0.0], self.steps[:, 2].cumsum()])
        path = np.concatenate([[0.0], (positions(self.steps) * np.exp(1j * headings[:-1])).cumsum()])
        return np.asarray((path - path[-1]) * np.exp(-1j * headings[-1]))

    def at(self, stamps: Array) -> Path:
        """Return its positions (T,) in that frame at times in seconds."""
        return np.asarray(np.interp(stamps, self._stamps, self.find_path()))

    def standing_since(self, tolerance_m: float) -> float:
        """Return the time since which it has stayed this close to its last position, or -inf if it always has."""
        away = np.flatnonzero(np.abs(self.find_path()) > tolerance_m)
        return float(self._stamps[away[-1] + 1]) if len(away) else -inf

    @property
    def _stamps(self) -> Array:
        return np.asarray(self.end - np.arange(len(self.steps), -1.0, -1.0) / KEYFRAMES_PER_SECOND)


def read_trails(segments: Sequence[Segment], now: float, span: float) -> dict[SegmentKey, Trail]:
    """Return the robots' odometry of the ``span`` seconds before ``now``, as far as the store still has it."""
    robots = [each for each in segments if not each.key.beacon]
    if not robots:
        return {}
    lasts = [max(each.core.newest(now), each.core.first) for each in robots]
    count = int(span * KEYFRAMES_PER_SECOND)
    firsts = [max(each.core.first, last - count) for each, last in zip(robots, lasts, strict=True)]
    steps = odometry(robots, firsts, lasts)[0]
    found = {}
    begin = 0
    for each, first, last in zip(robots, firsts, lasts, strict=True):
        found[each.key] = Trail(steps[begin : begin + last - first], last / KEYFRAMES_PER_SECOND)
        begin += last - first
    return found

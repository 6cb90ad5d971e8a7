"""Integrates odometry into trajectories, and fits pairs of them to the ranges between their robots."""

from collections.abc import Sequence
from dataclasses import dataclass, replace
from typing import NamedTuple

import numpy as np

from dgorl import _core
from dgorl.measurements import Movement, Odometry
from dgorl.se2 import Array

_LEAST_GAP_S = 1.0
"""An interruption of the odometry counts as a gap only if it is longer than this many seconds."""
_SIGMA_M, _HUBER_WIDTH = 0.2, 2.0
"""The noise of a range between two rigid trajectories, which includes their drift, and its kernel's width in σ."""
_RINGS = 0.3, 0.7
"""The alignment starts on the rings of the ranges at these shares of the time. One alone could be an outlier."""
_WEAK_PRIOR = 0.01, 0.01, 0.1
"""This information on x, y and the heading keeps an alignment determined, such as one with a stationary peer."""
_ALIGNMENTS = 8
"""The residuals of this many of the best alignments are compared."""


@dataclass(frozen=True)
class Trajectory:
    """One robot's integrated odometry. The robot is taken to be stationary during gaps.

    Attributes:
        stamps: Times in seconds, with shape (T,).
        positions: Positions in meters, with shape (T, 2).
        headings: Unwrapped headings in radians, with shape (T,).
        gaps: The start and the end of each gap in seconds, with shape (P, 2).
    """

    stamps: Array
    positions: Array
    headings: Array
    gaps: Array

    def covers(self, first: float, last: float) -> bool:
        """Return whether there is odometry without a gap from ``first`` to ``last``."""
        is_inside = self.stamps[0] <= first and last <= self.stamps[-1]
        return bool(is_inside and not np.any((self.gaps[:, 0] < last) & (self.gaps[:, 1] > first)))

    def positions_at(self, stamps: Array) -> Array:
        """Interpolate the positions at the given times. The result has shape (N, 2)."""
        return np.stack([np.interp(stamps, self.stamps, self.positions[:, k]) for k in (0, 1)], axis=1)

    def turn_between(self, first: Array, last: Array) -> Array:
        """Return the change of heading in radians between pairs of times."""
        return np.asarray(np.interp(last, self.stamps, self.headings) - np.interp(first, self.stamps, self.headings))

    def with_headings(self, headings: Array) -> Trajectory:
        """Return the path that the same forward and sideways motion gives with other headings (T,)."""
        change = headings - self.headings
        steps = np.diff(self.positions @ np.array([1.0, 1.0j])) * np.exp(0.5j * (change[1:] + change[:-1]))
        positions = np.append(0.0, np.cumsum(steps))
        return replace(self, positions=np.column_stack([positions.real, positions.imag]), headings=headings)


class Distance(NamedTuple):
    """A range after the configured scale and offset have been applied."""

    robot: str
    peer: str
    stamp: float
    meters: float


def dead_reckon(steps: Sequence[Movement]) -> Trajectory:
    """Integrate one robot's odometry steps, which must be sorted by their start times."""
    stamps, motions, gaps = [steps[0].start], [], []
    for step in steps:
        if step.start - stamps[-1] > _LEAST_GAP_S:
            gaps.append((stamps[-1], step.start))
        if step.end <= stamps[-1]:
            continue
        share = (step.end - max(stamps[-1], step.start)) / (step.end - step.start)
        if step.start > stamps[-1]:
            stamps.append(step.start)
            motions.append((0.0, 0.0, 0.0))
        motions.append(_motion(step, share))
        stamps.append(step.end)
    increments = np.array(motions)
    headings = np.append(0.0, np.cumsum(increments[:, 2]))
    positions = _core.chain(np.zeros(3), increments)[:, :2]
    return Trajectory(np.array(stamps), positions, headings, np.array(gaps).reshape(-1, 2))


def _motion(step: Movement, share: float) -> tuple[float, float, float]:
    if isinstance(step, Odometry):
        duration = (step.end - step.start) * share
        length, turn = step.v * duration, step.omega * duration
        return length * np.cos(turn / 2), length * np.sin(turn / 2), turn
    return step.dx * share, step.dy * share, step.dtheta * share


def range_misfit(a: Array, b: Array, distance: Array, height: Array | float = 0.0) -> float:
    """Return the RMS range residual in meters after the best rigid alignment of two trajectories.

    ``a`` and ``b`` are positions of shape (K, 2) in separate frames, and ``distance`` holds the K ranges between them.
    ``height`` is their vertical distance. The worst tenth of the residuals is ignored.
    """
    a, b, count = a - a.mean(axis=0), b - b.mean(axis=0), len(distance)
    graph, ones = _core.Graph([0, 0], [True, False]), np.ones(count, int)
    graph.add_ranges(0 * ones, ones, a, b, height * ones, distance, _SIGMA_M * ones, _core.HUBER, _HUBER_WIDTH)
    radii = np.sqrt(np.maximum(distance**2 - height**2, _SIGMA_M**2))
    rings = [[*a[k], *b[k], radii[k], 0.0, share, share] for share in _RINGS for k in [int(share * count)]]
    poses = _core.find_candidates(graph, graph, rings, np.zeros((0, 7)), np.zeros((0, 3)), _WEAK_PRIOR, _ALIGNMENTS)[0]
    residuals = _SIGMA_M * np.array([graph.derivatives([np.zeros(3), pose], 0)[0][:, 0] for pose in poses])
    return float(np.sqrt(np.sort(residuals**2)[:, : count - count // 10].mean(axis=1).min()))

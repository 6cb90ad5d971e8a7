"""Integrates odometry into trajectories, and fits pairs of them to the ranges between their robots."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass, replace
from typing import NamedTuple

import numpy as np

from dgorl import _core
from dgorl.measurements import Movement, Odometry
from dgorl.se2 import Array

_LEAST_GAP_S = 1.0
"""An interruption of the odometry counts as a gap only if it is longer than this many seconds."""
_INITIAL_ANGLES = 12
"""The alignment of two trajectories is started from every combination of this many headings and directions."""
_ITERATIONS = 25
_TRIAL_ITERATIONS, _SURVIVORS = 5, 16
"""After this many iterations, only this number of the best alignments are refined further."""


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


def range_misfit(a: Array, b: Array, distance: Array) -> float:
    """Return the RMS range residual in meters after the best rigid alignment of two trajectories.

    ``a`` and ``b`` are positions of shape (K, 2) in separate frames, and ``distance`` holds the K ranges between them.
    The worst tenth of the residuals is ignored.
    """
    b = b - b.mean(axis=0)
    angles = np.arange(_INITIAL_ANGLES) * 2 * np.pi / _INITIAL_ANGLES
    theta, direction = (x.ravel() for x in np.meshgrid(angles, angles))
    center = a.mean(axis=0) + float(np.sort(distance)[len(distance) // 2]) * np.stack(
        [np.cos(direction), np.sin(direction)], axis=1
    )
    pose = np.column_stack([center, theta])
    for iteration in range(_ITERATIONS):
        residual, jacobian = _residuals(pose, a, b, distance)
        if iteration == _TRIAL_ITERATIONS:
            best = np.argsort(np.abs(residual).sum(axis=1), kind="stable")[:_SURVIVORS]
            pose, residual, jacobian = pose[best], residual[best], jacobian[best]
        normal = jacobian.transpose(0, 2, 1) @ jacobian
        normal += 1e-3 * np.eye(3) * (1.0 + np.trace(normal, axis1=1, axis2=2))[:, None, None] / 3
        gradient = jacobian.transpose(0, 2, 1) @ residual[:, :, None]
        pose = pose - np.linalg.solve(normal, gradient)[:, :, 0]
    squares = np.sort(_residuals(pose, a, b, distance)[0] ** 2, axis=1)[:, : -(len(distance) // 10) or None]
    return float(np.sqrt(squares.mean(axis=1).min()))


def _residuals(pose: Array, a: Array, b: Array, distance: Array) -> tuple[Array, Array]:
    """Return the range residuals (S, K) and their Jacobians (S, K, 3) for S poses of the frame of ``b``."""
    c, s = np.cos(pose[:, 2, None]), np.sin(pose[:, 2, None])
    rotated = np.stack([c * b[:, 0] - s * b[:, 1], s * b[:, 0] + c * b[:, 1]], axis=2)
    offset = rotated + pose[:, None, :2] - a
    length = np.maximum(np.linalg.norm(offset, axis=2), 1e-6)
    direction = offset / length[:, :, None]
    by_heading = direction[:, :, 1] * rotated[:, :, 0] - direction[:, :, 0] * rotated[:, :, 1]
    return length - distance, np.concatenate([direction, by_heading[:, :, None]], axis=2)

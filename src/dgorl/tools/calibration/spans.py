"""Compares integrated odometry with the ground truth over intervals of equal length."""

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass

import numpy as np

from dgorl import _core, se2
from dgorl.configuration import Motion
from dgorl.estimator.store.segments import Row, motion_values, odometry_row
from dgorl.estimator.times import KEYFRAMES_PER_SECOND
from dgorl.logs.log import Log
from dgorl.measurements import Displacement, Odometry
from dgorl.se2 import Array
from dgorl.tools.evaluation.records import truth_at

Rows = Mapping[str, Sequence[Row]]
"""The odometry of each robot, with one row per measurement in the format of the C++ core."""
MIN_EXTENT_M = 0.5
"""A robot's odometry is calibrated only if its true positions extend over more than this many meters."""


@dataclass(frozen=True)
class Spans:
    """The odometry errors over S intervals. Values are NaN where odometry or ground truth is missing.

    ``stamp`` (S,) is the start of each interval. ``error`` (S, 3) is the true final pose in the frame of the final pose
    from odometry. ``steps`` (S, L, 3) are the reported motions between keyframes.
    """

    stamp: Array
    error: Array
    steps: Array


def odometry_of(log: Log) -> Rows:
    """Return the odometry of all robots that move."""
    moving = [robot for robot, poses in log.truth.items() if np.ptp(poses[:, 1:3], axis=0).max() > MIN_EXTENT_M]
    rows: dict[str, list[Row]] = {robot: [] for robot in moving}
    for m in log.measurements:
        if isinstance(m, Odometry | Displacement) and m.robot in rows:
            rows[m.robot].append(odometry_row(m))
    return {robot: sorted(known) for robot, known in rows.items() if known}


def spans(rows: Rows, truth: Mapping[str, Array], motions: Mapping[str, Motion], seconds: float) -> Spans:
    """Return the odometry errors against the ground truth over consecutive intervals of ``seconds``.

    ``motions`` holds the scale factors and time lag that correct each robot's odometry. The intervals begin at
    multiples of ``seconds`` regardless of that lag.
    """
    length = int(seconds * KEYFRAMES_PER_SECOND)
    stamps, errors, steps = [np.empty(0)], [np.empty((0, 3))], [np.empty((0, length, 3))]
    for robot, odometry in rows.items():
        first, last = (int(stamp // seconds) for stamp in truth[robot][[0, -1], 0])
        ends = seconds * np.arange(first, last + 2, dtype=float)
        poses = truth_at(truth, robot, ends)
        reported = np.full((last + 1 - first, length, 3), np.nan)
        for number, stretch in _motions(odometry, motions[robot], length):
            row = number + np.arange(len(stretch)) - first
            inside = (row >= 0) & (row < len(reported))
            reported[row[inside]] = stretch[inside]
        integrated = np.zeros((len(reported), 3))
        for k in range(length):
            integrated = se2.compose(integrated, reported[:, k])
        stamps.append(ends[:-1])
        errors.append(se2.between(integrated, se2.between(poses[:-1], poses[1:])))
        steps.append(reported)
    return Spans(np.concatenate(stamps), np.concatenate(errors), np.concatenate(steps))


def _motions(odometry: Sequence[Row], motion: Motion, length: int) -> Iterator[tuple[int, Array]]:
    """Cut each stretch of continuous odometry into intervals of ``length`` keyframes.

    For each stretch, yield the index of its first complete interval, and the motions (S, length, 3) between keyframes
    in its S complete intervals.
    """
    trajectory = _core.Trajectory(motion_values(motion))
    trajectory.add(odometry)
    for segment in trajectory.segments:
        begin, end = -(-segment.first // length), segment.last // length
        if end > begin:
            delta, _ = _core.odometry([segment], [segment.first], [segment.last])
            at = begin * length - segment.first
            yield begin, delta[at : at + (end - begin) * length].reshape(end - begin, length, 3)

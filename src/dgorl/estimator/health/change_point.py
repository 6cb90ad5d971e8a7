"""Change points in the measurements: which robot's measurements contradict its estimate, and since when.

The measurements of a kidnapped robot, or of a sensor that fails, fit before some moment and contradict the robot's
trajectory afterward. A robust kernel rejects them, so the odometry may show nothing. Undetected NLOS looks different:
it occurs at any time and affects a minority of a robot's measurements.
"""

from __future__ import annotations

from collections.abc import Iterator
from math import floor
from typing import NamedTuple

import numpy as np

from dgorl.estimator.health.residuals import Residuals
from dgorl.estimator.health.tuning import HEALTH
from dgorl.estimator.optimization.problem import Indices
from dgorl.estimator.store.segments import SegmentKey
from dgorl.se2 import Array
from dgorl.times import KEYFRAMES_PER_SECOND

CHANGE_POINT_COUNT = int(HEALTH.change_point_lookback_s * KEYFRAMES_PER_SECOND)
"""The number of keyframes that are tested, for each robot, as the moment at which its measurements became wrong."""


class ChangePoint(NamedTuple):
    """Evidence that the data of a trajectory segment is wrong from ``from_keyframe`` on.

    Without a fault, the distribution of ``statistic`` is bounded by χ² with ``dof`` degrees of freedom.
    """

    key: SegmentKey
    from_keyframe: int
    statistic: float
    dof: int


def measurement_change_points(residuals: Residuals, now: float) -> Iterator[ChangePoint]:
    """For each robot with recent outliers, yield the times in the last 10 s at which a fault may have begun.

    The statistic is Fisher's −2 Σ log p ~ χ²(2n) over the robot's later measurements, without the worst third. Each p
    is judged against the rest of the team, so a large residual means little if many others are as large.
    """
    window, size, i, j = residuals.window, np.abs(residuals.value), residuals.i, residuals.j
    keyframe = np.ceil(residuals.stamp * KEYFRAMES_PER_SECOND).astype(np.int64) - 1  # the last one before each
    recent = keyframe >= max(floor(now * KEYFRAMES_PER_SECOND) - CHANGE_POINT_COUNT, window.base + 1)
    outliers = residuals.sum_by_member(recent & (size > HEALTH.outlier_sigmas))
    tested = np.flatnonzero(outliers >= HEALTH.min_measurements_after_change).tolist()
    if not tested:
        return
    # The range and bearing of one sighting are not independent, so they count as one observation.
    sighting = _number_sightings(residuals.stamp, np.minimum(i, j) * len(window.layout) + np.maximum(i, j))
    keys = list(window.layout)
    for k in tested:
        own = (i == k) | (j == k)
        rows = own & recent
        # A lasting fault must not be its own reference. Only small teams need the robot's older measurements.
        reference = size[~own if (~own).sum() >= HEALTH.min_reference_measurements else ~rows]
        if len(reference) < HEALTH.min_reference_measurements:
            continue
        _, first, which = np.unique(sighting[rows], return_index=True, return_inverse=True)
        surprise = np.full(len(first), np.inf)  # A sighting counts with the less surprising of its range and bearing.
        np.minimum.at(surprise, which, -2 * np.log(compute_p_values(size[rows], np.sort(reference))))
        yield from _sum_from_each_keyframe(keys[k], surprise, keyframe[rows][first])


def _sum_from_each_keyframe(key: SegmentKey, surprise: Array, keyframe: Indices) -> Iterator[ChangePoint]:
    """For every keyframe at which a robot has a measurement, yield the evidence that a fault began there.

    ``surprise`` (M,) holds −2 log p of its measurements, and ``keyframe`` (M,) their keyframes. Each statistic sums the
    values from its keyframe on, without the largest third, which may be NLOS.
    """
    starts, rising = np.array(sorted(set(keyframe.tolist()))), np.argsort(surprise)
    after = keyframe[rising] >= starts[:, None]
    rank = after.cumsum(axis=1)
    counted = rank[:, -1] - (rank[:, -1] * HEALTH.nlos_fraction).astype(np.int64)
    totals = np.where(after & (rank <= counted[:, None]), surprise[rising], 0.0).sum(axis=1)
    for start, total, count in zip(starts.tolist(), totals.tolist(), counted.tolist(), strict=True):
        if count >= HEALTH.min_measurements_after_change:
            yield ChangePoint(key, start, total, 2 * count)


def _number_sightings(stamp: Array, pair: Indices) -> Indices:
    """Number the measurements (M,) so that those with the same timestamp and pair share a number."""
    order = np.lexsort((pair, stamp))
    new = (np.diff(stamp[order], prepend=np.nan) != 0) | (np.diff(pair[order], prepend=-1) != 0)
    number = np.empty(len(order), np.int64)
    number[order] = np.cumsum(new)
    return number


def compute_p_values(size: Array, others: Array) -> Array:
    """Return the probability (M,) of a normalized residual at least as large as ``size`` (M,).

    It is the sum of two terms. The first is the fraction of the team's other residuals ``others`` (N,), sorted, that
    are as large. The second is the tail of the Cauchy kernel's noise model. It is used whatever kernel is configured,
    so that heavy-tailed noise is not taken for a fault. Beyond the largest of the other residuals, the first term
    decays like that tail.
    """
    larger, tail = len(others) - np.searchsorted(others, size), tail_probability(size)
    beyond = np.minimum(tail / tail_probability(np.maximum(others[-1:], HEALTH.outlier_sigmas)), 1.0)
    return np.asarray(np.minimum(tail + (larger + beyond) / len(others), 1.0))


def tail_probability(size: Array) -> Array:
    """Return the probability that a normalized residual exceeds ``size`` under the Cauchy kernel's noise model.

    That model is Student's t distribution with 3 degrees of freedom.
    """
    x = np.clip(size, 1 / HEALTH.max_residual_sigmas, HEALTH.max_residual_sigmas) / 2
    return np.asarray(2 / np.pi * (np.arctan(1 / x) - x / (1 + x**2)))

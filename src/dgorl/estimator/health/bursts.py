"""Tests whether a burst of non-line-of-sight (NLOS) ranges, rather than bad odometry, explains large residuals.

The NLOS detector of each link uses no poses, so it misses a small burst while the robots turn or accelerate. The
optimizer then bends the odometry to fit that link. A bias b on some of the link's measurements would reduce twice the
cost by T = (Σ w u)² / (Σ w − SᵀH⁻¹S), with the whitened residuals u, their robust weights w, and S = Σ w Jᵀ. This
statistic is comparable with that of an odometry step.
"""

from __future__ import annotations

import numpy as np

from dgorl.estimator.health.residuals import Residuals
from dgorl.estimator.health.tuning import HEALTH
from dgorl.estimator.optimization import native
from dgorl.estimator.optimization.problem import Indices
from dgorl.estimator.store.segments import SegmentKey
from dgorl.se2 import Array
from dgorl.times import KEYFRAMES_PER_SECOND


def compute_burst_statistic(residuals: Residuals, key: SegmentKey, keyframe: int) -> float:
    """Return the likelihood-ratio statistic for a burst of non-line-of-sight ranges on one of a robot's links.

    The burst must be near the time of ``keyframe``. Only one link is tested: the one whose ranges exceed the estimated
    distances the most. The result is 0 if no range does. Raises Undetermined if the graph leaves a pose undetermined.
    """
    member, longest = list(residuals.window.layout).index(key), int(HEALTH.max_burst_s * KEYFRAMES_PER_SECOND)
    slot = np.floor(residuals.stamp * KEYFRAMES_PER_SECOND).astype(np.int64) - keyframe + longest
    near = residuals.is_distance & (slot >= 0) & (slot <= 2 * longest)
    near &= (residuals.i == member) | (residuals.j == member)
    peer, too_long = residuals.i + residuals.j - member, near & (residuals.value < 0.0)
    if not too_long.any():
        return 0.0
    worst = np.bincount(peer[too_long], residuals.clipped_square[too_long]).argmax()
    rows = np.flatnonzero(near & (peer == worst))
    gradient, information = _evidence_on_biases(residuals, rows, slot[rows], 2 * longest + 1)
    # Each row of ``bursts`` selects the keyframes of one burst. It may begin just after the step or end just before it.
    begin, end = np.triu_indices(len(gradient))
    margin = HEALTH.same_step_keyframes
    possible = (end - begin < longest) & (begin <= longest + margin) & (end >= longest - margin)
    slots = np.arange(len(gradient))
    bursts = ((begin[possible, None] <= slots) & (slots <= end[possible, None])).astype(float)
    pull, stiffness = np.minimum(bursts @ gradient, 0.0), (bursts @ information * bursts).sum(axis=1)
    # T holds the robust weights constant. Measurements that the kernel has rejected would fit again with the bias.
    rejected = (too_long * residuals.clipped_square * (1.0 - residuals.weight))[rows]
    recovered = bursts @ np.bincount(slot[rows], rejected, len(slots))
    return float(np.max(pull**2 / np.maximum(stiffness, np.finfo(float).eps) + recovered * (pull < 0.0)))


def _evidence_on_biases(residuals: Residuals, rows: Indices, group: Indices, count: int) -> tuple[Array, Array]:
    """Return the gradient (count,) and information (count, count) of one bias per group, with the poses marginalized.

    ``rows`` (M,) are indices of measurements in ``residuals``, and ``group`` (M,) says which bias each of them has.
    """
    problem, poses, weight = residuals.window.problem, residuals.poses, residuals.weight[rows]
    jacobians = [native.measurement_residuals(problem, poses, k)[1] for k in range(len(problem.scalars))]
    weighted = (weight[:, None] * np.concatenate(jacobians)[rows]).reshape(-1, 2, 3)
    ends = np.concatenate([np.column_stack([s.i, s.j]) for s in problem.scalars])[rows]
    coupling = np.zeros((len(poses), 3, count))
    np.add.at(coupling, (ends[..., None], np.arange(3), group[:, None, None]), weighted)
    absorbed, _ = native.response(problem, poses, coupling, np.zeros(0, np.int64))
    information = np.diag(np.bincount(group, weight, count)) - absorbed
    return np.asarray(np.bincount(group, weight * residuals.value[rows], count), float), information

"""Change points in the odometry: steps that the rest of the window contradicts, as after a kidnapping or wheel slip.

Let u be the whitened residual of a step, and C the posterior covariance of its motion in the same units. The
eigenvalues of I − C are the step's redundancies: the share of the information in each direction that comes from the
rest of the window. Removing the step reduces twice the cost by T = uᵀ(I − C)⁻¹u. Without a fault, T ~ χ²(3).
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from dataclasses import replace
from math import floor
from typing import NamedTuple

import numpy as np

from dgorl import _core, se2
from dgorl.estimator.graph.tuning import GRAPH
from dgorl.estimator.graph.window import Window
from dgorl.estimator.health.change_point import ChangePoint
from dgorl.estimator.health.residuals import Residuals, chi2_limit
from dgorl.estimator.health.tuning import HEALTH
from dgorl.estimator.optimization import native
from dgorl.estimator.optimization.problem import Indices, Problem, filter_factors
from dgorl.estimator.optimization.residuals import losses
from dgorl.estimator.store.segments import SegmentKey
from dgorl.se2 import Array
from dgorl.times import CHECKPOINT_INTERVAL, KEYFRAMES_PER_SECOND

STEP_COUNT = int(HEALTH.odometry_lookback_s * KEYFRAMES_PER_SECOND)
"""The number of odometry steps that are tested for each robot."""


class StepStatistics(NamedTuple):
    """For K odometry steps, the statistics that show whether the other measurements contradict them.

    These are the drop (K,) in twice the cost if a step is removed, its degrees of freedom (K,), and the step's
    redundancy (K,), from 0 to 3, which says how well the other measurements determine it.
    """

    cost_reduction: Array
    dof: Indices
    redundancy: Array


def compute_step_statistics(problem: Problem, poses: Array, rows: Indices) -> StepStatistics:
    """Evaluate the robots' odometry factors with the indices ``rows`` (K,) at the optimum ``poses`` (N, 3).

    The degrees of freedom of a step are the directions in which the rest of the problem determines it.
    """
    i, j, _, information = problem.robot_odometry
    residual, jacobian = (column[rows] for column in native.odometry_residuals(problem, poses))
    joint = native.pair_covariances(problem, poses, i[rows], j[rows])
    redundancy = np.eye(3) - jacobian @ joint @ jacobian.swapaxes(1, 2)
    # A redundancy cannot be told from zero below the rounding error of the covariances, or below the squared whitened
    # tolerance of the optimum. Adding that bound makes such directions count for nothing.
    magnitude = np.einsum("kab,kab,kbb->k", jacobian, jacobian, joint)
    unconverged = GRAPH.checkpoint_tolerance**2 * np.einsum("kaa->k", information[rows])
    bound = np.finfo(float).eps * len(poses) * magnitude + unconverged
    inverse = _core.invert_3x3(redundancy + bound[:, None, None] * np.eye(3))
    dof = np.rint(3 - bound * np.einsum("kaa->k", inverse)).clip(0, 3).astype(np.int64)
    return StepStatistics(np.einsum("ka,kab,kb->k", residual, inverse, residual), dof, np.einsum("kaa->k", redundancy))


def odometry_change_points(
    residuals: Residuals, g: float, tail: float, suspected: Mapping[SegmentKey, int]
) -> Iterator[ChangePoint]:
    """Yield each robot's most contradicted odometry step of the 5 s before ``g`` seconds, and the worst older one.

    ``suspected`` holds the keyframes of the steps that were suspected 5 s earlier. The worst step near each of them is
    yielded too. ``tail`` is the false alarm probability of one test.
    """
    window, now = residuals.window, floor(g * KEYFRAMES_PER_SECOND)
    first = window.problem.robot_odometry[0]
    keyframe = window.base + window.problem.slots[first]
    rows = np.flatnonzero((keyframe >= max(now - STEP_COUNT, window.base + 1)) & (keyframe < now))
    if len(window.layout) < 2 or not len(rows):
        return
    reduction, dof, _ = compute_step_statistics(window.problem, residuals.poses, rows)
    first, keyframe, statistic = first[rows], keyframe[rows], reduction / residuals.outlier_inflation
    excess = statistic / np.array([np.inf, *(chi2_limit(n, tail) for n in (1, 2, 3))])[dof]
    is_new, owner = keyframe >= now - CHECKPOINT_INTERVAL * KEYFRAMES_PER_SECOND, window.owner[first]
    for k, key in enumerate(window.layout):
        own = (owner == k) & (excess > 0)
        spans = [own & is_new, own & ~is_new]
        if key in suspected:
            spans.append(own & (np.abs(keyframe - suspected[key]) <= HEALTH.same_step_keyframes))
        for worst in sorted({int(np.where(span, excess, 0.0).argmax()) for span in spans if span.any()}):
            found = ChangePoint(key, int(keyframe[worst]), float(statistic[worst]), int(dof[worst]))
            if HEALTH.reoptimize_fraction < excess[worst] <= 1.0:
                limit = chi2_limit(found.dof) if key in suspected else chi2_limit(found.dof, tail)
                found = _with_rejected_measurements(residuals, found, k, limit)
            yield found


def _with_rejected_measurements(residuals: Residuals, step: ChangePoint, member: int, limit: float) -> ChangePoint:
    """Recompute an odometry step's fault statistic with the rejected outliers, if they could raise it to ``limit``.

    The linear statistic holds the robust weights constant. Rejected measurements near a kidnapping fit again once the
    step is removed, so the true cost reduction is larger, and it is found by optimizing without the step.
    """
    rejected = (np.abs(residuals.value) > HEALTH.outlier_sigmas) & ((residuals.i == member) | (residuals.j == member))
    recoverable = float((residuals.clipped_square * (1 - residuals.weight))[rejected].sum())
    if step.statistic + recoverable / residuals.outlier_inflation <= limit:
        return step
    window, poses = residuals.window, residuals.poses
    problem = _fix_distant_robots(window, poses, step.key)
    reduction = compute_cost_reduction(problem, poses, window.index(step.key, step.from_keyframe))
    return step._replace(statistic=max(step.statistic, reduction / residuals.outlier_inflation))


def compute_cost_reduction(problem: Problem, poses: Array, at: int) -> float:
    """Return how much twice the cost drops when the odometry step from pose ``at`` to the next is removed.

    The optimization starts from ``poses`` (N, 3), the optimum with all steps. All measurements between the same two
    poses together gain at most as much as one outlier. A brief observation, which may have been of another robot,
    therefore cannot overrule the odometry.
    """
    (begin, end, delta, information), clip = problem.odometry, HEALTH.outlier_sigmas**2
    row, freed = np.searchsorted(begin, at), information.copy()
    freed[row] *= HEALTH.removed_step_weight
    without = replace(problem, odometry=(begin, end, delta, freed))
    graph, error = native.graph(without), se2.between(delta[row], se2.between(poses[at], poses[end[row]]))
    whole = graph.cost(poses) + error @ (information[row] - freed[row]) @ error / 2
    found = graph.optimize(poses[None], HEALTH.test_iterations, HEALTH.test_tolerance)
    before, after = _losses(without, poses), _losses(without, found.poses[0])
    pairs = np.concatenate([np.zeros(0, np.int64), *(s.i * len(poses) + s.j for s in problem.scalars)])
    gained = np.bincount(np.unique(pairs, return_inverse=True)[1], np.minimum(before, clip) - np.minimum(after, clip))
    return float(2 * (whole - found.cost[0]) - (before - after).sum() + np.minimum(gained, clip).sum())


def _losses(problem: Problem, poses: Array) -> Array:
    """Return twice the robust cost (M,) of every measurement at the poses (N, 3)."""
    found = (losses(native.measurement_residuals(problem, poses, k)[0], s.loss) for k, s in enumerate(problem.scalars))
    return np.concatenate([np.zeros(0), *found])


def _fix_distant_robots(window: Window, poses: Array, key: SegmentKey) -> Problem:
    """Return the window's problem with all robots fixed except those nearest to ``key`` at the poses (N, 3).

    Factors between fixed poses have a constant cost and are left out.
    """
    if len(window.layout) <= HEALTH.reoptimized_robots:
        return window.problem
    newest = dict(zip(window.layout, poses[window.newest, :2], strict=True))
    distance = {k: float(np.hypot(*(at - newest[key]))) for k, at in newest.items()}
    fixed = window.problem.fixed.copy()
    for other in sorted(distance, key=lambda k: (k != key, distance[k], k))[HEALTH.reoptimized_robots :]:
        offset, _, count = window.layout[other]
        fixed[offset : offset + count] = True
    return replace(filter_factors(window.problem, lambda i, j: ~(fixed[i] & fixed[j])), fixed=fixed)

"""Goodness of fit: whether a hypothesis explains the data of the bodies that it places.

A wrong hypothesis fits badly at all times, not just after some moment. It shows in three ways: the newest measurements
between bodies have large residuals, whole links are too short or too long, or a robot fits only by distorting its
odometry along the whole trajectory.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, field, replace
from functools import cache
from math import floor

import numpy as np
from numpy.typing import NDArray

from dgorl import _core
from dgorl.errors import Undetermined
from dgorl.estimator.expansion.tuning import SEARCH
from dgorl.estimator.graph.component import Group
from dgorl.estimator.graph.stretches import nlos_share
from dgorl.estimator.graph.window import Window
from dgorl.estimator.health.residuals import Residuals, chi2_limit
from dgorl.estimator.health.tuning import HEALTH
from dgorl.estimator.optimization import native
from dgorl.estimator.optimization.problem import Indices, Problem
from dgorl.estimator.store.segments import SegmentKey
from dgorl.se2 import Array
from dgorl.times import CHECKPOINT_INTERVAL, KEYFRAMES_PER_SECOND

Keys = frozenset[SegmentKey]
Mask = NDArray[np.bool_]


@dataclass(frozen=True)
class Misfits:
    """The robots' trajectory segments whose data the best hypothesis does not explain.

    Each count is the number of consecutive tests, made every 5 s, in which that has been so.
    """

    unfit: Mapping[SegmentKey, int] = field(default_factory=dict)
    """The segments that do not fit the best hypothesis. They are not merged."""
    blamed: Mapping[SegmentKey, int] = field(default_factory=dict)
    """The segments that fit so badly that NLOS ranges cannot be the cause. They may be reported as faulty."""
    checkpoints: int = 0
    """The number of consecutive checkpoints at which some segment did not fit even under the configured kernels."""

    @property
    def is_recent(self) -> bool:
        """Whether a robot stopped fitting so recently that the search may have missed the optimum in which all fit."""
        return 0 < self.checkpoints < HEALTH.exclusion_checkpoints

    def blaming(self, culprit: SegmentKey, before: Misfits) -> Misfits:
        """Return the misfits with all blame moved to one segment. ``before`` is the result of 5 s earlier."""
        return replace(self, blamed=_count(frozenset([culprit]), before.blamed))


def assess_fit(window: Window, poses: Array, g: float, bodies: Sequence[Group], before: Misfits) -> Misfits:
    """Return the robots whose data the best hypothesis, at ``poses`` (N, 3), does not explain at ``g`` seconds.

    ``bodies`` lists the trajectory segments of each component, and ``before`` is the result of 5 s
    earlier. A redescending kernel can explain away any contradiction, so the test is repeated with a convex kernel.
    NLOS fails that test too, so a robot that fails only there is not localized, but not blamed either.
    """
    best = Residuals.of(window, poses)
    convex = _with_convex_kernels(best)
    rejected, distorted = (
        find_misfits(best, g, bodies) | find_faults(window, poses, g, bodies),
        find_distorted(best, g, bodies),
    )
    unfit, blamed = rejected | distorted, rejected | distorted
    if convex is not best:
        distorted_if_convex = find_distorted(convex, g, bodies)
        unfit, blamed = find_misfits(convex, g, bodies) | distorted_if_convex, rejected | distorted_if_convex
    checkpoints = before.checkpoints + 1 if rejected or distorted else 0
    return Misfits(_count(unfit, before.unfit), _count(blamed, before.blamed), checkpoints)


def find_faults(window: Window, poses: Array, g: float, bodies: Sequence[Group]) -> Keys:
    """Return the robots whose recent residuals at ``poses`` (N, 3) the tracking filter would not accept.

    A hypothesis may declare any long range blocked, but an obstacle's excess begins abruptly and then varies slowly.
    """
    body = np.array([next(k for k, keys in enumerate(bodies) if key in keys) for key in window.layout])
    rows = [np.zeros((0, 8))]
    for k, (s, stamps) in enumerate(zip(window.problem.scalars, window.stamps, strict=True)):
        residual, jacobian = native.measurement_residuals(window.problem, poses, k)
        a, b, antennas = window.links(s)
        share = nlos_share(window) if s.kind == "range" else 0.0
        columns = np.broadcast_arrays(k, a, b, antennas, stamps, -residual, np.hypot(*jacobian[:, 3:5].T), share)
        rows.append(np.column_stack(columns)[(body[a] != body[b]) & (stamps > g - HEALTH.lookback_s)])
    series = np.concatenate(rows)
    onsets = _core.find_faults(series[np.argsort(series[:, 4], kind="stable")], len(body))
    faulty = [bodies[k] for k in body[np.isfinite(onsets)]]
    faulty = list(bodies) if faulty and len(bodies) == 2 else faulty  # Of two that disagree, the smaller is blamed.
    return frozenset(key for keys in faulty if len(keys) == min(map(len, faulty)) for key in keys)


def find_misfits(residuals: Residuals, g: float, bodies: Sequence[Group]) -> Keys:
    """Return the trajectory segments of those components whose newest measurements to other components fit badly.

    ``bodies`` lists the segments of each group. The χ² test covers the 5 s before ``g`` seconds.
    """
    i, j = _bodies_of(residuals, bodies)
    rows, tail = (residuals.stamp > g - CHECKPOINT_INTERVAL) & (i != j), HEALTH.false_alarm_probability / len(bodies)
    i, j, square = i[rows], j[rows], residuals.clipped_square[rows]

    def excess(remaining: Mask) -> Array:
        among = remaining[i] & remaining[j]
        sums = [sum_without_worst(square[among & ((i == k) | (j == k))]) for k in range(len(bodies))]
        ratios = np.array([total / chi2_limit(n, tail) if n >= HEALTH.min_fit_measurements else 0 for total, n in sums])
        return np.where(ratios > 1.0, ratios, 0.0)

    return _remove_worst(bodies, excess)


def sum_without_worst(values: Array) -> tuple[float, int]:
    """Return the sum of the values (M,) without the largest third, and the number of values in that sum."""
    kept = len(values) - int(len(values) * HEALTH.nlos_fraction)
    return float(np.sort(values)[:kept].sum()), kept


def find_contradicted(residuals: Residuals, bodies: Sequence[Group]) -> Keys:
    """Return the trajectory segments of those components whose estimated distance to another group is wrong.

    ``bodies`` lists the segments of each group, and a link consists of all measurements between two groups. No obstacle
    shortens a range, so one link whose ranges are mostly too short contradicts a group. Links that are mostly too long
    do so only if they are more than a third of its links. "Mostly" means more often than a binomial test allows for an
    NLOS rate of one third.
    """
    (i, j), size = _bodies_of(residuals, bodies), len(bodies)
    is_outlier = np.abs(residuals.value) > HEALTH.outlier_sigmas
    is_short = is_outlier & ((residuals.value > 0) | ~residuals.is_distance)
    rows = (i != j, (i != j) & is_short, (i != j) & is_outlier & ~is_short)
    tables = np.array([np.bincount((i * size + j)[each], minlength=size**2) for each in rows]).reshape(3, size, size)
    count, short, long = tables + tables.swapaxes(1, 2)
    tail = HEALTH.false_alarm_probability / max(int((count > 0).sum()) // 2, 1)
    threshold = np.array([[_binomial_threshold(n, tail) for n in row] for row in count.tolist()])

    def excess(remaining: Mask) -> Array:
        linked = (count > 0) & remaining[:, None] & remaining
        links = np.maximum(linked.sum(axis=1), 1)
        shorter, longer = ((linked & (outliers >= threshold)).sum(axis=1) for outliers in (short, long))
        return np.asarray((shorter + np.where(longer > HEALTH.nlos_fraction * links, longer, 0)) / links)

    return _remove_worst(bodies, excess)


def find_distorted(residuals: Residuals, g: float, bodies: Sequence[Group]) -> Keys:
    """Return the robots whose estimated motion in the last 30 s differs from their odometry more than noise explains.

    Only robots that are not localized yet are tested. Such a robot may be anywhere, so odometry from another robot or
    another time can fit for a while. Such odometry is distorted along its whole length, and no single step stands out.
    """
    window, tail = residuals.window, HEALTH.false_alarm_probability / len(bodies)
    first = window.problem.robot_odometry[0]
    square = (native.odometry_residuals(window.problem, residuals.poses)[0] ** 2).sum(
        axis=1
    ) / residuals.outlier_inflation
    recent = window.base + window.problem.slots[first] >= floor((g - HEALTH.lookback_s) * KEYFRAMES_PER_SECOND)
    steps = {key: np.flatnonzero(recent & (window.owner[first] == k)) for k, key in enumerate(window.layout)}
    # The expected sum of squares needs covariances, so test against the lowest possible threshold first.
    steps = {key: rows for key, rows in steps.items() if (key,) in bodies and square[rows].sum() > chi2_limit(1, tail)}
    if not steps:
        return frozenset()
    sampled = [rows[:: max(len(rows) // HEALTH.sampled_steps, 1)] for rows in steps.values()]
    redundancy = _redundancy(window.problem, residuals.poses, np.concatenate(sampled))
    parts = np.split(redundancy, np.cumsum([len(rows) for rows in sampled])[:-1])
    return frozenset(
        key
        for (key, rows), part in zip(steps.items(), parts, strict=True)
        if square[rows].sum() > chi2_limit(max(round(float(part.mean()) * len(rows), 1), 1), tail)
    )


def _redundancy(problem: Problem, poses: Array, rows: Indices) -> Array:
    """Return how well the rest of the graph determines each of the odometry steps ``rows`` (K,), from 0 to 3."""
    i, j = problem.robot_odometry[:2]
    jacobian = native.odometry_residuals(problem, poses)[1][rows]
    joint = native.pair_covariances(problem, poses, i[rows], j[rows])
    return np.asarray(3.0 - np.einsum("kab,kbc,kac->k", jacobian, joint, jacobian))


def _remove_worst(bodies: Sequence[Group], excess: Callable[[Mask], Array]) -> Keys:
    """Remove the worst-fitting component until all others fit, and return the segments of the removed groups.

    ``excess`` maps a mask of the remaining ``bodies`` (the groups) to the misfit of each, which is zero if it fits. Of
    two groups that contradict each other, the smaller one is removed.
    """
    remaining = np.ones(len(bodies), bool)
    while (values := excess(remaining)).any():
        remaining[max(range(len(bodies)), key=lambda k: (values[k], -len(bodies[k]), bodies[k]))] = False
    return frozenset(key for k in np.flatnonzero(~remaining).tolist() for key in bodies[k])


def _bodies_of(residuals: Residuals, bodies: Sequence[Group]) -> tuple[Indices, Indices]:
    """Return, for both ends of each of M measurements, the index (M,) of the group in ``bodies`` that contains it."""
    body = np.array([next(k for k, keys in enumerate(bodies) if key in keys) for key in residuals.window.layout])
    return body[residuals.i], body[residuals.j]


def _with_convex_kernels(residuals: Residuals) -> Residuals:
    """Return the residuals at the nearest optimum under Huber kernels, or the same if no kernel is redescending."""
    window, problem = residuals.window, residuals.window.problem
    if all(s.loss.convex == s.loss for s in problem.scalars):
        return residuals
    scalars = tuple(replace(s, loss=s.loss.convex) for s in problem.scalars)
    problem = replace(problem, initial=residuals.poses, scalars=scalars)
    with suppress(Undetermined):
        found = native.solve(problem, np.zeros(0, np.int64), SEARCH.hypothesis_tolerance, SEARCH.hypothesis_iterations)
        return Residuals.of(replace(window, problem=problem), found.poses)
    return residuals


def _count(keys: Keys, before: Mapping[SegmentKey, int]) -> Mapping[SegmentKey, int]:
    """Return for each of ``keys`` its count in ``before`` plus one, which counts its consecutive occurrences."""
    return {key: 1 + before.get(key, 0) for key in sorted(keys)}


@cache
def _binomial_threshold(n: int, tail: float) -> int:
    """Return the smallest number of NLOS ranges among n that has a probability of at most ``tail``, or n + 1."""
    k, share = np.arange(n + 1), HEALTH.nlos_fraction
    factorial = np.concatenate([[0.0], np.cumsum(np.log(k[1:]))])
    chance = np.exp(factorial[n] - factorial - factorial[::-1] + k * np.log(share) + (n - k) * np.log(1 - share))
    return int(np.sum(np.cumsum(chance[::-1]) > tail))

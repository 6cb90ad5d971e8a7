"""Goodness of fit: whether a hypothesis explains the data of the bodies that it places.

The challenge corrects a wrong solution, so these tests only look for what no solution explains: a robot whose
residuals show a fault, and whole links that are too short or too long.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field, replace
from functools import cache

import numpy as np
from numpy.typing import NDArray

from dgorl import _core
from dgorl.estimator.graph.component import Group
from dgorl.estimator.graph.window import Window
from dgorl.estimator.health.residuals import Residuals
from dgorl.estimator.health.tuning import HEALTH
from dgorl.estimator.optimization import native
from dgorl.estimator.optimization.problem import Indices
from dgorl.estimator.store.segments import SegmentKey
from dgorl.estimator.tracking.statistics import STATISTICS
from dgorl.se2 import Array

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
    """The segments that are the likely cause. They are not merged either, and may be reported as faulty."""

    def blaming(self, culprit: SegmentKey, before: Misfits) -> Misfits:
        """Return the misfits with all blame moved to one segment. ``before`` is the result of 5 s earlier."""
        return replace(self, blamed=_count(frozenset([culprit]), before.blamed))


def assess_fit(window: Window, poses: Array, now: float, bodies: Sequence[Group], before: Misfits) -> Misfits:
    """Return the robots whose data the best hypothesis, at ``poses`` (N, 3), does not explain at ``now`` seconds.

    ``bodies`` lists the trajectory segments of each component, and ``before`` is the result of 5 s
    earlier.
    """
    faulty = find_faults(window, poses, now, bodies)
    return Misfits(_count(faulty, before.unfit), _count(faulty, before.blamed))


def find_faults(window: Window, poses: Array, now: float, bodies: Sequence[Group]) -> Keys:
    """Return the robots whose recent residuals at ``poses`` (N, 3) the tracker's fault test would not accept.

    A hypothesis may declare any long range blocked, but an obstacle's excess begins abruptly and then varies slowly.
    """
    body = np.array([next(k for k, keys in enumerate(bodies) if key in keys) for key in window.layout])
    rows = [np.zeros((0, 8))]
    for k, (s, stamps) in enumerate(zip(window.problem.scalars, window.stamps, strict=True)):
        residual, jacobian = native.measurement_residuals(window.problem, poses, k)
        a, b, antennas = window.links(s)
        share = HEALTH.searched_nlos_share if s.kind == "range" else 0.0
        columns = np.broadcast_arrays(k, a, b, antennas, stamps, -residual, np.hypot(*jacobian[:, 3:5].T), share)
        rows.append(np.column_stack(columns)[(body[a] != body[b]) & (stamps > now - HEALTH.lookback_s)])
    series = np.concatenate(rows)
    ordered = series[np.argsort(series[:, 4], kind="stable")]
    onsets = _core.find_faults(ordered, len(body), STATISTICS.filter.fault_cost)
    faulty = [bodies[k] for k in body[np.isfinite(onsets)]]
    faulty = list(bodies) if faulty and len(bodies) == 2 else faulty  # Of two that disagree, the smaller is blamed.
    return frozenset(key for keys in faulty if len(keys) == min(map(len, faulty)) for key in keys)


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

"""Comparison of hypotheses: which optima are duplicates, and which relative poses are known well enough to accept."""

from collections.abc import Sequence
from itertools import repeat
from typing import NamedTuple

import numpy as np

from dgorl import se2
from dgorl.estimator.expansion.hypothesis_graph import Optima
from dgorl.estimator.expansion.tuning import SEARCH
from dgorl.estimator.optimization.graph.component import Component
from dgorl.estimator.optimization.problem import Indices
from dgorl.estimator.store.segments import SegmentKey
from dgorl.geometry.ellipse import major_sigma
from dgorl.se2 import Array


def select_distinct(poses: Array, covariance: Array, order: Indices, limit: int) -> list[int]:
    """Return the indices of at most ``limit`` optima that differ significantly from each other, best first.

    ``order`` lists the candidates' indices, best first. ``poses`` (B, m, 3) holds m poses for each of B optima, and
    ``covariance`` (B, 3m, 3m) refers to their right perturbations.
    """
    taken = np.zeros(len(order), bool)
    keep: list[int] = []
    for row, b in enumerate(order.tolist()):
        if taken[row]:
            continue
        if len(keep) == limit:
            break
        keep.append(b)
        difference = se2.between(poses[b], poses[order[row:]]).reshape(len(order) - row, -1)
        information = np.linalg.inv(covariance[b])
        taken[row:] |= np.einsum("bi,ij,bj->b", difference, information, difference) <= SEARCH.same_optimum_sigmas**2
    return keep


def pair_relative(poses: Array, covariance: Array, a: int, b: int) -> tuple[Array, Array]:
    """Return the relative pose T_a_b (3,) of two robots and the covariance (3, 3) of its right perturbation.

    ``a`` and ``b`` are indices into ``poses`` (n, 3), and ``covariance`` (3n, 3n) is their joint covariance.
    """
    T_a_b = se2.between(poses[a], poses[b])
    back = se2.adjoint(se2.inverse(T_a_b))
    rows_a, rows_b = slice(3 * a, 3 * a + 3), slice(3 * b, 3 * b + 3)
    cross = covariance[rows_b, rows_a] @ back.T
    return T_a_b, covariance[rows_b, rows_b] - cross - cross.T + back @ covariance[rows_a, rows_a] @ back.T


def agreement(optima: Optima, probability: Array, a: int, b: int) -> float:
    """Return the total probability of the optima that agree with the best one on the relative pose of robots a and b.

    ``probability`` (B,) holds the probability of each optimum.
    """
    T_best, covariance = pair_relative(optima.relative[0], optima.covariance[0], a, b)
    difference = se2.between(T_best, se2.between(optima.relative[:, a], optima.relative[:, b]))
    square = np.einsum("bi,ij,bj->b", difference, np.linalg.inv(covariance), difference)
    return float(probability[square <= SEARCH.same_optimum_sigmas**2].sum())


def has_same_position(old: Component, new: Component, pair: tuple[SegmentKey, SegmentKey]) -> bool:
    """Return whether two solutions agree on where the robots of a pair see each other, within the accepted σ.

    They are compared at the newest keyframes of ``old``. The view of a stationary robot does not count, because its
    heading is arbitrary.
    """
    views = _compare_views(old, new, pair)
    return any(view.is_same for view in views) and not any(view.contradicts for view in views)


def has_same_world_position(old: Component, new: Component, pair: tuple[SegmentKey, SegmentKey]) -> bool:
    """Return whether two solutions that have the same position of a pair also give it the same direction in the world.

    The world shows that direction even if the robot that has it has hardly moved.
    """
    positions = np.array(
        [(old.sequences[key].poses[-1], new.sequences[key].at(old.sequences[key].last)) for key in pair]
    )
    before, after = positions[1, :, :2] - positions[0, :, :2]
    return float(np.hypot(*(after - before))) <= _accepted_sigma(before)


def _accepted_sigma(apart: Array) -> float:
    return SEARCH.max_pair_sigma_ratio * max(float(np.hypot(*apart)), SEARCH.min_ratio_distance_m)


def find_other_positions(
    old: Component, new: Component, pair: tuple[SegmentKey, SegmentKey]
) -> list[tuple[float, float]]:
    """Return the shift and its limit in meters, for each moved robot that sees the other elsewhere in ``new``."""
    return [(view.shift_m, view.limit_m) for view in _compare_views(old, new, pair) if view.contradicts]


class _View(NamedTuple):
    """How far apart one robot sees another in two solutions, and whether it has shown its heading."""

    shift_m: float
    limit_m: float
    has_moved: bool

    @property
    def is_same(self) -> bool:
        return self.shift_m <= self.limit_m

    @property
    def contradicts(self) -> bool:
        return self.has_moved and not self.is_same


def _compare_views(old: Component, new: Component, pair: tuple[SegmentKey, SegmentKey]) -> list[_View]:
    """Return the view of each robot of a pair, or none if ``new`` lacks the newest keyframes of ``old``."""
    ends = [(old.sequences[key], new.sequences[key]) for key in pair]
    if any(not present.first <= past.last <= present.last for past, present in ends):
        return []
    poses = np.array([(past.poses[-1], present.at(past.last)) for past, present in ends])
    seen = se2.between(poses, poses[::-1])[..., :2]
    accuracy = _accepted_sigma(seen[0, 0])
    shifts = np.hypot(*(seen[:, 0] - seen[:, 1]).T)
    has_moved = [bool(np.ptp(past.poses[:, :2], axis=0).max() > accuracy) for past, _ in ends]
    return list(map(_View, shifts.tolist(), repeat(float(accuracy)), has_moved))


def is_compact(optima: Optima) -> bool:
    """Return whether the best hypothesis is narrow enough for a Gaussian approximation of all positions."""
    count = optima.relative.shape[1]
    return any(
        all(_position_sigma_ratio(optima, x, y) <= SEARCH.max_group_sigma_ratio for y in range(count) if y != x)
        for x in range(count)
    )


def _position_sigma_ratio(optima: Optima, x: int, y: int) -> float:
    """Return the position σ of robot y relative to robot x in the best hypothesis, divided by their distance."""
    T_x_y, covariance = pair_relative(optima.relative[0], optima.covariance[0], x, y)
    distance = max(float(np.hypot(T_x_y[0], T_x_y[1])), SEARCH.min_ratio_distance_m)
    return float(major_sigma(covariance[0, 0], covariance[1, 0], covariance[1, 1])) / distance


def select_rigid_pairs(
    optima: Optima, body: Indices, world: int | None, pairs: Sequence[tuple[int, int]]
) -> list[tuple[int, int]]:
    """Return those ``pairs`` of trajectory segments that can be merged without leaving a rotation unobserved.

    ``body`` (n,) gives each segment's group of already merged robots, and ``world`` is the group with a known world
    pose, if any. Ranges to a stationary robot do not show from which direction they were taken. Every robot that
    measures it therefore knows where that robot is, but not where the other observers are. The unknown angle spans a
    circle, which a quadratic marginalization prior cannot represent, so the prior would grow more overconfident at
    every marginalization.
    """
    groups = {int(k): {int(k)} for k in body}
    segments = {k: [t for t, own in enumerate(body) if own == k] for k in groups}
    kept = []
    for a, b in pairs:
        one, other = groups[int(body[a])], groups[int(body[b])]
        if one is not other:
            mine, theirs = ([t for k in sorted(group) for t in segments[k]] for group in (one, other))
            free = []  # A single robot may have an unknown heading, as long as the other one locates it.
            if len(theirs) == 1 and world not in other:
                free.append((a, b))
            if len(mine) == 1 and world not in one:
                free.append((b, a))
            _, covariance = pair_relative(optima.relative[0], optima.covariance[0], a, b)
            can_rotate = (
                float(np.sqrt(covariance[2, 2])) > SEARCH.max_heading_sigma_rad
                and min([_position_sigma_ratio(optima, *p) for p in free], default=1.0) > SEARCH.max_pair_sigma_ratio
            )
            # A robot with a known heading locates all others. Stationary robots cannot locate each other.
            whole = [*mine, *theirs]
            observers = [t for t in whole if world not in one | other or body[t] == world]
            if can_rotate or not any(
                all(_position_sigma_ratio(optima, x, y) <= SEARCH.max_group_sigma_ratio for y in whole if y != x)
                for x in observers
            ):
                continue
            one |= other
            groups |= dict.fromkeys(other, one)
        kept.append((a, b))
    return kept

"""Uses the dead-reckoned poses of components that have split as a prior on the hypotheses of their merge.

A dead-reckoned pose is too uncertain to be a factor of the graph. But it gives an initial guess, and it can resolve a
flip ambiguity, whose two solutions differ in heading or position. It also gives the heading of a robot that stands
during the merge.
"""

from collections.abc import Iterable, Sequence
from dataclasses import replace
from math import log, pi, tau
from typing import NamedTuple

import numpy as np

from dgorl import se2
from dgorl.estimator.expansion.tuning import SEARCH
from dgorl.estimator.optimization.graph.component import Component, DeadReckonedPose
from dgorl.estimator.optimization.problem import Indices
from dgorl.estimator.sensors.statistics import STATISTICS
from dgorl.estimator.store.segments import SegmentKey
from dgorl.estimator.store.standstill import has_stayed_in_place
from dgorl.se2 import Array


class Tie(NamedTuple):
    """A dead-reckoned pose between the segments with the indices ``a`` and ``b`` of a graph."""

    a: int
    b: int
    pose: Array
    tangent: Array


def select_ties(known: Iterable[DeadReckonedPose], keys: Sequence[SegmentKey], body: Indices) -> tuple[Tie, ...]:
    """Return the best dead-reckoned poses that connect bodies without a cycle. ``body`` (n,) is that of each key."""
    group = body.copy()
    ties = []
    present = (each for each in known if each.reference in keys and each.robot in keys)
    for each in sorted(present, key=lambda each: float(np.linalg.det(each.tangent))):
        a = keys.index(each.reference)
        b = keys.index(each.robot)
        if group[a] != group[b]:
            group[group == group[b]] = group[a]
            ties.append(Tie(a, b, each.pose, each.tangent))
    return tuple(ties)


def weigh_ties(ties: Iterable[Tie], poses: Array, covariance: Array, reach: float) -> Array:
    """Return the log prior (B,) of optima with the newest ``poses`` (B, n, 3) and their ``covariance`` (B, 3n, 3n).

    A robot may have slipped or been kidnapped while it was away. It is then anywhere within ``reach`` meters.
    """
    anywhere = log(SEARCH.lost_while_apart / (tau * pi * reach**2))
    total = np.zeros(len(poses))
    for a, b, expected, tangent in ties:
        T_a_b = se2.between(poses[:, a], poses[:, b])
        jacobian = np.zeros((len(poses), 3, covariance.shape[1]))
        jacobian[:, :, 3 * a : 3 * a + 3] = -se2.adjoint(se2.inverse(T_a_b))
        jacobian[:, :, 3 * b : 3 * b + 3] = np.eye(3)
        spread = tangent / STATISTICS.filter.tempering + jacobian @ covariance @ jacobian.swapaxes(1, 2)
        error = se2.log(se2.between(expected, T_a_b))
        squared = np.einsum("bi,bij,bj->b", error, np.linalg.pinv(spread, hermitian=True), error)
        total += np.logaddexp(-(np.abs(squared) + np.linalg.slogdet(tau * spread)[1]) / 2, anywhere)
    return total


def place_by_ties(ties: Iterable[Tie], poses: Array, body: Indices, newest: Indices) -> Array:
    """Return a graph's poses (N, 3) with each tied body moved rigidly to its dead-reckoned pose."""
    placed = poses.copy()
    group = body.copy()
    for a, b, expected, _ in ties:
        is_moved = group == group[newest[b]]
        target = se2.compose(placed[newest[a]], expected)
        placed[is_moved] = se2.compose(target, se2.between(placed[newest[b]], placed[is_moved]))
        group[is_moved] = group[newest[a]]
    return placed


def orient_parked(start: Component, merged: Component, dead_reckoned: Iterable[DeadReckonedPose]) -> Component:
    """Give the robots that were stationary during a merge their dead-reckoned heading, which no range shows.

    ``start`` holds the first poses of the component ``merged``, with the covariance of the last of these.
    """
    assert start.covariance is not None
    keys = start.segments
    paths = dict(start.sequences)
    covariance = start.covariance.copy()
    present = [each for each in dead_reckoned if each.reference in keys and each.robot in keys]
    for a, b, pose, tangent in sorted(present, key=lambda each: float(each.tangent[2, 2])):
        variance = tangent[2, 2] / STATISTICS.filter.tempering
        for known, parked, turn in ((a, b, pose[2]), (b, a, -pose[2])):
            i = 3 * keys.index(known) + 2
            j = 3 * keys.index(parked) + 2
            is_informative = covariance[i, i] + variance < SEARCH.max_heading_sigma_rad**2 < covariance[j, j]
            is_stationary = has_stayed_in_place(merged.sequences[parked].poses)
            if not is_informative or not is_stationary or paths[known] is not start.sequences[known]:
                continue
            change = merged.sequences[known].poses[-1, 2] + turn - merged.sequences[parked].poses[-1, 2]
            paths[parked] = paths[parked]._replace(poses=se2.compose(paths[parked].poses, [0.0, 0.0, change]))
            jacobian = np.eye(len(covariance))
            jacobian[j - 2 : j, j - 2 : j] = se2.rotation(-change)
            jacobian[j] = jacobian[i]
            covariance = jacobian @ covariance @ jacobian.T
            covariance[j, j] += variance
    return replace(start, sequences=paths, covariance=covariance)

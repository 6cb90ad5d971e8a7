"""Removes the information on headings that odometry noise fakes when robots hardly move.

A robot's heading relative to the team is observed by comparing the steps that its odometry reports with those that the
ranges show. The Jacobians are evaluated at the estimated steps, which contain the noise, so noise counts as motion.
The exact Hessian lacks this information, but it may be indefinite. Only its excess is therefore removed, which is the
squared residual of each step. That matters where the noise of a step is as large as the step.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import replace

import numpy as np

from dgorl import se2
from dgorl.estimator.graph.component import Prior
from dgorl.estimator.graph.tuning import GRAPH
from dgorl.estimator.graph.window import Window
from dgorl.estimator.store.segments import SegmentKey
from dgorl.se2 import Array


def without_false_headings(
    window: Window, poses: Array, boundary: int | None, priors: tuple[Prior, ...], covariance: Array
) -> tuple[tuple[Prior, ...], Array]:
    """Correct the results of marginalizing a window's optimum ``poses`` (N, 3) before the keyframe ``boundary``.

    These are the ``priors``, of which the one at the boundary is new, and the ``covariance`` of the newest poses.
    """
    i, j, delta, information = window.problem.robot_odometry
    turned = se2.quarter_turn(np.stack([se2.between(poses[i], poses[j])[:, :2] - delta[:, :2], delta[:, :2]]))
    false, true = np.einsum("kma,mab,kmb->km", turned, information[:, :2, :2], turned)
    if false.sum() <= GRAPH.negligible_false_information * true.sum():
        return priors, covariance
    is_old = window.base + window.problem.slots[i] < (-np.inf if boundary is None else boundary)
    old, new = (np.bincount(window.owner[i], false * rows, len(window.layout)).tolist() for rows in (is_old, ~is_old))
    by_segment = dict(zip(window.layout, old, strict=True))
    priors = tuple(_loosen(each, by_segment) if each.keyframe == boundary else each for each in priors)
    return priors, _widen(covariance, poses[window.newest], new)


def _widen(covariance: Array, poses: Array, false: Sequence[float]) -> Array:
    """Return the joint covariance (3n, 3n) of poses (n, 3) without the ``false`` information on each heading."""
    rows = _find_excess(poses, false, covariance)
    spread = rows @ covariance
    return np.asarray(covariance + spread.T @ np.linalg.solve(np.eye(len(rows)) - spread @ rows.T, spread), float)


def _loosen(prior: Prior, false: Mapping[SegmentKey, float]) -> Prior:
    """Return a marginalization prior without the ``false`` information on the headings of its robots."""
    size, poses = 3 * len(prior.members), prior.relative
    own = prior.information + 1e-9 * np.eye(len(prior.gradient))
    covariance, keys = np.asarray(np.linalg.inv(own), float)[:size, :size], prior.members
    if prior.reference in false:
        covariance, poses, keys = np.pad(covariance, (0, 3)), np.pad(poses, ((0, 1), (0, 0))), (*keys, prior.reference)
    rows = _find_excess(poses, [false.get(key, 0.0) for key in keys], covariance)[:, :size]
    information = prior.information.copy()
    information[:size, :size] -= rows.T @ rows
    return replace(prior, information=information)


def _find_excess(poses: Array, false: Sequence[float], covariance: Array) -> Array:
    """Return R (n, 3n), so that RᵀR is the false information on right perturbations of the poses (n, 3).

    Each row is one heading, relative to the rotation of all positions. The ``covariance`` (3n, 3n) limits the result,
    so that some information remains in every direction.
    """
    n, offsets = len(poses), poses[:, :2] - poses[:, :2].mean(axis=0)
    rotation = np.zeros((n, 3))
    rotation[:, :2] = np.einsum("nab,na->nb", se2.rotation(poses[:, 2]), se2.quarter_turn(offsets))
    rows = np.eye(3 * n)[2::3] - rotation.ravel() / max(float(np.sum(offsets**2)), 1e-6)
    rows *= np.sqrt(false)[:, None]
    shares, axes = np.linalg.eigh(rows @ covariance @ rows.T)
    most = GRAPH.max_false_information_share
    return np.asarray((axes * np.sqrt(most / np.maximum(shares, most))).T @ rows)

"""Observability-constrained linearization of a sliding window.

Ranges cannot observe the rotation of a rigid formation. At the optimum, however, odometry noise looks like relative
motion, so the Jacobians contain information about that rotation. The optimizer turns the formation to fit the noise,
and marginalization and calibration would accumulate the false information. The estimate of a formation therefore uses
Jacobians at trajectories without the insignificant relative motion, together with the true residuals (Huang, Mourikis
and Roumeliotis, "Observability-based rules for designing consistent EKF SLAM estimators", IJRR 2010).
"""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace
from typing import NamedTuple

import numpy as np
from numpy.typing import NDArray

from dgorl import se2
from dgorl.estimator.graph.component import Prior
from dgorl.estimator.graph.tuning import GRAPH
from dgorl.estimator.graph.window import Window
from dgorl.estimator.optimization import native
from dgorl.estimator.optimization.problem import DensePrior, Indices, Problem, RelativePoses, Scalars
from dgorl.estimator.optimization.residuals import displacement, reported, residuals
from dgorl.se2 import Array
from dgorl.sensing.kinds import BY_NAME


class Linearization(NamedTuple):
    """A sliding window, its marginalization priors, and the poses (N, 3) at which their Jacobians are evaluated."""

    window: Window
    priors: Sequence[Prior]
    poses: Array


def constrain(optimum: Linearization, labels: Indices | None, boundary: int | None) -> tuple[Array, Linearization]:
    """Return the estimated poses (N, 3) of a window, and the linearization to marginalize them with.

    Usually both are those of the optimum. If robots drive in a rigid formation, ranges cannot observe its rotation, and
    the estimate comes from Gauss–Newton steps with Jacobians that keep this rotation unobservable. These steps do not
    minimize the cost, so they have no line search, and the optimal poses are kept if the steps do not converge. At the
    keyframe ``boundary``, the linearization point equals the estimate. Raises Undetermined if the graph leaves a pose
    undetermined.

    ``labels`` are the ``formation_labels`` of the window's initial guess. At the optimum, a rotation that is fitted to
    noise would look like relative motion.
    """
    poses = optimum.window.problem.initial
    if labels is None:
        return optimum.poses, optimum
    for _ in range(GRAPH.max_constrained_iterations):
        linear = _linearize(optimum._replace(poses=poses), labels, boundary)
        step = np.reshape(native.graph(linear.window.problem).gauss_newton_step(linear.poses), (-1, 3))
        if np.abs(step).max() < GRAPH.constrained_tolerance:
            return poses, linear
        poses = se2.compose(poses, se2.exp(step))
    return optimum.poses, _linearize(optimum, labels, boundary)


def _linearize(estimate: Linearization, labels: Indices, boundary: int | None) -> Linearization:
    """Linearize a sliding window so that ranges give no false information on the rotation of a rigid formation.

    The residuals stay the same. Poses of robots that drive in one formation have the same value in ``labels``.
    """
    window, priors, poses = estimate
    problem, rigid = window.problem, _without_relative_motion(window, poses, labels, boundary)
    moved = [_transport(*pair, poses, rigid, labels) for pair in zip(priors, problem.priors, strict=True)]
    i, j, delta, information = problem.odometry
    delta = _with_same_error(delta, se2.between(poses[i], poses[j]), se2.between(rigid[i], rigid[j]))
    problem = replace(
        problem,
        odometry=(i, j, delta, information),
        scalars=tuple(_scalars(window, scalars, poses, rigid, labels) for scalars in problem.scalars),
        relative_poses=problem.relative_poses and _relative_poses(problem.relative_poses, poses, rigid),
        priors=tuple(dense for _, dense in moved),
    )
    return Linearization(replace(window, problem=problem), [prior for prior, _ in moved], rigid)


def _without_relative_motion(window: Window, poses: Array, labels: Indices, boundary: int | None) -> Array:
    """Return the poses (N, 3) as they would be if robots that drive in formation had no relative motion at all.

    In every step, each robot's displacement is replaced by the mean over its formation, which ``labels`` identifies.
    """
    i, j = window.problem.odometry[:2]
    _, group, size = np.unique(labels[i], return_inverse=True, return_counts=True)
    steps = poses[j, :2] - poses[i, :2]
    change = np.zeros((len(poses), 2))
    for axis in range(2):
        change[j, axis] = (np.bincount(group, steps[:, axis]) / size)[group] - steps[:, axis]
    rigid = poses.copy()
    for offset, first, count in window.layout.values():
        shift = change[offset : offset + count].cumsum(axis=0)
        anchor = 0 if boundary is None else min(max(boundary - first, 0), count - 1)
        rigid[offset : offset + count, :2] += shift - shift[anchor]
    return rigid


def _with_same_error(measured: Array, before: Array, after: Array) -> Array:
    """Adjust ``measured`` relative poses (M, 3) for a new linearization point, so that their residuals stay the same.

    ``before`` and ``after`` are the predicted relative poses at the old and the new point.
    """
    return se2.compose(after, se2.between(before, measured))


def _relative_poses(factors: RelativePoses, poses: Array, rigid: Array) -> RelativePoses:
    before, after = (
        se2.between(se2.compose(at[factors.i], factors.at_i), se2.compose(at[factors.j], factors.at_j))
        for at in (poses, rigid)
    )
    return replace(factors, delta=_with_same_error(factors.delta, before, after))


def _scalars(window: Window, scalars: Scalars, poses: Array, rigid: Array, labels: Indices) -> Scalars:
    """Shift measured values so that their residuals stay the same when linearized at ``rigid`` instead of ``poses``.

    ``rigid`` (N, 3) holds the estimated ``poses`` with the relative motion within each formation removed.
    """
    assert window.core is not None
    problem: Problem = window.problem
    # Within a formation, odometry noise since the keyframe would also look like relative motion, so remove it.
    together = np.outer(labels[scalars.i] == labels[scalars.j], (1.0, 1.0, 0.0))
    (body_i, _), (body_j, _) = window.core.bodies(list(BY_NAME).index(scalars.kind))
    moved = replace(scalars, at_i=scalars.at_i - together * body_i, at_j=scalars.at_j - together * body_j)
    change = (residuals(problem, moved, rigid) - residuals(problem, scalars, poses)) * scalars.sigma
    return replace(moved, value=scalars.value - reported(scalars.kind, change))


def _transport(
    prior: Prior, dense: DensePrior, poses: Array, rigid: Array, labels: Indices
) -> tuple[Prior, DensePrior]:
    """Re-center a marginalization prior from the estimated ``poses`` to the ``rigid`` ones without relative motion.

    The direction in which a formation rotates is mapped too, so that it is the same for the prior and the rigid poses.
    """
    relative = se2.between(rigid[dense.reference], rigid[dense.members])
    count = len(relative)
    transport = np.eye(3 * count)
    for label in sorted(set(labels[dense.members].tolist())):
        inside = labels[dense.members] == label
        about_reference = labels[dense.reference] == label
        old, new = (_rotation_direction(at, inside, about_reference) for at in (prior.relative, relative))
        if new.any():
            transport += np.outer(old - new, new) / (new @ new)
    jacobian = np.eye(len(prior.gradient))
    jacobian[: 3 * count, : 3 * count] = _axes(prior.relative).T @ transport @ _axes(relative)
    delta, _ = displacement(dense, poses)

    def moved(information: Array, gradient: Array) -> tuple[Array, Array]:
        part = jacobian[: len(gradient), : len(gradient)]
        turned = part.T @ information @ part
        return (turned + turned.T) / 2, part.T @ (gradient + information[:, : 3 * count] @ delta)

    information, gradient = moved(prior.information, prior.gradient)
    whole = replace(prior, relative=relative, information=information, gradient=gradient)
    return whole, DensePrior(dense.reference, dense.members, relative, *moved(dense.information, dense.gradient))


def _rotation_direction(relative: Array, inside: NDArray[np.bool_], about_reference: bool) -> Array:
    """Return the perturbation (3m,) of a prior's m poses when a formation's positions rotate but not its headings."""
    center = 0.0 if about_reference else relative[inside, :2].mean(axis=0)
    direction = np.zeros_like(relative)
    direction[inside, :2] = se2.quarter_turn(relative[inside, :2] - center)
    return direction.ravel()


def _axes(relative: Array) -> Array:
    """Return the matrix (3m, 3m) that turns right perturbations of m poses into their reference's frame."""
    count = len(relative)
    blocks = np.zeros((count, 3, count, 3))
    each = np.arange(count)
    blocks[each, :2, each, :2], blocks[each, 2, each, 2] = se2.rotation(relative[:, 2]), 1.0
    return blocks.reshape(3 * count, -1)

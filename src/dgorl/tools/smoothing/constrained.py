"""Observability-constrained linearization of a window.

Ranges cannot observe the rotation of a rigid formation. At the optimum, however, odometry noise looks like relative
motion, so the Jacobians contain information about that rotation. The optimizer turns the formation to fit the noise,
and the calibration would follow. The estimate of a formation therefore uses
Jacobians at trajectories without the insignificant relative motion, together with the true residuals (Huang, Mourikis
and Roumeliotis, "Observability-based rules for designing consistent EKF SLAM estimators", IJRR 2010).
"""

from dataclasses import replace
from typing import NamedTuple

import numpy as np

from dgorl import se2
from dgorl.estimator.formation.connectivity import component_labels
from dgorl.estimator.formation.relative_motion import compare_motion
from dgorl.estimator.optimization import native
from dgorl.estimator.optimization.graph.window import Window
from dgorl.estimator.optimization.problem import DensePrior, Indices, Problem, RelativePoses, Scalars
from dgorl.estimator.optimization.residuals import reported, residuals
from dgorl.se2 import Array
from dgorl.sensing.kinds import BY_NAME
from dgorl.tools.smoothing.tuning import SMOOTHING


class Linearization(NamedTuple):
    """A window, and the poses (N, 3) at which its Jacobians are evaluated."""

    window: Window
    poses: Array


def constrain(window: Window, optimum: Array) -> tuple[Array, Linearization]:
    """Return the estimated poses (N, 3) of a window, and the linearization that gives their covariance.

    Usually both are those of the ``optimum``. For a rigid formation, the estimate comes from Gauss–Newton steps with
    Jacobians that keep its rotation unobservable. These steps do not minimize the cost, so they have no line search,
    and the optimum is kept if they do not converge. Raises Undetermined if the graph leaves a pose undetermined.
    """
    poses = window.problem.initial
    # At the optimum, a rotation that is fitted to noise would look like relative motion.
    if (labels := _label_formations(window, poses)) is None:
        return optimum, Linearization(window, optimum)
    for _ in range(SMOOTHING.max_constrained_iterations):
        linear = _linearize(window, poses, labels)
        step = np.reshape(native.graph(linear.window.problem).gauss_newton_step(linear.poses), (-1, 3))
        if np.abs(step).max() < SMOOTHING.constrained_tolerance:
            return poses, linear
        poses = se2.compose(poses, se2.exp(step))
    return optimum, _linearize(window, optimum, labels)


def _linearize(window: Window, poses: Array, labels: Indices) -> Linearization:
    """Linearize a window so that ranges give no false information on the rotation of a rigid formation.

    The residuals stay the same. Poses of robots that drive in one formation have the same value in ``labels``.
    """
    problem, rigid = window.problem, _without_relative_motion(window, poses, labels)
    i, j, delta, information = problem.odometry
    delta = _with_same_error(delta, se2.between(poses[i], poses[j]), se2.between(rigid[i], rigid[j]))
    problem = replace(
        problem,
        odometry=(i, j, delta, information),
        scalars=tuple(_scalars(window, scalars, poses, rigid, labels) for scalars in problem.scalars),
        relative_poses=problem.relative_poses and _relative_poses(problem.relative_poses, poses, rigid),
        priors=tuple(_prior(prior, poses, rigid) for prior in problem.priors),
    )
    return Linearization(replace(window, problem=problem), rigid)


def _without_relative_motion(window: Window, poses: Array, labels: Indices) -> Array:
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
    for offset, _, count in window.layout.values():
        rigid[offset : offset + count, :2] += change[offset : offset + count].cumsum(axis=0)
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


def _prior(prior: DensePrior, poses: Array, rigid: Array) -> DensePrior:
    before, after = (se2.between(at[prior.reference], at[prior.members]) for at in (poses, rigid))
    return replace(prior, relative=_with_same_error(prior.relative, before, after))


def _label_formations(window: Window, poses: Array) -> Indices | None:
    """Label the poses (N, 3) so that robots that drive in a rigid formation share a label at each keyframe.

    Poses at different keyframes never share a label. Returns None if the window contains no formation.
    """
    slots, owner, count = window.problem.slots, window.owner, len(window.layout)
    if count < 2:
        return None
    block, rigid = compare_motion(window, poses)
    rigid &= np.tri(count, k=-1, dtype=bool)
    lasting = np.zeros_like(rigid)
    for first in range(len(rigid) - SMOOTHING.formation_blocks + 1):
        lasting[first : first + SMOOTHING.formation_blocks] |= rigid[first : first + SMOOTHING.formation_blocks].all(
            axis=0
        )
    if not lasting.any():
        return None
    groups = np.array([component_labels(count, np.argwhere(pairs).tolist()) for pairs in lasting])
    labels, i = -1 - np.arange(len(poses)), window.problem.robot_odometry[0]
    labels[i] = slots[i] * count + groups[block, owner[i]]
    return labels

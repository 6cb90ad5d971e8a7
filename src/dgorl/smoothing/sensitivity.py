"""The derivative of every optimal pose by the calibration parameters, in time and memory that grow linearly.

The core's ``response`` solves once for each selected pose, which suits the few newest ones. Here it solves once for
each parameter instead: a Gauss–Newton step is −H⁻¹g, so adding a column of S to the gradient g gives −H⁻¹S.
"""

from __future__ import annotations

import numpy as np

from dgorl import se2
from dgorl.estimator.optimization import native
from dgorl.estimator.optimization.problem import Problem
from dgorl.se2 import Array

_FAR_M = 1e12
"""The error of the factors that add the gradient. Their information is divided by it, which leaves H as it is."""


def pose_sensitivities(problem: Problem, poses: Array, coupling: Array, world: int) -> Array:
    """Return −H⁻¹S (N, 3, p) at the poses (N, 3), where ``coupling`` is S. ``world`` indexes the fixed origin.

    Raises Undetermined if the graph does not constrain every pose.
    """
    free = np.flatnonzero(~problem.fixed)
    origins, zeros = np.full(len(free), world), np.zeros((len(free), 3))
    measured = se2.compose(poses[free], np.array([-_FAR_M, 0.0, 0.0]))

    def step_with(gradient: Array) -> Array:
        # With the error (far, 0, 0), the first column of the information is the gradient. The unit diagonal, which
        # keeps it positive definite, adds the same to every step.
        information = np.tile(np.eye(3), (len(free), 1, 1))
        information[:, :, 0] += gradient
        information[:, 0, 1:] = gradient[:, 1:]
        graph = native.build(problem)
        graph.add_relative_poses(origins, free, zeros, zeros, measured, information / _FAR_M)
        return np.reshape(graph.gauss_newton_step(poses), (-1, 3))

    moved, unchanged = np.zeros(coupling.shape), step_with(zeros)
    for k in range(coupling.shape[2]):
        if scale := 3 * np.abs(coupling[free, :, k]).max():
            moved[:, :, k] = scale * (step_with(coupling[free, :, k] / scale) - unchanged)
    return moved

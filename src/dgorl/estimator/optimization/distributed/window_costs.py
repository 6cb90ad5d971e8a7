"""Splits the cost of a sliding window into one nonlinear cost f_i per robot, for the primal–dual method.

A robot's cost contains its own factors and an equal share of each factor that it shares with other robots. Every robot
holds an estimate z of all poses of the team. The pose increments are S z, where the preconditioner S has one block per
robot. It scales that robot's own Hessian block to n · I for n robots, so that one step size suits all of them.
"""

from collections.abc import Sequence
from typing import NamedTuple

import numpy as np

from dgorl import se2
from dgorl.estimator.optimization.distributed.factors import SharedFactors
from dgorl.estimator.optimization.distributed.tuning import DISTRIBUTED
from dgorl.estimator.optimization.problem import Indices
from dgorl.se2 import Array


class Chart:
    """Maps the consensus variables z (k,) to the poses (N, 3) of the whole graph. All robots use the same map.

    An increment ξ moves an initial pose to p + R ξ_xy and θ + ξ_θ, where R is its initial rotation. ``own`` lists each
    robot's pose indices, and ``blocks`` holds its block (3m, 3m) of the preconditioner S.
    """

    def __init__(self, initial: Array, own: Sequence[Indices], blocks: Sequence[Array]) -> None:
        self._initial, self._own, self._blocks = initial, own, blocks
        ends = np.cumsum([0, *(len(block) for block in blocks)])
        self._parts = [slice(*pair) for pair in zip(ends[:-1].tolist(), ends[1:].tolist(), strict=True)]
        self.size = int(ends[-1])

    def increments(self, z: Array) -> Array:
        """Convert the preconditioned variables z (k,) to increments (N, 3) of the initial poses."""
        found = np.zeros_like(self._initial)
        for own, block, part in zip(self._own, self._blocks, self._parts, strict=True):
            found[own] = (block @ z[part]).reshape(-1, 3)
        return found

    def transposed(self, gradient: Array) -> Array:
        """Convert a gradient (N, 3) with respect to the pose increments to one (k,) with respect to the variables z."""
        pairs = zip(self._own, self._blocks, strict=True)
        return np.concatenate([block.T @ gradient[own].ravel() for own, block in pairs])

    def poses(self, increments: Array) -> Array:
        """Return the poses (N, 3) that result from applying the increments to the initial guess."""
        turned = np.einsum("nij,nj->ni", se2.rotation(self._initial[:, 2]), increments[:, :2])
        return np.column_stack([self._initial[:, :2] + turned, self._initial[:, 2] + increments[:, 2]])


class _Part(NamedTuple):
    """Linearized factors: their residuals, and their Jacobian with respect to the increments of ``poses``."""

    poses: Indices
    residual: Array
    jacobian: Array


class WindowCost:
    """One robot's share of a factor graph's cost.

    A factor that connects m robots contributes 1/m of its cost to each.
    """

    def __init__(self, robot: int, factors: Sequence[SharedFactors], chart: Chart) -> None:
        self._factors, self._chart = [shared for shared in factors if robot in shared.members], chart
        self._at, self._parts, self._evaluations = np.zeros(0), list[_Part](), 0

    def gradient(self, z: Array) -> Array:
        """Return the gradient (k,) of this robot's cost at z. The factors are relinearized only periodically."""
        increments = self._chart.increments(z)
        if self._evaluations % DISTRIBUTED.relinearization_interval == 0:
            self._at, self._parts = increments, [self._linear(shared, increments) for shared in self._factors]
        self._evaluations += 1
        found, moved = np.zeros_like(increments), increments - self._at
        for poses, residual, jacobian in self._parts:
            found[poses] += (jacobian.T @ (residual + jacobian @ moved[poses].ravel())).reshape(-1, 3)
        return self._chart.transposed(found)

    def constraints(self, z: Array) -> Array:
        """Return an empty array, because this cost has no constraints."""
        return np.zeros(0)

    def constraint_jacobian(self, z: Array) -> Array:
        """Return an empty Jacobian (0, k), because this cost has no constraints."""
        return np.zeros((0, len(z)))

    def project(self, z: Array) -> Array:
        """Return z unchanged, because this cost has no constraints."""
        return z

    def _linear(self, shared: SharedFactors, increments: Array) -> _Part:
        poses, share = self._chart.poses(increments), np.sqrt(len(shared.members))
        residual, jacobians = shared.at([poses[touched] for touched in shared.poses])
        touched, jacobian = np.concatenate(shared.poses), np.concatenate(jacobians, axis=1)
        # Increments use the initial body frame, while right perturbations use the frame that has since turned by ξ_θ.
        turned = np.tile(np.eye(3), (len(touched), 1, 1))
        turned[:, :2, :2] = se2.rotation(-increments[touched, 2])
        by_pose = jacobian.reshape(len(residual), -1, 3)
        return _Part(
            touched, residual / share, np.einsum("rpi,pij->rpj", by_pose, turned).reshape(jacobian.shape) / share
        )


def scaling(robot: int, factors: Sequence[SharedFactors], own: Sequence[Indices], poses: Array) -> Array:
    """Return one robot's block (3m, 3m) of the preconditioner, for its m poses.

    The block scales the robot's own block of the Hessian at ``poses`` (N, 3) to n · I, where n is the number of robots.
    ``own`` lists each robot's pose indices.
    """
    hessian = np.zeros((3 * len(own[robot]), 3 * len(own[robot])))
    for shared in (shared for shared in factors if robot in shared.members):
        index = shared.members.index(robot)
        jacobian = shared.at([poses[touched] for touched in shared.poses]).jacobians[index]
        columns = (3 * np.searchsorted(own[robot], shared.poses[index])[:, None] + np.arange(3)).ravel()
        hessian[np.ix_(columns, columns)] += jacobian.T @ jacobian / len(shared.members)
    hessian[np.diag_indices(len(hessian))] += 1e-6 * float(np.diag(hessian).max())  # The block may be singular.
    return np.asarray(np.sqrt(len(own)) * np.linalg.inv(np.linalg.cholesky(hessian)).T)

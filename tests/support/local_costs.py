"""Splits a linearized factor graph into one quadratic cost f_i per robot.

A robot's cost contains its prior, its odometry and half of each of its measurements. All robots linearize at the same
poses. Each f_i is then quadratic in the tangent increments of all free poses, and positions are linear in them, so a
disc is a convex constraint. The sum Σ f_i has the same gradient as the graph's cost at these poses. If they are the
graph's constrained optimum, Σ f_i is therefore minimal at a zero increment.
"""

from dataclasses import dataclass, replace

import numpy as np

from dgorl import se2
from dgorl.estimator.optimization.linearization import linearizers
from dgorl.estimator.optimization.problem import Indices, Problem
from dgorl.se2 import Array


@dataclass(frozen=True)
class LocalCost:
    """One robot's cost f_i(z) = ½ zᵀHz + gᵀz + constant in k variables z, with M constraints |p_m + T_m z| ≤ limit.

    The constraints keep M poses inside a disc. ``positions`` is p (M, 2) in meters, relative to the disc's center, and
    ``position_jacobian`` is T (M, 2, k). ``scale`` is the matrix (k, k) that maps z to pose increments.
    """

    hessian: Array
    gradient_at_0: Array
    constant: float
    positions: Array
    position_jacobian: Array
    limit: float
    scale: Array

    def value(self, z: Array) -> float:
        """Return this robot's cost at the variables z (k,)."""
        return float(0.5 * z @ self.hessian @ z + self.gradient_at_0 @ z + self.constant)

    def gradient(self, z: Array) -> Array:
        """Return the gradient (k,) of this robot's cost at the variables z (k,)."""
        return np.asarray(self.hessian @ z + self.gradient_at_0)

    def constraints(self, z: Array) -> Array:
        """Return by how many meters (M,) each pose lies outside the disc at z. The value is negative inside it."""
        return np.asarray(np.hypot(*self._offsets(z).T) - self.limit)

    def constraint_jacobian(self, z: Array) -> Array:
        """Return the Jacobian (M, k) of :meth:`constraints` with respect to the variables z."""
        offsets = self._offsets(z)
        along = offsets / np.maximum(np.hypot(*offsets.T), 1e-12)[:, None]
        return np.asarray(np.einsum("md,mdk->mk", along, self.position_jacobian))

    def project(self, z: Array) -> Array:
        """Project z onto the constraints by moving each pose separately to the nearest feasible position."""
        offsets, increments = self._offsets(z), self.scale @ z
        far = np.hypot(*offsets.T)
        back = offsets * np.minimum(self.limit / np.maximum(far, 1e-12), 1.0)[:, None] - offsets
        flat = self.position_jacobian @ np.linalg.inv(self.scale)
        return np.asarray(np.linalg.solve(self.scale, increments + np.einsum("mdk,md->k", flat, back)))

    def scaled(self, scale: Array) -> LocalCost:
        """Return the same cost in new variables z', where z = scale · z'."""
        return replace(
            self,
            hessian=scale.T @ self.hessian @ scale,
            gradient_at_0=scale.T @ self.gradient_at_0,
            position_jacobian=self.position_jacobian @ scale,
            scale=self.scale @ scale,
        )

    def _offsets(self, z: Array) -> Array:
        return np.asarray(self.positions + self.position_jacobian @ z)


def local_costs(
    problem: Problem, poses: Array, owner: Indices, center: tuple[float, float] = (0.0, 0.0), limit: float = 1e3
) -> tuple[LocalCost, ...]:
    """Split a factor graph's cost, linearized at ``poses`` (N, 3), into one quadratic cost per robot.

    Each factor is split evenly among the robots whose poses it connects. ``owner`` (N,) gives each pose's robot index,
    or −1 for the world frame. All free poses are constrained to the disc with this ``center`` and the radius ``limit``,
    in meters in the world frame.
    """
    free = np.flatnonzero(~problem.fixed)
    column = np.full(len(poses), -1)
    column[free] = np.arange(len(free))
    robots, size = int(owner.max()) + 1, 3 * len(free)
    hessians, gradients, constants = np.zeros((robots, size, size)), np.zeros((robots, size)), np.zeros(robots)
    for family in (linearize(poses) for linearize in linearizers(problem)):
        for ends, residual, jacobian in zip(family.poses, family.residual, family.jacobian, strict=True):
            whole = np.zeros((len(residual), size))
            for k_end, pose in enumerate(ends):
                if column[pose] >= 0:
                    at = 3 * column[pose]
                    whole[:, at : at + 3] += jacobian[:, 3 * k_end : 3 * k_end + 3]
            concerned = sorted({int(owner[pose]) for pose in ends} - {-1})
            for robot in concerned:
                hessians[robot] += whole.T @ whole / len(concerned)
                gradients[robot] += whole.T @ residual / len(concerned)
                constants[robot] += 0.5 * float(residual @ residual) / len(concerned)
    position_jacobian = np.zeros((len(free), 2, size))
    for row, pose in enumerate(free):
        position_jacobian[row, :, 3 * row : 3 * row + 2] = se2.rotation(poses[pose, 2])
    positions, one = poses[free, :2] - np.array(center), np.eye(size)
    return tuple(
        LocalCost(hessian, gradient, constant, positions, position_jacobian, limit, one)
        for hessian, gradient, constant in zip(hessians, gradients, constants.tolist(), strict=True)
    )


def preconditioned(costs: tuple[LocalCost, ...], owner: Indices) -> tuple[LocalCost, ...]:
    """Precondition the n robots' quadratic costs, so that one step size suits all of them.

    In the new variables, each robot's Hessian block for its own poses is n times the identity. ``owner`` (k / 3,) gives
    the robot of each free pose. In a real team, each robot would broadcast its own block.
    """
    scale = np.zeros_like(costs[0].scale)
    rows = np.repeat(owner, 3)
    for robot, cost in enumerate(costs):
        own = np.flatnonzero(rows == robot)
        block = np.linalg.cholesky(cost.hessian[np.ix_(own, own)])
        scale[np.ix_(own, own)] = np.sqrt(len(costs)) * np.linalg.inv(block).T
    return tuple(cost.scaled(scale) for cost in costs)


def smallest_regularization(cost: LocalCost) -> float:
    """Return the smallest regularization δ for which the primal–dual method is proven to converge.

    It is δ = 2G², where G bounds the norm of the constraint Jacobian everywhere. Each constraint gradient is a unit
    vector times the Jacobian of a position, so the norm of these Jacobians is such a bound.
    """
    return 2.0 * float(np.linalg.norm(np.concatenate(cost.position_jacobian), ord=2) ** 2)


def linearized_cost(problem, poses):
    """Return half the sum of the squared NumPy residuals. It lacks only the constant terms of the core's priors."""
    return sum(float((linearize(poses).residual ** 2).sum()) for linearize in linearizers(problem)) / 2

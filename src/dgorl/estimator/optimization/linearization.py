"""Evaluates all factors of a problem in NumPy as whitened residuals with Jacobians, for the solvers that run in Python.

Factors of one type form a family with one row per factor. Robust kernels and the linear terms of priors are folded into
the residuals, so that the cost is ½ |r|² up to a constant. A plain least-squares solver then finds the same optimum as
the C++ core, regardless of which kernels it supports.

A robust residual becomes r·√(ρ(s)/s) with s = |r|², and its Jacobian is exact. This also covers one-sided kernels. A
prior ½ δᵀHδ + gᵀδ becomes ½ |Lδ + b|² minus a constant, where LᵀL = H and Lᵀb = g.
"""

from collections.abc import Callable, Sequence
from typing import NamedTuple

import numpy as np

from dgorl import se2
from dgorl.estimator.optimization.problem import OUTLIERS, DensePrior, Indices, Loss, Problem, RelativePoses, Scalars
from dgorl.estimator.optimization.residuals import displacement, gradients, measures_distance, residuals, weights
from dgorl.se2 import Array

Pose = tuple[float, ...]


class Family(NamedTuple):
    """M linearized factors of one type, each of which connects p poses and has a residual of dimension d.

    ``poses`` has shape (M, p) and ``residual`` (M, d). ``jacobian`` (M, d, 3p) is with respect to right perturbations.
    """

    poses: Indices
    residual: Array
    jacobian: Array


class Linearization:
    """Serves residuals and Jacobians to an external solver, one factor at a time.

    Solvers query single factors, but evaluating all factors together is faster. All are therefore evaluated again
    whenever a queried factor's poses have changed. ``read`` returns the solver's current poses (N, 3).
    """

    def __init__(self, problem: Problem, read: Callable[[], Array]) -> None:
        self._linearizers = linearizers(problem)
        self._read = read
        self._move(np.array(problem.initial))
        self.factors = [
            (k, row, tuple(ends), family.residual.shape[1])
            for k, family in enumerate(self._families)
            for row, ends in enumerate(family.poses.tolist())
        ]
        """For each factor: its family, its row in that family, its pose indices and its residual dimension."""

    def at(self, factor: int, poses: Sequence[Pose]) -> tuple[Array, Array]:
        """Return the residual (d,) and the Jacobian (d, 3p) of the factor with this index, at its p poses."""
        family, row, ends, _ = self.factors[factor]
        if any(self._poses[k] != pose for k, pose in zip(ends, poses, strict=True)):
            self._move(self._read())
        found = self._families[family]
        return found.residual[row], found.jacobian[row]

    def _move(self, poses: Array) -> None:
        self._poses = [tuple(pose) for pose in poses.tolist()]
        self._families = [linearize(poses) for linearize in self._linearizers]


Linearizer = Callable[[Array], Family]


def linearizers(problem: Problem) -> list[Linearizer]:
    """Return one function per group of factors, each of which linearizes its factors at given poses (N, 3).

    The groups are, in order, the odometry, any relative poses, each kind of scalar measurement, and each prior.
    """
    found = [odometry(problem)]
    if problem.relative_poses is not None:
        found.append(_relative_poses(problem.relative_poses))
    found += [measurements(problem, scalars) for scalars in problem.scalars]
    found += [_prior(prior) for prior in problem.priors]
    return found


def odometry(problem: Problem) -> Linearizer:
    """Return the function that linearizes the odometry factors.

    The first two residuals are the position error conditioned on the heading error. The third is the heading error.
    """
    i, j, delta, information = problem.odometry
    zeros, upper = np.zeros((len(i), 3)), np.asarray(np.linalg.cholesky(information), float).swapaxes(-1, -2)
    return _relative_poses(RelativePoses(i, j, zeros, zeros, delta, information), upper)


def _relative_poses(f: RelativePoses, root: Array | None = None) -> Linearizer:
    """Return the function that linearizes the relative pose factors ``f``.

    The error is e = vec(δ⁻¹ (X_i·B_i)⁻¹ (X_j·B_j)), where δ is the measurement and B are the sensor offsets. It is
    whitened by a square root U of the information Ω, with UᵀU = Ω. ``root`` (M, 3, 3) selects a particular square root.
    """
    ends, root = np.stack([f.i, f.j], axis=1), roots(f.information) if root is None else root

    def linearize(poses: Array) -> Family:
        x_i, x_j = poses[f.i], poses[f.j]
        error = se2.between(f.delta, se2.between(se2.compose(x_i, f.at_i), se2.compose(x_j, f.at_j)))
        # With Z = B_i δ, the position error is R_Zᵀ (v − t_Z), where v is the point on j in the frame of i.
        arm_j = _rotated(x_j[:, 2], f.at_j[:, :2])
        v = _rotated(-x_i[:, 2], x_j[:, :2] + arm_j - x_i[:, :2])
        jacobian = np.zeros((len(error), 3, 6))
        jacobian[:, :2, :2] = -np.eye(2)
        jacobian[:, :2, 2] = -se2.quarter_turn(v)
        jacobian[:, :2, 3:5] = se2.rotation(x_j[:, 2] - x_i[:, 2])
        jacobian[:, :2, 5] = _rotated(-x_i[:, 2], se2.quarter_turn(arm_j))
        jacobian[:, 2, 2], jacobian[:, 2, 5] = -1.0, 1.0
        rotation = se2.rotation(-(f.at_i[:, 2] + f.delta[:, 2]))
        jacobian[:, :2] = rotation @ jacobian[:, :2]
        plain = Family(ends, np.einsum("mij,mj->mi", root, error), root @ jacobian)
        if f.measured is None:
            return plain
        robustified = robust(plain, OUTLIERS)
        residual = np.where(f.measured[:, None], robustified.residual, plain.residual)
        return Family(ends, residual, np.where(f.measured[:, None, None], robustified.jacobian, plain.jacobian))

    return linearize


def measurements(problem: Problem, s: Scalars) -> Linearizer:
    """Return the function that linearizes the range, RSSI or bearing factors ``s``, including their robust kernel."""
    ends = np.stack([s.i, s.j], axis=1)

    def linearize(poses: Array) -> Family:
        slope = gradients(s.kind, separations(s, poses), s.height, problem.radio)
        jacobian = along(s, poses, slope)
        jacobian[:, 0, 2] -= not measures_distance(s.kind)
        error = residuals(problem, s, poses)
        return robust(Family(ends, error[:, None], jacobian / s.sigma[:, None, None]), s.loss)

    return linearize


def separations(s: Scalars, poses: Array) -> Array:
    """For each measurement in ``s``, return the vector (M, 2) in meters from its sensor on pose j to that on pose i."""
    x_i, x_j = poses[s.i], poses[s.j]
    return np.asarray(x_i[:, :2] - x_j[:, :2] + _rotated(x_i[:, 2], s.at_i[:, :2]) - _rotated(x_j[:, 2], s.at_j[:, :2]))


def along(s: Scalars, poses: Array, directions: Array) -> Array:
    """Return the Jacobian (M, 1, 6) of the vector between each measurement's sensors, projected onto a direction.

    ``directions`` has shape (M, 2), and the vector points from sensor j to sensor i. The derivatives are with respect
    to the right perturbations of poses i and j.
    """
    x_i, x_j = poses[s.i], poses[s.j]
    jacobian = np.zeros((len(directions), 1, 6))
    jacobian[:, 0, :2] = _rotated(-x_i[:, 2], directions)
    jacobian[:, 0, 2] = np.sum(directions * se2.quarter_turn(_rotated(x_i[:, 2], s.at_i[:, :2])), axis=1)
    jacobian[:, 0, 3:5] = -_rotated(-x_j[:, 2], directions)
    jacobian[:, 0, 5] = -np.sum(directions * se2.quarter_turn(_rotated(x_j[:, 2], s.at_j[:, :2])), axis=1)
    return jacobian


def curvature(problem: Problem, s: Scalars) -> Linearizer:
    """Return a linearizer that adds the positive second derivatives of distance measurements to the Hessian JᵀJ.

    It does so with extra Jacobian rows whose residual is zero. Moving across the line of sight lengthens a distance to
    second order, which Gauss–Newton ignores. Without these rows, two nearby robots whose estimated distance is too long
    overshoot alternately and converge very slowly.
    """
    ends = np.stack([s.i, s.j], axis=1)

    def linearize(poses: Array) -> Family:
        ab = separations(s, poses)
        slope = gradients(s.kind, ab, s.height, problem.radio)
        squared = np.maximum(np.sum(ab**2, axis=1), 1e-6)
        error = residuals(problem, s, poses)
        # With e = f(d) and the unit vector u, ∇e = f'(d) u. Across u, the second derivative is f'(d) / d = u·∇e / d.
        second_derivative = weights(error, s.loss) * error * np.sum(slope * ab, axis=1) / squared / s.sigma
        across = np.sqrt(np.maximum(second_derivative, 0.0) / squared)[:, None] * se2.quarter_turn(ab)
        return Family(ends, np.zeros((len(error), 1)), along(s, poses, across))

    return linearize


def _prior(prior: DensePrior) -> Linearizer:
    """Return the function that linearizes a marginalization prior as one factor on its members and its reference."""
    values, vectors = np.linalg.eigh(prior.information)
    # Marginalization can leave unconstrained directions, whose eigenvalues are only rounding error.
    constrained = values > 1e-14 * values.max(initial=0.0)
    root = np.sqrt(values[constrained])[:, None] * vectors[:, constrained].T
    shift = vectors[:, constrained].T @ prior.gradient / np.sqrt(values[constrained])
    ends = np.array([[*prior.members, prior.reference]])

    def linearize(poses: Array) -> Family:
        delta, jacobian = displacement(prior, poses)
        return Family(ends, (root @ delta + shift)[None], (root @ jacobian)[None])

    return linearize


def robust(family: Family, loss: Loss) -> Family:
    """Fold a robust kernel into the residuals and Jacobians, so that each squared residual equals ρ(s), s = |r|².

    The new residual is r·φ with φ² = ρ(s)/s. Its differential is (φ + (ρ' − ρ/s)/(s φ) r rᵀ) dr.
    """
    if loss.kernel == "none":
        return family
    e, c = family.residual, loss.width
    s = np.maximum((e**2).sum(axis=1), 1e-30)
    if loss.kernel.startswith("huber"):
        ratio = np.where(s > c * c, (2 * c * np.sqrt(s) - c * c) / s, 1.0)
        weight = np.where(s > c * c, c / np.sqrt(s), 1.0)
    else:
        ratio, weight = c * c * np.log1p(s / c**2) / s, 1 / (1 + s / c**2)
    if loss.kernel.endswith("negative"):
        ratio, weight = np.where(e[:, 0] < 0, ratio, 1.0), np.where(e[:, 0] < 0, weight, 1.0)
    phi = np.sqrt(ratio)
    along = ((weight - ratio) / (s * phi))[:, None, None]
    change = phi[:, None, None] * np.eye(e.shape[1]) + along * e[:, :, None] * e[:, None, :]
    return Family(family.poses, phi[:, None] * e, change @ family.jacobian)


def roots(information: Array) -> Array:
    """Return square roots U (M, d, d) with UᵀU = information. The information matrices may be singular."""
    values, vectors = np.linalg.eigh(information)
    return np.asarray(np.sqrt(np.maximum(values, 0.0))[..., None] * np.swapaxes(vectors, -1, -2))


def _rotated(theta: Array, v: Array) -> Array:
    c, s = np.cos(theta), np.sin(theta)
    return np.stack([c * v[:, 0] - s * v[:, 1], s * v[:, 0] + c * v[:, 1]], axis=1)

"""A readable NumPy implementation of the factor graph, against which the C++ core is tested.

Every factor has a residual function of the poses (N, 3), an information matrix, a robust kernel and a kernel width.
Jacobians are finite differences, and the Hessian is dense.
"""

from collections.abc import Callable
from dataclasses import dataclass, field

import numpy as np

from dgorl import se2

NONE, HUBER, CAUCHY, HUBER_NEGATIVE, CAUCHY_NEGATIVE = range(5)
Array = np.ndarray
STEP = 5e-4
STENCIL = ((1, 2 / 3), (-1, -2 / 3), (2, -1 / 12), (-2, 1 / 12))
"""Fourth-order central differences. Second-order differences leave an error of 1e-8 in the optimum."""


def retract(poses: Array, xi: Array) -> Array:
    """Return X · Exp(ξ) for each pose X and increment ξ."""
    return se2.compose(poses, se2.exp(xi))


def rows(poses: Array | list[int]) -> Array:
    """Return the indices of the variables that belong to the given poses."""
    return np.asarray(3 * np.asarray(poses, dtype=int)[:, None] + np.arange(3)).ravel()


def relative_pose(i: int, j: int, at_i: Array, at_j: Array, delta: Array) -> Callable[[Array], Array]:
    """Return the residual function vec(δ⁻¹ (X_i B_i)⁻¹ (X_j B_j)), where B are the offsets ``at_i`` and ``at_j``."""

    def residual(x: Array) -> Array:
        return se2.between(delta, se2.between(se2.compose(x[i], at_i), se2.compose(x[j], at_j)))

    return residual


def slant_range(x: Array, i: int, j: int, at_i: Array, at_j: Array, height: float) -> float:
    """Distance between two antennas whose heights differ."""
    ground = se2.transform(x[i], at_i) - se2.transform(x[j], at_j)
    return float(np.hypot(np.hypot(*ground), height))


def metric_range(i: int, j: int, at_i: Array, at_j: Array, height: float, measured: float) -> Callable[[Array], Array]:
    return lambda x: np.array([slant_range(x, i, j, at_i, at_j, height) - measured])


def rssi(
    i: int, j: int, at_i: Array, at_j: Array, height: float, measured: float, at_1m: float, exponent: float
) -> Callable[[Array], Array]:
    def residual(x: Array) -> Array:
        d = max(slant_range(x, i, j, at_i, at_j, height), 0.1)
        return np.array([measured - (at_1m - 10 * exponent * np.log10(d))])

    return residual


def bearing(
    observer: int, target: int, at_observer: Array, at_target: Array, measured: float
) -> Callable[[Array], Array]:
    def residual(x: Array) -> Array:
        sensor = se2.compose(x[observer], at_observer)
        px, py = se2.transform(se2.inverse(sensor), se2.transform(x[target], at_target))
        return se2.wrap([np.arctan2(py, px) - measured])

    return residual


def displacement(
    reference: int, members: Array, relative: Array, pivots: Array | None = None
) -> Callable[[Array], Array]:
    """Return the residual function of a prior: vec(Z_j⁻¹ X_ref⁻¹ X_j), stacked over the member poses j."""

    def residual(x: Array) -> Array:
        origin = x[reference] if reference >= 0 else np.zeros(3)
        delta = se2.between(relative, se2.between(origin, x[members]))
        if pivots is not None:
            arms = np.pad(pivots, ((0, 0), (0, 1)))
            of_pivots = se2.between(arms, se2.compose(delta, arms))
            delta = np.einsum("mij,mj->mi", se2.adjoint(arms), of_pivots)
        return delta.ravel()

    return residual


def rho(s: float, kernel: int, width: float) -> tuple[float, float]:
    """Return a robust kernel's value ρ(s) and derivative ρ'(s) at the squared Mahalanobis norm s."""
    if kernel in (HUBER, HUBER_NEGATIVE):
        if s <= width**2:
            return s, 1.0
        return 2 * width * np.sqrt(s) - width**2, width / np.sqrt(s)
    if kernel in (CAUCHY, CAUCHY_NEGATIVE):
        return width**2 * np.log(1 + s / width**2), 1 / (1 + s / width**2)
    return s, 1.0


@dataclass
class Factor:
    poses: list[int]
    residual: Callable[[Array], Array]
    information: Array
    kernel: int = NONE
    width: float = 1.0
    gradient: Array | None = None  # The linear term of a prior.

    def active(self, e: Array) -> int:
        """Return the kernel that applies to a residual. One-sided kernels apply only where e < 0."""
        one_sided = self.kernel in (HUBER_NEGATIVE, CAUCHY_NEGATIVE)
        return NONE if one_sided and e[0] >= 0 else self.kernel

    def cost(self, x: Array) -> float:
        e = self.residual(x)
        linear = 0.0 if self.gradient is None else float(self.gradient @ e)
        return 0.5 * rho(float(e @ self.information @ e), self.active(e), self.width)[0] + linear

    def moved(self, x: Array, pose: int, xi: Array) -> Array:
        """Return the residual after perturbing one pose by ξ."""
        moved = x.copy()
        moved[pose] = retract(x[pose], xi)
        return self.residual(moved)

    def normal_equations(self, x: Array) -> tuple[Array, Array]:
        """Return Jᵀ ρ'Ω J and Jᵀ(ρ'Ω e + g) over the factor's own poses, in their order."""
        e = self.residual(x)
        columns = [
            sum(w * self.moved(x, pose, k * STEP * axis) for k, w in STENCIL) / STEP
            for pose in self.poses
            for axis in np.eye(3)
        ]
        jacobian = np.transpose(columns)
        weight = rho(float(e @ self.information @ e), self.active(e), self.width)[1]
        linear = np.zeros(e.size) if self.gradient is None else self.gradient
        return (
            weight * jacobian.T @ self.information @ jacobian,
            jacobian.T @ (weight * self.information @ e + linear),
        )


@dataclass
class ReferenceGraph:
    fixed: Array
    factors: list[Factor] = field(default_factory=list)

    @property
    def free(self) -> Array:
        """The indices of the variables that belong to poses that are not fixed."""
        return np.flatnonzero(np.repeat(~self.fixed, 3))

    def cost(self, x: Array) -> float:
        return sum(f.cost(x) for f in self.factors)

    def normal_equations(self, x: Array) -> tuple[Array, Array]:
        """Return the Gauss–Newton Hessian and the gradient with respect to the free poses."""
        h, g = self.all_normal_equations(x, self.factors)
        return h[np.ix_(self.free, self.free)], g[self.free]

    @staticmethod
    def all_normal_equations(x: Array, factors: list[Factor]) -> tuple[Array, Array]:
        """Return the Hessian (3N, 3N) and gradient (3N,) of the given factors with respect to all N poses."""
        h, g = np.zeros((x.size, x.size)), np.zeros(x.size)
        for f in factors:
            dh, dg = f.normal_equations(x)
            r = rows(f.poses)
            h[np.ix_(r, r)] += dh
            g[r] += dg
        return h, g

    def step(self, x: Array) -> Array:
        """Return the Gauss–Newton step (N, 3)."""
        h, g = self.normal_equations(x)
        xi = np.zeros(x.size)
        xi[self.free] = -np.linalg.solve(h, g)
        return xi.reshape(-1, 3)

    def optimize(self, x: Array, iterations: int = 60) -> Array:
        """Damped Gauss–Newton: halve the step until the cost falls."""
        for _ in range(iterations):
            xi, length = self.step(x), 1.0
            # For steps below 1e-4, the change in cost is too small to judge the step.
            while np.abs(length * xi).max() > 1e-4 and self.cost(retract(x, length * xi)) > self.cost(x):
                length /= 2
            x = retract(x, length * xi)
            if np.abs(xi).max() < 5e-9:  # This is the accuracy limit of the finite differences.
                break
        return x

    def covariance(self, x: Array, select: Array) -> Array:
        h, _ = self.normal_equations(x)
        full = np.zeros((x.size, x.size))
        full[np.ix_(self.free, self.free)] = np.linalg.inv(h)
        return full[np.ix_(rows(select), rows(select))]

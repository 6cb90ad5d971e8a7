"""Constrained optimization with the paper's regularized Lagrangian.

The problem is min Σ f_i subject to c(x) ≤ 0, where f_i is the cost of robot i and c are the constraints on the poses x.
The Lagrangian is L = Σ f_i + μᵀc − (γ/2) |μ|², with one multiplier μ per constraint and the regularization γ. The
paper's factor N is absorbed into μ and γ. The dual step is the paper's μ⁺ = max(0, (1 − ηγ) μ + η c), and its step size
η is the penalty weight ρ. For γ > 0 the optimum violates a constraint by γ μ, so γ is driven to zero.

As in the augmented Lagrangian method, the dual step evaluates c at the poses that minimize
Σ f_i + ½ ρ Σ max(0, c + (1 − ργ) μ / ρ)². The gradient of Σ f_i + μ⁺ᵀc vanishes at these poses. The step is therefore
stable for any ρ, and the penalty gives a minimum where L alone has only a saddle point. Each penalty term is a one-
sided range factor, so any solver can find this minimum.
"""

from dataclasses import dataclass, replace

import numpy as np

from dgorl.configuration import Solver
from dgorl.estimator.optimization import native
from dgorl.estimator.optimization.constraints import Constraints
from dgorl.estimator.optimization.problem import Indices, Problem, Solution
from dgorl.estimator.optimization.solver import solve
from dgorl.estimator.optimization.tuning import OPTIMIZATION
from dgorl.se2 import Array


@dataclass(frozen=True)
class Constrained:
    """The result of optimizing a factor graph subject to M constraints.

    It holds the Lagrange multipliers (M,), the largest violation in meters, the final regularization γ of the
    multipliers, and the number of outer iterations. The solution's cost and covariance come from the factors alone,
    because a constraint adds no information inside its limit.

    The solution's reason is ``converged`` only if every constraint is satisfied and every positive multiplier belongs
    to an active constraint. Otherwise the poses are those of the iteration with the smallest violation. The reason is
    then ``infeasible`` if no penalty weight was large enough, or ``max_iterations``.
    """

    solution: Solution
    multipliers: Array
    violation: float
    gamma: float
    rounds: int


def solve_constrained(
    problem: Problem, constraints: Constraints, select: Indices, tolerance: float, solver: Solver = "native"
) -> Constrained:
    """Optimize like :func:`~dgorl.estimator.optimization.solver.solve`, subject to the constraints.

    If the unconstrained optimum satisfies them, it is returned unchanged. Raises Undetermined and MissingExtraError in
    the same cases as ``solve``.
    """
    unconstrained = solve(problem, select, tolerance, solver)
    if not len(constraints) or constraints.values(unconstrained.poses).max() <= 0:
        return Constrained(unconstrained, np.zeros(len(constraints)), 0.0, 0.0, 0)
    excess = constraints.values(unconstrained.poses)
    best = point = _Point(np.zeros(len(excess)), unconstrained.poses, excess, True)
    near = np.zeros(len(excess), dtype=bool)
    iterations, rho, gamma, rounds, reason = (
        unconstrained.iterations,
        OPTIMIZATION.initial_penalty,
        0.0,
        0,
        "max_iterations",
    )
    while (
        reason == "max_iterations"
        and rounds < OPTIMIZATION.max_outer_iterations
        and iterations < OPTIMIZATION.max_total_iterations
    ):
        # For γ > 0 the optimum violates a constraint by γ μ, so γ shrinks in every round.
        gamma_floor = (
            OPTIMIZATION.regularization_floor_fraction
            * OPTIMIZATION.violation_tolerance_m
            / max(float(point.multipliers.max()), 1.0)
        )
        gamma = min(
            OPTIMIZATION.initial_regularization / rho,
            max(OPTIMIZATION.initial_regularization / rho * 100.0**-rounds, gamma_floor),
        )
        rounds += 1
        near |= point.excess > -OPTIMIZATION.active_margin_m
        rows = np.flatnonzero(near)
        kept = (1 - rho * gamma) * point.multipliers
        # Minimize the augmented Lagrangian, with a one-sided range factor for each nearly active constraint.
        bounds = constraints[rows].factors(point.poses, kept[rows] / rho, rho)
        penalized = replace(problem, initial=point.poses, scalars=(*problem.scalars, bounds))
        found = solve(penalized, np.zeros(0, np.int64), OPTIMIZATION.inner_step_tolerance, solver)
        iterations += found.iterations
        excess = constraints.values(found.poses)
        has_converged = found.reason in ("converged", "stalled")
        is_minimized = has_converged or float(np.abs(found.poses - point.poses).max()) < OPTIMIZATION.settled_step
        # The dual step uses the constraint values at the new poses.
        multipliers = np.where(near, np.maximum(0.0, kept + rho * excess), 0.0) if is_minimized else point.multipliers
        before, point = point.optimality_error, _Point(multipliers, found.poses, excess, has_converged)
        best = min(
            best, point, key=lambda p: (max(p.violation, OPTIMIZATION.violation_tolerance_m), p.optimality_error)
        )
        if point.has_converged and point.optimality_error < OPTIMIZATION.violation_tolerance_m:
            best, reason = point, "converged"
        elif is_minimized and point.optimality_error > OPTIMIZATION.required_reduction * before:
            rho *= OPTIMIZATION.penalty_growth
            reason = "infeasible" if rho > OPTIMIZATION.max_penalty else reason
    cost = native.graph(problem).cost(best.poses)
    covariance = native.covariance(problem, best.poses, select)
    solution = Solution(best.poses, cost, iterations, reason, covariance)
    return Constrained(solution, best.multipliers, best.violation, gamma, rounds)


@dataclass(frozen=True)
class _Point:
    """The state of the augmented Lagrangian method after one outer iteration.

    It holds the multipliers, the poses, the constraint values, and whether the inner optimization converged.
    """

    multipliers: Array
    poses: Array
    excess: Array
    has_converged: bool

    @property
    def violation(self) -> float:
        """The largest constraint violation in meters."""
        return max(float(self.excess.max()), 0.0)

    @property
    def optimality_error(self) -> float:
        """The largest error, in meters, in the optimality (KKT) conditions.

        They require the constraint value to be zero where the multiplier is positive, and at most zero elsewhere.
        """
        return float(np.where(self.multipliers > 0, np.abs(self.excess), np.maximum(self.excess, 0.0)).max())

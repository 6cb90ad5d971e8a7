"""The tuning values of the solvers and of the augmented Lagrangian."""

from dataclasses import dataclass


@dataclass(frozen=True)
class OptimizationTuning:
    """Iteration limits, tolerances and penalty weights of the solvers. User settings are in ``Configuration``."""

    max_iterations: int = 200
    """The maximum number of solver iterations.

    A solve typically needs 4, but RSSI with a poor initial guess can need 50.
    """

    external_tolerance_factor: float = 1e-3
    """The factor on the step tolerance for g2o and GTSAM, which converge only linearly on RSSI."""
    min_external_tolerance: float = 1e-9
    """The smallest step tolerance for g2o and GTSAM, in meters or radians. Rounding alone moves poses this far."""

    violation_tolerance_m: float = 1e-7
    """A constraint counts as satisfied if it is violated by less than this many meters."""
    inner_step_tolerance: float = 1e-9
    """The step tolerance, in meters or radians, of each solve within a constrained optimization.

    It is tight because the constraint violations are computed from the resulting poses.
    """
    max_outer_iterations: int = 40
    """The maximum number of multiplier updates in a constrained optimization, which typically needs 5 to 15."""
    max_total_iterations: int = 1500
    """A constrained optimization stops after this many solver iterations in total. It typically needs 50 to 500."""
    settled_step: float = 1e-4
    """The Lagrange multipliers are not updated after a solve that did not converge and still moved a pose this far.

    The unit is meters or radians.
    """
    active_margin_m: float = 1.0
    """A constraint gets a penalty factor once the poses are within this many meters of its limit."""
    initial_penalty: float = 1e3
    """The initial weight ρ, in 1/m², of the penalty for violating a constraint.

    It is as stiff as a range with a standard deviation of 3 cm.
    """
    penalty_growth: float = 10.0
    """The factor by which the penalty weight grows after a solve that reduced the constraint error too little."""
    required_reduction: float = 0.25
    """The penalty weight grows if a solve leaves more than this fraction of the previous constraint error."""
    max_penalty: float = 1e9
    """The largest penalty weight ρ in 1/m². Constraints that are still violated with it are reported as infeasible."""
    initial_regularization: float = 0.01
    """The initial regularization γ of the Lagrange multipliers, times the penalty weight.

    Each update of the multipliers divides it by 100.
    """
    regularization_floor_fraction: float = 0.05
    """The regularization of the Lagrange multipliers stops shrinking once its effect is negligible.

    That is when the constraint violation that it causes is this fraction of ``violation_tolerance_m``.
    """


OPTIMIZATION = OptimizationTuning()

"""The tuning values of the distributed solvers and of their simulated network."""

from dataclasses import dataclass


@dataclass(frozen=True)
class DistributedTuning:
    """Round limits, step sizes and tolerances of the distributed solvers. User settings are in ``Configuration``."""

    link_loss_probability: float = 0.3
    """The probability that a link of the simulated network fails, in both directions, in one round."""
    central_tolerance: float = 1e-6
    """The step tolerance, in meters or radians, of the centralized solve that serves as the reference."""
    consensus_rounds: int = 100
    """The number of rounds K of the primal–dual method. It must be fixed in advance because it sets the step size."""
    connectivity_rounds: int = 10
    """The links of this many consecutive rounds together should connect the team (T in the paper's Assumption 3)."""

    primal_dual_step: float = 1.2
    """The step size a of the primal–dual method times √n, for n robots. Longer steps overshoot.

    It applies to preconditioned variables, in which each robot's own Hessian is n · I.
    """
    iterate_radius: float = 30.0
    """The primal–dual method projects its estimates onto a ball with this radius, in preconditioned variables."""

    relinearization_interval: int = 10
    """The number of gradient evaluations of the primal–dual method that reuse one linearization."""

    max_belief_rounds: int = 60
    """The maximum number of rounds of belief propagation."""
    belief_step_tolerance: float = 0.02
    """Belief propagation ends once all steps stay below this size, in meters and radians."""
    quiet_messages: int = 2
    """Belief propagation ends only after every link has delivered this many messages without a large step."""

    initial_information: float = 1e3
    """The information (1/m², 1/rad²) that holds a neighbor at its initial guess until its first message arrives.

    If silent neighbors were unconstrained, each robot would first follow its own odometry away from the previous
    optimum.
    """
    ridge_fraction: float = 1e-9
    """Regularization for unconstrained directions, as a fraction of the largest diagonal entry of the Hessian.

    The gradient is zero in these directions, so the regularization causes no step.
    """
    reversal_fraction: float = 0.6
    """Belief propagation halves its step size when a step reverses more than this fraction of the previous step."""
    min_step_fraction: float = 0.1
    """Belief propagation applies at least this fraction of a full Gauss–Newton step, even if the steps oscillate."""

    knot_spacing_keyframes: int = 20
    """Belief messages describe displacements of a trajectory at times (knots) up to this many keyframes apart."""


DISTRIBUTED = DistributedTuning()

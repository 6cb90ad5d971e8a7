"""The paper's distributed primal–dual method, which solves min Σ f_i subject to c ≤ 0 by consensus on x and μ.

In each round, robot i averages with its neighbors and then takes a primal and a dual step::

    y_i = Σ A_ij x_j,  ν_i = Σ A_ij μ_j
    x_i⁺ = Π_B[y_i − α (∇f_i(y_i) + ν_iᵀ∇c(y_i))]
    μ_i⁺ = max(0, (1 − αγ) ν_i + α c(y_i))

Here α = a/√K and γ = δα, and Π_B projects onto a ball. After K rounds, the output is the running mean, projected once
onto the constraints. Its excess cost and the mean's constraint violation are O(K^−¼). See Yuan, Ho and Xu, "Regularized
primal–dual subgradient method for distributed constrained optimization", IEEE Trans. Cybernetics 46(9), 2016.

The method serves as a reference. It converges slowly where precise sensors make the problem ill-conditioned. Exchanging
raw measurements gives the exact optimum in as many rounds as the diameter of the network.
"""

from dataclasses import dataclass
from typing import Any, Protocol, cast

import numpy as np

from dgorl.estimator.optimization.distributed.consensus import Averager, PushSum, Share, Sums
from dgorl.se2 import Array


@dataclass(frozen=True)
class Schedule:
    """The parameters of the paper's distributed primal–dual method.

    ``rounds`` is the planned number of rounds K, and ``step`` is the step size a for K = 1. ``regularization`` is δ,
    which must be at least 2G², where G bounds the norm of the constraint Jacobian. ``radius`` is that of the ball onto
    which all iterates are projected.
    """

    rounds: int
    step: float
    regularization: float
    radius: float

    @property
    def alpha(self) -> float:
        """The step size α of each round, which is ``step`` divided by the square root of the number of rounds."""
        return self.step / float(np.sqrt(self.rounds))

    @property
    def gamma(self) -> float:
        """The regularization weight γ, which keeps the Lagrange multipliers small."""
        return self.regularization * self.alpha


class Cost(Protocol):
    """One robot's cost f_i in k variables, and the M constraints c ≤ 0 that all robots share."""

    def gradient(self, z: Array) -> Array:
        """Return the gradient (k,) of this robot's cost at the variables z (k,)."""

    def constraints(self, z: Array) -> Array:
        """Return the constraint values (M,) at the variables z (k,). A value of at most 0 is satisfied."""

    def constraint_jacobian(self, z: Array) -> Array:
        """Return the Jacobian (M, k) of the constraint values with respect to the variables z."""

    def project(self, z: Array) -> Array:
        """Return the point nearest to z that satisfies all constraints."""


class PrimalDual:
    """Runs the paper's primal–dual method for one robot, using only its cost, the constraints and received messages.

    Set ``one_way`` if links can fail in only one direction. Averaging then uses push-sum.
    """

    def __init__(self, robot: str, cost: Cost, start: Array, schedule: Schedule, one_way: bool = False) -> None:
        self._cost, self._schedule, self._size = cost, schedule, len(start)
        first = np.concatenate([start, np.zeros(len(cost.constraints(start)))])
        self.averager: Averager | PushSum = PushSum(robot, first) if one_way else Averager(robot, first)
        self._sum, self._steps, self._last = np.zeros(len(start)), 0, first

    @property
    def mean(self) -> Array:
        """The mean of this robot's estimates (k,) over all steps so far, or the initial value before the first step."""
        return self._sum / self._steps if self._steps else self.last

    @property
    def last(self) -> Array:
        """This robot's latest estimate (k,).

        It approaches the optimum much sooner than the mean over all steps does.
        """
        return self._last[: self._size]

    @property
    def output(self) -> Array:
        """The result (k,) that the paper defines: the mean estimate over all steps, projected onto the constraints."""
        return self._cost.project(self.mean)

    @property
    def multipliers(self) -> Array:
        """This robot's Lagrange multipliers μ, one per constraint."""
        return self._last[self._size :]

    def send(self, round: int) -> Share | Sums:
        """Return the message to broadcast in this round."""
        return self.averager.send(round)

    def receive(self, message: Share | Sums, round: int) -> None:
        """Process a neighbor's message. Raises TypeError if only one of the two robots uses push-sum."""
        if not isinstance(message, Share if isinstance(self.averager, Averager) else Sums):
            raise TypeError(f"{type(self.averager).__name__} cannot process a message of type {type(message).__name__}")
        self.averager.receive(cast(Any, message), round)

    def step(self) -> None:
        """Average with the neighbors, then descend in the variables and ascend in the Lagrange multipliers."""
        mixed, alpha = self.averager.step(), self._schedule.alpha
        y, nu = mixed[: self._size], mixed[self._size :]
        x = y - alpha * (self._cost.gradient(y) + nu @ self._cost.constraint_jacobian(y))
        x *= min(1.0, self._schedule.radius / max(float(np.linalg.norm(x)), 1e-300))
        mu = np.maximum(0.0, (1.0 - alpha * self._schedule.gamma) * nu + alpha * self._cost.constraints(y))
        self._last = np.concatenate([x, mu])
        self.averager.shift(self._last - mixed)
        self._sum, self._steps = self._sum + x, self._steps + 1

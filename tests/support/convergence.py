"""A small constrained problem on which the paper's regularized primal-dual method can be checked.

The robots form a ring in which 30 % of the links fail in every round. The costs are linearized at the centralized
optimum under an active disc constraint, so both have the same optimum. The robots start from dead reckoning.
"""

from collections.abc import Sequence
from dataclasses import dataclass

import numpy as np

from dgorl import se2
from dgorl.configuration import Limits
from dgorl.estimator.optimization.distributed.network import Network
from dgorl.estimator.optimization.distributed.primal_dual import PrimalDual, Schedule
from dgorl.estimator.optimization.graph.limits import constraints
from dgorl.estimator.optimization.lagrangian import solve_constrained
from dgorl.estimator.optimization.solver import solve
from dgorl.research.comparison.experiment.rounds import (
    KEYFRAMES,
    LOSS,
    ring,
    uncertain_window,
)
from dgorl.se2 import Array
from dgorl.simulation.recording import simulate
from dgorl.simulation.scenario import Scenario
from tests.support.local_costs import LocalCost, local_costs, preconditioned, smallest_regularization

NO_POSES = np.zeros(0, np.int64)
TIGHT = 0.97
"""Radius of the disc, relative to the smallest disc that contains the unconstrained optimum."""
STEP = 0.3
"""Step size, in coordinates in which the mean Hessian is close to the identity."""
RADIUS = 1e3
"""Radius of the ball that bounds the iterates, in the same coordinates."""

Team = Sequence[PrimalDual]


@dataclass(frozen=True)
class Agreement:
    """A consensus problem: each robot's local cost, the initial guess and the optimal cost (at z = 0)."""

    costs: tuple[LocalCost, ...]
    start: Array
    optimum: float

    def gap(self, z: Array) -> float:
        """Return the relative difference from the optimal cost."""
        return sum(cost.value(z) for cost in self.costs) / self.optimum - 1


def agreement(robots: int, seed: int, bound: bool = True) -> Agreement:
    """Solve a constrained window centrally, and split the same problem into one cost per robot."""
    window = uncertain_window(simulate(Scenario(robots=robots, steps=KEYFRAMES - 1, seed=seed)), seed)
    problem = window.problem
    free = ~problem.fixed
    unconstrained = solve(problem, NO_POSES, 1e-9)
    positions = unconstrained.poses[free, :2]
    center = positions.mean(axis=0)
    limit = (TIGHT if bound else 1e3) * float(np.linalg.norm(positions - center, axis=1).max())
    disc = constraints(Limits(disc=(*center.tolist(), limit)), window)
    best = solve_constrained(problem, disc, NO_POSES, 1e-9).solution
    owner = np.full(len(problem.initial), -1)
    for robot, (offset, _, count) in enumerate(window.layout.values()):
        owner[offset : offset + count] = robot
    costs = local_costs(problem, best.poses, owner, (float(center[0]), float(center[1])), limit)
    costs = preconditioned(costs, owner[free])
    dead_reckoning = se2.between(best.poses, problem.initial)[free].ravel()
    return Agreement(costs, np.linalg.solve(costs[0].scale, dead_reckoning), best.cost)


def primal_dual(problem: Agreement, rounds: int, rng: np.random.Generator) -> Team:
    """Return the robots after the given number of rounds on the ring."""
    regularization = smallest_regularization(problem.costs[0])
    schedule = Schedule(rounds, STEP, regularization, RADIUS)
    team = [PrimalDual(f"r{k + 1:02d}", cost, problem.start, schedule) for k, cost in enumerate(problem.costs)]
    network = Network(ring(len(team)), LOSS, rng)
    for k in range(rounds):
        shares = [robot.send(k) for robot in team]
        for robot, received in zip(team, network.round(), strict=True):
            for peer in np.flatnonzero(received):
                robot.receive(shares[peer], k)
        for robot in team:
            robot.step()
    return team


def errors(problem: Agreement, team: Team) -> tuple[float, float]:
    """Return the largest relative excess over the optimal cost, and the largest constraint violation [m]."""
    gap = max(abs(problem.gap(robot.output)) for robot in team)
    return gap, max(0.0, *(float(cost.constraints(r.mean).max()) for cost, r in zip(problem.costs, team, strict=True)))


def slope(rounds: Sequence[int], values: Sequence[float]) -> float:
    """Return the slope of the values over the rounds on logarithmic axes."""
    return float(np.polyfit(np.log(rounds), np.log(values), 1)[0])

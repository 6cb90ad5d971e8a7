"""Simulated teams that optimize a graph in synchronous rounds and count the bytes that they send."""

from typing import Protocol

import numpy as np

from dgorl.estimator.optimization.distributed import consensus
from dgorl.estimator.optimization.distributed.belief_propagation import TrajectoryOptimizer
from dgorl.estimator.optimization.distributed.beliefs import decode, encode
from dgorl.estimator.optimization.distributed.factors import shared_factors
from dgorl.estimator.optimization.distributed.network import LinkMatrix, links_of, own_poses
from dgorl.estimator.optimization.distributed.primal_dual import PrimalDual, Schedule
from dgorl.estimator.optimization.distributed.tuning import DISTRIBUTED
from dgorl.estimator.optimization.distributed.window_costs import Chart, WindowCost, scaling
from dgorl.estimator.optimization.problem import Indices, Problem
from dgorl.se2 import Array


class Team(Protocol):
    """The interface of a simulated team.

    ``links`` (n, n) is true where robot i is in range of robot j. ``sent`` (n,) counts the bytes that each robot has
    sent. Messages are broadcast, so each is counted once.
    """

    links: LinkMatrix
    sent: Array

    @property
    def poses(self) -> Array:
        """All poses (N, 3), each as estimated by the robot that owns it."""

    def round(self, receives: LinkMatrix) -> None:
        """Run one round, in which every robot broadcasts and takes a step.

        ``receives`` (n, n) is true where robot i receives the message of robot j.
        """


class BeliefTeam:
    """A simulated team that runs belief propagation. Every robot takes one step before the first round.

    ``owner`` (N,) gives each pose's robot index, or −1 for the world. The attribute ``moved`` is the largest component
    of any robot's last step, in meters or radians.
    """

    def __init__(self, problem: Problem, owner: Indices) -> None:
        self._initial, self._own = problem.initial, own_poses(owner, problem.fixed)
        factors = shared_factors(problem, owner)
        self._robots = [
            TrajectoryOptimizer(robot, factors, self._own, problem.initial, problem.slots)
            for robot in range(len(self._own))
        ]
        self.links = links_of([shared.members for shared in factors], len(self._own))
        self.sent = np.zeros(len(self._own))
        self._step()

    @property
    def poses(self) -> Array:
        """All poses (N, 3), each as estimated by the robot that owns it."""
        poses = np.array(self._initial)
        for own, robot in zip(self._own, self._robots, strict=True):
            poses[own] = robot.poses
        return poses

    def round(self, receives: LinkMatrix) -> None:
        """Run one round, in which every robot broadcasts and takes a step, as in :class:`Team`."""
        messages = [encode(robot.send()) for robot in self._robots]
        self.sent += [len(message) for message in messages]
        beliefs = [decode(message) for message in messages]
        for robot, received in zip(self._robots, receives, strict=True):
            for peer in np.flatnonzero(received):
                robot.receive(beliefs[peer])
        self._step()

    def _step(self) -> None:
        for robot in self._robots:
            robot.step()
        self.moved = max(robot.moved for robot in self._robots)


def schedule_of(robots: int, rounds: int) -> Schedule:
    """Return the primal–dual parameters for an unconstrained graph with this many robots and rounds."""
    return Schedule(rounds, DISTRIBUTED.primal_dual_step / float(np.sqrt(robots)), 0.0, DISTRIBUTED.iterate_radius)


class ConsensusTeam:
    """A simulated team that runs the paper's method, in which every robot estimates all poses and they reach consensus.

    The number of ``rounds`` must be fixed in advance, because it sets the step size. Set ``one_way`` if links can fail
    in only one direction. Averaging then uses push-sum.
    """

    def __init__(self, problem: Problem, owner: Indices, rounds: int, one_way: bool = False) -> None:
        self._own = own_poses(owner, problem.fixed)
        factors, robots = shared_factors(problem, owner), range(len(self._own))
        blocks = [scaling(robot, factors, self._own, problem.initial) for robot in robots]
        self._chart = Chart(problem.initial, self._own, blocks)
        schedule, start = schedule_of(len(self._own), rounds), np.zeros(self._chart.size)
        costs = [WindowCost(robot, factors, self._chart) for robot in robots]
        self._robots = [PrimalDual(str(k), cost, start, schedule, one_way) for k, cost in enumerate(costs)]
        self.links = links_of([shared.members for shared in factors], len(self._own))
        # Each robot first sends the triangle of its preconditioner block, at four bytes per number.
        self.sent = np.array([4.0 * len(block) * (len(block) + 1) / 2 for block in blocks])
        self._round = 0

    @property
    def poses(self) -> Array:
        """All poses (N, 3), each as estimated by the robot that owns it."""
        found = np.zeros((0, 3))
        for robot, own in zip(self._robots, self._own, strict=True):
            poses = self._chart.poses(self._chart.increments(robot.last))
            found = poses if not len(found) else found
            found[own] = poses[own]
        return found

    def round(self, receives: LinkMatrix) -> None:
        """Run one round, in which every robot broadcasts and takes a step, as in :class:`Team`."""
        messages = [robot.send(self._round) for robot in self._robots]
        self.sent += [len(consensus.encode(share)) for share in messages]
        for robot, received in zip(self._robots, receives, strict=True):
            for peer in np.flatnonzero(received):
                robot.receive(messages[peer], self._round)
        for robot in self._robots:
            robot.step()
        self._round += 1

"""Runs a distributed optimization for one robot on a real network, with serialized messages as input and output.

On a real network, rounds are not synchronized and links can fail in only one direction. Belief propagation therefore
uses each neighbor's newest belief, and consensus uses push-sum. Robots are identified by their index in ``owner``.
"""

from typing import Protocol

import numpy as np

from dgorl.errors import DgorlError
from dgorl.estimator.optimization.distributed import beliefs, consensus
from dgorl.estimator.optimization.distributed.belief_propagation import TrajectoryOptimizer
from dgorl.estimator.optimization.distributed.factors import shared_factors
from dgorl.estimator.optimization.distributed.network import own_poses
from dgorl.estimator.optimization.distributed.primal_dual import PrimalDual
from dgorl.estimator.optimization.distributed.teams import schedule_of
from dgorl.estimator.optimization.distributed.window_costs import Chart, WindowCost, scaling
from dgorl.estimator.optimization.problem import Indices, Problem
from dgorl.se2 import Array


class Participant(Protocol):
    """One robot's side of a distributed optimization. The caller provides the timing and transports the messages."""

    def round(self) -> bytes:
        """Take one optimization step, and return the message to broadcast to the neighbors."""

    def receive(self, sender: int, message: bytes) -> None:
        """Process a neighbor's message.

        Raises DgorlError if it is malformed, or if it does not match its sender or this robot's factor graph.
        """

    def poses(self) -> Array | None:
        """Return the current estimate of all poses (N, 3), or None while too few robots have sent a message."""


class BeliefParticipant:
    """Runs belief propagation for one robot and collects the others' trajectories from their messages.

    ``owner`` (N,) gives the robot of each pose.
    """

    def __init__(self, problem: Problem, owner: Indices, robot: int) -> None:
        self._initial, self._own = problem.initial, own_poses(owner, problem.fixed)
        factors = shared_factors(problem, owner)
        self._optimizer = TrajectoryOptimizer(robot, factors, self._own, problem.initial, problem.slots)
        self._newest: dict[int, beliefs.Belief] = {}

    def round(self) -> bytes:
        """Take one optimization step, and return the message to broadcast to the neighbors."""
        self._optimizer.step()
        belief = self._newest[self._optimizer.robot] = self._optimizer.send()
        return beliefs.encode(belief)

    def receive(self, sender: int, message: bytes) -> None:
        """Process a neighbor's message.

        Raises DgorlError if it is malformed, or if it does not match its sender or this robot's factor graph.
        """
        belief = beliefs.decode(message)
        if belief.robot != sender or len(belief.poses) != len(self._own[sender]) or not self._optimizer.fits(belief):
            raise DgorlError("the belief does not match its sender or this factor graph")
        self._optimizer.receive(belief)
        if belief.round >= self._newest.get(sender, belief).round:
            self._newest[sender] = belief

    def poses(self) -> Array | None:
        """Return the current estimate of all poses (N, 3), or None until every robot's belief is available."""
        if len(self._newest) < len(self._own):
            return None
        poses = np.array(self._initial)
        for robot, belief in self._newest.items():
            poses[self._own[robot]] = belief.poses
        return poses


class ConsensusParticipant:
    """Runs the primal–dual method for one robot, which descends on its own cost and averages all poses with neighbors.

    ``rounds`` is the planned number of rounds K, which determines the step size.
    """

    def __init__(self, problem: Problem, owner: Indices, robot: int, rounds: int) -> None:
        own, factors = own_poses(owner, problem.fixed), shared_factors(problem, owner)
        blocks = [scaling(each, factors, own, problem.initial) for each in range(len(own))]
        self._chart = Chart(problem.initial, own, blocks)
        cost, start = WindowCost(robot, factors, self._chart), np.zeros(self._chart.size)
        self._method = PrimalDual(str(robot), cost, start, schedule_of(len(own), rounds), one_way=True)
        self._round, self._alone = 0, True

    def round(self) -> bytes:
        """Take one optimization step, and return the message to broadcast to the neighbors."""
        self._method.step()
        self._round += 1
        return consensus.encode(self._method.send(self._round))

    def receive(self, sender: int, message: bytes) -> None:
        """Process a neighbor's message.

        Raises DgorlError if it is malformed, or if it does not match its sender or this robot's factor graph.
        """
        sums = consensus.decode(message, self._chart.size)
        if sums.robot != str(sender):
            raise DgorlError("the push-sum message names a robot other than its sender")
        self._method.receive(sums, self._round)
        self._alone = False

    def poses(self) -> Array | None:
        """Return the current estimate of all poses (N, 3), or None until a message has arrived."""
        return None if self._alone else self._chart.poses(self._chart.increments(self._method.last))

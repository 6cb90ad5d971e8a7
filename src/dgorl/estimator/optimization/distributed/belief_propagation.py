"""Block Gaussian belief propagation, in which each robot optimizes only its own trajectory.

The optimizer is a state machine without a clock or a socket. In each round, a robot processes the received messages,
takes a step and sends its belief. Only each neighbor's newest belief is used. The order of messages and duplicates
therefore do not matter, and lost or late messages only slow convergence.

A step is a Gauss–Newton step on the robot's own poses. The neighbors' poses are marginalized out of the shared factors,
using the beliefs that these neighbors sent. An outgoing belief excludes the information from the factors shared with
its recipients, so that no information returns to its source. At a fixed point every robot's gradient is zero. That
point is an optimum of the whole graph, however coarsely the beliefs are approximated.

Messages are not damped, because damping slowed convergence and did not prevent oscillation. Steps are shortened
instead.
"""

from collections.abc import Sequence
from typing import Any, NamedTuple

import numpy as np

from dgorl import se2
from dgorl.estimator.optimization.distributed.beliefs import Belief, Quadratic, interpolation, knot_weights
from dgorl.estimator.optimization.distributed.factors import Members, SharedFactors
from dgorl.estimator.optimization.distributed.tuning import DISTRIBUTED
from dgorl.estimator.optimization.problem import Indices
from dgorl.se2 import Array


class _Clique(NamedTuple):
    """The factors that one group of robots shares, with the indices that relate them to each robot's trajectory.

    ``rows`` lists the poses that the factors involve within each robot's trajectory. ``weights`` interpolates their
    displacements from those at a few points in time, which keeps messages short. ``columns`` lists the variables of
    this robot that the factors involve.
    """

    factors: SharedFactors
    rows: tuple[Indices, ...]
    weights: tuple[Array, ...]
    columns: Indices
    rest: Indices
    """The indices of this robot's variables that the shared factors do not involve."""


class TrajectoryOptimizer:
    """Optimizes one robot's trajectory from the factors that involve it and from its neighbors' newest beliefs.

    ``own`` lists each robot's pose indices in the whole graph. ``poses`` (N, 3) is that graph's initial guess, and
    ``slots`` (N,) gives each pose's keyframe. Other robots' initial poses are used only where shared factors need them.
    """

    def __init__(
        self, robot: int, factors: Sequence[SharedFactors], own: Sequence[Indices], poses: Array, slots: Indices
    ) -> None:
        self.robot, self.poses = robot, np.array(poses[own[robot]])
        self.moved = np.inf
        """The largest component of the last step before it was shortened, in meters or radians."""
        self._round = 0
        self._step_fraction, self._last = 1.0, np.zeros(3 * len(self.poses))
        self._cliques = [_clique(robot, shared, own, slots) for shared in factors if robot in shared.members]
        starts: dict[int, dict[Members, Quadratic]] = {}
        for clique in self._cliques:
            for peer, weights in zip(clique.factors.members, clique.weights, strict=True):
                size = 3 * weights.shape[1]
                starts.setdefault(peer, {})[clique.factors.members] = Quadratic(
                    DISTRIBUTED.initial_information * np.eye(size), np.zeros(size)
                )
        self._beliefs = {peer: Belief(peer, -1, poses[own[peer]], costs) for peer, costs in starts.items()}
        self._whole = Quadratic(np.zeros((0, 0)), np.zeros(0))
        self._messages: list[Quadratic] = []

    def fits(self, belief: Belief) -> bool:
        """Return whether a received belief matches this robot's factor graph.

        It needs a cost of the right size for every group of factors that this robot shares with the sender.
        """
        sizes = {members: len(cost.gradient) for members, cost in belief.costs.items()}
        shared = self._beliefs.get(belief.robot, belief).costs.items()
        return all(sizes.get(members) == len(cost.gradient) for members, cost in shared if self.robot in members)

    def receive(self, belief: Belief) -> None:
        """Store a belief if its sender shares a factor with this robot and it is newer than the stored one."""
        known = self._beliefs.get(belief.robot)
        if belief.robot != self.robot and known is not None and belief.round > known.round:
            self._beliefs[belief.robot] = belief

    def step(self) -> None:
        """Take one Gauss–Newton step on this robot's trajectory, and apply it with the exponential map."""
        size = 3 * len(self.poses)
        whole = Quadratic(np.zeros((size, size)), np.zeros(size))
        self._messages = [self._marginal_cost(clique) for clique in self._cliques]
        for clique, message in zip(self._cliques, self._messages, strict=True):
            whole.hessian[_block(clique)] += message.hessian
            whole.gradient[clique.columns] += message.gradient
        _regularize(whole.hessian)
        newton = np.asarray(np.linalg.solve(whole.hessian, -whole.gradient), dtype=np.float64)
        step = self._shorten(newton, whole.hessian)
        self.poses = se2.compose(self.poses, se2.exp(step.reshape(-1, 3)))
        self.moved, self._round = float(np.abs(self._last).max()), self._round + 1
        # Update all gradients to the new poses, to first order.
        self._whole = _recenter(whole, step)
        self._messages = [
            _recenter(message, step[c.columns]) for c, message in zip(self._cliques, self._messages, strict=True)
        ]

    def _shorten(self, step: Array, hessian: Array) -> Array:
        """Shorten a step that reverses the previous one, because tightly coupled robots can oscillate."""
        is_reversal = float(step @ hessian @ self._last) < -DISTRIBUTED.reversal_fraction * float(
            self._last @ hessian @ self._last
        )
        self._step_fraction = (
            max(self._step_fraction / 2, DISTRIBUTED.min_step_fraction)
            if is_reversal
            else min(self._step_fraction * 1.5, 1.0)
        )
        self._last = step
        return self._step_fraction * step

    def send(self) -> Belief:
        """Return the belief to broadcast to the neighbors. Call this only after a step."""
        costs = {
            clique.factors.members: self._cost_without(clique, message)
            for clique, message in zip(self._cliques, self._messages, strict=True)
            if len(clique.factors.members) > 1
        }
        return Belief(self.robot, self._round, self.poses, costs)

    def _marginal_cost(self, clique: _Clique) -> Quadratic:
        """Return the cost of shared factors in this robot's variables, after marginalizing the other robots."""
        members = clique.factors.members
        poses = [
            (self.poses if peer == self.robot else self._beliefs[peer].poses)[rows]
            for peer, rows in zip(members, clique.rows, strict=True)
        ]
        residual, jacobians = clique.factors.at(poses)
        own = jacobians[members.index(self.robot)]
        mine = Quadratic(own.T @ own, own.T @ residual)
        others = [k for k, peer in enumerate(members) if peer != self.robot]
        if not others:
            return mine
        spread = np.concatenate([jacobians[k] @ interpolation(poses[k], clique.weights[k]) for k in others], axis=1)
        hessian, gradient, begin = spread.T @ spread, spread.T @ residual, 0
        for k in others:
            cost = self._beliefs[members[k]].costs[members]
            part = slice(begin, begin + len(cost.gradient))
            hessian[part, part] += cost.hessian
            gradient[part] += cost.gradient
            begin = part.stop
        _regularize(hessian)
        coupling = spread.T @ own
        solved = np.linalg.solve(hessian, np.column_stack([coupling, gradient]))
        return Quadratic(mine.hessian - coupling.T @ solved[:, :-1], mine.gradient - coupling.T @ solved[:, -1])

    def _cost_without(self, clique: _Clique, message: Quadratic) -> Quadratic:
        """Return the cost of this robot's trajectory without one group of shared factors, for sending to that group.

        ``message`` is the cost of these factors. The variables of the result are the trajectory's displacements at a
        few points in time, between which it is interpolated.
        """
        columns, rest, own = clique.columns, clique.rest, clique.factors.members.index(self.robot)
        spread = interpolation(self.poses[clique.rows[own]], clique.weights[own])
        hessian, gradient = self._whole.hessian[_block(clique)] - message.hessian, self._whole.gradient.copy()
        gradient[columns] -= message.gradient
        found = Quadratic(spread.T @ (hessian @ spread), spread.T @ gradient[columns])
        if not len(rest):
            return found
        # Marginalize the poses that the clique's factors do not involve.
        coupling = self._whole.hessian[np.ix_(rest, columns)] @ spread
        inner = self._whole.hessian[np.ix_(rest, rest)]
        solved = np.linalg.solve(inner, np.column_stack([coupling, gradient[rest]]))
        return Quadratic(found.hessian - coupling.T @ solved[:, :-1], found.gradient - coupling.T @ solved[:, -1])


def _clique(robot: int, shared: SharedFactors, own: Sequence[Indices], slots: Indices) -> _Clique:
    """Find which poses of each robot, and which variables of ``robot``, a group of shared factors involves."""
    rows = tuple(np.searchsorted(own[peer], poses) for peer, poses in zip(shared.members, shared.poses, strict=True))
    columns = (3 * rows[shared.members.index(robot)][:, None] + np.arange(3)).ravel()
    rest = np.setdiff1d(np.arange(3 * len(own[robot])), columns)
    return _Clique(shared, rows, tuple(knot_weights(slots[poses]) for poses in shared.poses), columns, rest)


def _block(clique: _Clique) -> Any:
    """Return the NumPy index that selects, from a robot's Hessian, the variables that these shared factors involve."""
    return np.ix_(clique.columns, clique.columns) if len(clique.rest) else ...


def _recenter(cost: Quadratic, step: Array) -> Quadratic:
    """Return the same quadratic cost, with its origin moved to the end point of ``step``."""
    return Quadratic(cost.hessian, cost.gradient + cost.hessian @ step)


def _regularize(hessian: Array) -> None:
    """Add a small diagonal term in place, which makes a positive semidefinite matrix positive definite."""
    hessian[np.diag_indices(len(hessian))] += DISTRIBUTED.ridge_fraction * max(float(np.diag(hessian).max()), 1.0)

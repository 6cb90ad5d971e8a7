"""Computes relative poses from the individual beliefs of a filter baseline."""

from collections.abc import Mapping

import numpy as np

from dgorl import _core
from dgorl._core import rotate_covariance
from dgorl.configuration import Configuration
from dgorl.estimate import Estimate, OptimizedGraph, PeerEstimate, Status
from dgorl.estimator.optimization.graph.propagation import Relative, relative_to, with_second_order
from dgorl.estimator.output.status import classify
from dgorl.measurements import WORLD
from dgorl.research.comparison.baselines.beliefs import Belief
from dgorl.se2 import Array

SHARES = np.linspace(0.02, 0.98, 49)
"""The covariance intersection weights ω that are tried in the search for the tightest bound."""


def team_view(
    robot: str,
    now: float,
    beliefs: Mapping[str, Belief],
    missing: Mapping[str, str],
    configuration: Configuration,
    rejected: Mapping[str, int],
    *,
    bounded: bool,
) -> Estimate:
    """Return the estimates of all peers in the body frame of ``robot``.

    ``missing`` gives the reason for each robot without a belief. With ``bounded``, the covariances allow for any
    correlation between the dependent parts of the beliefs.
    """
    own = beliefs.get(robot)
    peers: dict[str, PeerEstimate] = {}
    for peer in sorted({*beliefs, *missing} - {robot}):
        other = beliefs.get(peer)
        if own is None or other is None:
            reason = missing.get(robot if own is None else peer, f"no measurements from {robot}")
            peers[peer] = PeerEstimate(None, None, Status.ISOLATED, 0.0, np.inf, reason)
            continue
        age = max(now - (other.segment.end - configuration.motion.lag), 0.0)
        if age > configuration.status.age:
            reason = f"no odometry from {peer} for {age:.0f} s"
            peers[peer] = PeerEstimate(None, None, Status.ISOLATED, 0.0, age, reason, "restore the link")
            continue
        peers[peer] = _known_peer(robot, relative(own, other, bounded=bounded), age, configuration)
    if own is not None:
        peers[WORLD] = _known_peer(robot, _of_world(own), 0.0, configuration, is_world=True)
    return Estimate(robot, now, peers, dict(rejected), lambda: _graph(robot, peers))


def _known_peer(
    robot: str, result: Relative, age: float, configuration: Configuration, *, is_world: bool = False
) -> PeerEstimate:
    status, reason = classify(robot, result.pose, result.covariance, configuration, is_world=is_world)
    return PeerEstimate(
        result.pose, result.covariance, status, 1.0, age, reason.text, tangent_covariance=result.tangent
    )


def relative(own: Belief, other: Belief, *, bounded: bool) -> Relative:
    """Return the pose of the robot ``other`` in the frame of the robot ``own``, with its uncertainty.

    With ``bounded``, the covariance allows for unknown correlation. The parts D that may be correlated are combined as
    D_own/ω + D_other/(1 - ω), at the ω that minimizes the determinant. Otherwise all covariances are simply added.
    """
    poses = np.stack([own.pose, other.pose])

    def propagate(own_part: Array, other_part: Array) -> Array:
        joint = np.zeros((6, 6))
        joint[:3, :3], joint[3:, 3:] = own_part, other_part
        return np.asarray(_core.relative(poses, joint, 0)[1][1])

    none = np.zeros((3, 3))
    pose = _core.relative(poses, np.zeros((6, 6)), 0)[0][1]
    if not bounded:
        return _relative_of(pose, propagate(own.covariance, other.covariance))
    mine, theirs = propagate(own.dependent, none), propagate(none, other.dependent)
    return _relative_of(pose, tightest(mine, theirs) + propagate(own.independent, other.independent))


def _relative_of(pose: Array, covariance: Array) -> Relative:
    """Combine a relative pose with two forms of its first-order covariance (3, 3).

    One has second-order terms added, and the other is rotated into the tangent space of the pose.
    """
    return Relative(pose, with_second_order(pose, covariance), rotate_covariance(-pose[2], covariance))


def tightest(a: Array, b: Array) -> Array:
    """Return a bound on the covariance of the sum of two errors with unknown correlation.

    For their covariances ``a`` and ``b``, this is the a/ω + b/(1 - ω) with the smallest determinant.
    """
    sums = a / SHARES[:, None, None] + b / (1.0 - SHARES)[:, None, None]
    return np.asarray(sums[int(np.argmin(np.linalg.det(sums)))])


def _of_world(own: Belief) -> Relative:
    joint = np.zeros((6, 6))
    joint[:3, :3] = own.covariance
    return relative_to(np.stack([own.pose, np.zeros(3)]), joint, 0)[1]


def _graph(robot: str, peers: Mapping[str, PeerEstimate]) -> OptimizedGraph:
    """Return a graph with poses only, because filters keep no factors."""
    poses = {robot: np.zeros(3)} | {name: result.pose for name, result in peers.items() if result.pose is not None}
    poses.pop(WORLD, None)
    return OptimizedGraph(poses, (), np.zeros((len(poses), len(poses))))

"""Runs a distributed optimization over a simulated lossy network, and compares it with the centralized optimum."""

from dataclasses import replace

import numpy as np

from dgorl.configuration import Configuration
from dgorl.estimator.optimization import native
from dgorl.estimator.optimization.distributed.factors import merge_beacon_poses
from dgorl.estimator.optimization.distributed.mixing import AssumptionsMonitor, weights_of_round
from dgorl.estimator.optimization.distributed.network import Network
from dgorl.estimator.optimization.distributed.teams import BeliefTeam, ConsensusTeam
from dgorl.estimator.optimization.distributed.tuning import DISTRIBUTED
from dgorl.estimator.optimization.problem import Exchange, Indices, Problem, Solution
from dgorl.se2 import Array


def solve_distributed(problem: Problem, owner: Indices, select: Indices, configuration: Configuration) -> Solution:
    """Optimize a problem with a simulated team, and compute the joint covariance of the selected poses.

    ``owner`` (N,) gives each pose's robot index, or −1 for the world. Robots that share a factor can exchange messages,
    some of which are lost. Beacons take part like robots. The C++ core computes the covariance at the team's result.
    Raises Undetermined if the graph does not constrain every pose.
    """
    central = native.solve(problem, select, DISTRIBUTED.central_tolerance)
    merged, at = merge_beacon_poses(problem)
    if configuration.distribution == "gbp":
        team: BeliefTeam | ConsensusTeam = BeliefTeam(merged, owner)
    else:
        team = ConsensusTeam(merged, owner, DISTRIBUTED.consensus_rounds)
    network = Network(
        team.links, DISTRIBUTED.link_loss_probability, np.random.default_rng([configuration.seed, len(problem.initial)])
    )
    monitor, received = AssumptionsMonitor(len(team.links), DISTRIBUTED.connectivity_rounds), np.zeros_like(team.links)
    rounds, converged, since = 0, not team.links.any(), np.zeros(team.links.shape, int)
    while not converged and rounds < (
        DISTRIBUTED.max_belief_rounds if isinstance(team, BeliefTeam) else DISTRIBUTED.consensus_rounds
    ):
        before, received = received, network.round()
        monitor.observe(weights_of_round(before, received))
        team.round(received)
        rounds += 1
        if isinstance(team, BeliefTeam):
            since = since + received if team.moved < DISTRIBUTED.belief_step_tolerance else np.zeros_like(since)
            converged = bool((since[team.links] >= DISTRIBUTED.quiet_messages).all())
    poses = team.poses[at]
    cost = native.graph(problem).cost(poses)
    exchange = Exchange(
        robots=len(team.links),
        rounds=rounds,
        sent=float(team.sent.mean()),
        cost_gap=(cost - central.cost) / positive_cost(problem, central.poses),
        distance=float(np.linalg.norm(poses[:, :2] - central.poses[:, :2], axis=1).max()),
        broken=monitor.report().broken if isinstance(team, ConsensusTeam) else None,
    )
    reason = "converged" if converged else "max_iterations"
    return Solution(poses, cost, rounds, reason, native.covariance(problem, poses, select), exchange)


def positive_cost(problem: Problem, poses: Array) -> float:
    """Return the cost of a factor graph at ``poses`` (N, 3), for use as the denominator of a relative cost difference.

    The priors are left out because their zero point is arbitrary, and the result is at least 1.
    """
    return max(native.graph(replace(problem, priors=())).cost(poses), 1.0)

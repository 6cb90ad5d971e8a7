"""The paper's primal–dual method on a window graph, with local costs and one-way or two-way message loss."""

import numpy as np
import pytest

from dgorl.estimator.optimization import native
from dgorl.estimator.optimization.distributed.factors import shared_factors
from dgorl.estimator.optimization.distributed.mixing import weights_of_round
from dgorl.estimator.optimization.distributed.network import Network, own_poses
from dgorl.estimator.optimization.distributed.solver import positive_cost
from dgorl.estimator.optimization.distributed.teams import ConsensusTeam
from dgorl.estimator.optimization.distributed.window_costs import Chart, WindowCost, scaling
from tests.support.local_costs import linearized_cost
from tests.unit.estimator.optimization.distributed.test_belief_propagation import OWNER
from tests.unit.estimator.optimization.distributed.test_consensus import (
    averagers,
    exchange,
    ring,
    weight_matrix,
    working_links,
)
from tests.unit.estimator.optimization.test_solvers import ROBOTS, every_factor

NO_POSES = np.zeros(0, np.int64)


@pytest.mark.slow
@pytest.mark.parametrize("one_way", [False, True])
def test_robots_agree_on_the_optimum(one_way: bool) -> None:
    problem = every_factor(0, "none")
    graph, best = native.graph(problem), native.solve(problem, NO_POSES, 1e-9)
    scale = positive_cost(problem, best.poses)
    team = ConsensusTeam(problem, OWNER, 1000, one_way)
    network = Network(team.links, 0.3, np.random.default_rng(1), one_way)
    gaps = [(graph.cost(team.poses) - best.cost) / scale]
    for _ in range(1000):
        team.round(network.round())
        gaps.append((graph.cost(team.poses) - best.cost) / scale)
    assert gaps[0] > 0.5
    assert 0 <= gaps[-1] < 0.03
    numbers = team.sent / 1000 / (4 * 3 * (len(problem.initial) - 2))  # two poses are fixed
    assert (numbers > (2 if one_way else 1)).all()  # Push-sum sends a separate value to each neighbor.


def test_the_sum_of_local_gradients_matches_finite_differences() -> None:
    problem = every_factor(1, "none")
    own, factors = own_poses(OWNER, problem.fixed), shared_factors(problem, OWNER)
    chart = Chart(problem.initial, own, [scaling(k, factors, own, problem.initial) for k in range(ROBOTS)])
    rng = np.random.default_rng(0)
    z, h = rng.normal(size=chart.size), 1e-5
    result = sum(WindowCost(k, factors, chart).gradient(z) for k in range(ROBOTS))
    # The curvature terms have no residual, so the gradient is that of the cost alone.
    for k in rng.choice(chart.size, 10, replace=False):
        ends = (chart.poses(chart.increments(z + step * np.eye(chart.size)[k])) for step in (h, -h))
        more, less = (linearized_cost(problem, poses) for poses in ends)
        assert result[k] == pytest.approx((more - less) / (2 * h), rel=1e-5, abs=1e-4)


@pytest.mark.parametrize("one_way", [False, True])
def test_the_monitor_sees_the_weights_that_robots_use(one_way: bool) -> None:
    rng = np.random.default_rng(0)
    robots, before = averagers(rng.normal(size=(5, 1))), np.zeros((5, 5), dtype=bool)
    for round in range(30):
        now = working_links(ring(5), 0.3, rng, one_way)
        exchange(robots, now, round)
        np.testing.assert_allclose(weights_of_round(before, now), weight_matrix(robots), atol=1e-15)
        before = now

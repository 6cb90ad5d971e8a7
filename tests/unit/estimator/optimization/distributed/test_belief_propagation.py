"""Belief propagation converges to the centralized optimum despite lost, late and duplicate messages."""

from dataclasses import replace

import numpy as np
import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from dgorl import se2
from dgorl.configuration import Kernel
from dgorl.errors import DgorlError
from dgorl.estimator.optimization import linearization, native
from dgorl.estimator.optimization.distributed.belief_propagation import TrajectoryOptimizer
from dgorl.estimator.optimization.distributed.beliefs import (
    Belief,
    Quadratic,
    decode,
    encode,
    interpolation,
    knot_weights,
)
from dgorl.estimator.optimization.distributed.factors import shared_factors
from dgorl.estimator.optimization.distributed.network import Network
from dgorl.estimator.optimization.distributed.teams import BeliefTeam
from dgorl.estimator.optimization.problem import Problem
from tests.support.local_costs import linearized_cost
from tests.support.reference import retract
from tests.unit.estimator.optimization.test_solvers import KERNELS, ROBOTS, STEPS, every_factor

Array = np.ndarray
NO_POSES = np.zeros(0, np.int64)
OWNER = np.repeat(np.arange(-1, ROBOTS), [1, *[STEPS] * ROBOTS])


def optimum(problem: Problem) -> Array:
    return native.solve(problem, NO_POSES, 1e-10).poses


@pytest.mark.slow
@pytest.mark.parametrize("kernel", KERNELS)
def test_a_team_that_loses_a_third_of_its_messages_finds_the_central_optimum(kernel: Kernel) -> None:
    problem, one_way = every_factor(KERNELS.index(kernel), kernel), kernel.startswith("cauchy")
    team = BeliefTeam(problem, OWNER)
    assert np.abs(team.poses - optimum(problem)).max() > 1e-3
    network = Network(team.links, 0.3, np.random.default_rng(0), one_way)
    for _ in range(50):
        team.round(network.round())
    np.testing.assert_allclose(team.poses, optimum(problem), atol=1e-4)


@pytest.mark.slow
def test_late_duplicate_and_reordered_messages_do_no_harm() -> None:
    problem = every_factor(1, "none")
    own = [np.flatnonzero((robot == OWNER) & ~problem.fixed) for robot in range(ROBOTS)]
    factors, rng = shared_factors(problem, OWNER), np.random.default_rng(0)
    robots = [TrajectoryOptimizer(k, factors, own, problem.initial, problem.slots) for k in range(ROBOTS)]
    in_transit: list[Belief] = []
    for _ in range(80):
        for robot in robots:
            robot.step()
        in_transit = [*in_transit[-20:], *(robot.send() for robot in robots)]
        for robot in robots:
            for at in rng.integers(len(in_transit), size=5):
                robot.receive(in_transit[at])
    result = np.array(problem.initial)
    for robot, rows in zip(robots, own, strict=True):
        result[rows] = robot.poses
    np.testing.assert_allclose(result, optimum(problem), atol=1e-6)


def test_a_robot_holds_only_the_factors_that_involve_it() -> None:
    """The partitioned factors also add up to the full cost."""
    problem = every_factor(0, "cauchy")
    factors = shared_factors(problem, OWNER)
    assert {shared.members for shared in factors} == {(0,), (1,), (2,), (0, 1), (0, 2), (1, 2), (0, 1, 2)}
    partitioned = sum(
        0.5 * float(np.sum(s.at([problem.initial[poses] for poses in s.poses]).residual ** 2)) for s in factors
    )
    assert partitioned == pytest.approx(linearized_cost(problem, problem.initial), rel=1e-12)
    moved = np.where((OWNER == 2)[:, None], problem.initial + 5.0, problem.initial)
    for shared in factors:
        before, after = (shared.at([x[poses] for poses in shared.poses]).residual for x in (problem.initial, moved))
        assert np.array_equal(before, after) == (2 not in shared.members)


def test_curvature_rows_match_the_cost_across_the_line_of_sight() -> None:
    """Gauss–Newton plus the curvature term gives the exact Hessian if the estimate exceeds the measured distance."""
    problem = every_factor(2, "none")
    for scalars in problem.scalars[:2]:
        name = scalars.kind
        first = {key: value[:1] for key, value in vars(scalars).items() if isinstance(value, np.ndarray)}
        ends = problem.initial[[int(scalars.i[0]), int(scalars.j[0])]]
        one = replace(scalars, **{**first, "i": np.array([0]), "j": np.array([1]), "height": np.zeros(1)})
        one = replace(one, at_i=np.zeros((1, 3)), at_j=np.zeros((1, 3)))
        distance = float(np.hypot(*(ends[0] - ends[1])[:2]))
        one = replace(one, value=np.array([distance - 1.0 if name == "range" else -70.0]))
        single_factor = replace(problem, initial=ends, scalars=(one,), priors=(), relative_poses=None)
        curvature_row = linearization.curvature(single_factor, one)(ends).jacobian[0, 0]
        across = np.array([-(ends[0] - ends[1])[1], (ends[0] - ends[1])[0]]) / distance
        along = np.array([*se2.rotation(-ends[0, 2]) @ across, 0, 0, 0, 0])
        part = linearization.measurements(single_factor, one)

        def cost(step: float, part: linearization.Linearizer = part, ends: Array = ends, along: Array = along) -> float:
            return 0.5 * float(part(retract(ends, step * along.reshape(2, 3))).residual[0, 0] ** 2)

        h = 1e-3
        second = (cost(h) - 2 * cost(0) + cost(-h)) / h**2
        assert (curvature_row @ along) ** 2 == pytest.approx(max(second, 0.0), abs=1e-5, rel=1e-4)


@settings(max_examples=30, deadline=None)
@given(st.integers(1, 70), st.integers(0, 2**32 - 1))
def test_equal_knot_increments_move_the_trajectory_rigidly(count: int, seed: int) -> None:
    rng = np.random.default_rng(seed)
    poses, weights = rng.normal(size=(count, 3)) * 10, knot_weights(np.arange(5, 5 + count))
    np.testing.assert_allclose(weights.sum(axis=1), 1.0)
    middle, small = np.array([*poses[:, :2].mean(axis=0), 0.0]), np.array([2e-6, -1e-6, 3e-6])
    increments = np.tile(small, weights.shape[1])
    moved = se2.compose(middle, se2.compose(se2.exp(small), se2.compose(se2.inverse(middle), poses)))
    expected = retract(poses, (interpolation(poses, weights) @ increments).reshape(-1, 3))
    np.testing.assert_allclose(moved, expected, atol=1e-9)


@settings(max_examples=30, deadline=None)
@given(st.integers(1, 60), st.integers(1, 5), st.integers(0, 2**32 - 1))
def test_single_precision_messages_stay_accurate_at_utm_coordinates(count: int, knots: int, seed: int) -> None:
    rng = np.random.default_rng(seed)
    root = rng.normal(size=(3 * knots, 3 * knots))
    poses = rng.normal(size=(count, 3)) * 20 + np.array([4e5, 5e6, 0.0])
    belief = Belief(
        3, 7, poses, {(0, 3): Quadratic(root @ root.T, root[0]), (1, 2, 3): Quadratic(np.eye(3), np.ones(3))}
    )
    message = encode(belief)
    decoded = decode(message)
    assert (decoded.robot, decoded.round, decoded.costs.keys()) == (3, 7, belief.costs.keys())
    np.testing.assert_allclose(decoded.poses, poses, atol=2e-5, rtol=0)
    for members, cost in belief.costs.items():
        np.testing.assert_allclose(decoded.costs[members].hessian, cost.hessian, rtol=1e-6, atol=1e-6)
        np.testing.assert_allclose(decoded.costs[members].gradient, cost.gradient, rtol=1e-6, atol=1e-6)
    numbers = 3 * count + 9 + 3 * knots * (3 * knots + 3) // 2
    assert 4 * numbers < len(message) < 4 * numbers + 60


@pytest.mark.parametrize("message", [b"", b"\xc0", encode(Belief(0, 0, np.zeros((1, 3)), {}))[:-3]])
def test_invalid_messages_are_refused(message: bytes) -> None:
    with pytest.raises(DgorlError, match="invalid belief propagation message"):
        decode(message)

"""Consensus, its assumptions, and the paper's primal–dual method on a window graph."""

import numpy as np
import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from dgorl.estimator.optimization.distributed.consensus import Averager, PushSum
from dgorl.estimator.optimization.distributed.mixing import AssumptionsMonitor, strongly_connected
from tests.support import convergence

Array = np.ndarray
Robots = list[Averager] | list[PushSum]


def metropolis_weights(receives: Array) -> Array:
    """Return the Metropolis–Hastings matrix A (n, n), with A_ij = 1/(1 + max(d_i, d_j)) on bidirectional links.

    ``receives`` (n, n) is true where robot i receives from robot j. The diagonal completes each row to 1, which makes A
    doubly stochastic. Since the degree d is at most n − 1, no diagonal entry or link weight is below 1/n.
    """
    received = np.asarray(receives, dtype=bool)
    links = received & received.T & ~np.eye(len(received), dtype=bool)
    degree = links.sum(axis=1)
    weights = links / (1.0 + np.maximum(degree[:, None], degree))
    return np.asarray(weights + np.diag(1.0 - weights.sum(axis=1)))


def deviation_bound(missing: float, robots: int, spread: float) -> float:
    """Return a bound on the error of push-sum while the weight ``missing`` is in transit or has left with a robot.

    ``spread`` is the largest initial value minus the smallest. The missing value is a mixture of the initial values, so
    it shifts the mean of the rest by at most missing · spread / (robots − missing).
    """
    return float("inf") if missing >= robots else missing * spread / (robots - missing)


@st.composite
def communication_graphs(draw: st.DrawFn) -> Array:
    """Draw a directed communication graph, which may have one-way links and isolated robots."""
    n = draw(st.integers(1, 9))
    return np.array(draw(st.lists(st.lists(st.booleans(), min_size=n, max_size=n), min_size=n, max_size=n)))


def ring(n: int) -> Array:
    return np.roll(np.eye(n, dtype=bool), 1, axis=1) | np.roll(np.eye(n, dtype=bool), -1, axis=1)


def working_links(links: Array, loss: float, rng: np.random.Generator, one_way: bool) -> Array:
    """Return the links (n, n) that work in one round. Unless ``one_way`` is set, both directions fail together."""
    up = rng.random(links.shape) >= loss
    return links & (up if one_way else np.triu(up) | np.triu(up).T)


def exchange(robots: Robots, receives: Array, round: int) -> None:
    """Run one round in which every robot sends, receives over its working links, and steps."""
    sent = [robot.send(round) for robot in robots]
    for i, robot in enumerate(robots):
        for j in np.flatnonzero(receives[i]):
            robot.receive(sent[j], round)  # type: ignore[arg-type]
    for robot in robots:
        if isinstance(robot, Averager):
            robot.step()


def averagers(values: Array) -> list[Averager]:
    return [Averager(f"r{k}", value) for k, value in enumerate(values)]


def weight_matrix(robots: list[Averager]) -> Array:
    """Return the consensus weights A(t) that the robots used in their last step."""
    return np.array([[robot.weights.get(peer.robot, 0.0) for peer in robots] for robot in robots])


@settings(max_examples=50, deadline=None)
@given(communication_graphs())
def test_weights_are_doubly_stochastic_for_any_communication_graph(receives: Array) -> None:
    weights, n = metropolis_weights(receives), len(receives)
    np.testing.assert_allclose(weights.sum(axis=0), 1.0, atol=1e-12)
    np.testing.assert_allclose(weights.sum(axis=1), 1.0, atol=1e-12)
    links = receives & receives.T & ~np.eye(n, dtype=bool)
    assert (weights[links] >= 1 / n - 1e-12).all()
    assert (np.diag(weights) >= 1 / n - 1e-12).all()
    assert not weights[~links & ~np.eye(n, dtype=bool)].any()


@settings(max_examples=30, deadline=None)
@given(communication_graphs())
def test_robots_compute_the_metropolis_weights_locally(receives: Array) -> None:
    links = receives & receives.T
    np.fill_diagonal(links, False)
    values = np.random.default_rng(0).normal(size=(len(links), 2))
    robots = averagers(values)
    for round in range(2):  # The first round discovers the neighbors.
        exchange(robots, links, round)
    weights = metropolis_weights(links)
    np.testing.assert_allclose(weight_matrix(robots), weights, atol=1e-15)
    np.testing.assert_allclose([robot.value for robot in robots], weights @ values, atol=1e-14)


@pytest.mark.long
@settings(max_examples=10, deadline=None)
@given(st.integers(2, 6), st.floats(0.0, 0.5), st.integers(0, 2**32 - 1))
def test_the_average_is_found_while_links_drop_in_both_directions(n: int, loss: float, seed: int) -> None:
    rng = np.random.default_rng(seed)
    values = rng.normal(size=(n, 3)) * 100
    robots, monitor = averagers(values), AssumptionsMonitor(n, block=60)
    for round in range(480):
        exchange(robots, working_links(ring(n), loss, rng, one_way=False), round)
        monitor.observe(weight_matrix(robots))
    np.testing.assert_allclose([robot.value for robot in robots], np.tile(values.mean(axis=0), (n, 1)), atol=1e-6)
    assert monitor.report().broken == ()
    assert monitor.report().blocks == 8


def test_only_the_union_of_links_over_t_rounds_has_to_be_connected() -> None:
    """One link is active per round. No single round is connected, but the union of the four links is."""
    values = np.arange(5.0)
    robots, four, two = averagers(values), AssumptionsMonitor(5, block=8), AssumptionsMonitor(5, block=2)
    for round in range(1600):
        links = np.zeros((5, 5), dtype=bool)
        a = (round // 2) % 4  # Each link is active twice, because the first round discovers the neighbors.
        links[a, a + 1] = links[a + 1, a] = True
        exchange(robots, links, round)
        for monitor in (four, two):
            monitor.observe(weight_matrix(robots))
    np.testing.assert_allclose([robot.value for robot in robots], 2.0, atol=1e-9)
    assert four.report().broken == ()
    assert [reason[0] for reason in two.report().broken] == ["3"]
    assert two.report().connected == 0


def test_strong_connectivity_requires_a_return_path() -> None:
    path = np.eye(3, k=1, dtype=bool)
    assert not strongly_connected(path)
    path[2, 0] = True
    assert strongly_connected(path)


@pytest.mark.slow
@pytest.mark.parametrize("seed", range(5))
def test_one_way_loss_biases_plain_averaging_but_not_push_sum(seed: int) -> None:
    rng = np.random.default_rng(seed)
    values = rng.normal(size=(5, 2))
    plain, monitor = averagers(values), AssumptionsMonitor(5, block=60)
    pushing = [PushSum(f"r{k}", value) for k, value in enumerate(values)]
    for round in range(600):
        receives = working_links(ring(5), 0.3, rng, one_way=True)
        exchange(plain, receives, round)
        exchange(pushing, receives, round)
        monitor.observe(weight_matrix(plain))
    mean = values.mean(axis=0)
    ends = np.array([robot.value for robot in plain])
    np.testing.assert_allclose(ends, np.tile(ends[0], (5, 1)), atol=1e-9)  # they agree ...
    assert np.abs(ends[0] - mean).max() > 1e-2  # ... but not on the mean
    assert [reason[0] for reason in monitor.report().broken] == ["1"]
    np.testing.assert_allclose([robot.ratio for robot in pushing], np.tile(mean, (5, 1)), atol=1e-9)


def test_push_sum_conserves_weight_including_weight_in_transit() -> None:
    rng = np.random.default_rng(3)
    robots = [PushSum(f"r{k}", [float(k)]) for k in range(4)]
    for round in range(50):
        exchange(robots, working_links(ring(4), 0.4, rng, one_way=True), round)
        in_transit = 4 - sum(robot.weight for robot in robots)
        assert -1e-12 <= in_transit <= sum(a._in_transit(b.robot) for a in robots for b in robots) + 1e-12
    for round in range(50, 53):  # Without loss, the weight in transit arrives and is acknowledged a round later.
        exchange(robots, ring(4), round)
    assert sum(robot.weight for robot in robots) == pytest.approx(4)


def test_a_robot_that_leaves_causes_a_deviation_within_the_reported_bound() -> None:
    """The weight that the fourth robot held or was sent is lost, so the other three miss the true average."""
    values = np.array([0.0, 1.0, 2.0, 30.0])
    robots = [PushSum(f"r{k}", [value]) for k, value in enumerate(values)]
    rng = np.random.default_rng(0)
    complete = ~np.eye(4, dtype=bool)
    for round in range(4):
        exchange(robots, working_links(complete, 0.3, rng, one_way=True), round)
    remaining = robots[:3]
    for round in range(4, 400):
        exchange(remaining, ~np.eye(3, dtype=bool), round)
    ends = np.array([robot.ratio[0] for robot in remaining])
    np.testing.assert_allclose(ends, ends[0], atol=1e-9)
    missing = 4 - sum(robot.weight for robot in remaining)
    assert missing > 0.1
    bound = deviation_bound(missing, 4, float(np.ptp(values)))
    assert 1e-3 < abs(ends[0] - values.mean()) <= bound < np.ptp(values)
    remaining_weight = sum(robot.weight for robot in remaining)
    for round in range(400, 450):  # No more weight is sent to the missing robot.
        exchange(remaining, ~np.eye(3, dtype=bool), round)
    assert sum(robot.weight for robot in remaining) == pytest.approx(remaining_weight)


def test_late_duplicate_and_reordered_messages_do_no_harm() -> None:
    a, b = PushSum("a", [1.0]), PushSum("b", [3.0])
    sums = []
    for round in range(40):
        for sender, receiver in ((a, b), (b, a)):
            message = sender.send(round)
            sums.append((receiver, message))
            for _ in range(2):
                receiver.receive(message, round)
        receiver, old = sums[round // 2]
        receiver.receive(old, round)
    assert a.ratio == pytest.approx(2.0)
    assert a.weight + b.weight == pytest.approx(2.0)
    late, other = Averager("a", [1.0]), Averager("b", [3.0])
    share = other.send(0)
    late.send(1)
    late.receive(share, 1)
    late.step()
    assert late.value == pytest.approx(1.0)
    assert late.send(2).heard == frozenset()


def test_local_costs_sum_to_the_graph_cost_and_use_only_local_factors() -> None:
    problem = convergence.agreement(3, 0)
    zero = np.zeros_like(problem.start)
    assert sum(cost.value(zero) for cost in problem.costs) == pytest.approx(problem.optimum)
    owner = np.repeat(np.arange(3), 3 * convergence.KEYFRAMES)
    for robot, cost in enumerate(problem.costs):
        others = owner != robot
        # A robot's cost has no factor that connects the other two robots.
        between = cost.hessian[np.ix_(owner == (robot + 1) % 3, owner == (robot + 2) % 3)]
        assert not between.any()
        assert np.linalg.eigvalsh(cost.hessian).min() > -1e-9
        own = np.linalg.eigvalsh(cost.hessian[np.ix_(~others, ~others)])
        np.testing.assert_allclose(own, 3.0)  # preconditioned


def test_the_cores_constrained_optimum_satisfies_the_kkt_conditions() -> None:
    """At z = 0, the active constraints alone balance the gradient of the costs."""
    problem = convergence.agreement(3, 0)
    zero = np.zeros_like(problem.start)
    excess, slopes = problem.costs[0].constraints(zero), problem.costs[0].constraint_jacobian(zero)
    active = excess > -1e-6
    assert 0 < active.sum() < len(active)
    force = sum(cost.gradient(zero) for cost in problem.costs)
    multipliers, *_ = np.linalg.lstsq(slopes[active].T, -force, rcond=None)
    assert (multipliers > 1e-3).all()
    np.testing.assert_allclose(slopes[active].T @ multipliers, -force, atol=1e-6)
    assert excess.max() < 1e-6


def test_slopes_and_gradients_match_differences_and_projection_keeps_bounds() -> None:
    problem = convergence.agreement(3, 1)
    cost, rng, step = problem.costs[1], np.random.default_rng(0), 1e-6
    z = problem.start + rng.normal(size=len(problem.start))
    for k in rng.choice(len(z), 12, replace=False):
        along = step * np.eye(len(z))[k]
        assert cost.gradient(z)[k] == pytest.approx((cost.value(z + along) - cost.value(z - along)) / 2e-6, abs=1e-4)
        np.testing.assert_allclose(
            cost.constraint_jacobian(z)[:, k],
            (cost.constraints(z + along) - cost.constraints(z - along)) / 2e-6,
            atol=1e-6,
        )
    far = 20 * z
    assert cost.constraints(far).max() > 1
    kept = cost.project(far)
    assert cost.constraints(kept).max() < 1e-9
    np.testing.assert_allclose(cost.project(kept), kept, atol=1e-9)


@pytest.mark.long
def test_primal_dual_reaches_the_cores_constrained_optimum_as_fast_as_stated() -> None:
    """The cost gap and the violation shrink like K^−¼ or faster, with 30 % of the links down in every round."""
    problem, rounds = convergence.agreement(3, 0), (100, 400, 1600)
    result = []
    for planned in rounds:
        team = convergence.primal_dual(problem, planned, np.random.default_rng(planned))
        result.append(convergence.errors(problem, team))
        for cost, robot in zip(problem.costs, team, strict=True):
            assert cost.constraints(robot.output).max() < 1e-9
            assert (robot.multipliers >= 0).all()
    gaps, violations = zip(*result, strict=True)
    assert convergence.slope(rounds, gaps) <= -0.25
    assert convergence.slope(rounds, violations) <= -0.25
    assert gaps[-1] < 0.25
    assert violations[-1] < 0.15
    # Without the multipliers, the mean would stay at the unconstrained optimum.
    assert violations[-1] < 0.5 * problem.costs[0].constraints(unconstrained_optimum(problem)).max()


def unconstrained_optimum(problem: object) -> Array:
    costs = problem.costs  # type: ignore[attr-defined]
    return np.linalg.solve(sum(c.hessian for c in costs), -sum(c.gradient_at_0 for c in costs))

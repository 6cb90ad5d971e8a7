"""The corrections to the paper on hardness, candidate graphs and the convergence of damped steps."""

from itertools import combinations, pairwise

import numpy as np
import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from dgorl import _core, se2
from dgorl.estimator.expansion.candidates.best_graphs import BestGraphs
from tests.support.brute_force import brute_force

Edges = frozenset[tuple[int, int]]


@st.composite
def graphs(draw: st.DrawFn) -> tuple[int, Edges]:
    n = draw(st.integers(1, 8))
    pairs = list(combinations(range(n), 2))
    return n, frozenset(pair for pair in pairs if draw(st.booleans()))


def largest_independent_set(n: int, edges: Edges) -> int:
    sets = (chosen for size in range(n, -1, -1) for chosen in combinations(range(n), size))
    return next(len(chosen) for chosen in sets if not edges & set(combinations(chosen, 2)))


@settings(max_examples=50, deadline=None)
@given(graphs())
def test_the_best_candidate_graph_is_as_hard_as_a_largest_independent_set(graph: tuple[int, Edges]) -> None:
    """Each robot has a candidate that scores, and two adjacent robots cannot both use it."""
    n, edges = graph
    unary = [np.array([0.0, 1.0])] * n
    tables = {edge: np.array([[0.0, 0.0], [0.0, -float(n + 1)]]) for edge in edges}
    score, chosen = next(iter(BestGraphs(unary, tables)))
    assert score == largest_independent_set(n, edges)
    assert not edges & set(combinations(np.flatnonzero(chosen).tolist(), 2))


@pytest.mark.parametrize(("n", "k"), [(2, 5), (3, 4), (5, 3)])
def test_there_are_k_to_the_n_minus_1_candidate_graphs(n: int, k: int) -> None:
    """One robot is the reference, so it has no candidates; the paper counts n^k."""
    graphs = brute_force([np.zeros(k)] * (n - 1), {})
    assert len({chosen for _, chosen in graphs}) == len(graphs) == k ** (n - 1)


def two_robots(seed: int, straight: bool) -> tuple[_core.Graph, np.ndarray, np.ndarray]:
    """Return a graph with exact ranges, the true poses, and the poses with robot B reflected across A's path."""
    rng, steps = np.random.default_rng(seed), 8
    turns = np.zeros((2, steps)) if straight else rng.uniform(-0.8, 0.8, (2, steps))
    starts = np.array([[0.0, 0.0, 0.0], [2.0, 6.0, rng.uniform(-2.5, -0.5)]])
    paths = []
    for start, turn_steps in zip(starts, turns, strict=True):
        deltas = np.column_stack([np.full(steps, 1.0), np.zeros(steps), turn_steps])
        paths.append(_core.chain(start, deltas))
    truth = np.concatenate(paths)
    mirrored = np.where(np.arange(len(truth))[:, None] > steps, truth * [1.0, -1.0, -1.0], truth)
    fixed = np.zeros(len(truth), dtype=bool)
    fixed[0] = True
    graph = _core.Graph(np.tile(np.arange(steps + 1), 2), fixed)
    i = np.concatenate([np.arange(steps), steps + 1 + np.arange(steps)])
    information = np.tile(np.diag([100.0, 100.0, 400.0]), (len(i), 1, 1))
    graph.add_odometry(i, i + 1, se2.between(truth[i], truth[i + 1]), information)
    a, b = np.arange(steps + 1), steps + 1 + np.arange(steps + 1)
    zero_offsets, sigma = np.zeros((steps + 1, 2)), np.full(steps + 1, 0.1)
    ranges = np.hypot(*(truth[a, :2] - truth[b, :2]).T)
    graph.add_ranges(a, b, zero_offsets, zero_offsets, np.zeros(steps + 1), ranges, sigma)
    return graph, truth, mirrored


@pytest.mark.parametrize("seed", range(5))
def test_damped_steps_never_increase_the_cost_and_converge_to_a_stationary_point(seed: int) -> None:
    graph, truth, _ = two_robots(seed, straight=False)
    far = truth + np.random.default_rng(seed).normal(0.0, [1.5, 1.5, 0.5], truth.shape)
    far[0] = truth[0]
    costs = [graph.optimize(far[None], max_iterations=k).cost[0] for k in range(60)]
    assert costs[0] == pytest.approx(graph.cost(far))
    assert all(after <= before + 1e-9 * costs[0] for before, after in pairwise(costs))
    end = graph.optimize(far[None], max_iterations=500)
    _, gradient = graph.hessian(end.poses[0])
    assert end.reason[0] in ("converged", "stalled")
    assert np.abs(gradient).max() < 1e-5


@pytest.mark.parametrize("seed", range(5))
def test_the_optimum_depends_on_the_initial_guess(seed: int) -> None:
    """For straight motion the reflected solution is also an optimum, and the solver stays there."""
    graph, truth, mirrored = two_robots(seed, straight=True)
    perturbation = np.random.default_rng(seed).normal(0.0, [0.3, 0.3, 0.05], truth.shape)
    perturbation[0] = 0.0
    result = graph.optimize(np.stack([truth + perturbation, mirrored + perturbation]))
    np.testing.assert_allclose(result.cost, 0.0, atol=1e-9)
    left, right = result.poses[:, truth[:, 1].argmax(), 1]
    assert left > 5 > -5 > right
    curved, _, mirrored = two_robots(seed, straight=False)
    assert curved.cost(mirrored) > 1.0

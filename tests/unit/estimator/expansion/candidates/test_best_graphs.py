"""Candidate graphs are enumerated best first, in the same order as by brute force."""

from itertools import combinations, islice
from itertools import pairwise as successive

import numpy as np
import pytest

from dgorl.estimator.expansion.candidates.best_graphs import BestGraphs
from dgorl.estimator.expansion.tuning import SEARCH
from tests.support.brute_force import brute_force


def draw(rng: np.random.Generator, shape: tuple[int, ...], trial: int) -> np.ndarray:
    """Return scores of varying magnitude, with ties in every second trial and -inf in every third."""
    integers = rng.integers(-3, 3, shape).astype(float)
    table = integers if trial % 2 else rng.normal(size=shape) * 10.0 ** rng.integers(-2, 4)
    if trial % 3 == 0:
        table[rng.random(shape) < 0.15] = -np.inf
    return table


def tables(seed: int):
    """Return random scores of up to six robots' candidate poses: unary by robot, and pairwise by pair of robots."""
    rng = np.random.default_rng(seed)
    n = rng.integers(1, 7)
    sizes = rng.integers(1, 5, n)
    unary = [draw(rng, (k,), seed) for k in sizes]
    pairs = [(i, j) for i in range(n) for j in range(i + 1, n) if rng.random() < 0.8]
    return unary, {(i, j): draw(rng, (sizes[i], sizes[j]), seed) for i, j in pairs}


def geometry(rng: np.random.Generator, n: int = 12, k: int = 5, sigma: float = 0.5, density: float = 1.0):
    """Return unary and pairwise scores of ``k`` candidate poses for each of ``n`` robots, derived from ranges.

    A robot's candidates lie on a ring around the origin. One is near its true position, and one is near the mirror
    image.
    """
    truth = rng.uniform(-30, 30, (n, 2))
    candidates = []
    for p in truth:
        distance = np.hypot(*p) + sigma * rng.normal()
        bearing = rng.uniform(-np.pi, np.pi, k)
        bearing[0] = np.arctan2(p[1], p[0]) + rng.normal() / distance
        bearing[1] = -bearing[0]
        ring = distance * np.column_stack([np.cos(bearing), np.sin(bearing)])
        candidates.append(rng.permutation(ring + 0.5 * rng.normal(size=(k, 2))))
    pairs = {}
    variance = sigma**2 + 2 * 0.5**2
    for i in range(n):
        for j in range(i + 1, n):
            if rng.random() < density:
                measured = np.hypot(*(truth[i] - truth[j])) + sigma * rng.normal()
                distances = np.linalg.norm(candidates[i][:, None] - candidates[j][None], axis=2)
                pairs[i, j] = -0.5 * (distances - measured) ** 2 / variance - 0.5 * np.log(2 * np.pi * variance)
    return [rng.normal(size=k) for _ in range(n)], pairs


@pytest.mark.long
def test_the_order_matches_brute_force():
    for seed in range(1000):
        unary, pairwise = tables(seed)
        assert list(BestGraphs(unary, pairwise)) == brute_force(unary, pairwise), seed


def test_scores_are_the_sums_of_the_tables():
    for seed in range(0, 200, 7):
        unary, pairwise = tables(seed)
        for score, chosen in islice(BestGraphs(unary, pairwise), 20):
            terms = [u[a] for u, a in zip(unary, chosen, strict=True)]
            terms += [theta[chosen[i], chosen[j]] for (i, j), theta in pairwise.items()]
            assert score == pytest.approx(sum(terms), rel=1e-12, abs=1e-9)


@pytest.mark.parametrize("density", [1.0, 0.4])
def test_few_partial_graphs_are_expanded(density):
    expanded = []
    for seed in range(25):
        graphs = BestGraphs(*geometry(np.random.default_rng(seed), density=density))
        result = list(islice(graphs, 10))
        assert all(a[0] >= b[0] for a, b in successive(result))
        assert len({chosen for _, chosen in result}) == 10
        expanded.append(graphs.expanded)
    assert np.median(expanded) <= 1000


def reference_beam(unary, pairwise, width):
    """Return the result of a plain beam search, which keeps the partial graphs with the highest bounds."""

    def bound(chosen):
        """The bound is the score so far plus the best possible contribution of each remaining robot."""
        total = sum(unary[i][a] for i, a in enumerate(chosen))
        total += sum(t[chosen[i], chosen[j]] for (i, j), t in pairwise.items() if j < len(chosen))
        for j in range(len(chosen), len(unary)):
            best_scores = unary[j].copy()
            for (a, b), t in pairwise.items():
                if b == j and a < len(chosen):
                    best_scores = best_scores + t[chosen[a]]
                elif a == j:
                    best_scores = best_scores + t.max(axis=1)
            total += best_scores.max()
        return -total, chosen

    graphs = [()]
    for u in unary:
        best = sorted(b for b in map(bound, graphs) if b[0] < np.inf)[:width]
        graphs = [(*chosen, a) for _, chosen in best for a in range(len(u))]
    return sorted(b for b in map(bound, graphs) if b[0] < np.inf)


def integer_tables(seed: int):
    """Return integer tables, whose sums are exact in any order, with many ties and some -inf entries."""
    rng = np.random.default_rng(seed)
    sizes = rng.integers(1, 5, rng.integers(1, 7))
    unary = [rng.integers(-9, 9, k).astype(float) for k in sizes]
    pairs = {}
    for i, j in [pair for pair in combinations(range(len(sizes)), 2) if rng.random() < 0.8]:
        pairs[i, j] = rng.integers(-9, 9, (sizes[i], sizes[j])).astype(float)
        pairs[i, j][rng.random(pairs[i, j].shape) < 0.1] = -np.inf
    return unary, pairs


@pytest.mark.slow
@pytest.mark.parametrize(("limit", "width"), [(0, 1), (1, 2), (7, 3), (40, 1), (40, 20)])
def test_beyond_the_expansion_limit_results_stay_sorted_distinct_and_correctly_scored(limit, width):
    reached = 0
    for seed in range(300):
        unary, pairwise = tables(seed)
        all_graphs = brute_force(unary, pairwise)
        graphs = BestGraphs(unary, pairwise, limit, width)
        exact = []
        for graph in graphs:
            if graphs.expanded > limit:  # The beam search has taken over.
                reached += 1
                rest = [graph, *graphs]
                break
            exact.append(graph)
        else:
            rest = []
        assert exact == all_graphs[: len(exact)], seed
        scores = {chosen: score for score, chosen in all_graphs}
        assert all(scores[chosen] == score for score, chosen in rest), seed
        assert rest == sorted(rest, key=lambda graph: (-graph[0], graph[1])), seed
        assert len({chosen for _, chosen in exact + rest}) == len(exact) + len(rest), seed
        assert graphs.expanded <= limit + width * len(unary), seed
    assert reached > 30


@pytest.mark.parametrize("width", [1, 3, 25])
def test_beyond_the_expansion_limit_the_search_is_a_beam_search(width):
    for seed in range(100):
        unary, pairwise = integer_tables(seed)
        result = [(-score, chosen) for score, chosen in BestGraphs(unary, pairwise, 0, width)]
        assert result == reference_beam(unary, pairwise, width), seed


def test_a_beam_that_drops_nothing_is_exact():
    for seed in range(100):
        unary, pairwise = tables(seed)
        assert list(BestGraphs(unary, pairwise, seed % 9, 10**6)) == brute_force(unary, pairwise), seed


@pytest.mark.slow
def test_a_large_team_with_nearly_tied_scores_respects_the_expansion_limit():
    """NLOS ranges loosen the A* bound. Without a limit, 20 robots need half a million expansions."""
    rng = np.random.default_rng(4)
    for n in (30, 45):
        unary, pairwise = geometry(rng, n=n, density=0.3)
        pairwise = {pair: np.maximum(t, -2.0) for pair, t in pairwise.items()}
        graphs = BestGraphs(unary, pairwise)
        result = list(islice(graphs, 20))
        assert SEARCH.max_expansions < graphs.expanded <= SEARCH.max_expansions + SEARCH.fallback_beam_width * n
        assert len({chosen for _, chosen in result}) == 20
        assert all(a[0] >= b[0] for a, b in successive(result))
        assert all(len(chosen) == n for _, chosen in result)


def test_ties_are_yielded_lazily_in_candidate_order():
    graphs = BestGraphs([np.zeros(5)] * 12, {})
    assert [chosen[-2:] for _, chosen in islice(graphs, 6)] == [(0, 0), (0, 1), (0, 2), (0, 3), (0, 4), (1, 0)]
    assert graphs.expanded < 20


def test_a_team_of_one_and_an_impossible_team():
    assert list(BestGraphs([], {})) == [(0.0, ())]
    assert list(BestGraphs([np.array([-np.inf, -np.inf])], {})) == []
    assert list(BestGraphs([np.zeros(2)] * 2, {(0, 1): np.full((2, 2), -np.inf)})) == []


def test_inputs_are_not_modified():
    unary, pairwise = tables(3)
    before = [u.copy() for u in unary], {key: theta.copy() for key, theta in pairwise.items()}
    list(BestGraphs(unary, pairwise))
    assert all(np.array_equal(a, b) for a, b in zip(unary, before[0], strict=True))
    assert all(np.array_equal(pairwise[key], before[1][key]) for key in pairwise)


@pytest.mark.parametrize(
    ("unary", "pairwise", "message"),
    [
        ([np.zeros(0)], {}, r"unary\[0\]"),
        ([np.array([0.0, np.nan])], {}, r"unary\[0\]"),
        ([np.zeros(2)] * 2, {(1, 0): np.zeros((2, 2))}, r"pairwise\[1, 0\]: needs members"),
        ([np.zeros(2), np.zeros(3)], {(0, 1): np.zeros((3, 2))}, r"pairwise\[0, 1\]: .* shape \(2, 3\)"),
        ([np.zeros(2)] * 2, {(0, 1): np.full((2, 2), np.inf)}, r"pairwise\[0, 1\]"),
    ],
)
def test_invalid_tables_are_refused(unary, pairwise, message):
    with pytest.raises(ValueError, match=message):
        BestGraphs(unary, pairwise)

"""The structural observability test."""

from itertools import combinations, product

import numpy as np
import pytest
from hypothesis import given
from hypothesis import strategies as st

from dgorl.research.theory.geometry import Bars, edge_ranks, geometry
from dgorl.research.theory.structure import Structure, spanning_trees, structure
from tests.unit.theory.test_geometry import (
    TIME,
    all_pair_constraints,
    line,
    random_path,
    random_position,
    stationary,
    unit,
)


def by_partitions(nodes: int, edges: list[tuple[int, int]], count: int) -> bool:
    """Apply the Nash-Williams theorem: each partition into p parts must be crossed by count * (p - 1) edges."""
    return all(
        sum(part_of[a] != part_of[b] for a, b in edges) >= count * (len(set(part_of)) - 1)
        for part_of in product(range(nodes), repeat=nodes)
    )


@given(st.integers(2, 5), st.data())
def test_spanning_trees_against_all_partitions(nodes: int, data: st.DataObject) -> None:
    all_edges = list(combinations(range(nodes), 2))
    edges = data.draw(st.lists(st.sampled_from(all_edges), max_size=3 * (nodes - 1) + 4))
    count = data.draw(st.integers(1, 3))
    assert spanning_trees(nodes, edges, count) == by_partitions(nodes, edges, count)


def test_edge_exchanges_find_spanning_trees_that_a_greedy_search_misses() -> None:
    missed = 0
    for seed in range(60):
        rng = np.random.default_rng(seed)
        count, nodes = 3, 6
        trees = []
        for _ in range(count):  # Build a random graph from three edge-disjoint spanning trees.
            order = rng.permutation(nodes)
            trees += [(int(order[k]), int(order[rng.integers(k)])) for k in range(1, nodes)]
        edges = [trees[k] for k in rng.permutation(len(trees))]
        assert spanning_trees(nodes, edges, count)
        assert not spanning_trees(nodes, edges[1:], count)
        greedy = [set() for _ in range(count)]  # type: ignore[var-annotated]
        for k, edge in enumerate(edges):
            for forest in greedy:
                if len({*forest, k}) == rank_of_edges(nodes, [*(edges[q] for q in forest), edge]):
                    forest.add(k)
                    break
        missed += sum(map(len, greedy)) < count * (nodes - 1)
    assert missed > 10  # The greedy search often failed, so edge exchanges were needed.


def rank_of_edges(nodes: int, edges: list[tuple[int, int]]) -> int:
    incidence = np.zeros((len(edges), nodes))
    for k, (a, b) in enumerate(edges):
        incidence[k, a], incidence[k, b] = -1, 1
    return int(np.linalg.matrix_rank(incidence))


def test_structure_of_small_teams() -> None:
    assert structure(1, {}) == Structure(True, True)
    assert structure(3, {(0, 1): 3, (1, 2): 3}) == Structure(True, True)
    assert structure(3, {(0, 1): 3, (1, 2): 2}) == Structure(False, False)
    # There are six constraints, two for each spanning tree.
    assert structure(3, {(0, 1): 2, (1, 2): 2, (0, 2): 2}) == Structure(False, True)
    assert structure(3, {(0, 1): 2, (1, 2): 2, (0, 2): 1}) == Structure(False, False)
    assert structure(4, {(0, 1): 3, (1, 2): 3, (0, 2): 3}) == Structure(False, False)  # the fourth is not linked


def test_a_complete_graph_of_twelve_is_generically_rigid() -> None:
    complete = dict.fromkeys(combinations(range(12), 2), 1)
    assert structure(12, complete) == Structure(False, True)


@pytest.mark.parametrize(("moving", "observable"), [("parallel", False), ("translated", False), ("random", True)])
def test_formations_of_three(moving: str, observable: bool) -> None:
    """Edges of rank 2 pass the structural test, but the geometric test finds a common drift."""
    for seed in range(100):
        rng = np.random.default_rng(seed)
        path = {"parallel": 0.5 * TIME * unit(rng), "translated": random_path(rng)}.get(moving)
        paths = np.array([random_path(rng) if path is None else random_position(rng) + path for _ in range(3)])
        b = all_pair_constraints(paths)
        ranks = edge_ranks(b)
        assert set(ranks.values()) == {3 if observable else 2}
        assert structure(3, ranks) == Structure(observable, True)
        assert geometry(b).observable == observable
    two = {edge: ranks[edge] for edge in ((0, 1), (1, 2))}
    # A chain of two edges of rank 2 already fails the structural test.
    assert structure(3, two) == Structure(observable, observable)


def test_failing_the_structural_test_implies_failing_the_geometric_test() -> None:
    """This holds for any geometry."""
    failed = 0
    for seed in range(60):
        rng = np.random.default_rng(seed)
        paths = np.array([(random_path, stationary, line)[rng.integers(3)](rng) for _ in range(4)])
        complete_graph = all_pair_constraints(paths)
        pick = {pair for pair in combinations(range(4), 2) if rng.uniform() < 0.6}
        on = np.array([pair in pick for pair in zip(complete_graph.i.tolist(), complete_graph.j.tolist(), strict=True)])
        b = Bars(
            complete_graph.i[on],
            complete_graph.j[on],
            complete_graph.a[on],
            complete_graph.b[on],
            complete_graph.weight[on],
            complete_graph.origin,
            complete_graph.height[on],
        )
        structural, is_observable = structure(4, edge_ranks(b)), geometry(b).observable
        failed += not structural.generic
        assert structural.generic or not is_observable
        assert is_observable or not structural.rigid
    assert 10 < failed < 50

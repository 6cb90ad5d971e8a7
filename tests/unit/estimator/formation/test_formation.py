"""The output of stage 1: the links, the links that pass the motion constraint, and the rank of Algorithm 2."""

import numpy as np
import pytest

from dgorl import Configuration, Odometry, Range, Team
from dgorl.estimator.formation.formation import DEGREES_OF_FREEDOM
from tests.support.spectral import EXACT, spectral_matrix


def form_graph(speeds: dict[str, float], pairs: list[tuple[str, str]]):
    """Return the result of graph formation after 11 s, with ranges at 2 Hz between the given pairs."""
    team = Team(Configuration())
    for k in range(22):
        for robot, v in speeds.items():
            team.add(Odometry(robot, k / 2, (k + 1) / 2, v, 0.1 if v else 0.0))
        for n, (a, b) in enumerate(pairs):
            team.add(Range(a, b, (k + 1) / 2, 3.0 + n + 0.01 * k, 0.1))
    return team.view("r1", team.update(11.0), 11.0).formation


def test_contacts_are_edges_with_their_median_range() -> None:
    result = form_graph({"r1": 0.5, "r2": 0.5, "r3": 0.5, "r4": 0.5}, [("r2", "r1"), ("r2", "r3")])
    assert result.stamp == 10.0
    assert result.robots == ("r1", "r2", "r3", "r4")
    assert [(edge.a, edge.b, edge.kept) for edge in result.edges] == [("r1", "r2", True), ("r2", "r3", True)]
    assert [edge.weight for edge in result.edges] == pytest.approx([3.1, 4.1], abs=0.1)
    assert (result.components, result.rank, result.needed_rank, result.observable) == (2, 6, 9, False)


def test_an_edge_is_kept_if_either_robot_moves() -> None:
    pairs = [("r1", "r2"), ("r2", "r3"), ("r1", "r3")]
    one_moving = form_graph({"r1": 0.0, "r2": 0.0, "r3": 0.5}, pairs)
    assert [edge.kept for edge in one_moving.edges] == [False, True, True]
    assert one_moving.observable
    assert not form_graph({"r1": 0.0, "r2": 0.0, "r3": 0.0}, pairs).observable


@pytest.mark.long
@pytest.mark.parametrize("edges", [[(0, 1), (1, 2)], [(0, 1), (2, 3)], [(0, 1), (1, 2), (2, 0), (3, 4)]])
def test_the_rank_matches_the_spectral_matrix(edges: list[tuple[int, int]]) -> None:
    """Algorithm 2 needs rank C(G_E). If all robots move, it follows from the connected components alone."""
    rng = np.random.default_rng(len(edges))
    size = max(max(edge) for edge in edges) + 1
    matrix = spectral_matrix(np.array(edges), rng.uniform(-9, 9, (size, 2)), rng.uniform(0.3, 1, (size, 2)))
    names = [f"r{k + 1}" for k in range(size)]
    result = form_graph(dict.fromkeys(names, 0.5), [(names[i], names[j]) for i, j in edges])
    assert result.rank == np.linalg.matrix_rank(matrix, EXACT * np.linalg.norm(matrix))
    assert result.needed_rank == DEGREES_OF_FREEDOM * (size - 1)

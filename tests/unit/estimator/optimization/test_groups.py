"""Groups of robots without shared measurements are factorized separately, with the same results."""

from collections.abc import Callable
from dataclasses import replace
from itertools import pairwise

import numpy as np
import pytest

from dgorl import _core
from dgorl.estimator.optimization import native
from dgorl.research.comparison.solvers.graphs import Shape, SolverGraph, team_graphs
from dgorl.se2 import Array


@pytest.fixture(scope="module", params=[0, 2])
def graph(request: pytest.FixtureRequest) -> SolverGraph:
    """Ten robots in three groups with interleaved names. The parameter is the number treated as beacons."""
    ((_, result),) = team_graphs(1, 3, "range", Shape(10, 12, reach=100.0, clusters=3))
    shared_pose = np.full(len(result.problem.slots), -1)
    for first, last in pairwise(result.newest[: request.param + 1] + 1):
        shared_pose[first:last] = first
    return replace(result, problem=replace(result.problem, first_beacon_pose=shared_pose))


def queries(graph: SolverGraph) -> dict[str, Callable[[], Array]]:
    problem, newest = graph.problem, graph.newest
    poses = problem.initial
    ends, jacobians = np.column_stack([newest, newest - 1]), np.random.default_rng(0).normal(size=(len(newest), 6))
    return {
        "optimum": lambda: native.solve(problem, newest, 1e-9, 3).poses,
        "covariance": lambda: native.covariance(problem, poses, newest),
        "pairs": lambda: native.graph(problem).pair_covariances(poses, newest, newest - 1),
        "pairs of two": lambda: native.graph(problem).pair_covariances(poses, newest, np.roll(newest, 1)),
        "sums": lambda: native.graph(problem).sum_variances(poses, ends, jacobians, newest % 2, 2),
        "determinant": lambda: np.array(native.log_determinant(problem, poses)),
        "prior": lambda: native.graph(problem).marginalize(poses, 6)[1],
    }


def test_splitting_into_groups_does_not_change_the_results(graph: SolverGraph, monkeypatch: pytest.MonkeyPatch) -> None:
    computations = queries(graph)
    separate = {name: compute() for name, compute in computations.items()}
    assert len(np.unique(native.linked(graph.problem))) == len(graph.problem.slots)
    monkeypatch.setattr(native, "linked", lambda problem: None)
    native.graph.cache_clear()
    for name, compute in computations.items():
        together = compute()
        scale = np.abs(together).max()
        np.testing.assert_allclose(separate[name], together, atol=1e-9 * scale, err_msg=name)


def test_a_factor_between_poses_that_are_not_linked_is_refused() -> None:
    graph = _core.Graph([0, 0, 0, 0], [False] * 4, None, [0, 1, 2, 3])
    zero_offsets, one = np.zeros((1, 2)), np.ones(1)
    graph.add_ranges([2], [3], zero_offsets, zero_offsets, np.zeros(1), one, one, _core.NONE, 1.0)
    with pytest.raises(ValueError, match="does not connect 1 and 2"):
        graph.add_ranges([1], [2], zero_offsets, zero_offsets, np.zeros(1), one, one, _core.NONE, 1.0)
    with pytest.raises(ValueError, match=r"linked: must be pose indices \(row 1\)"):
        _core.Graph([0, 0], [False] * 2, None, [0, 1, 1, 2])

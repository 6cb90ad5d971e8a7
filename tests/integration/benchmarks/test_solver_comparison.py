"""The compared solvers find the same optimum and are timed on the same work."""

import json
from collections.abc import Iterator
from dataclasses import replace
from pathlib import Path

import numpy as np
import pytest

from dgorl import se2
from dgorl.errors import MissingExtraError
from dgorl.estimator.optimization import native
from dgorl.research.comparison.solvers import compiled, cpp_g2o
from dgorl.research.comparison.solvers.comparison import PEERS, compare_solvers
from dgorl.research.comparison.solvers.graphs import KEYFRAMES, solver_graphs
from dgorl.research.comparison.solvers.table import AGREEMENT, SolverTable

pytestmark = pytest.mark.slow


@pytest.fixture(scope="module", autouse=True)
def quick_compiler() -> Iterator[None]:
    """Compile g2o's edges with little optimization, which takes half as long. No test here depends on their speed."""
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(compiled, "FLAGS", (*compiled.FLAGS, "-Og"))
        yield


@pytest.fixture(scope="module", params=["range", "rssi"])
def table(request: pytest.FixtureRequest) -> SolverTable:
    return compare_solvers(graphs=2, seed=7, sensors=(request.param,), repeats=1)


@pytest.mark.parametrize("solver", ["native", *PEERS])
def test_same_optimum(table: SolverTable, solver: str) -> None:
    if solver in table.missing:
        pytest.skip(table.missing[solver])
    rows = [row for row in table.rows if row.solver == solver]
    assert len(rows) == 2 * 2  # graphs, starts
    for row in rows:
        assert abs(row.off) < AGREEMENT, row
        assert row.poses == 5 * KEYFRAMES
        # The two times come from separate runs, so either can be longer on a busy machine.
        assert row.total_ms > 0
        assert row.optimise_ms > 0


def test_the_summary_matches_the_rows(table: SolverTable) -> None:
    for entry in table.summary():
        times = [
            r.optimise_ms
            for r in table.rows
            if (r.sensor, r.start, r.solver) == (entry.sensor, entry.start, entry.solver)
        ]
        assert entry.optimise_ms == pytest.approx(np.median(times))
        assert entry.mean_ms == pytest.approx(np.mean(times))
        assert entry.solver != "native" or entry.ratio == entry.total_ratio == 1.0


def test_a_different_local_minimum_is_reported(table: SolverTable) -> None:
    """Times are compared only on the graphs where both solvers reach the optimum."""
    tracking = (row for row in table.rows if (row.start, row.solver) == ("tracking", "native"))
    native_result = [replace(row, off=0.0) for row in tracking]
    near, far = (replace(row, solver="peer", total_ms=3 * row.total_ms) for row in native_result)
    near, far = replace(near, off=1e-7), replace(far, off=5e-3)
    _, some = SolverTable((*native_result, near, far), {}).summary()
    assert (some.reached, some.graphs, some.disagreement) == (1, 2, 1e-7)
    assert some.total_ratio == pytest.approx(3.0)
    unreached = SolverTable((native_result[1], far), {})
    _, none = unreached.summary()
    assert (none.reached, none.ratio, none.disagreement) == (0, None, None)
    assert json.loads(json.dumps(unreached.as_dict(), allow_nan=False))["rows"][1]["off"] == 5e-3


def test_g2o_marginals_match_the_core() -> None:
    """g2o's marginals are in the world frame and at its last linearization point."""
    graph = solver_graphs(7, "range")[0]
    try:
        run = cpp_g2o.optimize(graph.problem, graph.newest, 8)
    except MissingExtraError as error:
        pytest.skip(str(error))
    rotation = np.zeros((15, 15))
    for k, pose in enumerate(run.poses[graph.newest]):
        rotation[3 * k : 3 * k + 2, 3 * k : 3 * k + 2] = se2.rotation(pose[2])
        rotation[3 * k + 2, 3 * k + 2] = 1.0
    native_result = rotation @ native.covariance(graph.problem, run.poses, graph.newest) @ rotation.T
    assert run.covariance is not None
    np.testing.assert_allclose(run.covariance, native_result, atol=1e-4 * float(np.abs(native_result).max()))


def test_missing_solvers_are_reported(monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> None:
    monkeypatch.setattr(compiled.shutil, "which", lambda _: None)
    with pytest.raises(MissingExtraError, match="compiler"):
        compiled.g2o_library(tmp_path)
    monkeypatch.setattr(compiled.shutil, "which", lambda name: f"/usr/bin/{name}")
    monkeypatch.setattr(compiled, "find_spec", lambda _: None)
    with pytest.raises(MissingExtraError, match="pip install g2opy"):
        compiled.g2o_library(tmp_path)
    assert not list(tmp_path.iterdir())

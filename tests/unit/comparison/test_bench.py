"""``dgorl bench`` measures the right work, and it distinguishes regressions from noise."""

import shutil
from pathlib import Path

import numpy as np
import pytest

from dgorl.configuration import Configuration, merge
from dgorl.errors import DgorlError
from dgorl.estimator.optimization import native
from dgorl.estimator.optimization.problem import Problem
from dgorl.replay import replay
from dgorl.research.comparison.bench import baseline, ticks
from dgorl.research.comparison.bench.baseline import COMMITTED, INSTRUCTIONS, Figures, changes, read, write
from dgorl.research.comparison.bench.cases import CASES, GRAPHS
from dgorl.research.comparison.bench.instructions import (
    UpdateInstructions,
    count_instructions,
    count_update_instructions,
)
from dgorl.research.comparison.bench.measure import Effort, measure, measure_instructions
from dgorl.research.comparison.solvers.graphs import Shape, solver_graphs, team_graphs
from dgorl.research.comparison.solvers.reference import Figure
from dgorl.simulation.recording import simulate
from dgorl.simulation.scenario import Scenario
from dgorl.tools.evaluation.records import collect
from tests.support.work import CpuClock


def test_a_slower_solver_is_detected(monkeypatch: pytest.MonkeyPatch) -> None:
    clock = CpuClock(monkeypatch, step=0.001)
    task = ("5x10", Effort(graphs=2, repeats=3, peers=()))
    before = measure(task).figures
    build = native.build

    def slow(problem: Problem) -> object:
        clock.spend(0.03)
        return build(problem)

    monkeypatch.setattr(native, "build", slow)
    slowed = measure(task).figures
    (change,) = changes(before, slowed)
    assert change.worse
    assert str(change).startswith("5x10: ")
    (change,) = changes(slowed, before)
    assert not change.worse


def figures(name: str, spread: float, *values: float) -> Figures:
    return {name: {str(graph): Figure(value, spread) for graph, value in enumerate(values)}}


@pytest.mark.parametrize(
    ("name", "ratio", "spread", "worse"),
    [
        ("5x60", 1.5, 0.02, True),
        ("5x60", 1.5, 0.2, False),  # 3 √2 · 0.2
        ("5x60", 1.05, 0.0, False),
        ("5x60", 0.5, 0.0, False),
        (f"{INSTRUCTIONS}5x60", 1.06, 0.0, True),
        (f"{INSTRUCTIONS}5x60", 1.04, 0.0, False),
    ],
)
def test_only_slowdowns_above_the_noise_are_regressions(name: str, ratio: float, spread: float, worse: bool) -> None:
    before = figures(name, spread, 2.0, 3.0, 40.0)
    now = figures(name, spread, 2.0 * ratio, 3.0 * ratio)  # fewer graphs
    (change,) = changes(before, now)
    assert change.ratio == pytest.approx(ratio)
    assert change.worse == worse


def test_updating_a_baseline_keeps_the_cases_that_were_not_measured(tmp_path: Path) -> None:
    path = tmp_path / "baseline.json"
    write({**figures("5x10", 0.1, 2.0), **figures("5x60", 0.1, 3.0)}, path)
    write(figures("5x60", 0.0, 4.0, 5.0), path)
    assert read(path) == {**figures("5x10", 0.1, 2.0), **figures("5x60", 0.0, 4.0, 5.0)}
    path.write_text('{"5x10": 3}', "utf-8")
    with pytest.raises(DgorlError, match="is not a baseline"):
        read(path)


def test_the_committed_baseline_has_every_case() -> None:
    assert set(read(COMMITTED)) == {*CASES, *(f"{INSTRUCTIONS}{case}" for case in CASES)}
    assert set(baseline.MIN_NOISE) == {change.unit for change in changes(read(COMMITTED), read(COMMITTED))}


@pytest.mark.parametrize(("ratio", "worse"), [(1.1, False), (1.2, True)])
def test_the_instructions_of_updates_are_gated(monkeypatch: pytest.MonkeyPatch, ratio: float, worse: bool) -> None:
    stored = read(COMMITTED)[f"{INSTRUCTIONS}tick-5-range"]["0"].value
    module, counted = "dgorl.research.comparison.bench.measure", UpdateInstructions(1.0, 1.0, ratio * stored)
    monkeypatch.setattr(f"{module}.count_instructions", lambda _: [])
    monkeypatch.setattr(f"{module}.count_update_instructions", lambda _: counted)
    (change,) = changes(read(COMMITTED), measure_instructions((("tick-5-range",), Effort(1, 0, ()))).figures)
    assert (change.case, change.unit, change.worse) == ("tick-5-range", "instructions", worse)


@pytest.mark.slow
def test_graphs_have_the_connectivity_of_their_case() -> None:
    def adjacency(case: str) -> np.ndarray:
        ((graph, _),) = team_graphs(1, 0, "range", GRAPHS[case])
        ranges, matrix = graph.problem.scalars[0], np.zeros((50, 50), bool)
        i, j = (ends // 20 for ends in (ranges.i, ranges.j))
        matrix[i, j] = matrix[j, i] = True
        assert len(graph.newest) == 50
        assert np.count_nonzero(~graph.problem.fixed) == 50 * 20
        return matrix

    assert adjacency("50x20-dense").sum() == 50 * 49
    assert len({row.tobytes() for row in adjacency("50x20-clusters") | np.eye(50, dtype=bool)}) == 4
    sparse = adjacency("50x20-sparse")
    assert 6 < sparse.sum(axis=1).mean() < 10
    assert np.linalg.matrix_power(sparse + np.eye(50), 49).all()


@pytest.mark.long
def test_benchmark_errors_match_a_replay() -> None:
    scenario = Scenario(robots=3, steps=100, sensors=("range",), area=20.0)
    rows, missing = ticks.compare_updates(scenario, teams=1, repeats=1, smoother=False)
    assert not missing
    assert [row.estimator for row in rows] == [ticks.OURS, ticks.UNCALIBRATED]
    log = simulate(scenario)
    for row, calibration in zip(rows, (True, False), strict=True):
        settings = {"calibration": calibration, "ranging": {"offset": 0.0}}
        configuration = merge(merge(Configuration(), log.configuration, "log"), settings, "here")
        records = collect(replay(log, configuration, initial="known", egos=["r1"]), log.truth)
        peer_records = [pair for (_, peer), pair in records.pairs.items() if peer in log.robots]
        errors = np.concatenate([(pair.pose - pair.truth)[pair.t > ticks.WARM_UP_S, :2] for pair in peer_records])
        assert len(errors) == 2 * 20
        assert row.rmse_m == pytest.approx(np.sqrt(np.mean(np.sum(errors**2, axis=1))))
        assert row.mean_ms > 0


@pytest.mark.slow  # In CI, the gate of `dgorl bench` compares these counts with the baseline.
@pytest.mark.skipif(shutil.which("valgrind") is None, reason="valgrind is not installed")
def test_only_the_solvers_instructions_are_counted() -> None:
    small, large = (solver_graphs(0, "range", Shape(keyframes=count))[0] for count in (10, 20))
    first, second, more = count_instructions([small, small, large])
    assert first == pytest.approx(second, rel=0.02)
    assert 1.5 * first < more < 5 * first


@pytest.mark.slow
@pytest.mark.skipif(shutil.which("valgrind") is None, reason="valgrind is not installed")
def test_a_checkpoint_takes_more_instructions_than_an_update() -> None:
    job = ticks.update_job(Scenario(robots=3, steps=40, sensors=("range",)), full=10.0)
    assert (len(job.stamps), job.counted) == (30, 10)
    counted = count_update_instructions(job)
    assert 1e6 < counted.tick < counted.node
    assert counted.node + 8 * counted.tick < 5 * counted.second < counted.node + 13 * counted.tick

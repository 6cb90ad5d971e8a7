"""The trials, cache, workers, claims and figures of the paper's experiment."""

import json
from collections.abc import Iterator
from contextlib import suppress
from dataclasses import replace
from pathlib import Path

import numpy as np
import pytest

from dgorl import Configuration
from dgorl.configuration import merge
from dgorl.io.output_files import atomic_file
from dgorl.replay import replay
from dgorl.research.comparison.experiment import answers, experiments, results
from dgorl.research.comparison.experiment.claims import Claim, TrialRows
from dgorl.research.comparison.experiment.claims import compare as kept_limit
from dgorl.research.comparison.experiment.experiments import Paper, combine, compute
from dgorl.research.comparison.experiment.one_robot import Cost, cost, processes
from dgorl.research.comparison.experiment.report import markdown
from dgorl.research.comparison.experiment.results import FinishedTrials, read, write
from dgorl.research.comparison.experiment.trials import Columns, Outcome, Trial, align, run, stacked
from dgorl.research.comparison.experiment.workers import on_processes
from dgorl.research.comparison.figures.paper import write_paper_figures
from dgorl.research.comparison.figures.sweeps import plot_sweeps
from dgorl.runtime.resources import Stopwatch, stage
from dgorl.se2 import transform
from dgorl.simulation.recording import simulate
from dgorl.simulation.scenario import Scenario
from dgorl.tools.evaluation.records import collect
from tests.support.pictures import pixels
from tests.support.reseeding import is_reseeded
from tests.support.work import CpuClock

SMALL = Scenario(robots=3, steps=12, area=20.0)
TRIALS = [
    Trial(replace(SMALL, seed=seed), initial, ("dgorl", "naive"))
    for initial in ("known", "unknown")
    for seed in range(2)
]


@pytest.fixture(scope="module")
def outcomes() -> list[Outcome]:
    return [run(trial) for trial in TRIALS]


@pytest.fixture(scope="module")
def errors(outcomes: list[Outcome]) -> Columns:
    return {name: np.concatenate([o.errors[name] for o in outcomes]) for name in outcomes[0].errors}


@pytest.fixture
def filled_cache(tmp_path: Path, outcomes: list[Outcome]) -> FinishedTrials:
    cache = FinishedTrials(tmp_path / "parts")
    for trial, outcome in zip(TRIALS, outcomes, strict=True):
        cache.keep(trial, outcome)
    return cache


@pytest.mark.long
def test_rows_match_an_independently_scored_replay(errors: Columns) -> None:
    log = simulate(TRIALS[0].scenario)
    records = collect(replay(log, merge(Configuration(), log.configuration, "")), log.truth)
    rows = TrialRows(errors, "known")
    assert len(rows) == 2 * 3 * 12  # trials, robots, steps
    selected = (rows["seed"] == 0) & (rows["robot"] == "r2")
    pairs = [records.pairs["r2", peer] for peer in ("r1", "r3")]
    squares = [((p.pose - p.truth)[:, :2] ** 2).sum(axis=1) for p in pairs]
    assert rows["posed_square"][selected] == pytest.approx(sum(squares))
    assert rows["distance"][selected] == pytest.approx(np.mean([np.hypot(*p.truth[:, :2].T) for p in pairs], axis=0))
    assert (rows["posed"][selected] == 2).all()
    assert rows["tracked"][selected].tolist() == sum(p.having("tracked") for p in pairs).tolist()
    assert rows["nees_by_peer"].shape == (72, 2)
    world = records.pairs["r2", "world"]
    position = transform([0, 0, -world.pose[-1, 2]], -world.pose[-1, :2])
    assert rows["absolute_square"][selected][-1] == pytest.approx(np.sum((position - log.truth["r2"][-1, 1:3]) ** 2))
    assert rows["aligned_square"].sum() < rows["absolute_square"].sum()


def test_unknown_initial_poses_give_no_world_pose_and_no_initial_bound(errors: Columns) -> None:
    rows = TrialRows(errors, "unknown")
    assert np.isnan(rows["absolute_square"]).all()
    assert np.isnan(rows["bound_square"][rows["step"] == 1]).all()
    assert (rows["located_compared"] <= rows["located"]).all()


def test_the_bound_is_computed_only_at_the_requested_steps() -> None:
    sparse = run(Trial(SMALL, bound_every=5)).errors
    dense = run(Trial(SMALL)).errors
    at = np.isin(sparse["step"], (2, 7, 12))
    assert (sparse["compared"][at] == 2).all()
    assert (sparse["compared"][~at] == 0).all()
    assert sparse["compared_bound"][at] == pytest.approx(dense["compared_bound"][at])


def test_a_run_is_aligned_by_one_rigid_motion() -> None:
    truth = np.random.default_rng(0).normal(size=(3, 5, 2))
    moved = transform([3.0, -2.0, 2.5], truth)
    assert align(moved, truth) == pytest.approx(truth)
    assert ((align(1.1 * truth, truth) - truth) ** 2).sum() == pytest.approx(
        0.01 * ((truth - truth.mean(axis=(0, 1))) ** 2).sum()
    )
    nothing = np.full((2, 2), np.nan)
    assert np.isnan(align(nothing, truth[0, :2])).all()


@pytest.mark.long
def test_tables_round_trip_exactly(tmp_path: Path, outcomes: list[Outcome]) -> None:
    write(outcomes[3].errors, tmp_path / "t.parquet")
    back = read(tmp_path / "t.parquet")
    assert back.keys() == outcomes[3].errors.keys()
    for name, values in outcomes[3].errors.items():
        np.testing.assert_array_equal(back[name], values)
    assert [p.name for p in tmp_path.iterdir()] == ["t.parquet"]


def test_teams_of_any_size_share_a_table() -> None:
    pair, three = ({"step": np.arange(2), "nees_by_peer": np.ones((2, peers))} for peers in (1, 2))
    table = stacked([three, pair])
    assert table["step"].tolist() == [0, 1, 0, 1]
    np.testing.assert_array_equal(table["nees_by_peer"], [[1, 1], [1, 1], [1, np.nan], [1, np.nan]])


def test_the_cache_reuses_only_matching_trials(filled_cache: FinishedTrials, monkeypatch: pytest.MonkeyPatch) -> None:
    assert all(filled_cache.holds(trial) for trial in TRIALS)
    other = replace(TRIALS[0], scenario=replace(SMALL, shadowing_db=3.0))
    assert not filled_cache.holds(other)
    assert not filled_cache.holds(replace(TRIALS[0], estimators=("dgorl",)))
    monkeypatch.setattr(results, "program", lambda: "dgorl of yesterday")
    assert not any(filled_cache.holds(trial) for trial in TRIALS)


def test_a_damaged_cache_file_is_ignored(filled_cache: FinishedTrials) -> None:
    path = filled_cache.folder / f"{results.key(TRIALS[1])}.errors.parquet"
    path.write_bytes(path.read_bytes()[:-20])
    assert [filled_cache.holds(trial) for trial in TRIALS] == [True, False, True, True]
    (filled_cache.folder / f"{results.key(TRIALS[2])}.timings.parquet").unlink()
    assert not filled_cache.holds(TRIALS[2])


def test_an_interrupted_write_leaves_no_file(tmp_path: Path) -> None:
    with suppress(KeyboardInterrupt), atomic_file(tmp_path / "x.parquet") as temporary:
        temporary.write_text("half")
        raise KeyboardInterrupt
    assert not list(tmp_path.iterdir())


@pytest.mark.slow
@pytest.mark.skipif(is_reseeded(), reason="the workers would keep the original seeds")
def test_the_table_is_independent_of_the_workers(tmp_path: Path, filled_cache: FinishedTrials) -> None:
    tables = []
    combine(TRIALS, filled_cache, tmp_path, "alone")
    tables.append((tmp_path / "alone.parquet").read_bytes())
    for workers in (1, 2):
        cache = FinishedTrials(tmp_path / f"{workers}")
        assert sorted(map(results.key, compute(TRIALS, cache, workers))) == sorted(map(results.key, TRIALS))
        combine(TRIALS, cache, tmp_path, f"by{workers}")
        tables.append((tmp_path / f"by{workers}.parquet").read_bytes())
    assert tables[0] == tables[1] == tables[2]


@pytest.mark.slow
@pytest.mark.filterwarnings("ignore")  # Dask emits warnings of its own.
def test_a_dask_cluster_gives_the_same_table(tmp_path: Path, filled_cache: FinishedTrials) -> None:
    distributed = pytest.importorskip("distributed")
    combine(TRIALS, filled_cache, tmp_path, "alone")
    with distributed.LocalCluster(
        n_workers=2, threads_per_worker=1, dashboard_address=None, host="127.0.0.1"
    ) as cluster:
        cache = FinishedTrials(tmp_path / "cluster")
        list(compute(TRIALS, cache, 1, cluster.scheduler_address))
        combine(TRIALS, cache, tmp_path, "cluster")
    assert (tmp_path / "alone.parquet").read_bytes() == (tmp_path / "cluster.parquet").read_bytes()


def test_an_interrupted_experiment_resumes(
    tmp_path: Path, filled_cache: FinishedTrials, outcomes: list[Outcome], monkeypatch: pytest.MonkeyPatch
) -> None:
    known_outcomes = dict(zip(TRIALS, outcomes, strict=True))
    requested: list[Trial] = []

    def in_this_process(work: object, tasks: list[Trial], workers: int) -> Iterator[tuple[Trial, tuple[str, Outcome]]]:
        for task in tasks:
            requested.append(task)
            if len(requested) == 3:
                raise KeyboardInterrupt
            yield task, (results.program(), known_outcomes[task])

    monkeypatch.setattr(experiments, "on_processes", in_this_process)
    cache = FinishedTrials(tmp_path / "interrupted")
    with pytest.raises(KeyboardInterrupt):
        list(compute(TRIALS, cache, 1))
    assert sum(cache.holds(trial) for trial in TRIALS) == 2
    assert set(compute(TRIALS, cache, 1)) == set(TRIALS)
    assert len(requested) == 5  # Only the interrupted third trial runs twice.
    for name, folder in (("all", filled_cache), ("resumed", cache)):
        combine(TRIALS, folder, tmp_path, name)
    assert (tmp_path / "all.parquet").read_bytes() == (tmp_path / "resumed.parquet").read_bytes()


def test_results_from_another_dgorl_version_are_refused(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(
        experiments, "on_cluster", lambda work, tasks, address: ((t, ("dgorl 0.0.1", None)) for t in tasks)
    )
    with pytest.raises(experiments.DgorlError, match=r"--cluster tcp://x: its workers run dgorl 0\.0\.1"):
        list(compute(TRIALS, FinishedTrials(tmp_path), 1, "tcp://x"))


def test_workers_end_when_the_caller_stops() -> None:
    done = on_processes(abs, [-3, -4, -5], 2)
    task, result = next(done)
    assert result == -task
    done.close()
    import multiprocessing

    for child in multiprocessing.active_children():
        child.join(10)
    assert not multiprocessing.active_children()


def test_the_stopwatch_changes_nothing_and_counts_each_stage_once(monkeypatch: pytest.MonkeyPatch) -> None:
    log = simulate(SMALL)
    configuration = merge(Configuration(), log.configuration, "")
    plain = collect(replay(log, configuration, initial="unknown"), log.truth)
    clock = CpuClock(monkeypatch, step=1.0)
    with Stopwatch() as watch:
        timed = collect(replay(log, configuration, initial="unknown"), log.truth)
    for pair, record in plain.pairs.items():
        np.testing.assert_array_equal(record.pose, timed.pairs[pair].pose)
    assert watch.seconds["formation"] > 0
    assert watch.seconds["optimisation"] > 0
    assert sum(watch.seconds.values()) <= clock.now
    before = dict(watch.seconds)
    with stage("formation"):
        pass
    assert watch.seconds == before


@pytest.mark.parametrize(("of_bound", "is_met"), [(1.04, True), (1.06, False)])
def test_the_gain_over_split_ci_is_judged_against_the_bound(errors: Columns, of_bound: float, is_met: bool) -> None:
    """The baseline is 1.2 times the bound, so no estimator can gain more than 17 %."""
    is_ours = errors["estimator"] == "dgorl"
    changed = {
        **errors,
        "estimator": np.where(is_ours, "dgorl", "split-ci"),
        "compared_bound": np.ones(len(is_ours)),
        "posed_square": np.where(is_ours, of_bound, 1.2) ** 2,
    }
    claim = answers.comparison(changed)[0]
    assert (claim.against, claim.met) == ("split-ci", is_met)
    assert "at the bound would be 17 % lower" in claim.note


def test_claims_are_computed_from_the_rows(errors: Columns, outcomes: list[Outcome]) -> None:
    dgorl_rows, naive_rows = TrialRows(errors, "known"), TrialRows(errors, "known", "naive")
    late = dgorl_rows["step"] >= 10
    expected = np.sqrt(dgorl_rows["posed_square"][late].sum() / naive_rows["posed_square"][late].sum())
    result = {claim.claim: claim for claim in answers.comparison(errors)}
    claim = result["relative RMSE lower than that of naive fusion, same inputs, known initial poses"]
    assert claim.ratio == pytest.approx(expected)
    assert claim.value == pytest.approx(100 * (1 - expected))
    assert (claim.note == "the baseline is better") == (expected > 1)
    first = answers.accuracy(errors)[0]
    assert first.value == pytest.approx(
        np.sqrt(dgorl_rows["compared_square"][late].sum() / dgorl_rows["compared_bound"][late].sum())
    )
    assert first.met == (first.value <= 1.05)
    mean = answers.absolute(errors)[0]
    assert mean.value == pytest.approx(np.sqrt(dgorl_rows["absolute_square"]).mean())
    assert mean.ratio == pytest.approx(mean.value / 4.2)
    assert answers.absolute(errors)[1].value == pytest.approx(100 * mean.value / 20)


def test_the_papers_figure_is_judged_apart_from_the_projects_target() -> None:
    row = Claim("c", "23 %", 16.0, "%", asked="≥ 12 %", met=True, reproduced=False)
    page = markdown([row], dict.fromkeys(("trials", "steps", "seed", "command", "first", "machine", "longer"), 1))
    assert "reaches the paper's figure in 0 of 1 comparisons" in page
    assert "1 of 1 targets are met" in page


def test_a_missed_target_is_reported() -> None:
    interval = {"value": 1.2, "low": 1.0, "high": 1.3}
    assert kept_limit(interval, "≤ 1.05", lambda x: x <= 1.05) == {
        "asked": "≤ 1.05", "met": False, "note": "the interval includes the target",
    }  # fmt: skip
    row = Claim("c", "4.2 m", 1.2, "m", 1.0, 1.3, trials=3, asked="≤ 1.05", met=False)
    page = markdown(
        [row], {"trials": 3, "steps": 5, "seed": 0, "command": "x", "first": 10, "machine": "m", "longer": 2}
    )
    assert "| c | 4.2 m | 1.20 m | 1.00 to 1.30 | 3 |" in page
    assert "**not met**" in page
    assert page.rstrip().endswith("- c")


@pytest.mark.slow
def test_a_robot_process_is_measured_and_its_failure_is_reported() -> None:
    with processes([SMALL], "known", pace=1000.0) as running:
        result = cost(running[0])
    assert result.cpu_s > 0
    assert result.stream_s == 6.0
    assert Cost(0, 0.3, 6.0, 1.0).percent == pytest.approx(5.0)
    with processes([SMALL], "known", pace=0.0) as running, pytest.raises(experiments.DgorlError, match="one robot"):
        cost(running[0])


@pytest.mark.slow  # The tests of `dgorl paper` draw these figures too.
def test_figures_are_drawn(tmp_path: Path, errors: Columns, outcomes: list[Outcome]) -> None:
    timings = {name: np.concatenate([o.timings[name] for o in outcomes]) for name in outcomes[0].timings}
    drawn = write_paper_figures(Outcome(errors, timings), tmp_path)
    assert drawn
    for path in drawn:
        assert_drawn(path)


def assert_drawn(path: Path) -> None:
    assert (np.ptp(pixels(path), axis=2) > 0.2).mean() > 0.001, "the figure has colored curves"
    assert path.with_suffix(".pdf").read_bytes()[:5] == b"%PDF-"


@pytest.mark.long
def test_sweeps_are_drawn(tmp_path: Path) -> None:
    names = ["shadowing_db=2", "shadowing_db=4"]
    swept = [run(Trial(replace(SMALL, shadowing_db=float(n[-1])), name=n, bound_every=5)).errors for n in names]
    plot_sweeps({name: np.concatenate([e[name] for e in swept]) for name in swept[0]}, tmp_path / "sweeps.png")
    assert_drawn(tmp_path / "sweeps.png")


def test_the_plan_matches_the_paper() -> None:
    paper = Paper(trials=3, seed=5)
    plan = paper.plan()
    assert [trial.scenario.seed for trial in plan] == [5, 6, 7, 5, 6, 7]
    defaults = Scenario()
    assert all(replace(t.scenario, seed=0, terrain=False) == defaults for t in plan[:3])
    assert plan[0].estimators[0] == "dgorl"
    assert not paper.sweeps()
    sweeps = replace(paper, sweep=True).sweeps()
    assert {json.loads(results.definition(t))["name"].split("=")[0] for t in sweeps} == set(experiments.SWEEPS)
    assert len({results.key(t) for t in (*plan, *sweeps)}) == len(plan) + len(sweeps)

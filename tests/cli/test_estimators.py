"""Tests of the `--estimator` and `--distribution` options of `dgorl run`."""

import json
from dataclasses import replace
from pathlib import Path

import pytest

from dgorl import Range
from dgorl.logs.writer import write_folder
from tests.support.commandline import Dgorl, error_line
from tests.support.teams import simulated


@pytest.fixture(scope="module")
def hilly(dgorl: Dgorl, tmp_path_factory: pytest.TempPathFactory) -> Path:
    log = tmp_path_factory.mktemp("logs") / "hilly"
    options = (
        "--robots",
        3,
        "--steps",
        10,
        "--terrain",
        "--altimeter-sigma",
        0.2,
        "--relief",
        3,
        "--terrain-length",
        8,
    )
    done = dgorl("simulate", *options, "--out", log)
    assert done.returncode == 0, done.stderr
    assert (log / "terrain.npz").exists()
    return log


@pytest.mark.long
@pytest.mark.parametrize("name", ["dead-reckoning", "naive", "ci", "split-ci", "trn"])
def test_baselines_run(dgorl: Dgorl, hilly: Path, tmp_path: Path, name: str) -> None:
    with_report = name == "trn"  # All baselines return the same kind of estimate, and drawing takes seconds.
    options = ("--estimator", name, "--json", *(() if with_report else ("--no-report",)))
    done = dgorl("run", hilly, "--initial", "known", "--out", tmp_path, *options)
    assert done.returncode == 0, done.stderr
    summary = json.loads(done.stdout)
    assert (summary["estimator"], summary["initial"]) == (name, "known")
    assert "starts" not in summary
    assert summary["team"]["all_ticks_position_rmse_m"] < 3
    for ego in ("r1", "r2", "r3"):
        assert {p.name for p in (tmp_path / "relative" / ego).glob("*.csv")} == {
            f"{peer}.csv" for peer in {"r1", "r2", "r3", "world"} - {ego}
        }
    assert (tmp_path / "figures/trajectories.png").exists() == with_report


@pytest.mark.long
def test_the_summary_names_the_source_of_a_baselines_initial_poses(dgorl: Dgorl, small: Path, tmp_path: Path) -> None:
    done = dgorl("run", small, "--estimator", "split-ci", "--out", tmp_path, "--json", "--no-report")
    assert done.returncode == 0, done.stderr
    assert json.loads(done.stdout)["starts"] == "the first poses that dgorl tracked"


def test_an_unknown_name_is_a_usage_error(dgorl: Dgorl, small: Path) -> None:
    done = dgorl("run", small, "--estimator", "split_ci")
    assert done.returncode == 2
    assert done.stdout == ""
    assert "did you mean `split-ci`?" in " ".join(done.stderr.replace("│", " ").split())


def test_trn_requires_a_terrain_map_and_known_initial_poses(
    dgorl: Dgorl, small: Path, hilly: Path, tmp_path: Path
) -> None:
    error = error_line(dgorl("run", small, "--estimator", "trn", "--initial", "known", "--out", tmp_path))
    assert f"{small}: trn needs an elevation map, terrain.npz" in error
    assert "trn needs `--initial known`" in error_line(dgorl("run", hilly, "--estimator", "trn", "--out", tmp_path))
    assert not (tmp_path / "summary.json").exists()


def summary(folder: Path) -> dict:
    return json.loads((folder / "summary.json").read_text(encoding="utf-8"))


@pytest.mark.slow
def test_belief_propagation_matches_the_centralized_estimate(dgorl: Dgorl, small: Path, tmp_path: Path) -> None:
    """Both runs publish the optimum of the graph, whereas the default is the tracker's mean."""
    centralized, distributed = tmp_path / "alone", tmp_path / "together"
    dgorl("run", small, "--initial", "known", "--estimator", "dgorl-graph", "--out", centralized, "--no-report")
    done = dgorl("run", small, "--initial", "known", "--distribution", "gbp", "--out", distributed, "--no-report")
    distribution = summary(distributed)["distribution"]
    assert "distribution" not in summary(centralized)
    assert distribution["way"] == "gbp"
    assert distribution["optimisations"] == summary(distributed)["ticks"]
    assert 0 < distribution["cost_gap"]["largest"] < 0.01
    assert 3 <= distribution["rounds"]["median"] <= 20
    assert distribution["bytes_per_robot"]["median"] > 100
    distributed_rmse, centralized_rmse = (
        summary(folder)["team"]["position_rmse_m"] for folder in (distributed, centralized)
    )
    assert distributed_rmse == pytest.approx(centralized_rmse, abs=0.01)
    assert distributed_rmse != centralized_rmse
    assert "Distributed optimization (gbp) took" in done.stdout
    assert "Assumptions" not in done.stdout


@pytest.mark.long
def test_consensus_reports_violated_network_assumptions(dgorl: Dgorl, tmp_path: Path) -> None:
    """r1 is out of range, so the network is disconnected and only the known initial poses locate r1."""
    log, out = simulated(steps=4, sensors=("range",)), tmp_path / "out"
    kept = tuple(m for m in log.measurements if not (isinstance(m, Range) and "r1" in (m.robot, m.peer)))
    write_folder(replace(log, measurements=kept), tmp_path / "log")
    done = dgorl("run", tmp_path / "log", "--initial", "known", "--distribution", "consensus", "-o", out, "--no-report")
    distribution = summary(out)["distribution"]
    assert distribution["rounds"] == {"median": 100, "largest": 100}
    assert {number: counts["broken"] for number, counts in distribution["assumptions"].items()} == {
        "1": 0,
        "2": 0,
        "3": 4,
    }
    assert "assumption 3 did not hold in 4 of 4" in done.stdout


@pytest.mark.long
def test_incompatible_options_are_refused(dgorl: Dgorl, small: Path, tmp_path: Path) -> None:
    for other in (("--estimator", "ci"), ("--solver", "g2o")):
        error = error_line(dgorl("run", small, "--distribution", "gbp", *other, "--out", tmp_path))
        assert "--distribution works only with --estimator dgorl and --solver native" in error
    settings = tmp_path / "settings.yaml"
    settings.write_text("limits: {speed: 2}\n", encoding="utf-8")
    error = error_line(dgorl("run", small, "--distribution", "gbp", "--config", settings, "--out", tmp_path / "out"))
    assert "limits need `distribution: gossip`" in error
    settings.write_text("distribution: gbp\nclock: estimated\n", encoding="utf-8")
    error = error_line(dgorl("fleet", small, "--config", settings, "--out", tmp_path / "out"))
    assert "`distribution` must be gossip for live robots" in error

"""End-to-end tests of `dgorl run --smooth`."""

import json
import re
from dataclasses import replace
from pathlib import Path

import numpy as np
import pytest

import dgorl
from dgorl.cli.main import main
from dgorl.logs.writer import write_folder
from dgorl.measurements import known_at
from tests.support.lone_robot import lone_robot


@pytest.fixture
def log(tmp_path: Path) -> Path:
    write_folder(lone_robot(), tmp_path / "log")
    return tmp_path / "log"


@pytest.mark.slow
def test_one_robot_gets_its_score_its_trajectory_and_its_beacons(log: Path, capsys: pytest.CaptureFixture[str]) -> None:
    out = log.parent / "out"
    assert main(["run", str(log), "--smooth", "--no-report", "-o", str(out)]) == 0
    assert "1 robot, 90 updates, smoothed" in capsys.readouterr().out
    summary = json.loads((out / "summary.json").read_text())
    assert summary["team"]["tracked_fraction"] > summary["smoothed"]["live"]["tracked_fraction"]
    assert summary["smoothed"]["trajectory_rmse_m"] < 0.2
    estimated, true = (np.loadtxt(out / "trajectories" / name) for name in ("r1.tum", "r1.truth.tum"))
    assert estimated.shape == true.shape == (90, 8)
    assert len((out / "beacons.csv").read_text().splitlines()) == 1 + 4

    assert main(["run", str(log), "--no-report", "-o", str(out)]) == 0
    assert "smoothed" not in json.loads((out / "summary.json").read_text())
    assert not [*out.glob("trajectories/*"), *out.glob("beacons.csv")]


def test_a_baseline_cannot_be_smoothed(log: Path, capsys: pytest.CaptureFixture[str]) -> None:
    assert main(["run", str(log), "--smooth", "--estimator", "ci", "-o", str(log.parent / "out")]) == 1
    assert "--smooth works only with --estimator dgorl" in capsys.readouterr().err


@pytest.mark.long
def test_trajectories_continue_in_a_new_frame_after_a_gap(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    whole = dgorl.simulate(
        dgorl.Scenario(robots=2, area=12.0, route="warehouse", sensors=("range", "bearing"), steps=100)
    )
    kept = tuple(m for m in whole.measurements if not 25.0 < known_at(m) <= 28.0)
    write_folder(replace(whole, measurements=kept), tmp_path / "log")
    assert main(["run", str(tmp_path / "log"), "--smooth", "--no-report", "-o", str(tmp_path / "out")]) == 0
    assert "trajectories/part-2 holds that part" in " ".join(capsys.readouterr().out.split())
    stamps = np.concatenate([np.loadtxt(file)[:, 0] for file in (tmp_path / "out/trajectories").rglob("r1.tum")])
    assert set(stamps) >= {k / 2 for k in range(1, 101) if not 25 < k / 2 <= 28}


def test_a_name_that_ends_in_truth_has_its_own_files(tmp_path: Path) -> None:
    scenario = dgorl.Scenario(robots=3, area=12.0, sensors=("range",), steps=12)
    write_folder(dgorl.simulate(scenario), log := tmp_path / "log")
    for file in (*log.glob("*.csv"), log / "team.yaml"):
        file.write_text(re.sub(r"\br3\b", "r2.truth", file.read_text()))
    assert main(["run", str(log), "--smooth", "--initial", "known", "--no-report", "-o", str(tmp_path / "out")]) == 0
    assert main(["convert", str(log), str(tmp_path / "tum"), "--to", "tum", "--drop", "range"]) == 0
    for folder in ("out/trajectories", "out/relative/r1", "tum"):
        names = {file.name for file in (tmp_path / folder).glob("r2*.tum")}
        assert names == {"r2.tum", "r2.truth.tum", "r2%2Etruth.tum", "r2%2Etruth.truth.tum"}
    assert set(dgorl.open(tmp_path / "tum").truth) == {"r1", "r2", "r2.truth"}

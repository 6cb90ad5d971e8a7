"""End-to-end tests of `dgorl run --smooth`."""

from __future__ import annotations

import json
from pathlib import Path

import numpy as np
import pytest

from dgorl.cli.main import main
from dgorl.logs.writer import write_folder
from tests.support.lone_robot import lone_robot


@pytest.fixture
def log(tmp_path: Path) -> Path:
    write_folder(lone_robot(), tmp_path / "log")
    return tmp_path / "log"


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

"""``dgorl survey`` writes settings that other commands take, and those commands share its code."""

import json
from dataclasses import replace
from pathlib import Path

import numpy as np
import pytest
import yaml

import dgorl
from dgorl.cli.main import main
from dgorl.logs.writer import write_folder
from dgorl.tools.calibration.learned import INSEPARABLE, fit_estimated
from tests.support.survey_hall import Hall, line

HALL = Hall()


def write(hall: Hall, folder: Path, settings: dict | None = None) -> str:
    log = hall.record()
    write_folder(replace(log, configuration={**log.configuration, **(settings or {})}), folder / "log")
    return str(folder / "log")


@pytest.mark.long
def test_the_survey_writes_settings_a_picture_and_covariances(tmp_path, capsys):
    log, out = write(HALL, tmp_path), tmp_path / "anchors.yaml"
    (tmp_path / "own.yaml").write_text("ranging: {sigma: 0.1}")
    assert main(["survey", log, "--config", str(tmp_path / "own.yaml"), "--out", str(out), "--json"]) == 0
    anchors, settings = json.loads(capsys.readouterr().out)["anchors"], yaml.safe_load(out.read_text())
    assert settings["ranging"] == {"sigma": 0.1}
    assert HALL.find_errors(settings["beacons"]).max() < 0.5
    for name, entry in anchors.items():
        assert settings["beacons"][name] == pytest.approx(entry["position"], abs=1e-3)
        assert settings["devices"][name]["range_offset"] == pytest.approx(entry["range_offset"], abs=1e-3)
        assert np.linalg.eigvalsh(entry["covariance"]).min() > 0.0
    assert out.with_suffix(".png").read_bytes().startswith(b"\x89PNG")
    assert main(["survey", log, "--config", str(out), "--out", str(out)]) == 0
    assert "Warning" not in capsys.readouterr().out


def test_a_repeated_survey_does_not_take_its_guessed_heights_for_measurements(tmp_path, capsys):
    log, out = write(HALL, tmp_path), tmp_path / "anchors.yaml"
    (tmp_path / "own.yaml").write_text(f"antennas: {{a1: [0, 0, {HALL.places['a1'][2]}]}}")
    sigmas = []
    for config in (tmp_path / "own.yaml", out):
        assert main(["survey", log, "--config", str(config), "--out", str(out), "--json"]) == 0
        report = json.loads(capsys.readouterr().out)
        sigmas.append([np.sqrt(each["covariance"][2][2]) for each in report["anchors"].values()])
        assert any("hardly shows the height of a2" in each["what"] for each in report["findings"])
        devices = yaml.safe_load(out.read_text())["devices"]
        assert "height_offset_sigma" not in devices["a1"]
        assert not any(each.get("height_offset_sigma") for each in devices.values())  # A run must hold the heights.
    assert min(np.divide(sigmas[1], sigmas[0])) > 0.9
    assert "remove its `height_offset_sigma`" in out.read_text()


@pytest.mark.parametrize(
    "hall", [replace(HALL, has_odometry=False), replace(HALL, robots=0, anchors_range=True)], ids=["walk", "mesh"]
)
def test_a_log_without_odometry_is_read_and_names_stay_text(hall, tmp_path, capsys):
    rows = (f"{m.stamp},{m.robot},{m.peer},{m.range}" for m in hall.record().measurements)
    (tmp_path / "ranges.csv").write_text("\n".join(["t,from,to,range", *rows]).replace("a1", "no").replace("a2", "007"))
    (tmp_path / "team.yaml").write_text("beacons: {no: null, 007: null, a3: null, a4: null, a5: null, a6: null}")
    assert main(["survey", str(tmp_path)]) == 0
    printed = capsys.readouterr().out
    assert list(yaml.safe_load(printed)["beacons"])[:2] == ["no", "007"]
    assert "# Warning: the mirror image" in printed


def test_a_failed_survey_writes_nothing(tmp_path, capsys):
    log = write(replace(HALL, path=line, seconds=40.0), tmp_path)
    assert main(["survey", log, "--out", str(tmp_path / "anchors.yaml")]) == 1
    assert "the survey has failed" in capsys.readouterr().err
    assert [path.name for path in tmp_path.iterdir()] == ["log"]


@pytest.mark.parametrize("name", ["anchors.yaml", "anchors.png"])
def test_a_file_of_the_user_is_not_replaced(name, tmp_path, capsys):
    (tmp_path / name).write_text("mine")
    assert main(["survey", "unread", "--out", str(tmp_path / "anchors.yaml")]) == 1
    assert name in capsys.readouterr().err
    assert (tmp_path / name).read_text() == "mine"


@pytest.mark.long
def test_smoothing_takes_unknown_beacons_from_the_survey():
    smoothed = dgorl.smooth(HALL.record())
    assert (smoothed.frame, smoothed.warnings, list(smoothed.beacons)) == ("world", (), list(HALL.places))
    assert np.sqrt(np.mean(HALL.find_errors(smoothed.beacons) ** 2)) < 0.25


@pytest.mark.long
def test_smoothing_warns_of_a_failed_survey_and_writes_no_beacons(tmp_path, capsys):
    log = write(replace(HALL, path=line, seconds=40.0), tmp_path)
    assert main(["run", log, "--smooth", "--no-report", "-o", str(tmp_path / "out")]) == 0
    assert "could not be surveyed" in capsys.readouterr().out
    assert json.loads((tmp_path / "out/summary.json").read_text())["smoothed"]["warnings"]
    assert not (tmp_path / "out/beacons.csv").exists()


@pytest.mark.long
@pytest.mark.parametrize("robots", [1, 2])
def test_a_calibration_says_that_unknown_beacons_hide_the_offset(robots):
    fits = fit_estimated(replace(HALL, robots=robots).record())
    assert not [fit for fit in fits if fit.values.keys() & {"offset", "range_offset", "range_bias"}]
    assert any(INSEPARABLE in fit.notes for fit in fits)


@pytest.mark.slow
def test_the_doctor_writes_the_position_of_a_moved_anchor(tmp_path):
    hall = replace(HALL, robots=2, has_fixes=False)
    log = write(hall, tmp_path, hall.entries(a3=(hall.places["a3"] + [0.0, -2.0, 0.0]).tolist()))
    assert main(["doctor", log, "--write", str(tmp_path / "repairs.yaml")]) == 1
    beacons = yaml.safe_load((tmp_path / "repairs.yaml").read_text())["beacons"]
    assert beacons == {"a3": pytest.approx(hall.places["a3"], abs=0.3)}

"""``dgorl calibrate`` turns a log into settings that ``dgorl run`` accepts."""

import csv
import json
import re
from pathlib import Path
from statistics import median

import pytest
import yaml

from dgorl.configuration import Configuration, merge
from dgorl.tools.plotting.style import ROBOTS
from tests.support.commandline import Dgorl, error_line
from tests.support.pictures import shows_color

pytestmark = pytest.mark.long


@pytest.fixture(scope="module")
def lab(dgorl: Dgorl, tmp_path_factory: pytest.TempPathFactory) -> Path:
    """A log of three robots with all sensors, whose true motion is 5 % less than reported."""
    log = tmp_path_factory.mktemp("calibrate") / "lab"
    options = ("--robots", 3, "--steps", 400, "--area", 20, "--wheel-scale", 0.95, "--odometry-noise", 0.1)
    done = dgorl("simulate", *options, "--sensors", "rssi,range,bearing", "--out", log)
    assert done.returncode == 0, done.stderr
    return log


@pytest.mark.slow
def test_written_settings_are_accepted_by_run(dgorl: Dgorl, lab: Path, tmp_path: Path) -> None:
    out = tmp_path / "new" / "lab.yaml"
    done = dgorl("calibrate", lab, "--out", out)
    assert done.returncode == 0, done.stderr
    assert done.stderr == ""
    assert "ranging, from 1200 measurements" in done.stdout
    assert "In a replay from unknown initial poses" in done.stdout
    assert "# In a replay from" in out.read_text(encoding="utf-8")
    assert f"Settings: {out}" in done.stdout
    assert shows_color(out.with_suffix(".png"), ROBOTS[0], opacity=0.5), "the measurements are drawn"
    fitted = yaml.safe_load(out.read_text(encoding="utf-8"))
    assert fitted["motion"]["linear_scale"] == pytest.approx(0.95, abs=0.01)
    assert fitted["ranging"]["sigma"] == pytest.approx(0.1, abs=0.02)
    assert fitted["radio"]["path_loss_exponent"] == pytest.approx(3.0, abs=0.2)
    done = dgorl("run", lab, "--config", out, "--out", tmp_path / "results", "--json", "--ego", "r1", "--no-report")
    summary = json.loads(done.stdout)
    assert summary["configuration"]["ranging"]["sigma"] == fitted["ranging"]["sigma"]


@pytest.mark.slow
def test_stdout_holds_only_the_settings(dgorl: Dgorl, lab: Path) -> None:
    done = dgorl("calibrate", lab, "--truth", lab / "groundtruth.csv")
    assert done.returncode == 0, done.stderr
    merge(Configuration(), yaml.safe_load(done.stdout), "stdout")
    # These settings have no interval.
    without_interval = ("_covariance", "reciprocity")
    values = [
        line
        for line in done.stdout.splitlines()
        if line.startswith("  ") and not any(g in line for g in without_interval)
    ]
    assert all(" to " in line for line in values)
    assert "95 % interval" in done.stderr


@pytest.mark.slow
def test_json_has_every_interval(dgorl: Dgorl, lab: Path) -> None:
    done = dgorl("calibrate", lab, "--json")
    fitted = json.loads(done.stdout)
    assert [fit["section"] for fit in fitted["fits"]] == ["motion", "radio", "ranging", "bearings"]
    assert fitted["replay"]["verdict"] in ("better", "same")
    for fit in fitted["fits"]:
        assert fit["rows"] > 0
        for name, value in fit["values"].items():
            assert value["low"] <= value["value"] <= value["high"]
            assert fitted["configuration"][fit["section"]][name] == pytest.approx(
                value["value"], abs=value["high"] - value["low"]
            )


@pytest.mark.slow
def test_a_range_offset_is_fitted_without_ground_truth(dgorl: Dgorl, lab: Path, tmp_path: Path) -> None:
    log, out = tmp_path / "field", tmp_path / "field.yaml"
    log.mkdir()
    for name in ("team.yaml", "odometry.csv"):
        (log / name).write_bytes((lab / name).read_bytes())
    with (lab / "ranges.csv").open(newline="") as file:
        header, *rows = csv.reader(file)
    longer = ([t, a, b, str(float(meters) + 0.3), *rest] for t, a, b, meters, *rest in rows)
    (log / "ranges.csv").write_text("\n".join(map(",".join, [header, *longer])) + "\n")
    done = dgorl("calibrate", log, "--out", out)
    assert done.returncode == 0, done.stderr
    assert "ranging, individual fits" in done.stdout
    assert "Figure" not in done.stdout
    written, details = done.stdout.split("They are not part of the settings.")
    assert "devices, individual fits" in written
    assert "scale" not in details, "the scales of each robot are printed once"
    assert not re.search(r"^ +r\d +0 ", details, re.MULTILINE), "every fit has samples"
    assert yaml.safe_load(out.read_text(encoding="utf-8"))["ranging"]["offset"] == pytest.approx(-0.3, abs=0.1)

    def bias(*options: object) -> float:
        done = dgorl("run", log, "--out", tmp_path / "results", "--json", "--ego", "r1", "--no-report", *options)
        summary = json.loads(done.stdout)
        return median(row["value"] for row in summary["calibration"] if row["parameter"] == "range_bias")

    assert bias() == pytest.approx(0.3, abs=0.1)
    assert bias("--config", out) == pytest.approx(0.0, abs=0.1)


@pytest.mark.slow
def test_an_rssi_survey_table_is_fitted(dgorl: Dgorl, tmp_path: Path) -> None:
    table = tmp_path / "survey.csv"
    rows = [f"{site},{d},{-40 - 3 * d - (d * k) % 3}" for site, k in (("hall", 1), ("yard", 2)) for d in range(1, 15)]
    table.write_text("\n".join(["set,distance_m,rssi_dbm", *rows]))
    out = tmp_path / "radios.yaml"
    done = dgorl("calibrate", table, "--out", out)
    assert done.returncode == 0, done.stderr
    assert [line.split()[:2] for line in done.stdout.splitlines() if " 14 " in line] == [["hall", "14"], ["yard", "14"]]
    assert list(yaml.safe_load(out.read_text(encoding="utf-8"))) == ["radio"]
    assert dgorl("calibrate", table, "--out", out).returncode == 0  # It replaces its own earlier output.
    assert "--truth" in error_line(dgorl("calibrate", table, "--truth", table))


def test_unusable_inputs_and_outputs_are_explained(dgorl: Dgorl, lab: Path, tmp_path: Path) -> None:
    without_truth = tmp_path / "blind"
    without_truth.mkdir()
    for file in lab.iterdir():
        if file.name != "groundtruth.csv":
            (without_truth / file.name).write_bytes(file.read_bytes())
    for name in ("ranges", "rssi", "bearings"):
        (without_truth / f"{name}.csv").write_text(
            "".join((lab / f"{name}.csv").read_text().splitlines(keepends=True)[:3])
        )
    team_settings = yaml.safe_load((lab / "team.yaml").read_text())
    (without_truth / "team.yaml").write_text(
        yaml.safe_dump({key: value for key, value in team_settings.items() if "start" not in key})
    )
    assert "add --truth FILE" in error_line(dgorl("calibrate", without_truth))
    assert "no such file or folder" in error_line(dgorl("calibrate", tmp_path / "nowhere"))
    assert "--out must name a .yaml file" in error_line(dgorl("calibrate", lab, "--out", tmp_path / "fit"))
    team = (lab / "team.yaml").read_bytes()
    assert "would overwrite this file" in error_line(dgorl("calibrate", lab, "--out", lab / "team.yaml"))
    assert (lab / "team.yaml").read_bytes() == team

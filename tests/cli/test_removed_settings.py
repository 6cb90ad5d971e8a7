"""A file of settings can remove the entries of a log."""

import json
from dataclasses import replace
from pathlib import Path

import pytest

import dgorl
from dgorl.cli.main import main
from dgorl.findings import Finding, Level
from dgorl.logs.writer import write_folder
from tests.support.wired_team import wired_team

ENTRIES = {"devices": {"r1": {"range_offset": 0.5}}, "antennas": {"r1": [0.1, 0, 0]}, "odometry": {"r1": "skid_steer"}}


@pytest.fixture(params=["{}", "{r1: null}"], autouse=True)
def _files(request: pytest.FixtureRequest, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)
    write_folder(replace(wired_team(seconds=3.0), configuration=ENTRIES), Path("log"))
    Path("less.yaml").write_text("".join(f"{section}: {request.param}\n" for section in ENTRIES))


def test_a_run_does_without_the_entries(capsys: pytest.CaptureFixture[str]) -> None:
    assert main(["run", "log", "--config", "less.yaml", "--no-report", "--json"]) == 0
    used = json.loads(capsys.readouterr().out)["configuration"]
    assert [used[section] for section in ENTRIES] == [{}, {}, {}]


def test_the_doctor_writes_the_removals_with_its_repairs(monkeypatch: pytest.MonkeyPatch) -> None:
    devices = {"r2": {"linear_scale": 2.0}}
    repair = Finding("fit", Level.WARNING, "r2 is slow", "check it", {"devices": devices})
    monkeypatch.setattr("dgorl.cli.commands.doctor.examine", lambda _: [repair])
    assert main(["doctor", "log", "--config", "less.yaml", "--write", "repairs.yaml"]) == 0
    used = dgorl.open("log").settings("repairs.yaml")
    assert (used.devices, used.antennas, used.odometry) == (devices, {}, {})

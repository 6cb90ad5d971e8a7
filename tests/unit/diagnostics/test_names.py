"""Misspelled robot names in settings and tables are reported with the likely spelling."""

from pathlib import Path
from typing import Any

import pytest

from dgorl import Localizer
from dgorl.cli.main import main
from dgorl.findings import Level
from dgorl.live.telemetry.observer import Observer
from dgorl.logs import formats
from dgorl.logs.names import similar_name
from dgorl.tools.diagnostics.log import check_log
from dgorl.tools.diagnostics.setting_names import check_setting_names
from dgorl.tools.diagnostics.team import Heard, diagnosis
from tests.support.live.bench import Bench


@pytest.fixture
def folder(tmp_path: Path) -> Path:
    log = tmp_path / "log"
    log.mkdir()
    rows = "".join(f"{t},{robot},0,0\n" for t in range(4) for robot in ("r1", "r3"))
    (log / "odometry.csv").write_text(f"t,robot,v,omega\n{rows}")
    (log / "ranges.csv").write_text("t,from,to,range\n1,r1,r3,4.0\n2,r1,r3,4.1\n")
    return log


@pytest.mark.parametrize(
    ("name", "expected"),
    [
        *((name, "r3") for name in ("R3", "robot3", "r_03", "3")),
        *((name, None) for name in ("r4", "robot4", "anchor1", "door")),
        ("jakal", "Jackal"),
    ],
)
def test_similar_names(name: str, expected: str | None) -> None:
    assert similar_name(name, ["r1", "r3", "robot5", "Jackal"]) == expected


@pytest.mark.parametrize(
    ("settings", "advice"),
    [
        ({"odometry": {"R3": "skid_steer"}}, ["did you mean `r3`?"]),
        ({"odometry": {"defualt": "skid_steer"}}, ["did you mean `default`?"]),
        ({"devices": {"R3": {"linear_scale": 1.1}}}, ["did you mean `r3`?"]),
        ({"devices": {"default": {"linear_scale": 1.1}}}, ["the names are r1, r3"]),
        ({"antennas": {"r7": [0, 0, 1]}}, ["the names are r1, r3"]),
        ({"odometry": {"default": "skid_steer", "r1": "differential"}}, []),
        ({"beacons": {"door": None}, "antennas": {"door": [0, 0, 1]}}, []),
    ],
)
def test_settings_for_unknown_names(folder: Path, settings: dict[str, Any], advice: list[str]) -> None:
    log = formats.read(folder)
    assert [finding.advice for finding in check_setting_names(log, log.settings(settings))] == advice


def test_a_swap_with_an_unknown_name_is_not_called_harmless(folder: Path) -> None:
    log = formats.read(folder)
    (finding,) = check_setting_names(log, log.settings({"corrections": [{"sensors": ["range"], "swap": ["r1", "R3"]}]}))
    assert finding.what == "`corrections` names `R3`, but the log has no robot or beacon of that name"


def test_a_misspelled_beacon(folder: Path) -> None:
    (folder / "ranges.csv").write_text("t,from,to,range\n1,r1,door,4.0\n")
    log = formats.read(folder)
    (finding,) = check_setting_names(log, log.settings({"beacons": {"Door": None, "crate": None}}))
    assert finding.advice == "did you mean `door`?"


@pytest.mark.parametrize("command", [["doctor"], ["run", "--no-report"]])
def test_commands_warn_and_succeed(
    command: list[str], folder: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.chdir(folder.parent)
    monkeypatch.setattr("dgorl.cli.commands.doctor.installation", lambda **_: ())
    Path("mine.yaml").write_text("odometry: {R3: skid_steer}\n")
    assert main([*command, "log", "--config", "mine.yaml"]) == 0
    printed = " ".join(capsys.readouterr().out.split())
    assert "`odometry.R3` has no effect" in printed
    assert "you mean `r3`?" in printed


def test_the_doctor_needs_a_log_for_a_configuration(capsys: pytest.CaptureFixture[str]) -> None:
    assert main(["doctor", "--config", "mine.yaml"]) != 0
    assert "give a log" in capsys.readouterr().err


def test_a_misspelled_name_in_the_gyro_table(folder: Path) -> None:
    (folder / "imu.csv").write_text("t,robot,yaw_rate\n1,robot3,0\n2,robot3,0\n")
    log = formats.read(folder)
    (finding,) = (f for f in check_log(log) if f.level == Level.PROBLEM)
    assert "spell the name alike (is it the same as `r3`?)" in finding.advice
    assert "beacons" not in finding.advice
    assert any("is `robot3` the same as `r3`?" in note for note in log.notes)


@pytest.mark.parametrize("name", ["R1", "default"])
def test_a_device_that_the_team_lacks_is_named_by_the_library_the_agent_and_the_doctor(
    name: str, tmp_path: Path
) -> None:
    expected = f"`devices` names `{name}`, but the team's names are p1, r1"
    with Bench(tmp_path) as bench:
        team = bench.team(f"robots: [r1]\nodometry: {{p1: none}}\ndevices: {{p1: {{}}, {name}: {{range_offset: 0.1}}}}")
        ((what, _),) = bench.start("r1", team).warnings
    assert what.startswith(expected)
    findings = diagnosis(Heard(team, Observer(team.roster), (), 0.0, 1.0), lambda _: "")
    assert [finding.what for finding in findings if finding.area == "config"] == [what]
    with pytest.warns(UserWarning, match=expected):
        Localizer("r1", team.configuration, robots=team.robots)

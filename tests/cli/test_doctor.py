"""Tests of ``dgorl doctor`` on installations and logs. Live teams are covered in live/test_monitor.py."""

import json
import shutil
import subprocess
from collections import Counter
from pathlib import Path

import pytest

from dgorl.cli.commands.doctor import FIT, _verdict
from dgorl.findings import warning
from dgorl.logs.writer import write_folder
from dgorl.sensing.faults import FIX, SITE_MAP
from tests.support.commandline import ENVIRONMENT, Dgorl, command, on_terminal
from tests.support.wired_team import swapped_radios, wired_team, with_mistakes


@pytest.fixture(scope="module")
def log(dgorl: Dgorl, tmp_path_factory: pytest.TempPathFactory) -> Path:
    """A log of three robots that are close to each other and have all sensors."""
    log = tmp_path_factory.mktemp("logs") / "close"
    options = ("--robots", 3, "--steps", 12, "--area", 15, "--sensors", "rssi,range,bearing")
    done = dgorl("simulate", *options, "--out", log)
    assert done.returncode == 0, done.stderr
    return log


def test_this_installation_passes_the_checks(dgorl: Dgorl) -> None:
    done = dgorl("doctor")
    assert done.returncode == 0, done.stdout + done.stderr
    assert "the compiled core works" in done.stdout
    assert done.stdout.splitlines()[-1].startswith(("No problem was found.", "No problem was found, with"))


@pytest.mark.parametrize(
    ("areas", "opening"),
    [
        ((FIT,), "Some measurements do not fit:"),
        ((FIT, FIX), "Some fixes are not as they are stated:"),
        ((FIT, FIX, SITE_MAP), "The site map does not fit:"),
    ],
)
def test_the_last_sentence_names_the_cause_of_the_other_warnings(areas: tuple[str, ...], opening: str) -> None:
    findings = [warning(area, "a symptom", "a remedy") for area in areas]
    assert _verdict(Counter(each.level for each in findings), findings).startswith(opening)


def test_a_valid_log_passes_and_is_summarized(dgorl: Dgorl, log: Path) -> None:
    done = dgorl("doctor", log, "--json")
    assert done.returncode == 0, done.stderr
    result = json.loads(done.stdout)
    assert result["well"] is True
    messages = [finding["what"] for finding in result["findings"] if finding["area"] == "log"]
    assert f"{log}: 3 robots (r1, r2, r3)" in messages[0]
    assert {line.split(":")[0] for line in messages} >= {"rssi", "range", "bearing", "r1", "r2", "r3"}


def test_a_robot_without_links_is_a_problem(dgorl: Dgorl, log: Path, tmp_path: Path) -> None:
    modified = tmp_path / "log"
    shutil.copytree(log, modified)
    for name in ("rssi.csv", "ranges.csv", "bearings.csv"):
        header, *rows = (modified / name).read_text().splitlines(keepends=True)
        (modified / name).write_text(header + "".join(row for row in rows if "r3" not in row.split(",")[1:3]))
    done = dgorl("doctor", modified)
    assert done.returncode == 1
    assert "✗ log     no measurement links r3 to the rest" in done.stdout
    assert done.stderr.startswith("dgorl: 1 problem found, starting with log: no measurement links r3")
    assert done.stderr.count("\n") == 1


@pytest.mark.long
def test_a_problem_is_shown_once_on_a_terminal(tmp_path: Path) -> None:
    """The error repeats the problem only if standard output is not a terminal."""
    shown = on_terminal("doctor", tmp_path / "gone")
    assert shown.count("no such file or folder") == 1
    assert "dgorl: 1 problem found: see above" in shown


@pytest.mark.long
def test_a_warning_is_reported_without_failing(dgorl: Dgorl, log: Path, tmp_path: Path) -> None:
    """An odometry gap of two seconds gives a warning and exit code 0."""
    modified = tmp_path / "log"
    shutil.copytree(log, modified)
    header, *rows = (modified / "odometry.csv").read_text().splitlines(keepends=True)
    removed = [row for row in rows if "r2" in row and 1.9 < float(row.split(",")[0]) < 3.9]
    (modified / "odometry.csv").write_text(header + "".join(row for row in rows if row not in removed))
    done = dgorl("doctor", modified)
    assert done.returncode == 0
    assert "! log     r2: the odometry has 1 gap of more than 1 s" in done.stdout
    assert "No problem was found." not in done.stdout
    assert "see the 1 warning marked with !" in done.stdout.splitlines()[-1]
    assert json.loads(dgorl("doctor", modified, "--json").stdout)["well"] is False


def test_a_robot_without_odometry_is_a_problem(dgorl: Dgorl, log: Path, tmp_path: Path) -> None:
    modified = tmp_path / "log"
    shutil.copytree(log, modified)
    header, *rows = (modified / "odometry.csv").read_text().splitlines(keepends=True)
    (modified / "odometry.csv").write_text(header + "".join(row for row in rows if "r3" not in row))
    done = dgorl("doctor", modified)
    assert done.returncode == 1
    assert "✗ log     r3: there is no odometry" in done.stdout
    assert "No problem was found." not in done.stdout


def test_unreadable_inputs_are_reported(dgorl: Dgorl, tmp_path: Path) -> None:
    bad = tmp_path / "team.yaml"
    bad.write_text("team: lab\nrobots: {}\n")
    done = dgorl("doctor", tmp_path / "gone", "--team", bad, "--journal", tmp_path / "gone.journal")
    assert done.returncode == 1
    assert f"✗ log     {tmp_path / 'gone'}: no such file or folder" in done.stdout
    assert f"✗ journal {tmp_path / 'gone.journal'}: no such file" in done.stdout
    assert f"✗ network {bad}:2: `robots` must map names to keys" in done.stdout
    assert "dgorl: 3 problems found" in done.stderr


@pytest.mark.long
def test_a_missing_network_is_reported(tmp_path: Path) -> None:
    """The command runs in a network namespace that has only a loopback interface."""
    (tmp_path / "team.yaml").write_text("team: lab\ninsecure: true\nrobots: [r1, r2]\ntransport: {multicast: true}\n")
    unshare = ["unshare", "-rn"]
    try:
        if done := subprocess.run([*unshare, "true"], capture_output=True, text=True, check=False).stderr:
            pytest.skip(f"network namespaces are unavailable: {done.strip()}")
    except FileNotFoundError:
        pytest.skip("network namespaces are unavailable: no unshare")
    argv = [*unshare, *command("doctor", "--team", tmp_path / "team.yaml", "--seconds", "0.5")]
    result = subprocess.run(argv, capture_output=True, text=True, env=ENVIRONMENT, timeout=120, check=False)
    assert result.returncode == 1
    assert "✗ network this machine has no network: no interface has an address" in result.stdout


@pytest.mark.slow
def test_a_poor_run_leads_to_the_doctor_whose_settings_correct_the_mistake(dgorl: Dgorl, tmp_path: Path) -> None:
    log, repairs, mine = tmp_path / "log", tmp_path / "repairs.yaml", tmp_path / "mine.yaml"
    write_folder(with_mistakes(wired_team(seconds=40.0), swapped_radios("r2", "r3")), log)
    mine.write_text("period: 2.5\n")
    done = dgorl("run", log, "--config", mine, "--no-report", "--out", tmp_path / "before")
    assert f"dgorl doctor {log} --config {mine} --write repairs.yaml" in " ".join(done.stdout.split())
    done = dgorl("doctor", log, "--config", mine, "--write", repairs)
    assert done.returncode == 1
    assert "the radios of r2 and r3 are swapped" in done.stdout
    assert "set `corrections: [{sensors: [range], swap: [r2, r3]}]`" in done.stdout
    done = dgorl("run", log, "--config", repairs, "--no-report", "--json", "--out", tmp_path / "after")
    summary = json.loads(done.stdout)
    assert (summary["configuration"]["period"], summary.get("diagnosis", [])) == (2.5, [])
    assert summary["team"]["position_rmse_m"] < 0.4


def test_the_doctor_does_not_overwrite_a_file_of_the_user(dgorl: Dgorl, log: Path, tmp_path: Path) -> None:
    (mine := tmp_path / "team.yaml").write_text("window: 20\n")
    done = dgorl("doctor", log, "--write", mine)
    assert (done.returncode, mine.read_text()) == (1, "window: 20\n")
    assert "team.yaml" in done.stderr
    assert "--write needs either a log or a journal" in dgorl("doctor", "--write", tmp_path / "new.yaml").stderr

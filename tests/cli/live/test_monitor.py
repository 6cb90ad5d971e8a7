"""Tests of ``dgorl monitor`` and ``dgorl doctor`` with real agents on loopback."""

import json
import os
import pty
import signal
import subprocess
import time
from collections.abc import Callable, Iterator
from dataclasses import replace
from pathlib import Path
from subprocess import CompletedProcess

import pytest

from dgorl.live.team_file import TeamFile
from dgorl.live.transport.network import zenoh_settings
from dgorl.live.transport.zenoh import open_session
from dgorl.protocol.bundles.keys import load_key
from tests.support.commandline import INTERRUPTED, Dgorl, command, error_line
from tests.support.live.live_team import LiveTeam, live_team
from tests.support.live.ports import free_port

pytestmark = pytest.mark.long


def retry(dgorl: Dgorl, arguments: tuple[object, ...], is_ready: Callable[[str], bool]) -> CompletedProcess[str]:
    """Run a command until its output satisfies ``is_ready``, and return the last run.

    It retries for up to a minute, because an agent can be late on a busy machine.
    """
    deadline = time.monotonic() + 60
    while True:
        done = dgorl(*arguments)
        if (done.stdout and is_ready(done.stdout)) or time.monotonic() > deadline:
            return done


def until(dgorl: Dgorl, arguments: tuple[object, ...], is_ready: Callable[[str], bool]) -> str:
    """Run the monitor until its output satisfies ``is_ready``, and return that output."""
    done = retry(dgorl, ("monitor", *arguments), is_ready)
    assert done.returncode == 0, done.stderr
    return done.stdout


@pytest.fixture(scope="module")
def team(tmp_path_factory: pytest.TempPathFactory, dgorl: Dgorl) -> Iterator[LiveTeam]:
    """Three running agents, of which r3 uses a different team file."""
    with live_team(tmp_path_factory.mktemp("team")) as agents:
        agents.start("r1")
        agents.start("r2")
        agents.start("r3", agents.write("other.yaml", {"history": 60.0}))
        until(
            dgorl,
            ("--team", agents.file, "--once", "--json", "--seconds", "3"),
            lambda text: all(robot["says"] for robot in json.loads(text)["robots"].values()),
        )
        yield agents


def test_once_prints_a_table(dgorl: Dgorl, team: LiveTeam) -> None:
    def tracked(text: str) -> bool:
        rows = [line.split() for line in text.splitlines()]
        return any(row[:1] == ["r1"] and "r2" in row and "tracked" in row for row in rows)

    text = until(dgorl, ("--team", team.file, "--once"), lambda text: tracked(text) and "3 of 3 robots" in text)
    assert tracked(text), text
    assert "Team lab: 3 of 3 robots are reporting" in text
    assert "r3: uses a different team.yaml" in text


def test_one_robot_as_json(dgorl: Dgorl, team: LiveTeam) -> None:
    def is_ready(text: str) -> bool:
        robot = json.loads(text)["robots"]["r1"]
        is_tracked = robot["says"] and robot["says"]["peers"].get("r2", {}).get("status") == "tracked"
        return bool(is_tracked) and abs(robot["clock"]["ahead_s"]) < 0.5

    arguments = ("--team", team.file, "--once", "--json", "--robot", "r1")
    state = json.loads(until(dgorl, arguments, is_ready))
    assert state["team"] == "lab"
    assert list(state["robots"]) == ["r1"]
    robot = state["robots"]["r1"]
    assert robot["same_team_file"] is True
    assert abs(robot["clock"]["ahead_s"]) < 0.5
    peer = robot["says"]["peers"]["r2"]
    assert (peer["status"], peer["reason_code"]) == ("tracked", "none")
    assert peer["pose"][:2] == pytest.approx([3.0, 0.0], abs=0.5)
    assert 0.0 < peer["position_sigma_m"] < 1.0
    assert robot["says"]["loss"]["r2"] < 0.5
    assert robot["says"]["sent_bytes_per_s"] > 0


def test_monitoring_sends_nothing_to_the_robots(dgorl: Dgorl, team: LiveTeam) -> None:
    """The robots do not see the monitor as a member of the network."""

    def present(text: str) -> list[str]:
        return (json.loads(text)["robots"]["r1"]["says"] or {"present": []})["present"]

    text = until(dgorl, ("--team", team.file, "--once", "--json"), lambda text: {"r2", "r3"} <= {*present(text)})
    assert present(text) == ["r2", "r3"]


@pytest.mark.slow
@pytest.mark.parametrize("terminal", [False, True], ids=["pipe", "terminal"])
def test_the_table_updates_until_interrupted(team: LiveTeam, terminal: bool) -> None:
    read_end, write_end = pty.openpty() if terminal else os.pipe()
    process = subprocess.Popen(
        command("monitor", "--team", team.file, "--every", "0.5"),
        stdout=write_end,
        stderr=subprocess.PIPE,
        env=INTERRUPTED,
    )
    os.close(write_end)
    text, deadline = b"", time.monotonic() + 60
    while text.count(b"Team lab") < 3 and time.monotonic() < deadline:
        text += os.read(read_end, 65536)
    process.send_signal(signal.SIGINT)
    try:
        while os.read(read_end, 65536):
            pass
    except OSError:  # The terminal was closed.
        pass
    _, errors = process.communicate(timeout=60)
    os.close(read_end)
    assert text.count(b"Team lab") >= 3
    assert process.returncode == 130
    assert errors == b"interrupted\n"
    assert (b"\x1b[" in text) == terminal


def test_the_viewer_writes_a_png(dgorl: Dgorl, team: LiveTeam, tmp_path: Path) -> None:
    picture = tmp_path / "live.png"
    done = dgorl("monitor", "--team", team.file, "--viewer", "--once", "--out", picture)
    assert done.returncode == 0, done.stderr
    assert picture.read_bytes().startswith(b"\x89PNG")
    assert list(tmp_path.glob("[!.]*")) == [picture]


def test_doctor_names_the_robot_with_another_team_file(dgorl: Dgorl, team: LiveTeam) -> None:
    arguments = ("doctor", "--team", team.file, "--journal", team.folder / "r1.journal", "--seconds", "3")
    expected = ("r3: a different team.yaml is in use (hash", "r1 is on the network, dgorl", "in use by an agent")
    done = retry(dgorl, arguments, lambda text: all(part in text for part in expected))
    assert done.returncode == 1
    assert all(part in done.stdout for part in expected), done.stdout
    assert done.stderr.startswith("dgorl: ")
    assert done.stderr.count("\n") == 1


def test_doctor_reports_missing_robots_as_json(dgorl: Dgorl, tmp_path: Path) -> None:
    with live_team(tmp_path) as team:
        team.start("r1")
        arguments = ("doctor", "--team", team.file, "--json", "--seconds", "3")
        done = retry(dgorl, arguments, lambda text: text.count('"problem"') == 2)
    assert done.returncode == 1
    result = json.loads(done.stdout)
    assert result["well"] is False
    problems = [finding["what"] for finding in result["findings"] if finding["level"] == "problem"]
    assert len(problems) == 2
    for robot, problem in zip(("r2", "r3"), problems, strict=True):
        address = team.data["transport"]["addresses"][robot]
        assert problem == f"{robot} is not on the network ({address}: the machine answers, but no agent listens)"


def test_invalid_names_on_the_network_are_counted_but_not_printed(dgorl: Dgorl, team: LiveTeam) -> None:
    """Any network participant can choose a name that contains escape sequences or line breaks."""
    names = ("\x1b]0;owned\x07", "y\n✓ network nobody to see here", "\x9b1mz")
    endpoint = f"tcp/127.0.0.1:{free_port()}"
    watched = team.write("watched.yaml", {"transport": {**team.data["transport"], "connect": [endpoint]}})
    member = TeamFile.read(team.file).network_for(load_key(team.folder / "r3.key"))
    settings = zenoh_settings(replace(member, addresses={"r3": endpoint}), "r3", team.folder)
    with open_session(settings) as outsider:
        tokens = [outsider.liveliness().declare_token(f"dgorl/lab/{name}/alive") for name in names]
        doctor = retry(
            dgorl, ("doctor", "--team", watched, "--seconds", "2"), lambda text: "not valid robot names: 3" in text
        )
        monitor = retry(
            dgorl, ("monitor", "--team", watched, "--once"), lambda text: "not valid robot names: 3" in text
        )
        for token in tokens:
            token.undeclare()
    output = doctor.stdout + doctor.stderr + monitor.stdout + monitor.stderr
    assert all(c.isprintable() or c == "\n" for c in output)
    assert not any(word in output for word in ("owned", "nobody to see", "1mz"))
    assert "whose names are not valid robot names: 3" in doctor.stdout
    assert "whose names are not valid robot names: 3" in monitor.stdout


def test_a_silent_team_is_an_error(dgorl: Dgorl, tmp_path: Path) -> None:
    with live_team(tmp_path) as team:
        done = dgorl("monitor", "--team", team.file, "--once", "--seconds", "0.5")
        assert "no robot reported within 0.5 s; run `dgorl doctor --team" in error_line(done)


@pytest.mark.parametrize(
    ("arguments", "message"),
    [
        (["--robot", "r7", "--once"], "no robot is called `r7`"),
        (["--out", "x.png"], "--viewer"),
        (["--every", "0"], "must be positive"),
        (["--viewer", "--once"], "--out FILE.png"),
    ],
)
def test_invalid_options_are_refused(dgorl: Dgorl, tmp_path: Path, arguments: list[str], message: str) -> None:
    with live_team(tmp_path) as team:
        assert message in error_line(dgorl("monitor", "--team", team.file, *arguments))

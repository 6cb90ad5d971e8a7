"""Three real agents in separate network namespaces, connected by an Ethernet that loses every fifth frame."""

import json
import subprocess
import sys
import time
from collections.abc import Callable, Iterator
from pathlib import Path

import pytest
import yaml

from dgorl.protocol.bundles.keys import make_key
from dgorl.protocol.journal.schema import read_data_column
from dgorl.tools.fleet.results import check, reports_of
from tests.support.live.ethernet import Ethernet, missing_requirement
from tests.support.live.real_team import STARTUP_REJECTIONS, agents, play, prepare, simulated

pytestmark = pytest.mark.long

LOSS, DELAY = 0.2, (0.01, 0.03)


@pytest.fixture
def ethernet(tmp_path: Path) -> Iterator[Ethernet]:
    reason = missing_requirement(tmp_path)
    if reason:
        pytest.skip(f"network namespaces are unavailable: {reason}")
    ethernet = Ethernet(tmp_path / "ports", LOSS, DELAY)
    yield ethernet
    ethernet.close()


@pytest.mark.slow
def test_agents_in_separate_network_namespaces_agree(ethernet: Ethernet, tmp_path: Path) -> None:
    fleet = simulated(tmp_path / "live", seconds=15.0, settle=10.0)
    addresses = {robot: f"10.0.0.{number}" for number, robot in enumerate(fleet.log.robots, 1)}
    prepare(fleet, addresses={robot: f"tcp/{address}:7447" for robot, address in addresses.items()})

    def command(robot: str) -> list[str]:
        return ethernet.command(f"{addresses[robot]}/24", *fleet.command(robot))

    with agents(fleet, command) as processes:
        for _ in play(fleet, processes):
            pass
    assert ethernet.forwarded > 300
    assert 0.8 * LOSS < ethernet.lost / (ethernet.lost + ethernet.forwarded) < 1.2 * LOSS

    reports = reports_of(fleet)
    for robot, robot_reports in reports.items():
        others = tuple(sorted(set(fleet.log.robots) - {robot}))
        assert [name for name, _ in sorted(read_data_column(robot_reports[-1].data))] == list(fleet.log.robots)
        assert all(robot_reports[-1].peers[other].pose is not None for other in others)
        assert robot_reports[-1].rejected.keys() <= STARTUP_REJECTIONS
        # This does not hold at every update: a peer counts as absent after 3 s of silence, and TCP's
        # exponential backoff stalls that long when four frames or acknowledgments in a row are lost.
        assert any(set(report.present) == set(others) for report in robot_reports), {
            report.present for report in robot_reports
        }
    result = check(fleet, reports)
    assert (result.robots, result.data, result.estimates) == (fleet.log.robots, True, True), result.differences


@pytest.mark.slow
def test_an_agent_joins_when_its_address_appears(tmp_path: Path) -> None:
    """At boot, an agent may start before the network. It logs this and connects once the network is up."""
    reason = missing_requirement(tmp_path)
    if reason:
        pytest.skip(f"network namespaces are unavailable: {reason}")
    robots = ("r1", "r2", "r3")
    keys = {robot: {"key": make_key(tmp_path / f"{robot}.key").public} for robot in robots}
    team = {"team": "lab", "robots": keys, "transport": {"multicast": True}}
    (tmp_path / "team.yaml").write_text(yaml.safe_dump(team))
    lease, move = tmp_path / "lease", tmp_path / "move"
    addresses = {"r1": "10.0.7.1/24", "r2": f"10.0.7.2/24@{lease}", "r3": f"10.0.7.3/24@{lease},10.0.7.33/24@{move}"}
    ethernet = Ethernet(tmp_path / "late", 0.0, (0.0, 0.001))
    processes = []
    try:
        for robot, address in addresses.items():
            argv = ["agent", "--robot", robot, "--team", "team.yaml", "--key", f"{robot}.key"]
            argv += ["--journal", f"{robot}.journal"]
            with (tmp_path / f"{robot}.jsonl").open("wb") as out, (tmp_path / f"{robot}.log").open("wb") as errors:
                command = ethernet.command(address, sys.executable, "-m", "dgorl", *argv)
                processes.append(subprocess.Popen(command, stdout=out, stderr=errors, cwd=tmp_path))
        assert until(lambda: all("no network" in (tmp_path / f"{robot}.log").read_text() for robot in ("r2", "r3")))
        lease.touch()
        assert until(lambda: all(connected_at(tmp_path, robot) > 0.0 for robot in robots))
        move.touch()
        assert until(lambda: (tmp_path / "r3.log").read_text().count('"joined"') == 2)
        assert until(lambda: connected_at(tmp_path, "r3", move.stat().st_mtime + 3.0) > 0.0)
    finally:
        for process in processes:
            process.terminate()
        for process in processes:
            process.wait(60)
        ethernet.close()
    logs = {robot: list(map(json.loads, (tmp_path / f"{robot}.log").read_text().splitlines())) for robot in robots}
    events = {robot: [record["event"] for record in log] for robot, log in logs.items()}
    for robot in ("r2", "r3"):
        assert 1 <= sum(event.startswith("no network") for event in events[robot]) <= 2
    assert not any("network" in event for event in events["r1"])
    assert {robot: result.count("joined") for robot, result in events.items()} == {"r1": 1, "r2": 1, "r3": 2}
    first, again = (record for record in logs["r3"] if record["event"] == "joined")
    assert first["epoch"] == again["epoch"], "the agent continues its epoch"


def until(condition: Callable[[], bool]) -> bool:
    """Return whether the condition becomes true within a minute."""
    deadline = time.monotonic() + 60.0
    while not condition() and time.monotonic() < deadline:
        time.sleep(0.2)
    return condition()


def connected_at(folder: Path, robot: str, since: float = 0.0) -> float:
    """Return the first time after ``since`` [s] at which a robot was connected to both others, or 0 if never."""
    lines = (folder / f"{robot}.jsonl").read_bytes().splitlines(keepends=True)
    reports = [json.loads(line) for line in lines if line.endswith(b"\n")]
    return next((report["stamp"] for report in reports if len(report["present"]) == 2 and report["stamp"] > since), 0.0)

"""A Python program steers through a real agent, and one controller runs in the simulator and live."""

import json
import socket
import subprocess
import sys
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from math import inf
from pathlib import Path

import pytest
from examples.formation import slot_error
from examples.triangle import Triangle

import dgorl
from dgorl import Client, ClosedLoop, Configuration, Guard, Odometry, PowerLoss, Range, Status, Wheels
from tests.support.live.ports import free_port

EXAMPLES = Path(__file__).parents[3] / "examples"
TEAM = "team: barn\ninsecure: true\nrobots: [r1, r2]\ntransport: {addresses: {r1: tcp/127.0.0.1:0}}\n"


@contextmanager
def agent_in(folder: Path, endpoint: str) -> Iterator[None]:
    (folder / "team.yaml").write_text(TEAM, encoding="utf-8")
    command = [sys.executable, "-m", "dgorl", "agent", "--robot", "r1", "--team", "team.yaml", "--local", endpoint]
    with subprocess.Popen([*command, "--journal", "r1.journal"], cwd=folder, stdout=subprocess.DEVNULL) as agent:
        try:
            yield
        finally:
            agent.kill()


def feed_until(client: Client, is_done: Callable[[dgorl.Estimate], object]) -> dgorl.Estimate:
    before = began = time.time()
    while (estimate := client.estimate()) is None or not is_done(estimate):
        assert before < began + 60
        time.sleep(0.05)
        now = time.time()
        client.add(Odometry("r1", before, now, 0.2, 0.0))
        client.add(Range("r1", "r2", now, 3.0 + now % 0.01))
        before = now
    return estimate


def has_fresh_data(estimate: dgorl.Estimate) -> bool:
    fresh = estimate.fresh.get("r2")
    return estimate.age < 0.3 and estimate.twist[0] > 0.1 and fresh is not None and fresh.ranges[-1][0] < 0.15


@pytest.mark.long
def test_a_client_waits_for_its_agent_and_outlives_a_restart(tmp_path: Path) -> None:
    endpoint, guard = f"tcp/127.0.0.1:{free_port()}", Guard()
    with Client("r1", endpoint) as client:
        assert (client.estimate(), client.age) == (None, inf)
        for _ in range(2):
            with agent_in(tmp_path, endpoint):
                estimate = feed_until(client, has_fresh_data)
                assert estimate["r2"].status is Status.ISOLATED
                assert estimate.fresh["r2"].ranges[-1][1] == pytest.approx(3.0, abs=0.02)
                feed_until(client, lambda estimate: guard.filter(estimate, 0.2, 0.0)[0] == 0.2)
                client.errors.clear()
                client.add(Range("r1", "r9", time.time(), 1.0))
                feed_until(client, lambda _: any("r9" in error for error in list(client.errors)))
            stale = feed_until(client, lambda estimate: estimate.age > 1.1)
            assert guard.filter(stale, 0.2, 0.0) == (0.0, 0.0)
    with pytest.raises(dgorl.DgorlError, match="closed"):
        client.moved()


def test_a_client_refuses_what_no_agent_would_take() -> None:
    with pytest.raises(dgorl.DgorlError, match="must be on loopback"):
        Client("r1", "udp/127.0.0.1:1")
    with Client("r1", f"tcp/127.0.0.1:{free_port()}") as client, pytest.raises(dgorl.MeasurementError, match="r2 has"):
        client.add(Range("r2", "r1", 0.0, 1.0))


@pytest.mark.slow
@pytest.mark.parametrize("is_live", [False, True])
def test_one_controller_holds_its_formation_in_the_simulator_and_against_live_agents(is_live: bool) -> None:
    assert len((EXAMPLES / "triangle.py").read_text(encoding="utf-8").splitlines()) < 60
    starts = {"r1": (0.0, 0.0, 0.0), "r2": (-2.0, 2.0, 1.0), "r3": (-1.0, -3.0, -2.0)}
    loop = ClosedLoop(starts, Configuration(odometry={"default": "differential"}), wheels=Wheels())
    steps = dgorl.run_live(loop, Triangle, 150.0) if is_live else loop.run({n: Triangle() for n in starts}, 150.0)
    held = 0
    for step in steps:
        held = held + 1 if slot_error(step) < 1.0 and step.commands.get("r1", (0.0,))[0] > 0.4 else 0
        if held == 100:
            break
    assert held == 100
    assert step.contacts == 0


@pytest.mark.slow
def test_live_robots_locate_each_other_through_anchors_without_a_range_between_them() -> None:
    starts = {"r1": (0.0, 0.0, 0.0), "r2": (-2.0, 2.0, 1.0)}
    site = Configuration(beacons={"a1": (-8.0, -6.0), "a2": (9.0, -5.0), "a3": (0.0, 9.0)})
    loop = ClosedLoop(starts, site, known_starts=True, anchors_only=True)
    estimates = (step.estimates["r1"] for step in dgorl.run_live(loop, Triangle, 60.0) if "r1" in step.estimates)
    located = next(each for each in estimates if "r2" in each.peers and each["r2"].pose is not None)
    assert not any(each.ranges for name, each in located.fresh.items() if name == "r2")


@pytest.mark.slow
def test_a_power_loss_ends_the_processes_of_a_live_robot() -> None:
    starts = {"r1": (0.0, 0.0, 0.0), "r2": (-2.0, 2.0, 1.0)}
    *_, last = dgorl.run_live(ClosedLoop(starts, troubles=[PowerLoss("r1", 3.0)]), Triangle, 8.0)
    assert list(last.estimates) == ["r2"]
    assert 3.0 < last.estimates["r2"]["r1"].age < inf


@pytest.mark.long
@pytest.mark.parametrize("flags", [[], ["--estimates"]])
def test_the_laptop_example_answers_each_robot(flags: list[str]) -> None:
    command = [sys.executable, str(EXAMPLES / "laptop.py"), "--port", "0", *flags]
    with (
        subprocess.Popen(command, stdout=subprocess.PIPE, text=True) as laptop,
        socket.socket(type=socket.SOCK_DGRAM) as link,
    ):
        try:
            link.connect(("127.0.0.1", int(laptop.stdout.readline().rpartition(":")[2])))
            link.settimeout(30)
            link.send(b"r9\n{}")
            began, before, answers = time.monotonic(), 0.0, []
            while before < 4.5:  # The guard creeps for 3 s, because the third robot has no ranges.
                now = time.monotonic() - began + 0.1
                odometry = json.dumps({"type": "odometry", "start": before, "end": now, "v": 0, "omega": 0})
                ranged = json.dumps({"type": "range", "stamp": now, "peer": "r2", "range": 3 + now / 100})
                link.send(f"r2\n{odometry}".encode())
                link.send(f"r1\n{odometry}\n{ranged}".encode())
                answers += [json.loads(link.recv(65535)) for _ in range(2)]
                before = now
            if not flags:
                laptop.terminate()
                assert laptop.wait(30) == 0
                link.setblocking(False)
                with suppress(BlockingIOError):
                    while True:
                        answers.append(json.loads(link.recv(65535)))
                assert answers[-2:] == [{"v": 0.0, "omega": 0.0}] * 2
        finally:
            laptop.kill()
    if flags:
        assert {dgorl.read_estimate(answer).robot for answer in answers} == {"r1", "r2"}
    else:
        assert max(answer["v"] for answer in answers) > 0.2  # They begin their maneuvers.

"""A monitor shows reason codes, velocities and link states, which an agent sends only while it is watched."""

from dataclasses import replace

import numpy as np
import pytest

from dgorl import Range, Scenario, se2
from dgorl.cli.watch_table import remarks
from dgorl.live.telemetry.observer import Observer
from dgorl.live.telemetry.snapshot import snapshot
from dgorl.live.transport.transport import TELEMETRY
from dgorl.simulation.recording import record_motion
from dgorl.simulation.world import move
from tests.support.live.lab import Lab
from tests.support.live.memory import MemoryTransport


def watch(folder, seconds: float):
    """Run two robots whose ranges freeze after 1 s. Return the team and the messages that a monitor receives."""
    away = np.array([[0.0, 0.0, np.pi], [3.0, 0.0, 0.0]])  # A constant range is stale only if the distance changes.
    scenario = Scenario(robots=2, steps=round(2 * seconds), sensors=("range",), motion="straight")
    poses = np.array([se2.compose(away, [0.25 * step, 0.0, 0.0]) for step in range(scenario.steps + 1)])
    log = record_motion(scenario, replace(move(scenario), poses=poses))
    frozen = next(m.range for m in log.measurements if isinstance(m, Range) and m.stamp >= 1.0)
    rows = (replace(m, range=frozen) if isinstance(m, Range) and m.stamp >= 1.0 else m for m in log.measurements)
    lab = Lab(replace(log, measurements=tuple(rows)), folder)
    monitor = lab.air.transport("monitor")
    for robot in log.robots:
        lab.start(robot)
    lab.run(seconds)
    for robot in log.robots:
        lab.stop(robot)
    return lab, monitor.poll()


def state_of(lab: Lab, messages):
    observer = Observer(lab.team.roster)
    observer.take(messages)
    return snapshot(lab.team, observer, lab.team.robots, lab.air.now)


def test_details_reach_the_monitor(tmp_path):
    lab, messages = watch(tmp_path, 5.0)
    state, exact = state_of(lab, messages), lab.reports["r1"][-1].peers["r2"]
    telemetry = state["robots"]["r1"]["says"]
    assert telemetry["peers"]["r2"]["reason_code"] == exact.reason_code
    assert telemetry["peers"]["r2"]["velocity"] == pytest.approx(exact.velocity, abs=1e-3)
    assert not lab.reports["r1"][-1].rejected.keys() & {"malformed"}
    assert telemetry["links"] == {"r2": "stale"}
    assert "r1: its ranges to r2 repeat a stale value" in remarks(state)

    forged = [m._replace(sender="r2") for m in messages if m.channel == TELEMETRY and m.sender == "r1"]
    assert sum(state_of(lab, forged)["robots"]["r2"]["rejected_here"].values()) == len(forged)


def test_no_telemetry_is_sent_without_a_monitor(tmp_path, monkeypatch):
    monkeypatch.setattr(MemoryTransport, "is_watched", lambda _: False)
    _, messages = watch(tmp_path, 1.5)
    assert {TELEMETRY, "digest"} & {message.channel for message in messages} == {"digest"}

"""A robot that boots with a clock behind its journal keeps what it has learned."""

import time
from dataclasses import replace
from math import dist, sin
from types import SimpleNamespace

import pytest

import dgorl
from dgorl.configuration import Configuration, merge
from dgorl.live.agent import process
from dgorl.live.agent.sensor_lines import dock_line, line_of
from dgorl.live.team_file import TeamFile
from tests.support.live.memory import Air

DOCK = (1.0, 2.0, 0.5)
ANCHORS = {"a1": [0.0, 0.0], "a2": [8.0, 0.0], "a3": [0.0, 6.0]}
"""Their ranges confirm the position after a boot, but only the saved state knows the parked robot's heading."""
SETTINGS = {
    "history": 20,
    "window": 10,
    "docks": {"left": list(DOCK)},
    "beacons": ANCHORS,
    "motion": {"stays_when_off": True},
}
TEAM = TeamFile("lab", {"r1": None}, insecure=True, configuration=merge(Configuration(), SETTINGS, "test"))
NOON = 1_772_712_000.0


def make_process(folder, pace):
    setup = process.Setup("r1", TEAM, folder / "r1.journal", synchronous="normal", pace=pace)
    return process._Process(setup, SimpleNamespace(received=False), None)


def boot(folder, clock, *, is_docked=False, drives_from=99.0):
    """Run the robot for 20 s from a time on its clock. Return its reports and its journal."""
    journal = make_process(folder, SimpleNamespace(rate=1.0, now=lambda: clock))._journal()
    agent = process.Agent("r1", TEAM, TEAM.signer("r1", None), Air().transport("r1"), journal, clock)
    reports = []
    for k in range(1, 41):
        now = clock + k / 2
        agent.take_line(line_of(dgorl.Odometry("r1", now - 0.5, now, 0.5 * (k / 2 > drives_from), 0.0)), now)
        for name, position in ANCHORS.items():
            agent.take_line(line_of(dgorl.Range("r1", name, now, dist(position, DOCK[:2]) + 0.02 * sin(2.4 * k))), now)
        if is_docked and k == 1:
            agent.take_line(dock_line("left", now), now)
        reports.append(agent.step(now))
    agent.publish(now, now, final=True)
    agent.close()
    return reports, journal


@pytest.mark.parametrize("clock", [NOON - 1800, 20.0], ids=["half an hour behind", "1970"])
def test_the_pose_and_the_jumps_outlast_a_boot_with_a_late_clock(tmp_path, clock):
    reports, first = boot(tmp_path, NOON, is_docked=True)
    for each in (clock, NOON + 600):
        jumps = reports[-1].team_pose.jumps
        reports, journal = boot(tmp_path, each)
        assert journal.epoch != first.epoch
        assert reports[-1].team_pose.frame == dgorl.WORLD
        assert reports[-1].team_pose.pose == pytest.approx(DOCK, abs=0.05)
        assert reports[-1].team_pose.jumps > jumps
    replayed = list(dgorl.localize(dgorl.open(journal.path)))[-1].estimates["r1"]
    assert replayed.peers == reports[-1].peers


def test_a_robot_that_drove_after_its_last_saved_state_has_no_world_pose(tmp_path):
    boot(tmp_path, NOON, is_docked=True, drives_from=18.0)
    own = boot(tmp_path, NOON - 1800)[0][-1].team_pose
    assert own is None or own.frame != dgorl.WORLD


def test_the_calibration_outlasts_a_boot_with_a_late_clock(tmp_path):
    boot(tmp_path, NOON, is_docked=True)
    journal = make_process(tmp_path, SimpleNamespace(rate=1.0, now=lambda: NOON + 30))._journal()
    journal.set_state(replace(journal.state, calibration={"r1": {"speed_scale": (0.9, 1e-4)}}))
    journal.close()
    assert boot(tmp_path, NOON - 1800)[1].state.calibration["r1"]["speed_scale"][0] == pytest.approx(0.9, abs=0.005)


@pytest.mark.parametrize(("set_at", "keeps_epoch"), [(60.0, True), (600.0, False)])
def test_the_agent_waits_for_the_clock_just_after_a_boot(tmp_path, monkeypatch, set_at, keeps_epoch):
    epoch = boot(tmp_path, NOON, is_docked=True)[1].epoch
    clock = SimpleNamespace(uptime=30.0)
    monkeypatch.setattr(time, "monotonic", lambda: clock.uptime)
    monkeypatch.setattr(time, "time", lambda: NOON + clock.uptime - 1800 * (clock.uptime < set_at))
    monkeypatch.setattr(time, "sleep", lambda _: setattr(clock, "uptime", clock.uptime + 1))
    journal = make_process(tmp_path, None)._journal()
    journal.close()
    assert (journal.epoch == epoch) == keeps_epoch

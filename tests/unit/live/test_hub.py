"""One computer locates robots that each have their own clock."""

import numpy as np
import pytest

from dgorl import ClosedLoop, Configuration, Fix, Guard, Hub, MeasurementError, Status, se2
from dgorl.live.agent.robot_clock import RecordingClock
from dgorl.live.agent.sensor_lines import line_of
from dgorl.simulation.rehearsal import Rehearsal
from dgorl.tools.fleet.fleet import on_clock

ODOMETRY = b'{"type":"odometry","start":%.1f,"end":%.1f,"v":0.3,"omega":0}'


def test_robots_with_their_own_clocks_and_late_lines_are_located() -> None:
    configuration = Configuration(odometry={"default": "differential"})
    world = Rehearsal(ClosedLoop({"r1": (0, 0, 0), "r2": (3, 1, 2)}, configuration))
    clocks = {"r1": RecordingClock(0.0, 0.0, offset=7.0), "r2": RecordingClock(0.0, 0.0, offset=4000.0)}
    hub, random, commands = Hub(clocks, configuration), np.random.default_rng(0), {}
    for k in range(1, 401):
        for m in world.step(commands, (k - 1) / 10, k / 10):
            hub.add_line(m.robot, line_of(on_clock(m, clocks[m.robot])), 500 + k / 10 + random.uniform(0.0, 0.06))
        estimates = hub.estimates(500 + k / 10 + 0.06)
        commands = {name: each.maneuvers[name][:2] for name, each in estimates.items() if name in each.maneuvers}
    peer = estimates["r1"]["r2"]
    assert peer.status is Status.TRACKED
    assert np.hypot(*(peer.pose - se2.between(world.truth["r1"], world.truth["r2"]))[:2]) < 0.6
    assert not estimates["r1"].rejected


def test_a_line_may_be_text() -> None:
    hub, added = Hub(["r1", "r2"]), []
    hub.localizers["r1"].team.listeners.append(added.append)
    hub.add_line("r1", (ODOMETRY % (1.0, 1.1)).decode(), 10.0)
    assert [m.end for m in added] == pytest.approx([10.0])


def test_a_reboot_begins_a_new_epoch_and_a_late_line_does_not() -> None:
    hub, added = Hub(["r1", "r2"]), []
    hub.localizers["r1"].team.listeners.append(added.append)
    for end, now in ((50.1, 10.0), (50.2, 10.13), (50.3, 13.0), (0.5, 14.0)):
        hub.add_line("r1", ODOMETRY % (end - 0.1, end), now)
    assert [m.epoch for m in added] == [0, 0, 0, 1]
    assert [m.end for m in added] == pytest.approx([10.0, 10.1, 10.2, 14.0], abs=0.01)
    assert added[1].start == added[0].end


@pytest.mark.parametrize(
    ("robot", "line", "error"),
    [
        ("r9", ODOMETRY % (0.0, 0.1), "not in the team"),
        ("r1", b"\xff{", "not read"),
        ("r1", b'{"type":"range","peer":"r2","range":1}', "has no time"),
        ("r1", b'{"type":"range","stamp":1,"peer":"r7","range":1}', "r7"),
        ("r1", b'{"type":"odometry_pose","stamp":1,"x":0,"y":0,"theta":0}', "needs an agent"),
    ],
)
def test_an_unusable_line_is_refused(robot: str, line: bytes, error: str) -> None:
    with pytest.raises(MeasurementError, match=error):
        Hub(["r1", "r2"]).add_line(robot, line, 5.0)


def test_a_carried_robot_stands_until_it_is_put_down() -> None:
    hub, guard, speeds = Hub(["r1"]), Guard(), {}
    for k in range(1, 121):
        now = k / 10
        hub.add_line("r1", ODOMETRY % (now - 0.1, now), now)
        if k in (50, 70):
            hub.add_line("r1", b'{"type":"%s","stamp":%f}' % (b"carried" if k == 50 else b"moved", now), now)
        speeds[k], _ = guard.filter(hub.estimates(now)["r1"], 0.3, 0.0)
    assert (speeds[49], speeds[120]) == (0.3, 0.3)
    assert not any(speeds[k] for k in range(50, 70))


def test_a_dock_holds_its_robot_until_it_drives() -> None:
    hub, added = Hub(["r1"], Configuration(docks={"home": (1.0, 2.0, 0.0)})), []
    hub.localizers["r1"].team.listeners.append(added.append)
    hub.add_line("r1", b'{"type":"dock","stamp":50.0,"dock":"home"}', 0.0)
    for k in range(1, 61):
        line = ODOMETRY % (49.9 + k / 10, 50 + k / 10)
        hub.add_line("r1", line if k > 35 else line.replace(b'"v":0.3', b'"v":0'), k / 10)
    assert [m.stamp for m in added if isinstance(m, Fix)] == pytest.approx([0.0, 0.1, 1.1, 2.1, 3.1], abs=0.11)


def test_a_line_on_a_clock_far_behind_the_others_is_refused() -> None:
    hub = Hub(["r1", "r2"])
    hub.add_line("r1", ODOMETRY % (1.8e9, 1.8e9 + 0.1), 5.0)
    with pytest.raises(MeasurementError, match="behind this robot's clock"):
        hub.add_line("r1", b'{"type":"range","stamp":70,"peer":"r2","range":1}', 5.0)

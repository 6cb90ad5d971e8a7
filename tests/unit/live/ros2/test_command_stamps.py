"""No base gets a timestamp from the future, which would switch off its timeout."""

from dataclasses import replace
from pathlib import Path
from types import SimpleNamespace

import pytest

from dgorl.estimate import Maneuver
from dgorl.live.ros2 import sim_clock
from dgorl.live.ros2.command_guard import CommandGuard
from dgorl.live.ros2.command_topics import TWIST
from dgorl.live.ros2.maneuver_topic import ManeuverTopic
from dgorl.live.ros2.settings import BridgeSettings
from tests.support.bags.recorder import message
from tests.support.ros2.fake_node import TYPES, FakeNode
from tests.unit.live.ros2.test_command_guard import STAMPED, line, stamped, twist
from tests.unit.live.ros2.test_localizer import seconds, settings_of

START = 10_000.0
LEADS_S = [0.125, 0.6, 3600.0, 86_400.0]


class Robot:
    """A guard and a maneuver topic with a clock that the test sets. Their deadlines in real time never pass."""

    def __init__(self, settings: BridgeSettings, controller: str = STAMPED, *, is_simulated: bool = False) -> None:
        self.now = START
        self.node = FakeNode({"/wanted": controller})
        self.node.subscribers = {"/cmd_vel": [STAMPED]}
        settings = replace(settings, now=lambda: self.now)
        if is_simulated:
            clock = sim_clock.SimClock(self.node)
            settings = replace(settings, now=clock.now, ros_time=clock.ros_time)
        self.set_clock(START)
        self.guard = CommandGuard(settings, settings.guard, self.node, "/")
        self.guard.take_update(line(START, 9.0))
        self.maneuver = ManeuverTopic(settings, self.node, "/maneuver", "base_link")

    def set_clock(self, now: float) -> None:
        self.now = now
        self.node.deliver("/clock", message(TYPES, sim_clock.TYPE, {"clock": round(now * 1e9)}))

    def check_at(self, *times: float) -> None:
        for now in times:
            self.set_clock(now)
            self.guard.check()

    def sent(self, topic: str = "/cmd_vel") -> list[tuple[bool, float]]:
        """Return whether each command moves the robot, and its timestamp."""
        return [(each["twist"]["linear"]["x"] > 0, seconds(each)) for each in self.node.published[topic]]


@pytest.fixture
def settings(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> BridgeSettings:
    for module in ("dgorl.live.ros2.command_guard", "dgorl.live.client.newest"):
        monkeypatch.setattr(f"{module}.time", SimpleNamespace(monotonic=lambda: 0.0))
    return settings_of(tmp_path, guard="wanted")


@pytest.mark.parametrize("is_simulated", [False, True])
@pytest.mark.parametrize("lead_s", LEADS_S)
def test_a_command_from_the_future_keeps_its_arrival_time_in_all_repeats(settings, lead_s, is_simulated) -> None:
    robot = Robot(settings, is_simulated=is_simulated)
    robot.node.deliver("/wanted", stamped(START + lead_s))
    robot.check_at(START + 0.0625, START + 0.25)
    assert robot.sent() == [(True, START)] * 3
    robot.node.deliver("/wanted", stamped(START + 0.25 + lead_s))
    assert robot.sent()[-1] == (True, START + 0.25)


def test_a_command_that_the_guard_holds_back_is_dated_by_its_arrival(settings) -> None:
    robot = Robot(settings)
    robot.node.deliver("/groups", message(TYPES, "std_msgs/msg/String", {"data": "invalid"}))
    robot.node.deliver("/wanted", stamped(START + 3600.0))
    robot.set_clock(START + 0.25)
    robot.node.deliver("/groups", message(TYPES, "std_msgs/msg/String", {"data": "[]"}))
    assert robot.sent() == [(False, START), (True, START)]


@pytest.mark.parametrize("is_simulated", [False, True])
@pytest.mark.parametrize("controller", [TWIST, STAMPED])
@pytest.mark.parametrize("step_s", [0.0625, 3600.0])
def test_a_command_keeps_its_age_when_the_clock_is_set_back(settings, step_s, controller, is_simulated) -> None:
    robot = Robot(settings, controller, is_simulated=is_simulated)
    robot.node.deliver("/wanted", twist(0.5) if controller == TWIST else stamped(START))
    robot.check_at(START + 0.125, START + 0.125 - step_s, START + 0.25 - step_s)
    robot.guard.close()
    assert robot.sent() == [*[(True, START)] * 2, *[(True, START - step_s)] * 2, (False, START + 0.25 - step_s)]


def test_a_restarted_simulation_gets_no_timestamp_of_the_earlier_one(settings) -> None:
    robot = Robot(settings, TWIST, is_simulated=True)
    robot.set_clock(2.0)
    robot.node.deliver("/wanted", twist(0.5))
    robot.maneuver.publish(START, Maneuver(0.5, 0.0, 1.0))
    assert [stamp for _, stamp in robot.sent() + robot.sent("/maneuver")] == [2.0, 2.0]


@pytest.mark.parametrize("lead_s", LEADS_S)
def test_a_maneuver_from_the_future_begins_now_and_lasts_for_its_duration(settings, lead_s) -> None:
    robot = Robot(settings)
    robot.maneuver.publish(START + lead_s, Maneuver(0.5, 0.0, 1.0))
    for now in (START + 0.5, START + 1.0, START + 1.5):
        robot.set_clock(now)
        robot.maneuver.end_if_expired()
    assert robot.sent("/maneuver") == [(True, START), (False, START + 1.0)]


def test_a_maneuver_ends_on_time_when_the_clock_is_set_back(settings) -> None:
    robot = Robot(settings)
    robot.maneuver.publish(START - 0.25, Maneuver(0.5, 0.0, 1.0))
    for now in (50.0, 50.5, 50.75):
        robot.set_clock(now)
        robot.maneuver.end_if_expired()
    assert robot.sent("/maneuver") == [(True, START - 0.25), (False, 50.75)]

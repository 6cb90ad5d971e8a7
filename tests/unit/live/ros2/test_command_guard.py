"""The node passes the commands of one topic through the guard."""

import time
from contextlib import closing
from dataclasses import replace
from math import nan
from pathlib import Path
from types import SimpleNamespace

import pytest

from dgorl import ConfigurationError, Guard, Permit, StopReason
from dgorl.live.ros2 import command_guard
from dgorl.live.ros2.bridge import Bridge
from dgorl.live.ros2.command_guard import CommandGuard
from dgorl.live.ros2.command_topics import TWIST
from dgorl.live.telemetry.report import Report
from tests.support.bags.recorder import message
from tests.support.outputs import report_of
from tests.support.ros2.fake_node import TYPES, FakeNode
from tests.unit.guard.test_guard import tracked
from tests.unit.live.ros2.test_localizer import seconds, settings_of

STAMPED = "geometry_msgs/msg/TwistStamped"


def twist(vx: float, vy: float = 0.0, vz: float = 0.0, omega: float = 0.0) -> object:
    vector = TYPES.types["geometry_msgs/msg/Vector3"]
    return TYPES.types["geometry_msgs/msg/Twist"](vector(vx, vy, vz), vector(0.0, 0.0, omega))


def line(stamp: float, x: float) -> Report:
    return report_of("r1", stamp, {"r2": tracked(x, 0.0)})


def last(node: FakeNode) -> tuple[float, ...]:
    sent = node.published["/cmd_vel"][-1]
    return *sent["linear"].values(), sent["angular"]["z"]


def guard_on(node: FakeNode, folder: Path, now: float = 0.0, **options: object) -> CommandGuard:
    settings = replace(settings_of(folder, guard="wanted", **options), now=lambda: now)
    return CommandGuard(settings, settings.guard, node, "/")


def stamped(stamp: float, frame: str = "") -> object:
    return message(
        TYPES, STAMPED, {"header.stamp": round(stamp * 1e9), "header.frame_id": frame, "twist.linear.x": 0.5}
    )


@pytest.fixture
def guarded(tmp_path: Path) -> tuple[FakeNode, CommandGuard]:
    node = FakeNode({})
    return node, guard_on(node, tmp_path)


def test_a_command_passes_until_a_peer_is_in_the_way(guarded) -> None:
    node, guard = guarded
    node.deliver("/wanted", twist(0.5, vz=0.2, omega=0.1))
    assert last(node) == (0, 0, 0, 0)
    assert node.published["/guard"][-1]["data"].startswith("stale_estimate: ")
    guard.take_update(line(0.0, 9.0))
    guard.check()
    assert last(node) == (0.5, 0, 0.2, 0.1)
    guard.take_prediction(line(0.1, 0.7))
    guard.check()
    assert last(node)[0] < 0.1
    assert node.published["/guard"][-1]["data"] == "peer: r2 is 0.70 m away"


def test_a_sideways_command_is_guarded_and_nan_stops(guarded) -> None:
    node, guard = guarded
    guard.take_update(line(0.0, 0.7))
    node.deliver("/wanted", twist(0.5, 0.1, omega=0.3))
    assert last(node)[0] < 0.1
    assert last(node)[3] == 0.3
    node.deliver("/wanted", twist(-0.5, vz=nan))
    assert last(node) == (0, 0, 0, 0)


def test_a_command_that_is_not_repeated_ends_with_one_stop(guarded, monkeypatch) -> None:
    node, guard = guarded
    guard.take_update(line(0.0, 9.0))
    node.deliver("/wanted", twist(0.5))
    later = time.monotonic() + command_guard.COMMAND_TIMEOUT_S + 0.01
    monkeypatch.setattr(command_guard, "time", SimpleNamespace(monotonic=lambda: later))
    for _ in range(3):
        guard.check()
    assert [sent["linear"]["x"] for sent in node.published["/cmd_vel"]] == [0.5, 0.0]


def test_the_last_command_is_a_stop_even_if_the_controller_goes_on(guarded) -> None:
    node, guard = guarded
    guard.take_update(line(0.0, 9.0))
    node.deliver("/wanted", twist(0.5))
    guard.close()
    node.deliver("/wanted", twist(0.5))
    guard.check()
    assert [sent["linear"]["x"] for sent in node.published["/cmd_vel"]] == [0.5, 0.0]
    assert node.commands == {"/cmd_vel"}


def test_a_failure_of_the_guard_is_a_stop(guarded, monkeypatch) -> None:
    node, guard = guarded
    guard.take_update(line(0.0, 9.0))
    node.deliver("/wanted", twist(0.5))
    monkeypatch.setattr(Guard, "filter", lambda *_: 1 / 0)
    guard.check()
    assert last(node) == (0, 0, 0, 0)


@pytest.mark.parametrize(
    ("stamp", "frame", "sent_stamp", "why"),
    [
        (99.75, "r1/base_link", 99.75, ""),
        (0.0, "", 100.0, ""),
        (130.0, "base_footprint", 100.0, ""),
        (99.25, "base_link", None, "0.8 s old"),
        (100.0, "odom", None, "in the frame odom"),
        (100.0, "r2/base_link", None, "in the frame r2/base_link"),
    ],
)
def test_a_command_keeps_its_time_and_its_frame(tmp_path: Path, stamp, frame, sent_stamp, why) -> None:
    node = FakeNode({"/wanted": STAMPED})
    guard = guard_on(node, tmp_path, now=100.0)
    guard.take_update(line(100.0, 9.0))
    node.deliver("/wanted", stamped(100.0))
    node.deliver("/wanted", stamped(stamp, frame))
    guard.check()
    sent = node.published["/cmd_vel"][-1]
    assert (sent["twist"]["linear"]["x"], seconds(sent)) == ((0.5, sent_stamp) if sent_stamp else (0.0, 100.0))
    assert why in node.published["/guard"][-1]["data"]


@pytest.mark.parametrize("controller", [TWIST, STAMPED])
@pytest.mark.parametrize("base", [TWIST, STAMPED])
def test_each_topic_gets_the_type_of_its_other_end(tmp_path: Path, controller: str, base: str) -> None:
    node = FakeNode({})
    guard = guard_on(node, tmp_path)
    node.publishers = {"/wanted": controller}
    node.subscribers = {"/cmd_vel": [base]}
    guard.discover()
    guard.take_update(line(0.0, 9.0))
    node.deliver("/wanted", twist(0.5) if controller == TWIST else stamped(0.0))
    sent = node.published["/cmd_vel"][-1]
    assert node.advertised["/cmd_vel"] == base
    assert (sent if base == TWIST else sent["twist"])["linear"]["x"] == 0.5


def test_an_estimate_that_has_waited_is_old_when_it_arrives(tmp_path: Path) -> None:
    node = FakeNode({})
    guard = guard_on(node, tmp_path, now=103.0)
    guard.take_update(line(100.0, 9.0))
    node.deliver("/wanted", twist(0.5))
    assert last(node) == (0, 0, 0, 0)
    guard.take_update(replace(line(100.5, 9.0), clock_behind=2.5))
    guard.check()
    assert last(node)[0] == 0.5


def test_the_bridge_offers_the_topics(tmp_path: Path) -> None:
    node = FakeNode({})
    settings = settings_of(tmp_path, guard="wanted", guard_stamped=True, robot_radius=0.3, namespace="/r1")
    with closing(Bridge(settings, node, lambda _: None, subscribe_early=True)):
        assert "/r1/wanted" in node.callbacks
        assert node.advertised["/r1/cmd_vel"] == "geometry_msgs/msg/TwistStamped"
        assert node.advertised["/r1/dgorl/r1/guard"] == "std_msgs/msg/String"


@pytest.mark.parametrize(
    ("options", "error"),
    [
        ({"guard": "cmd_vel"}, "must be two topics"),
        ({"guard": "wanted", "deceleration": 0.0}, "must be a positive number"),
        ({"deceleration": 2.0}, "must come with --guard"),
    ],
)
def test_options_that_would_guard_nothing_are_refused(tmp_path: Path, options: dict, error: str) -> None:
    with pytest.raises(ConfigurationError, match=error):
        settings_of(tmp_path, **options)


def goal(x: float, y: float, frame: str) -> object:
    values = {"header.frame_id": frame, "pose.position.x": x, "pose.position.y": y}
    return message(TYPES, "geometry_msgs/msg/PoseStamped", values)


def test_a_goal_in_the_robots_frame_stays_where_it_was_set(guarded) -> None:
    node, guard = guarded
    guard.take_update(report_of("r1", 0.0, {}))
    node.deliver("/goal", goal(2.0, 0.0, "base_link"))
    driven = 0.0
    for k in range(1, 100):
        speed = last(node)[0]
        driven += 0.1 * speed
        guard.take_update(report_of("r1", k / 10, {}, twist=(speed, 0.0, 0.0)))
        guard.check()
    assert driven == pytest.approx(2.0, abs=0.1)
    assert [node.published["/progress"][k]["data"] for k in (0, -1)] == ["driving", "arrived"]


def test_a_command_cancels_the_goal(guarded) -> None:
    node, guard = guarded
    guard.take_update(line(0.0, 9.0))
    guard.check()
    node.deliver("/goal", goal(-2.0, 0.0, "r2"))
    assert last(node)[0] > 0.0
    node.deliver("/wanted", twist(0.0))
    guard.check()
    assert last(node) == (0, 0, 0, 0)
    assert node.published["/progress"][-1]["data"] == ""


def test_a_robot_that_is_picked_up_drops_its_goal(guarded) -> None:
    node, guard = guarded
    guard.take_update(line(0.0, 9.0))
    node.deliver("/goal", goal(2.0, 0.0, "base_link"))
    guard.take_update(replace(line(0.1, 9.0), permit=Permit(StopReason.CARRIED, "", None, 9.0, None, (), False)))
    guard.check()
    guard.take_update(line(0.2, 9.0))
    guard.check()
    assert last(node) == (0, 0, 0, 0)


@pytest.mark.parametrize(
    ("x", "frame", "word"), [(1.0, "mop", "frame 'mop'"), (1.0, "", "frame"), (nan, "r2", "finite")]
)
def test_a_bad_goal_stops_the_robot_and_says_why(guarded, x: float, frame: str, word: str) -> None:
    node, guard = guarded
    guard.take_update(line(0.0, 9.0))
    node.deliver("/goal", goal(2.0, 0.0, "base_link"))
    node.deliver("/goal", goal(x, 0.0, frame))
    assert last(node) == (0, 0, 0, 0)
    assert word in node.published["/guard"][-1]["data"]


def test_closing_stops_a_robot_that_has_a_goal(guarded) -> None:
    node, guard = guarded
    guard.take_update(line(0.0, 9.0))
    node.deliver("/goal", goal(2.0, 0.0, "base_link"))
    guard.close()
    assert last(node) == (0, 0, 0, 0)


def test_the_service_moved_ends_the_goal(tmp_path: Path) -> None:
    node = FakeNode({})
    with closing(
        Bridge(
            replace(settings_of(tmp_path, guard="wanted"), now=lambda: 0.0), node, lambda _: None, subscribe_early=True
        )
    ) as bridge:
        bridge.publish_report(line(0.0, 9.0), b"")
        node.deliver("/dgorl/r1/goal", goal(2.0, 0.0, "base_link"))
        assert last(node)[0] > 0.0
        node.callbacks["/dgorl/r1/moved"](b"")
        bridge._guard.check()
        assert last(node) == (0, 0, 0, 0)
        assert node.published["/dgorl/r1/progress"][-1]["data"] == ""


def declare(node: FakeNode, text: str) -> None:
    node.deliver("/groups", message(TYPES, "std_msgs/msg/String", {"data": text}))


def test_a_group_is_declared_and_dissolved_on_a_topic(guarded) -> None:
    node, guard = guarded
    guard.take_update(line(0.0, 9.0))
    declare(node, "[{leader: r1, slots: {r2: [0, 1.5]}}]")
    node.deliver("/wanted", twist(0.5))
    assert last(node) == (0, 0, 0, 0)
    assert node.published["/guard"][-1]["data"].startswith("group: r2 is 9.1 m from its slot")
    declare(node, "[]")
    assert last(node) == (0.5, 0, 0, 0)


@pytest.mark.parametrize("text", ["", "[{", "[r1]", "[{leader: r1}]", "[{leader: r1, slots: {r2: 1}}]", "[{1: 2}]"])
def test_an_invalid_group_stops_the_robot_until_a_valid_one_arrives(guarded, text: str) -> None:
    node, guard = guarded
    guard.take_update(line(0.0, 9.0))
    declare(node, text)
    node.deliver("/wanted", twist(0.5))
    assert last(node) == (0, 0, 0, 0)
    assert node.published["/guard"][-1]["data"].startswith("invalid_command: the groups are invalid")
    declare(node, "[]")
    assert last(node) == (0.5, 0, 0, 0)

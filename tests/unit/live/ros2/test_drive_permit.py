"""Nav2's collision monitor has a current source only while the robot's pose is good."""

from contextlib import closing
from dataclasses import replace as with_values
from math import inf, nan
from pathlib import Path
from typing import Any

import pytest
import yaml

from dgorl.drive_permit import StopReason
from dgorl.errors import ConfigurationError
from dgorl.estimate import TeamFrameStatus
from dgorl.live.ros2 import messages
from dgorl.live.ros2.bridge import Bridge
from dgorl.sensing.faults import FIX, SensorFault
from tests.docs.pages import BLOCK, ROOT
from tests.support.live.bench import Bench
from tests.support.outputs import altered, own_pose
from tests.support.ros2.inbox import Inbox
from tests.unit.live.ros2.test_bridge import FakeNode, report
from tests.unit.live.ros2.test_localizer import Robot, located, park, seconds, settings_of, with_verdict, withheld

PAGE = (ROOT / "docs/how-to/own-bringup.md").read_text("utf-8")
SOURCE = yaml.safe_load(BLOCK.search(PAGE)["body"])["collision_monitor"]["ros__parameters"]["permit"]
TOPIC = "/" + SOURCE["topic"]


def may_drive(robot: Robot) -> bool:
    """Apply the collision monitor's rule to the documented source: its last message must be recent."""
    sent = robot.node.published[TOPIC]
    return bool(sent) and robot.now - seconds(sent[-1]) <= SOURCE["source_timeout"]


def stated_reason(node: FakeNode) -> str:
    entries = node.published["/dgorl/r1/status"][-1]["status"]
    (entry,) = (each for each in entries if each["name"] == "dgorl/r1/localizer/drive_permit")
    reason = next(each["value"] for each in entry["values"] if each["key"] == "stop_reason")
    assert entry["level"] == (messages.OK if reason == "none" else messages.ERROR)
    return reason


def verdict(robot: Robot) -> str:
    reason = stated_reason(robot.node)
    assert may_drive(robot) == (reason == "none")
    return reason


def with_covariance(*upper: float) -> dict[str, Any]:
    return located(3.0) | {"team_pose": own_pose("world", (3.0, 2.0, 0.0), upper, upper, 0)}


@pytest.fixture
def robot(tmp_path: Path) -> Robot:
    robot = Robot(settings_of(tmp_path, localizer=True, max_sigma=0.7), now=100.0)
    assert not may_drive(robot)
    robot.estimate(**located(3.0))
    assert verdict(robot) == "none"
    return robot


@pytest.mark.parametrize(
    ("estimate", "reason"),
    [
        (with_covariance(0.25, 0.0, 0.0, 0.25, 0.0, 0.07), "none"),
        (with_covariance(0.3, 0.25, 0.0, 0.3, 0.0, 0.01), "uncertain"),
        (with_covariance(0.01, 0.0, 0.0, 0.01, 0.0, 0.3), "uncertain"),
        # The team may be right, but nobody knows that.
        (withheld(3.0, TeamFrameStatus.FIX_DISPUTED), "fix_disputed"),
        (withheld(3.0, TeamFrameStatus.INCONSISTENT), "no_pose"),
        ({"team_frame_status": TeamFrameStatus.NOT_LOCATED}, "no_pose"),
    ],
)
def test_a_bad_pose_stops_the_robot_at_once_and_a_good_one_frees_it(robot: Robot, estimate: dict, reason: str) -> None:
    robot.estimate(**estimate)
    assert verdict(robot) == reason
    robot.drive(2.0, 0.0)
    assert robot.x_by_tf() == pytest.approx(3.0)
    robot.estimate(**located(3.0))
    assert verdict(robot) == "none"


def test_the_permit_of_a_dead_node_expires(robot: Robot) -> None:
    robot.now += 1.1
    assert not may_drive(robot)


def test_missing_odometry_stops_the_robot(robot: Robot) -> None:
    robot.drive(4.0, None)
    assert verdict(robot) == "uncertain"


def test_an_agent_that_is_silent_or_far_behind_stops_the_robot(robot: Robot) -> None:
    robot.drive(4.0, 0.0)
    assert verdict(robot) == "none"
    robot.drive(4.0, 0.0)
    assert verdict(robot) == "late"
    robot.outputs.publish_estimate(with_verdict(altered(report({}), stamp=robot.now - 7.0, **located(3.0))))
    assert verdict(robot) == "late"
    robot.estimate(**located(3.0))
    assert verdict(robot) == "none"


@pytest.mark.parametrize("events", [["moved"], ["carried", "moved"]])
def test_a_kidnapped_robot_stands_until_its_agent_has_a_new_pose(robot: Robot, tmp_path: Path, events: list) -> None:
    def wait(updates: int) -> list[str]:
        reasons = []
        for _ in range(updates):
            park(bench, 0.5)
            robot.drive(0.5, 0.0)
            robot.outputs.publish_estimate(bench.reports["r1"])
            reasons.append(verdict(robot))
        return reasons

    with Bench(tmp_path, robot.now) as bench:
        bench.start("r1", bench.team("robots: [r1]\nmotion: {stays_when_off: true}"))
        assert wait(2)[-1] == "no_pose"
        bench.feed("r1", type="initial_pose", x=3.0, y=2.0, theta=0.0)
        assert wait(6)[-1] == "none"
        for event in events:
            robot.outputs.map_outputs.note_kidnapping(is_carried=event == "carried")
            bench.feed("r1", type=event, stamp=robot.now)
            assert set(wait(14)) == {event}
        bench.feed("r1", type="initial_pose", x=9.0, y=2.0, theta=0.0)
        assert wait(6)[-1] == "none"
    assert robot.x_by_tf() == pytest.approx(9.0, abs=0.01)


@pytest.mark.parametrize("service", ["carried", "moved"])
def test_the_services_revoke_the_permit(tmp_path: Path, service: str) -> None:
    node = FakeNode({})
    settings = with_values(settings_of(tmp_path, localizer=True, max_sigma=0.7), now=lambda: 11.9)
    with closing(Bridge(settings, node, lambda _: None, subscribe_early=True)) as running:
        node.callbacks[f"/dgorl/r1/{service}"](b"")
        running.estimate(with_verdict(altered(report({}), **located(3.0))).line())
        Inbox().until(lambda _: node.published["/dgorl/r1/status"])
    assert stated_reason(node) == service


def test_a_clock_that_is_set_back_does_not_prolong_a_stop(robot: Robot) -> None:
    robot.outputs.map_outputs.note_kidnapping()
    robot.now = 10.0
    for reason in ("moved", "none"):
        robot.drive(3.0, 0.0)
        robot.estimate(**located(3.0))
        assert verdict(robot) == reason


def test_a_robot_with_amcl_stops_while_the_team_contradicts_it(tmp_path: Path) -> None:
    robot = Robot(settings_of(tmp_path, "/amcl_pose", localizer=True, max_sigma=0.7))
    robot.estimate(**located(3.0), faults=(SensorFault("r2", FIX, 0.0, "", "", ""),))
    assert verdict(robot) == "none"
    robot.estimate(**located(3.0), faults=(SensorFault("r1", FIX, 0.0, "", "", ""),))
    assert verdict(robot) == "fix_disputed"
    assert not robot.transforms()


@pytest.mark.parametrize(("sigma", "reason"), [(0.69, "none"), (0.71, "uncertain")])
def test_a_localizer_has_a_permit_without_any_option(tmp_path: Path, sigma: float, reason: str) -> None:
    robot = Robot(settings_of(tmp_path, localizer=True))
    robot.estimate(**with_covariance(sigma**2, 0.0, 0.0, 0.01, 0.0, 0.01))
    assert verdict(robot) == reason


@pytest.mark.parametrize(("sigma", "localizer"), [(0.0, True), (nan, True), (inf, True), (0.7, False)])
def test_a_bad_limit_is_refused(tmp_path: Path, sigma: float, localizer: bool) -> None:
    with pytest.raises(ConfigurationError, match="--max-sigma must"):
        settings_of(tmp_path, max_sigma=sigma, localizer=localizer)


def test_the_manual_lists_every_reason() -> None:
    table = (ROOT / "docs/guide/recover.md").read_text("utf-8").partition("| `stop_reason` |")[2].partition("\n\n")[0]
    first_cells = "".join(line.split("|")[1] for line in table.splitlines()[2:])
    assert all(f"`{reason}`" in first_cells for reason in StopReason)


@pytest.mark.parametrize(("distribution", "is_ignored"), [("humble", True), ("iron", True), ("jazzy", False)])
def test_the_node_warns_where_nav2_ignores_the_permit(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, distribution: str, is_ignored: bool
) -> None:
    warnings: list[str] = []
    monkeypatch.setattr("dgorl.live.ros2.bridge.log.warning", warnings.append)
    monkeypatch.setenv("ROS_DISTRO", distribution)
    settings = settings_of(tmp_path, localizer=True, max_sigma=0.7)
    Bridge(settings, FakeNode({}), lambda _: None, subscribe_early=True).close()
    assert any(distribution.capitalize() in each for each in warnings) == is_ignored


def test_the_permit_waits_until_a_corrected_transform_applies(robot: Robot) -> None:
    robot.drive(1.0, 0.0)
    robot.estimate(**located(7.0))
    assert verdict(robot) == "transform_pending"
    for _ in range(15):
        robot.drive(0.1, 0.0)
        assert not may_drive(robot) or robot.x_by_tf() == pytest.approx(7.0, abs=0.01)
    assert may_drive(robot)

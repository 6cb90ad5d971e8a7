"""The node's transform and status in a team with fixes."""

import json
from pathlib import Path

import numpy as np
import pytest

from dgorl.estimate import TeamFrameStatus
from dgorl.findings import Code
from dgorl.live.ros2 import messages
from dgorl.live.ros2.inputs import Inputs
from dgorl.live.ros2.live_map import TRANSFORMS
from dgorl.live.ros2.outputs import Outputs
from dgorl.live.ros2.settings import BridgeSettings
from dgorl.logs.bags.message_types import NAV_SAT_FIX
from dgorl.sensing.faults import wrong_fixes
from tests.support.bags import team
from tests.support.bags.recorder import odometry
from tests.support.outputs import altered, own_pose
from tests.unit.live.ros2.test_bridge import TRACKED, TYPES, FakeNode, live_map, report
from tests.unit.logs.bags.test_initial_poses import RVIZ, clicked
from tests.unit.logs.bags.test_tf_fixes import link, slam, world_pose

OWN = own_pose("world", (1.0, 2.0, 0.0), TRACKED.covariance, TRACKED.covariance, 0)
FROM_TF = {"topic": "/tf", "frame": "map", "child_frame": "base_link"}


@pytest.mark.parametrize(
    ("fix", "frame", "is_published"),
    [
        (None, "world", True),
        (None, "r1/odom", False),
        ("/amcl_pose", "world", False),
        ({"topic": "/amcl_pose", "owns_tf": False}, "world", True),
        ("/gnss", "world", True),
        (FROM_TF, "world", False),
    ],
)
def test_the_transform_needs_the_world_and_no_other_owner(
    tmp_path: Path, fix: object, frame: str, is_published: bool
) -> None:
    node = FakeNode({"/odom": messages.ODOMETRY, "/gnss": NAV_SAT_FIX})
    topics = live_map(tmp_path, {"r1": {"odometry": "/odom", "fix": fix}})
    settings = BridgeSettings("r1", [], topics, team_tf=True, expects_fixes=True, now=lambda: 12.0)
    inputs = Inputs(settings, node, lambda _: None, subscribe_early=True)
    inputs.poll()
    for tenth in range(105, 121):
        node.deliver("/odom", odometry(TYPES, tenth * 10**8, 0.0, 0.0, 0.0))
    Outputs(settings, node, inputs).publish_estimate(altered(report({}), team_pose=altered(OWN, frame=frame)))
    assert bool(node.published["/tf"]) == is_published


@pytest.mark.parametrize(("lost", "level"), [("r1", messages.WARN), ("r2", messages.OK)])
def test_the_status_names_the_robot_with_wrong_fixes(lost: str, level: int) -> None:
    located = altered(report({}), team_pose=OWN, team_frame_status=TeamFrameStatus.VALID)
    own, fault = messages.status(altered(located, faults=(wrong_fixes(lost, 3.0),)), {})["status"]
    assert own["level"] == level
    assert fault["name"] == f"dgorl/r1/sensors/fix/{lost}"


@pytest.mark.parametrize("clock_error", [0.0, 3600.0])
@pytest.mark.parametrize("source", ["/odom", {"topic": "/tf", "frame": "odom", "child_frame": "base_link"}])
def test_tf_gives_fixes_on_the_robots_clock(tmp_path: Path, source: str | dict, clock_error: float) -> None:
    node = FakeNode({"/tf": TRANSFORMS})
    sent = list[bytes]()
    now = [0.0]
    topics = live_map(tmp_path, {"r1": {"odometry": source, "fix": FROM_TF}})
    Inputs(BridgeSettings("r1", [], topics, now=lambda: now[0]), node, sent.append, subscribe_early=True).poll()
    for each in slam():
        now[0] = each.log * 1e-9 + clock_error
        node.deliver("/tf", each.message)
    fixes = [line for line in map(json.loads, sent) if line["type"] == "fix"]
    steps = [10 * (fix["stamp"] - clock_error - team.START * 1e-9) for fix in fixes]
    assert len(fixes) > 20
    np.testing.assert_allclose([(f["x"], f["y"], f["theta"]) for f in fixes], list(map(world_pose, steps)), atol=1e-4)


def test_a_missing_transform_is_a_fault_until_it_arrives(tmp_path: Path) -> None:
    node = FakeNode({"/tf": TRANSFORMS})
    now = [0.0]
    topics = live_map(tmp_path, {"r1": {"odometry": "/odom", "fix": FROM_TF}})
    inputs = Inputs(BridgeSettings("r1", [], topics, now=lambda: now[0]), node, lambda _: None, subscribe_early=True)
    inputs.poll()
    for each in slam(corrections=0):
        now[0] += 1.0
        node.deliver("/tf", each.message)
    assert any(fault.code is Code.FIX_MISSING and "from `map`" in fault.advice for fault in inputs.faults())
    for each in slam():
        node.deliver("/tf", each.message)
    assert not any("no transform" in fault.advice for fault in inputs.faults())


def test_a_node_that_still_reads_tf_after_a_reload_publishes_no_transform(tmp_path: Path) -> None:
    topics = live_map(tmp_path, {"r1": {"odometry": "/odom", "fix": FROM_TF}})
    inputs = Inputs(BridgeSettings("r1", [], topics), FakeNode({}), lambda _: None, subscribe_early=True)
    inputs.poll()
    inputs.use_map(live_map(tmp_path, {"r1": {"odometry": "/odom"}}))
    assert inputs.has_other_localizer


@pytest.mark.parametrize(("frame", "is_taken"), [("map", True), ("odom", False)])
def test_an_operators_pose_is_received_before_any_publisher_is_known(
    tmp_path: Path, frame: str, is_taken: bool
) -> None:
    node = FakeNode({})
    sent = list[bytes]()
    topics = live_map(tmp_path, {"r1": {"odometry": "/odom", "initial_pose": "initialpose"}})
    inputs = Inputs(BridgeSettings("r1", [], topics, now=lambda: 12.0), node, sent.append, subscribe_early=False)
    inputs.poll()
    node.deliver("/initialpose", clicked(0, {"header.frame_id": frame}).message)
    lines = [(line["type"], line["stamp"], line["x"]) for line in map(json.loads, sent)]
    assert lines == ([("initial_pose", 12.0, 1.0)] if is_taken else [])
    assert any("fixed frame" in reason for reason in inputs.skipped()) != is_taken


def test_the_poses_of_a_sensor_wait_for_its_static_transform(tmp_path: Path) -> None:
    node = FakeNode({})
    sent = list[bytes]()
    topics = live_map(tmp_path, {"r1": {"odometry": "/odom", "fix": {"topic": "/pose", "child_frame": "imu"}}})
    inputs = Inputs(BridgeSettings("r1", [], topics), node, sent.append, subscribe_early=True)
    inputs.poll()
    node.deliver("/pose", clicked(0, RVIZ).message)
    assert any("no static transform" in reason for reason in inputs.skipped())
    node.deliver("/tf_static", link(0, "base_link", "imu", (0.4, 0.0, 0.5)).message)
    node.deliver("/pose", clicked(1, RVIZ).message)
    (line,) = map(json.loads, sent)
    assert (*line["antenna"], line["theta"]) == pytest.approx((0.4, 0.0, 0.0))

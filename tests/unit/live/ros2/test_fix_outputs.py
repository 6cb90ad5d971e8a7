"""The node's transform and status in a team with fixes."""

from __future__ import annotations

from pathlib import Path

import pytest
from msgspec.structs import replace

from dgorl.live.ros2 import messages
from dgorl.live.ros2.inputs import Inputs
from dgorl.live.ros2.outputs import Outputs
from dgorl.live.ros2.settings import BridgeSettings
from dgorl.live.telemetry.report import OwnPose
from dgorl.logs.bags.message_types import NAV_SAT_FIX
from dgorl.sensing.faults import wrong_fixes
from tests.support.bags.recorder import odometry
from tests.unit.live.ros2.test_bridge import TRACKED, TYPES, FakeNode, live_map, report

OWN = OwnPose("world", (1.0, 2.0, 0.0), TRACKED.covariance, TRACKED.covariance, 0)


@pytest.mark.parametrize(
    ("fix", "frame", "is_published"),
    [
        (None, "world", True),
        (None, "r1/odom", False),
        ("/amcl_pose", "world", False),
        ({"topic": "/amcl_pose", "owns_tf": False}, "world", True),
        ("/gnss", "world", True),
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
    Outputs(settings, node, inputs).publish_estimate(replace(report({}), team_pose=replace(OWN, frame=frame)))
    assert bool(node.published["/tf"]) == is_published


@pytest.mark.parametrize(("lost", "level"), [("r1", messages.WARN), ("r2", messages.OK)])
def test_the_status_names_the_robot_with_wrong_fixes(lost: str, level: int) -> None:
    own, fault = messages.status(replace(report({}), team_pose=OWN, faults=(wrong_fixes(lost, 3.0),)), {})["status"]
    assert own["level"] == level
    assert fault["name"] == f"dgorl/r1/sensors/fix/{lost}"

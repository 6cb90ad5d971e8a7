"""The transform keeps its last good value while the estimate is less certain than dead reckoning."""

from pathlib import Path
from typing import Any

import pytest

from dgorl.estimate import TeamFrameStatus
from tests.support.outputs import own_pose
from tests.unit.live.ros2.test_drive_permit import verdict
from tests.unit.live.ros2.test_localizer import SPEED, Robot, settings_of


def estimated(
    x: float, sigma: float, theta: float = 0.0, heading_sigma: float = 0.05, jumps: int = 0
) -> dict[str, Any]:
    upper = (sigma**2, 0.0, 0.0, sigma**2, 0.0, heading_sigma**2)
    own = own_pose("world", (x, 2.0, theta), upper, upper, jumps)
    return {"team_pose": own, "team_frame_status": TeamFrameStatus.VALID}


def x_after(robot: Robot, estimate: dict[str, Any]) -> float:
    robot.estimate(**estimate)
    robot.drive(1.5, 0.0)
    return robot.x_by_tf()


@pytest.fixture
def robot(tmp_path: Path) -> Robot:
    robot = Robot(settings_of(tmp_path, localizer=True, max_sigma=0.7))
    assert x_after(robot, estimated(3.0, 0.1)) == pytest.approx(3.0)
    return robot


def test_a_heading_that_turns_over_stops_the_robot_and_leaves_the_transform(robot: Robot) -> None:
    assert x_after(robot, estimated(3.6, 0.4, theta=2.0, heading_sigma=1.0)) == pytest.approx(3.0)
    assert "less certain than dead reckoning" in robot.status()["message"]
    assert verdict(robot) == "uncertain"
    assert x_after(robot, estimated(3.1, 0.1)) == pytest.approx(3.1)
    assert verdict(robot) == "none"


@pytest.mark.parametrize(("offset", "reason"), [(0.2, "none"), (0.8, "uncertain")])
def test_the_covariance_of_a_held_pose_covers_the_estimate(robot: Robot, offset: float, reason: str) -> None:
    x_after(robot, estimated(3.0 + offset, 0.3))
    assert robot.pose() == pytest.approx((3.0, 0.3**2 + offset**2))
    assert verdict(robot) == reason


@pytest.mark.parametrize("estimate", [estimated(3.2, 0.11), estimated(3.2, 0.5, jumps=1), estimated(6.0, 0.5)])
def test_an_equal_a_relocalized_or_a_contradicting_estimate_is_followed(robot: Robot, estimate: dict[str, Any]) -> None:
    assert x_after(robot, estimate) == pytest.approx(estimate["team_pose"].pose[0])


@pytest.mark.parametrize(("seconds", "speed"), [(12.0, SPEED), (30.0, 0.0)])
def test_the_hold_ends_by_travel_or_by_time(robot: Robot, seconds: float, speed: float) -> None:
    assert x_after(robot, estimated(3.2, 0.3)) == pytest.approx(3.0)
    robot.drive(seconds, speed)
    x = 3.2 + seconds * speed
    assert x_after(robot, estimated(x, 0.3)) == pytest.approx(x)


@pytest.mark.parametrize("is_kidnapped", [False, True])
def test_nothing_is_held_against_an_operator(robot: Robot, is_kidnapped: bool) -> None:
    if is_kidnapped:
        robot.outputs.map_outputs.note_kidnapping()
    else:
        robot.outputs._inputs.pose_set_at = robot.now
    x_after(robot, estimated(3.0, 0.1))
    assert x_after(robot, estimated(3.3, 0.5)) == pytest.approx(3.3)

"""Estimates are converted to correct ROS 2 messages."""

from math import cos, pi, sin

import numpy as np
import pytest
from hypothesis import given
from hypothesis import strategies as st

from dgorl.errors import ConfigurationError
from dgorl.estimate import Status
from dgorl.live.ros2 import messages
from dgorl.live.ros2.settings import check_ros_names, ros_name
from dgorl.live.telemetry.report import Report
from tests.support.outputs import altered, matrix, peer_of, report_of

SPREAD = (0.04, 0.01, 0.002, 0.09, -0.003, 0.01)
HEADER = messages.header(12.000000001, "r1/base_link")


def report(status: Status, reason: str = "") -> Report:
    peer = peer_of((3.0, -1.0, pi / 2), SPREAD, status, 1.0, 0.1, reason, "")
    return report_of("r1", 12.000000001, {"r2": peer}, present=())


def test_the_covariance_is_symmetric_and_uses_the_ros_layout() -> None:
    one = report(Status.TRACKED)
    message = messages.peer_pose(HEADER, one.peers["r2"])
    assert message is not None
    assert message["header"] == {"stamp": {"sec": 12, "nanosec": 1}, "frame_id": "r1/base_link"}
    matrix = np.array(message["pose"]["covariance"]).reshape(6, 6)
    assert matrix[np.ix_((0, 1, 5), (0, 1, 5))].tolist() == [
        [0.04, 0.01, 0.002],
        [0.01, 0.09, -0.003],
        [0.002, -0.003, 0.01],
    ]
    assert matrix[2:5].any() == 0
    assert message["pose"]["pose"]["orientation"] == {"z": pytest.approx(0.5**0.5), "w": pytest.approx(0.5**0.5)}


@pytest.mark.parametrize("status", [Status.AMBIGUOUS, Status.UNOBSERVABLE, Status.ISOLATED])
def test_no_pose_is_published_unless_the_peer_is_located(status: Status) -> None:
    one = report(status)
    assert messages.peer_pose(HEADER, one.peers["r2"]) is None


def test_control_characters_in_diagnostics_are_escaped() -> None:
    message = messages.status(report(Status.AMBIGUOUS, "two\x1b[2J places"), {"\x07 on /a": 1})
    assert message["status"][1]["message"] == "ambiguous: two\\u001b[2J places"
    assert "\x07" not in str(message["status"][0])


def test_an_arrow_marker_is_drawn_only_if_the_heading_is_known() -> None:
    kinds = {
        s: [m.get("type") for m in messages.markers(HEADER, report(s))["markers"]]
        for s in (Status.TRACKED, Status.POSITION)
    }
    assert messages.ARROW in kinds[Status.TRACKED]
    assert messages.ARROW not in kinds[Status.POSITION]


@given(a=st.floats(0.1, 10), b=st.floats(0.01, 0.09), angle=st.floats(-1.5, 1.5))
def test_an_ellipse_lies_along_the_longest_axis(a: float, b: float, angle: float) -> None:
    turn = np.array([[cos(angle), -sin(angle)], [sin(angle), cos(angle)]])
    (xx, xy), (_, yy) = (turn @ np.diag([a * a, b * b]) @ turn.T).tolist()
    result = messages.ellipse(matrix((xx, xy, 0.0, yy, 0.0, 0.0)))
    assert (result.a, result.b) == pytest.approx((2.4477 * a, 2.4477 * b), rel=1e-3)
    assert result.angle == pytest.approx(angle, abs=1e-6)


def test_robot_names_become_valid_and_distinct_ros_names() -> None:
    assert [ros_name(robot) for robot in ("r1", "r-2", "3.a")] == ["r1", "r_2", "_3_a"]
    with pytest.raises(ConfigurationError, match="r-2 and r_2"):
        check_ros_names(["r-2", "r_2"])


@pytest.mark.parametrize("status", Status)
def test_only_a_located_peer_has_a_velocity(status: Status) -> None:
    peer = altered(report(status).peers["r2"], velocity=(0.5, 0.0, 0.1))
    assert (messages.peer_velocity(HEADER, peer) is not None) == (status in ("tracked", "position"))

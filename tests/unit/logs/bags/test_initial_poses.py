"""RViz's initial poses in a bag are an operator's poses."""

from math import nan
from pathlib import Path

import numpy as np
import pytest

from dgorl import Fix, Log
from dgorl.errors import LogError
from dgorl.logs.bags.initial_poses import INITIAL_POSE
from tests.support.bags import team
from tests.support.bags.recorder import Recorded

RVIZ = {"pose.covariance": np.diag([0.25, 0.25, 0, 0, 0, 0.07]).ravel()}
PARKED = team.odometry(["ugv1"], lambda _: team.spatial((0.0, 0.0, 0.0)))


def clicked(k: int, values: dict, topic: str = "/initialpose") -> Recorded:
    return team.record(topic, INITIAL_POSE, k, {"header.frame_id": "map", **team.spatial((1.0, 2.0, 0.5)), **values})


def read(folder: Path, rows: list[Recorded], keys: str = "initial_pose: /initialpose") -> tuple[list[Fix], Log]:
    log = team.read(folder, [*PARKED, *rows], f"robots: {{ugv1: {{odometry: /ugv1/odom, {keys}}}}}")
    return [m for m in log.measurements if isinstance(m, Fix)], log


@pytest.mark.parametrize("header", [0, team.stamp(20) + 3600 * 10**9, team.stamp(5)])
def test_a_pose_is_dated_by_its_arrival(tmp_path: Path, header: int) -> None:
    (pose,), _ = read(tmp_path, [clicked(20, {"header.stamp": header, **RVIZ})])
    assert pose.by_operator
    assert (pose.stamp - team.stamp(20) * 1e-9, pose.x, pose.y, pose.theta) == pytest.approx((0, 1, 2, 0.5), abs=1e-6)
    assert pose.covariance == (0.25, 0, 0, 0.25, 0, 0.07)


def test_a_scripts_zero_covariance_gets_the_default(tmp_path: Path) -> None:
    (pose,), _ = read(tmp_path, [clicked(20, {})])
    assert pose.full_covariance == Fix("ugv1", 0, 0, 0, 0).full_covariance


@pytest.mark.parametrize(
    ("values", "reason"),
    [
        ({"header.frame_id": "odom"}, "set RViz's fixed frame to `map`"),
        ({"header.frame_id": ""}, "no frame"),
        ({"pose.pose.position.x": nan}, "NaN"),
        ({"pose.pose.orientation.z": 0.0, "pose.pose.orientation.w": 0.0}, "null quaternion"),
        ({"pose.covariance": -RVIZ["pose.covariance"]}, "covariance"),
    ],
)
def test_a_bad_pose_is_left_out_with_its_cause(tmp_path: Path, values: dict, reason: str) -> None:
    fixes, log = read(tmp_path, [clicked(20, values)])
    assert not fixes
    assert any(reason in each for each in log.skipped)


def test_the_map_can_name_another_world_frame(tmp_path: Path) -> None:
    rows = [clicked(20, {"header.frame_id": "/site"})]
    assert read(tmp_path, rows, "initial_pose: {topic: /initialpose, frame: site}")[0]


def test_a_pose_ends_the_repetition_of_an_earlier_fix(tmp_path: Path) -> None:
    rows = [clicked(1, RVIZ, "/amcl_pose"), clicked(25, RVIZ)]
    fixes, _ = read(tmp_path, rows, "fix: /amcl_pose, initial_pose: /initialpose")
    assert len(fixes) > 2
    assert fixes[-1].by_operator


def test_a_bag_may_lack_the_topic(tmp_path: Path) -> None:
    assert any("lacks /initialpose" in note for note in read(tmp_path, [])[1].notes)


@pytest.mark.parametrize(
    ("keys", "problem"),
    [
        ("initial_pose: /goal", "name a geometry_msgs/msg/PoseWithCovarianceStamped"),
        ("initial_pose: /ugv1/odom", "also a sensor's topic"),
        ("initial_pose: {frame: map}", "needs a `topic`"),
        ("initial_pose: /initialpose}, ugv2: {initial_pose: /initialpose", "its own topic"),
    ],
)
def test_a_wrong_entry_is_refused_with_a_remedy(tmp_path: Path, keys: str, problem: str) -> None:
    rows = [team.record("/goal", "geometry_msgs/msg/PoseStamped", 1, {}), clicked(20, {})]
    with pytest.raises(LogError, match=f"map.yaml:1: .*{problem}"):
        read(tmp_path, rows, keys)

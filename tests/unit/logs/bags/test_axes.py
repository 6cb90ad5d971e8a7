"""Odometry in other axis conventions is converted to REP 103, or the error names the map key to set."""

from pathlib import Path
from typing import Any

import numpy as np
import pytest
from scipy.spatial.transform import Rotation

from dgorl import se2
from dgorl.errors import LogError
from tests.support.bags.team import (
    SPEED,
    TURN_RATE,
    assert_true_steps,
    odometry,
    pose,
    read,
    record,
    spatial,
    transform,
)

NED, FRD = [[0, 1, 0], [1, 0, 0], [0, 0, -1]], np.diag([1, -1, -1])
OPTICAL, LOAM = [[0, 0, 1], [-1, 0, 0], [0, -1, 0]], [[0, 0, 1], [1, 0, 0], [0, 1, 0]]
OPENGL = [[0, 0, -1], [-1, 0, 0], [0, 1, 0]]
PITCHED = Rotation.from_euler("y", 0.35).as_matrix()


@pytest.mark.long
@pytest.mark.parametrize(
    ("world", "body", "frames"),
    [
        (NED, FRD, ("odom_ned", "base_link_frd")),
        (NED, FRD, ("local_origin_NED", "base_link")),
        (NED, None, ("map_ned", "base_link")),
        (None, FRD, ("odom", "base_link")),
        (None, OPTICAL, ("odom", "left_camera_optical_frame")),
        (None, OPTICAL, ("world", "body")),
        (OPTICAL, OPTICAL, ("odom", "cam0_optical")),
        (None, None, ("odom", "mislabeled_optical_frame")),
        (LOAM, LOAM, ("camera_init", "aft_mapped")),
        (None, None, ("camera_init", "body")),
        (PITCHED, PITCHED, ("camera_init", "body")),
    ],
)
def test_conventions_are_recognized(tmp_path: Path, world: Any, body: Any, frames: tuple[str, str]) -> None:
    assert_true_steps(read(tmp_path, odometry(["ugv1"], lambda k: spatial(pose(k), world, body), frames=frames)))


@pytest.mark.parametrize(("axes", "code"), [(OPTICAL, "rdf"), (LOAM, "luf"), (OPENGL, "rub")])
def test_an_unknown_vertical_needs_the_axes_key(tmp_path: Path, axes: Any, code: str) -> None:
    messages = odometry(["ugv1"], lambda k: spatial(pose(k), axes, axes), frames=("world", "camera"))
    with pytest.raises(LogError, match=f"Set `axes`.*`{code}`"):
        read(tmp_path, messages)
    assert_true_steps(read(tmp_path, messages, f"robots: {{ugv1: {{odometry: {{topic: /ugv1/odom, axes: {code}}}}}}}"))


def test_a_climbing_drone_keeps_z_as_its_vertical(tmp_path: Path) -> None:
    messages = odometry(["ugv1"], lambda k: spatial(pose(k)) | {"pose.pose.position.z": 0.2 * k})
    assert_true_steps(read(tmp_path, messages))


def test_the_pose_of_a_sensor_is_moved_to_the_base_by_tf(tmp_path: Path) -> None:
    mounting = (0.3, 0.1, 1.0)
    messages = odometry(["ugv1"], lambda k: spatial(se2.compose(pose(k), mounting)), frames=("odom", "lidar"))
    messages.append(transform("/tf_static", 0, "base_link", "lidar", spatial(mounting, names="transform")))
    assert_true_steps(read(tmp_path, messages))


def test_ambiguous_ground_truth_is_reported_and_does_not_stop_the_run(tmp_path: Path) -> None:
    kind = "geometry_msgs/msg/PoseStamped"
    truth = [record("/mocap/ugv1", kind, k, spatial(pose(k), LOAM, LOAM, "pose")) for k in range(60)]
    log = read(tmp_path, odometry(["ugv1"]) + truth)
    assert not log.truth
    assert "Set `axes`" in log.unread["/mocap/ugv1"]


@pytest.mark.parametrize("shift", [1, -1])
def test_a_quaternion_in_another_order_gives_way_to_the_twists(tmp_path: Path, shift: int) -> None:
    def values(k: int) -> dict[str, float]:
        fields = spatial(pose(k)) | {"twist.twist.linear.x": SPEED, "twist.twist.angular.z": TURN_RATE}
        names = [f"pose.pose.orientation.{axis}" for axis in "xyzw"]
        return fields | dict(zip(names, np.roll([fields[name] for name in names], shift), strict=True))

    log = read(tmp_path, odometry(["ugv1"], values))
    assert_true_steps(log)
    assert ["poses that roll or pitch while its twists turn" in fault.what for fault in log.faults] == [True]

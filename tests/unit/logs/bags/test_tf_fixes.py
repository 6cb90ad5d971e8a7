"""The transforms of a SLAM system give fixes."""

from math import nan
from pathlib import Path

import numpy as np
import pytest

from dgorl import Fix, se2
from dgorl.errors import LogError
from tests.support.bags import team
from tests.support.bags.recorder import Recorded

T_MAP_ODOM = (3.0, -2.0, -0.7)
FROM_TF = "topic: /tf, frame: map, child_frame: base_link"


def world_pose(k: float) -> se2.Array:
    return se2.compose(T_MAP_ODOM, team.pose(k))


def link(k: int, parent: str, child: str, pose: object, topic: str = "/tf", ahead: int = 0) -> Recorded:
    """Return a transform that is recorded at step ``k``, and dated some steps ``ahead``."""
    values = team.spatial(pose, names="transform")
    return team.transform(topic, k + ahead, parent, child, values)._replace(log=team.stamp(k))


def slam(ahead: int = 5, corrections: int = team.COUNT, base: str = "base_link") -> list[Recorded]:
    """Return the transforms of the odometry, and of a localizer that stops after some ``corrections``."""
    rows = [link(k, "map", "odom", T_MAP_ODOM, ahead=ahead) for k in range(corrections)]
    rows += [link(k, "odom", base, team.pose(k)) for k in range(team.COUNT)]
    return sorted(rows, key=lambda each: each.log)


def read_fixes(folder: Path, rows: list[Recorded], fix: str = FROM_TF) -> list[Fix]:
    topic_map = f"robots: {{ugv1: {{odometry: /ugv1/odom, fix: {{{fix}}}}}}}"
    log = team.read(folder, [*team.odometry(["ugv1"]), *rows], topic_map)
    return [m for m in log.measurements if isinstance(m, Fix)]


def assert_true(fixes: list[Fix], T_world_map: tuple[float, float, float] = (0.0, 0.0, 0.0)) -> None:
    assert len(fixes) > 20
    for fix in fixes:
        truth = se2.compose(T_world_map, world_pose(10 * (fix.stamp - team.START * 1e-9)))
        expected = se2.compose(truth, (*fix.antenna, 0.0))
        np.testing.assert_allclose(se2.between(expected, (fix.x, fix.y, fix.theta)), 0.0, atol=1e-4)


@pytest.mark.parametrize("ahead", [0, 5, 30, -3])
@pytest.mark.parametrize("child", ["base_link", "/odom"])
def test_the_date_of_a_correction_does_not_matter(tmp_path: Path, child: str, ahead: int) -> None:
    assert_true(read_fixes(tmp_path, slam(ahead), f"topic: /tf, frame: map, child_frame: {child}"))


def test_a_transform_may_lead_straight_to_a_sensor(tmp_path: Path) -> None:
    mount = (0.4, 0.1, 1.0)
    rows = [link(k, "map", "lidar", se2.compose(world_pose(k), mount)) for k in range(team.COUNT)]
    rows.append(link(0, "lidar", "base_link", se2.inverse(mount), "/tf_static"))
    assert_true(read_fixes(tmp_path, rows))


def test_static_transforms_extend_the_chain_at_both_ends(tmp_path: Path) -> None:
    T_site_map = (10.0, 20.0, 1.0)
    rows = [
        link(0, "site", "map", T_site_map, "/tf_static"),
        link(0, "base_footprint", "base_link", (0.0, 0.0, 0.0), "/tf_static"),
        *slam(base="base_footprint"),
    ]
    assert_true(read_fixes(tmp_path, rows, FROM_TF.replace("map", "site")), T_site_map)


def test_fixes_end_with_the_localizer(tmp_path: Path) -> None:
    assert read_fixes(tmp_path, slam(corrections=20))[-1].stamp == pytest.approx(team.stamp(20) * 1e-9, abs=0.21)


def test_a_transform_with_nan_is_left_out(tmp_path: Path) -> None:
    rows = [row for row in slam() if row.log != team.stamp(30)]
    rows += [link(30, "map", "odom", (nan, 0.0, 0.0)), link(30, "odom", "base_link", team.pose(30))]
    assert_true(read_fixes(tmp_path, rows))


def test_a_peers_estimate_of_the_robot_is_no_fix(tmp_path: Path) -> None:
    """A peer's node publishes both its own pose on the map and the robot's ``odom`` in its own."""
    pairs = ("map", "ugv2/odom"), ("ugv2/odom", "odom")
    rows = [link(k, parent, child, (1.0, 0.0, 0.0)) for k in range(team.COUNT) for parent, child in pairs]
    with pytest.raises(LogError, match="`map` leads to ugv2/odom"):
        read_fixes(tmp_path, [*rows, *slam(corrections=0)])


@pytest.mark.parametrize(
    ("fix", "remedy"),
    [
        ("topic: /tf", "needs `frame` and `child_frame`"),
        ("topic: /tf, frame: world, child_frame: base_link", "check `frame`"),
        ("topic: /tf, frame: map, child_frame: ugv1/base_link", "check `child_frame`"),
        (f"{FROM_TF}, owns_tf: false", "its own transform"),
        ("topic: /ugv1/odom, child_frame: lidar", "no static transform connects `lidar`"),
    ],
)
def test_a_wrong_entry_is_refused_with_a_remedy(tmp_path: Path, fix: str, remedy: str) -> None:
    with pytest.raises(LogError, match=f"map.yaml:1: .*{remedy}"):
        read_fixes(tmp_path, slam(), fix)


def test_child_frame_names_the_sensor_whose_poses_a_topic_has(tmp_path: Path) -> None:
    mount = (0.4, 0.1, 1.0)
    poses = (team.spatial(se2.compose(world_pose(k), mount), names="pose") for k in range(team.COUNT))
    rows = [team.record("/pose", "geometry_msgs/msg/PoseStamped", k, pose) for k, pose in enumerate(poses)]
    rows.append(link(0, "base_link", "imu_link", mount, "/tf_static"))
    fixes = read_fixes(tmp_path, rows, "topic: /pose, child_frame: imu_link, owns_tf: false")
    assert_true(fixes)
    assert fixes[0].antenna == pytest.approx(mount[:2])


@pytest.mark.parametrize("every", [1, 3])
@pytest.mark.parametrize("rival", [(0.0, 0.0, 0.0), (4.0, -2.0, -0.7)])
def test_a_second_publisher_is_named_and_gives_no_wrong_fix(tmp_path: Path, rival: tuple, every: int) -> None:
    rows = [*slam(), *(link(k, "map", "odom", rival) for k in range(0, team.COUNT, every))]
    topic_map = f"robots: {{ugv1: {{odometry: /ugv1/odom, fix: {{{FROM_TF}}}}}}}"
    log = team.read(tmp_path, [*team.odometry(["ugv1"]), *rows], topic_map)
    (fault,) = log.faults
    assert "map → odom" in fault.what
    assert "two publishers" in fault.what
    fixes = [m for m in log.measurements if isinstance(m, Fix)]
    if any(rival):
        assert not fixes
    else:
        assert_true(fixes)


def test_lasting_corrections_and_a_peers_conflict_cost_no_fix(tmp_path: Path) -> None:
    rows = [link(k, "map", "odom", (k // 5 % 2, 1.0, 0.0)) for k in range(team.COUNT)]
    rows += [link(k, "map", "ugv2/odom", (k % 2, 1.0, 0.0)) for k in range(team.COUNT)]
    assert len(read_fixes(tmp_path, [*rows, *slam(corrections=0)])) == len(range(0, team.COUNT, 2))


@pytest.mark.parametrize("merged", ["map", "floor"])
def test_a_map_merger_extends_the_chain(tmp_path: Path, merged: str) -> None:
    T_site_map = (10.0, 20.0, 1.0)
    rows = [link(k, "site", merged, T_site_map) for k in range(0, team.COUNT, 20)]
    if merged != "map":
        rows.append(link(0, merged, "map", (0.0, 0.0, 0.0), "/tf_static"))
    assert_true(read_fixes(tmp_path, [*rows, *slam()], FROM_TF.replace("map", "site")), T_site_map)


def test_an_unconnected_body_frame_needs_a_static_transform(tmp_path: Path) -> None:
    with pytest.raises(LogError, match=r"static transform between it and the base `.*base_link`"):
        read_fixes(tmp_path, slam(base="body"), FROM_TF.replace("base_link", "body"))

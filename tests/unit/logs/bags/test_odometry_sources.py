"""Odometry is found in TF, PX4, twists and shared topics, and lost tracking leaves a gap."""

from collections.abc import Callable
from math import cos, nan, pi, sin
from pathlib import Path

import numpy as np
import pytest

from dgorl import se2
from dgorl.errors import LogError
from dgorl.logs.bags.naming import robots_of_topics
from tests.support.bags import team
from tests.support.bags.recorder import Recorded, message
from tests.support.bags.team import COUNT, ROBOTS, assert_true_steps, assert_whole_team, odometry, pose, read, spatial

TWIST = {"twist.twist.linear.x": team.SPEED, "twist.twist.angular.z": team.TURN_RATE}


def tf(robots: tuple[str, ...], topic: str, frame: str, child: str) -> list[Recorded]:
    return [
        team.transform(topic.format(r), k, frame.format(r), child.format(r), spatial(pose(k), names="transform"))
        for r in robots
        for k in range(COUNT)
    ]


def px4(robot: str, reset_at: int = COUNT) -> list[Recorded]:
    """PX4 counts microseconds from its own start."""
    result = []
    for k in range(COUNT):
        x, y, yaw = pose(k)
        half = (pi / 2 - yaw) / 2
        values = {"timestamp": 5_000_000 + k * 100_000, "reset_counter": int(k >= reset_at)}
        arrays = {"position": np.float32([y, x, -1]), "q": np.float32([cos(half), 0, 0, sin(half)])}
        result.append(
            Recorded(
                f"/{robot}/fmu/out/vehicle_odometry", team.stamp(k), message(team.types(), team.PX4, values | arrays)
            )
        )
    return result


@pytest.mark.long
@pytest.mark.parametrize(
    "messages",
    [
        lambda: tf(ROBOTS, "/tf", "{}/odom", "{}/base_link") + tf(ROBOTS, "/tf", "map", "{}/odom"),
        lambda: tf(ROBOTS, "/tf", "odom_{}", "base_footprint_{}"),
        lambda: tf(ROBOTS, "/{}/tf", "odom", "base_link"),
        lambda: odometry(topic="/odom", frames=("odom", "{robot}_base_link")),
        lambda: odometry(topic="/odom", frames=("{robot}/odom", "base_link")),
        lambda: odometry(values=lambda _: TWIST),
        lambda: odometry(values=lambda _: TWIST | spatial((0, 0, 0))),
        lambda: odometry(values=lambda k: TWIST | spatial((0, 0, pose(k)[2]))),
        lambda: odometry(ROBOTS[:1]) + tf(ROBOTS[:2], "/tf", "{}/odom", "{}/base_link") + px4("ugv3"),
    ],
    ids=["tf", "tf_suffixes", "tf_namespaces", "shared_child", "shared_parent", "null", "origin", "heading", "mixed"],
)
def test_sources_give_the_same_log(tmp_path: Path, messages: Callable[[], list[Recorded]]) -> None:
    assert_whole_team(read(tmp_path, messages() + team.ranges()))


def test_twist_topics_are_odometry_but_commands_are_not(tmp_path: Path) -> None:
    kind, values = "geometry_msgs/msg/TwistStamped", {name[6:]: value for name, value in TWIST.items()}
    messages = [team.record("/ugv1/velocity", kind, k, values) for k in range(COUNT)]
    assert_true_steps(read(tmp_path, messages + [team.record("/ugv1/cmd_vel", kind, k, {}) for k in range(COUNT)]))


def test_a_px4_reset_leaves_a_gap(tmp_path: Path) -> None:
    assert_true_steps(read(tmp_path, px4("ugv1", reset_at=30)), count=COUNT - 2)


@pytest.mark.parametrize(
    "meanwhile",
    [{}, {"pose.pose.position.x": nan}, spatial((0, 0, 0)), spatial(pose(29)), None],
    ids=["null", "nan", "identity", "frozen", "silent"],
)
def test_lost_tracking_and_a_restart_leave_a_gap(tmp_path: Path, meanwhile: team.Values | None) -> None:
    def values(k: int) -> team.Values | None:
        return spatial(pose(k)) if k < 30 else meanwhile if k < 40 else spatial(pose(k - 39.5))

    log = read(tmp_path, odometry(["ugv1"], values))
    assert_true_steps(log, count=29 + 20)
    assert log.skipped


def test_a_jump_to_any_pose_is_not_motion(tmp_path: Path) -> None:
    log = read(tmp_path, odometry(["ugv1"], lambda k: spatial(se2.compose((5.0 * (k > 30), 2.0, 0.0), pose(k)))))
    assert_true_steps(log, count=COUNT - 2)
    assert log.skipped == {"odometry step that is a jump or a reset": 1}


@pytest.mark.long
@pytest.mark.parametrize("every", [1, 4])
def test_two_publishers_are_named_and_the_remedy_works(tmp_path: Path, every: int) -> None:
    def second(k: int) -> team.Values | None:
        return None if k % every else spatial(se2.compose((0.3, -0.2, 0.2), pose(k + 0.5)))

    def half_a_step_later(child: str) -> list[Recorded]:
        result = odometry(["ugv1"], second, frames=("odom", child))
        for one in result:
            one.message.header.stamp.nanosec += team.PERIOD // 2
        return [one._replace(log=one.log + team.PERIOD // 2) for one in result]

    with pytest.raises(LogError, match="several publishers"):
        read(tmp_path, odometry(["ugv1"]) + half_a_step_later("base_link"))
    messages = odometry(["ugv1"]) + half_a_step_later("camera_link")
    with pytest.raises(LogError, match="choose one with `child_frame`"):
        read(tmp_path, messages)
    assert_true_steps(
        read(tmp_path, messages, "robots: {ugv1: {odometry: {topic: /ugv1/odom, child_frame: base_link}}}")
    )


def test_noisy_poses_are_not_taken_for_two_publishers(tmp_path: Path) -> None:
    noise = np.random.default_rng(0).normal(0, 0.04, (COUNT, 3))
    assert len(team.steps(read(tmp_path, odometry(["ugv1"], lambda k: spatial(noise[k] + 1))), "ugv1")) == COUNT - 1


@pytest.mark.parametrize(
    ("topics", "robots"),
    [
        (["/lab/a/odom", "/lab/b/odom"], ["a", "b"]),
        (["/odom", "/odometry/filtered"], ["robot", "robot"]),
        (["/a/wheel/odom", "/a/camera/odom"], ["a", "a"]),
        (["/odom_r1", "/odom_r2"], ["r1", "r2"]),
        (["/odom/r1", "/odom/r2"], ["r1", "r2"]),
    ],
)
def test_robots_are_named_after_their_topics(topics: list[str], robots: list[str]) -> None:
    assert list(robots_of_topics(topics).values()) == robots


def test_robots_that_share_a_topic_and_its_frames_are_refused(tmp_path: Path) -> None:
    def at(origin: tuple[float, float, float]) -> list[Recorded]:
        return odometry(["ugv1"], lambda k: spatial(se2.compose(origin, pose(k))), topic="/odom")

    with pytest.raises(LogError, match="several publishers"):
        read(tmp_path, at((0, 0, 0)) + at((3, 0, 0)) + at((1, 3, 0)))

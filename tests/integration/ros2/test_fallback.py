"""Without ROS, `dgorl ros2` and the follower example exchange messages with Cyclone DDS."""

import signal
import sys
import time
from collections.abc import Iterator
from contextlib import closing
from pathlib import Path
from typing import Any

import numpy as np
import pytest

from dgorl import se2
from dgorl.live.ros2 import dds_node, messages, obstacles
from dgorl.live.ros2.live_map import TRANSFORMS
from tests.support.bags.recorder import message
from tests.support.live.ports import free_port
from tests.support.ros2.counterpart import STORE, Cyclone
from tests.support.ros2.domains import free_domain
from tests.support.ros2.inbox import Inbox
from tests.support.ros2.team import ODOMETRY, Publish, Team, seconds

pytestmark = pytest.mark.long

FOLLOW = Path(__file__).parents[3] / "examples" / "follow.py"


class Partner(Cyclone):
    def __init__(self) -> None:
        self.domain = free_domain()
        super().__init__(self.domain)

    def advertise(self, topic: str, kind: str) -> Publish:
        publish = self.publisher(topic, kind)
        return lambda values: publish(message(STORE, kind, values))


@pytest.fixture
def partner() -> Iterator[Partner]:
    with closing(Partner()) as participant:
        yield participant


@pytest.fixture
def team(tmp_path: Path) -> Iterator[Team]:
    with closing(Team(tmp_path)) as robots:
        yield robots


def test_poses_status_markers_and_transforms_are_published(partner: Partner, team: Team) -> None:
    poses = partner.subscribe("/r1/dgorl/r1/r_2/pose", messages.POSE)
    status = partner.subscribe("/r1/dgorl/r1/status", messages.STATUS)
    markers = partner.subscribe("/r1/dgorl/r1/markers", messages.MARKERS)
    transforms = partner.subscribe("/r1/tf", TRANSFORMS)
    options = ("--map", "map.yaml", "--domain", partner.domain, "--middleware", "dds", "--use-sim-time")
    turtlebot = ("--namespace", "/r1", "--tf", "--tf-topic", "tf", "--base-frame", "base_link", "--odom-frame", "odom")
    with team.sensors(partner.advertise):
        robots = [team.start("ros2", "r1", *options, *turtlebot), team.start("ros2", "r-2", *options)]
        team.resume_when_ready("ros2-r1", "ros2-r-2")
        pose = poses.until(lambda received: len(received) >= 6)[-1]
        transform = transforms.until(bool)[-1].transforms[0]
        status.until(lambda received: any(one.status[0].message == "1 of 1 peers located" for one in received))
        markers.until(lambda received: any(m.ns == "r-2/ellipse" for one in received for m in one.markers))
    team.check_pose(pose)
    assert pose.header.frame_id == "base_link"
    # Both robots' odometry is exact and uses the same frame, so the transform is the identity.
    assert (transform.header.frame_id, transform.child_frame_id) == ("odom", "r-2/odom")
    assert (transform.transform.translation.x, transform.transform.translation.y) == pytest.approx((0, 0), abs=0.5)
    for robot in robots:
        robot.send_signal(signal.SIGINT)
    assert [robot.wait(60) for robot in robots] == [0, 0]
    assert "Traceback" not in team.log("ros2-r1")


@pytest.mark.slow
def test_the_team_frame_and_the_obstacles_are_published(partner: Partner, team: Team) -> None:
    transforms = partner.subscribe("/tf", TRANSFORMS)
    odometry = partner.subscribe("/dgorl/r1/team_odometry", messages.ODOMETRY)
    clouds, rings = (partner.subscribe(f"/dgorl/r1/{name}", obstacles.CLOUD) for name in ("obstacles", "clearing"))
    options = ("--map", "map.yaml", "--domain", partner.domain, "--middleware", "dds", "--use-sim-time")
    with team.sensors(partner.advertise):
        team.start("ros2", "r1", *options, "--team-tf", "--team-frame", "map")
        team.start("ros2", "r-2", *options)
        team.resume_when_ready("ros2-r1", "ros2-r-2")
        own = odometry.until(lambda received: len(received) >= 6)[-1]
        (transform,) = transforms.until(bool)[-1].transforms
        cloud = clouds.until(lambda received: received and received[-1].width)[-1]
        assert rings.until(bool)[-1].width == len(obstacles.clearing_points())
    position = own.pose.pose.position
    assert (position.x, position.y) == pytest.approx(team.pose("r1", seconds(own.header))[:2], abs=0.3)
    # The odometry is exact and uses the world frame, so the transform is the identity.
    assert (transform.header.frame_id, transform.child_frame_id) == ("map", "r1/odom")
    assert (transform.transform.translation.x, transform.transform.translation.y) == pytest.approx((0, 0), abs=0.3)
    peer = se2.between(*(team.pose(robot, seconds(cloud.header)) for robot in ("r1", "r-2")))
    points = np.frombuffer(bytes(cloud.data), "<f4").reshape(-1, 3)
    assert np.hypot(*(points[:, :2] - peer[:2]).T).min() < 0.1


@pytest.mark.slow
def test_the_agent_can_run_in_another_process(partner: Partner, team: Team) -> None:
    status = partner.subscribe("/dgorl/r1/status", messages.STATUS)
    local = ("--local", f"tcp/127.0.0.1:{free_port()}")
    team.start("agent", "r1", *local)
    Inbox().until(lambda _: team.reports("agent-r1"))
    bridge = team.start("ros2", "r1", *local, "--map", "map.yaml", "--domain", partner.domain, "--middleware", "dds")
    with team.sensors(partner.advertise, use_sim_time=False):
        status.until(bool)
        Inbox().until(lambda _: any(report.data.startswith("r1:") for report in team.reports("agent-r1")))
    bridge.send_signal(signal.SIGTERM)
    assert bridge.wait(60) == 0
    assert "Traceback" not in team.log("ros2-r1")


def test_a_node_that_missed_a_publisher_rejoins(partner: Partner, monkeypatch: pytest.MonkeyPatch) -> None:
    """The first participant is in another domain, so it misses everything."""
    monkeypatch.setattr(dds_node, "FIRST_PROBE_S", 0.1)
    publish, inbox = partner.advertise("/r1/odom", ODOMETRY), Inbox()
    with closing(dds_node.DdsNode("/", free_domain())) as node:
        node._domain = partner.domain
        node.subscribe("/r1/odom", ODOMETRY, inbox.messages.append, False)
        (raw, *_) = inbox.until(bool, lambda: (publish({"child_frame_id": "body"}), node.repair_discovery(bool)))
    assert STORE.deserialize_cdr(raw, ODOMETRY).child_frame_id == "body"


def test_the_follower_drives_while_the_pose_is_precise(partner: Partner, team: Team) -> None:
    commands = partner.subscribe("/cmd_vel", "geometry_msgs/msg/TwistStamped")
    publish = partner.advertise("/pose", messages.POSE)
    follower = team.run("follow", [sys.executable, str(FOLLOW), "/pose", "--stamped", "--domain", str(partner.domain)])

    def expect(speed: float, turn_rate: float, x: float, sigma: float, age: float = 0.0) -> None:
        def is_expected(received: list[Any]) -> bool:
            return (speed, turn_rate) in [(one.twist.linear.x, one.twist.angular.z) for one in received[-1:]]

        covariance = np.diag([sigma**2] * 6).ravel()
        pose = {"pose.pose.position.x": x, "pose.covariance": covariance}
        commands.until(is_expected, lambda: publish(pose | {"header.stamp": round(1e9 * (time.time() - age))}))

    expect(0.0, 1.0, x=-4.0, sigma=0.1)
    expect(0.0, 0.0, x=4.0, sigma=1.0)
    expect(0.3, 0.0, x=4.0, sigma=0.1)
    expect(0.0, 0.0, x=4.0, sigma=0.1, age=3.0)
    expect(0.3, 0.0, x=4.0, sigma=0.1)
    follower.send_signal(signal.SIGTERM)
    commands.until(lambda received: received[-1].twist.linear.x == 0)
    assert follower.wait(60) == 0


@pytest.mark.parametrize(("controller", "base"), [("Twist", "TwistStamped"), ("TwistStamped", "Twist")])
def test_the_guard_finds_both_types_and_ends_with_a_stop(
    partner: Partner, team: Team, tmp_path: Path, controller: str, base: str
) -> None:
    (tmp_path / "team.yaml").write_text(
        "{team: lab, robots: [r1], insecure: true, transport: {addresses: {r1: 'tcp/127.0.0.1:0'}}}"
    )
    (tmp_path / "map.yaml").write_text("robots: {r1: {odometry: /odom}}")
    options = ("--map", "map.yaml", "--domain", partner.domain, "--middleware", "dds", "--guard", "wanted")
    node = team.start("ros2", "r1", *options)
    odometry = partner.advertise("/odom", ODOMETRY)
    want = partner.advertise("/wanted", f"geometry_msgs/msg/{controller}")
    commands = partner.subscribe("/cmd_vel", f"geometry_msgs/msg/{base}")

    def drive() -> None:
        stamp = {"header.stamp": time.time_ns()}
        odometry(stamp | {"pose.pose.orientation.w": 1.0})
        want({"linear.x": 0.1} if controller == "Twist" else stamp | {"twist.linear.x": 0.1})

    def last_speed(received: list[Any]) -> float | None:
        return getattr(received[-1], "twist", received[-1]).linear.x if received else None

    commands.until(lambda received: last_speed(received) == 0.1, drive)
    node.send_signal(signal.SIGINT)
    commands.until(lambda _: node.poll() is not None, drive)
    commands.until(lambda received: last_speed(received) == 0.0)

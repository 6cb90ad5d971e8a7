"""However `dgorl ros2 --guard` ends, a base that keeps its last command stands afterward."""

import os
import signal
import subprocess
import time
from collections.abc import Iterator
from contextlib import closing
from pathlib import Path
from typing import Any

import pytest

from tests.ros2.partner import RELAY_PYTHON, Partner
from tests.support.ros2.team import ODOMETRY, Team

pytestmark = pytest.mark.filterwarnings("ignore::DeprecationWarning")  # ROS imports deprecated modules.


@pytest.fixture
def partner() -> Iterator[Partner]:
    with closing(Partner()) as node:
        yield node


@pytest.fixture
def team(tmp_path: Path) -> Iterator[Team]:
    with closing(Team(tmp_path)) as robots:
        (tmp_path / "team.yaml").write_text(
            "{team: lab, robots: [r1], insecure: true, transport: {addresses: {r1: 'tcp/127.0.0.1:0'}}}"
        )
        (tmp_path / "map.yaml").write_text("robots: {r1: {odometry: /odom}}")
        yield robots


def last_speed(received: list[Any]) -> float | None:
    return getattr(received[-1], "twist", received[-1]).linear.x if received else None


def relay_of(node: subprocess.Popen) -> int:
    (child,) = Path(f"/proc/{node.pid}/task/{node.pid}/children").read_text().split()
    return int(child)


@pytest.mark.parametrize(
    ("middleware", "controller", "base", "victims", "number"),
    [
        ("rclpy", "Twist", "Twist", "node", signal.SIGINT),
        ("rclpy", "TwistStamped", "Twist", "node", signal.SIGTSTP),
        ("relay", "Twist", "TwistStamped", "node", signal.SIGKILL),
        ("relay", "TwistStamped", "TwistStamped", "relay node", signal.SIGTERM),
        ("relay", "Twist", "Twist", "relay", signal.SIGKILL),
    ],
)
def test_the_last_command_is_a_stop(
    partner: Partner, team: Team, middleware: str, controller: str, base: str, victims: str, number: int
) -> None:
    options = ("--map", "map.yaml", "--guard", "wanted", "--middleware", middleware, "--ros-python", RELAY_PYTHON)
    node = team.start("ros2", "r1", *options)
    odometry = partner.advertise("/odom", ODOMETRY)
    want = partner.advertise("/wanted", f"geometry_msgs/msg/{controller}")
    commands = partner.subscribe("/cmd_vel", f"geometry_msgs/msg/{base}")

    def drive() -> None:
        stamp = {"header.stamp": time.time_ns()}
        odometry(stamp | {"pose.pose.orientation.w": 1.0})
        want({"linear.x": 0.1} if controller == "Twist" else stamp | {"twist.linear.x": 0.1})

    commands.until(lambda received: last_speed(received) == 0.1, drive)
    for pid in [node.pid if victim == "node" else relay_of(node) for victim in victims.split()]:
        os.kill(pid, number)
    commands.until(lambda _: node.poll() is not None, drive)
    commands.until(lambda received: last_speed(received) == 0.0)
    assert "Traceback" not in team.log("ros2-r1")

"""Real ROS 2 nodes with --localizer keep a team on the map of a simulated AMCL."""

import subprocess
import sys
from contextlib import ExitStack, closing
from importlib.util import find_spec
from math import cos, sin
from pathlib import Path

import numpy as np
import pytest
from geometry_msgs.msg import PoseWithCovarianceStamped
from rclpy.qos import DurabilityPolicy, QoSProfile

from dgorl import se2
from dgorl.live.ros2 import messages
from dgorl.live.ros2.middleware import NodeSettings, open_node
from dgorl.live.ros2.simulated_amcl import T_MAP_WORLD
from dgorl.live.ros2.simulated_team import TWIST
from dgorl.se2 import Array
from tests.ros2.partner import Partner
from tests.ros2.test_tutorial import Robot
from tests.support.commandline import INTERRUPTED, command
from tests.support.live.ports import free_port
from tests.support.ros2.domains import free_domain
from tests.support.ros2.inbox import Inbox

pytestmark = pytest.mark.filterwarnings("ignore::DeprecationWarning")  # ROS imports deprecated modules.

T_WRONG_WORLD = T_MAP_WORLD + np.array([8.0, 0.0, 0.0])
TURN_RATES = {"r1": 0.5, "r2": -0.7}
FOLLOWS_WITHIN_S = 2.0
LATCHED = QoSProfile(depth=1, durability=DurabilityPolicy.TRANSIENT_LOCAL)


class NavigatingRobot(Robot):
    """A robot as RViz and Nav2 see it."""

    def __init__(self, name: str, partner: Partner) -> None:
        super().__init__(name, partner)
        self.partner = partner
        self.status = partner.subscribe(f"/dgorl/{name}/status", messages.STATUS)
        self.command = partner.advertise(f"/{name}/cmd_vel", TWIST)
        self._set_pose = partner.advertise(f"/{name}/initialpose", messages.POSE)

    def set_pose(self, T_map_world: Array) -> float:
        """Send a pose with RViz's covariance and without a timestamp, and return the time."""
        now, T_world_base = max(self.truth().items())
        x, y, yaw = se2.compose(T_map_world, T_world_base).tolist()
        pose = {"position.x": x, "position.y": y, "orientation.z": sin(yaw / 2), "orientation.w": cos(yaw / 2)}
        values = {"header.frame_id": "map", "pose.covariance": np.diag([0.25, 0.25, 0, 0, 0, 0.07]).ravel()}
        self._set_pose(values | {f"pose.pose.{name}": value for name, value in pose.items()})
        return now

    def worst_error(self, T_map_world: Array, start: float, end: float) -> float:
        """Return the largest error in a span of time. It is infinite if the transform is ever missing or expired."""
        poses = self.poses("map")
        truth = {t: se2.compose(T_map_world, pose) for t, pose in self.truth().items() if start <= t <= end}
        return max(np.hypot(*(poses[t] - pose)[:2]) if t in poses else np.inf for t, pose in truth.items())

    def jumps(self) -> list[int]:
        pairs = (pair for message in self.status.messages for pair in message.status[0].values)
        return [int(pair.value) for pair in pairs if pair.key == "team_frame_jumps"]


class Site:
    """Two parked robots in their own domains. AMCL runs on r1, and starts at its default pose."""

    def __init__(self, folder: Path, stack: ExitStack) -> None:
        self._folder = folder
        self._stack = stack
        self._domains = {name: free_domain() for name in TURN_RATES}
        partners = {name: stack.enter_context(closing(Partner(domain))) for name, domain in self._domains.items()}
        self.robots = {name: NavigatingRobot(name, partner) for name, partner in partners.items()}
        parked = "--robots", 2, "--leader-speed", 0, "--amcl-lost"
        self._start("ros2sim", "--out", "sim", *parked, "--domains", *self._domains.values(), "--port", free_port())
        Inbox().until(lambda _: all(robot.truth() for robot in self.robots.values()))
        team = (folder / "sim/team.yaml").read_text()
        (folder / "team.yaml").write_text(team + "motion: {stays_when_off: true}\n")

    def boot(self, name: str) -> subprocess.Popen[bytes]:
        """Start a robot's node, and wait for its first status."""
        status = self.robots[name].status.messages
        count = len(status)
        options = "--team", "team.yaml", "--map", "sim/map.yaml", "--use-sim-time", "--localizer"
        frames = "--base-frame", f"{name}/base_link", "--odom-frame", f"{name}/odom"
        node = self._start("ros2", "--robot", name, "--domain", self._domains[name], *options, *frames)
        Inbox().until(lambda _: len(status) > count, lambda: self._steer(0.0))
        return node

    def run(self, seconds: float, speed: float = 0.0) -> float:
        """Drive circles or stand still, and return the time at the end."""
        clock = self.robots["r2"]
        end = clock.now + seconds
        Inbox().until(lambda _: clock.now >= end, lambda: self._steer(speed))
        return clock.now

    def _steer(self, speed: float) -> None:
        for name, robot in self.robots.items():
            robot.command({"linear.x": speed, "angular.z": TURN_RATES[name] if speed else 0.0})

    def _start(self, *arguments: object) -> subprocess.Popen[bytes]:
        process = subprocess.Popen(command(*arguments), cwd=self._folder, env=INTERRUPTED, stdout=subprocess.DEVNULL)
        self._stack.callback(process.wait)
        self._stack.callback(process.kill)
        return process


@pytest.mark.slow
@pytest.mark.skipif(find_spec("tf2_msgs") is None, reason="tf2_msgs is not installed; `make test-ros2` builds it")
def test_the_transform_never_stops_from_the_first_pose_on(tmp_path: Path) -> None:
    with ExitStack() as stack:
        site = Site(tmp_path, stack)
        r1, r2 = site.robots.values()
        site.boot("r1")
        node = site.boot("r2")
        site.run(2.0)
        assert not r2.poses("map")

        r1.set_pose(T_WRONG_WORLD)
        first = r2.set_pose(T_WRONG_WORLD)
        site.run(FOLLOWS_WITHIN_S + 1.0)
        site.run(25.0, speed=0.4)
        site.run(1.0)
        jumps_before = r2.jumps()[-1]
        corrected = r1.set_pose(T_MAP_WORLD)
        site.run(5.0, speed=0.4)
        stopped = site.run(6.0)
        jumps_after = r2.jumps()[-1]

        node.terminate()
        assert node.wait() == 0
        site.run(2.0)
        site.boot("r2")
        restarted = site.run(FOLLOWS_WITHIN_S)
        end = site.run(5.0, speed=0.4)
        latched = Inbox()
        r2.partner.node.create_subscription(PoseWithCovarianceStamped, "/amcl_pose", latched.messages.append, LATCHED)
        assert latched.until(bool)[0].header.frame_id == "map"
        site.run(0.5)

    assert r2.worst_error(T_WRONG_WORLD, first + FOLLOWS_WITHIN_S, corrected) < 1.0
    assert r2.worst_error(T_MAP_WORLD, first + FOLLOWS_WITHIN_S, stopped) < np.inf
    assert r2.worst_error(T_MAP_WORLD, restarted, end) < np.inf
    assert r2.jumps() == sorted(r2.jumps())
    # The simulated AMCL's transforms have round timestamps, and those of a node never do.
    stamps = np.array([stamp for parent, stamp, _ in r1.transforms() if parent == "map"])
    assert np.abs(stamps - stamps.round(1)).max() < 1e-6
    assert r2.worst_error(T_MAP_WORLD, corrected + FOLLOWS_WITHIN_S, stopped) < 1.0
    assert r2.worst_error(T_MAP_WORLD, restarted, end) < 1.0
    assert jumps_after > jumps_before


@pytest.mark.parametrize("middleware", ["rclpy", "relay"])
def test_a_latched_pose_reaches_a_later_subscriber(domain: int, middleware: str) -> None:
    received = Inbox()
    with closing(open_node(NodeSettings("dgorl_r1", "/", domain, middleware, sys.executable))[1]) as node:
        node.advertise("/amcl_pose", messages.POSE, latched=True)
        node.publish("/amcl_pose", {"header": messages.header(1.0, "map")})
        with closing(Partner(domain)) as partner:
            partner.node.create_subscription(PoseWithCovarianceStamped, "/amcl_pose", received.messages.append, LATCHED)
            assert received.until(bool)[0].header.frame_id == "map"

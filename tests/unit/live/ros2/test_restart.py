"""The poses of the odometry carry a robot's world pose over a restart of its node."""

from collections.abc import Callable, Iterator
from dataclasses import replace
from math import atan2
from pathlib import Path

import numpy as np
import pytest

from dgorl import se2
from dgorl.live.ros2 import messages
from dgorl.live.ros2.inputs import Inputs
from dgorl.live.ros2.outputs import Outputs
from tests.support.bags.recorder import odometry
from tests.support.live.bench import Bench
from tests.unit.live.ros2.test_bridge import TYPES, FakeNode
from tests.unit.live.ros2.test_localizer import settings_of

STAYS = "motion: {stays_when_off: true}"


class Robot:
    """A robot with exact wheels, whose driver keeps running while its node is down."""

    def __init__(self, bench: Bench, settings: str) -> None:
        self.bench = bench
        self.team = bench.team(f"robots: [r0, r1]\n{settings}")
        self.T_map_odom = np.array([3.0, 2.0, 0.0])
        self.T_odom_ego = np.zeros(3)
        self.start()
        self.drive(2.0)
        bench.feed("r1", type="initial_pose", x=3.0, y=2.0, theta=0.0)
        self.drive(3.0)
        self.drive(6.2, 0.4, 0.1)

    def start(self) -> None:
        air = self.bench.air
        agent = self.bench.agents.get("r1") or self.bench.start("r1", self.team)
        settings = replace(settings_of(self.bench.folder, localizer=True), now=lambda: air.now, is_reference=False)
        self.node = FakeNode({"/odom": messages.ODOMETRY})
        inputs = Inputs(settings, self.node, lambda line: agent.take_line(line, air.now), subscribe_early=True)
        self.outputs = Outputs(settings, self.node, inputs)
        inputs.poll()
        self.has_odometry = True

    def crash(self) -> None:
        """End the agent without a last bundle."""
        self.bench.agents.pop("r1").close()
        self.has_odometry = False

    def drive(self, seconds: float, v: float = 0.0, omega: float = 0.0) -> None:
        for _ in range(round(10 * seconds)):
            now = self.bench.air.now = round(self.bench.air.now + 0.1, 6)
            self.T_odom_ego = se2.compose(self.T_odom_ego, se2.arc((v, 0.0, omega), 0.1))
            if self.has_odometry:
                self.node.deliver("/odom", odometry(TYPES, round(now * 1e9), *self.T_odom_ego.tolist()))
            if "r1" in self.bench.agents and (report := self.bench.agents["r1"].step(now)):
                self.outputs.publish_estimate(report)

    def park(self) -> None:
        for v in (0.3, 0.2, 0.1, 0.05):
            self.drive(0.3, v)
        self.drive(3.0)

    def recover(self) -> None:
        self.drive(2.0, omega=0.785)
        self.drive(2.0, v=-0.15)
        self.drive(1.0)

    def reset_odom(self) -> None:
        self.T_map_odom = se2.compose(self.T_map_odom, self.T_odom_ego)
        self.T_odom_ego = np.zeros(3)

    def errors(self) -> list[float]:
        """Return the error of every transform of this run, in meters or radians."""
        links = [message["transforms"][-1]["transform"] for message in self.node.published["/tf"]]
        parts = ((link["translation"], link["rotation"]) for link in links)
        origins = ((shift["x"], shift["y"], 2 * atan2(turn["z"], turn["w"])) for shift, turn in parts)
        return [np.abs(se2.between(self.T_map_odom, origin)).max() for origin in origins]


Build = Callable[[str], Robot]


@pytest.fixture
def build(tmp_path: Path) -> Iterator[Build]:
    with Bench(tmp_path, 100.0) as bench:
        yield lambda settings: Robot(bench, settings)


@pytest.mark.parametrize("settings", ["", STAYS])
@pytest.mark.parametrize("discovery_s", [0.0, 20.0])
def test_no_transform_misses_a_recovery(build: Build, settings: str, discovery_s: float) -> None:
    robot = build(settings)
    robot.park()
    robot.crash()
    robot.recover()
    robot.start()
    robot.has_odometry = False
    robot.drive(discovery_s)
    robot.has_odometry = True
    robot.drive(5.0)
    assert max(robot.errors()) < 0.03


@pytest.mark.parametrize("agent_survives", [False, True])
def test_a_driving_robot_keeps_its_pose_over_repeated_restarts(build: Build, agent_survives: bool) -> None:
    robot = build("")
    for _ in range(2):
        robot.has_odometry = False
        if not agent_survives:
            robot.crash()
        robot.drive(3.0, 0.4, -0.2)
        robot.start()
        robot.drive(4.2, 0.4)
        assert max(robot.errors()) < 0.03


def test_a_short_roll_in_a_long_downtime_leaves_the_heading_certain_enough_to_drive(build: Build) -> None:
    robot = build("")
    robot.crash()
    robot.drive(1.0, 0.4)
    robot.drive(50.0)
    robot.start()
    robot.drive(3.0)
    assert max(robot.errors()) < 0.03
    assert robot.node.published["/amcl_pose"][-1]["pose"]["covariance"][35] < 0.3**2


def test_a_reset_of_odom_is_no_motion(build: Build) -> None:
    robot = build(STAYS)
    robot.park()
    robot.crash()
    robot.drive(20.0)
    robot.reset_odom()
    robot.start()
    robot.drive(5.0)
    assert max(robot.errors()) < 0.03


@pytest.mark.parametrize(("down_s", "is_reset"), [(100.0, False), (20.0, True)])
def test_a_motion_that_cannot_be_bridged_discards_the_pose(build: Build, down_s: float, is_reset: bool) -> None:
    robot = build(STAYS)
    robot.park()
    robot.crash()
    robot.drive(down_s)
    if is_reset:
        robot.reset_odom()
    robot.recover()
    robot.start()
    robot.drive(5.0)
    assert not robot.errors()


@pytest.mark.parametrize("services", [["carried"], ["moved"], ["carried", "moved"], ["moved", "carried"]])
@pytest.mark.parametrize("wait_s", [0.0, 5.0])
def test_a_reported_kidnapping_outlasts_a_restart(build: Build, services: list[str], wait_s: float) -> None:
    robot = build(STAYS)
    robot.park()
    robot.has_odometry = False
    robot.drive(2.0)
    for service in services:
        robot.bench.feed("r1", type=service, stamp=robot.bench.air.now)
        robot.drive(wait_s)
    robot.T_map_odom += (4.0, 3.0, 1.0)
    robot.crash()
    robot.drive(3.0)
    robot.start()
    robot.drive(5.0)
    assert not robot.errors()
    x, y, theta = se2.compose(robot.T_map_odom, robot.T_odom_ego).tolist()
    robot.bench.feed("r1", type="initial_pose", x=x, y=y, theta=theta)
    robot.drive(3.0)
    assert max(robot.errors()) < 0.03


@pytest.mark.parametrize("end", [(0.04, 0.03, 0.02), (0.003, 0.0, 0.0), (0.0, -0.09, 0.6)])
def test_a_return_to_the_dock_is_no_reset_of_odom(build: Build, end: tuple[float, float, float]) -> None:
    robot = build(STAYS)
    robot.park()
    robot.crash()
    robot.drive(15.0)
    robot.T_odom_ego = np.array(end)
    robot.start()
    robot.drive(5.0)
    assert not robot.errors()

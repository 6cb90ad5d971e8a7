"""One robot: its wheels and sensors, its agent and node, and a controller that steers by TF while it has a permit."""

from collections import defaultdict, deque
from collections.abc import Mapping
from dataclasses import replace
from math import atan2, hypot, inf, sqrt
from typing import Any

import numpy as np
import yaml

from dgorl import se2
from dgorl.cli.commands import ros2
from dgorl.live.ros2 import messages
from dgorl.live.ros2.inputs import Inputs
from dgorl.live.ros2.outputs import Outputs
from dgorl.live.team_file import TeamFile
from dgorl.se2 import Array
from dgorl.simulation.floors.planner import RoutePlanner
from dgorl.simulation.floors.steering import PathFollower, accelerate
from tests.support.bags.recorder import odometry
from tests.support.live.bench import Bench
from tests.support.ros2.fake_node import TYPES, FakeNode

STEP_S = 0.25
PERMIT_TIMEOUT_S = 1.0
PERMIT_OPTIONS = {"max_sigma": 0.7, "robot_radius": 0.22, "small_margin": "ignore"}
"""The robots keep their speed near walls, which is harder. The defaults are stated, so that 0.12.0 can run too."""
SPEED = 0.5
LOOKAHEAD_M = 0.6
GOAL_TOLERANCE_M = 0.3
BODY_RADIUS_M = 0.15
COVERED_M = 0.3
"""An obstacle covers a peer if it has a point this close to that peer's center."""
GYRO_SIGMA = 0.003
GYRO_SAMPLES = 5
"""The gyro measures this often in each step."""
RVIZ_SIGMAS = (0.5, 0.262)
"""What RViz states for a position in meters, and for a heading in radians."""
LOCALIZER_SIGMAS = np.array([0.04, 0.04, 0.015])
LOCALIZER_STEP = (0.25, 0.2)
"""Like AMCL, the localizer publishes after this travel in meters or this turn in radians."""


class _Node(FakeNode):
    """Keeps only the recent messages."""

    def __init__(self) -> None:
        super().__init__({"/odom": messages.ODOMETRY})
        self.published: Any = defaultdict(lambda: deque(maxlen=40))

    def publish(self, topic: str, message: Mapping[str, Any]) -> None:
        self.published[topic].append(message)


class Localizer:
    """Stands in for AMCL. While it is lost, it follows the odometry."""

    def __init__(self, random: np.random.Generator) -> None:
        self.T_map_odom: Array | None = None
        self.is_lost = False
        self._random = random
        self._error = np.zeros(3)
        self._published_at: Array | None = None

    def set_pose(self, T_map_ego: Array, T_odom_ego: Array, *, is_lost: bool) -> None:
        self.T_map_odom = se2.compose(T_map_ego, se2.inverse(T_odom_ego))
        self.is_lost = is_lost
        self._published_at = None

    def update(self, T_map_ego: Array, T_odom_ego: Array) -> Array | None:
        """Return the pose that is due to be published, if any, given the true one."""
        if self.T_map_odom is None:
            return None
        if self._published_at is not None:
            x, y, turn = se2.between(self._published_at, T_odom_ego)
            if hypot(x, y) < LOCALIZER_STEP[0] and abs(turn) < LOCALIZER_STEP[1]:
                return None
        self._published_at = T_odom_ego
        if not self.is_lost:
            self._error = 0.8 * self._error + 0.6 * self._random.normal(0.0, LOCALIZER_SIGMAS)
            self.T_map_odom = se2.compose(T_map_ego + self._error, se2.inverse(T_odom_ego))
        return se2.compose(self.T_map_odom, T_odom_ego)


class Robot:
    """A robot at the true ``pose``. It drives from one random goal to the next, unless it is held or parked."""

    def __init__(
        self, name: str, bench: Bench, team: TeamFile, planner: RoutePlanner, pose: Array, random: np.random.Generator
    ) -> None:
        self.name = name
        self.pose = pose
        self.localizer: Localizer | None = None
        self.is_held = False
        """Whether somebody handles it."""
        self.is_carried = False
        self.is_parked = False
        self.is_waiting = False
        """Whether it turns back and forth, as Nav2 does while a peer blocks its path."""
        self.touches_wall = False
        self.twist = np.zeros(2)
        self._follower = PathFollower(planner, planner.draw_place(random), LOOKAHEAD_M)
        self.T_odom_ego = np.zeros(3)
        self._bench = bench
        self._team = team
        self._planner = planner
        self._random = random
        self._scales = 1.0 + random.normal(0.0, (0.015, 0.03))
        self._gyro_bias = random.normal(0.0, 0.003)
        self._node = _Node()
        self._outputs: Outputs | None = None

    @property
    def is_on(self) -> bool:
        return self._outputs is not None

    def start(self) -> None:
        """Start `dgorl ros2 --localizer`."""
        air = self._bench.air
        agent = self._bench.start(self.name, self._team)
        folder = self._bench.folder
        topics = {"odometry": "/odom", "fix": "/amcl_pose" if self.localizer else None}
        ranges = {"/uwb/{to}": {"from": self.name, "value": "range"}}
        (folder / "topics.yaml").write_text(yaml.safe_dump({"robots": {self.name: topics}, "ranges": ranges}))
        options = ros2.Options(
            robot=self.name,
            team=folder / "team.yaml",
            map=folder / "topics.yaml",
            localizer=True,
            **PERMIT_OPTIONS,
        )
        settings = replace(ros2._bridge_settings(options), now=lambda: air.now)
        self._node = _Node()
        inputs = Inputs(settings, self._node, lambda line: agent.take_line(line, air.now), subscribe_early=True)
        self._outputs = Outputs(settings, self._node, inputs)
        inputs.on_reset = self._outputs.team_transform.correct
        inputs.poll()

    def stop(self) -> None:
        """Kill the node and its agent."""
        self._outputs = None
        self._bench.agents.pop(self.name).close()

    def reset_odometry(self) -> None:
        """Start a new `odom` frame, as after a boot. A localizer starts from its saved pose."""
        believed = self.believed
        self.T_odom_ego = np.zeros(3)
        if self.localizer is not None and believed is not None:
            self.localizer.set_pose(believed, self.T_odom_ego, is_lost=self.localizer.is_lost)

    def feed(self, kind: str, **values: object) -> None:
        if self.is_on:
            self._bench.feed(self.name, type=kind, stamp=self._bench.air.now, **values)

    def call(self, service: str) -> None:
        """Call `carried` or `moved`."""
        if self._outputs is not None and self._outputs.map_outputs is not None:
            self._outputs.map_outputs.note_kidnapping(is_carried=service == "carried")
            self.feed(service)

    def click(self, pose: Array, sigmas: tuple[float, float] = RVIZ_SIGMAS) -> None:
        """Set a pose as an operator. A localizer gets it too, and finds the true pose from a near one."""
        x, y, theta = pose.tolist()
        self.feed("initial_pose", x=x, y=y, theta=float(se2.wrap(theta)), sigma=sigmas[0], heading_sigma=sigmas[1])
        if self.localizer is not None:
            x, y, turn = se2.between(self.pose, pose)
            self.localizer.set_pose(pose, self.T_odom_ego, is_lost=hypot(x, y) > 1.0 or abs(turn) > 0.5)

    def head_for(self, goal: Array) -> None:
        self._follower.head_for(goal)

    @property
    def has_permit(self) -> bool:
        permits = self._node.published[f"/dgorl/{self.name}/drive_permit"]
        return bool(permits) and _seconds(permits[-1]) > self._bench.air.now - PERMIT_TIMEOUT_S

    def sees(self, position: Array) -> bool:
        """Return whether the cloud `obstacles` covers a true position (2,), so that Nav2 would drive around it."""
        clouds = self._node.published[f"/dgorl/{self.name}/obstacles"]
        if not clouds:
            return False
        marks = np.frombuffer(clouds[-1]["data"], "<f4").reshape(-1, 3)[:, :2]
        gaps = np.hypot(*(marks - se2.transform(se2.inverse(self.pose), position)).T)
        return bool(gaps.min(initial=inf) <= COVERED_M)

    @property
    def stop_reason(self) -> str:
        statuses = self._node.published[f"/dgorl/{self.name}/status"]
        values = (pair for entry in statuses[-1]["status"] for pair in entry["values"]) if statuses else ()
        return next((pair["value"] for pair in values if pair["key"] == "stop_reason"), "off")

    @property
    def believed(self) -> Array | None:
        """The pose by which Nav2 steers now, from the newest transform that is not dated later."""
        T_map_odom = self._find_transform() if self.localizer is None else self.localizer.T_map_odom
        return None if T_map_odom is None else se2.compose(T_map_odom, self.T_odom_ego)

    def drive(self, believed: Array | None) -> float:
        """Let the controller move the robot for one step. Return the distance in meters."""
        may_drive = believed is not None and self.has_permit and not (self.is_held or self.is_parked)
        wanted = self._steer(believed) if may_drive else np.zeros(2)
        self.twist = accelerate(self.twist, wanted, STEP_S)
        ahead = se2.compose(self.pose, se2.arc((self.twist[0], 0.0, self.twist[1]), STEP_S))
        if self.twist[0]:
            self.touches_wall = bool(self._planner.clearance.at(ahead[:2]) < BODY_RADIUS_M)
        if self.touches_wall:
            self.twist[0] = 0.0
        v, omega = self.twist
        self.pose = se2.compose(self.pose, se2.arc((v, 0.0, omega), STEP_S))
        noise = self._random.normal(0.0, (0.005 * sqrt(v * STEP_S), 0.01 * sqrt((v + abs(omega)) * STEP_S)))
        v, omega = self.twist * self._scales + noise / STEP_S
        self.T_odom_ego = se2.compose(self.T_odom_ego, se2.arc((v, 0.0, omega), STEP_S))
        return float(self.twist[0] * STEP_S)

    def sense(self, turn_rad: float) -> None:
        """Publish the odometry, the gyro's measurement of the last step's true turn, and the localizer's pose."""
        fix = None if self.localizer is None else self.localizer.update(self.pose, self.T_odom_ego)
        if not self.is_on:
            return
        now = self._bench.air.now
        for k, error in enumerate(self._random.normal(self._gyro_bias, GYRO_SIGMA, GYRO_SAMPLES).tolist()):
            stamp = now - STEP_S * (1 - (k + 0.5) / GYRO_SAMPLES)
            self._bench.feed(self.name, type="yaw_rate", stamp=stamp, yaw_rate=turn_rad / STEP_S + error)
        self._node.deliver("/odom", odometry(TYPES, round(now * 1e9), *self.T_odom_ego.tolist()))
        if fix is not None:
            x, y, theta = fix.tolist()
            self.feed("fix", x=x, y=y, theta=theta, sigma=0.1, heading_sigma=0.05)

    def compute(self) -> None:
        """Let the agent and the node do what is due."""
        if self._outputs is None or self._outputs.map_outputs is None:
            return
        if report := self._bench.agents[self.name].step(self._bench.air.now):
            self._bench.reports[self.name] = report
            self._outputs.publish_estimate(report)
        else:
            self._outputs.map_outputs.publish_due()

    def _find_transform(self) -> Array | None:
        links = (link for message in reversed(self._node.published["/tf"]) for link in message["transforms"][::-1])
        link = next((link["transform"] for link in links if _seconds(link) <= self._bench.air.now + 1e-6), None)
        if link is None:
            return None
        theta = 2 * atan2(link["rotation"]["z"], link["rotation"]["w"])
        return np.array([link["translation"]["x"], link["translation"]["y"], theta])

    def _steer(self, believed: Array) -> Array:
        """Return the command of the floor demo's controller. The robot does not wait at a goal."""
        if self.is_waiting:
            return np.array([0.0, 0.6 * np.sin(self._bench.air.now)])
        while self._follower.distance_to_goal(believed) < GOAL_TOLERANCE_M:
            self.head_for(self._planner.draw_place(self._random))
        limits = self._node.published["/speed_limit"]
        return self._follower.steer(believed, (limits and limits[-1]["speed_limit"]) or SPEED)


def _seconds(message: Mapping[str, Any]) -> float:
    stamp = message["header"]["stamp"]
    return stamp["sec"] + 1e-9 * stamp["nanosec"]

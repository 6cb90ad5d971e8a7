"""Runs the simulated clock, the robots and their goals, and keeps the score."""

import csv
import time
from collections import Counter
from collections.abc import Callable, Collection, Mapping
from contextlib import ExitStack, closing
from dataclasses import dataclass
from itertools import combinations
from math import dist, inf
from pathlib import Path

import numpy as np
import yaml

from dgorl import se2
from dgorl.live.ros2 import messages, sim_clock
from dgorl.live.ros2.middleware import NodeSettings, open_node
from tests.ros2.nav2 import site
from tests.ros2.nav2.bringup import Bringup, install_package
from tests.ros2.nav2.console import Console
from tests.ros2.nav2.drivers import RADIUS_M, RANGE_SIGMA_M, STEP_S, Drivers
from tests.ros2.partner import Partner
from tests.support.live.ports import free_port

RANGE_STEPS = 2
FIX_STEPS = 10
LATE_S = 0.25
DOWN_S = 1.5
"""The clock waits for a node that is late by a time between these two. A later one counts as down."""
GOAL_TOLERANCE_M = 0.25
ALLOWED_ERROR_M = 0.5
ALLOWED_SIGMAS = 3.0
"""A robot without anchors may have a larger error if its σ says so.

A fixed bound would be wrong there: the permit allows a σ of 0.7 m, and a robot far from the only one with fixes
reaches 0.5 m. Its error then exceeds 0.5 m in most runs, although it stays inside its ellipse.
"""
BRAKING_S = 1.0
"""A speed limit must take effect within this time."""
OWN_PARAMETERS = {
    "local_costmap": {"robot_radius": RADIUS_M},
    "global_costmap": {"robot_radius": RADIUS_M},
    # The other values let several robots share one core.
    "bt_navigator": {"bt_loop_duration": 100, "default_server_timeout": 2000, "wait_for_service_timeout": 10000},
    "controller_server": {"controller_frequency": 10.0},
    "lifecycle_manager_navigation": {"bond_timeout": 0.0},
    "/**": {"bond_heartbeat_period": 0.0},
}
GUARD_PARAMETERS = {"/**": {"guard": "cmd_vel_monitored"}}
MONITOR_BEFORE_GUARD = {"collision_monitor": {"cmd_vel_out_topic": "cmd_vel_monitored"}}


def as_parameter_file(nodes: Mapping[str, object]) -> dict[str, object]:
    return {node: {"ros__parameters": values} for node, values in nodes.items()}


@dataclass(frozen=True)
class Robot:
    drivers: Drivers
    console: Console
    bringup: Bringup
    has_anchors: bool

    @property
    def allowed_error(self) -> float:
        """The largest error in meters that the test accepts now."""
        return ALLOWED_ERROR_M if self.has_anchors else max(ALLOWED_ERROR_M, ALLOWED_SIGMAS * self.console.sigma)

    @property
    def error(self) -> float:
        """The distance in meters between the true position and the one that TF gives to Nav2."""
        if self.console.T_map_odom is None:
            return inf
        return dist(se2.compose(self.console.T_map_odom, self.drivers.T_odom_base)[:2], self.drivers.truth[:2])


class Shift:
    """Robots that start at the ``stations`` of the site. Without anchors, r1 has fixes.

    The ``oncoming`` robots drive the round trip in the opposite direction.
    """

    def __init__(
        self,
        stack: ExitStack,
        folder: Path,
        domain: int,
        stations: Mapping[str, int],
        *,
        has_anchors: bool,
        has_guard: bool,
        oncoming: Collection[str] = (),
    ) -> None:
        self.misses: list[float] = []
        """The true distance in meters from each goal that Nav2 has reached."""
        self.kidnapped: Robot | None = None
        """A robot that was carried without a report, and is not rescued yet. Its errors are not scored."""
        self.limited_speeds: list[float] = []
        """The commanded speeds in m/s, in each step in which a robot with a permit had to keep a speed limit."""
        self._unlimited_at = dict.fromkeys(stations, 0.0)
        self._permitted_steps = 0
        self._errors: list[float] = []
        self._clearance = inf
        self._separation = inf
        self._steps = 1
        self._due = 0.0
        self._anchors = site.ANCHORS if has_anchors else {}
        self._write_files(folder, list(stations), has_guard=has_guard)
        # After a failure, `dgorl run JOURNAL --truth groundtruth.csv` shows where the errors were.
        self._truth = csv.writer(stack.enter_context((folder / "groundtruth.csv").open("w", encoding="utf-8")))
        self._truth.writerow(["t", "robot", "x", "y", "theta"])
        self._node = stack.enter_context(closing(open_node(NodeSettings("site", "/", domain, "rclpy", None))[1]))
        self._node.advertise(sim_clock.TOPIC, sim_clock.TYPE)
        partner = stack.enter_context(closing(Partner(domain)))
        environment = install_package(folder)
        self.robots = {
            name: Robot(
                Drivers(name, self._node, (*site.STATIONS[station], 0.5), [*stations, *self._anchors], seed=station),
                Console(name, partner, station, is_oncoming=name in oncoming),
                stack.enter_context(closing(Bringup(name, folder, environment))),
                has_anchors,
            )
            for name, station in stations.items()
        }

    @property
    def now(self) -> float:
        return self._steps * STEP_S

    def run(self, seconds: float) -> None:
        for _ in range(round(seconds / STEP_S)):
            self._step()

    def run_until(self, condition: Callable[[], object], seconds: float) -> None:
        """Run until a condition holds, which must be within this much simulated time."""
        deadline = self.now + seconds
        while not condition():
            assert self.now < deadline, self.describe()
            self._step()

    def describe(self) -> str:
        """Return the score. The errors are those of the robots without fixes, while they may drive."""
        errors = np.percentile(self._errors or [np.nan], [50, 95, 100]).round(2)
        states = {name: (each.console.stop_reason, dict(each.console.aborts)) for name, each in self.robots.items()}
        causes = sum((each.console.interventions for each in self.robots.values()), Counter[str]())
        slowed = len(self.limited_speeds) / max(self._permitted_steps, 1)
        return (
            f"{self.now:.0f} s: {len(self.misses)} goals, missed by at most {max(self.misses, default=0):.2f} m; "
            f"errors at 50, 95 and 100 % {errors} m; least gap to a wall {self._clearance:.2f} m, "
            f"and to a peer {self._separation:.2f} m; stop reasons and aborts {states}; "
            f"slowed for {slowed:.0%} of the time, to at most {max(self.limited_speeds, default=0):.2f} m/s"
        ) + (f"; guarded commands {dict(causes)}" if causes else "")

    def _wait_for_step(self) -> None:
        """Keep to real time. On a busy computer, slow down so that the nodes keep up."""
        for _ in range(25):
            if any(LATE_S < self.now - robot.console.node_time < DOWN_S for robot in self.robots.values()):
                time.sleep(0.02)
        self._due = max(self._due + STEP_S, time.monotonic())
        time.sleep(max(self._due - time.monotonic(), 0.0))

    def _step(self) -> None:
        self._wait_for_step()
        self._steps += 1
        self._node.publish(sim_clock.TOPIC, {"clock": messages.header(self.now, "")["stamp"]})
        for name, robot in self.robots.items():
            robot.drivers.step(self.now)
            self._truth.writerow([self.now, name, *robot.drivers.truth])
        positions = {name: robot.drivers.truth[:2].tolist() for name, robot in self.robots.items()}
        for name, robot in self.robots.items():
            has_fixes = name == "r1" and not self._anchors
            if self._steps % RANGE_STEPS == 0:
                robot.drivers.publish_ranges(positions | self._anchors)
            if has_fixes and self._steps % FIX_STEPS == 0:
                robot.drivers.publish_fix()
            is_scored = not has_fixes and robot is not self.kidnapped
            if is_scored and robot.console.stop_reason == "none" and robot.error < inf:
                self._errors.append(robot.error)
            self._score_speed(name, robot)
            if robot.console.reached:
                self.misses.append(dist(robot.console.reached.pop(), positions[name]))
                assert self.misses[-1] < GOAL_TOLERANCE_M + robot.allowed_error, self.describe()
        self._check_contacts([positions[name] for name, robot in self.robots.items() if not robot.drivers.is_lifted])

    def _score_speed(self, name: str, robot: Robot) -> None:
        if not robot.console.has_speed_limit:
            self._unlimited_at[name] = self.now
        if robot.console.stop_reason != "none":
            return
        self._permitted_steps += 1
        if self.now - self._unlimited_at[name] > BRAKING_S:
            self.limited_speeds.append(robot.drivers.commanded_speed)

    def _check_contacts(self, positions: list[list[float]]) -> None:
        self._clearance = min(self._clearance, site.measure_clearances(np.array(positions)).min() - RADIUS_M)
        gaps = [dist(*pair) - 2 * RADIUS_M for pair in combinations(positions, 2)]
        self._separation = min([self._separation, *gaps])
        assert min(self._clearance, self._separation) > 0, f"a collision among {positions}, at {self.describe()}"

    def _write_files(self, folder: Path, names: list[str], *, has_guard: bool) -> None:
        team = {
            "team": "site",
            "robots": names,
            "insecure": True,
            "site_map": site.save_map(folder),
            "beacons": self._anchors,
            "transport": {"addresses": {name: f"tcp/127.0.0.1:{free_port()}" for name in names}},
        }
        robots: dict[str, dict[str, object]] = {name: {"odometry": "odom", "imu": "imu"} for name in names}
        if not self._anchors:
            robots["r1"]["fix"] = {"topic": "fix", "owns_tf": False}
        topics = {"robots": robots, "ranges": {"/{from}/uwb/{to}": {"value": "range", "sigma": RANGE_SIGMA_M}}}
        files = {"team": team, "topics": topics, "nav2": as_parameter_file(OWN_PARAMETERS)}
        if has_guard:
            files["nav2"] = as_parameter_file(OWN_PARAMETERS | MONITOR_BEFORE_GUARD)
            files["dgorl"] = as_parameter_file(GUARD_PARAMETERS)
        for name, content in files.items():
            (folder / f"{name}.yaml").write_text(yaml.safe_dump(content), "utf-8")

"""Simulated robots as ROS 2 drivers: they publish the time, odometry and ranges, and obey velocity commands."""

from collections.abc import Iterator, Mapping
from contextlib import suppress
from functools import partial
from itertools import count
from math import cos, inf, isfinite, remainder, sin, tau
from typing import Any

import numpy as np

from dgorl import se2
from dgorl.live.ros2 import messages, sim_clock
from dgorl.live.ros2.decoding import MessageTypes, UndecodableMessage, decode
from dgorl.live.ros2.live_map import TRANSFORMS
from dgorl.live.ros2.middleware import Node
from dgorl.live.ros2.settings import AMCL_TOLERANCE_S, Frames
from dgorl.live.ros2.simulated_amcl import SimulatedAmcl
from dgorl.logs.bags.mapping import MAP_FRAME
from dgorl.measurements import WORLD, Displacement, Movement, Range
from dgorl.se2 import Array
from dgorl.simulation.closed_loop import ClosedLoop
from dgorl.simulation.radios import locate_anchors
from dgorl.simulation.rehearsal import Rehearsal

RANGE, TWIST, TRUTH = "sensor_msgs/msg/Range", "geometry_msgs/msg/Twist", "geometry_msgs/msg/PoseStamped"
LEADER = "r1"
AMCL_POSE = f"/{LEADER}/amcl_pose"
INITIAL_POSE = "/{robot}/initialpose"
COMMAND_TIMEOUT_S = 0.5
"""A robot stops when its last command is this old, as real drivers do."""
MANEUVER_TIMEOUT_S = 0.8
"""The leader drives a maneuver for this long, unless the next update renews it."""
SLALOM_LENGTH_M, SLALOM_CURVATURE, COURSE_RADIUS_M = 5.0, 1.0, 10.0
"""The leader drives a slalom along a wide circle, so that it never turns back into its followers."""
ANCHOR_RADIUS_M = 14.0
"""The anchors stand on a circle around the leader's course."""
STEERING_GAIN_PER_S, OFF_COURSE_RAD = 1.0, 1.0
"""After a maneuver, the leader steers back to its course. It turns on the spot while it is farther off than this."""
FARTHEST_RANGE_M = 1000.0
ACCURACY_M = 0.5
"""The status limit is that of the tutorial's follower, which would otherwise stop without getting a maneuver."""


def starts_of(robots: int) -> dict[str, tuple[float, float, float]]:
    """Return the initial poses of a leader at the origin and of its followers behind it, with various headings."""
    return {f"r{k + 1}": (-1.5 * k, 2.0 * (-1) ** k if k else 0.0, 2.0 * k) for k in range(robots)}


def place_anchors(count: int) -> dict[str, tuple[float, float]]:
    """Return the world positions in meters of anchors that are evenly spaced around the leader's course."""
    angles = {f"a{k + 1}": tau * (k + 0.5) / count for k in range(count)}
    return {
        name: (round(ANCHOR_RADIUS_M * sin(angle), 2), round(COURSE_RADIUS_M - ANCHOR_RADIUS_M * cos(angle), 2))
        for name, angle in angles.items()
    }


def team_file(loop: ClosedLoop, port: int) -> dict[str, Any]:
    """Return the contents of a team file for agents on this computer, which listen on the ports from ``port`` on."""
    addresses = {name: f"tcp/127.0.0.1:{port + k}" for k, name in enumerate(loop.starts)}
    team: dict[str, Any] = {"team": "simulation", "robots": list(loop.starts), "insecure": True, "reference": LEADER}
    settings = {"odometry": loop.odometry_type, "status": {"accuracy": ACCURACY_M}}
    if anchors := locate_anchors(loop.configuration):
        team["beacons"] = {name: [x, y] for name, (x, y, _) in anchors.items()}
    return team | settings | {"transport": {"addresses": addresses}}


def topic_map(loop: ClosedLoop, *, has_amcl: bool = False) -> dict[str, Any]:
    """Return the contents of the map of the topics that the simulated robots publish."""
    robots: dict[str, Any] = {name: {"odometry": f"/{name}/odom", "truth": f"/{name}/truth"} for name in loop.starts}
    if has_amcl:
        robots[LEADER]["fix"] = AMCL_POSE
        for name, robot in robots.items():
            robot["initial_pose"] = INITIAL_POSE.format(robot=name)
    return {"robots": robots, "ranges": {"/{from}/uwb/{to}": {"value": "range", "sigma": loop.range_sigma}}}


class SimulatedTeam:
    """The drivers of the robots of ``loop``, each on its node in ``nodes``. Methods raise RuntimeError if a node does.

    The leader drives a slalom at ``leader_speed`` m/s until it receives its first command. It interrupts the slalom for
    the maneuvers of its node, because peers that are already located wait for a new robot to drive its own.
    """

    def __init__(
        self, loop: ClosedLoop, nodes: Mapping[str, Node], leader_speed: float, *, amcl: SimulatedAmcl | None = None
    ) -> None:
        self._loop, self._robots, self._nodes = loop, Rehearsal(loop), nodes
        self._leader_speed, self._now = leader_speed, 0.0
        self._odometry = {name: np.zeros(3) for name in nodes}
        self._commands: dict[str, tuple[float, tuple[float, float]]] = {}
        self._maneuver = -inf, (0.0, 0.0)
        self._layouts = {kind: MessageTypes().layouts(kind)[0] for kind in (TWIST, messages.VELOCITY, messages.POSE)}
        for node in set(nodes.values()):
            node.advertise(sim_clock.TOPIC, sim_clock.TYPE)
        self._has_tf = False
        with suppress(RuntimeError):  # Some builds of ROS 2 lack tf2_msgs, and the agents do not need TF.
            for node in set(nodes.values()):
                node.advertise("/tf", TRANSFORMS)
            self._has_tf = True
        for name, node in nodes.items():
            node.advertise(f"/{name}/odom", messages.ODOMETRY)
            node.advertise(f"/{name}/truth", TRUTH)
            robots = [] if loop.anchors_only else sorted(nodes.keys() - {name})
            for peer in (*robots, *locate_anchors(loop.configuration)):
                node.advertise(f"/{name}/uwb/{peer}", RANGE)
            node.subscribe(f"/{name}/cmd_vel", TWIST, partial(self._take_command, name), False)
        self._amcl = amcl
        if amcl is not None:
            nodes[LEADER].advertise(AMCL_POSE, messages.POSE, latched=True)
            take = partial(self._take_initial_pose, amcl)
            nodes[LEADER].subscribe(INITIAL_POSE.format(robot=LEADER), messages.POSE, take, False, reliable=True)
        nodes[LEADER].subscribe(f"/dgorl/{LEADER}/maneuver", messages.VELOCITY, self._take_maneuver, False)

    def run(self) -> Iterator[tuple[float, Mapping[str, Array]]]:
        """Simulate as fast as the caller iterates. After each step, yield its time in seconds and the true poses."""
        for k in count(1):
            before, now = self._now, k / self._loop.rate
            self._now = now
            for measured in self._robots.step(self._current_commands(), before, now):
                if isinstance(measured, Range):
                    self._publish_range(measured)
                elif isinstance(measured, Movement):
                    self._publish_odometry(measured)
            for name, pose in (truth := self._robots.truth).items():
                message = {"header": messages.header(now, WORLD), "pose": messages.planar_pose(pose.tolist())}
                self._nodes[name].publish(f"/{name}/truth", message)
            if self._amcl is not None:
                self._publish_amcl(self._amcl, truth[LEADER])
            for node in set(self._nodes.values()):
                node.publish(sim_clock.TOPIC, {"clock": messages.header(now, WORLD)["stamp"]})
            yield now, truth

    def _take_command(self, robot: str, raw: bytes) -> None:
        if (velocity := self._velocity_in(TWIST, raw)) is not None:
            self._commands[robot] = self._now, velocity

    def _take_maneuver(self, raw: bytes) -> None:
        if (velocity := self._velocity_in(messages.VELOCITY, raw)) is not None:
            self._maneuver = self._now, velocity

    def _take_initial_pose(self, amcl: SimulatedAmcl, raw: bytes) -> None:
        with suppress(UndecodableMessage):
            amcl.take_initial_pose(decode(self._layouts[messages.POSE], messages.POSE, raw))

    def _velocity_in(self, kind: str, raw: bytes) -> tuple[float, float] | None:
        """Return the speed and the turn rate in a Twist or a TwistStamped, or None if it is invalid."""
        try:
            message = decode(self._layouts[kind], kind, raw)
        except UndecodableMessage:
            return None
        twist = message if kind == TWIST else message.twist
        return (twist.linear.x, twist.angular.z) if isfinite(twist.linear.x) and isfinite(twist.angular.z) else None

    def _current_commands(self) -> dict[str, tuple[float, float]]:
        received, since = self._commands.copy(), self._now - COMMAND_TIMEOUT_S
        commands = {name: command for name, (stamp, command) in received.items() if stamp > since}
        if LEADER not in received:
            stamp, maneuver = self._maneuver
            commands[LEADER] = maneuver if stamp > self._now - MANEUVER_TIMEOUT_S else self._slalom()
        return commands

    def _slalom(self) -> tuple[float, float]:
        """Return the speed and the turn rate that keep the leader's heading on its course."""
        speed, wave_number = self._leader_speed, tau / SLALOM_LENGTH_M
        distance = speed * self._now
        curvature = SLALOM_CURVATURE * cos(wave_number * distance) + 1 / COURSE_RADIUS_M
        heading = SLALOM_CURVATURE * sin(wave_number * distance) / wave_number + distance / COURSE_RADIUS_M
        error = remainder(heading - self._robots.truth[LEADER][2], tau)
        steering = STEERING_GAIN_PER_S * min(max(error, -OFF_COURSE_RAD), OFF_COURSE_RAD)
        return speed if abs(error) < OFF_COURSE_RAD else 0.0, speed * curvature + steering

    def _publish_amcl(self, amcl: SimulatedAmcl, T_world_base: Array) -> None:
        node = self._nodes[LEADER]
        if message := amcl.update(self._now, T_world_base, self._odometry[LEADER]):
            node.publish(AMCL_POSE, message)
        if self._has_tf:
            header = messages.header(self._now + AMCL_TOLERANCE_S, MAP_FRAME)
            transform = messages.transform(header, Frames().odom_of(LEADER), amcl.T_map_odom.tolist())
            node.publish("/tf", {"transforms": [transform]})

    def _publish_range(self, measured: Range) -> None:
        robot = measured.robot
        message = {"header": messages.header(measured.stamp, Frames().base_of(robot)), "range": measured.range}
        self._nodes[robot].publish(f"/{robot}/uwb/{measured.peer}", message | {"max_range": FARTHEST_RANGE_M})

    def _publish_odometry(self, step: Movement) -> None:
        name, duration, frames = step.robot, step.end - step.start, Frames()
        if isinstance(step, Displacement):
            twist = se2.log([step.dx, step.dy, step.dtheta]) / duration
        else:
            twist = np.array([step.v, 0.0, step.omega])
        self._odometry[name] = se2.compose(self._odometry[name], se2.exp(twist * duration))
        stamped, pose = messages.header(step.end, frames.odom_of(name)), self._odometry[name].tolist()
        node, base = self._nodes[name], frames.base_of(name)
        node.publish(f"/{name}/odom", messages.odometry(stamped, base, pose, twist.tolist()))
        if self._has_tf:
            node.publish("/tf", {"transforms": [messages.transform(stamped, base, pose)]})

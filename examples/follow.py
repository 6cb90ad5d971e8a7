"""Make a robot follow a peer, using the pose that `dgorl ros2` publishes.

    python examples/follow.py /dgorl/r1/r2/pose --command /r1/cmd_vel

With --maneuver /dgorl/r1/maneuver, the robot also drives the maneuvers that it needs to locate its peers.
Add --stamped if the robot takes geometry_msgs/TwistStamped, as a TurtleBot 4 does on Jazzy. The program uses rclpy if
ROS 2 is sourced, and otherwise the DDS fallback from `pip install ".[ros2]"`. It stops the robot when it exits.
To keep clear of other robots, start the node with --guard TOPIC, and give that topic as --command.
As docs/guide/trust.md advises, it stops when the pose is too old or too uncertain,
and it keeps no state that a jump of the pose would spoil.
"""

from __future__ import annotations

import argparse
import os
import signal
import sys
import time
from math import atan2, hypot, inf
from typing import Any

OLDEST_POSE_S = 1.0
"""The robot stops when its newest pose is this old. The topic is silent while the peer is not located."""
SIMULATED_TIME_S = 86400.0
"""Timestamps that are this far from the system clock are simulated time, so a pose's age counts from its arrival."""
LARGEST_SIGMA_M, LARGEST_SIGMA_PER_M = 0.5, 0.15
"""The larger of these limits applies. A robot that stopped for a distant peer would only fall farther behind."""
MANEUVER_S = 0.8
"""A maneuver lasts this long after its timestamp. It is safe for a second, and updates renew it every 0.5 s."""
RECONNECT_AFTER_S = 10.0
COMMAND_PERIOD_S = 0.1
"""The seconds between commands. Most robots stop by themselves unless they receive several per second."""


def age_of(pose: Any, now: float) -> float:
    """Return the seconds from a pose's timestamp to the system time ``now``. A late message is already old."""
    age = now - (pose.header.stamp.sec + 1e-9 * pose.header.stamp.nanosec)
    return max(age, 0.0) if abs(age) < SIMULATED_TIME_S else 0.0


def velocity_toward(pose: Any, distance: float, fastest: float) -> tuple[float, float]:
    """Return the speed in m/s and the turn rate in rad/s that bring the robot to ``distance`` meters from the peer."""
    covariance, position = pose.pose.covariance, pose.pose.pose.position
    xx, xy, yy = covariance[0], covariance[1], covariance[7]
    limit = max(LARGEST_SIGMA_M, LARGEST_SIGMA_PER_M * hypot(position.x, position.y))
    if not (min(xx, yy) >= 0 and (xx + yy) / 2 + hypot((xx - yy) / 2, xy) <= limit**2):  # the long axis
        return 0.0, 0.0
    gap, bearing = hypot(position.x, position.y) - distance, atan2(position.y, position.x)
    speed = min(max(0.5 * gap, 0.0), fastest) if abs(bearing) < 1 else 0.0  # Turn toward the peer first.
    return speed, min(max(bearing, -1.0), 1.0) if gap > 0 else 0.0


class RclpyRobot:
    """Receives poses and sends commands with rclpy."""

    def __init__(self, options: argparse.Namespace) -> None:
        import rclpy
        from geometry_msgs.msg import PoseWithCovarianceStamped, Twist, TwistStamped
        from rclpy.signals import SignalHandlerOptions

        # rclpy's own signal handlers would shut the node down before it can send the stop command.
        rclpy.init(args=[], domain_id=options.domain, signal_handler_options=SignalHandlerOptions.NO)
        self._node, self._options, self._poses = rclpy.create_node("follow"), options, []
        self._node.create_subscription(PoseWithCovarianceStamped, options.pose, self._poses.append, 1)
        self._commands = self._node.create_publisher(TwistStamped if options.stamped else Twist, options.command, 10)
        self._maneuvers = []
        if options.maneuver:
            self._node.create_subscription(TwistStamped, options.maneuver, self._maneuvers.append, 1)
        self._spin_once = rclpy.spin_once

    def read(self, timeout_s: float) -> Any:
        self._spin_once(self._node, timeout_sec=timeout_s)
        return self._poses.pop() if self._poses else None

    def read_maneuver(self) -> Any:
        return self._maneuvers.pop() if self._maneuvers else None

    def drive(self, speed: float, turn_rate: float) -> None:
        twist = message = self._commands.msg_type()
        if self._options.stamped:
            message.header.stamp, message.header.frame_id = self._node.get_clock().now().to_msg(), self._options.frame
            twist = message.twist
        twist.linear.x, twist.angular.z = speed, turn_rate
        self._commands.publish(message)


class DdsRobot:
    """Receives poses and sends commands without ROS."""

    def __init__(self, options: argparse.Namespace) -> None:
        self._options = options
        self._connect()

    def _connect(self) -> None:
        import rosless

        options, self._working_at = self._options, time.monotonic()
        self._node = rosless.Node(options.domain)
        self._poses = self._node.subscribe(options.pose, "geometry_msgs/msg/PoseWithCovarianceStamped", depth=1)
        if options.maneuver:
            self._maneuvers = self._node.subscribe(options.maneuver, "geometry_msgs/msg/TwistStamped", depth=1)
        self._commands = self._node.advertise(options.command, "geometry_msgs/msg/Twist" + "Stamped" * options.stamped)

    def read(self, timeout_s: float) -> Any:
        pose = self._poses.read(timeout_s)
        if pose is not None and self._commands.subscriber_count:
            self._working_at = time.monotonic()
        elif time.monotonic() - self._working_at > RECONNECT_AFTER_S:  # rosless sometimes misses another node.
            self._connect()
        return pose

    def read_maneuver(self) -> Any:
        return self._maneuvers.read(0.0) if self._options.maneuver else None

    def drive(self, speed: float, turn_rate: float) -> None:
        twist = {"linear": {"x": speed}, "angular": {"z": turn_rate}}
        seconds, nanoseconds = divmod(time.time_ns(), 10**9)
        header = {"stamp": {"sec": seconds, "nanosec": nanoseconds}, "frame_id": self._options.frame}
        self._commands.send({"header": header, "twist": twist} if self._options.stamped else twist)


def positive(text: str) -> float:
    value = float(text)
    if not 0 < value < inf:
        raise ValueError
    return value


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("pose", help="The topic with the peer's pose.")
    parser.add_argument("--command", default="/cmd_vel", help="The topic for velocity commands.")
    parser.add_argument("--maneuver", help="The topic with this robot's maneuvers, which take precedence.")
    parser.add_argument("--stamped", action="store_true", help="Send TwistStamped instead of Twist.")
    parser.add_argument("--frame", default="base_link", help="The frame of stamped commands.")
    parser.add_argument("--distance", type=positive, default=1.5, help="The distance to keep, in meters.")
    parser.add_argument("--fastest", type=positive, default=0.3, help="The speed limit, in meters per second.")
    parser.add_argument("--domain", type=int, default=os.environ.get("ROS_DOMAIN_ID") or 0, help="The ROS domain.")
    options = parser.parse_args()
    stop_signals: list[int] = []
    for number in (signal.SIGINT, signal.SIGTERM, signal.SIGHUP, signal.SIGQUIT, signal.SIGTSTP):
        signal.signal(number, lambda number, _: stop_signals.append(number))
    try:
        robot = RclpyRobot(options)
    except ImportError:
        try:
            robot = DdsRobot(options)
        except ImportError:
            sys.exit('Source ROS 2, or install the DDS fallback with: pip install ".[ros2]"')
    command, valid_until, shown = (0.0, 0.0), -inf, ""
    maneuver, maneuver_until = (0.0, 0.0), -inf
    try:
        while not stop_signals:
            if (pose := robot.read(COMMAND_PERIOD_S)) is not None:
                command = velocity_toward(pose, options.distance, options.fastest)
                valid_until = time.monotonic() + OLDEST_POSE_S - age_of(pose, time.time())
            if (move := robot.read_maneuver()) is not None:
                maneuver = move.twist.linear.x, move.twist.angular.z
                maneuver_until = time.monotonic() + MANEUVER_S - age_of(move, time.time())
            if time.monotonic() < maneuver_until:
                velocity, text = maneuver, "Driving a maneuver."
            elif time.monotonic() < valid_until:
                velocity, text = command, f"{command[0]:.2f} m/s, {command[1]:+.2f} rad/s"
            else:
                velocity, text = (0.0, 0.0), "The peer is not located."
            robot.drive(*velocity)
            if text != shown:
                print(shown := text, flush=True)
    finally:
        for _ in range(3):  # The middleware needs a moment to deliver the stop, and may lose one.
            robot.drive(0.0, 0.0)
            time.sleep(COMMAND_PERIOD_S)


if __name__ == "__main__":
    main()

"""The base and the sensors of a simulated robot, on topics in its namespace."""

from collections.abc import Iterable, Mapping, Sequence
from math import ceil, dist, inf

import numpy as np

from dgorl import se2
from dgorl.live.ros2 import messages
from dgorl.live.ros2.decoding import MessageTypes, decode
from dgorl.live.ros2.live_map import IMU, TRANSFORMS
from dgorl.live.ros2.middleware import Node
from dgorl.live.ros2.simulated_team import COMMAND_TIMEOUT_S, RANGE, TWIST
from dgorl.measurements import Movement
from dgorl.se2 import Array
from dgorl.sensing.rest import motion_of
from dgorl.simulation.closed_loop import ClosedLoop
from dgorl.simulation.rehearsal import Rehearsal
from tests.ros2.nav2.site import measure_path

STEP_S = 0.1
RADIUS_M = 0.17
WALKING_SPEED_M_S = 1.0
RANGE_SIGMA_M = 0.1
GYRO_SIGMA = 0.003
"""The standard deviation of the gyro's noise and of its bias, in rad/s."""
FIX_SIGMAS = np.array([0.05, 0.05, 0.02])


class Drivers:
    """A differential drive with a gyro and a radio. ``truth`` is its pose on the map, which a test may change."""

    def __init__(self, name: str, node: Node, start: Sequence[float], radios: Iterable[str], seed: int) -> None:
        self.truth: Array = np.array(start)
        self.T_odom_base: Array = np.zeros(3)
        self._name = name
        self._node = node
        self._base = Rehearsal(ClosedLoop({name: start}, seed=seed, rate=1 / STEP_S))
        self._random = np.random.default_rng([seed, 1])
        self._gyro_bias = self._random.normal(0.0, GYRO_SIGMA)
        self._peers = [each for each in radios if each != name]
        self._now = 0.0
        self._poses_in_air: list[Array] = []
        self._command = (0.0, 0.0)
        self._commanded_at = -inf
        self._layout = MessageTypes().layouts(TWIST)[0]
        topics = {"odom": messages.ODOMETRY, "imu": IMU, "tf": TRANSFORMS, "fix": messages.POSE}
        for topic, kind in (topics | {f"uwb/{peer}": RANGE for peer in self._peers}).items():
            node.advertise(f"/{name}/{topic}", kind)
        node.subscribe(f"/{name}/cmd_vel", TWIST, self._take_command, False)

    @property
    def is_lifted(self) -> bool:
        return bool(self._poses_in_air)

    @property
    def commanded_speed(self) -> float:
        """The speed in m/s that the base obeys now."""
        return abs(self._command[0]) if self._now - self._commanded_at < COMMAND_TIMEOUT_S else 0.0

    def carry(self, place: Array) -> None:
        """Carry the robot straight to a pose. The gyro senses the turn, and the wheels obey ``cmd_vel`` in the air."""
        steps = ceil(dist(self.truth[:2], place[:2]) / WALKING_SPEED_M_S / STEP_S)
        self._poses_in_air = list(np.linspace(self.truth, place, steps + 1)[1:])

    def step(self, now: float) -> None:
        """Drive until ``now`` seconds, and publish the gyro and the odometry."""
        self._now = now
        commands = {self._name: self._command} if now - self._commanded_at < COMMAND_TIMEOUT_S else {}
        before = self._base.truth[self._name]
        (measured,) = self._base.step(commands, now - STEP_S, now)
        assert isinstance(measured, Movement)
        motion = se2.between(before, self._base.truth[self._name])
        if self.is_lifted:
            motion = se2.between(self.truth, self._poses_in_air.pop(0))
        self.truth = se2.compose(self.truth, motion)
        rate = float(motion[2] / STEP_S + self._random.normal(self._gyro_bias, GYRO_SIGMA))
        imu = {"angular_velocity": {"z": rate}, "linear_acceleration": {"z": 9.81}}
        self._publish("imu", {"header": messages.header(now - STEP_S, "base_link"), **imu})
        self.T_odom_base = se2.compose(self.T_odom_base, motion_of(measured))
        header = messages.header(now, "odom")
        twist = se2.log(motion_of(measured)) / STEP_S
        self._publish("odom", messages.odometry(header, "base_link", self.T_odom_base.tolist(), twist.tolist()))
        self._publish("tf", {"transforms": [messages.transform(header, "base_link", self.T_odom_base.tolist())]})

    def publish_ranges(self, positions: Mapping[str, Sequence[float]]) -> None:
        header = messages.header(self._now, "base_link")
        for peer in self._peers:
            value = self._random.normal(measure_path(positions[self._name], positions[peer]), RANGE_SIGMA_M)
            self._publish(f"uwb/{peer}", {"header": header, "range": value, "max_range": 100.0})

    def publish_fix(self) -> None:
        pose = self._random.normal(self.truth, FIX_SIGMAS).tolist()
        covariance = np.diag(FIX_SIGMAS**2)
        self._publish("fix", messages.stamped_pose(messages.header(self._now, "map"), pose, covariance))

    def _publish(self, topic: str, message: messages.Message) -> None:
        self._node.publish(f"/{self._name}/{topic}", message)

    def _take_command(self, raw: bytes) -> None:
        twist = decode(self._layout, TWIST, raw)
        self._command = twist.linear.x, twist.angular.z
        self._commanded_at = self._now

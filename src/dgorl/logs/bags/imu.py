"""Converts ``sensor_msgs/Imu`` messages to yaw rates about the robot's vertical axis, and to its sway."""

from collections import Counter
from collections.abc import Sequence
from dataclasses import replace
from enum import StrEnum
from math import hypot, inf, radians
from statistics import fmean
from typing import Any

import numpy as np

from dgorl.logs.bags.axes import body_of, named_convention
from dgorl.logs.bags.gravity import GravityFinder
from dgorl.logs.bags.mapping import ImuSource
from dgorl.logs.bags.transforms import TransformTree
from dgorl.measurements import YawRate
from dgorl.sensing.lifts import Sway, SwayMeter
from dgorl.sensing.steps import Period

LARGEST_RATE = 1e4
"""A gyro sample above this magnitude is invalid, whether its unit is rad/s or deg/s."""
_Z_AXIS = (0.0, 0.0, 1.0)
AVERAGED_S = 0.02
"""The samples of a fast IMU are averaged over this time, which keeps a long recording small."""


class Mounting(StrEnum):
    """The source of an IMU's orientation on its robot."""

    TOPIC_MAP = "the topic map"
    BASE_FRAME = "its frame, which is the robot's base frame"
    TF = "TF"
    FRAME_NAME = "the frame's name"
    GRAVITY = "gravity"


class GyroReader:
    """Reads one robot's yaw rate from IMU messages.

    ``skipped`` counts the messages without a valid angular velocity. The IMU's orientation on the robot is taken from
    the topic map, TF, the frame's name or gravity, in this order of preference. ``mounting`` names the source that was
    used, and is None while the IMU's z axis is merely assumed to point up.
    """

    def __init__(self, robot: str, source: ImuSource, tree: TransformTree, skipped: Counter[str]) -> None:
        self.skipped = skipped
        self.mounting: Mounting | None = None
        self._robot, self._source, self._tree = robot, source, tree
        self._scale = (radians(1.0) if source.unit == "deg" else 1.0) * (source.scale or 1.0)
        self._up: Sequence[float] = _Z_AXIS
        self._gravity = GravityFinder()
        self._sway = SwayMeter()

    def is_selected(self, message: Any) -> bool:
        """Return whether a message on a shared topic is this robot's."""
        return self._source.frame is None or self._source.frame.lstrip("/") == message.header.frame_id.lstrip("/")

    def read(self, message: Any, stamp: float) -> YawRate | None:
        """Return the yaw rate of a message with the timestamp ``stamp`` in seconds, or None if it has none."""
        if not self.is_selected(message):
            return None
        if self.mounting in (None, Mounting.GRAVITY):
            self._find_mounting(message, stamp)
        omega, (x, y, z) = message.angular_velocity, self._up
        rate = omega.x * x + omega.y * y + omega.z * z
        if message.angular_velocity_covariance[0] == -1 or not abs(rate) < LARGEST_RATE:  # REP 145: -1 means absent.
            self.skipped[f"IMU message without a valid angular velocity on {self._source.topic}"] += 1
            return None
        return YawRate(self._robot, stamp, float(rate) * self._scale)

    def measure_sway(self, message: Any, stamp: float) -> Sway:
        """Return how the robot rolls and pitches, given the next message for which :meth:`read` had a result."""
        rates = message.angular_velocity.x, message.angular_velocity.y, message.angular_velocity.z
        if not hypot(*rates) < LARGEST_RATE:
            return Sway.NONE
        vertical = sum(rate * up for rate, up in zip(rates, self._up, strict=True))
        tilt_rate = [(rate - vertical * up) * self._scale for rate, up in zip(rates, self._up, strict=True)]
        return self._sway.add(stamp, tilt_rate)

    def _find_mounting(self, message: Any, stamp: float) -> None:
        frame = message.header.frame_id
        if self._source.up is not None:
            self._set_up(self._source.up, Mounting.TOPIC_MAP)
        elif (pose := self._tree.pose_in_base(frame)) is not None:
            is_base_frame = np.array_equal(pose, np.eye(len(pose)))  # The base frame is found even without TF.
            self._set_up(pose[2, :3].tolist(), Mounting.BASE_FRAME if is_base_frame else Mounting.TF)
        elif (code := named_convention(frame)) is not None:
            self._set_up(body_of(code).up.tolist(), Mounting.FRAME_NAME)
        elif up := self._gravity.add(stamp, [getattr(message.linear_acceleration, axis) for axis in "xyz"]):
            self._set_up(up, Mounting.GRAVITY)
        else:
            self._set_up(_Z_AXIS, None)

    def _set_up(self, direction: Sequence[float], mounting: Mounting | None) -> None:
        if size := hypot(*direction):
            self._up = [each / size for each in direction]
            self.mounting = mounting


class Averager:
    """Averages one robot's gyro samples down to 50 Hz if their rate exceeds about 110 Hz. Add them in time order."""

    def __init__(self) -> None:
        self._period, self._last = Period(), -inf
        self._waiting: list[YawRate] = []

    def add(self, sample: YawRate) -> list[YawRate]:
        """Return the samples that are complete."""
        if -inf < self._last < sample.stamp:
            self._period.add(sample.stamp - self._last)
        self._last, waiting = sample.stamp, self._waiting
        is_fast = self._period.seconds < 0.45 * AVERAGED_S
        if is_fast and waiting and 0 <= sample.stamp - waiting[0].stamp < AVERAGED_S - 1e-6:
            waiting.append(sample)
            return []
        self._waiting = [sample] if is_fast else []
        if not waiting:
            return [] if is_fast else [sample]
        first = waiting[0]  # Averaging the differences keeps the value of a frozen gyro exactly.
        mean = replace(first, yaw_rate=first.yaw_rate + fmean(m.yaw_rate - first.yaw_rate for m in waiting))
        return [mean] if is_fast else [mean, sample]

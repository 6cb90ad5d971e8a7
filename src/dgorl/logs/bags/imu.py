"""Converts ``sensor_msgs/Imu`` messages to yaw rates about the robot's vertical axis."""

from __future__ import annotations

from collections import Counter
from collections.abc import Sequence
from math import radians
from typing import Any

import numpy as np

from dgorl.logs.bags.axes import body_of, named_convention
from dgorl.logs.bags.mapping import ImuSource
from dgorl.logs.bags.transforms import TransformTree
from dgorl.measurements import Displacement, Movement, YawRate
from dgorl.se2 import Array

LARGEST_RATE = 1e4
"""A gyro sample above this magnitude is invalid, whether its unit is rad/s or deg/s."""
GRAVITY_SAMPLES = 200
"""The number of initial IMU messages whose mean acceleration gives the upward direction."""
AVERAGED_S = 0.02
"""Recorded samples are averaged over this time, which keeps a long recording of a fast IMU small."""
COMPARED_S = 1.0
"""The gyro and the odometry are compared by their turns in windows of this length."""
LEAST_COMPARED_TURN_RAD = 0.5
"""The gyro is compared with the odometry only if the odometry turned this far (the norm over all windows)."""


class GyroReader:
    """Reads one robot's yaw rate from IMU messages.

    ``skipped`` counts the messages without a valid angular velocity. The IMU's orientation on the robot is taken from
    the topic map, TF, the frame's name or gravity, in this order of preference. ``mounting`` names the source that was
    used, and is None while the IMU's z axis is merely assumed to point up.
    """

    def __init__(self, robot: str, source: ImuSource, tree: TransformTree | None = None) -> None:
        self.skipped: Counter[str] = Counter()
        self.mounting: str | None = None
        self._robot, self._source, self._tree = robot, source, tree or TransformTree()
        self._scale = radians(1.0) if source.unit == "deg" else 1.0
        self._up: Sequence[float] = (0.0, 0.0, 1.0)
        self._gravity, self._gravity_samples = np.zeros(3), 0

    def is_selected(self, message: Any) -> bool:
        """Return whether a message on a shared topic is this robot's."""
        return self._source.frame is None or self._source.frame.lstrip("/") == message.header.frame_id.lstrip("/")

    def read(self, message: Any, stamp: float) -> YawRate | None:
        """Return the yaw rate of a message with the timestamp ``stamp`` in seconds, or None if it has none."""
        if not self.is_selected(message):
            return None
        if self.mounting in (None, "gravity"):
            self._find_mounting(message)
        omega, (x, y, z) = message.angular_velocity, self._up
        rate = omega.x * x + omega.y * y + omega.z * z
        if message.angular_velocity_covariance[0] == -1 or not abs(rate) < LARGEST_RATE:  # REP 145: -1 means absent.
            self.skipped[f"IMU message without a valid angular velocity on {self._source.topic}"] += 1
            return None
        return YawRate(self._robot, stamp, float(rate) * self._scale)

    def _find_mounting(self, message: Any) -> None:
        frame = message.header.frame_id
        if self._source.up is not None:
            self._set_up(np.array(self._source.up), "the map")
        elif (pose := self._tree.pose_in_base(frame)) is not None:
            is_base_frame = np.array_equal(pose, np.eye(len(pose)))  # The base frame is found even without TF.
            self._set_up(pose[2, :3], "its frame, which is the robot's base frame" if is_base_frame else "TF")
        elif (code := named_convention(frame)) is not None:
            self._set_up(body_of(code).up, "the frame's name")
        elif self._gravity_samples < GRAVITY_SAMPLES:
            measured = np.array([getattr(message.linear_acceleration, axis) for axis in "xyz"])
            size = float(np.linalg.norm(measured))
            if 8.0 < size < 12.0 or 0.9 < size < 1.1:  # Some drivers report multiples of g.
                self._gravity, self._gravity_samples = self._gravity + measured / size, self._gravity_samples + 1
                self._set_up(self._gravity, "gravity")

    def _set_up(self, direction: Array, mounting: str) -> None:
        if size := np.linalg.norm(direction):
            self._up, self.mounting = (direction / size).tolist(), mounting


def averaged(samples: Sequence[YawRate]) -> list[YawRate]:
    """Sort one robot's gyro samples by time, and average them down to 50 Hz if their rate exceeds about 110 Hz."""
    stamps, rates = np.array(sorted((m.stamp, m.yaw_rate) for m in samples)).reshape(-1, 2).T
    if len(stamps) > 1 and np.median(np.diff(stamps)) < 0.45 * AVERAGED_S:
        _, starts, counts = np.unique((stamps - stamps[0]) // AVERAGED_S, return_index=True, return_counts=True)
        stamps, rates = stamps[starts], np.add.reduceat(rates, starts) / counts
    return [YawRate(samples[0].robot, *row) for row in zip(stamps.tolist(), rates.tolist(), strict=True)]


def turn_ratio(samples: Sequence[YawRate], odometry: Sequence[Movement]) -> float | None:
    """Return the ratio of the gyro's turn angle to the odometry's.

    Both inputs must be in time order. The result is 0 if the two are unrelated, and None if the odometry turned too
    little for a comparison.
    """
    if len(samples) < 2 or not odometry:
        return None
    stamps, rates = np.array([(m.stamp, m.yaw_rate) for m in samples]).T
    angle = np.append(0.0, np.cumsum(rates[:-1] * np.diff(stamps)))
    starts, ends, turns = np.array([(m.start, m.end, _turn(m)) for m in odometry]).T
    following = np.searchsorted(stamps, ends).clip(1, len(stamps) - 1)
    is_covered = (starts >= stamps[0]) & (ends <= stamps[-1]) & (stamps[following] - stamps[following - 1] < COMPARED_S)
    if not is_covered.any():
        return None
    _, window = np.unique(starts[is_covered] // COMPARED_S, return_inverse=True)
    by_gyro = np.bincount(window, (np.interp(ends, stamps, angle) - np.interp(starts, stamps, angle))[is_covered])
    by_odometry = np.bincount(window, turns[is_covered])
    size, product = float(np.linalg.norm(by_odometry)), float(by_gyro @ by_odometry)
    if size < LEAST_COMPARED_TURN_RAD:
        return None
    return product / size**2 if abs(product) > 0.5 * size * np.linalg.norm(by_gyro) else 0.0


def _turn(step: Movement) -> float:
    return step.dtheta if isinstance(step, Displacement) else step.omega * (step.end - step.start)

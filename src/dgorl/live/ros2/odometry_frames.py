"""Keep the robots' recent odometry poses, from which the transforms between their ``odom`` frames follow."""

from bisect import bisect_left
from collections import deque
from collections.abc import Sequence
from dataclasses import replace
from math import hypot, inf, isfinite, remainder, tau
from typing import TYPE_CHECKING, NamedTuple

import numpy as np

from dgorl import se2
from dgorl.configuration import Motion
from dgorl.live.ros2.odometry import LiveTrajectory
from dgorl.live.ros2.sensors import TopicReader
from dgorl.logs.bags.mapping import BagMap
from dgorl.logs.bags.transforms import TransformTree
from dgorl.se2 import Array

if TYPE_CHECKING:
    from rosbags.typesys.store import Typestore

HISTORY_LENGTH, SPACING_S = 7200, 0.05
"""Fast odometry is thinned to this spacing, so the poses cover the 180 s by which an overloaded agent can be late."""
NEIGHBORS = 6
"""A lookup needs this many poses on each side of its time."""
TWIST_SPAN_S = 0.1
"""A pose after the newest message continues the mean twist of this many seconds."""
LARGEST_GAP_S = 0.5
"""The pose at a given time is unknown if no odometry message lies within this many seconds of that time."""
RESET_FACTOR, LEAST_RESET = 5.0, 0.25
"""A pose has been reset if it exceeds the limits by this factor, as in the estimator, and by this many m or rad."""
CLOCK_STEP_S = 5.0
"""If a timestamp is this much older than the previous one, the clock has been set back."""


class Travel(NamedTuple):
    """A robot's poses (3,) in ``odom`` at an earlier time, if that is known, and at ``end`` seconds."""

    T_odom_start: Array | None
    T_odom_end: Array
    end: float


class OdometryHistory:
    """One robot's recent poses in its ``odom`` frame. One thread may add messages while another queries poses.

    ``since`` is the time of the first message in seconds, and ``frame`` is the name that the messages give to the frame
    of their poses. Each is None until it is known.
    """

    def __init__(
        self, bag_map: BagMap, robot: str, topic: str, message_type: str, layouts: list[Typestore], tree: TransformTree
    ) -> None:
        self._reader = TopicReader(replace(bag_map, readings=()), robot, topic, message_type, layouts)
        assert self._reader.odometry is not None
        self._trajectory = LiveTrajectory(bag_map, robot, self._reader.odometry, tree)
        self._poses: deque[tuple[float, float, float, float]] = deque(maxlen=HISTORY_LENGTH)
        self._heights: deque[tuple[float, float]] = deque(maxlen=HISTORY_LENGTH)
        self.since: float | None = None
        self.frame: str | None = None

    @property
    def newest(self) -> tuple[float, float, float, float] | None:
        """The newest timestamp in seconds with its x, y and yaw, or None. Read it in the thread that adds messages."""
        return self._poses[-1] if self._poses else None

    def add(self, raw: bytes, arrival_ns: int, motion: Motion) -> tuple[float, float] | None:
        """Add a message. If it reveals a reset of the pose, return the timestamps before and after that, in seconds.

        ``motion`` holds the robot's limits. Raises the same errors as :meth:`TopicReader.read`.
        """
        reset = None
        for sample, stamp_ns in self._reader.read(raw, arrival_ns)[2]:
            self.frame = self.frame if sample.pose is None else sample.frame.lstrip("/")
            self.since = stamp_ns * 1e-9 if self.since is None else self.since
            ready, geometry = self._trajectory.add(sample, stamp_ns), self._trajectory.geometry
            if ready is None or geometry is None:
                continue
            x, y, yaw = geometry.base_poses(ready[1])[-1].tolist()
            if self._poses and stamp_ns * 1e-9 < self._poses[-1][0] - CLOCK_STEP_S:
                self._poses.clear()
            if not isfinite(x + y + yaw):  # Tracking was lost, so later poses may be in another frame.
                self._poses.clear()
            elif not self._poses or stamp_ns * 1e-9 > self._poses[-1][0]:
                reset = self._append((stamp_ns * 1e-9, x, y, yaw), motion) or reset
                if sample.pose is not None:
                    self._add_height(stamp_ns * 1e-9, float(geometry.heights(ready[1])[-1]))
        return reset

    def _add_height(self, stamp: float, z: float) -> None:
        """Keep a height if it differs from the last one, which it never does for wheels."""
        if self._heights and stamp < self._heights[-1][0]:
            self._heights.clear()
        if not self._heights or (z != self._heights[-1][1] and stamp >= self._heights[-1][0] + SPACING_S):
            self._heights.append((stamp, z))

    def height_at(self, stamp: float) -> float:
        """Return the robot's last z in ``odom`` up to a time in seconds, or 0 without any pose."""
        heights = self._heights.copy()
        return heights[max(bisect_left(heights, (stamp, inf)) - 1, 0)][1] if heights else 0.0

    def _append(self, row: tuple[float, float, float, float], motion: Motion) -> tuple[float, float] | None:
        """Add a timestamp with its pose. After a reset, the earlier poses are moved into the new frame."""
        last = self.newest or row
        span = min(row[0] - last[0], LARGEST_GAP_S)
        if hypot(row[1] - last[1], row[2] - last[2]) <= LEAST_RESET + RESET_FACTOR * motion.maximum_speed * span and (
            abs(remainder(row[3] - last[3], tau)) <= LEAST_RESET + RESET_FACTOR * motion.maximum_turn_rate * span
        ):
            if len(self._poses) > 1 and row[0] - self._poses[-2][0] < SPACING_S:
                self._poses[-1] = row
            else:
                self._poses.append(row)
            return None
        rows = np.array(self._poses)
        T_new_old = se2.compose(row[1:], se2.inverse(_interpolate(rows, last[0] + span)))
        rows[:, 1:] = se2.compose(T_new_old, rows[:, 1:])
        self._poses = deque([*map(tuple, rows.tolist()), row], HISTORY_LENGTH)
        return last[0], row[0]

    def pose_at(self, stamp: float) -> Array | None:
        """Return the interpolated pose (x, y, yaw) at a time in seconds, or None if it is unknown."""
        return _look_up(self._poses.copy(), stamp)

    def travel_since(self, stamp: float) -> Travel | None:
        """Return the poses at a time in seconds and at the newest message, or None without any. No reset parts them."""
        poses = self._poses.copy()
        return Travel(_look_up(poses, stamp), np.array(poses[-1][1:]), poses[-1][0]) if poses else None


def _look_up(poses: Sequence[tuple[float, ...]], stamp: float) -> Array | None:
    index = bisect_left(poses, (stamp,))
    rows = np.array([poses[k] for k in range(max(index - NEIGHBORS, 0), min(index + NEIGHBORS, len(poses)))])
    if not len(rows) or np.abs(rows[:, 0] - stamp).min() > LARGEST_GAP_S:
        return None
    return _interpolate(rows, stamp)


def _interpolate(rows: Array, stamp: float) -> Array:
    """Return the pose (3,) at a time in seconds, from rows (T, 4) of t, x, y and yaw."""
    end, columns = rows[-1, 0], (rows[:, 1], rows[:, 2], np.unwrap(rows[:, 3]))
    pose, earlier = np.transpose([np.interp([stamp, end - TWIST_SPAN_S], rows[:, 0], each) for each in columns])
    return se2.compose(pose, se2.exp(se2.log(se2.between(earlier, pose)) * max(stamp - end, 0.0) / TWIST_SPAN_S))


def peer_odom_frame(T_odom_ego: Array, T_ego_peer: Array, T_peerodom_peer: Array) -> tuple[float, float, float]:
    """Return ``T_odom_peerodom``, the pose of a peer's ``odom`` frame in the ego robot's ``odom`` frame."""
    x, y, yaw = se2.compose(se2.compose(T_odom_ego, T_ego_peer), se2.inverse(T_peerodom_peer)).tolist()
    return x, y, yaw

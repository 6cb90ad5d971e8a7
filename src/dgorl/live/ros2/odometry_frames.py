"""Keep the robots' recent odometry poses, from which the transforms between their ``odom`` frames follow."""

from __future__ import annotations

from collections import deque
from dataclasses import replace
from math import isfinite
from typing import TYPE_CHECKING

import numpy as np

from dgorl import se2
from dgorl.live.ros2.odometry import LiveTrajectory
from dgorl.live.ros2.sensors import TopicReader
from dgorl.live.telemetry.report import Pose
from dgorl.logs.bags.mapping import BagMap
from dgorl.logs.bags.transforms import TransformTree
from dgorl.se2 import Array

if TYPE_CHECKING:
    from rosbags.typesys.store import Typestore

HISTORY_LENGTH = 600
TWIST_SPAN_S = 0.1
"""A pose after the newest message continues the mean twist of this many seconds."""
LARGEST_GAP_S = 0.5
"""The pose at a given time is unknown if no odometry message lies within this many seconds of that time."""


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
        self.since: float | None = None
        self.frame: str | None = None

    @property
    def newest(self) -> tuple[float, float, float, float] | None:
        """The newest timestamp in seconds with its x, y and yaw, or None. Read it in the thread that adds messages."""
        return self._poses[-1] if self._poses else None

    def add(self, raw: bytes, arrival_ns: int) -> None:
        """Add a message. Raises the same errors as :meth:`TopicReader.read`."""
        for sample, stamp_ns in self._reader.read(raw, arrival_ns)[2]:
            self.frame = self.frame if sample.pose is None else sample.frame.lstrip("/")
            self.since = stamp_ns * 1e-9 if self.since is None else self.since
            ready, geometry = self._trajectory.add(sample, stamp_ns), self._trajectory.geometry
            if ready is None or geometry is None:
                continue
            x, y, yaw = geometry.base_poses(ready[1])[-1].tolist()
            if not isfinite(x + y + yaw):  # Tracking was lost, so later poses may be in another frame.
                self._poses.clear()
            elif not self._poses or stamp_ns * 1e-9 > self._poses[-1][0]:
                self._poses.append((stamp_ns * 1e-9, x, y, yaw))

    def pose_at(self, stamp: float) -> Array | None:
        """Return the interpolated pose (x, y, yaw) at a time in seconds, or None if it is unknown."""
        rows = np.array(self._poses.copy())
        if not len(rows) or np.abs(rows[:, 0] - stamp).min() > LARGEST_GAP_S:
            return None
        end, rows[:, 3] = rows[-1, 0], np.unwrap(rows[:, 3])
        pose, earlier = np.transpose([np.interp([stamp, end - TWIST_SPAN_S], rows[:, 0], each) for each in rows.T[1:]])
        return se2.compose(pose, se2.exp(se2.log(se2.between(earlier, pose)) * max(stamp - end, 0.0) / TWIST_SPAN_S))


def peer_odom_frame(T_odom_ego: Array, T_ego_peer: Pose, T_peerodom_peer: Array) -> Pose:
    """Return ``T_odom_peerodom``, the pose of a peer's ``odom`` frame in the ego robot's ``odom`` frame."""
    x, y, yaw = se2.compose(se2.compose(T_odom_ego, T_ego_peer), se2.inverse(T_peerodom_peer)).tolist()
    return x, y, yaw

"""Reads fixes from TF, where many SLAM systems publish nothing but ``map`` → ``odom``.

Each ``map`` → ``odom`` is combined with the next ``odom`` → ``base_link`` on the same topic, which gives the timestamp.
A transform that is dated ahead thus does no harm, and the fixes end when the localizer stops. A direct ``map`` →
``base_link`` works too. The map's ``frame`` may also be a static parent of ``map``.
"""

from __future__ import annotations

from collections import Counter
from math import atan2, inf
from typing import Any, NamedTuple

import numpy as np

from dgorl.errors import MeasurementError
from dgorl.io.text import brief, quoted
from dgorl.logs.bags.mapping import BagMap
from dgorl.logs.bags.stamps import nanoseconds
from dgorl.logs.bags.transforms import TransformTree, is_base_frame, matrix_of
from dgorl.measurements import Fix
from dgorl.se2 import Array
from dgorl.sensing.fixes import is_drifting_frame

LEAST_INTERVAL_NS = 2 * 10**8
"""TF runs at up to 100 Hz, but the estimator uses one fix per second."""


class WorldPose(NamedTuple):
    """The pose ``T_world_frame`` (4, 4) of a frame on the robot."""

    frame: str
    T_world_frame: Array


class TfFixReader:
    """Composes a robot's pose in the world from the transforms of a TF topic, which it must get in their order.

    Localizers date ``map`` → ``odom`` into the future, so its timestamp is not used. Each such correction is applied to
    the next ``odom`` → ``base_link``, which gives the time. The fixes thus end when the localizer stops. Raises
    LogError if the topic map lacks the frames.
    """

    is_gnss = False

    def __init__(self, bag_map: BagMap, robot: str, tree: TransformTree, skipped: Counter[str]) -> None:
        source = bag_map.robots[robot].fix
        assert source is not None
        if source.frame is None or source.child_frame is None:
            example = f"{{topic: {source.topic}, frame: map, child_frame: base_link}}"
            raise bag_map.error(f"robots.{robot}.fix", f"a TF topic needs `frame` and `child_frame`, as in {example}")
        self.source = source
        self.has_pose = False
        """Whether TF has ever connected the two frames."""
        self._world = source.frame.lstrip("/")
        self._child = source.child_frame.lstrip("/")
        self._robot = robot
        self._tree = tree
        self._skipped = skipped
        self._corrections: dict[str, Any] = {}
        """The newest transform from the world to each frame, until it has been used."""
        self._last_ns = -inf

    @property
    def missing_link(self) -> str:
        """Explain to the user why there is no pose yet, and what to do."""
        what = f"no transform on {self.source.topic} leads from {quoted(self._world)} to the robot"
        what += f" through {quoted(self._child)}"
        if not (children := sorted(self._corrections.copy())):
            return f"{what}; check `frame`, and that the localizer runs, because a static transform is no fix"
        found = f"{quoted(self._world)} leads to {brief(', '.join(children))}"
        return f"{what}; {found}; check `child_frame`, and that this topic also has the transform from odom to the base"

    def select(self, message: Any) -> list[tuple[int, WorldPose]]:
        """Return the robot's poses that a ``TFMessage`` completes, each after its header timestamp in nanoseconds."""
        poses = []
        for link in message.transforms:
            parent, child = _frames_of(link)
            is_from_world = self._pose_in_world(parent) is not None
            if not is_from_world and parent not in self._corrections:
                continue
            if not self._leads_to_robot(parent, child):
                if is_from_world:
                    self._corrections[child] = link
                continue
            stamp_ns = nanoseconds(link.header.stamp)
            if stamp_ns and abs(stamp_ns - self._last_ns) < LEAST_INTERVAL_NS:
                continue
            self._last_ns = stamp_ns
            self.has_pose = True
            chain = [link] if is_from_world else [self._corrections.pop(parent), link]
            if (T_world_child := self._compose(chain)) is not None:
                poses.append((stamp_ns, WorldPose(child, T_world_child)))
        return poses

    def read(self, pose: WorldPose, stamp: float) -> Fix | None:
        """Return the fix for a pose that was measured at ``stamp`` seconds, or None."""
        source = self.source
        mounting = self._tree.mounting_of(pose.frame)
        T_base_frame = np.eye(4) if mounting is None else mounting
        rotation = pose.T_world_frame[:3, :3] @ T_base_frame[:3, :3].T
        theta = None if source.heading is False else atan2(rotation[1, 0], rotation[0, 0])
        heading_sigma = None if theta is None else source.heading_sigma
        x, y = pose.T_world_frame[:2, 3].tolist()
        antenna = float(T_base_frame[0, 3]), float(T_base_frame[1, 3])
        try:
            return Fix(self._robot, stamp, x, y, theta, source.sigma, heading_sigma, antenna=antenna)
        except MeasurementError:
            self._skipped[f"fix with impossible values on {source.topic}"] += 1
            return None

    def _compose(self, chain: list[Any]) -> Array | None:
        """Return the world pose (4, 4) at the end of some transforms, or None if one of them is invalid."""
        pose = self._pose_in_world(_frames_of(chain[0])[0])
        for link in chain:
            matrix = matrix_of(link)
            if pose is None or matrix is None or not np.isfinite(matrix).all():
                self._skipped[f"fix whose transform has NaN or a null quaternion on {self.source.topic}"] += 1
                return None
            pose = pose @ matrix
        return pose

    def _pose_in_world(self, frame: str) -> Array | None:
        """Return the pose (4, 4) of the world frame or of a map that is fixed in it, and None for any other frame.

        An odometry frame never counts, so the transforms that DGORL publishes between robots cannot return as fixes.
        """
        if frame != self._world and is_drifting_frame(frame, self._tree.odometry_parent):
            return None
        return self._tree.pose_in(self._world, frame)

    def _leads_to_robot(self, parent: str, child: str) -> bool:
        """Return whether a transform gives the pose of the robot. ``child_frame`` may be its body or its ``odom``."""
        if self._is_on_robot(self._child):
            return self._tree.pose_in(child, self._child) is not None and self._is_on_robot(child)
        return parent == self._child and self._is_on_robot(child)

    def _is_on_robot(self, frame: str) -> bool:
        if is_base_frame(frame) or frame == self._tree.odometry_frame:
            return True
        return not is_drifting_frame(frame, self._tree.odometry_parent) and self._tree.mounting_of(frame) is not None


def _frames_of(link: Any) -> tuple[str, str]:
    """Return the parent and the child frame of a ``TransformStamped``."""
    return link.header.frame_id.lstrip("/"), link.child_frame_id.lstrip("/")

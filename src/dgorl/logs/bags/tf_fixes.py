"""Reads fixes from TF, where many SLAM systems publish nothing but ``map`` → ``odom``.

Each ``map`` → ``odom`` is combined with the next ``odom`` → ``base_link`` on the same topic, which gives the timestamp.
A transform that is dated ahead thus does no harm, and the fixes end when the localizer stops. A direct ``map`` →
``base_link`` works too. The map's ``frame`` may also be an ancestor of ``map``, as with a map merger. The newest
transforms between the maps are used.

The node never publishes ``map`` → ``odom`` for such a robot, so ``owns_tf: false`` is refused. If TF does not connect
the frames, a bag is refused, and a node reports a fault.
"""

from collections import Counter, defaultdict
from math import atan2, inf
from typing import Any, NamedTuple

import numpy as np

from dgorl.errors import MeasurementError
from dgorl.findings import Code
from dgorl.io.text import brief, quoted
from dgorl.logs.bags.mapping import BagMap
from dgorl.logs.bags.stamps import nanoseconds, seconds
from dgorl.logs.bags.tf_publishers import PublisherCheck, is_identity
from dgorl.logs.bags.transforms import TransformTree, is_base_frame, matrix_of
from dgorl.measurements import Fix
from dgorl.se2 import Array
from dgorl.sensing.faults import SensorFault
from dgorl.sensing.fixes import is_drifting_frame

LEAST_INTERVAL_NS = 2 * 10**8
"""TF runs at up to 100 Hz, but the estimator uses one fix per second."""
TWO_PUBLISHERS = "fix from a transform with two publishers"


class WorldPose(NamedTuple):
    """The pose ``T_world_frame`` (4, 4) of a frame on the robot.

    ``conflict`` holds the frames of a transform on the way that has two publishers, which may leave the pose unusable.
    """

    frame: str
    T_world_frame: Array
    conflict: tuple[str, str] | None
    is_usable: bool


class _Link(NamedTuple):
    """A transform ``T_parent_child`` (4, 4) of the topic, and the static one (4, 4) that leads to its parent."""

    frames: tuple[str, str]
    T_previous_parent: Array
    T_parent_child: Array | None


_Chain = tuple[_Link, ...]
"""The transforms that lead from the world to a frame."""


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
        self.fault: SensorFault | None = None
        """The second publisher of a transform, if the pose that was read last had one."""
        self._corrections: dict[str, _Chain] = {}
        """The newest transforms from the world to each frame, until they have been used."""
        self._maps: dict[str, _Chain] = {}
        """The same for the frames that may be maps. They are used until newer ones arrive."""
        self._odometry_frames: set[str] = set()
        self._publishers = defaultdict[tuple[str, str], PublisherCheck](PublisherCheck)
        self._has_seen_child = False
        self._last_ns = -inf
        self._now = 0.0

    @property
    def missing_link(self) -> str:
        """Explain to the user why there is no pose yet, and what to do."""
        what = f"no transform on {self.source.topic} leads from {quoted(self._world)} to the robot"
        what += f" through {quoted(self._child)}"
        if self._has_seen_child and not self._is_on_robot(self._child) and not self._is_odometry(self._child):
            base = quoted(self._tree.odometry_frame or "base_link")
            return f"{what}; if that frame is on the robot, publish a static transform between it and the base {base}"
        if not (children := sorted(self._corrections.copy())):
            return f"{what}; check `frame`, and that the localizer runs, because a static transform is no fix"
        found = f"{quoted(self._world)} leads to {brief(', '.join(children))}"
        return f"{what}; {found}; check `child_frame`, and that this topic also has the transform from odom to the base"

    def _describe_conflict(self, frames: tuple[str, str], since: float) -> SensorFault:
        """Return the fault of a transform that has had two publishers from ``since`` seconds on."""
        sensor = f"transform {' → '.join(map(brief, frames))}"
        symptom = f"on {self.source.topic} alternates between two values, so it has two publishers"
        action = "a repeated identity is ignored, and any other conflict stops the fixes"
        advice = "stop the second publisher, which is often a static_transform_publisher in a launch file"
        return SensorFault(self._robot, sensor, since, symptom, action, advice, Code.TRANSFORM_CONFLICT)

    def select(self, message: Any) -> list[tuple[int, WorldPose]]:
        """Return the robot's poses that a ``TFMessage`` completes, each after its header timestamp in nanoseconds."""
        poses = []
        for link in message.transforms:
            parent, child = _frames_of(link)
            self._has_seen_child |= child == self._child
            if is_base_frame(child):
                self._odometry_frames.add(parent)
            if not self._leads_to_robot(parent, child):
                self._take_correction(link)
            elif (pose := self._take_pose(link)) is not None:
                poses.append((nanoseconds(link.header.stamp), pose))
        return poses

    def read(self, pose: WorldPose, stamp: float) -> Fix | None:
        """Return the fix for a pose that was measured at ``stamp`` seconds, or None."""
        source = self.source
        if pose.conflict is None:
            self.fault = None
        elif self.fault is None:
            self.fault = self._describe_conflict(pose.conflict, stamp)
        if not pose.is_usable:
            self._skipped[f"{TWO_PUBLISHERS} on {source.topic}"] += 1
            return None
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

    def _take_correction(self, link: Any) -> None:
        """Remember a transform that begins in a map, but does not reach the robot."""
        parent, child = frames = _frames_of(link)
        if child == self._world or (found := self._find_map(parent)) is None:
            return
        chain, T_previous_parent = found
        if any(child in each.frames for each in chain):  # TF allows no loop.
            return
        value = self._watch(link)
        if self._is_placeholder(frames, value):
            return
        self._corrections[child] = (*chain, _Link(frames, T_previous_parent, value))
        if not self._is_on_robot(child):
            self._maps[child] = self._corrections[child]

    def _take_pose(self, link: Any) -> WorldPose | None:
        """Return the pose that a transform to the robot completes, if one is due."""
        parent, child = frames = _frames_of(link)
        T_world_parent = self._pose_in_world(parent)
        value = None if T_world_parent is None else self._watch(link)
        stamp_ns = nanoseconds(link.header.stamp)
        if self._is_placeholder(frames, value) or (stamp_ns and abs(stamp_ns - self._last_ns) < LEAST_INTERVAL_NS):
            return None
        if T_world_parent is not None:
            chain: _Chain = (_Link(frames, T_world_parent, value),)
        elif parent in self._corrections:
            chain = (*self._corrections.pop(parent), _Link(frames, np.eye(4), _finite_matrix(link)))
        else:
            return None
        self._last_ns = stamp_ns
        self._now = seconds(stamp_ns)
        self.has_pose = True
        conflict = next((each.frames for each in chain if self._publishers[each.frames].has_conflict), None)
        T_world_child = self._compose(chain)
        if T_world_child is None:
            return None
        checks = [self._publishers[each.frames] for each in chain]
        is_usable = all(check.has_placeholder for check in checks if check.has_conflict)
        return WorldPose(child, T_world_child, conflict, is_usable)

    def _watch(self, link: Any) -> Array | None:
        """Check a transform for a second publisher, and return it as a matrix (4, 4) unless it is invalid."""
        if (value := _finite_matrix(link)) is not None:
            self._publishers[_frames_of(link)].add(value, self._now)
        return value

    def _is_placeholder(self, frames: tuple[str, str], value: Array | None) -> bool:
        return value is not None and self._publishers[frames].has_placeholder and is_identity(value)

    def _compose(self, chain: _Chain) -> Array | None:
        """Return the world pose (4, 4) at the end of some transforms, or None if one of them is invalid."""
        pose = np.eye(4)
        for link in reversed(chain):
            if link.T_parent_child is None:
                self._skipped[f"fix whose transform has NaN or a null quaternion on {self.source.topic}"] += 1
                return None
            self._publishers[link.frames].T_child_robot = pose
            pose = link.T_previous_parent @ link.T_parent_child @ pose
        return pose

    def _find_map(self, frame: str) -> tuple[_Chain, Array] | None:
        """Return the transforms to a map in which a frame is fixed, and its pose (4, 4) in that map."""
        if (pose := self._pose_in_world(frame)) is not None:
            return (), pose
        for name, chain in () if self._is_odometry(frame) else self._maps.items():
            if not self._is_odometry(name) and (pose := self._tree.pose_in(name, frame)) is not None:
                return chain, pose
        return None

    def _pose_in_world(self, frame: str) -> Array | None:
        """Return the pose (4, 4) of the world frame or of a map that is fixed in it, and None for any other frame.

        An odometry frame never counts, so the transforms that DGORL publishes between robots cannot return as fixes.
        """
        if frame != self._world and is_drifting_frame(frame, self._tree.odometry_parent):
            return None
        return self._tree.pose_in(self._world, frame)

    def _is_odometry(self, frame: str) -> bool:
        return frame in self._odometry_frames or is_drifting_frame(frame, self._tree.odometry_parent)

    def _leads_to_robot(self, parent: str, child: str) -> bool:
        """Return whether a transform gives the pose of the robot. ``child_frame`` may be its body or its ``odom``."""
        if self._is_on_robot(self._child):
            return self._tree.pose_in(child, self._child) is not None and self._is_on_robot(child)
        return parent == self._child and self._is_on_robot(child)

    def _is_on_robot(self, frame: str) -> bool:
        if is_base_frame(frame) or frame == self._tree.odometry_frame:
            return True
        return not is_drifting_frame(frame, self._tree.odometry_parent) and self._tree.mounting_of(frame) is not None


def _finite_matrix(link: Any) -> Array | None:
    matrix = matrix_of(link)
    return matrix if matrix is not None and np.isfinite(matrix).all() else None


def _frames_of(link: Any) -> tuple[str, str]:
    """Return the parent and the child frame of a ``TransformStamped``."""
    return link.header.frame_id.lstrip("/"), link.child_frame_id.lstrip("/")

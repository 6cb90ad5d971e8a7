"""Rotations, and the fixed transforms between the frames of a robot."""

import re
from typing import Any

import numpy as np

from dgorl.se2 import Array

_BASE_FRAME = re.compile(r"(^|/)base$|(^|[/_])base_(link|footprint)$")


def rotation_rows(x: Any, y: Any, z: Any, w: Any) -> tuple[tuple[Any, Any, Any], ...]:
    """Return the rows of a quaternion's rotation matrix, scaled by its squared norm. Accepts floats or arrays."""
    return (
        (w * w + x * x - y * y - z * z, 2 * (x * y - w * z), 2 * (x * z + w * y)),
        (2 * (w * z + x * y), w * w - x * x + y * y - z * z, 2 * (y * z - w * x)),
        (2 * (x * z - w * y), 2 * (y * z + w * x), w * w - x * x - y * y + z * z),
    )


def rotations_of(quaternions: Array) -> Array:
    """Convert quaternions (N, 4) in the order x, y, z, w to rotation matrices (N, 3, 3)."""
    matrices = np.array(rotation_rows(*quaternions.T)) / np.sum(quaternions**2, axis=1)
    return np.asarray(matrices.transpose(2, 0, 1))


def matrix_of(link: Any) -> Array | None:
    """Return a ``TransformStamped`` as a matrix (4, 4), or None if its quaternion is null."""
    t, q = link.transform.translation, link.transform.rotation
    if not (q.x or q.y or q.z or q.w):
        return None
    matrix = np.eye(4)
    matrix[:3, :3] = rotations_of(np.array([[q.x, q.y, q.z, q.w]]))[0]
    matrix[:3, 3] = t.x, t.y, t.z
    return matrix


def is_base_frame(frame: str) -> bool:
    """Return whether a frame is named like a robot's body frame in REP 105, with any prefix."""
    return _BASE_FRAME.search(frame) is not None


def is_odometry_frame(frame: str) -> bool:
    """Return whether a frame is named like the fixed frame of an odometry source."""
    return "odom" in frame.rpartition("/")[2].lower()


class TransformTree:
    """The fixed transforms of one robot, as published on ``/tf_static``.

    ``odometry_frame`` is the frame whose pose the robot's odometry reports, and ``odometry_parent`` the frame in which
    it does so, once they are known.
    """

    def __init__(self, robot: str = "") -> None:
        self.odometry_frame = ""
        self.odometry_parent = ""
        self._base = re.compile(rf"(.*/|{re.escape(robot)}_)?base(_link|_footprint)?")
        self._parents: dict[str, tuple[str, Array]] = {}

    def __len__(self) -> int:
        return len(self._parents)

    def __contains__(self, frame: str) -> bool:
        return frame in self._parents

    def add(self, message: Any) -> None:
        """Store all transforms of a ``TFMessage``."""
        for link in message.transforms:
            self.add_link(link)

    def add_link(self, link: Any) -> None:
        """Store one ``TransformStamped``."""
        if (matrix := matrix_of(link)) is not None:
            self._parents[link.child_frame_id.lstrip("/")] = link.header.frame_id.lstrip("/"), matrix

    def pose_in(self, ancestor: str, frame: str) -> Array | None:
        """Return ``T_ancestor_frame`` (4, 4), or None unless fixed transforms lead from ``ancestor`` to ``frame``."""
        return self._ancestors(frame).get(ancestor)

    def mounting_of(self, frame: str) -> Array | None:
        """Return ``T_base_frame`` (4, 4) for a frame whose pose is reported, or None unless another is the base."""
        return None if self._base_of(frame) in (None, frame) else self.pose_in_base(frame)

    def pose_in_base(self, frame: str) -> Array | None:
        """Return ``T_base_frame`` (4, 4) for the base frame that ``frame`` is attached to, or None if there is none."""
        if (base := self._base_of(frame.lstrip("/"))) is None:
            return None
        (_, pose), (_, base_pose) = (self._ancestors(name).popitem() for name in (frame.lstrip("/"), base))
        return np.eye(4) if base == frame.lstrip("/") else np.asarray(np.linalg.inv(base_pose) @ pose)

    def _base_of(self, frame: str) -> str | None:
        """Return the robot's base among the frames that are connected to ``frame``.

        A sensor or an arm may have a base too, so a name with an unknown prefix counts only above the odometry's frame.
        """
        ancestors, child = list(self._ancestors(frame)), self.odometry_frame
        above = [name for name in self._ancestors(child) if is_base_frame(name)] if child else []
        exact = filter(self._base.fullmatch, (child, *ancestors, *list(self._parents)))  # A camera may be the root.
        is_upright = not {"optical", "ned", "frd"} & set(re.split(r"[\W_]+", child.lower()))
        candidates = (*exact, *reversed(above), *([child] if child and is_upright else ()))
        return next((name for name in candidates if ancestors[-1] in self._ancestors(name)), None)

    def _ancestors(self, frame: str) -> dict[str, Array]:
        """Return the pose of a frame in itself and in each of its ancestors, nearest first."""
        poses = {frame: np.eye(4)}
        while frame in self._parents and (parent := self._parents[frame][0]) not in poses:
            poses[parent], frame = self._parents[frame][1] @ poses[frame], parent
        return poses

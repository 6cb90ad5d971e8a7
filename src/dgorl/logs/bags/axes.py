"""Axis conventions of 3D poses, and the projection of such poses to the plane of REP 103.

A convention is written as the directions of the body's x, y and z axes: ``flu`` is forward, left, up. The body's axes
also determine the orientation of the fixed frame, because the robot's upward direction is the vertical of the fixed
frame.

Without the key ``axes``, a pose is converted to ``base_link`` or ``base_footprint`` if TF connects its child frame to
these. PX4's messages and frame names with ``ned``, ``frd`` or ``aircraft`` mean ``frd``. ``optical`` means ``rdf``, and
LOAM's ``camera_init`` means ``luf``.
"""

import re
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from math import atan2, cos, radians
from typing import NamedTuple

import numpy as np

from dgorl.logs.bags.transforms import rotation_rows
from dgorl.se2 import Array

DIRECTIONS: Mapping[str, tuple[float, float, float]] = {
    "x": (1.0, 0.0, 0.0), "y": (0.0, 1.0, 0.0), "z": (0.0, 0.0, 1.0),
    "-x": (-1.0, 0.0, 0.0), "-y": (0.0, -1.0, 0.0), "-z": (0.0, 0.0, -1.0),
}  # fmt: skip
_LETTERS = dict(zip("flubrd", DIRECTIONS.values(), strict=True))
_X, _Y, _Z = np.eye(3)

LEAST_TURN_RAD = 0.5
"""The rotation in radians that a trajectory needs before its axis of rotation is used to find the vertical."""
LEAST_TRAVEL_M = 0.5
"""The distance in meters that a trajectory needs before its direction of travel is used to find the forward axis."""
SMALLEST_TILT = cos(radians(3.0))
"""A tilted odometry frame is leveled if the cosine of its tilt is below this."""


class AmbiguousAxesError(ValueError):
    """The poses do not follow REP 103, and neither their frame names nor their values show which way is up."""


class Body(NamedTuple):
    """The robot's forward and upward directions as unit vectors (3,) in the frame whose pose is reported."""

    forward: Array
    up: Array

    @property
    def code(self) -> str:
        """The nearest three-letter name of the x, y and z directions, such as ``frd`` for forward, right, down."""
        axes = np.array([self.forward, np.cross(self.up, self.forward), self.up]).T
        return "".join(max(_LETTERS, key=lambda letter: float(axis @ _LETTERS[letter])) for axis in axes)


def is_axes_code(code: str) -> bool:
    """Return whether a code such as ``flu`` (forward, left, up) names a right-handed set of x, y and z axes."""
    if len(code) != 3 or not set(code) <= _LETTERS.keys():
        return False
    return bool(np.linalg.det([_LETTERS[c] for c in code]) > 0.5)


def body_of(code: str) -> Body:
    """Return the robot's forward and upward directions for an axes code such as ``frd`` (forward, right, down)."""
    axes = np.array([_LETTERS[letter] for letter in code])
    return Body(axes[:, 0], axes[:, 2])


def named_convention(frame: str) -> str | None:
    """Return the axes code (``frd`` or ``rdf``) that a frame name such as ``odom_ned`` implies, or None."""
    words = set(re.split(r"[\W_]+", frame.lower()))
    return "frd" if words & {"ned", "frd", "aircraft"} else "rdf" if "optical" in words else None


@dataclass(frozen=True)
class Projection:
    """Projects 3D poses onto the ground plane, whose x and y axes are the unit vectors ``first`` and ``second``.

    The yaw is the direction of ``forward``, which is the robot's forward axis in the frame whose pose is reported.
    """

    forward: Sequence[float]
    first: Sequence[float]
    second: Sequence[float]

    @classmethod
    def of(cls, forward: Array, vertical: Array) -> Projection:
        """Return the projection onto the plane normal to ``vertical``, the upward direction in the fixed frame."""
        first = _X if np.argmax(np.abs(vertical)) == 2 else _Z
        first = _unit(first - (first @ vertical) * vertical)
        return cls(forward.tolist(), first.tolist(), np.cross(vertical, first).tolist())

    def planar(self, pose: Sequence[float] | None) -> tuple[float, float, float] | None:
        """Convert a 3D pose (x, y, z, qx, qy, qz, qw) to x, y and yaw in the ground plane. None stays None."""
        if pose is None:
            return None
        heading = [_dot(row, self.forward) for row in rotation_rows(*pose[3:])]
        yaw = atan2(_dot(heading, self.second), _dot(heading, self.first))
        return _dot(pose, self.first), _dot(pose, self.second), yaw

    def planar_poses(self, positions: Array, rotations: Array) -> Array:
        """Convert positions (N, 3) and rotation matrices (N, 3, 3) to planar poses (N, 3)."""
        heading = rotations @ self.forward
        yaw = np.arctan2(heading @ self.second, heading @ self.first)
        return np.column_stack([positions @ self.first, positions @ self.second, yaw])


REP_103 = Projection(DIRECTIONS["x"], DIRECTIONS["x"], DIRECTIONS["y"])


def infer_body(positions: Array, rotations: Array, frame: str, child_frame: str) -> Body:
    """Infer the robot's forward and upward axes from the frame names and from its valid poses in time order.

    Raises AmbiguousAxesError if the robot does not move in the xy plane and nothing shows which way is up.
    """
    if (code := named_convention(child_frame)) is not None:
        body = body_of(code)
        if np.linalg.norm(np.mean(rotations @ body.up, axis=0)) > 0.8:  # Otherwise the poses contradict the name.
            return body
    if (code := named_convention(frame)) is not None:
        vertical = body_of(code).up
    elif _leaves_xy_plane(positions, rotations):
        if "camera_init" not in frame or np.argmin(np.ptp(positions, axis=0)[:2]) != 1:
            raise AmbiguousAxesError
        vertical = _Y  # The LOAM family of lidar odometry has x left, y up and z forward.
    else:
        vertical = _Z
    up = _nearest_axis(np.mean(vertical @ rotations, axis=0))
    if abs(up[2]):
        return Body(_X, up)
    travel = np.einsum("nij,ni->j", rotations[:-1], np.diff(positions, axis=0))
    travel -= (travel @ up) * up
    return Body(_nearest_axis(travel) if np.linalg.norm(travel) > LEAST_TRAVEL_M else _Z, up)


def projection_for(body: Body, rotations: Array) -> Projection:
    """Return the projection onto the ground plane, given the robot's axes and its rotations (N, 3, 3) in time order.

    Visual and lidar odometry often use the sensor's first pose as the fixed frame, which is tilted if the sensor is.
    The axis that the robot turns about then gives the true vertical.
    """
    vertical = _nearest_axis(np.mean(rotations @ body.up, axis=0))
    turned = accumulated_rotation(rotations)
    if len(turned) > 2:
        spread, axes = np.linalg.eigh(np.cov(turned.T))
        axis = axes[:, 2] * np.sign(axes[:, 2] @ vertical)
        is_planar = spread[2] > LEAST_TURN_RAD**2 and spread[1] < 0.003 * spread[2]
        if is_planar and 0.6 < axis @ vertical < SMALLEST_TILT:
            vertical = axis
    return Projection.of(body.forward, vertical)


def _leaves_xy_plane(positions: Array, rotations: Array) -> bool:
    """Return whether the poses clearly show that z is not the vertical axis of their fixed frame.

    A drone that merely climbs and tilts gives False.
    """
    turn, travel = np.ptp(accumulated_rotation(rotations), axis=0), np.ptp(positions, axis=0)
    k = int(np.argmax(turn[:2]))
    if turn[k] > max(LEAST_TURN_RAD, 2 * turn[2]) and travel[2] > max(LEAST_TRAVEL_M, 2 * travel[k]):
        return True
    return bool(travel[2] > max(6 * LEAST_TRAVEL_M, 5 * travel[:2].max()) and turn[2] < LEAST_TURN_RAD)


def accumulated_rotation(rotations: Array) -> Array:
    """Return the running sum (N, 3) of the small rotations between poses, about the axes of the fixed frame."""
    steps = rotations[1:] @ rotations[:-1].transpose(0, 2, 1)
    vectors = (steps[:, [2, 0, 1], [1, 2, 0]] - steps[:, [1, 2, 0], [2, 0, 1]]) / 2
    return np.cumsum(np.vstack([np.zeros(3), vectors]), axis=0)


def _nearest_axis(vector: Array) -> Array:
    index = int(np.argmax(np.abs(vector)))
    return np.asarray(np.eye(3)[index] * (1.0 if vector[index] >= 0 else -1.0))


def _unit(vector: Array) -> Array:
    return np.asarray(vector / np.linalg.norm(vector))


def _dot(a: Sequence[float], b: Sequence[float]) -> float:
    return a[0] * b[0] + a[1] * b[1] + a[2] * b[2]

"""Extracts planar poses from a table with headings or quaternions, and checks their units and axes."""

from math import pi, tau

import numpy as np

from dgorl.logs.account import ReadReport
from dgorl.logs.table import Table
from dgorl.measurements import LARGEST
from dgorl.se2 import Array

_LEAST_STEPS = 20
"""The units and axes of a trajectory are checked only if it has at least this many steps."""
_ALIGNED, _MISALIGNED = 0.95, 0.8
"""Headings fit a path if the fraction of travel along them is above the first value, and not if below the second."""


def planar_poses(table: Table) -> Array:
    """Return x, y and yaw in meters and radians, with shape (N, 3). A row without a valid pose holds a NaN.

    Raises LogError for a position out of range, and for quaternions whose z axis does not point up.
    """
    x, y = table.numbers["x"], table.numbers["y"]
    for index in np.flatnonzero(np.isfinite(x + y) & (np.abs(x) + np.abs(y) > LARGEST))[:1].tolist():
        raise table.row(index).error(f"`x` and `y` must be in meters, but they are {x[index]:g} and {y[index]:g}")
    if "theta" not in table and "qw" not in table:
        return np.column_stack([x, y, np.zeros(len(table))])
    return np.column_stack([x, y, table.numbers["theta"] if "theta" in table else quaternion_yaw(table, check=True)])


def quaternion_yaw(table: Table, *, check: bool = False) -> Array:
    """Return the yaw of each row's quaternion in radians, or NaN where the quaternion is zero or missing."""
    quaternions = np.column_stack([table.numbers.get(f"q{axis}", np.zeros(len(table))) for axis in "xyzw"])
    with np.errstate(invalid="ignore", divide="ignore", over="ignore"):
        quaternions /= np.linalg.norm(quaternions, axis=1, keepdims=True)
    x, y, z, w = quaternions.T
    upward = 1 - 2 * (x * x + y * y)  # The vertical part of the body's z axis.
    valid = upward[np.isfinite(upward)]
    if check and len(valid) >= _LEAST_STEPS and np.mean(valid < 0.7) > 0.1:
        raise table.row(int(np.argmax(upward < 0.7))).error(
            "the robot's z axis does not point up, so these poses have camera (optical) or NED axes, or their "
            "quaternions are in another order; convert them to x forward, y left, z up and qx, qy, qz, qw"
        )
    return np.asarray(np.arctan2(2 * (w * z + x * y), w * w + x * x - y * y - z * z))


def with_checked_headings(table: Table, poses: Array, report: ReadReport) -> Array:
    """Compare one robot's headings with its direction of travel, and return its poses with headings in radians.

    Headings in degrees are converted. Raises LogError if they are clockwise, because the team would come out mirrored.
    """
    heading = poses[:, 2]
    if _alignment(poses, heading) > _MISALIGNED:
        return poses
    units = {"radians": heading}
    if "theta" in table and "theta" not in table.units and np.nanmax(np.abs(heading)) > tau:
        units["degrees"] = np.radians(heading)
        if _alignment(poses, units["degrees"]) > _ALIGNED:
            report.note(f"{table.path.name}: the headings are read as degrees, because the path fits only that unit.")
            return np.column_stack([poses[:, :2], units["degrees"]])
    for unit, angles in units.items():
        if (
            max(_alignment(poses, -angles), _alignment(poses, pi / 2 - angles))
            > _ALIGNED
            > _MISALIGNED
            > max(
                _alignment(poses, angles + pi / 2),
                _alignment(poses, angles + pi / 4),
                _alignment(poses, angles - pi / 4),
            )
        ):
            raise table.row(0).error(
                f"the path fits headings in {unit} that turn clockwise, as on a compass or in a NED frame; "
                "give headings counterclockwise from the x axis"
            )
    return poses


def _alignment(poses: Array, heading: Array) -> float:
    """Return how well the headings match the direction of travel, from 0 to 1, or 1 if the robot hardly moves.

    The result is the mean fraction of a step's length that lies along the heading, forward or backward.
    """
    steps = np.diff(poses[:, :2], axis=0)
    lengths = np.hypot(*steps.T)
    along = np.abs(steps[:, 0] * np.cos(heading[:-1]) + steps[:, 1] * np.sin(heading[:-1]))
    moving = np.isfinite(along) & (lengths > 1e-3)
    return float(np.mean(along[moving] / lengths[moving])) if moving.sum() >= _LEAST_STEPS else 1.0

"""Reads fixes from the ROS messages of a bag or a live robot."""

from collections import Counter
from math import atan2
from typing import Any

import numpy as np

from dgorl.errors import MeasurementError
from dgorl.io.text import brief, quoted
from dgorl.logs.bags.antennas import antenna_in, frame_of
from dgorl.logs.bags.mapping import BagMap
from dgorl.logs.bags.message_types import FIXES, NAV_SAT_FIX, TF
from dgorl.logs.bags.relative import ROS
from dgorl.logs.bags.tf_fixes import TfFixReader
from dgorl.logs.bags.transforms import TransformTree, rotations_of
from dgorl.measurements import Fix
from dgorl.se2 import Array
from dgorl.sensing.fixes import (
    NO_SOLUTION,
    NO_UNCERTAINTY,
    are_valid_spreads,
    gnss_covariance,
    has_heading,
    invalid_fix,
    is_drifting_frame,
    round_variances,
)


class _UncertaintyError(MeasurementError):
    """A message states no usable uncertainty."""


class FixReader:
    """Converts the messages of the topic that a topic map names as a robot's ``fix``.

    With ``is_gnss``, its fixes still need :func:`~dgorl.sensing.fixes.project_gnss`. ``skipped`` counts the unusable
    messages by reason. Raises LogError for another message type.
    """

    def __init__(self, bag_map: BagMap, robot: str, kind: str, tree: TransformTree, skipped: Counter[str]) -> None:
        source = bag_map.robots[robot].fix
        assert source is not None
        if kind not in FIXES:
            what = f"{source.topic} is a {kind}; name a topic with one of the types {', '.join(FIXES)}, or TF"
            raise bag_map.error(f"robots.{robot}.fix", what)
        self.source = source
        self.is_gnss = kind == NAV_SAT_FIX
        self._robot = robot
        self._tree = tree
        self._skipped = skipped

    @property
    def missing_mounting(self) -> str | None:
        """Explain to the user that the static transforms lack ``child_frame``, if they do."""
        child = self.source.child_frame
        if child is None or self._tree.pose_in_base(child) is not None:
            return None
        remedy = "check `child_frame`, and that /tf_static has that sensor"
        return f"no static transform connects {quoted(child)} with the robot's base; {remedy}"

    def read(self, message: Any, stamp: float) -> Fix | None:
        """Return the fix in a message that was measured at ``stamp`` seconds, or None."""
        frame = frame_of(message).lstrip("/")
        is_declared = frame == (self.source.frame or "").lstrip("/")
        if not self.is_gnss and not is_declared and is_drifting_frame(frame, self._tree.odometry_parent):
            remedy = (
                f"name a topic in the world frame, or set `frame: {brief(frame)}` for this fix if all robots share it"
            )
            self._skipped[f"fix in the odometry frame {quoted(frame)} on {self.source.topic}; {remedy}"] += 1
            return None
        if problem := self.missing_mounting:
            self._skipped[f"fix on {self.source.topic}, because {problem}"] += 1
            return None
        try:
            return self._read_gnss(message, stamp) if self.is_gnss else self._read_pose(message, stamp)
        except MeasurementError as error:
            remedy = "; `sigma` in the topic map replaces it" if isinstance(error, _UncertaintyError) else ""
            self._skipped[f"{error} on {self.source.topic}{remedy}"] += 1
            return None

    def _read_gnss(self, message: Any, stamp: float) -> Fix:
        if message.status.status < 0:
            raise MeasurementError(NO_SOLUTION)
        covariance = None
        if self.source.sigma is None:
            entries = (float(message.position_covariance[k]) for k in (0, 1, 4))
            covariance = gnss_covariance(*entries, is_known=bool(message.position_covariance_type))
        position = float(message.latitude), float(message.longitude)
        self._check(position, covariance[::2] if covariance else ())
        antenna = antenna_in(self._tree, self.source.child_frame or frame_of(message)) or (0.0, 0.0, 0.0)
        return Fix(self._robot, stamp, *position, sigma=self.source.sigma, covariance=covariance, antenna=antenna[:2])

    def _read_pose(self, message: Any, stamp: float) -> Fix:
        source = self.source
        pose = getattr(message.pose, "pose", message.pose)
        position = float(pose.position.x), float(pose.position.y)
        child = (source.child_frame or str(getattr(message, "child_frame_id", ""))).lstrip("/")
        mounting = self._tree.mounting_of(child) if child else None
        T_base_child = np.eye(4) if mounting is None else mounting
        antenna = float(T_base_child[0, 3]), float(T_base_child[1, 3])
        theta = None if source.heading is False else heading_of(pose.orientation, T_base_child)
        xx, xy, xt, yy, yt, tt = (float(getattr(message.pose, "covariance", np.zeros(36))[k]) for k in ROS)
        if source.heading_sigma is not None:
            xt = yt = 0.0
            tt = source.heading_sigma**2
        q = pose.orientation
        if not has_heading(xx, tt, is_identity=q.x == q.y == q.z == 0 and not source.heading):
            theta = None
        if source.sigma is not None or pose is message.pose:
            self._check(position, ())
            return Fix(self._robot, stamp, *position, theta, source.sigma, source.heading_sigma, antenna=antenna)
        self._check(position, (xx, yy))
        covariance = (xx, xy, yy) if theta is None else (xx, xy, xt, yy, yt, tt)
        return Fix(self._robot, stamp, *position, theta, covariance=covariance, antenna=antenna)

    def _check(self, position: tuple[float, float], variances: tuple[float, ...]) -> None:
        if reason := invalid_fix(position, (), is_gnss=self.is_gnss):
            raise MeasurementError(reason)
        if not are_valid_spreads(round_variances(variances)):
            raise _UncertaintyError(NO_UNCERTAINTY)


def open_fix_reader(
    bag_map: BagMap, robot: str, kind: str, tree: TransformTree, skipped: Counter[str]
) -> FixReader | TfFixReader:
    """Return the reader for a robot's ``fix``, whose topic has the message type ``kind``. Raises LogError."""
    return TfFixReader(bag_map, robot, tree, skipped) if kind in TF else FixReader(bag_map, robot, kind, tree, skipped)


def heading_of(q: Any, T_base_child: Array) -> float | None:
    """Return the yaw of the base in radians, or None if the child frame's quaternion is null or NaN."""
    if not 1e-6 < abs(q.x) + abs(q.y) + abs(q.z) + abs(q.w) < 1e6:
        return None
    rotation = rotations_of(np.array([[q.x, q.y, q.z, q.w]]))[0] @ T_base_child[:3, :3].T
    return atan2(rotation[1, 0], rotation[0, 0])

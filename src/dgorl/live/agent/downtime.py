"""Recovers the motion that a robot made while its agent, or the program that feeds it, was down.

The robot's driver keeps integrating its pose meanwhile. The difference of the poses before and after the downtime
becomes one long step of odometry, whose unknown path the estimator allows for.

A robot is relocalized if it may have driven unseen: in a gap that is too long, to a pose that is out of reach, or back
to the odometry's origin, which looks like a reset. After a long gap without motion, it counts as switched off. Wheels
do not show that it was carried meanwhile, so the journal keeps a report of that over a restart.
"""

from collections import deque
from math import hypot, inf, remainder, tau

import numpy as np

from dgorl import se2
from dgorl._core import OUTAGE_S
from dgorl.configuration import Configuration, Motion
from dgorl.estimator.sensors.odometry import motion_settings
from dgorl.measurements import (
    LONGEST,
    SMALLEST_SIGMA,
    Covariance,
    Displacement,
    FramePose,
    Movement,
    Odometry,
)
from dgorl.protocol.bundles.bundle import Moved
from dgorl.protocol.journal.file import OdometryMark
from dgorl.se2 import Array
from dgorl.sensing.rest import motion_of, travel_of

KEPT = 1024
"""This many poses and odometry rows are kept, to find the pose at the end of a bundle."""
POSE_WAIT_S = 3.0
"""The first odometry after a downtime waits this long for a pose. The ROS 2 node may first wait 2 s for TF."""
SAME_TIME_S = 0.005
"""Timestamps that differ by less describe the same pose."""
SAME_POSE = 0.1
"""Poses that differ by less, in meters and radians, are not told apart. A filter's pose drifts even at rest."""
RESET_M = 0.001
"""A reset leaves the odometry this near to its origin. A robot that drives back to where it booted misses by more."""
JITTER_M = 0.005
"""A smaller motion is the noise of a standstill."""
DETOUR_FACTOR = 2.0
"""The robot is taken to have driven and turned this many times as much as its poses show."""
CURVATURE_PER_M = 1.0
"""It is also taken to have steered by this many radians for each meter."""
FROZEN_TRAVEL_M = 0.03
"""Poses are not trusted if they stay the same while the odometry travels this far."""


class Downtime:
    """Follows a robot's odometry and its poses in the odometry frame, both before the setting ``corrections``.

    ``before`` is the pose at which the odometry of the previous run ended.
    """

    def __init__(self, robot: str, configuration: Configuration, before: OdometryMark | None) -> None:
        self._robot = robot
        self._motion = motion_settings(configuration, robot)
        self._longest_s = min(LONGEST, configuration.history / 2)
        self._before = before
        self._poses: deque[FramePose] = deque(maxlen=KEPT)
        self._rows: deque[Movement] = deque(maxlen=KEPT)
        self._waiting: list[Movement] = []
        self._kidnapped_at = -inf

    def add_odometry(self, row: Movement) -> list[Movement | Moved]:
        """Return what the agent is to accept now. After a downtime, that begins with the motion in it."""
        self._rows.append(row)
        self._waiting.append(row)
        return self._release()

    def add_pose(self, pose: FramePose) -> list[Movement | Moved]:
        """Take the driver's pose, and return what has waited for it."""
        self._poses.append(pose)
        return self._release()

    def note_restart(self) -> None:
        """Note that the program that sends the odometry has started again."""
        if self._rows and self._before is None:
            self._before = self.mark_at(self._rows[-1].end)

    def note_kidnapping(self, stamp: float) -> None:
        """Forget the poses up to ``stamp`` seconds, because the odometry has missed a motion."""
        self._kidnapped_at = max(self._kidnapped_at, stamp)
        self.cancel()

    def cancel(self) -> None:
        """Add nothing for the present downtime."""
        self._before = None

    def mark_at(self, stamp: float) -> OdometryMark | None:
        """Return the pose at ``stamp`` seconds, or None unless unbroken odometry leads there from a recent pose."""
        earlier = (pose for pose in reversed(self._poses) if pose.stamp <= stamp + SAME_TIME_S)
        pose = next(earlier, None)
        if pose is None or pose.stamp <= max(self._kidnapped_at, stamp - POSE_WAIT_S):
            return None
        step = self._integrate(pose.stamp, stamp)
        if step is None or self._is_frozen(next(earlier, pose), pose):
            return None
        return OdometryMark(stamp, *se2.compose(_values(pose), step).tolist())

    def _is_frozen(self, previous: FramePose, pose: FramePose) -> bool:
        """Return whether the pose has stayed the same while the odometry has moved."""
        if _values(previous) != _values(pose):
            return False
        step = self._integrate(previous.stamp, pose.stamp)
        return step is not None and travel_of(step) > FROZEN_TRAVEL_M

    def _release(self) -> list[Movement | Moved]:
        released: list[Movement | Moved] = []
        if self._before is not None and self._waiting:
            start = self._waiting[0].start
            if (T_odom_after := self._trace_back(start)) is not None:
                released += self._explain(self._before, start, T_odom_after)
            elif self._waiting[-1].end - start < POSE_WAIT_S and len(self._waiting) < KEPT:
                return []
            self._before = None
        released += self._waiting
        self._waiting.clear()
        return released

    def _trace_back(self, stamp: float) -> Array | None:
        """Return the pose (3,) at ``stamp`` seconds from the next stated one, or None if that is not possible yet."""
        pose = next((pose for pose in self._poses if pose.stamp >= stamp - SAME_TIME_S), None)
        if pose is None or (step := self._integrate(stamp, pose.stamp)) is None:
            return None
        return se2.compose(_values(pose), se2.inverse(step))

    def _integrate(self, start: float, end: float) -> Array | None:
        """Return the motion (3,) between two times in seconds, or None if the odometry has a gap or an overlap."""
        step = np.zeros(3)
        covered_s = 0.0
        for row in reversed(self._rows):
            if row.end <= start:
                break
            if (seconds := min(row.end, end) - max(row.start, start)) > 0:
                share = seconds / (row.end - row.start)
                step = se2.compose([share * value for value in motion_of(row)], step)
                covered_s += seconds
        return step if abs(end - start - covered_s) <= SAME_TIME_S else None

    def _explain(self, before: OdometryMark, end: float, T_odom_after: Array) -> list[Movement | Moved]:
        """Return the motion in a downtime, ``Moved`` if it is unknown, or nothing if the poses show no motion."""
        seconds = end - before.stamp
        if seconds <= SAME_TIME_S or _is_at_origin(before, T_odom_after, RESET_M):
            return []
        dx, dy, dtheta = se2.between(_values(before), T_odom_after).tolist()
        distance = hypot(dx, dy)
        has_moved = max(distance, abs(dtheta)) > SAME_POSE
        if seconds > self._longest_s:
            return [Moved(end)] if has_moved else []
        # Nothing tells a return to the dock from a reset after which a filter has drifted.
        if has_moved and _is_at_origin(before, T_odom_after, SAME_POSE):
            return [Moved(end)]
        # A robot that is nearer to the origin than to its last pose has more likely driven there after a reset.
        if distance > SAME_POSE + min(self._motion.maximum_speed * seconds, hypot(*T_odom_after[:2])):
            return [Moved(end)]
        if travel_of((dx, dy, dtheta)) < JITTER_M:
            return [Odometry(self._robot, before.stamp, end, 0.0, 0.0)]
        covariance = _find_covariance(distance, abs(dtheta), seconds, self._motion) if seconds > OUTAGE_S else None
        return [Displacement(self._robot, before.stamp, end, dx, dy, dtheta, covariance)]


def _find_covariance(distance: float, turn: float, seconds: float, motion: Motion) -> Covariance:
    """Return the noise of the wheels on a plausible path that ends ``distance`` meters and ``turn`` radians away.

    The estimator would assume that the robot drove all the time, but a robot without its localizer soon stops.
    """
    path = DETOUR_FACTOR * distance
    turning = min(DETOUR_FACTOR * turn + CURVATURE_PER_M * path, motion.maximum_turn_rate * seconds)
    heading = motion.heading_per_second**2 * seconds + motion.heading_per_radian**2 * turning
    heading += motion.heading_per_metre**2 * path + SMALLEST_SIGMA**2
    position = motion.position_per_second**2 * seconds + motion.forward_per_metre**2 * path
    position += heading * distance**2 / 3 + SMALLEST_SIGMA**2
    return position, 0.0, 0.0, position, 0.0, heading


def _is_at_origin(before: OdometryMark, T_odom_after: Array, tolerance_m: float) -> bool:
    """Return whether the odometry begins as after a reset. A heading that comes from an IMU can survive one."""
    x, y, theta = T_odom_after.tolist()
    has_reset_heading = abs(theta) < SAME_POSE or abs(remainder(theta - before.theta, tau)) < SAME_POSE
    return hypot(x, y) < tolerance_m and has_reset_heading


def _values(pose: FramePose | OdometryMark) -> tuple[float, float, float]:
    return pose.x, pose.y, pose.theta

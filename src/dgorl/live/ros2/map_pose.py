"""A robot's best known pose in the world frame, which odometry continues while there is no estimate of it."""

from dataclasses import dataclass, replace
from math import pi

import numpy as np

from dgorl import se2
from dgorl._core import rotate_covariance
from dgorl.configuration import Motion
from dgorl.estimate import WorldVerdict
from dgorl.estimator.optimization.graph.propagation import move_covariance
from dgorl.estimator.output.chain import UncertainPose
from dgorl.live.ros2.messages import UNKNOWN_VARIANCE, noise_rates
from dgorl.live.ros2.odometry_frames import Travel
from dgorl.live.ros2.team_transform import OdomOrigin, find_origin
from dgorl.se2 import Array

STATIONARY = 1e-9
"""A smaller step of the odometry, in meters and radians, adds no noise."""
_UNKNOWN = np.diag([UNKNOWN_VARIANCE, UNKNOWN_VARIANCE, pi**2 / 3])


def find_world_pose(verdict: WorldVerdict | None) -> UncertainPose | None:
    """Return the robot's pose in the world frame, whatever its status, if it has one."""
    if verdict is None or verdict.pose is None:
        return None
    return UncertainPose(verdict.pose.pose, verdict.pose.tangent_covariance)


@dataclass(frozen=True)
class MapPose:
    """The origin of ``odom`` in the world, and the covariance (3, 3) of the right perturbation of the robot."""

    origin: OdomOrigin
    tangent: Array

    def follow(self, travel: Travel, motion: Motion) -> MapPose:
        """Return the pose at the end of the odometry that has arrived since this one."""
        T_world_odom, stamp, T_world_ego = self.origin
        duration = travel.end - stamp
        if travel.T_odom_start is None:  # The odometry has lost its earlier poses.
            origin = OdomOrigin(T_world_odom, travel.end, se2.compose(T_world_odom, travel.T_odom_end))
            return MapPose(origin, self.tangent + _unseen_motion(abs(duration), motion))
        if duration <= 0:
            return replace(self, origin=find_origin(T_world_ego, travel.T_odom_start, stamp))
        step = se2.between(travel.T_odom_start, travel.T_odom_end)
        tangent = move_covariance(self.tangent, step)
        if np.abs(step).max() > STATIONARY:
            twist = (se2.log(step) / duration).tolist()
            tangent = tangent + np.diag(noise_rates(twist, motion, has_gyro=False)) * duration
        return MapPose(find_origin(se2.compose(T_world_ego, step), travel.T_odom_end, travel.end), tangent)

    def as_unknown(self) -> MapPose:
        """Return the same pose with the covariance of a robot that may be anywhere."""
        return replace(self, tangent=_UNKNOWN)

    def covariance_after(self, seconds: float, motion: Motion) -> Array:
        """Return the covariance (3, 3) in the axes of the world, after this long without odometry."""
        tangent = self.tangent + _unseen_motion(seconds, motion)
        return np.asarray(rotate_covariance(self.origin.T_team_ego[2], tangent))


def _unseen_motion(seconds: float, motion: Motion) -> Array:
    speed = motion.predicted_speed_sigma
    return np.diag(np.square([speed * seconds, speed * seconds, motion.predicted_turn_rate_sigma * seconds]))

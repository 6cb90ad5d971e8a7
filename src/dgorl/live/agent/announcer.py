"""Adds to a robot's bundles the pose from which its peers find theirs in the team frame."""

from collections import deque
from contextlib import suppress
from dataclasses import replace
from math import cos, inf, remainder, sin, tau

import numpy as np

from dgorl import se2
from dgorl.errors import MeasurementError
from dgorl.estimator.output.team_frame import has_surveyed_world
from dgorl.estimator.sensors.odometry import motion_settings
from dgorl.live.agent.predictions import LatestEstimate
from dgorl.live.team_file import TeamFile
from dgorl.measurements import WORLD, FramePose, Movement, Odometry
from dgorl.protocol.bundles.bundle import Bundle, segment_epoch
from dgorl.protocol.bundles.wire import LIMITS, fits

WORLD_POSE_INTERVAL_S = 2.0
"""A world pose is announced this often. Few peers need it, and it is as large as a third of a typical bundle."""
STATED_POSES = 1024
"""This many of the driver's poses wait for the odometry that leads up to them."""


def reference_of(team: TeamFile) -> str | None:
    """Return the robot whose odometry frame is the team frame, or None if that is the world frame."""
    if team.starts or has_surveyed_world(team.configuration):
        return None
    return team.configuration.reference or min(team.robots)


class Announcer:
    """Announces the reference robot's pose in its odometry frame, or any robot's pose in the world frame.

    The odometry pose is the one that the robot's driver states. Without that, the odometry is integrated. ``last`` is
    the pose that was announced last, from which the integration continues after a restart.
    """

    def __init__(self, last: FramePose | None = None) -> None:
        self._last = last
        self._stated: deque[FramePose] = deque(maxlen=STATED_POSES)

    def state(self, pose: FramePose) -> None:
        """Take the driver's pose of the robot in its odometry frame."""
        self._stated.append(pose)

    def announce(self, bundle: Bundle, team: TeamFile, latest: LatestEstimate | None) -> Bundle:
        """Return the bundle with a pose, if one is due. ``latest`` is the robot's newest estimate."""
        if not bundle.odometry:
            return bundle
        reference, pose = reference_of(team), None
        with suppress(MeasurementError):  # The sum of extreme values can be invalid although each value is valid.
            if reference is None or (latest is not None and WORLD in latest.estimate):  # Fixes give a world too.
                pose = self._world_pose(latest)
            elif reference == bundle.robot:
                pose = self._odometry_pose(bundle, team)
        if pose is None:
            return bundle
        self._last = replace(pose, epoch=segment_epoch(bundle.epoch, bundle.track))
        announced = replace(bundle, frame_pose=self._last)
        return announced if fits(announced, LIMITS.bundle) else bundle

    def _world_pose(self, latest: LatestEstimate | None) -> FramePose | None:
        """Return the robot's own estimate of its world pose. One that it has from a peer is never passed on."""
        if latest is None or WORLD not in latest.estimate or (known := latest.estimate.team_pose) is None:
            return None
        if self._last is not None and abs(latest.stamp - self._last.stamp) < WORLD_POSE_INTERVAL_S:
            return None
        x, y, theta = known.pose.tolist()
        covariance = tuple(known.tangent_covariance[np.triu_indices(3)].tolist())
        return FramePose(latest.estimate.robot, latest.stamp, x, y, theta, covariance)

    def _odometry_pose(self, bundle: Bundle, team: TeamFile) -> FramePose | None:
        if self._stated:
            end = max(row.end for row in bundle.odometry)
            return next((pose for pose in reversed(self._stated) if pose.stamp <= end), None)
        last, motion = self._last, motion_settings(team.configuration, bundle.robot)
        end, pose = (-inf, np.zeros(3)) if last is None else (last.stamp, np.array([last.x, last.y, last.theta]))
        for row in sorted(bundle.odometry, key=lambda row: row.start):
            if row.end <= end:
                continue
            forward, lateral, turn = _logarithm(row)
            turn_scale = 1.0 if row.gyro_aided else motion.angular_scale
            twist = motion.linear_scale * forward, motion.linear_scale * lateral, turn_scale * turn
            # Of overlapping rows, the one that starts first is used.
            share = min((row.end - end) / (row.end - row.start), 1.0)
            pose = se2.compose(pose, se2.arc(twist, share))
            end = row.end
        x, y, theta = pose.tolist()
        return FramePose(bundle.robot, end, x, y, theta)


def _logarithm(row: Movement) -> tuple[float, float, float]:
    """Return the twist that makes a row's motion in one unit of time. For one row, ``se2.log`` is 20 times slower."""
    if isinstance(row, Odometry):
        duration = row.end - row.start
        return duration * row.v, 0.0, duration * row.omega
    half = remainder(row.dtheta, tau) / 2
    stretch = half / sin(half) if half else 1.0
    c = stretch * cos(half)
    s = stretch * sin(half)
    return c * row.dx + s * row.dy, c * row.dy - s * row.dx, 2 * half

"""Chooses between a new estimate of a robot's world pose and dead reckoning from the last good one."""

from dataclasses import replace
from math import inf

import numpy as np

from dgorl import se2
from dgorl._core import rotate_covariance
from dgorl.configuration import Motion
from dgorl.estimate import TeamPose
from dgorl.live.ros2.inputs import Inputs
from dgorl.live.ros2.map_pose import MapPose
from dgorl.se2 import Array

VARIANCE_MARGIN = 1.5
"""An estimate is less certain if its variance is this many times larger. Variances fluctuate by less."""
CONTRADICTION = 11.8
"""Two positions contradict each other beyond this squared Mahalanobis distance, which is the 99.7 % quantile."""
LONGEST_HOLD_S = 30.0
"""A valid estimate is followed after this long, because a stationary robot's dead reckoning never gets worse."""
TAKES_EFFECT_S = 3.0
"""The estimates reflect an operator's pose or a kidnapping within this time."""


class PoseKeeper:
    """Owns the pose that the transform to ``odom`` rests on. Calls of its methods must not overlap."""

    def __init__(self, inputs: Inputs, motion: Motion) -> None:
        self._inputs = inputs
        self._motion = motion
        self._kept: MapPose | None = None
        self._refused: MapPose | None = None
        self._accepted_at = -inf
        self._jumps: int | None = None

    @property
    def pose(self) -> MapPose | None:
        """The pose, if any. Its covariance is its mean squared error according to the newest estimate."""
        if self._kept is None or self._refused is None:
            return self._kept
        # The estimate may be uncertain because the wheels have slipped, which dead reckoning cannot know.
        offset = _offset(self._kept, self._refused)
        return replace(self._kept, tangent=_tangent_in(self._kept, self._refused) + np.outer(offset, offset))

    def offer(self, estimate: MapPose, valid: TeamPose | None, moved_at: float) -> bool:
        """Return whether an estimate replaces the pose.

        ``valid`` is its team pose unless that is withheld. ``moved_at`` is the time of the last kidnapping in seconds.
        """
        stamp = estimate.origin.stamp
        self.advance()
        estimate = self._advanced(estimate)
        is_outdated = self._accepted_at < max(moved_at, self._inputs.pose_set_at) + TAKES_EFFECT_S
        if valid is not None:
            is_outdated |= valid.jumps != self._jumps or abs(stamp - self._accepted_at) > LONGEST_HOLD_S
            self._jumps = valid.jumps
        if self._kept is not None and not is_outdated and _is_better(self._kept, estimate):
            self._refused = estimate
            return False
        self._kept = estimate
        self._refused = None
        self._accepted_at = stamp
        return True

    def advance(self) -> None:
        """Continue the pose to the newest odometry."""
        if self._kept is not None:
            self._kept = self._advanced(self._kept)
        if self._refused is not None:
            self._refused = self._advanced(self._refused)

    def _advanced(self, pose: MapPose) -> MapPose:
        travel = self._inputs.own_travel(pose.origin.stamp)
        return pose if travel is None else pose.follow(travel, self._motion)


def _is_better(kept: MapPose, estimate: MapPose) -> bool:
    """Return whether dead reckoning is more certain than an estimate, and has a position that the estimate allows."""
    # The trace is the variance of a point at a distance of 1 m, which is about as far as a controller looks ahead.
    if estimate.tangent.trace() <= VARIANCE_MARGIN * kept.tangent.trace():
        return False
    shift = _offset(kept, estimate)[:2]
    spread = (kept.tangent + _tangent_in(kept, estimate))[:2, :2]
    return bool(shift @ np.linalg.pinv(spread) @ shift <= CONTRADICTION)


def _offset(kept: MapPose, estimate: MapPose) -> Array:
    return se2.between(kept.origin.T_team_ego, estimate.origin.T_team_ego)


def _tangent_in(kept: MapPose, estimate: MapPose) -> Array:
    """Return the covariance (3, 3) of an estimate in the axes of the kept pose."""
    return np.asarray(rotate_covariance(_offset(kept, estimate)[2], estimate.tangent))

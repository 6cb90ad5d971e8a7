"""The Gaussian belief that each robot of a filter baseline keeps about its own pose.

The pose is T_w_r · Exp(ξ), where ξ has the covariance ``dependent + independent``. The dependent part may be correlated
with the errors of other robots in an unknown way. The independent part is not correlated with them.
"""

from dataclasses import dataclass, replace

import numpy as np

from dgorl import _core, se2
from dgorl.estimator.store.segments import Segment
from dgorl.se2 import Array


@dataclass(frozen=True, eq=False)
class Belief:
    """The world pose (3,) of a robot at one keyframe, with the covariances (3, 3) of a right perturbation."""

    segment: Segment
    keyframe: int
    pose: Array
    dependent: Array
    independent: Array

    @property
    def covariance(self) -> Array:
        """The total covariance (3, 3) of the pose: the sum of its dependent and independent parts."""
        return self.dependent + self.independent


def initial_belief(segment: Segment, stamp: float, T_w_r: Array, covariance: Array) -> Belief:
    """Return a robot's belief for a known initial pose at ``stamp``. Its error may be correlated with other robots'."""
    keyframe, T_k_r = segment.core.locate(stamp)
    ad = se2.adjoint(T_k_r)
    pose = se2.compose(T_w_r, se2.inverse(T_k_r))
    return Belief(segment, keyframe, pose, ad @ covariance @ ad.T, np.zeros((3, 3)))


def advance(belief: Belief, keyframe: int) -> Belief:
    """Propagate a belief to a later keyframe with odometry, whose noise is independent of all other robots."""
    if keyframe <= belief.keyframe:
        return belief
    deltas, information = _core.odometry([belief.segment.core], [belief.keyframe], [keyframe])
    pose, dependent, independent = belief.pose, belief.dependent, belief.independent
    for delta, noise in zip(deltas, np.linalg.inv(information), strict=True):
        back = se2.adjoint(se2.inverse(delta))
        pose = se2.compose(pose, delta)
        dependent = back @ dependent @ back.T
        independent = back @ independent @ back.T + (noise + noise.T) / 2
    return replace(belief, keyframe=keyframe, pose=pose, dependent=dependent, independent=independent)


def after_broadcast(belief: Belief) -> Belief:
    """Return a robot's pose estimate after it was sent to the other robots.

    The whole covariance then counts as possibly correlated with their errors.
    """
    return replace(belief, dependent=belief.covariance, independent=np.zeros((3, 3)))


def at(belief: Belief, now: float, motion: Array) -> Belief:
    """Predict a belief to the time ``now``. After the last odometry, the robot keeps its last velocity."""
    belief = advance(belief, belief.segment.core.newest(now))
    poses, joint = _core.propagate([belief.segment.core], now, motion, belief.pose[None], belief.dependent)
    _, noise = _core.propagate([belief.segment.core], now, motion, belief.pose[None], np.zeros((3, 3)))
    _, own = _core.propagate([belief.segment.core], now, motion, belief.pose[None], belief.independent)
    return replace(belief, pose=poses[0], dependent=joint - noise, independent=own)

"""The tests of whether a robot has moved.

A robot is *parked* if its odometry reports a standstill, which ``sensing.rest`` defines for the whole product. It is
*stationary* if it has not traveled far enough for ranges to show its heading, although it may have turned. That is
the motion constraint of Algorithm 1.
"""

from dataclasses import dataclass
from math import ceil, floor, hypot, inf

import numpy as np
from numpy.typing import ArrayLike, NDArray

from dgorl import _core
from dgorl.estimator.store.segments import Segment, odometry
from dgorl.estimator.times import KEYFRAMES_PER_SECOND, MAX_ODOMETRY_GAP_S
from dgorl.se2 import Array
from dgorl.sensing.rest import is_standstill


@dataclass(frozen=True)
class MotionTuning:
    """When a displacement counts as motion."""

    motion_sigmas: float = 3.0
    """A displacement is real if it exceeds this many standard deviations of the odometry."""
    negligible_motion_m: float = 0.2
    """A smaller displacement does not count, however precise the odometry is. Ranges cannot resolve it."""
    certain_motion_m: float = 0.5
    """A displacement of this size is real, however large the stated odometry noise is."""


MOTION = MotionTuning()


def motion_constraint(velocity: ArrayLike, sigma: ArrayLike, factor: float = MOTION.motion_sigmas) -> NDArray[np.bool_]:
    """Test the constraint J R V ≠ 0 of Algorithm 1: whether a robot's horizontal motion exceeds its noise.

    ``velocity`` (..., 2) or (..., 3) is a velocity or a displacement, and ``sigma`` (...,) is its standard deviation.
    """
    v = np.asarray(velocity, dtype=float)
    return np.asarray(np.hypot(v[..., 0], v[..., 1]) > factor * np.asarray(sigma, dtype=float))


def motion_threshold(variance: Array) -> Array:
    """Return the smallest displacement in meters that counts as motion, given its variance from odometry noise."""
    threshold = MOTION.motion_sigmas * np.sqrt(variance)
    return np.asarray(np.clip(threshold, MOTION.negligible_motion_m, MOTION.certain_motion_m))


def count_stationary_steps(delta: Array, information: Array) -> int:
    """Return how many of K odometry steps a robot takes before its displacement is significant. It may turn meanwhile.

    ``delta`` (K, 3) holds the steps, and ``information`` (K, 3, 3) their information matrices.
    """
    displacement = _core.chain(np.zeros(3), delta)[1:, :2]
    variance = 1.0 / np.minimum(information[:, 0, 0], information[:, 1, 1])
    has_moved = motion_constraint(displacement, motion_threshold(variance.cumsum()), factor=1.0)
    return int(has_moved.argmax()) if has_moved.any() else len(delta)


def is_stationary(segment: Segment, since: float, until: float) -> bool:
    """Return whether a robot's odometry shows no significant displacement between two times. It may have turned."""
    first, last = segment.core.first, segment.core.newest(until)
    if since > -inf:
        first = min(max(first, floor(since * KEYFRAMES_PER_SECOND)), last)
    delta, information = odometry([segment], [first], [last])
    is_near = hypot(*_core.chain(np.zeros(3), delta)[-1, :2].tolist()) <= MOTION.certain_motion_m  # a quick test
    return is_near and count_stationary_steps(delta, information) == last - first


def measure_travel(segment: Segment, since: float, now: float) -> float:
    """Return the length in meters of a robot's path between the keyframes within two times, by its odometry."""
    last = segment.core.newest(now)
    first = min(max(segment.core.first, ceil(since * KEYFRAMES_PER_SECOND)), last)
    delta, _ = odometry([segment], [first], [last])
    return float(np.hypot(delta[:, 0], delta[:, 1]).sum())


def has_stayed_parked(segment: Segment, since: float, now: float) -> bool:
    """Return whether a robot's odometry is current, and has added up to a standstill between two times."""
    core = segment.core
    known = core.covered_until(now)
    if known < now - MAX_ODOMETRY_GAP_S:
        return False
    last = core.newest(now)
    delta, _ = odometry([segment], [min(max(core.first, floor(since * KEYFRAMES_PER_SECOND)), last)], [last])
    # Slow motion must not add up, so all of it counts as that of one keyframe.
    return is_standstill(delta.sum(axis=0) + core.locate(known)[1], 1.0 / KEYFRAMES_PER_SECOND)


def has_stayed_in_place(poses: Array) -> bool:
    """Return whether estimated poses (K, 3) are those of a stationary robot."""
    return bool(np.ptp(poses[:, :2], axis=0).max() < MOTION.negligible_motion_m)

"""Whether a robot is stationary: the motion constraint of Algorithm 1, applied to one robot."""

from __future__ import annotations

from math import floor, hypot, inf

import numpy as np
from numpy.typing import ArrayLike, NDArray

from dgorl import _core
from dgorl.estimator.formation.tuning import OBSERVABILITY
from dgorl.estimator.store.segments import Segment, odometry
from dgorl.estimator.times import KEYFRAMES_PER_SECOND
from dgorl.se2 import Array


def motion_constraint(
    velocity: ArrayLike, sigma: ArrayLike, factor: float = OBSERVABILITY.motion_sigmas
) -> NDArray[np.bool_]:
    """Test the constraint J R V ≠ 0 of Algorithm 1: whether a robot's horizontal motion exceeds its noise.

    ``velocity`` (..., 2) or (..., 3) is a velocity or a displacement, and ``sigma`` (...,) is its standard deviation.
    """
    v = np.asarray(velocity, dtype=float)
    return np.asarray(np.hypot(v[..., 0], v[..., 1]) > factor * np.asarray(sigma, dtype=float))


def motion_threshold(variance: Array) -> Array:
    """Return the smallest displacement in meters that counts as motion, given its variance from odometry noise."""
    threshold = OBSERVABILITY.motion_sigmas * np.sqrt(variance)
    return np.asarray(np.clip(threshold, OBSERVABILITY.negligible_motion_m, OBSERVABILITY.certain_motion_m))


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
    is_near = hypot(*_core.chain(np.zeros(3), delta)[-1, :2].tolist()) <= OBSERVABILITY.certain_motion_m  # a quick test
    return is_near and count_stationary_steps(delta, information) == last - first

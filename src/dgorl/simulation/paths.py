"""A path is a sequence of segments with constant body velocity, so the pose at any time has a closed form."""

from collections.abc import Iterator
from math import ceil

import numpy as np
from numpy.typing import ArrayLike

from dgorl import se2
from dgorl.se2 import Array

Segment = tuple[float, float, float, float]
"""Duration in seconds, forward and lateral speed in m/s, and turn rate in rad/s."""

SPOT_TURN_RATE = 0.8
"""Turn rate of a robot that turns on the spot, in rad/s."""


def follow(start: ArrayLike, segments: Iterator[Segment], times: Array) -> Array:
    """Return the poses (T, 3) at ``times`` on a path that consists of an endless sequence of segments."""
    begins, poses, twists, end = [0.0], [np.asarray(start, dtype=float)], [], times.max()
    while begins[-1] <= end:
        duration, *twist = next(segments)
        twists.append(twist)
        poses.append(se2.compose(poses[-1], se2.exp(np.multiply(twist, duration))))
        begins.append(begins[-1] + duration)
    index = np.searchsorted(begins, times, side="right") - 1
    elapsed = times - np.array(begins)[index]
    return se2.compose(np.array(poses)[index], se2.exp(np.array(twists)[index] * elapsed[:, None]))


def in_whole_steps(period: float, duration: float, x: float, y: float, turn: float) -> Segment:
    """Return the segment that makes a motion (m, m, rad) in ``duration`` seconds, rounded up to whole periods."""
    # A step that mixed a turn on the spot with driving could not be reported as one twist.
    duration = max(ceil(duration / period), 1) * period
    return duration, x / duration, y / duration, turn / duration

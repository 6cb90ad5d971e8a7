"""Finds the jumps and frozen poses in recorded odometry, which must not be read as motion.

:class:`dgorl.screening.PoseScreen` recognizes the signs of lost tracking that can be seen as each pose arrives. A whole
recording also reveals jumps to arbitrary poses, poses that froze before a jump, and interleaved publishers.
"""

from __future__ import annotations

from collections import Counter
from dataclasses import dataclass

import numpy as np
from numpy.typing import NDArray

from dgorl import se2
from dgorl.screening import PoseScreen, PoseVerdict
from dgorl.se2 import Array


@dataclass(frozen=True)
class _Limits:
    smallest_jump: tuple[float, float] = (0.25, 0.5)
    """A jump exceeds the plausible step by at least this much, in meters and radians."""
    least_rate: tuple[float, float] = (0.5, 1.0)
    """The speed in m/s and the turn rate in rad/s that are plausible for any robot, however slowly it usually moves."""
    rate_factor: float = 5.0
    """A step is plausible up to this multiple of the robot's usual fastest rate."""
    moving_speed: float = 0.1
    """Tracking was lost if the pose freezes while moving faster than this, in m/s, and later jumps.

    A robot that really stops slows down first.
    """
    silence_s: float = 0.5
    """A pose near the origin after this many seconds without messages counts as a restart of the odometry."""
    origin_radius: float = 0.1
    """The distance from the origin, in meters and radians, at which a restarted trajectory begins."""
    zigzag_m: float = 0.02
    """Alternation between the poses of two publishers is ignored if they differ by less than this many meters."""
    most_publishers: int = 8
    """The most interleaved publishers that are detected: a pose is compared with up to this many later poses."""


_LIMITS = _Limits()


def mark_gaps(
    stamps: NDArray[np.int64], poses: Array, variances: Array, resets: Array, skipped: Counter[str]
) -> tuple[NDArray[np.int64], Array]:
    """Remove invalid odometry poses, and insert a NaN pose wherever the odometry jumped, froze or was reset.

    Returns the new timestamps and poses. ``stamps`` (N,) are increasing, in nanoseconds. ``poses`` (N, 3) are planar,
    with NaN where the message had no valid pose. ``resets`` (N,) changes where the source reports a discontinuity.
    ``skipped`` counts what is left out.
    """
    screen = PoseScreen(skipped)
    times = (stamps - stamps[0]) * 1e-9
    verdicts = [screen.judge(*row) for row in zip(times.tolist(), poses.tolist(), variances.tolist(), strict=True)]
    is_valid = np.array([verdict is not PoseVerdict.INVALID for verdict in verdicts])
    is_gap = np.array([verdict is PoseVerdict.RESTARTS for verdict in verdicts])[is_valid][1:]
    stamps, times, poses = stamps[is_valid], times[is_valid], poses[is_valid]
    if len(stamps) < 3:
        return stamps, poses
    sizes = _step_sizes(poses)
    is_jump = _jumps(times, poses, sizes) | (np.diff(resets[is_valid]) != 0)
    is_frozen = _frozen_before_jump(times, sizes, is_jump | is_gap)
    for reason, count in (
        ("odometry step that is a jump or a reset", np.sum(is_jump & ~is_gap)),
        ("frozen odometry pose (tracking was lost)", np.sum(is_frozen & ~is_gap)),
    ):
        if count:
            skipped[reason] += int(count)
    after = np.flatnonzero(is_gap | is_jump | is_frozen) + 1
    return np.insert(stamps, after, stamps[after] - 1), np.insert(poses, after, np.nan, axis=0)


def is_interleaved(positions: Array) -> bool:
    """Return whether positions (N, 3) in time order keep jumping between the trajectories of several publishers.

    The offset between two publishers changes slowly, so such jumps share a direction. Those of noise do not.
    """
    steps = np.diff(positions, axis=0)
    lengths = np.linalg.norm(steps, axis=1)
    if len(steps) > 4 * _LIMITS.most_publishers and (usual := np.median(lengths)) > _LIMITS.zigzag_m:
        count = len(positions) - _LIMITS.most_publishers
        later = [positions[k : k + count] - positions[:count] for k in range(2, _LIMITS.most_publishers + 1)]
        # The pose soon returns to where it was.
        if np.median(np.linalg.norm(later, axis=2).min(axis=0)) < 0.15 * usual:
            return True
    is_long = lengths > max(_LIMITS.zigzag_m, 2 * float(np.quantile(lengths, 0.25))) if len(steps) else lengths > 0
    for selected in (is_long, lengths > _LIMITS.zigzag_m):  # The publishers may have different or equal rates.
        directions = steps[selected] / lengths[selected, None]
        reversals = np.sum(directions[1:] * directions[:-1], axis=1) < -0.8
        if reversals.sum() > max(10, 0.02 * len(steps)) and reversals.mean() > 0.7:
            return True
    return False


def _step_sizes(poses: Array) -> Array:
    """Return the distance and the absolute turn of each step (N - 1, 2)."""
    steps = np.diff(poses, axis=0)
    return np.column_stack([np.hypot(steps[:, 0], steps[:, 1]), np.abs(se2.wrap(steps[:, 2]))])


def _jumps(times: Array, poses: Array, sizes: Array) -> NDArray[np.bool_]:
    """Return a mask of the odometry steps that are jumps rather than motion.

    A jump is far larger than the robot's usual speed allows, or leads back to the origin after a pause in the messages.
    """
    durations = np.diff(times)
    period = float(np.median(durations))
    durations = np.maximum(durations, period)[:, None]  # Messages that were held up are recorded in a burst.
    rates = np.maximum(np.quantile(sizes / durations, 0.95, axis=0), _LIMITS.least_rate)
    is_too_large = (sizes > _LIMITS.smallest_jump + _LIMITS.rate_factor * rates * durations).any(axis=1)
    is_at_origin = np.abs(poses).max(axis=1) < _LIMITS.origin_radius
    is_silence = durations[:, 0] > max(_LIMITS.silence_s, 5 * period)
    return np.asarray(is_too_large | (is_silence & is_at_origin[1:] & ~is_at_origin[:-1]))


def _frozen_before_jump(times: Array, sizes: Array, is_jump: NDArray[np.bool_]) -> NDArray[np.bool_]:
    """Return a mask of the odometry steps during which tracking was lost.

    In these steps, the pose of a robot that was moving stays exactly constant, and its next change is a jump.
    """
    is_frozen = np.zeros(len(sizes), dtype=bool)
    changing = np.flatnonzero(sizes.any(axis=1))
    for before, jump in zip(changing[:-1].tolist(), changing[1:].tolist(), strict=True):
        if jump > before + 1 and is_jump[jump]:
            speed = sizes[before, 0] / (times[before + 1] - times[before])
            is_frozen[before + 1 : jump] = speed > _LIMITS.moving_speed
    return is_frozen

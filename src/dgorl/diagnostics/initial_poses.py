"""Checks the known initial poses against the first ranges between the robots."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from itertools import combinations

import numpy as np

from dgorl.configuration import Configuration, Motion, Place
from dgorl.diagnostics.findings import Finding, problem, warning
from dgorl.estimator.times import MAX_ODOMETRY_GAP_S
from dgorl.logs.log import Log
from dgorl.measurements import Height, Movement, Odometry, Range
from dgorl.motion.trajectory import Trajectory, dead_reckon
from dgorl.se2 import Array
from dgorl.sensing.radio import antennas_of

AREA = "log"
_FIRST_S = 5.0
"""Only ranges within this many seconds after both robots' initial poses are compared with those poses."""
_LEAST_RANGES, _MOST_RANGES = 3, 5
"""A pair of robots needs ``_LEAST_RANGES`` early ranges. Only the first ``_MOST_RANGES`` are used."""
_TOLERANCE_M, _TOLERANCE_SHARE = 0.75, 0.1
"""An uncalibrated range may differ from the true distance by this length plus this fraction of the distance."""
_DRIFT_SHARE = 0.5
"""Uncalibrated odometry may be wrong by this fraction of the distance traveled since the initial pose."""
_SOURCE = "`start` in team.yaml (without it, the poses come from the ground truth)"

Pair = tuple[str, str]
Poses = Mapping[str, tuple[float, float, float]]


@dataclass(frozen=True)
class _FirstRanges:
    """The first K ranges between two robots and the errors that they may have, in meters with shape (K,).

    ``antennas`` holds, for each of the two robots, the positions (K, 3) of its antenna at the times of the ranges, in
    the frame of its initial pose.
    """

    measured: Array
    tolerance: Array
    antennas: Mapping[str, Array]

    def expected(self, poses: Poses) -> Array:
        """Return the ranges (K,) in meters that the robots would measure if they had started at the given poses."""
        ends = []
        for robot, antenna in self.antennas.items():
            x, y, theta = poses[robot]
            ends.append(_rotated(antenna, np.array(theta)) + np.array([x, y, 0.0]))
        return np.asarray(np.linalg.norm(ends[0] - ends[1], axis=1))

    def contradict(self, poses: Poses) -> bool:
        """Return whether all ranges are too long, or all are too short, for the given initial poses."""
        error = self.measured - self.expected(poses)
        return bool(np.all(error > self.tolerance) or np.all(error < -self.tolerance))

    def describe(self, poses: Poses) -> str:
        """Return a phrase that compares the median range with the distance that the given initial poses imply."""
        measured, expected = np.median(self.measured), np.median(self.expected(poses))
        return f"{' and '.join(self.antennas)} measure {measured:.1f} m instead of {expected:.1f} m"


def check_initial_poses(log: Log, configuration: Configuration) -> Iterator[Finding]:
    """Report initial poses that contradict the first ranges, and name two robots if swapping their poses explains it.

    The check needs timestamps on one clock, so it skips journals and logs with ``clock: estimated``.
    """
    if log.live is not None or configuration.clock != "shared":
        return
    poses = {robot: start.pose for robot, start in log.starts.items()}
    first = _first_ranges(log, configuration)
    wrong = [pair for pair, ranges in first.items() if ranges.contradict(poses)]
    if not wrong:
        return
    worst = max(wrong, key=lambda pair: abs(np.median(first[pair].measured - first[pair].expected(poses))))
    evidence = first[worst].describe(poses)
    if len(wrong) > 1:
        evidence += f" ({len(wrong)} of {len(first)} links disagree)"
    if swapped := _find_swap(first, wrong, poses):
        what = f"the initial poses of {' and '.join(swapped)} seem to be swapped: at first, {evidence}"
        yield problem(AREA, what, f"check {_SOURCE}, or use `--initial unknown`")
        return
    advice = f"before you use `--initial known`, check {_SOURCE}"
    if all(np.all(first[pair].measured > first[pair].expected(poses)) for pair in wrong):
        advice += "; an obstacle between the robots (NLOS) also makes ranges too long"
    yield warning(AREA, f"the first ranges contradict the initial poses: {evidence}", advice)


def _find_swap(first: Mapping[Pair, _FirstRanges], wrong: Sequence[Pair], poses: Poses) -> Pair | None:
    """Return the two robots whose exchanged poses fit all first ranges, or None unless exactly one such pair exists.

    ``wrong`` lists the links that contradict ``poses``. A single one is no evidence of a swap, as it may be NLOS.
    """
    if len(wrong) < 2:
        return None
    swaps = [
        (a, b)
        for a, b in combinations(sorted({robot for pair in first for robot in pair}), 2)
        if all(a in pair or b in pair for pair in wrong)
        and not any(ranges.contradict({**poses, a: poses[b], b: poses[a]}) for ranges in first.values())
    ]
    return swaps[0] if len(swaps) == 1 else None


def _first_ranges(log: Log, configuration: Configuration) -> dict[Pair, _FirstRanges]:
    """Return the first ranges of each pair of robots that have initial poses and uninterrupted odometry since then."""
    trajectories = _first_trajectories(log, configuration.motion)
    by_pair = defaultdict[Pair, list[Range]](list)
    heights: dict[str, float] = {}
    for m in log.measurements:
        if isinstance(m, Height):
            heights.setdefault(m.robot, m.z)
        elif isinstance(m, Range) and m.robot in trajectories and m.peer in trajectories:
            pair = min(m.robot, m.peer), max(m.robot, m.peer)
            if (
                len(by_pair[pair]) < _MOST_RANGES
                and 0.0 <= m.stamp - max(log.starts[robot].stamp for robot in pair) <= _FIRST_S
                and all(trajectories[robot].covers(m.stamp, m.stamp) for robot in pair)
            ):
                by_pair[pair].append(m)
    first, ranging = {}, configuration.ranging
    for pair, ranges in sorted(by_pair.items()):
        if len(ranges) < _LEAST_RANGES:
            continue
        stamps = np.array([m.stamp for m in ranges])
        measured = ranging.scale * np.array([m.range for m in ranges]) + ranging.offset
        sigma = ranging.sigma or np.array([m.sigma or 0.0 for m in ranges])
        tolerance = np.maximum(_TOLERANCE_M, 2 * sigma) + _TOLERANCE_SHARE * np.abs(measured)
        antennas = {}
        for robot in pair:
            mounted = antennas_of(configuration, robot)
            names = (m.from_antenna if m.robot == robot else m.to_antenna for m in ranges)
            mounts = [mounted.get(name or "", mounted[""]) for name in names]
            positions, traveled = _antenna_path(trajectories[robot], log.starts[robot].stamp, stamps, mounts)
            antennas[robot] = positions + np.array([0.0, 0.0, heights.get(robot, 0.0)])
            tolerance = tolerance + _DRIFT_SHARE * traveled
        first[pair] = _FirstRanges(measured, tolerance, antennas)
    return first


def _first_trajectories(log: Log, motion: Motion) -> dict[str, Trajectory]:
    """Dead reckon the beginning of each robot's path from its initial pose, stopping at an odometry gap or restart."""
    until = max((start.stamp for start in log.starts.values()), default=0.0) + _FIRST_S
    steps = defaultdict[str, list[Movement]](list)
    for m in log.measurements:
        if isinstance(m, Movement) and m.robot in log.starts and log.starts[m.robot].stamp < m.end and m.start < until:
            steps[m.robot].append(m)
    trajectories = {}
    for robot, own in steps.items():
        kept, end = list[Movement](), log.starts[robot].stamp
        for step in sorted(own, key=lambda m: m.start):
            if step.start - end > MAX_ODOMETRY_GAP_S or (kept and step.epoch != kept[0].epoch):
                break
            kept.append(_scaled(step, motion))
            end = step.end
        if kept:
            trajectories[robot] = dead_reckon(kept)
    return trajectories


def _scaled(step: Movement, motion: Motion) -> Movement:
    """Return an odometry step with the configured scales of speed and turn rate applied."""
    linear, angular = motion.linear_scale, motion.angular_scale
    if isinstance(step, Odometry):
        return replace(step, v=linear * step.v, omega=angular * step.omega)
    return replace(step, dx=linear * step.dx, dy=linear * step.dy, dtheta=angular * step.dtheta)


def _antenna_path(trajectory: Trajectory, start: float, stamps: Array, mounts: Sequence[Place]) -> tuple[Array, Array]:
    """Return an antenna's positions (K, 3) at K times, in the robot's frame at ``start``, and the distances traveled.

    ``mounts`` holds the position of the antenna on the robot for each time. Units are seconds and meters.
    """
    origin = np.array([start])
    moved = np.column_stack([trajectory.positions_at(stamps) - trajectory.positions_at(origin), np.zeros(len(stamps))])
    heading = trajectory.turn_between(trajectory.stamps[:1], origin)
    positions = _rotated(moved, -heading) + _rotated(np.array(mounts), trajectory.turn_between(origin, stamps))
    path = np.append(0.0, np.cumsum(np.linalg.norm(np.diff(trajectory.positions, axis=0), axis=1)))
    return positions, np.interp(stamps, trajectory.stamps, path)


def _rotated(points: Array, angle: Array) -> Array:
    """Rotate points (K, 3) about the vertical axis by one angle or by K angles, in radians."""
    (x, y, z), cos, sin = points.T, np.cos(angle), np.sin(angle)
    return np.column_stack([cos * x - sin * y, sin * x + cos * y, z])

"""Finds out whether a gap in a robot's odometry is really a forward jump of its clock.

If the robot kept driving during the gap, the ranges after it fit the odometry as recorded. If the clock was set, they
fit only after the gap is taken out of the timestamps. Each fit has a free relative pose, so the test depends neither on
the robots' positions nor on the motion that was lost in the gap.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass

import numpy as np

from dgorl.configuration import Configuration
from dgorl.measurements import Range
from dgorl.motion.trajectory import Distance, Trajectory, range_misfit

_WINDOW_S = 30.0
"""The ranges within this many seconds before an odometry gap are compared with those within as many after it."""
_LEAST_RANGES, _MOST_RANGES = 12, 80
"""A pair of robots needs ``_LEAST_RANGES`` ranges in a window. At most ``_MOST_RANGES`` of them are used."""
_IMPROVEMENT = 3.0
"""A gap counts as a clock step only if removing it from the timestamps reduces the range residuals by this factor."""
_GOOD_FIT_M, _BAD_FIT_M = 0.5, 0.2
"""The RMS range residual must be below ``_GOOD_FIT_M`` with the gap taken out, and above ``_BAD_FIT_M`` as recorded."""
_MOST_GAPS = 4
"""Only this many of each robot's longest odometry gaps are tested for being a clock step."""


@dataclass(frozen=True)
class ClockStep:
    """A robot's clock jumped forward by ``length`` seconds at ``stamp``.

    ``misfit`` holds the RMS range residual in meters with the recorded timestamps and with the corrected ones.
    """

    robot: str
    stamp: float
    length: float
    misfit: tuple[float, float]


def clock_steps(
    trajectories: Mapping[str, Trajectory], ranges: Sequence[Range], configuration: Configuration
) -> list[ClockStep]:
    """Return the odometry gaps that are really forward jumps of a robot's clock, sorted by robot and time."""
    ranging = configuration.ranging
    distances = [Distance(m.robot, m.peer, m.stamp, ranging.scale * m.range + ranging.offset) for m in ranges]
    found = []
    for robot, trajectory in trajectories.items():
        own = [m for m in distances if robot in (m.robot, m.peer)]
        longest_first = np.argsort(trajectory.gaps[:, 0] - trajectory.gaps[:, 1], kind="stable")
        for start, end in trajectory.gaps[longest_first[:_MOST_GAPS]].tolist():
            if step := _test_gap(robot, trajectories, own, start, end):
                found.append(step)
    return sorted(found, key=lambda step: (step.robot, step.stamp))


def _test_gap(
    robot: str, trajectories: Mapping[str, Trajectory], own: Sequence[Distance], start: float, end: float
) -> ClockStep | None:
    """Return the clock jump that explains the odometry gap from ``start`` to ``end``, or None if there is none."""
    length = end - start
    recorded = [(m.stamp, m.stamp) for m in own]
    odometry_stepped = [(m.stamp + length, m.stamp) for m in own]
    all_stepped = [(m.stamp, m.stamp - length) if m.robot == robot else (m.stamp + length, m.stamp) for m in own]
    before = _misfits(robot, trajectories, own, recorded, (start - _WINDOW_S, start))
    after = _misfits(robot, trajectories, own, recorded, (end, end + _WINDOW_S))
    for stamps in (odometry_stepped, all_stepped):
        corrected = _misfits(robot, trajectories, own, stamps, (end, end + _WINDOW_S))
        peers = sorted(before.keys() & after.keys() & corrected.keys())
        if not peers:
            continue
        usual, bad, good = (float(np.sqrt(np.mean([m[p] ** 2 for p in peers]))) for m in (before, after, corrected))
        if bad > _BAD_FIT_M and good < _GOOD_FIT_M and bad > _IMPROVEMENT * max(good, usual):
            return ClockStep(robot, start, length, (bad, good))
    return None


def _misfits(
    robot: str,
    trajectories: Mapping[str, Trajectory],
    own: Sequence[Distance],
    stamps: Sequence[tuple[float, float]],
    window: tuple[float, float],
) -> dict[str, float]:
    """Return the RMS residual in meters of the ranges to each peer, within a time window on the robot's clock.

    ``stamps`` gives the time of each range on the robot's clock and on the peer's clock.
    """
    by_peer: dict[str, list[tuple[float, float, float]]] = {}
    for m, (robot_time, peer_time) in zip(own, stamps, strict=True):
        if window[0] <= robot_time <= window[1]:
            by_peer.setdefault(m.peer if m.robot == robot else m.robot, []).append((robot_time, peer_time, m.meters))
    misfits = {}
    for peer, rows in by_peer.items():
        if peer not in trajectories or len(rows) < _LEAST_RANGES:
            continue
        robot_times, peer_times, distance = np.array(rows)[:: -(-len(rows) // _MOST_RANGES)].T
        ends = ((trajectories[peer], peer_times), (trajectories[robot], robot_times))
        if all(trajectory.covers(float(t.min()) + 1e-3, float(t.max()) - 1e-3) for trajectory, t in ends):
            a, b = (trajectory.positions_at(t) for trajectory, t in ends)
            misfits[peer] = range_misfit(a, b, distance)
    return misfits

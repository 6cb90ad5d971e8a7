"""Odometry faults: the times in which a robot did not move as its odometry reports.

The tracker finds them. Every factor graph then corrects the odometry by them, so that no other part judges the wheels.
"""

from collections.abc import Iterable, Mapping
from typing import NamedTuple


class OdometryFault(NamedTuple):
    """A stall, or else a slip or a push, from ``start`` to ``end`` seconds. The end is infinite while it lasts.

    It adds ``position_noise`` in m/√s to the odometry, and ``heading_noise`` or, with a gyro, ``gyro_noise`` in rad/√s.
    """

    start: float
    end: float
    is_stall: bool
    position_noise: float
    heading_noise: float
    gyro_noise: float = 0.0


OdometryFaults = Mapping[str, tuple[OdometryFault, ...]]
"""The odometry faults of each robot that has had any, in the order of time."""


def in_stall(reported: Iterable[float], *, has_gyro: bool) -> tuple[float, float, float]:
    """Return what remains of a reported twist or motion (x, y, theta) in a stall: a turn that a gyro has measured."""
    _, _, turn = reported
    return 0.0, 0.0, turn if has_gyro else 0.0


def revise_odometry_faults(
    earlier: OdometryFaults, tracked: OdometryFaults, *, kept: float, settled: float, now: float
) -> OdometryFaults:
    """Return the ``earlier`` faults with the tracker's verdict at ``now`` seconds, which names all tracked robots.

    That verdict replaces the faults that last beyond ``settled`` seconds. Those of a robot that is not tracked end
    now. Those that ended before ``kept`` seconds are dropped.
    """
    found = {}
    for robot in sorted({*earlier, *tracked}):
        own = [each for each in earlier.get(robot, ()) if each.end >= kept]
        if robot in tracked:
            found[robot] = (*(each for each in own if each.end < settled), *tracked[robot])
        else:
            found[robot] = tuple(each._replace(end=min(each.end, now)) for each in own)
    return {robot: own for robot, own in found.items() if own}

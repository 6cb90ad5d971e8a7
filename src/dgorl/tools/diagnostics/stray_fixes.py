"""Notices single fixes that lie far from the fixes before and after them, as a GNSS receiver's glitches do."""

from collections import defaultdict
from collections.abc import Iterator, Sequence
from math import hypot, sqrt

from dgorl.configuration import Configuration
from dgorl.estimator.sensors.odometry import motion_settings
from dgorl.findings import Finding, warning
from dgorl.io.dates import date_suffix
from dgorl.io.text import counted
from dgorl.logs.log import Log
from dgorl.measurements import Fix
from dgorl.sensing.faults import FIX

_LEAST_SIGMAS = 10.0
"""A stray fix exceeds the robot's possible travel by this many standard deviations, which noise never does."""


def check_stray_fixes(log: Log, configuration: Configuration) -> Iterator[Finding]:
    """Warn of each robot's fixes that it cannot have reached from the two nearest ones in time, which agree."""
    by_robot: dict[str, list[Fix]] = defaultdict(list)
    for m in log.measurements:
        if isinstance(m, Fix) and not m.by_operator:
            by_robot[m.robot].append(m)
    for robot, fixes in sorted(by_robot.items()):
        if strays := list(_find_strays(fixes, motion_settings(configuration, robot).maximum_speed)):
            stamp, meters = strays[0]
            what = (
                f"{robot} has {counted(len(strays), 'stray position')} among its fixes; the first, at "
                f"t = {stamp:.1f} s{date_suffix(stamp)}, is {meters:,.0f} m from the neighboring fixes"
            )
            yield warning(FIX, what, "the estimator rejects single outliers, so check the source only if they recur")


def _find_strays(fixes: Sequence[Fix], speed: float) -> Iterator[tuple[float, float]]:
    """Yield the timestamp of each stray fix, and its distance in meters from a neighbor. ``speed`` is in m/s."""
    for k, fix in enumerate(fixes if len(fixes) > 2 else ()):
        first = min(max(k - 1, 0), len(fixes) - 3)
        a, b = (fixes[j] for j in range(first, first + 3) if j != k)
        if not _is_reachable(a, fix, speed) and not _is_reachable(b, fix, speed) and _is_reachable(a, b, speed):
            yield fix.stamp, hypot(fix.x - a.x, fix.y - a.y)


def _is_reachable(a: Fix, b: Fix, speed: float) -> bool:
    variance = sum(max(fix.full_covariance[0], fix.full_covariance[3]) for fix in (a, b))
    return hypot(a.x - b.x, a.y - b.y) <= speed * abs(a.stamp - b.stamp) + _LEAST_SIGMAS * sqrt(variance)

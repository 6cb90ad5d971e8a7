"""The checks that need the judge's poses: the shadow of an antenna, and the initial poses."""

from collections.abc import Iterator, Mapping, Sequence
from math import degrees, remainder, tau

import numpy as np

from dgorl.estimator.times import KEYFRAMES_PER_SECOND
from dgorl.measurements import Range, Start
from dgorl.se2 import Array, wrap
from dgorl.sensing.kinds import BY_NAME
from dgorl.tools.diagnostics.repairs.candidates import Repair, Verdict, When
from dgorl.tools.diagnostics.repairs.excerpts import Window, first_window
from dgorl.tools.diagnostics.repairs.judge import SOUND, Fit, Paths, fit_window
from dgorl.tools.diagnostics.repairs.streams import Change, Streams
from dgorl.tools.diagnostics.repairs.tuning import TUNING

_SHADOW_WIDTH_RAD = 0.55
"""A robot's body covers about this angle on each side of a direction, as its antenna sees it."""


def _poses_at(paths: Paths, name: str, stamps: Array) -> Array:
    """Return the poses (K, 3) of a name at K times, or NaN where it has none."""
    poses, frames = np.full((len(stamps), 3), np.nan), stamps * KEYFRAMES_PER_SECOND
    for path in (path for key, path in paths.items() if key.robot == name):
        rows, known = (path.first <= frames) & (frames <= path.last), range(path.first, path.last + 1)
        columns = *path.poses.T[:2], np.unwrap(path.poses[:, 2])
        poses[rows] = np.transpose([np.interp(frames[rows], known, column) for column in columns])
    return poses


def find_shadow(windows: Sequence[Window], fits: Sequence[Fit]) -> Iterator[Repair]:
    """Yield a repair for the robot and the direction that best explain which ranges are longer than the poses imply."""
    streams, ranges, rows = windows[0].streams, list[Range](), list[Array]()
    for window, fit in zip(windows, fits, strict=True):
        own, ends = window.ranges, np.array([(m.robot, m.peer) for m in window.ranges]).T
        stamps, poses = np.array([m.stamp for m in own]), np.full((2, len(own), 3), np.nan)
        for name in sorted(window.members):
            poses = np.where((ends == name)[..., None], _poses_at(fit.paths, name, stamps), poses)
        line = (poses[1] - poses[0])[:, :2] @ (1.0, 1.0j)
        excess = np.array([BY_NAME["range"].calibrated(m, streams.configuration)[0] for m in own]) - np.abs(line)
        ranges += [m for m, value in zip(own, excess, strict=True) if np.isfinite(value)]
        rows.append(np.vstack([np.angle([line, -line]) - poses[..., 2], excess.clip(-1, 2)])[:, np.isfinite(excess)])
    if len(ranges) < TUNING.least_ranges:
        return
    table, ends = np.hstack(rows), np.array([(m.robot, m.peer) for m in ranges]).T

    def shade(robot: str | None, direction: float) -> Array:
        is_shaded = np.isin(ends, list(streams.wheels) if robot is None else [robot])
        return np.asarray((is_shaded * np.exp(-((wrap(table[:2] - direction) / _SHADOW_WIDTH_RAD) ** 2))).sum(axis=0))

    def regress(robot: str | None, direction: float) -> tuple[float, float, float, str | None]:
        x = shade(robot, direction) - shade(robot, direction).mean()
        slope = float(x @ table[2] / (x @ x + 1.0))
        return slope * abs(float(x @ table[2])), direction, slope, robot

    options = (regress(robot, k * tau / 16) for robot in (None, *streams.wheels) for k in range(16))
    _, direction, excess, robot = max(options, key=lambda option: option[0])

    def change(direction: float, excess: float) -> Change:
        meters = dict(zip(ranges, (excess * shade(robot, direction)).tolist(), strict=True))
        return streams.shortened(lambda m: meters.get(m, 0.0))

    def describe(direction: float, excess: float) -> Verdict | None:
        angle = degrees(remainder(direction, tau))
        side = ("front", "left side", "rear", "right side")[round(angle / 90) % 4]
        what = (
            f"the antenna of {robot or 'every robot'} has a shadow at its {side}: ranges in the direction "
            f"{angle:.0f}° are up to {excess:.1f} m too long"
        )
        return Verdict(what, "mount the antenna above the robot's body") if excess >= TUNING.least_shadow_m else None

    if excess >= TUNING.least_shadow_m / 2:  # The poses have absorbed a part of it.
        robots = (robot,) if robot else ()
        yield Repair("shadow", robots, change, describe, [(direction, excess)], (0.2, 0.3), When.ALWAYS)


def find_wrong_starts(streams: Streams, change: Change, starts: Mapping[str, Start]) -> list[str]:
    """Return the robots from whose initial poses the tracker loses the first minute, which other poses fit.

    These are all robots that were tested, unless one of them explains the misfit.
    """
    first = streams.stamps[:1]
    names = [
        name
        for name, wheels in streams.wheels.items()
        if name in starts and len(first)
        if np.ptp(wheels.total(np.abs(wheels.move) + np.abs(wheels.turn), np.append(first, starts[name].stamp))) < 0.15
    ]
    if not names or len((window := first_window(streams, names)).members) < 2:
        return []

    def loss(window: Window) -> float:
        free = fit_window(window, change, {})
        if free.grade not in SOUND or len(free.paths) != len(window.members):
            return np.nan
        given = {key: path._replace(poses=np.array([starts[key.robot].pose])) for key, path in free.paths.items()}
        gain = free.gain_over(fit_window(window, change, given, searches=False))
        return (gain - 2 * TUNING.least_gain) / free.count  # The best poses also fit the noise.

    if not loss(window) > TUNING.wrong_start_loss_per_range:
        return []
    members, limit = sorted(window.members), TUNING.wrong_start_loss_per_range / 3
    alone = [name for name in members if len(members) > 2 and loss(window.without([name])) < limit]
    return alone if len(alone) == 1 else members

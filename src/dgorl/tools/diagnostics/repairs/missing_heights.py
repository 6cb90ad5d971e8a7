"""Proposes the heights that a log leaves out: those of its beacons, or of robots that fly.

Raising one antenna at a time finds neither, because the other links still misfit. The height of each link is therefore
guessed on its own, by aligning the odometry of its two ends at several vertical distances.
"""

from collections import defaultdict
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import replace
from functools import cache
from itertools import combinations
from statistics import fmean, median

import numpy as np

from dgorl.estimator.sensors.odometry import motion_settings
from dgorl.estimator.store.heights import heights_of
from dgorl.measurements import Movement
from dgorl.se2 import Array
from dgorl.sensing.trajectory import Trajectory, dead_reckon, range_misfit
from dgorl.tools.diagnostics.repairs import clues
from dgorl.tools.diagnostics.repairs.candidates import (
    Repair,
    Verdict,
    When,
    beacons_without_height,
    may_be_raised,
    raised_antenna,
)
from dgorl.tools.diagnostics.repairs.excerpts import Window
from dgorl.tools.diagnostics.repairs.streams import Change, Streams, configured, height_gap, split_into_links
from dgorl.tools.diagnostics.repairs.tuning import TUNING

_COARSE_STEPS, _HALVINGS = 4, 3
"""The heights up to the shortest range are tried in this many steps. The step is then halved this often."""
_LEVEL_SHARE = 1 / 3
"""Two robots count as level below this share of the largest height, which changes their ranges ten times as much."""
_SHORTEST_PERCENTILE = 2.0
"""This percentile of a link's ranges bounds its height. Shorter ones may be outliers."""


def find_missing_heights(windows: Sequence[Window], change: Change) -> Iterator[Repair]:
    """Yield the repairs that raise antennas after a change. The worst window must come first."""
    worst = windows[0]
    streams, by_beacon = worst.streams, dict[str, float]()
    linked = {name for window in windows for name in window.members}
    unknown = {name for name in beacons_without_height(streams) & linked if not clues.keeps_formation(streams, name)}
    for window in windows:
        if beacons := sorted(window.members & (unknown - by_beacon.keys())):
            alignment, robots = _Alignment(window, change), sorted(window.members & streams.wheels.keys())
            rises = {name: alignment.rises([(robot, name) for robot in robots]).values() for name in beacons}
            by_beacon |= {name: median(own) for name, own in rises.items() if own}
    yield from _raise_beacons(streams, by_beacon)
    robots = sorted(name for name in worst.members & streams.wheels.keys() if may_be_raised(streams, name))
    if len(robots) > 1:
        yield from _raise_robots(streams, _Alignment(worst, change).rises(list(combinations(robots, 2))))


def _raise_beacons(streams: Streams, rises: Mapping[str, float]) -> Iterator[Repair]:
    high = sorted(name for name, meters in rises.items() if meters >= TUNING.least_height_m)
    if len(high) == 1 and may_be_raised(streams, high[0]):
        yield raised_antenna(streams, high[0], rises[high[0]])
    elif high:
        what = (
            f"the heights of the beacons are missing: the ranges put {', '.join(high)} about "
            f"{fmean(rises[name] for name in high):.0f} m above the robots on average"
        )
        repair = _approximate(rises, what, "measure each beacon's height, and give its position as [x, y, z]")
        # The judge can move beacons away instead of raising them, so even their true heights gain little.
        is_clue = len(high) > 2 and median(rises.values()) >= 2 * TUNING.least_height_m
        yield replace(repair, when=When.CLUE) if is_clue else repair


def _raise_robots(streams: Streams, rises: Mapping[tuple[str, str], float]) -> Iterator[Repair]:
    """Yield the repair for the vertical distances of pairs. The farthest pair is the bottom and the top."""
    if not rises or (top := max(rises.values())) < TUNING.least_height_m:
        return
    ends = max(rises, key=rises.__getitem__)
    uneven = [pair for pair, meters in rises.items() if meters >= _LEVEL_SHARE * top]
    if alone := [name for name in ends if all(name in pair for pair in uneven)]:
        yield from (raised_antenna(streams, name, top) for name in alone)
        return
    levels = {b if a == ends[0] else a: meters for (a, b), meters in rises.items() if ends[0] in (a, b)}
    what = f"the robots are not on one plane: the heights of {' and '.join(ends)} differ by about {top:.0f} m"
    yield _approximate(
        {ends[0]: 0.0, **levels},
        what,
        "record their heights in heights.csv, or set `antennas` or `priors.height_offset`",
    )


def _approximate(rises: Mapping[str, float], what: str, remedy: str) -> Repair:
    change, verdict = Change(heights=tuple(rises.items())), Verdict(what, remedy, is_approximate=True)
    return Repair("height", tuple(rises), lambda: change, lambda: verdict, when=When.ALWAYS)


class _Alignment:
    """The dead-reckoned paths and the links of a window after a change."""

    def __init__(self, window: Window, change: Change) -> None:
        excerpt, self._configuration = window.cut(change), configured(change, window.streams)
        self._links, self._heights = split_into_links(excerpt.ranges, self._configuration), heights_of(excerpt.others)
        steps = defaultdict[str, list[Movement]](list)
        for m in excerpt.others:
            if isinstance(m, Movement):
                steps[m.robot].append(m)
        self._paths = {robot: self._path(sorted(own, key=lambda m: m.start)) for robot, own in steps.items()}

    def rises(self, pairs: Sequence[tuple[str, str]]) -> dict[tuple[str, str], float]:
        """Return by how many meters the second name of each pair is higher than stated, if its ranges can tell."""
        return {pair: meters for pair in pairs if (meters := self._rise(pair)) is not None}

    def _path(self, steps: Sequence[Movement]) -> Trajectory:
        path, motion = dead_reckon(steps), motion_settings(self._configuration, steps[0].robot)
        path = replace(path, positions=motion.linear_scale * path.positions)
        return path if steps[0].gyro_aided else path.with_headings(motion.angular_scale * path.headings)

    def _positions(self, name: str, stamps: Array) -> Array:
        return self._paths[name].positions_at(stamps) if name in self._paths else np.zeros((len(stamps), 2))

    def _rise(self, pair: tuple[str, str]) -> float | None:
        rows = np.hstack([np.zeros((2, 0)), *((x.stamp, x.meters) for x in self._links if {*x.ends} == {*pair})])
        if rows.shape[1] < TUNING.least_ranges:
            return None
        stamps, meters = rows[:, rows[0].argsort()]
        gap = height_gap(self._configuration, self._heights, pair, stamps)
        if (highest := float(np.percentile(meters - gap, _SHORTEST_PERCENTILE))) < TUNING.least_height_m / 2:
            return 0.0
        a, b = (self._positions(name, stamps) for name in pair)
        count = min(max(round(np.ptp(stamps) / TUNING.rigid_s), 1), len(stamps) // TUNING.least_ranges)
        pieces = np.array_split(np.arange(len(stamps)), count)

        @cache
        def misfit(rise: float) -> float:
            return sum(range_misfit(a[k], b[k], meters[k], gap[k] + rise) ** 2 for k in pieces)

        step = highest / _COARSE_STEPS
        best = min((k * step for k in range(_COARSE_STEPS + 1)), key=misfit)
        for _ in range(_HALVINGS if best else 1):
            step /= 2
            best = min(best, abs(best - step), best + step, key=misfit)
        return best

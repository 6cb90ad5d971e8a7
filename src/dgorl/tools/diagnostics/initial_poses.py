"""Checks the initial positions against the first ranges. Headings show only in motion, so the judge tests those."""

from collections.abc import Collection, Iterator, Mapping, Sequence
from itertools import combinations, takewhile
from math import dist, hypot
from typing import NamedTuple

import numpy as np

from dgorl.configuration import Configuration
from dgorl.estimator.times import MAX_ODOMETRY_GAP_S
from dgorl.findings import Finding, problem, warning
from dgorl.logs.log import Log
from dgorl.measurements import known_at
from dgorl.se2 import Array
from dgorl.sensing.radio import antennas_of
from dgorl.tools.diagnostics.repairs.streams import Streams

AREA = "log"
_FIRST_S = 5.0
"""Only ranges within this many seconds after both robots' initial poses are compared with those poses."""
_RANGES = 3
"""A link needs this many early ranges, and only these are used."""
_TOLERANCE_M, _TOLERANCE_SHARE = 0.75, 0.1
"""An uncalibrated range may differ from the true distance by this length plus this fraction of the distance."""
_SOURCE = "`start` in team.yaml (without it, the poses come from the ground truth)"

Pair = tuple[str, str]
Poses = Mapping[str, tuple[float, float, float]]


class _FirstRanges(NamedTuple):
    """The first ranges of a link, the errors that they may have, and the height between its antennas, in meters."""

    ends: Pair
    measured: Array
    tolerance: Array
    rise: float

    def error(self, poses: Poses) -> Array:
        """Return by how many meters the ranges exceed the distance between the given initial poses."""
        return self.measured - hypot(dist(*(poses[robot][:2] for robot in self.ends)), self.rise)

    def contradict(self, poses: Poses) -> bool:
        """Return whether all ranges are too long, or all are too short, for the given initial poses."""
        return bool(np.all(self.error(poses) > self.tolerance) or np.all(self.error(poses) < -self.tolerance))


def check_initial_poses(log: Log, configuration: Configuration) -> Iterator[Finding]:
    """Report initial poses that contradict the first ranges, and name two robots if swapping their poses explains it.

    The check needs timestamps on one clock, so it skips journals and logs with ``clock: estimated``.
    """
    if log.live is not None or configuration.clock == "estimated":
        return
    poses = {robot: start.pose for robot, start in log.starts.items()}
    first = {tuple(sorted(link.ends)): link for link in _first_ranges(log, configuration)}.values()
    if not (wrong := [link for link in first if link.contradict(poses)]):
        return
    worst = max(wrong, key=lambda link: abs(np.median(link.error(poses))))
    measured, error = np.median(worst.measured), np.median(worst.error(poses))
    evidence = f"{' and '.join(sorted(worst.ends))} measure {measured:.1f} m instead of {measured - error:.1f} m"
    if len(wrong) > 1:
        evidence += f" ({len(wrong)} of {len(first)} links disagree)"
    if swapped := _find_swap(first, wrong, poses):
        what = f"the initial poses of {' and '.join(swapped)} seem to be swapped: at first, {evidence}"
        yield problem(AREA, what, f"check {_SOURCE}, or use `--initial unknown`")
        return
    advice = f"before you use `--initial known`, check {_SOURCE}"
    if all(np.all(link.error(poses) > 0) for link in wrong):
        advice += "; an obstacle between the robots (NLOS) also makes ranges too long"
    yield warning(AREA, f"the first ranges contradict the initial poses: {evidence}", advice)


def _find_swap(first: Collection[_FirstRanges], wrong: Sequence[_FirstRanges], poses: Poses) -> Pair | None:
    """Return the two robots whose exchanged poses fit all first ranges, or None unless exactly one such pair exists.

    ``wrong`` lists the links that contradict ``poses``. A single one is no evidence of a swap, as it may be NLOS.
    """
    swaps = [
        (a, b)
        for a, b in combinations(sorted({robot for link in first for robot in link.ends}), 2)
        if all(a in link.ends or b in link.ends for link in wrong)
        and not any(link.contradict({**poses, a: poses[b], b: poses[a]}) for link in first)
    ]
    return swaps[0] if len(swaps) == 1 and len(wrong) > 1 else None


def _first_ranges(log: Log, configuration: Configuration) -> Iterator[_FirstRanges]:
    """Yield the first ranges of the links whose robots have initial poses and uninterrupted odometry."""
    until = max((start.stamp for start in log.starts.values()), default=0.0) + _FIRST_S
    streams = Streams(list(takewhile(lambda m: known_at(m) <= until, log.measurements)), configuration)
    starts = {
        robot: log.starts[robot].stamp
        for robot, own in streams.wheels.items()
        if robot in log.starts and own.steps[0].epoch == own.steps[-1].epoch
        if np.max(own.start - np.append(log.starts[robot].stamp, own.end[:-1])) <= MAX_ODOMETRY_GAP_S
    }
    heights = {m.robot: m.z for m in reversed(streams.heights)}
    for link in (link for link in streams.links if starts.keys() >= {*link.ends}):
        since = link.stamp - max(starts[robot] for robot in link.ends)
        if len(rows := np.flatnonzero((since >= 0) & (since <= _FIRST_S))[:_RANGES]) < _RANGES:
            continue
        tolerance, z = np.maximum(_TOLERANCE_M, 2 * link.sigma[rows]) + _TOLERANCE_SHARE * link.meters[rows], []
        for robot in link.ends:  # With any heading, an antenna is within its lever arm and the distance driven.
            wheels, antennas = streams.wheels[robot], antennas_of(configuration, robot)
            driven = wheels.total(np.abs(wheels.move) * (wheels.end > starts[robot]), link.stamp[rows])
            tolerance += driven + max(dist(place, (0.0, 0.0, antennas[""][2])) for place in antennas.values())
            z.append(antennas[""][2] + heights.get(robot, 0.0))
        yield _FirstRanges(link.ends, link.meters[rows], tolerance, z[0] - z[1])

"""Lets the ranges decide which of several possible paths a robot drove.

If a gyro and the wheels disagree, the robot's own data cannot show which is right. Only the true path can be aligned
with the peers' paths so that the ranges between them fit.
"""

from bisect import bisect_left, bisect_right, insort
from collections import defaultdict
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import replace
from operator import attrgetter
from typing import Protocol

import numpy as np

from dgorl.configuration import Configuration
from dgorl.measurements import WORLD, Measurement, Movement, Range, YawRate
from dgorl.se2 import Array
from dgorl.sensing.trajectory import Distance, Trajectory, dead_reckon, range_misfit

MOST_PEERS = 3
LEAST_RANGES, MOST_RANGES = 12, 40
"""A peer is a witness if it has the first number of ranges. At most the second number of them are used."""
BEST_FIT_M = 0.03
"""This is added to each RMS residual, because differences between better fits than this mean nothing."""

_END, _STAMP = attrgetter("end"), attrgetter("stamp")


class TeamData(Protocol):
    """A team's raw measurements between two times in seconds, in the order of time."""

    configuration: Configuration

    def ranges(self, start: float, end: float) -> Iterable[Distance]:
        """Return the ranges, with the configured scale and offset applied."""

    def odometry(self, robot: str, start: float, end: float) -> Sequence[Movement]:
        """Return the steps of a robot that end in the interval, without its gyro."""

    def yaw_rates(self, robot: str, start: float, end: float) -> Sequence[tuple[float, float]]:
        """Return the timestamps and values of a robot's gyro samples."""


class CollectedData:
    """The :class:`TeamData` of a recording, or of the bundles that an agent has received."""

    def __init__(self, configuration: Configuration, measurements: Iterable[Measurement] = ()) -> None:
        self.configuration = configuration
        self._ranges: list[Range] = []
        self._odometry: dict[str, list[Movement]] = defaultdict(list)
        self._yaw_rates: dict[str, list[YawRate]] = defaultdict(list)
        for m in measurements:
            if isinstance(m, Range):
                insort(self._ranges, m, key=_STAMP)
            elif isinstance(m, YawRate):
                insort(self._yaw_rates[m.robot], m, key=_STAMP)
            elif isinstance(m, Movement):
                insort(self._odometry[m.robot], m, key=_END)

    def ranges(self, start: float, end: float) -> list[Distance]:
        """Return the ranges, with the configured scale and offset applied."""
        ranging, every = self.configuration.ranging, self._ranges
        chosen = every[bisect_left(every, start, key=_STAMP) : bisect_right(every, end, key=_STAMP)]
        return [Distance(m.robot, m.peer, m.stamp, ranging.scale * m.range + ranging.offset) for m in chosen]

    def odometry(self, robot: str, start: float, end: float) -> Sequence[Movement]:
        """Return the steps of a robot that end in the interval."""
        steps = self._odometry.get(robot, [])
        return steps[bisect_left(steps, start, key=_END) : bisect_right(steps, end, key=_END)]

    def yaw_rates(self, robot: str, start: float, end: float) -> list[tuple[float, float]]:
        """Return the timestamps and values of a robot's gyro samples."""
        every = self._yaw_rates.get(robot, [])
        chosen = every[bisect_left(every, start, key=_STAMP) : bisect_right(every, end, key=_STAMP)]
        return [(m.stamp, m.yaw_rate) for m in chosen]


def log_misfits(team: TeamData, robot: str, paths: Sequence[Trajectory], until: float) -> Array:
    """Return the logarithm of the RMS range residual (peers, paths) of each possible path against each peer.

    The paths share their timestamps. No data after ``until`` seconds is read. Beacons with known positions count as one
    peer, so that they can reveal a mirrored path.
    """
    start, beacons = float(paths[0].stamps[0]), team.configuration.beacons
    by_peer: dict[str, list[tuple[float, float, str]]] = defaultdict(list)
    for a, b, stamp, meters in team.ranges(start, until):
        if robot in (a, b):
            peer = b if a == robot else a
            by_peer[peer if beacons.get(peer) is None else WORLD].append((stamp, meters, peer))
    misfits = []
    for peer in sorted(by_peer, key=lambda name: (-len(by_peer[name]), name))[:MOST_PEERS]:
        theirs = [] if peer == WORLD or peer in beacons else list(_paths_of(team, peer, start, until))
        rows = sorted(row for row in by_peer[peer] if not theirs or theirs[0].covers(row[0], row[0]))
        if len(rows) < LEAST_RANGES or not (theirs or peer == WORLD or peer in beacons):
            continue
        if len(rows) > MOST_RANGES:  # A fixed stride could pick the same beacon every time.
            rows = [rows[int(len(rows) * (k + k * 0.618 % 1) / MOST_RANGES)] for k in range(MOST_RANGES)]
        stamps, distances = np.array([row[:2] for row in rows]).T
        places = [path.positions_at(stamps) for path in theirs]
        places = places or [np.array([beacons[name] or (0.0, 0.0) for _, _, name in rows])]
        own = [team.configuration.motion.linear_scale * path.positions_at(stamps) for path in paths]
        misfits.append([min(range_misfit(a, b, distances) for b in places) for a in own])
    return np.asarray(np.log(np.array(misfits).reshape(-1, len(paths)) + BEST_FIT_M))


def _paths_of(team: TeamData, peer: str, start: float, end: float) -> Iterator[Trajectory]:
    """Yield a peer's path by its wheels and, if it has one, by its gyro, because either may be faulty too."""
    steps, motion = team.odometry(peer, start, end), team.configuration.motion
    if not steps or steps[0].epoch != steps[-1].epoch or len((wheels := dead_reckon(steps)).gaps):
        return
    wheels = replace(wheels, positions=motion.linear_scale * wheels.positions)
    yield wheels if steps[0].gyro_aided else wheels.with_headings(motion.angular_scale * wheels.headings)
    if len(samples := team.yaw_rates(peer, start, end)) > 1:
        stamps, rates = np.array(samples).T
        headings = np.append(0.0, np.cumsum(rates[:-1] * np.diff(stamps)))
        yield wheels.with_headings(np.interp(wheels.stamps, stamps, headings))

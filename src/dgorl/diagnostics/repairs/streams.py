"""A log's odometry, gyro samples and ranges as arrays, and the changes that a repair makes to them."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, fields
from math import tau
from typing import Any, NamedTuple

import numpy as np
from numpy.lib.stride_tricks import sliding_window_view
from numpy.typing import NDArray

from dgorl.configuration import Configuration, Correction, Motion
from dgorl.estimator.sensors.odometry import motion_settings
from dgorl.measurements import Displacement, Height, Measurement, Movement, Range, YawRate
from dgorl.se2 import Array
from dgorl.sensing.kinds import BY_NAME
from dgorl.sensing.radio import antennas_of

Indices = NDArray[np.intp]
Complex = NDArray[np.complex128]
Mask = NDArray[np.bool_]
ByRobot = tuple[tuple[str | None, float], ...]
"""Pairs of a name and a value. The name None stands for the whole team."""

_JUMP_FACTOR = 5.0
"""An odometry step is a jump if it is this many times as fast as both the limit and the robot's usual motion."""
_STATIONARY_SPEED, _LEAST_REST_S = 1e-3, 1.0
"""A gyro's bias is measured where the odometry stays below this speed, in m/s and rad/s, for this long."""
_SMOOTHED_SPAN_S, _SCATTER_SPAN_S = 0.85, 3.5
"""The distance between two robots follows a line over the first of these times, and a parabola over the second."""


@dataclass(frozen=True)
class Change:
    """What a repair does to the measurements, or to the model that explains them. Changes can be added."""

    corrections: tuple[Correction, ...] = ()
    speed_scales: ByRobot = ()
    turn_scales: ByRobot = ()
    """Factors for the turns that the wheels report."""
    in_fixed_frame: tuple[str, ...] = ()
    """The robots whose moves do not turn with them."""
    range_scales: tuple[float, ...] = ()
    """Factors for all ranges. The fit has no use for them, because scaling all speeds fits equally well."""
    range_offsets: ByRobot = ()
    range_sigmas: ByRobot = ()
    """The noise in meters of the ranges that a robot takes part in."""
    twins: tuple[tuple[str, str], ...] = ()
    """The ranges that name the first robot of a pair may belong to the second."""
    shadows: tuple[tuple[str | None, float, float], ...] = ()
    """A robot, a direction in its body frame in radians, and the meters by which ranges that way are too long."""

    def __add__(self, other: Change) -> Change:
        return Change(*(getattr(self, each.name) + getattr(other, each.name) for each in fields(self)))


class Wheels(NamedTuple):
    """One robot's odometry steps in the order of time, with the configured scales applied.

    ``move`` is x + iy in meters. It refers to the heading in the middle of the step if ``is_twist``, and else to that
    at its start. ``is_break`` marks the steps that do not continue the path: jumps, and the first of an epoch.
    ``variance`` is that of the position in m², if the odometry or the settings state one, and otherwise zero.
    """

    start: Array
    end: Array
    move: Complex
    turn: Array
    is_twist: Mask
    is_aided: Mask
    is_break: Mask
    variance: Array

    def select(self, rows: slice) -> Wheels:
        """Return some of the steps."""
        columns: Sequence[Any] = self
        return Wheels(*(column[rows] for column in columns))


class Gyro(NamedTuple):
    """One robot's gyro samples, and the start and the end (K, 2) of each standstill that its odometry reports."""

    stamp: Array
    rate: Array
    rests: Array

    def measure_biases(self, first: float, last: float, delay: float) -> tuple[Array, Array]:
        """Return the time and the median rate of each standstill that matters between two times.

        ``delay`` is the number of seconds by which the gyro's timestamps are later than those of the odometry.
        """
        rows = np.searchsorted(self.stamp, self.rests + delay)
        rows = rows[rows[:, 1] - rows[:, 0] > 1]
        stamps = self.stamp[rows.sum(axis=1) // 2]
        before, after = np.searchsorted(stamps, [first, last])
        near = slice(max(before - 1, 0), after + 1)
        return stamps[near], np.array([np.median(self.rate[a:b]) for a, b in rows[near]])


class Ranges(NamedTuple):
    """Calibrated ranges in the order of time. ``ends`` and ``antennas`` (2, R) hold indices, with the author first."""

    stamp: Array
    meters: Array
    sigma: Array
    ends: Indices
    antennas: Indices


class Streams:
    """The measurements that the fit uses. ``names`` lists the robots with odometry, followed by the beacons."""

    def __init__(self, measurements: Iterable[Measurement], configuration: Configuration) -> None:
        steps: dict[str, list[Movement]] = defaultdict(list)
        rates: dict[str, list[tuple[float, float]]] = defaultdict(list)
        heights: dict[str, list[tuple[float, float]]] = defaultdict(list)
        ranges = []
        for m in measurements:
            if isinstance(m, YawRate):
                rates[m.robot].append((m.stamp, m.yaw_rate))
            elif isinstance(m, Range):
                ranges.append(m)
            elif isinstance(m, Height):
                heights[m.robot].append((m.stamp, m.z))
            elif isinstance(m, Movement) and m.robot not in configuration.beacons:
                steps[m.robot].append(m)
        self.wheels = {robot: _wheels(steps[robot], motion_settings(configuration, robot)) for robot in sorted(steps)}
        self.gyros = {robot: _gyro(rates[robot], own) for robot, own in self.wheels.items() if len(rates[robot]) > 1}
        self.heights = {robot: np.array(sorted(rows)).T.copy() for robot, rows in heights.items()}
        self.names = (*self.wheels, *configuration.beacons)
        mounted = [antennas_of(configuration, name) for name in self.names]
        labels = sorted({"", *(label for own in mounted for label in own)})
        self.antennas = np.array([[own.get(label, own[""]) for label in labels] for own in mounted])
        """The position of each antenna of each name, with shape (names, antennas, 3)."""
        self.ranges = _ranges(ranges, self.names, labels, configuration)
        self.link = np.min(self.ranges.ends, axis=0) * len(self.names) + np.max(self.ranges.ends, axis=0)
        """A number for the pair of robots of each range."""
        (author, peer), (own, other) = self.ranges.ends, self.ranges.antennas
        self.series = ((author * len(self.names) + peer) * len(labels) + own) * len(labels) + other
        """A number for the two antennas and the direction of each range."""
        self.scatter = np.full(len(self.link), np.nan)
        """The white noise of each range in meters, or NaN if its series is too sparse to show it."""
        self.smoothed, self.noise_share = self.ranges.meters.copy(), np.ones(len(self.link))
        """Each range averaged with its neighbors, so that a sample loses little, and the share of its noise left."""
        order = np.argsort(self.series, kind="stable")
        for rows in np.split(order, np.flatnonzero(np.diff(self.series[order])) + 1):
            stamp, meters = self.ranges.stamp[rows], self.ranges.meters[rows]
            self.scatter[rows] = _scatter(stamp, meters)
            self.smoothed[rows], self.noise_share[rows] = _smooth(stamp, meters)

    def involves(self, name: str | None) -> Mask:
        """Return which ranges have a robot at either end. All ranges involve None, which is the whole team."""
        if name is None:
            return np.ones(len(self.link), bool)
        return np.asarray((self.ranges.ends == self.names.index(name)).any(axis=0))


def _wheels(steps: Sequence[Movement], motion: Motion) -> Wheels:
    rows = np.array(
        [
            (m.start, m.end, m.dx, m.dy, m.dtheta, False, m.gyro_aided, m.epoch)
            if isinstance(m, Displacement)
            else (m.start, m.end, m.v * (d := m.end - m.start), 0.0, m.omega * d, True, m.gyro_aided, m.epoch)
            for m in steps
        ]
    )
    stated = [m.covariance[0] if isinstance(m, Displacement) and m.covariance else 0.0 for m in steps]
    rows = np.column_stack([rows, stated])[np.argsort(rows[:, 0], kind="stable")]
    covered = np.append(-np.inf, np.maximum.accumulate(rows[:-1, 1]))
    start, end, x, y, turn, is_twist, is_aided, epoch, variance = rows[rows[:, 1] > covered].T.copy()
    whole, start = end - start, np.maximum(start, np.append(-np.inf, end[:-1]))
    share = (end - start) / whole  # Overlapping steps count once.
    turn *= np.where(is_aided, 1.0, motion.angular_scale)
    if np.percentile(np.abs(turn), 95) < 1.0:  # Differences of headings may wrap around, unless they are in degrees.
        turn = np.where(is_twist, turn, turn - tau * np.round(turn / tau))
    move = motion.linear_scale * (x + 1j * y)
    is_break = np.diff(epoch, prepend=epoch[0]) != 0
    for size, limit in ((np.abs(move), motion.maximum_speed), (np.abs(turn), motion.maximum_turn_rate)):
        is_break |= size > _JUMP_FACTOR * max(limit, float(np.percentile(size / whole, 95))) * np.maximum(whole, 0.1)
    variance *= motion.stated_covariance
    if motion.forward_per_metre > Motion.forward_per_metre:
        variance = np.where(variance > 0, variance, motion.forward_per_metre**2 * np.abs(move))
    return Wheels(start, end, share * move, share * turn, is_twist > 0, is_aided > 0, is_break, variance)


def _gyro(samples: Sequence[tuple[float, float]], wheels: Wheels) -> Gyro:
    stamp, rate = np.array(sorted(samples)).T.copy()
    is_still = np.maximum(np.abs(wheels.move), np.abs(wheels.turn)) < _STATIONARY_SPEED * (wheels.end - wheels.start)
    edges = np.flatnonzero(np.diff(is_still, prepend=False, append=False))
    spans = np.column_stack([wheels.start[edges[::2]], wheels.end[edges[1::2] - 1]])
    return Gyro(stamp, rate, spans[spans[:, 1] - spans[:, 0] >= _LEAST_REST_S])


def _ranges(ranges: Sequence[Range], names: Sequence[str], labels: Sequence[str], settings: Configuration) -> Ranges:
    number: Mapping[str, int] = {name: k for k, name in enumerate(names)}
    antenna: Mapping[str | None, int] = {label: k for k, label in enumerate(labels)}
    calibrated = BY_NAME["range"].calibrated
    rows = np.array(
        [
            (
                *(m.stamp, *calibrated(m, settings), number[m.robot], number[m.peer]),
                *(antenna.get(m.from_antenna, 0), antenna.get(m.to_antenna, 0)),
            )
            for m in ranges
            if m.robot in number and m.peer in number
        ]
    ).reshape(-1, 7)
    columns = rows[np.argsort(rows[:, 0], kind="stable")].T.copy()
    return Ranges(columns[0], columns[1], columns[2], columns[3:5].astype(np.intp), columns[5:].astype(np.intp))


def _scatter(stamp: Array, meters: Array) -> float:
    """Return the robust standard deviation of the third divided differences, in which smooth motion cancels."""
    if len(stamp) < 24:
        return np.nan
    times, values = sliding_window_view(stamp, 4), sliding_window_view(meters, 4)
    is_close = (np.diff(times).min(axis=1) > 1e-6) & (times[:, -1] - times[:, 0] <= _SCATTER_SPAN_S)
    if is_close.sum() < 20:
        return np.nan
    weights = 1 / (times[is_close, :, None] - times[is_close, None] + np.eye(4)).prod(axis=2)
    differences = (weights * values[is_close]).sum(axis=1) / np.linalg.norm(weights, axis=1)
    return float(1.4826 * np.median(np.abs(differences)))


def _smooth(stamp: Array, meters: Array) -> tuple[Array, Array]:
    """Return trimmed means of the ranges that are dense and evenly spaced, and the share of the noise that is left."""
    smoothed, share = meters.copy(), np.ones(len(meters))
    for count, left in ((3, 0.67), (5, 0.48)):
        if len(meters) >= count:
            times, values, half = sliding_window_view(stamp, count), sliding_window_view(meters, count), count // 2
            is_even = (np.abs(times.mean(axis=1) - times[:, half]) < 0.03) & (np.diff(times).min(axis=1) > 0)
            rows = np.flatnonzero(is_even & (times[:, -1] - times[:, 0] <= _SMOOTHED_SPAN_S))
            smoothed[rows + half], share[rows + half] = np.sort(values[rows])[:, 1:-1].mean(axis=1), left
    return smoothed, share

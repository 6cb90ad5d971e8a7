"""A log's odometry, gyro samples and ranges by robot, and the changes that a repair makes to them."""

from collections import defaultdict
from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import asdict, dataclass, fields, replace
from math import tau
from typing import Any, NamedTuple

import numpy as np
from numpy.lib.stride_tricks import sliding_window_view
from numpy.typing import NDArray

from dgorl.configuration import Configuration, Correction, Motion, merge
from dgorl.estimator.sensors.odometry import motion_settings
from dgorl.estimator.store.heights import Heights
from dgorl.io.text import as_dict
from dgorl.measurements import Displacement, Height, Measurement, Movement, Range, YawRate
from dgorl.se2 import Array
from dgorl.sensing.kinds import BY_NAME
from dgorl.sensing.radio import antennas_of

JUMP_FACTOR = 5.0
"""An odometry step is a jump if it is this many times as fast as both the limit and the robot's usual motion."""
_SCATTER_SPAN_S = 3.5
"""The distance between two robots follows a parabola over this many seconds."""
_NEAREST_RANGE_S = 1.0
"""Ranges are interpolated where one lies within this many seconds on each side."""
ByRobot = tuple[tuple[str | None, float], ...]
"""Pairs of a name and a value. The name None stands for the whole team."""


@dataclass(frozen=True)
class Change:
    """What a repair does to the measurements, or to the model that explains them. Changes can be added."""

    corrections: tuple[Correction, ...] = ()
    speed_scales: ByRobot = ()
    turn_scales: ByRobot = ()
    """Factors for the turns that the wheels report."""
    range_scales: tuple[float, ...] = ()
    range_offsets: ByRobot = ()
    range_sigmas: tuple[float, ...] = ()
    range_thinnings: tuple[float, ...] = ()
    heights: tuple[tuple[str, float], ...] = ()
    """The meters by which the antennas of a name are raised."""
    maximum_speeds: tuple[float, ...] = ()
    edits: tuple[Callable[[Measurement], Measurement], ...] = ()
    """Corrections that no setting can make. They only serve to name a mistake."""

    def __add__(self, other: Change) -> Change:
        return Change(*(getattr(self, each.name) + getattr(other, each.name) for each in fields(self)))


def settings_for(change: Change, configuration: Configuration, robots: tuple[str, ...]) -> dict[str, Any]:
    """Return the settings that make a change on top of a configuration. ``robots`` are those with odometry."""
    devices: dict[str, dict[str, float]] = as_dict(configuration.devices)
    motion, ranging, antennas = dict[str, float](), dict[str, float](), as_dict(configuration.antennas)
    for key, scales in (("linear_scale", change.speed_scales), ("angular_scale", change.turn_scales)):
        own = {robot: getattr(motion_settings(configuration, robot), key) for robot in robots if scales}
        for name, factor in scales:
            own |= {robot: _rounded(factor * own[robot]) for robot in robots if name in (None, robot)}
            if name is None and len(set(own.values())) == 1 and not any(key in entry for entry in devices.values()):
                motion[key] = own[robots[0]]
                continue
            for robot in robots if name is None else (name,):
                devices.setdefault(robot, {})[key] = own[robot]
    for speed in change.maximum_speeds:
        motion["maximum_speed"] = float(f"{speed:.2g}")
    for name, meters in change.range_offsets:
        if name is None:
            ranging["offset"] = round(ranging.get("offset", configuration.ranging.offset) + meters, 2)
        else:
            entry = devices.setdefault(name, {})
            entry["range_offset"] = round(entry.get("range_offset", 0.0) + meters, 2)
    for factor in change.range_scales:
        ranging["scale"] = _rounded(factor * ranging.get("scale", configuration.ranging.scale))
    for sigma in change.range_sigmas:
        ranging["sigma"] = float(f"{sigma:.2g}")
    for seconds in change.range_thinnings:
        ranging["thinning"] = seconds
    for name, meters in change.heights:
        raised = {key: [x, y, round(z + meters, 2)] for key, (x, y, z) in antennas_of(configuration, name).items()}
        center = raised.pop("")
        antennas[name] = raised or center
    settings = {
        "motion": motion,
        "ranging": ranging,
        "devices": devices != as_dict(configuration.devices) and devices,
        "antennas": change.heights and antennas,
        "corrections": change.corrections and [*as_dict(configuration.corrections), *map(as_entry, change.corrections)],
    }
    return {key: value for key, value in settings.items() if value}


def _rounded(value: float) -> float:
    return float(f"{value:.4g}")


def as_entry(rule: Correction) -> dict[str, Any]:
    """Return a correction as an entry of the setting ``corrections``."""
    default, digits = asdict(Correction()), {"since": 3, "time_offset": 2, "time_drift": 6, "yaw_rate_offset": 4}
    chosen = {key: value for key, value in asdict(rule).items() if value != default[key]}
    return {key: round(value, digits[key]) if key in digits else as_dict(value) for key, value in chosen.items()}


def configured(change: Change, streams: Streams) -> Configuration:
    """Return the configuration of some streams after a change, without the corrections of single measurements."""
    settings = settings_for(replace(change, corrections=()), streams.configuration, tuple(streams.wheels))
    return merge(streams.configuration, settings, "the repair")


class Wheels(NamedTuple):
    """One robot's odometry steps in the order of time, with the configured scales applied.

    ``move`` is x + iy in meters, and refers to the heading in the middle of the step. Jumps count as zero.
    """

    steps: Sequence[Movement]
    start: Array
    end: Array
    move: NDArray[np.complex128]
    turn: Array
    is_aided: bool
    top_speed: float

    def total(self, values: Array, times: Array) -> Array:
        """Return the running sum of one value for each step, at some times in seconds."""
        return np.asarray(np.interp(times, np.append(self.start[:1], self.end), np.append(0, values.cumsum())))

    def rates(self, values: Array) -> Array:
        """Return one value for each step per second, without the rounding errors of the timestamps."""
        return np.asarray(values / (self.end - self.start)).round(9)


class Gyro(NamedTuple):
    """One robot's gyro samples in the order of time."""

    samples: Sequence[YawRate]
    stamp: Array
    rate: Array


class Link(NamedTuple):
    """The calibrated ranges that one antenna has measured to another, in the order of time."""

    ends: tuple[str, str]
    stamp: Array
    meters: Array
    sigma: Array
    scatter: float


class Streams:
    """The measurements that the judge uses. ``names`` lists the robots with odometry, followed by the beacons.

    ``rejected`` holds the gyro samples that the reader has left out.
    """

    def __init__(
        self, measurements: Sequence[Measurement], configuration: Configuration, rejected: Sequence[YawRate] = ()
    ) -> None:
        self.measurements, self.configuration = measurements, configuration
        self.rejected = frozenset(m.robot for m in rejected)
        steps, rates, ranges = defaultdict[str, list[Movement]](list), defaultdict[str, list[YawRate]](list), []
        self.heights = list[Height]()
        for m in (*measurements, *rejected):
            if isinstance(m, YawRate):
                rates[m.robot].append(m)
            elif isinstance(m, Range):
                ranges.append(m)
            elif isinstance(m, Height):
                self.heights.append(m)
            elif isinstance(m, Movement) and m.robot not in configuration.beacons:
                steps[m.robot].append(m)
        self.wheels = {robot: _wheels(steps[robot], motion_settings(configuration, robot)) for robot in sorted(steps)}
        self.gyros = {robot: _gyro(rates[robot]) for robot in self.wheels if len(rates[robot]) > 1}
        self._left_out = frozenset(rejected)
        self.names = (*self.wheels, *configuration.beacons)
        known = set(self.names)
        self.ranges = sorted((m for m in ranges if m.robot in known and m.peer in known), key=lambda m: m.stamp)
        self.stamps = np.array([m.stamp for m in self.ranges])
        self.links = split_into_links(self.ranges, configuration)
        self.scatter = float(np.median([link.scatter for link in self.links if link.scatter >= 0] or np.nan))

    def usable(self, samples: Sequence[YawRate], rules: Sequence[Correction]) -> list[YawRate]:
        """Return the gyro samples that the reader keeps, or would check again after some corrections."""
        shifted = {rule.robot for rule in rules if rule.sensors in (("gyro",), ("odometry",)) and rule.time_offset}
        return [m for m in samples if m.robot not in self.rejected - shifted or m not in self._left_out]

    def shortened(self, excess: Callable[[Range], float]) -> Change:
        """Return the change that shortens each range by its excess in meters."""

        def edit(m: Measurement) -> Measurement:
            scale = self.configuration.ranging.scale
            return replace(m, range=max(m.range - excess(m) / scale, 0.0)) if isinstance(m, Range) else m

        return Change(edits=(edit,))

    def links_of(self, name: str | None) -> list[Link]:
        """Return the links that have a name at either end. All links involve None, which is the whole team."""
        return [link for link in self.links if name in (None, *link.ends)]


def split_into_links(measurements: Iterable[Measurement], configuration: Configuration) -> list[Link]:
    """Return the links of the ranges among some measurements, which must be in the order of time."""
    rows, calibrated = defaultdict[tuple[str, str, object], list[Any]](list), BY_NAME["range"].calibrated
    for m in measurements:
        if isinstance(m, Range):
            rows[m.robot, m.peer, (m.from_antenna, m.to_antenna)].append((m.stamp, *calibrated(m, configuration)))
    tables = {key: np.array(own).T for key, own in rows.items()}
    return [Link(key[:2], t, x, sigma, _scatter(t, x)) for key, (t, x, sigma) in tables.items()]


def interpolate_ranges(grid: Array, links: Sequence[Link]) -> Array:
    """Interpolate the ranges of a pair's links at the times of a grid. The result is NaN where no range is near."""
    rows = np.hstack([(link.stamp, link.meters) for link in links])
    stamps, meters = rows[:, rows[0].argsort()]
    after = np.searchsorted(stamps, grid).clip(1, len(stamps) - 1) if len(stamps) > 1 else np.zeros(len(grid), int)
    near = (np.abs(stamps[after] - grid) <= _NEAREST_RANGE_S) & (np.abs(grid - stamps[after - 1]) <= _NEAREST_RANGE_S)
    return np.asarray(np.where(near, np.interp(grid, stamps, meters), np.nan))


def height_gap(
    configuration: Configuration, heights: Mapping[str, Heights], ends: tuple[str, str], stamps: Array
) -> Array:
    """Return by how many meters the second antenna is stated or reported to be above the first, at some times."""
    low, high = (
        antennas_of(configuration, name)[""][2]
        + (heights[name].at(stamps, np.inf)[0] if name in heights else np.zeros(len(stamps)))
        for name in ends
    )
    return high - low


def measure_steps(steps: Sequence[Movement], motion: Motion) -> tuple[Array, Array, NDArray[np.complex128], Array]:
    """Return the start, the end, the move and the turn of each step, as in :class:`Wheels` but with their jumps."""
    start, end, x, y, turn, is_twist, is_aided = np.array(
        [
            (m.start, m.end, m.dx, m.dy, m.dtheta, False, m.gyro_aided)
            if isinstance(m, Displacement)
            else (m.start, m.end, m.v * (d := m.end - m.start), 0.0, m.omega * d, True, m.gyro_aided)
            for m in steps
        ]
    ).T.copy()
    turn = np.where(is_twist, turn, turn - tau * np.round(turn / tau))  # Differences of headings may wrap around.
    move = motion.linear_scale * (x + 1j * y) * np.exp(-0.5j * turn * (1 - is_twist))
    return start, end, move, turn * np.where(is_aided, 1.0, motion.angular_scale)


def _wheels(unsorted: Iterable[Movement], motion: Motion) -> Wheels:
    steps = sorted(unsorted, key=lambda m: m.end)
    start, end, move, turn = measure_steps(steps, motion)
    for values, limit in ((move, motion.maximum_speed), (turn, motion.maximum_turn_rate)):
        usual = max(limit, float(np.percentile(np.abs(values) / (end - start), 95)))
        values[np.abs(values) > JUMP_FACTOR * usual * np.maximum(end - start, 0.1)] = 0.0
    top_speed = float(np.percentile(np.abs(move) / (end - start), 90))
    return Wheels(steps, start, end, move, turn, any(m.gyro_aided for m in steps), top_speed)


def _gyro(unsorted: Iterable[YawRate]) -> Gyro:
    samples = sorted(unsorted, key=lambda m: m.stamp)
    return Gyro(samples, np.array([m.stamp for m in samples]), np.array([m.yaw_rate for m in samples]))


def _scatter(stamp: Array, meters: Array) -> float:
    """Return a link's white noise in meters, or NaN. Smooth motion cancels in the third divided differences."""
    if len(stamp) < 24:
        return np.nan
    times, values = sliding_window_view(stamp[:2000], 4), sliding_window_view(meters[:2000], 4)
    is_close = (np.diff(times).min(axis=1) > 1e-6) & (times[:, -1] - times[:, 0] <= _SCATTER_SPAN_S)
    if is_close.sum() < 20:
        return np.nan
    weights = 1 / (times[is_close, :, None] - times[is_close, None] + np.eye(4)).prod(axis=2)
    differences = (weights * values[is_close]).sum(axis=1) / np.linalg.norm(weights, axis=1)
    # Each outlier spoils four differences. The lower quartile of a normal distribution's magnitude is 0.319 σ.
    quartile, median = np.percentile(np.abs(differences), [25, 50])
    return float(min(1.4826 * median, 1.2 * quartile / 0.319))

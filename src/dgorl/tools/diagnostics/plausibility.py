"""Checks that speeds, turn rates, ranges, RSSI values and uncertainties are plausible in their documented units."""

from collections.abc import Iterator, Mapping, Sequence
from math import pi, radians

import numpy as np

from dgorl.body_settings import find_fastest_speed
from dgorl.configuration import Configuration, Ranging
from dgorl.estimator.sensors.odometry import motion_settings
from dgorl.findings import Finding, problem, warning
from dgorl.io.dates import date_suffix
from dgorl.logs.log import Log
from dgorl.measurements import Bearing, Displacement, Height, Movement, Range, Rssi
from dgorl.se2 import Array
from dgorl.tools.diagnostics.repairs.streams import Link, measure_steps, split_into_links

AREA = "log"
_PERCENTILE = 90.0
"""This percentile of a robot's speeds and turn rates counts as its usual value."""
_EXCESS = 2.0
"""If a robot's usual speed or turn rate exceeds the configured limit by this factor, a unit or the limit is wrong."""
_DRONE_SPEED_M_S = 20.0
_JUMP_FACTOR, _SHORTEST_STEP_S = 5.0, 0.1
"""The estimator drops an odometry step that exceeds a speed limit by this factor, over at least this many seconds."""
_RANGE_RATE_FACTOR = 6.0
"""Ranges that usually change this many times faster than the speed limit are in another unit."""
_RSSI_LIMITS_DBM = -130.0, 0.0
"""The plausible range of RSSI. Weaker signals are below a receiver's noise floor, and stronger ones overload it."""
_MOST_LISTED = 3
"""At most this many impossibly fast odometry steps are listed for each robot."""
_LONGEST_RANGE_M = 1000.0
"""A median range above this many meters is implausible, because ranging radios do not reach so far."""
_IMPOSSIBLE_SIGMA_M, _BEST_SIGMA_M = 1e-3, 5e-3
"""No radio measures ranges to 1 mm, so a smaller σ causes a warning. A σ below 5 mm is never suggested."""
_WIDEST_BEARING_SIGMA = 0.5
"""A bearing with a larger standard deviation, in radians, is useless."""
_MOST_RANGES = 50_000
"""The size of the ranges is checked on at most this many."""
_RANGE_RATE_SHORTEST_S, _RANGE_RATE_LONGEST_S = 2.0, 10.0
"""The rate of change of a range is computed from measurements that are this many seconds apart."""


Steps = Mapping[str, Sequence[Movement]]


def check_uncertainties(log: Log, odometry: Steps, configuration: Configuration) -> Iterator[Finding]:
    """Report stated uncertainties that cannot be right. No repair can be judged with those that are problems."""
    for robot, steps in odometry.items():
        yield from _covariances(robot, steps, configuration)
    ranges = [m for m in log.measurements if isinstance(m, Range)]
    if not check_range_size(ranges, configuration):
        yield from _range_sigmas(ranges, configuration.ranging)


def odometry_by_robot(log: Log) -> Steps:
    """Return the odometry of each robot of a log, sorted by its start."""
    steps: dict[str, list[Movement]] = {robot: [] for robot in log.robots}
    for m in log.measurements:
        if isinstance(m, Movement) and m.robot in steps:
            steps[m.robot].append(m)
    return {robot: sorted(own, key=lambda m: m.start) for robot, own in steps.items()}


def check_plausibility(log: Log, odometry: Steps, configuration: Configuration) -> Iterator[Finding]:
    """Report the implausible measurements of a log. Only a repair can tell which unit they have instead."""
    drones = {m.robot for m in log.measurements if isinstance(m, Height)}
    for robot, steps in odometry.items():
        yield from _motion(robot, steps, configuration, flies=robot in drones) if steps else ()
    yield from check_range_size([m for m in log.measurements if isinstance(m, Range)], configuration)
    yield from _rssi([m.dbm for m in log.measurements if isinstance(m, Rssi)])
    yield from _bearings([m for m in log.measurements if isinstance(m, Bearing)], configuration)


def _motion(robot: str, rows: Sequence[Movement], configuration: Configuration, *, flies: bool) -> Iterator[Finding]:
    """Report speeds and turn rates beyond the limits. The estimator lets a robot that ``flies`` be faster."""
    motion = motion_settings(configuration, robot)
    start, end, move, turn = measure_steps(rows, motion)
    moved, duration = np.abs([move, turn]).T, end - start
    limits = max(motion.maximum_speed, _DRONE_SPEED_M_S if flies else 0.0), motion.maximum_turn_rate
    names = "maximum_speed", "maximum_turn_rate"
    impossible = np.zeros(len(rows), dtype=bool)
    for k, (what, unit) in enumerate((("drives", "m/s"), ("turns", "rad/s"))):
        rate = moved[:, k] / duration
        usual = float(np.percentile(rate, _PERCENTILE))
        beyond = moved[:, k] > _JUMP_FACTOR * limits[k] * np.maximum(duration, _SHORTEST_STEP_S)
        if usual > _EXCESS * limits[k]:
            advice = f"if that is real, set `motion: {{{names[k]}: {usual:.2g}}}`"
            advice += f"; otherwise check the encoders, and that the odometry is in {unit}"
            report = problem if k == 1 or usual > _JUMP_FACTOR * limits[k] else warning  # Degrees are a common error.
            lost = int(beyond.sum())
            left_out = f"; {lost} of {len(rows)} rows are left out" if lost else ""
            excess = f"{robot}: {what} at {usual:.3g} {unit}, but `motion.{names[k]}` is {getattr(motion, names[k]):g}"
            yield report(AREA, excess + left_out, advice)
        else:
            impossible |= beyond
    where = np.flatnonzero(impossible)
    for j in where[:_MOST_LISTED].tolist():
        what = f"{moved[j, 0]:.3g} m and {moved[j, 1]:.2g} rad in {duration[j]:.3g} s at t = {rows[j].start:.12g} s"
        what += date_suffix(rows[j].start)
        more = f", and {len(where) - 1} more such rows" if len(where) > _MOST_LISTED and j == where[0] else ""
        advice = "the step is far above `motion.maximum_speed` or `maximum_turn_rate`, so it counts as unknown motion"
        yield warning(AREA, f"{robot}: the odometry has an impossible step of {what}{more}", advice)


def has_wrapped_turns(steps: Sequence[Movement]) -> bool:
    """Return whether a quarter of the steps turn by over half a turn. The estimator wraps them before any scale."""
    return sum(isinstance(m, Displacement) and abs(m.dtheta) > pi for m in steps) > len(steps) / 4


def _covariances(robot: str, rows: Sequence[Movement], configuration: Configuration) -> Iterator[Finding]:
    stated = [m for m in rows if isinstance(m, Displacement) and m.covariance is not None]
    motion = configuration.motion
    if not stated or not motion.stated_covariance:
        return
    sigma = np.sqrt([max(m.covariance[0], m.covariance[3]) for m in stated if m.covariance is not None])
    reach = np.array([motion.maximum_speed * (m.end - m.start) for m in stated])
    ratio = float(np.median(sigma / reach))
    if ratio > _EXCESS:
        what = (
            f"{robot}: the odometry gives σ = {np.median(sigma):.3g} m per row, {ratio:.0f} times the longest "
            "possible step"
        )
        advice = "if these are information matrices, invert them or set `motion: {stated_covariance: false}`"
        yield problem(AREA, what, advice)


def check_range_size(ranges: Sequence[Range], configuration: Configuration) -> list[Finding]:
    """Return a finding if the first ranges are too long, or change too fast, to be in meters."""
    if not (links := split_into_links(ranges[:_MOST_RANGES], configuration)):
        return []
    middle = float(np.median(np.concatenate([link.meters for link in links])))
    rate = float(np.percentile([rate for link in links for rate in _range_rates(link)] or [0.0], 75.0))
    advice = "check their unit and `ranging.scale`, and look for radios that send at the same time"
    what = "range: the median range is " + (f"{middle / 1000:.2g} km" if middle >= 1000 else f"{middle:.3g} m")
    if rate > _RANGE_RATE_FACTOR * find_fastest_speed(configuration):
        what += f", and the ranges change by {rate:.3g} m/s"
        return [problem(AREA, what, f"{advice}; if that speed is real, raise `motion.maximum_speed`")]
    return [warning(AREA, what, advice)] if middle > _LONGEST_RANGE_M else []


def _range_rates(link: Link) -> Array:
    """Return how fast a link's ranges change, in m/s."""
    later = np.searchsorted(link.stamp, link.stamp + _RANGE_RATE_SHORTEST_S).clip(max=len(link.stamp) - 1)
    seconds = link.stamp[later] - link.stamp
    is_near = (seconds >= _RANGE_RATE_SHORTEST_S) & (seconds <= _RANGE_RATE_LONGEST_S)
    return np.asarray(np.abs(link.meters[later] - link.meters)[is_near] / seconds[is_near])


def _range_sigmas(ranges: Sequence[Range], ranging: Ranging) -> Iterator[Finding]:
    if ranging.sigma is not None or not (stated := [m.sigma for m in ranges if m.sigma is not None]):
        return
    middle = ranging.scale * float(np.median([m.range for m in ranges])) + ranging.offset
    usual = float(np.median(stated))
    if usual > max(0.5 * middle, 1.0) or usual < _IMPOSSIBLE_SIGMA_M:
        what = f"range: the median σ is {usual:.3g} m, for a median range of {middle:.3g} m"
        report = warning if usual < _IMPOSSIBLE_SIGMA_M else problem  # Simulated ranges may be exact.
        yield report(AREA, what, "give a standard deviation in meters, not a variance, or set `ranging: {sigma: …}`")


def sigma_for_scale(ranges: Sequence[Range], configuration: Configuration, scale: float) -> tuple[float, ...]:
    """Return the setting ``sigma`` that belongs to a new scale of the ranges, if one is needed.

    The range scale setting does not rescale the σ that the measurements report, so σ must then be set as well.
    """
    stated = [m.sigma for m in ranges if m.sigma is not None]
    sigma = scale * float(np.median(stated)) if stated else 0.0
    return (float(f"{sigma:.2g}"),) if configuration.ranging.sigma is None and sigma >= _BEST_SIGMA_M else ()


def _rssi(dbm: Sequence[float]) -> Iterator[Finding]:
    if not dbm:
        return
    usual = float(np.median(dbm))
    faintest, strongest = _RSSI_LIMITS_DBM
    if not faintest <= usual <= strongest:
        what = f"rssi: the median is {usual:.4g} dBm, but receivers measure {faintest:g} to {strongest:g} dBm"
        advice = "record RSSI with its sign, as in -60" if usual > strongest else "record RSSI in dBm, unscaled"
        yield problem(AREA, what, advice)


def _bearings(bearings: Sequence[Bearing], configuration: Configuration) -> Iterator[Finding]:
    if not bearings:
        return
    most = max(abs(m.bearing) for m in bearings)
    if most > 2 * pi:
        what = f"bearing: the largest is {most:.4g} rad, more than a full turn"
        yield problem(AREA, what, "record bearings and their σ in radians, not in degrees")
    stated = [m.sigma for m in bearings if m.sigma is not None]
    usual = float(np.median(stated)) if stated and configuration.bearings.sigma is None else 0.0
    if usual > _WIDEST_BEARING_SIGMA:
        advice = f"if σ is in degrees, record radians or set `bearings: {{sigma: {radians(usual):.2g}}}`"
        yield problem(AREA, f"bearing: the median σ is {usual:.3g} rad", advice)

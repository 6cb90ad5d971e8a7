"""Checks that speeds, turn rates, ranges, RSSI values and uncertainties are plausible in their documented units."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator, Mapping, Sequence
from math import pi, radians
from typing import NamedTuple

import numpy as np

from dgorl.configuration import Configuration, Ranging
from dgorl.diagnostics.findings import Finding, problem, warning
from dgorl.estimator.sensors.odometry import motion_settings
from dgorl.io.yaml_files import yaml_line
from dgorl.logs.log import Log
from dgorl.measurements import Bearing, Displacement, Odometry, Range, Rssi
from dgorl.se2 import Array, wrap

AREA = "log"
_PERCENTILE = 90.0
"""This percentile of a robot's speeds and turn rates counts as its usual value."""
_EXCESS = 2.0
"""If a robot's usual speed or turn rate exceeds the configured limit by this factor, a unit or the limit is wrong."""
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
"""The unit of the ranges is guessed from at most this many."""
_RANGE_RATE_SHORTEST_S, _RANGE_RATE_LONGEST_S = 2.0, 10.0
"""The rate of change of a range is computed from measurements that are this many seconds apart."""


Steps = Mapping[str, Sequence[Odometry | Displacement]]


def check_uncertainties(log: Log, odometry: Steps, configuration: Configuration) -> Iterator[Finding]:
    """Report stated uncertainties that cannot be right. No repair can be judged with those that are problems."""
    for robot, steps in odometry.items():
        yield from _covariances(robot, steps, configuration)
    if (ranges := [m for m in log.measurements if isinstance(m, Range)]) and not guess_range_scale(
        ranges, configuration
    ):
        yield from _range_sigmas(ranges, configuration.ranging)


def check_plausibility(
    log: Log, odometry: Steps, configuration: Configuration, *, is_judged: bool
) -> Iterator[Finding]:
    """Report the implausible measurements of a log.

    If the log ``is_judged``, the repairs have tried the other units, so none is suggested.
    """
    for robot, steps in odometry.items():
        yield from _motion(robot, steps, configuration, is_judged=is_judged) if steps else ()
    yield from _range_units([m for m in log.measurements if isinstance(m, Range)], configuration, is_judged=is_judged)
    yield from _rssi([m.dbm for m in log.measurements if isinstance(m, Rssi)])
    yield from _bearings([m for m in log.measurements if isinstance(m, Bearing)], configuration)


def _motion(
    robot: str, rows: Sequence[Odometry | Displacement], configuration: Configuration, *, is_judged: bool
) -> Iterator[Finding]:
    """Report speeds and turn rates beyond the limits."""
    motion = motion_settings(configuration, robot)
    moved = np.array([_row_motion(m) for m in rows]) * [motion.linear_scale, motion.angular_scale]
    duration = np.array([m.end - m.start for m in rows])
    limits = motion.maximum_speed, motion.maximum_turn_rate
    names = "maximum_speed", "maximum_turn_rate"
    impossible = np.zeros(len(rows), dtype=bool)
    for k, (what, unit) in enumerate((("drives", "m/s"), ("turns", "rad/s"))):
        rate = moved[:, k] / duration
        usual = float(np.percentile(rate, _PERCENTILE))
        beyond = moved[:, k] > _JUMP_FACTOR * limits[k] * np.maximum(duration, _SHORTEST_STEP_S)
        if usual > _EXCESS * limits[k]:
            advice = f"if that is real, set `motion: {{{names[k]}: {usual:.2g}}}`"
            if is_judged:
                advice += "; otherwise check the encoders and their wiring"
            elif k == 0 and usual > 20 * limits[k]:
                scale, size = (0.001, "mm") if usual > 200 * limits[k] else (0.01, "cm")
                advice = f"if the odometry is in {size}, set `motion: {{linear_scale: {scale:g}}}`"
            elif k == 1 and usual * pi / 180 < limits[k]:
                advice = "if the turn rates are in degrees, record radians or set `motion: {angular_scale: 0.0174533}`"
            report = problem if k == 1 or usual > _JUMP_FACTOR * limits[k] else warning  # Degrees are a common error.
            lost = int(beyond.sum())
            left_out = f"; {lost} of {len(rows)} rows are left out" if lost else ""
            excess = f"{robot}: {what} at {usual:.3g} {unit}, but `motion.{names[k]}` is {limits[k]:g}"
            yield report(AREA, excess + left_out, advice)
        else:
            impossible |= beyond
    where = np.flatnonzero(impossible)
    for j in where[:_MOST_LISTED]:
        what = f"{moved[j, 0]:.3g} m and {moved[j, 1]:.2g} rad in {duration[j]:.3g} s at t = {rows[j].start:.12g} s"
        more = f", and {len(where) - 1} more such rows" if len(where) > _MOST_LISTED and j == where[0] else ""
        yield warning(
            AREA,
            f"{robot}: the odometry has an impossible step of {what}{more}",
            "the step is far above `motion.maximum_speed` or `maximum_turn_rate`, so it counts as unknown motion",
        )


def has_wrapped_turns(steps: Sequence[Odometry | Displacement]) -> bool:
    """Return whether a quarter of the steps turn by over half a turn. The estimator wraps them before any scale."""
    return sum(isinstance(m, Displacement) and abs(m.dtheta) > pi for m in steps) > len(steps) / 4


def _row_motion(m: Odometry | Displacement) -> tuple[float, float]:
    """Return the distance in meters and the absolute turn in radians of one odometry step."""
    if isinstance(m, Odometry):
        return abs(m.v) * (m.end - m.start), abs(m.omega) * (m.end - m.start)
    return float(np.hypot(m.dx, m.dy)), abs(float(wrap(m.dtheta)))


def _covariances(
    robot: str, rows: Sequence[Odometry | Displacement], configuration: Configuration
) -> Iterator[Finding]:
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


class RangeScale(NamedTuple):
    """Ranges that do not look like meters: their median, how fast they change in m/s, and the likeliest unit."""

    median: float
    rate: float
    factor: float


def guess_range_scale(ranges: Sequence[Range], configuration: Configuration) -> RangeScale | None:
    """Return a guess at the unit if the first ranges are too long, or change too fast, to be in meters."""
    ranges, ranging, speed = ranges[:_MOST_RANGES], configuration.ranging, configuration.motion.maximum_speed
    meters = ranging.scale * np.array([m.range for m in ranges]) + ranging.offset
    middle, change = float(np.median(meters)), _range_rate(ranges, meters)
    if middle <= _LONGEST_RANGE_M and change <= _RANGE_RATE_FACTOR * speed:
        return None
    fits = (s for s in (0.3048, 0.01) if change * s <= _EXCESS * speed and middle * s <= _LONGEST_RANGE_M)
    return RangeScale(middle, change, next(fits, 0.001))


def _range_units(ranges: Sequence[Range], configuration: Configuration, *, is_judged: bool) -> Iterator[Finding]:
    """Report ranges that cannot be in meters."""
    ranging = configuration.ranging
    if ranges and (guess := guess_range_scale(ranges, configuration)):
        is_too_fast = guess.rate > _RANGE_RATE_FACTOR * configuration.motion.maximum_speed
        size = f"{guess.median / 1000:.2g} km" if guess.median >= 1000 else f"{guess.median:.3g} m"
        fast = f", and the ranges change by {guess.rate:.3g} m/s" if is_too_fast else ""
        settings = {"scale": float(f"{ranging.scale * guess.factor:.4g}")}
        settings.update(zip(["sigma"], sigma_for_scale(ranges, configuration, settings["scale"]), strict=False))
        advice = f"if they are not in meters, set `{yaml_line({'ranging': settings})}`"
        if is_judged:
            advice = "no other unit fits; check for radios that send at the same time, or raise `motion.maximum_speed`"
        yield (problem if is_too_fast else warning)(AREA, f"range: the median range is {size}{fast}", advice)


def _range_sigmas(ranges: Sequence[Range], ranging: Ranging) -> Iterator[Finding]:
    middle = ranging.scale * float(np.median([m.range for m in ranges])) + ranging.offset
    sigma = np.array([m.sigma for m in ranges if m.sigma is not None])
    if ranging.sigma is not None or not len(sigma):
        return
    usual = float(np.median(sigma))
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
        yield problem(
            AREA,
            f"bearing: the largest is {most:.4g} rad, more than a full turn",
            "record bearings and their σ in radians",
        )
    stated = [m.sigma for m in bearings if m.sigma is not None]
    usual = float(np.median(stated)) if stated and configuration.bearings.sigma is None else 0.0
    if usual > _WIDEST_BEARING_SIGMA:
        advice = f"if σ is in degrees, record radians or set `bearings: {{sigma: {radians(usual):.2g}}}`"
        yield problem(AREA, f"bearing: the median σ is {usual:.3g} rad", advice)


def _range_rate(ranges: Sequence[Range], meters: Array) -> float:
    """Return the 75th percentile of how fast the ranges change, in m/s, or 0 if there are too few."""
    pairs: dict[frozenset[str], list[int]] = defaultdict(list)
    for k, m in enumerate(ranges):
        pairs[frozenset((m.robot, m.peer))].append(k)
    parts = []
    for members in pairs.values():
        stamps, values = np.array([ranges[k].stamp for k in members]), meters[members]
        order = np.argsort(stamps, kind="stable")
        stamps, values = stamps[order], values[order]
        later = np.searchsorted(stamps, stamps + _RANGE_RATE_SHORTEST_S)
        at = np.flatnonzero(later < len(stamps))
        apart = stamps[later[at]] - stamps[at]
        near = apart <= _RANGE_RATE_LONGEST_S
        parts.append(np.abs(values[later[at]] - values[at])[near] / apart[near])
    rates = np.concatenate(parts)
    return float(np.percentile(rates, 75.0)) if len(rates) else 0.0

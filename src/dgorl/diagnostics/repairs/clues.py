"""Reads from single streams which repairs are worth trying, and at what size. The ranges decide about them."""

from __future__ import annotations

import numpy as np

from dgorl.diagnostics.repairs.streams import Streams
from dgorl.estimator.times import MAX_ODOMETRY_GAP_S
from dgorl.se2 import Array
from dgorl.sensing.kinds import DEFAULT_RANGE_SIGMA

_NOISY_FACTOR = 2.0
"""Online calibration adapts to ranges that scatter up to this many times as much as assumed, or as the default."""
_FASTEST_TURN_RATE = 3.0
"""Turn rates that stay below this value are in rad/s. In deg/s or rpm, the robot would hardly turn."""
_LEAST_BIAS, _LEAST_BIAS_SIGMAS = 0.01, 6.0
"""A jump of a gyro's bias is tried from this size in rad/s, and from this many standard errors."""
_COMPARED_S = 120.0
"""A gyro's delay is measured over this many seconds."""
_TREND_S = 8.0
"""Over this many seconds, motion changes a range far more than noise does."""
_SAME_DELAY_S = 3.0
"""The search for a delay converges from about this many seconds away."""
_LEAST_MATCH = 0.7
"""The least covariance of a sound gyro and its wheels, relative to their mean variance. Skid steering gives 0.85."""


def moves_sideways(streams: Streams, robot: str) -> bool:
    """Return whether a notable part of a robot's reported motion is lateral."""
    wheels = streams.wheels[robot]
    lateral = (wheels.move * np.exp(-0.5j * wheels.turn * ~wheels.is_twist)).imag
    return bool(np.abs(lateral).sum() > 0.1 * np.abs(wheels.move).sum())


def backward_share(streams: Streams, robot: str) -> float:
    """Return the share of its forward and backward travel that a robot drove backward, or 0 if it hardly drove."""
    wheels = streams.wheels[robot]
    forward = wheels.move.real[~wheels.is_break]
    return float(-forward[forward < 0].sum() / total) if (total := np.abs(forward).sum()) > 3.0 else 0.0


def turns_too_fast(streams: Streams, robot: str) -> bool:
    """Return whether a robot's turn rates can be in a smaller unit than rad/s."""
    wheels = streams.wheels[robot]
    return bool(np.percentile(np.abs(wheels.turn) / (wheels.end - wheels.start), 99) > _FASTEST_TURN_RATE)


def top_speed(streams: Streams, robot: str | None) -> float:
    """Return the speed in m/s that a robot, or the team's median robot, reports when it drives fast."""
    chosen = [wheels for name, wheels in streams.wheels.items() if robot in (None, name)]
    return float(np.median([np.percentile(np.abs(w.move) / (w.end - w.start), 90) for w in chosen]))


def speed_factors(streams: Streams, robot: str | None) -> list[float]:
    """Return the powers of ten that bring a robot's or the team's speed near 1 m/s, if it is far from that."""
    speed = top_speed(streams, robot)
    return [factor for factor in (0.001, 0.01, 0.1, 10.0) if 0.15 < factor * speed < 2.5]


def longest_gaps(streams: Streams, robot: str) -> list[tuple[float, float]]:
    """Return the start and the end of the two longest gaps in a robot's odometry."""
    wheels = streams.wheels[robot]
    lengths = wheels.start[1:] - wheels.end[:-1]
    longest = [k for k in np.argsort(-lengths, kind="stable")[:2] if lengths[k] > MAX_ODOMETRY_GAP_S]
    return [(float(wheels.end[k]), float(wheels.start[k + 1])) for k in longest]


def recording_delay(streams: Streams, robot: str) -> float | None:
    """Return by how many seconds a robot's odometry both begins and ends later than the others', if the two agree."""
    spans = {name: np.array([wheels.start[0], wheels.end[-1]]) for name, wheels in streams.wheels.items()}
    own = spans.pop(robot)
    first, last = own - np.median(list(spans.values()) or [own], axis=0)
    return float(first + last) / 2 if abs(first - last) < _SAME_DELAY_S < abs(first) else None


def excess_noise(streams: Streams, name: str | None) -> tuple[float, float] | None:
    """Return the scatter and the assumed σ of a robot's or the team's ranges in meters, if nearly all are too noisy."""
    rows = streams.involves(name) & np.isfinite(streams.scatter)
    scatter, assumed = streams.scatter[rows], streams.ranges.sigma[rows]
    if not rows.any() or np.mean(scatter > _NOISY_FACTOR * np.maximum(assumed, DEFAULT_RANGE_SIGMA)) < 0.8:
        return None
    return float(np.median(scatter)), float(np.median(assumed))


def _successive(streams: Streams, name: str | None) -> tuple[Array, Array]:
    """Return the changes of the timestamp and of the value between successive ranges of a robot's links."""
    rows = np.flatnonzero(streams.involves(name))
    rows = rows[np.argsort(streams.series[rows], kind="stable")]
    is_same = np.diff(streams.series[rows]) == 0
    return np.diff(streams.ranges.stamp[rows])[is_same], np.diff(streams.ranges.meters[rows])[is_same]


def has_two_sources(streams: Streams, name: str) -> bool:
    """Return whether a robot's ranges often jump further than robots can drive."""
    seconds, meters = _successive(streams, name)
    return bool(len(meters)) and bool(np.mean(np.abs(meters) > 0.8 + 2.0 * seconds) > 0.1)


def relative_motion_share(streams: Streams) -> float:
    """Return how fast the ranges change in the team's livelier moments, as a share of the speed that it reports."""
    stamp, meters, rates = streams.ranges.stamp, streams.smoothed, [np.zeros(1)]
    for link in np.unique(streams.link):
        rows = np.flatnonzero(streams.link == link)
        later = rows[np.minimum(np.searchsorted(stamp[rows], stamp[rows] + _TREND_S), len(rows) - 1)]
        rates.append(np.abs(meters[later] - meters[rows]) / np.maximum(stamp[later] - stamp[rows], _TREND_S))
    return float(np.percentile(np.concatenate(rates), 75)) / max(top_speed(streams, None), 1e-9)


def coarse_stamps(streams: Streams) -> tuple[float, float] | None:
    """Return the resolution of the ranges' timestamps in seconds and the noise that it causes in meters, if coarse."""
    seconds, meters = _successive(streams, None)
    if not (seconds > 0).any() or np.mean(seconds == 0) < 0.3:
        return None
    stamps = streams.ranges.stamp
    step = round(float(np.median(np.diff(np.unique(stamps)))), 3)
    if step < 0.5 or np.mean(np.abs(stamps / step - np.round(stamps / step)) < 1e-3) < 0.99:
        return None
    batch = np.append(0, np.cumsum(seconds != 0))
    values = np.append(0.0, np.cumsum(meters * (seconds == 0)))
    deviation = values - (np.bincount(batch, values) / np.bincount(batch))[batch]
    return step, max(float(np.percentile(np.abs(deviation), 90)) / 1.645, float(np.median(streams.ranges.sigma)))


def _turns(streams: Streams, robot: str, times: Array) -> tuple[Array, Array, Array]:
    """Return the turns by the wheels and by the gyro, and the distance driven, between successive times."""
    wheels, gyro = streams.wheels[robot], streams.gyros[robot]
    angle = np.append(0.0, np.cumsum(gyro.rate[:-1] * np.minimum(np.diff(gyro.stamp), 0.5)))
    turn, driven = (
        np.interp(times, wheels.end, np.cumsum(x * ~wheels.is_break)) for x in (wheels.turn, wheels.move.real)
    )
    return np.diff(turn), np.diff(np.interp(times, gyro.stamp, angle)), np.diff(driven)


def _common_span(streams: Streams, robot: str) -> tuple[float, float]:
    wheels, gyro = streams.wheels[robot], streams.gyros[robot]
    return float(max(wheels.end[0], gyro.stamp[0])), float(min(wheels.end[-1], gyro.stamp[-1]))


def gyro_delay(streams: Streams, robot: str, *, must_match: bool = False) -> float | None:
    """Return by how many seconds a robot's gyro is later than its wheels, if that is over a quarter of a second.

    With ``must_match``, the result is also None unless the delay explains most of the difference between the two.
    """
    (first, last), tick, reach = _common_span(streams, robot), 0.05, 200
    wheels = streams.wheels[robot]
    first = max(first, wheels.end[np.argmax(np.abs(wheels.turn).cumsum() > 0.5)] - 10.0)
    if last - first < 2 * reach * tick:
        return None
    turn, measured, _ = _turns(streams, robot, np.arange(first, min(last, first + _COMPARED_S), tick))
    match = np.correlate(np.pad(measured - measured.mean(), reach), turn - turn.mean())
    delay = tick * (int(match.argmax()) - reach)
    if must_match and match.max() <= _LEAST_MATCH * len(turn) * (turn.var() + measured.var()) / 2:
        return None
    return delay if abs(delay) > 0.25 else None


def bias_jump(streams: Streams, robot: str) -> tuple[float, float] | None:
    """Return the time and the size in rad/s of the step that best explains how a gyro differs from the wheels."""
    first, last = _common_span(streams, robot)
    if last - first < 20.0:
        return None
    times = np.linspace(first, last, min(int(last - first), 20_000) + 1)
    turn, measured, driven = _turns(streams, robot, times)
    basis, _ = np.linalg.qr(np.column_stack([np.ones(len(turn)), turn, driven]))
    residual, later = measured - basis @ (basis.T @ measured), np.arange(len(turn), 0, -1)
    information = later - (np.cumsum(basis[::-1], axis=0)[::-1] ** 2).sum(axis=1)
    pull = np.cumsum(residual[::-1])[::-1]
    best = 5 + int(np.argmax(pull[5:-5] ** 2 / np.maximum(information[5:-5], 1e-6)))
    step = pull[best] / max(information[best], 1e-6)
    unexplained = max(residual @ residual - step * pull[best], 0.0) / len(turn)
    size = float(step / (times[1] - times[0]))
    is_clear = abs(size) >= _LEAST_BIAS and step * pull[best] > _LEAST_BIAS_SIGMAS**2 * unexplained
    return (float(times[best]), size) if is_clear else None

"""Reads from single streams which repairs are worth trying, and at what size. The judge decides about them."""

from collections.abc import Iterator, Mapping, Sequence
from itertools import combinations

import numpy as np
from numpy.lib.stride_tricks import sliding_window_view

from dgorl.body_settings import find_fastest_speed
from dgorl.estimator.times import MAX_ODOMETRY_GAP_S
from dgorl.se2 import Array
from dgorl.sensing.kinds import DEFAULT_RANGE_SIGMA
from dgorl.tools.diagnostics.repairs.streams import JUMP_FACTOR, Link, Streams

_NOISY_FACTOR = 2.0
"""Online calibration adapts to ranges that scatter up to this many times as much as assumed, or as the default."""
_FASTEST_TURN_RATE = 3.0
"""Turn rates that stay below this value are in rad/s. In deg/s or rpm, the robot would hardly turn."""
_TOP_PERCENTILE = 98.0
"""This percentile of a robot's speeds is its top speed. Faster steps are noise or jumps."""
_LEAST_BIAS, _LEAST_BIAS_SIGMAS = 0.01, 6.0
"""A jump of a gyro's bias is tried from this size in rad/s, and from this many standard errors."""
_COMPARED_S = 120.0
"""A gyro's delay is measured over this many seconds."""
_SAME_DELAY_S = 3.0
"""The search for a delay converges from about this many seconds away."""
_LEAST_MATCH = 0.7
"""The least covariance of a sound gyro and its wheels, relative to their mean variance. Skid steering gives 0.85."""
_FROZEN_S, _FROZEN_COUNT = 8.0, 20
"""A noisy sensor is frozen if it repeats a value to the last digit for this long, and this often."""
_LEAST_NOISE = 1e-3
"""The third differences of a real sensor exceed this, whereas those of smooth or rounded values do not."""
_RESTING = 0.03
"""A robot that rests may report a constant drift up to this size, in m/s and rad/s."""
_FORMATION_M = 1.0
"""Ranges that vary by less than this cannot measure an offset, a height, or a scale that all robots share."""
_JUMPY_SHARE = 0.25
"""A link has another source than its distance if this share of its ranges jumps. NLOS jumps only at its ends."""


def moves_sideways(streams: Streams, robot: str) -> bool:
    """Return whether a notable part of a robot's reported motion is lateral."""
    move = streams.wheels[robot].move
    return bool(np.abs(move.imag).sum() > 0.1 * np.abs(move).sum())


def backward_share(streams: Streams, robot: str) -> float:
    """Return the share of its forward and backward travel that a robot drove backward, or 0 if it hardly drove."""
    forward = streams.wheels[robot].move.real
    return float(-forward[forward < 0].sum() / total) if (total := np.abs(forward).sum()) > 3.0 else 0.0


def turns_too_fast(streams: Streams, robot: str) -> bool:
    """Return whether a robot's turn rates can be in a smaller unit than rad/s."""
    wheels = streams.wheels[robot]
    return bool(np.percentile(np.abs(wheels.turn) / (wheels.end - wheels.start), 99) > _FASTEST_TURN_RATE)


def top_speed(streams: Streams, robot: str | None) -> float:
    """Return the speed in m/s that a robot, or the team's median robot, reports when it drives fast."""
    return float(np.median([wheels.top_speed for name, wheels in streams.wheels.items() if robot in (None, name)]))


def rejected_speed(streams: Streams) -> float | None:
    """Return the team's top speed in m/s, if the estimator takes a robot's ordinary odometry for jumps."""
    speeds = (np.percentile(w.rates(np.abs(w.move)), _TOP_PERCENTILE) for w in streams.wheels.values())
    top = float(max(speeds, default=0.0))
    return top if top > JUMP_FACTOR * find_fastest_speed(streams.configuration) else None


def longest_gaps(streams: Streams, robot: str) -> list[tuple[float, float]]:
    """Return the start and the end of the two longest gaps in a robot's odometry."""
    wheels = streams.wheels[robot]
    lengths = wheels.start[1:] - wheels.end[:-1]
    longest = [k for k in np.argsort(-lengths, kind="stable")[:2] if lengths[k] > MAX_ODOMETRY_GAP_S]
    return [(float(wheels.end[k]), float(wheels.start[k + 1])) for k in longest]


def is_team_pause(streams: Streams, robot: str, start: float, end: float) -> bool:
    """Return whether the rest of the team is silent for most of a gap in a robot's odometry, given in seconds.

    The witnesses are the other robots that record both before and after the gap, or else the ranges.
    """
    others = (wheels for name, wheels in streams.wheels.items() if name != robot)
    witnesses = [wheels.end for wheels in others if wheels.start[0] < start and wheels.end[-1] > end]
    stamps = np.concatenate([[start, end], *(witnesses or [streams.stamps])])
    longest_silence = np.diff(np.sort(stamps.clip(start, end))).max()
    return bool(longest_silence > max((end - start) / 2, MAX_ODOMETRY_GAP_S))


def recording_delay(streams: Streams, robot: str) -> float | None:
    """Return by how many seconds a robot's odometry both begins and ends later than the others', if the two agree."""
    spans = {name: np.array([wheels.start[0], wheels.end[-1]]) for name, wheels in streams.wheels.items()}
    own = spans.pop(robot)
    first, last = own - np.median(list(spans.values()) or [own], axis=0)
    return float(first + last) / 2 if abs(first - last) < _SAME_DELAY_S < abs(first) else None


def excess_noise(links: Sequence[Link]) -> tuple[float, float] | None:
    """Return the scatter and the assumed σ of some links in meters, if nearly all are too noisy."""
    rows = np.array([(link.scatter, np.median(link.sigma)) for link in links]).reshape(-1, 2)
    found, assumed = rows[np.isfinite(rows[:, 0])].T
    if not len(found) or np.mean(found > _NOISY_FACTOR * np.maximum(assumed, DEFAULT_RANGE_SIGMA)) < 0.8:
        return None
    return float(np.median(found)), float(np.median(assumed))


def keeps_formation(streams: Streams, name: str | None) -> bool:
    """Return whether a name's or the team's ranges hardly change. A smaller or slower team would fit them too."""
    spreads = [np.ptp(np.percentile(link.meters, [10, 90])) for link in streams.links_of(name)]
    return bool(np.percentile(spreads, 75) < _FORMATION_M)


def _is_jumpy(streams: Streams, link: Link) -> bool:
    """Return whether a link's ranges often jump farther than the two robots can drive."""
    speed = 2.0 + sum(streams.wheels[end].top_speed for end in link.ends if end in streams.wheels)
    limit = 0.8 + 4 * link.sigma[1:] + speed * np.diff(link.stamp)
    return len(limit) >= _FROZEN_COUNT and bool(np.mean(np.abs(np.diff(link.meters)) > limit) > _JUMPY_SHARE)


def shared_address(streams: Streams) -> tuple[str, str] | None:
    """Return a name whose ranges jump between two distances, and the only robot that its peers never measure."""
    jumpy, linked = [x for x in streams.links if _is_jumpy(streams, x)], {frozenset(x.ends) for x in streams.links}
    for name in streams.names:
        if (peers := {end for link in jumpy for end in link.ends} - {name}) and all(name in x.ends for x in jumpy):
            twins = [x for x in streams.names if x != name and not any({x, peer} in linked for peer in peers - {x})]
            if len(twins := [twin for twin in twins if peers != {twin}]) == 1:
                return name, twins[0]
    return None


def coarse_stamps(links: Sequence[Link]) -> tuple[float, float] | None:
    """Return the resolution of the ranges' timestamps in seconds and the noise that it causes in meters, if coarse."""
    seconds = np.concatenate([np.diff(link.stamp) for link in links])
    stamps = np.concatenate([link.stamp for link in links])
    if not (seconds > 0).any() or np.mean(seconds == 0) < 0.3:
        return None
    step = round(float(np.median(np.diff(np.unique(stamps)))), 3)
    if step < 0.5 or np.mean(np.abs(stamps / step - np.round(stamps / step)) < 1e-3) < 0.99:
        return None
    batches = [(link.meters, np.unique(link.stamp, return_inverse=True)[1]) for link in links]
    deviation = np.concatenate([x - (np.bincount(batch, x) / np.bincount(batch))[batch] for x, batch in batches])
    return step, float(np.percentile(np.abs(deviation), 90)) / 1.645


def _is_noisy(values: Array) -> bool:
    """Return whether values go up and down from one to the next, unlike commands or an ideal simulation."""
    changes = np.diff(values[np.abs(values) > _RESTING], 3)
    if len(changes) < _FROZEN_COUNT or np.percentile(np.abs(changes), 75) < _LEAST_NOISE:
        return False
    return bool(np.mean(changes[1:] * changes[:-1] < 0) > 0.6)


def frozen_span(stamps: Array, values: Array, *, if_noisy: bool = True) -> tuple[float, float] | None:
    """Return the first and the last time of the longest run of one value, if the sensor is frozen."""
    firsts = np.flatnonzero(np.append(True, np.abs(np.diff(values)) > 1e-9 * np.abs(values[1:])))
    lasts = np.append(firsts[1:], len(values)) - 1
    counts = (lasts - firsts) * (np.abs(values[firsts]) > _RESTING)
    first, last = firsts[counts.argmax()], lasts[counts.argmax()]
    if counts.max() < _FROZEN_COUNT or stamps[last] - stamps[first] < _FROZEN_S:
        return None
    is_frozen = not if_noisy or _is_noisy(np.append(values[:first], values[last:]))
    return (float(stamps[first]), float(stamps[last])) if is_frozen else None


def is_frozen(streams: Streams, link: Link) -> bool:
    """Return whether a link repeats one range while its robots turn differently, which a formation does not."""
    if not (span := frozen_span(link.stamp, link.meters, if_noisy=False)):
        return False
    ends, times = [streams.wheels[end] for end in link.ends if end in streams.wheels], np.linspace(*span, 20)
    travel = sum(np.ptp(wheels.total(np.abs(wheels.move), times)) for wheels in ends)
    turns = [np.zeros(len(times)), *(wheels.total(wheels.turn, times) for wheels in ends)]
    return len(ends) > 0 and bool(travel > 4.0 and np.ptp(turns[-1] - turns[-2]) > 1.0)


def copies(signals: Mapping[str, Array]) -> Iterator[tuple[str, str]]:
    """Yield the pairs of robots whose noisy signals are mostly the same to the last digit, whatever their times."""
    runs = {}
    for robot, values in signals.items():
        if _is_noisy(values := values[np.abs(values) > _RESTING][:5000]):
            runs[robot] = set(map(bytes, sliding_window_view(np.abs(values).round(9), 8)))
    for a, b in combinations(runs, 2):
        if len(runs[a] & runs[b]) > max(min(len(runs[a]), len(runs[b])) / 2, _FROZEN_COUNT):
            yield a, b


def _turns(streams: Streams, robot: str, times: Array) -> Sequence[Array]:
    """Return the turns by the wheels and by the gyro, and the distance driven, between successive times."""
    wheels, gyro = streams.wheels[robot], streams.gyros[robot]
    angle = np.append(0.0, np.cumsum(gyro.rate[:-1] * np.minimum(np.diff(gyro.stamp), 0.5)))
    turn, driven = wheels.total(wheels.turn, times), wheels.total(wheels.move.real, times)
    return np.diff(turn), np.diff(np.interp(times, gyro.stamp, angle)), np.diff(driven)


def _common_span(streams: Streams, robot: str) -> tuple[float, float]:
    wheels, gyro = streams.wheels[robot], streams.gyros[robot]
    return float(max(wheels.end[0], gyro.stamp[0])), float(min(wheels.end[-1], gyro.stamp[-1]))


def copied_gyros(streams: Streams) -> dict[str, str]:
    """Return the robots that report another's gyro, each with the owner, whose wheels match the samples better."""

    def match(robot: str) -> float:
        turn, measured, _ = _turns(streams, robot, np.linspace(*_common_span(streams, robot), 2000))
        return float(abs(turn @ measured) / (np.linalg.norm(turn) * np.linalg.norm(measured) + 1e-12))

    pairs = list(copies({robot: gyro.rate for robot, gyro in streams.gyros.items()}))
    return {min(pair, key=match): max(pair[::-1], key=match) for pair in pairs}


def gyro_delay(streams: Streams, robot: str) -> float | None:
    """Return by how many seconds a robot's gyro is later than its wheels, if that explains how the two differ."""
    (first, last), tick, reach = _common_span(streams, robot), 0.05, 200
    wheels = streams.wheels[robot]
    first = max(first, wheels.end[np.argmax(np.abs(wheels.turn).cumsum() > 0.5)] - 10.0)
    if last - first < 2 * reach * tick:
        return None
    turn, measured, _ = _turns(streams, robot, np.arange(first, min(last, first + _COMPARED_S), tick))
    match = np.correlate(np.pad(measured - measured.mean(), reach), turn - turn.mean())
    delay = tick * (int(match.argmax()) - reach)
    is_match = match.max() > _LEAST_MATCH * len(turn) * (turn.var() + measured.var()) / 2
    return delay if is_match and abs(delay) > 0.25 else None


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

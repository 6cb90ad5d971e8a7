"""Chooses short windows of a log, and dead-reckons the robots in one of them after a change."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass
from math import prod
from typing import NamedTuple

import numpy as np

from dgorl.configuration import Correction, SensorName
from dgorl.diagnostics.repairs.streams import ByRobot, Change, Complex, Indices, Mask, Streams, Wheels
from dgorl.diagnostics.repairs.tuning import TUNING
from dgorl.estimator.times import MAX_ODOMETRY_GAP_S
from dgorl.motion.corrections import axis_signs, first_stamp, rename_ends, shift_time
from dgorl.se2 import Array
from dgorl.sensing.kinds import DEFAULT_RANGE_SIGMA

KNOTS = 25
"""A path is bent at this many instants of a window."""
BENDS, DRIFTS = 5, 2
"""The number of ways in which the heading and the position of a path can drift."""
_MODES = np.arange(1, 4)[:, None] * np.pi
_UNMODELED_SHARE = 1 / 6 - float((_MODES[:DRIFTS] ** -2).sum())
_SCALE_SIGMAS = TUNING.gyro_scale_sigma, TUNING.wheel_scale_sigma


@dataclass(frozen=True)
class Window:
    """The paths of N robots at T knots, and M ranges between them. Positions are x + iy in each path's own frame.

    Attributes:
        members: The index of each robot among the names of the streams.
        moves: The motion (N, T) up to each knot.
        bends: The heading errors (N, BENDS, T) of the moves for one standard deviation of each kind of drift.
        drifts: The same for the position errors (N, DRIFTS, T).
        ends: The two robots (2, M) of each range. ``knots`` gives its nearest knot.
        arms: The antennas (2, M), relative to the robots' positions at the knot.
        velocities: The robots' velocities (2, M).
        facings: The unit vectors (2, M) of the robots' headings.
        noise: The white noise of each range. ``sigma`` includes the errors of the model.
        rise: The difference between the heights of the antennas.
        is_covered: Whether both robots have odometry for a range.
        source: The position of each range in the sample. A range that may belong to two robots appears twice.
        shadows: For each direction with long ranges, the excess in meters (2, M) and the direction's unit vector.
    """

    members: Indices
    moves: Complex
    bends: Array
    drifts: Array
    ends: Indices
    knots: Indices
    arms: Complex
    velocities: Complex
    facings: Complex
    meters: Array
    noise: Array
    sigma: Array
    rise: Array
    is_covered: Mask
    source: Indices
    shadows: tuple[tuple[Array, complex], ...]


def choose_samples(streams: Streams) -> list[Indices]:
    """Return the indices of a sample of the ranges for each of a few windows, which are spread over the log."""
    stamps = streams.ranges.stamp
    if len(stamps) < TUNING.least_ranges or stamps[-1] - stamps[0] < TUNING.shortest_log_s or not streams.wheels:
        return []
    speed = max(float(np.median([_usual_speed(wheels) for wheels in streams.wheels.values()])), 1e-3)
    is_aided = all(robot in streams.gyros or wheels.is_aided.any() for robot, wheels in streams.wheels.items())
    enough = TUNING.aided_travel_m if is_aided else TUNING.window_travel_m
    length = float(np.clip(enough / speed, TUNING.shortest_window_s, TUNING.longest_window_s))
    duration = float(stamps[-1] - stamps[0]) + 1e-6
    length = duration / max(round(duration / length), min(int(duration / TUNING.shortest_window_s), 2), 1)
    tiles, firsts, counts = np.unique((stamps - stamps[0]) // length, return_index=True, return_counts=True)
    edges = stamps[0] + length * np.array([tiles, tiles + 1])
    travel = np.array(
        [np.diff(np.interp(edges, w.end, np.abs(w.move).cumsum()), axis=0)[0] for w in streams.wheels.values()]
    )
    usable = np.flatnonzero((counts >= TUNING.least_ranges) & (travel.max(axis=0) >= TUNING.least_travel_m))
    if not len(usable):
        return []
    worth = np.sqrt(np.minimum(travel, enough)).sum(axis=0) * np.minimum(counts, TUNING.most_ranges)
    uses, samples = np.zeros(len(streams.names)), []
    for part in np.array_split(usable, min(TUNING.most_windows, len(usable))):
        tile = part[np.argmax(worth[part] >= 0.8 * worth[part].max())]
        rows = _within_group(streams, np.arange(firsts[tile], firsts[tile] + counts[tile]), uses)
        links = np.unique(streams.link[rows])
        most = min(TUNING.ranges_per_link, TUNING.most_ranges // len(links))
        sample = np.concatenate([_spread(rows[streams.link[rows] == link], most) for link in links])
        samples += [np.sort(sample)] if len(sample) >= TUNING.least_ranges else []
    return samples


def _usual_speed(wheels: Wheels) -> float:
    return float(np.percentile(np.abs(wheels.move) / (wheels.end - wheels.start), 70))


def _spread(rows: Indices, most: int) -> Indices:
    """Return at most so many rows. A fixed stride could always pick the same antenna, or the same part of a second."""
    steps = np.arange(most)
    return rows if len(rows) <= most else np.unique(rows[((steps + steps * 0.618 % 1) * len(rows) / most).astype(int)])


def _within_group(streams: Streams, rows: Indices, uses: Array) -> Indices:
    """Return the ranges within a well-connected group, which prefers robots with few ``uses``, and count its use."""
    ends, counts = streams.ranges.ends[:, rows], np.zeros((len(uses), len(uses)))
    np.add.at(counts, (ends[0], ends[1]), 1.0)
    counts = np.minimum(counts + counts.T, TUNING.ranges_per_link)
    group = [int(np.argmax(counts.sum(axis=1) / (1 + uses) ** 2))]
    while len(group) < TUNING.most_members:
        ties = counts[group].sum(axis=0) / (1 + uses)
        ties[group] = 0.0
        if not ties.any():
            break
        group.append(int(ties.argmax()))
    uses[group] += 1
    return rows[np.isin(ends, group).all(axis=0)]


def cut_window(streams: Streams, sample: Indices, change: Change) -> Window:
    """Return the window of a sample of the ranges after a change."""
    stamps, ends, source = _corrected_ranges(streams, sample, change)
    rows, names = sample[source], streams.names
    members, local = np.unique(ends, return_inverse=True)
    local = local.reshape(ends.shape)
    times = np.linspace(stamps.min(), stamps.max() + 1e-6, KNOTS)
    knots = np.rint((stamps - times[0]) / (times[1] - times[0])).astype(np.intp)
    paths = [_dead_reckon(streams, names[member], change, times, stamps) for member in members]
    at = local, np.arange(len(rows))
    places, facings = np.array([path.at_knots for path in paths]), np.array([path.facings for path in paths])[at]
    mounts = streams.antennas[ends, streams.ranges.antennas[:, rows]]
    arms = np.array([path.positions for path in paths])[at] - places[local, knots]
    heights = np.array([np.interp(stamps, *streams.heights.get(names[member], ([0], [0]))) for member in members])

    def involved(name: str | None) -> Mask:
        return np.ones(ends.shape, bool) if name is None else np.asarray(ends == names.index(name))

    # Noise far above the assumed one is a mistake, so it must not pass as a good fit.
    assumed, scatter = streams.ranges.sigma[rows], streams.scatter[rows]
    noise = np.fmin(np.where(np.isnan(scatter), assumed, scatter), 1.5 * np.maximum(assumed, DEFAULT_RANGE_SIGMA))
    for name, sigma in change.range_sigmas:
        noise = np.where(involved(name).any(axis=0), sigma, noise)
    noise *= streams.noise_share[rows]
    return Window(
        members=members,
        moves=np.diff(places, axis=1, prepend=places[:, :1]),
        bends=np.array([path.bends for path in paths]),
        drifts=np.array([path.drifts for path in paths]),
        ends=local,
        knots=knots,
        arms=arms + facings * (mounts[..., 0] + 1j * mounts[..., 1]),
        velocities=np.array([path.velocities for path in paths])[at],
        facings=facings,
        meters=streams.smoothed[rows] + sum(m * involved(name).any(axis=0) for name, m in change.range_offsets),
        noise=noise,
        sigma=np.sqrt(noise**2 + TUNING.model_sigma_m**2 + np.array([p.variance for p in paths])[local].sum(axis=0)),
        rise=np.diff(heights[at] + mounts[..., 2], axis=0)[0],
        is_covered=np.logical_and(*np.array([path.is_covered for path in paths])[at]),
        source=source,
        shadows=tuple((np.where(involved(name), m, 0.0), np.exp(1j * angle)) for name, angle, m in change.shadows),
    )


def _corrected_ranges(streams: Streams, sample: Indices, change: Change) -> tuple[Array, Indices, Indices]:
    """Return the timestamps and the ends of the ranges after a change, and their positions in the sample."""
    stamps, ends, names = streams.ranges.stamp[sample], streams.ranges.ends[:, sample], streams.names
    for rule in change.corrections:
        if "range" in rule.sensors:
            applies = (stamps >= first_stamp(rule)) & (rule.robot is None or ends[0] == names.index(rule.robot))
            stamps = np.where(applies, shift_time(rule, stamps), stamps)
            for k in np.flatnonzero(applies) if rule.swap or rule.swap_peers else ():
                if renamed := rename_ends(rule, names[ends[0, k]], names[ends[1, k]]):
                    ends[:, k] = names.index(renamed[0]), names.index(renamed[1])
    source = np.arange(len(sample))
    for named, twin in (map(names.index, pair) for pair in change.twins):
        doubtful = (ends == named).any(axis=0) & (ends != twin).all(axis=0)
        ends = np.hstack([ends, np.where(ends == named, twin, ends)[:, doubtful]])
        source = np.append(source, source[doubtful])
    order = np.argsort(source, kind="stable")
    return stamps[source[order]], ends[:, order], source[order]


class _Path(NamedTuple):
    """One robot's part of a window. The first three arrays are given at the knots, and the others at each range."""

    at_knots: Complex
    bends: Array
    drifts: Array
    positions: Complex
    velocities: Complex
    facings: Complex
    is_covered: Mask
    variance: float = 0.0
    """The part of the stated position noise that the drifts cannot follow, in m²."""


def _dead_reckon(streams: Streams, name: str, change: Change, times: Array, stamps: Array) -> _Path:
    wheels = _corrected_wheels(streams.wheels[name], name, change, times) if name in streams.wheels else None
    if wheels is None:  # A beacon stands still.
        still, is_beacon = np.zeros(len(stamps), complex), np.full(len(stamps), name not in streams.wheels)
        rigid = np.zeros((BENDS, KNOTS)), np.zeros((DRIFTS, KNOTS))
        return _Path(np.zeros(KNOTS, complex), *rigid, still, still, still + 1, is_beacon)
    clock = np.append(wheels.start[0], wheels.end)
    turn, is_aided, bias_sigma = wheels.turn, wheels.is_aided, TUNING.measured_bias_sigma
    if name in streams.gyros:
        measured, bias_sigma = _gyro_turns(streams, name, change, clock)
        is_measured = np.isfinite(measured) & ~is_aided
        turn, is_aided = np.where(is_measured, measured, turn), is_aided | is_measured
    if name in change.in_fixed_frame:
        turn = np.zeros_like(turn)
    heading, length = _running_sum(turn), np.abs(wheels.move)
    # The frame must not depend on the first step, or it would jump when a repair shifts the timestamps a little.
    heading -= np.interp(times[KNOTS // 2], clock, heading)
    path = np.append(0.0, np.cumsum(wheels.move * np.exp(1j * (heading[1:] - turn / 2))))

    def position(at: Array) -> Complex:
        return np.asarray(np.interp(at, clock, path))

    middles = times - (times[1] - times[0]) / 2
    wheel_noise = TUNING.wheel_heading_per_radian**2 * np.abs(turn) + TUNING.wheel_heading_per_meter**2 * length
    variance = TUNING.heading_per_second**2 * np.diff(clock) + np.where(is_aided, 0.0, wheel_noise)
    scale = np.interp(middles, clock, _running_sum(turn * np.where(is_aided, *_SCALE_SIGMAS)))
    bends = np.vstack([scale, bias_sigma * middles, _walk_modes(np.interp(middles, clock, _running_sum(variance)))])
    wander = np.maximum(TUNING.position_per_meter**2 * length, wheels.variance)
    return _Path(
        position(times),
        bends - bends[:, KNOTS // 2, None],
        _walk_modes(np.interp(times, clock, _running_sum(wander)))[:DRIFTS],
        position(stamps),
        (position(stamps + 0.2) - position(stamps - 0.2)) / 0.4,
        np.exp(1j * np.interp(stamps, clock, heading)),
        (stamps >= clock[0]) & (stamps <= clock[-1]),
        _UNMODELED_SHARE * float(np.ptp(np.interp(times, clock, _running_sum(wheels.variance)))),
    )


def _running_sum(values: Array) -> Array:
    return np.concatenate([[0.0], values.cumsum()])


def _walk_modes(variance: Array) -> Array:
    """Return the first Karhunen-Loève modes of a random walk with this growing variance, without its mean."""
    total = variance[-1] - variance[0] + 1e-12
    return np.asarray(np.sqrt(2 * total) * np.cos(_MODES * (variance - variance[0]) / total) / _MODES)


def _rules_for(change: Change, sensor: SensorName, robot: str) -> list[Correction]:
    return [rule for rule in change.corrections if sensor in rule.sensors and rule.robot in (None, robot)]


def _factor_for(scales: ByRobot, robot: str) -> float:
    return prod(factor for name, factor in scales if name in (None, robot))


def _near(stamps: Array, rules: Sequence[Correction], times: Array) -> slice:
    """Return the part of a stream that can lie within ``times`` after the corrections."""
    reach = 1.0 + sum(1.5 * float(np.abs(shift_time(rule, times) - times).max()) for rule in rules)
    first, last = np.searchsorted(stamps, [times[0] - reach, times[-1] + reach])
    return slice(max(first - 1, 0), last + 1)


def _corrected_wheels(wheels: Wheels, robot: str, change: Change, times: Array) -> Wheels | None:
    """Return the longest unbroken run of steps within ``times``, with each move in the heading of its middle."""
    rules = _rules_for(change, "odometry", robot)
    part = _near(wheels.start, rules, times)
    start, end, move, turn, is_twist, is_aided, is_break, variance = wheels.select(part)
    turn = turn * np.where(is_aided, 1.0, _factor_for(change.turn_scales, robot))
    move = np.asarray(_factor_for(change.speed_scales, robot) * move * np.exp(-0.5j * turn * ~is_twist))
    for rule in rules:
        applies, (forward, lateral, sign) = start >= first_stamp(rule), axis_signs(rule)
        start, end = np.where(applies, shift_time(rule, start), start), np.where(applies, shift_time(rule, end), end)
        move = np.where(applies, forward * move.real + 1j * lateral * move.imag, move)
        turn = np.where(applies, sign * turn, turn)
    is_cut = (np.abs(start[1:] - end[:-1]) > MAX_ODOMETRY_GAP_S) | (end[1:] <= end[:-1]) | is_break[1:] | is_break[:-1]
    firsts = np.append(0, np.flatnonzero(is_cut) + 1)
    lasts = np.append(firsts[1:], len(start)) - 1
    overlaps = np.minimum(end[lasts], times[-1]) - np.maximum(start[firsts], times[0])
    if overlaps[best := int(overlaps.argmax())] <= 0:
        return None
    run = slice(firsts[best], lasts[best] + 1)
    return Wheels(start, end, move, turn, is_twist, is_aided, is_break, variance).select(run)


def _gyro_turns(streams: Streams, robot: str, change: Change, clock: Array) -> tuple[Array, float]:
    """Return the gyro's turn between the times of ``clock``, or NaN where it is silent, and the σ of its bias."""
    gyro, rules = streams.gyros[robot], _rules_for(change, "gyro", robot)
    part = _near(gyro.stamp, rules, clock[[0, -1]])
    stamp, rate = gyro.stamp[part], gyro.rate[part]
    # A delay between the two sensors changes which samples lie in a standstill.
    delay = sum(r.time_offset for r in _rules_for(change, "odometry", robot)) - sum(r.time_offset for r in rules)
    rest_stamp, rest_rate = gyro.measure_biases(stamp[0], stamp[-1], delay)
    for rule in rules:
        stamp, rate = _correct_rates(rule, stamp, rate)
        rest_stamp, rest_rate = _correct_rates(rule, rest_stamp, rest_rate)
    sigma = TUNING.unmeasured_bias_sigma
    if len(rest_stamp):  # The estimator also uses the latest standstill.
        latest = np.maximum(np.searchsorted(rest_stamp, stamp) - 1, 0)
        rate, sigma = rate - rest_rate[latest], TUNING.measured_bias_sigma
    held = np.diff(stamp)
    angle, heard = (
        np.diff(np.interp(clock, stamp, _running_sum(each))) for each in (rate[:-1] * held, held * (held <= 0.5))
    )
    return np.where(heard > np.diff(clock) / 2, angle, np.nan), sigma


def _correct_rates(rule: Correction, stamp: Array, rate: Array) -> tuple[Array, Array]:
    applies, corrected = stamp >= first_stamp(rule), axis_signs(rule)[2] * rate + rule.yaw_rate_offset
    return np.where(applies, shift_time(rule, stamp), stamp), np.where(applies, corrected, rate)

"""Chooses a few windows of a log, and returns the measurements of one of them after a change."""

import cmath
from collections import Counter, defaultdict
from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass, field, replace
from functools import cache
from itertools import chain
from math import inf
from typing import NamedTuple

import numpy as np
from numpy.typing import NDArray

from dgorl.configuration import Configuration, Correction, SensorName
from dgorl.estimator.sensors.gyro import GYRO, GyroFusion, build_context
from dgorl.measurements import Measurement, Movement, Odometry, Range, YawRate, known_at
from dgorl.se2 import Array
from dgorl.sensing.corrections import Corrector, first_stamp, shift_time
from dgorl.sensing.gyro_check import Context
from dgorl.sensing.witness import CollectedData
from dgorl.tools.diagnostics.repairs.streams import Change, Streams, as_entry
from dgorl.tools.diagnostics.repairs.tuning import TUNING

_REST_S = 3.0
"""A gyro's bias is taken from at most this many seconds of the last standstill before a window."""
_SHORTEST_REST_S = 1.0
"""A shorter stop is no standstill. The robot may still be turning, which would pass for a bias."""
_STEP_S, _STEP_RAD = 0.21, 0.2
"""Odometry steps are merged up to this duration and this turn."""


class Excerpt(NamedTuple):
    """Odometry with the gyros fused into it, heights, and ranges from ``start`` to ``end`` seconds.

    ``rested_at`` is the time from which the bias of each gyro is known.
    """

    start: float
    end: float
    others: Sequence[Measurement]
    ranges: Sequence[Range]
    rested_at: Mapping[str, float]


@dataclass(frozen=True, eq=False)
class Window:
    """A sample of the ranges of some ``members`` over about a minute."""

    streams: Streams
    members: frozenset[str]
    ranges: Sequence[Range]
    _fused: dict[object, tuple[list[Movement], float]] = field(default_factory=dict, repr=False)
    _cuts: dict[object, Excerpt] = field(default_factory=dict, repr=False)

    def without(self, names: Collection[str]) -> Window:
        """Return the window of the other members."""
        return Window(self.streams, self.members - set(names), self.ranges, self._fused)

    def cut(self, change: Change) -> Excerpt:
        """Return the measurements after a change. Fusion is slow, so most corrections are applied to its result."""
        if (key := (change.corrections, change.edits)) in self._cuts:
            return self._cuts[key]
        rules, count = change.corrections, len(change.corrections)
        while count and self._can_follow_fusion(rules[count - 1 :]):
            count -= 1
        fused = self._fuse(rules[:count])
        data = _corrector(rules[count:]).apply_all(m for m in (*fused.others, *fused.ranges))
        for edit in change.edits:
            data = map(edit, data)
        ranges, others = list[Range](), list[Measurement]()
        for m in data:
            if isinstance(m, Range):
                ranges += [m] * self.members.issuperset((m.robot, m.peer))
            elif isinstance(m, Movement) and m.robot not in self.members:
                continue
            else:
                others.append(m)
        start, end = _span(ranges, fused.start)
        others = [m for m in others if start - 1.0 <= known_at(m) and getattr(m, "start", start) <= end]
        return self._cuts.setdefault(key, Excerpt(start, end, others, ranges, fused.rested_at))

    def _can_follow_fusion(self, rules: Sequence[Correction]) -> bool:
        rule, ends = rules[0], np.array([self.ranges[0].stamp, self.ranges[-1].stamp])
        if sum(np.abs(shift_time(each, ends) - ends).max() for each in rules) > TUNING.margin_s:
            return False
        if "odometry" not in rule.sensors:
            return "gyro" not in rule.sensors
        keeps_turns = not rule.time_drift and ("gyro" in rule.sensors or not rule.time_offset)
        return keeps_turns or rule.robot not in self.streams.gyros

    def _fuse(self, rules: Sequence[Correction]) -> Excerpt:
        """Return the window after some corrections. A robot is fused again only if they change its own streams."""
        streams, robots = self.streams, sorted(self.members & self.streams.wheels.keys())
        ranges = [m for m in _corrector(rules).apply_all(self.ranges) if isinstance(m, Range)]
        start, end = _span(ranges, self.ranges[0].stamp)
        low, high = start - TUNING.margin_s, end + TUNING.margin_s
        raw = cache(lambda robot: _raw_motion(streams, robot, rules, low, high))
        team = cache(lambda: CollectedData(streams.configuration, chain(ranges, *map(raw, robots))))
        others: list[Measurement] = [m for m in streams.heights if low <= m.stamp <= high]
        rested_at = {}
        for robot in robots:
            key = robot, low, high, *(r for r in rules if r.robot in (None, robot) and r.sensors != ("range",))
            if key not in self._fused:
                self._fused[key] = _fuse_gyro(raw(robot), build_context(streams.configuration, robot, team))
            steps, rested_at[robot] = self._fused[key]
            others += steps
        return Excerpt(start, end, others, ranges, rested_at)


def _raw_motion(
    streams: Streams, robot: str, rules: Sequence[Correction], low: float, high: float
) -> list[Measurement]:
    """Return a robot's corrected gyro samples and odometry from ``low`` to ``high``, and at its last rest before."""
    wheels, gyro = streams.wheels[robot], streams.gyros.get(robot)
    ends, spans = _corrected(wheels.end, rules, "odometry", robot), [(low, high)]
    is_still = np.abs(wheels.move) + np.abs(wheels.turn) < GYRO.stationary_speed * (wheels.end - wheels.start)
    if gyro is not None and (rest := _find_last_rest(ends[ends < low], is_still[ends < low])):
        spans.append(rest)
    chosen: list[Measurement] = [wheels.steps[k] for k in _within(ends, spans)]
    if gyro is not None:
        samples = [gyro.samples[k] for k in _within(_corrected(gyro.stamp, rules, "gyro", robot), spans)]
        chosen = [*streams.usable(samples, rules), *chosen]
    return list(_corrector(rules).apply_all(chosen))


def _find_last_rest(ends: Array, is_still: NDArray[np.bool_]) -> tuple[float, float] | None:
    """Return the span in seconds of the last standstill that shows a gyro's bias, given the ends of some steps."""
    first, stop = np.flatnonzero(np.diff(is_still, prepend=False, append=False)).reshape(-1, 2).T
    lasting = np.flatnonzero(ends[stop - 1] - ends[first] >= _SHORTEST_REST_S)
    if not len(lasting):
        return None
    began, ended = ends[first[lasting[-1]]], ends[stop[lasting[-1]] - 1]
    return max(began + _SHORTEST_REST_S / 2, ended - _REST_S), ended


def _fuse_gyro(raw: Sequence[Measurement], context: Context) -> tuple[list[Movement], float]:
    """Return a robot's fused steps, and the time from which the bias of its gyro is known."""
    fusion, steps = GyroFusion(context), list[Movement]()
    for m in raw:
        if isinstance(m, YawRate):
            fusion.add(m)
        elif isinstance(m, Movement):
            step = fusion.fuse(m)
            steps[-1:] = _merged(steps[-1], step) if steps else [step]
    return steps, fusion.state.rested_at


def _merged(a: Movement, b: Movement) -> list[Movement]:
    """Return two successive steps as one if that loses nothing. Fast odometry would slow down every trial."""
    if b.end - a.start > _STEP_S or abs(b.start - a.end) > 1e-6 or (a.epoch, a.gyro_aided) != (b.epoch, b.gyro_aided):
        return [a, b]
    if isinstance(a, Odometry) and isinstance(b, Odometry):
        share = (b.end - b.start) / (b.end - a.start)
        return [replace(a, end=b.end, v=a.v + share * (b.v - a.v), omega=a.omega + share * (b.omega - a.omega))]
    if isinstance(a, Odometry) or isinstance(b, Odometry) or a.covariance or b.covariance:
        return [a, b]
    step = complex(a.dx, a.dy) + complex(b.dx, b.dy) * cmath.exp(1j * a.dtheta)
    whole = replace(a, end=b.end, dx=step.real, dy=step.imag, dtheta=a.dtheta + b.dtheta)
    return [whole] if abs(a.dtheta) + abs(b.dtheta) < _STEP_RAD else [a, b]


def _corrector(rules: Sequence[Correction]) -> Corrector:
    return Corrector(Configuration(corrections=tuple(map(as_entry, rules))))


def _span(ranges: Sequence[Range], default: float) -> tuple[float, float]:
    stamps = [m.stamp for m in ranges] or [default]
    return min(stamps), max(stamps)


def _corrected(stamps: Array, rules: Sequence[Correction], sensor: SensorName, robot: str) -> Array:
    for rule in rules:
        if sensor in rule.sensors and rule.robot in (None, robot):
            stamps = np.where(stamps >= first_stamp(rule), shift_time(rule, stamps), stamps)
    return stamps


def _within(stamps: Array, spans: Sequence[tuple[float, float]]) -> list[int]:
    return list(np.flatnonzero(np.any([(low <= stamps) & (stamps <= high) for low, high in spans], axis=0)))


def first_window(streams: Streams, names: Collection[str]) -> Window:
    """Return the window of some names at the beginning of the log."""
    ranges = streams.ranges[: np.searchsorted(streams.stamps, streams.stamps[0] + TUNING.window_s)]
    ranges = _thinned([m for m in ranges if m.robot in names and m.peer in names])
    return Window(streams, _choose_group(ranges, Counter()), ranges)


def choose_windows(streams: Streams, events: Sequence[float] = (), without: Collection[str] = ()) -> list[Window]:
    """Return windows that are spread over the log, and in which as many robots as possible drive and turn.

    Those that hold one of the times ``events`` are preferred. The names ``without`` are left out.
    """
    stamps = streams.stamps
    if len(stamps) < TUNING.least_ranges or stamps[-1] - stamps[0] < TUNING.shortest_log_s or not streams.wheels:
        return []
    duration = float(stamps[-1] - stamps[0]) + 1e-6
    length = duration / max(round(duration / TUNING.window_s), 1)
    tiles, firsts, counts = np.unique((stamps - stamps[0]) // length, return_index=True, return_counts=True)
    edges = stamps[0] + length * np.array([tiles, tiles + 1])
    travel, turning = np.array(
        [[np.diff(w.total(np.abs(x), edges), axis=0)[0] for x in (w.move, w.turn)] for w in streams.wheels.values()]
    ).swapaxes(0, 1)
    worth = np.sqrt(np.sqrt(travel * turning)).sum(axis=0) * np.minimum(counts, np.median(counts))
    for event in events:
        worth[(edges[0] <= event) & (event < edges[1])] = inf
    usable = np.flatnonzero((counts >= TUNING.least_ranges) & (travel.max(axis=0) >= TUNING.least_travel_m))
    parts = np.array_split(usable, min(TUNING.most_windows, len(usable))) if len(usable) else []
    chosen = [part[np.argmax(worth[part] >= 0.8 * worth[part].max())] for part in parts]
    uses, windows = Counter[str](), list[Window]()
    for k in range(TUNING.most_windows if chosen else 0):
        tile = chosen[k % len(chosen)]
        ranges = _thinned(streams.ranges[firsts[tile] : firsts[tile] + counts[tile]])
        members = _choose_group([m for m in ranges if m.robot not in without and m.peer not in without], uses)
        if members and (
            k < len(chosen) or not members <= uses.keys()
        ):  # A large team needs several groups at the same time.
            windows.append(Window(streams, members, [m for m in ranges if m.robot in members or m.peer in members]))
            uses.update(members)
    return windows


def _thinned(ranges: Sequence[Range]) -> list[Range]:
    """Return one range for each link and period. The first could always be of the same antenna, or the shortest."""
    bins = defaultdict[tuple[frozenset[str], float], list[Range]](list)
    for m in ranges:
        bins[frozenset((m.robot, m.peer)), m.stamp // TUNING.range_period_s].append(m)
    return sorted((own[int(k * 0.618 % 1 * len(own))] for k, own in enumerate(bins.values())), key=known_at)


def _choose_group(ranges: Sequence[Range], uses: Counter[str]) -> frozenset[str]:
    """Return a well-connected group, which prefers the names with few ``uses``."""
    ties, group = Counter(name for m in ranges for name in (m.robot, m.peer)), set[str]()
    while ties and len(group) < TUNING.most_members:
        group.add(max(sorted(ties), key=lambda name: ties[name] / (1 + uses[name]) ** 2))
        ties = Counter(
            b for m in ranges for a, b in ((m.robot, m.peer), (m.peer, m.robot)) if a in group and b not in group
        )
    return frozenset(group)

"""Recognizes values that a sensor reports when it has no measurement, in files, bags and live input alike.

:func:`invalid_value` checks one raw number. :func:`screen` checks a whole recording, and :class:`StreamScreen` checks
measurements as they arrive. :class:`PoseScreen` recognizes lost tracking in odometry that is given as poses. All of
them count what they reject by reason, so that the caller can report it. Ordinary outliers pass: the estimator's robust
kernels deal with those.
"""

from bisect import bisect_left, bisect_right
from collections import Counter, defaultdict
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from enum import Enum
from heapq import nlargest
from itertools import compress
from math import hypot, inf, isfinite, isnan, remainder, tau
from operator import attrgetter, itemgetter

from dgorl.measurements import Displacement, Measurement, Movement, Odometry, Range, Rssi
from dgorl.sensing.repeats import Run, Variation, follow

RSSI_SENTINELS_DBM = frozenset({0.0, -1.0, 127.0, -127.0, -128.0, 255.0})
"""RSSI values that radio drivers use for "not available"."""

RANGE_SENTINELS = (65.535, 655.35, 6553.5, 65535.0, 999.9, 999.99, 9999.0, 9999.9, 9999.99, 99999.0)
"""Range values that drivers use for "no measurement": the largest 16-bit number in common units, and all nines."""

LOST_TRACKING_VARIANCE = 9999.0
"""RTAB-Map publishes this position variance while it has lost tracking."""


@dataclass(frozen=True)
class _Thresholds:
    largest_range: float = 2e6
    """The largest plausible range. Larger values are saturated 32-bit numbers, whether in meters or millimeters."""
    largest_rssi_db: float = 200.0
    """The largest plausible magnitude of an RSSI value, in dB."""
    recorded_run_probability: float = 1e-7
    """Consecutive equal values in a recording count as stale if their probability by chance is below this."""
    live_run_probability: float = 1e-3
    """Consecutive equal values in live input count as stale below this probability.

    Waiting longer would let them pass.
    """
    live_run_duration_s: float = 0.15
    """Live values that repeat for less time are accepted, because fast sensors repeat more often than by chance."""
    recorded_travel_m: float = 0.3
    """Repeated values count as stale only if the robots traveled this far meanwhile, because stationary ones may
    repeat.
    """
    stationary_travel_m: float = 0.02
    """A robot that has traveled less than this counts as stationary."""
    saturation_count: int = 4
    """The most extreme value counts as saturated if it occurs this many times as often as any of the next values."""
    least_distinct_values: int = 8
    """Saturation is judged only for a sensor that reports this many different values."""
    rssi_floor_dbm: float = -99.0
    """Drivers report a value at or below this level when they receive nothing."""
    rssi_floor_margin_db: float = 20.0
    """A value at the RSSI floor is rejected, even if it occurs only once, when all others are this much stronger."""
    origin_radius: float = 0.1
    """A pose this close to the origin, in meters and radians, may be a restart of the odometry."""
    jump_speed: float = 5.0
    """A step to the origin that is faster than this, in m/s or rad/s, is a restart and not motion."""
    bridged_loss_s: float = 0.5
    """A loss of tracking up to this long is bridged. After a longer one, the new poses may be in another frame."""


_THRESHOLDS = _Thresholds()

_Link = tuple[str, str, str, str | None, str | None]
"""Identifies a series of measurements: their kind (range or rssi), the two robots and the two antennas."""

_SCREENED = (Range, Rssi)
_END = attrgetter("end")
_STAMP_AND_VALUE = itemgetter(0, 2)
_NAMES = {"range": "range", "rssi": "RSSI"}


def invalid_value(kind: str, value: float | None) -> str | None:
    """Return the reason why a raw value is not a measurement, or None if it may be one.

    ``kind`` is ``range``, ``rssi`` or the name of any other quantity, and ``value`` is None for an empty field. Call
    this before constructing a measurement, because the constructors raise an error for NaN and negative ranges.
    """
    name = _NAMES.get(kind, kind)
    if value is None:
        return f"empty {name}"
    if not isfinite(value):
        return f"{name} is {'NaN' if isnan(value) else 'infinite'}"
    if kind == "range":
        if value <= 0:
            return "zero range" if value == 0 else "negative range"
        if value >= _THRESHOLDS.largest_range:
            return "saturated range"
        # The tolerance allows for values that were stored as 32-bit floats.
        if value > 65 and any(abs(value - sentinel) < 1e-7 * sentinel for sentinel in RANGE_SENTINELS):
            return f"saturated range of {value:g}"
    elif kind == "rssi":
        if value in RSSI_SENTINELS_DBM:
            return f'RSSI of {value + 0:g} dBm, which means "not available"'
        if abs(value) >= _THRESHOLDS.largest_rssi_db:
            return f"RSSI beyond ±{_THRESHOLDS.largest_rssi_db:g} dBm"
    return None


_POSITIVE_RSSI = "RSSI above 0 dBm"


def _stale_reason(kind: str) -> str:
    return f"stale {_NAMES[kind]} that repeats the previous value"


def _link_and_value(m: Range | Rssi) -> tuple[_Link, float]:
    if isinstance(m, Range):
        return ("range", m.robot, m.peer, m.from_antenna, m.to_antenna), m.range
    return ("rssi", m.receiver, m.transmitter, None, None), m.dbm


def _distance_of(step: Movement) -> float:
    return hypot(step.dx, step.dy) if isinstance(step, Displacement) else abs(step.v) * (step.end - step.start)


class StreamScreen:
    """Rejects invalid and stale ranges and RSSI values as they arrive. ``skipped`` counts them by reason.

    Pass the odometry to it too. Odometry is always accepted, and shows whether the robots moved while a value repeated.
    """

    MOST_LINKS = 10_000
    """The largest number of links that are remembered.

    It bounds memory use if the input keeps introducing new names.
    """

    def __init__(self, skipped: Counter[str] | None = None) -> None:
        self.skipped: Counter[str] = Counter() if skipped is None else skipped
        self._runs: dict[_Link, tuple[Run, float]] = {}
        """The latest run of each link, and the distance that its robots had traveled when the run began."""
        self._stale_since: dict[_Link, float] = {}
        self._variation: dict[str, Variation] = defaultdict(Variation)
        self._travel: dict[str, float] = {}
        self._positive_rssi_lead = 0

    def accept(self, measurement: Measurement) -> bool:
        """Return whether the measurement should be used, and count it in ``skipped`` if not."""
        if isinstance(measurement, Movement):
            self._travel[measurement.robot] = self._travel.get(measurement.robot, 0.0) + _distance_of(measurement)
        if not isinstance(measurement, _SCREENED):
            return True
        link, value = _link_and_value(measurement)
        reason = invalid_value(link[0], value)
        if reason is None and link[0] == "rssi":
            self._positive_rssi_lead += 1 if value > 0 else -1
            if value > 0 >= self._positive_rssi_lead:
                reason = _POSITIVE_RSSI
        if reason is None and self._is_stale(link, measurement.stamp, value):
            reason = _stale_reason(link[0])
        if reason is not None:
            self.skipped[reason] += 1
        return reason is None

    def _is_stale(self, link: _Link, stamp: float, value: float) -> bool:
        if link not in self._runs and len(self._runs) >= self.MOST_LINKS:
            self._runs.clear()
            self._stale_since.clear()
        before, travel_at_start = self._runs.get(link, (Run(), 0.0))
        if before.value is not None and stamp <= before.until:  # A late or doubled value is no repetition.
            return value == before.value and stamp >= self._stale_since.get(link, inf)
        run, variation = follow(before, self._variation[link[0]], [(stamp, value)])
        travel = self._travel.get(link[1], 0.0) + self._travel.get(link[2], 0.0)
        self._variation[link[0]] = variation
        self._runs[link] = run, travel_at_start if value == before.value else travel
        if not run.repeats:
            self._stale_since.pop(link, None)
        elif self._is_improbable(link, run, variation, travel - travel_at_start):
            self._stale_since.setdefault(link, stamp)
            return True
        return False

    def _is_improbable(self, link: _Link, run: Run, variation: Variation, travel: float) -> bool:
        """Return whether a working sensor would not repeat a value like that while its robots travel so many meters."""
        if run.probability(variation) >= _THRESHOLDS.live_run_probability:
            return False
        if run.until - run.since < _THRESHOLDS.live_run_duration_s:
            return False
        if travel > _THRESHOLDS.stationary_travel_m:
            return True
        peer_may_move = any(robot not in self._travel for robot in link[1:3])
        return peer_may_move and variation.is_noise_dominated


class _Odometers:
    """The distance that the robots of a recording have traveled, which is summed only where it is asked for."""

    def __init__(self, steps: Mapping[str, Sequence[Movement]]) -> None:
        self._steps = steps

    def travel(self, link: _Link, start: float, end: float) -> float:
        """Return the distance in meters that both robots of a link traveled between two times."""
        return sum(
            _distance_of(step)
            for steps in (self._steps.get(robot, []) for robot in link[1:3])
            for step in steps[bisect_right(steps, start, key=_END) : bisect_right(steps, end, key=_END)]
        )


_Sample = tuple[float, int, float]
"""One measurement of a link: its timestamp, its index in the recording, and its value."""


def screen(
    measurements: Sequence[Measurement], skipped: Counter[str], odometry: Mapping[str, Sequence[Movement]] | None = None
) -> list[Measurement]:
    """Return the measurements of a recording without invalid, saturated and stale ranges and RSSI values.

    The measurements may come in any order, which is kept. Include the odometry, which shows whether a repeated value
    can be right. Of a sequence of stale values, only the first is kept. The rejected measurements are counted by reason
    in ``skipped``. A caller that has each robot's ``odometry`` in the order of time can pass it separately instead.
    """
    reasons: dict[int, str] = {}
    kinds: dict[str, dict[_Link, list[_Sample]]] = defaultdict(lambda: defaultdict(list))
    steps: dict[str, list[Movement]] = defaultdict(list)
    for index, m in enumerate(measurements):
        if isinstance(m, (Odometry, Displacement)):
            steps[m.robot].append(m)
        elif isinstance(m, _SCREENED):
            link, value = _link_and_value(m)
            if reason := invalid_value(link[0], value):
                reasons[index] = reason
            else:
                kinds[link[0]][link].append((m.stamp, index, value))
    odometers = _Odometers(odometry or {robot: sorted(own, key=_END) for robot, own in steps.items()})
    for kind, links in kinds.items():
        for samples in links.values():
            samples.sort()
        for find in (_positive_rssi, _saturated, _stale):
            found = dict(find(kind, links, odometers))
            if found:
                reasons |= found
                for samples in links.values():
                    samples[:] = [sample for sample in samples if sample[1] not in found]
    skipped.update(reasons.values())
    is_kept = [True] * len(measurements)
    for index in reasons:
        is_kept[index] = False
    return list(compress(measurements, is_kept))


def _positive_rssi(kind: str, links: dict[_Link, list[_Sample]], _: _Odometers) -> Iterator[tuple[int, str]]:
    """Yield (index, reason) for each positive RSSI value, unless most are positive: some radios use their own scale."""
    if kind == "rssi":
        positive = [index for samples in links.values() for _, index, value in samples if value > 0]
        if 2 * len(positive) <= sum(map(len, links.values())):
            yield from ((index, _POSITIVE_RSSI) for index in positive)


def _repeats(links: dict[_Link, list[_Sample]]) -> tuple[dict[_Link, list[Run]], Variation]:
    """Return the runs of repeated values of each link, and the variation of all links together."""
    variation = Variation()
    runs: dict[_Link, list[Run]] = {link: [] for link in links}
    for link, samples in links.items():
        last, variation = follow(Run(), variation, map(_STAMP_AND_VALUE, samples), runs[link])
        runs[link].append(last)
    return runs, variation


def _saturated(kind: str, links: dict[_Link, list[_Sample]], odometers: _Odometers) -> Iterator[tuple[int, str]]:
    """Yield (index, reason) for each value at the sensor's saturation limit.

    The longest range or the weakest RSSI counts as that limit if moving robots report exactly that value again and
    again.
    """
    sign = 1 if kind == "range" else -1
    counts = Counter(sign * value for samples in links.values() for _, _, value in samples)
    if len(counts) < _THRESHOLDS.least_distinct_values:
        return
    limit, *neighbors = nlargest(6, counts)
    if kind == "rssi" and limit >= max(-_THRESHOLDS.rssi_floor_dbm, neighbors[0] + _THRESHOLDS.rssi_floor_margin_db):
        reason = f"RSSI of {-limit:g} dBm, far below all other values"
        yield from ((index, reason) for samples in links.values() for _, index, value in samples if value == -limit)
        return
    is_isolated = limit > 1.5 * neighbors[0] if kind == "range" else limit > neighbors[0] + 10
    needed = 2 if is_isolated else _THRESHOLDS.saturation_count * max(counts[value] for value in neighbors)
    if counts[limit] <= needed:
        return
    indices, while_moving = [], 0
    for link, samples in links.items():
        hits = [(stamp, index) for stamp, index, value in samples if sign * value == limit]
        if len(hits) < len(samples):  # A link with a single value may join robots at a fixed distance.
            indices += [index for _, index in hits]
            while_moving += sum(odometers.travel(link, t - 0.5, t) > _THRESHOLDS.stationary_travel_m for t, _ in hits)
    if while_moving > needed and (is_isolated or _repeats(links)[1].repeat_probability < 0.5):
        reason = f"saturated range of {limit:g}" if kind == "range" else f"saturated RSSI of {-limit:g} dBm"
        yield from ((index, reason) for index in indices)


def _stale(kind: str, links: dict[_Link, list[_Sample]], odometers: _Odometers) -> Iterator[tuple[int, str]]:
    """Yield (index, reason) for each value that repeats more often than chance explains while the robots moved."""
    runs, variation = _repeats(links)
    for link, samples in links.items():
        for run in runs[link]:
            if (
                run.probability(variation) < _THRESHOLDS.recorded_run_probability
                and odometers.travel(link, run.since, run.until) > _THRESHOLDS.recorded_travel_m
            ):
                during = samples[bisect_left(samples, (run.since,)) : bisect_right(samples, (run.until, inf))]
                equal = [index for _, index, value in during if value == run.value]
                yield from ((index, _stale_reason(kind)) for index in equal[1:])


class PoseVerdict(Enum):
    """Whether a pose from a robot's odometry continues its trajectory, begins a new one, or is invalid."""

    CONTINUES = "continues"
    """The step from the previous valid pose to this one is motion."""
    RESTARTS = "restarts"
    """The pose is valid, but the step to it is not motion. Leave a gap in the odometry."""
    INVALID = "invalid"
    """The pose is not valid, for example because tracking was lost. Leave it out."""


class PoseScreen:
    """Recognizes lost tracking and restarts in one robot's odometry poses, which must come in the order of time."""

    def __init__(self, skipped: Counter[str] | None = None) -> None:
        self.skipped: Counter[str] = Counter() if skipped is None else skipped
        self._last: tuple[float, Sequence[float]] | None = None
        self._is_lost = self._has_tracked = False

    def judge(self, stamp: float, pose: Sequence[float] | None, variance: float = 0.0) -> PoseVerdict:
        """Classify the next odometry pose (x, y, yaw), in meters and radians at ``stamp`` seconds.

        Pass None for a pose without a valid quaternion. ``variance`` is the variance of x, if the sensor reports one.
        The first valid pose gives ``RESTARTS``.
        """
        is_flagged = variance == LOST_TRACKING_VARIANCE and self._has_tracked
        self._has_tracked |= variance != LOST_TRACKING_VARIANCE
        if pose is None or is_flagged or not isfinite(sum(pose)):
            return self._lose()
        if self._last is None:
            self._last, self._is_lost = (stamp, pose), False
            return PoseVerdict.RESTARTS
        last_stamp, last = self._last
        step = max(hypot(pose[0] - last[0], pose[1] - last[1]), abs(remainder(pose[2] - last[2], tau)))
        is_at_origin = max(map(abs, pose)) < _THRESHOLDS.origin_radius
        elapsed = stamp - last_stamp
        longest_step = _THRESHOLDS.origin_radius + _THRESHOLDS.jump_speed * min(elapsed, 0.1)
        has_jumped = is_at_origin and step > longest_step and (self._is_lost or step > _THRESHOLDS.jump_speed * elapsed)
        if not any(pose) and any(last) and (has_jumped or self._is_lost):
            return self._lose()
        restarts = has_jumped or (self._is_lost and elapsed > _THRESHOLDS.bridged_loss_s)
        if restarts and not self._is_lost:
            self.skipped["odometry step that jumps back to the origin"] += 1
        self._last, self._is_lost = (stamp, pose), False
        return PoseVerdict.RESTARTS if restarts else PoseVerdict.CONTINUES

    def _lose(self) -> PoseVerdict:
        self._is_lost = True
        self.skipped["invalid odometry pose (tracking was lost)"] += 1
        return PoseVerdict.INVALID

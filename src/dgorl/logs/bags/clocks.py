"""Puts the timestamps of all streams of a bag on one clock.

A stream is the messages of one sensor. A message has a header timestamp from its sender and a recording time from the
recorder. Header timestamps are free of network delay, so they are kept wherever they agree with one another. The
smallest delays of a stream show the offset of its clock. A stream with a constant offset is shifted, and recording
times are the last resort.

An offset below 0.15 s, or below 1.5 s with jitter, counts as latency. A bag whose clocks were all set back is refused.
"""

from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field, replace
from itertools import chain
from typing import NamedTuple

import numpy as np

from dgorl.io.dates import date_suffix
from dgorl.se2 import Array


@dataclass(frozen=True)
class _Limits:
    """Thresholds for comparing the clocks of a bag's topics. All values are in seconds unless stated otherwise."""

    steady: float = 0.25
    """A clock counts as steady if the smallest delay from header to recording varies less than this over the bag."""
    smallest_offset: float = 0.15
    """If the delays of two sensors differ by less than this, the difference is attributed to latency."""
    largest_latency: float = 1.5
    """If the delays of two sensors differ by more than this, the difference is attributed to a clock offset."""
    latency_per_jitter: float = 20.0
    """A difference in delay between those two limits is latency if it is less than this multiple of the jitter.

    Networks and processing pipelines jitter, and clock offsets do not.
    """
    step: float = 1.0
    """If header timestamps jump this far between two messages, the sender's clock is assumed to have been set."""
    stray: float = 60.0
    """A single timestamp that is this far from the sensor's other timestamps is treated as invalid."""


_LIMITS = _Limits()
_STEP_MESSAGES = 5
"""A step of a clock lasts for at least this many messages, unlike the delay of one of them."""

Pairs = Sequence[tuple[int, int]]
"""The header timestamp and the recording time of some messages, in nanoseconds and in the order of recording."""


class StreamTimes(NamedTuple):
    """The header and recording times of a sample of one sensor's messages. ``robot`` is the sender, if it is known."""

    pairs: Pairs
    robot: str | None
    is_odometry: bool


@dataclass(frozen=True)
class _Delay:
    """Statistics of the delay from one sensor's header timestamps to its recording times, in seconds."""

    lowest: float
    jitter: float
    is_steady: bool
    has_steps: bool


@dataclass
class Clocks:
    """Converts a message's header timestamp or recording time to the one clock that the whole log uses.

    ``shifts`` holds the nanoseconds to add to the header timestamps of each sensor. Sensors without a shift use
    recording times, which ``timeline`` converts. ``strays`` counts the header timestamps that were missing or far off,
    and were therefore replaced by recording times.
    """

    shifts: dict[str, int] = field(default_factory=dict)
    timeline: Callable[[int], int] = int
    notes: list[str] = field(default_factory=list)
    checks_strays: bool = False
    strays: int = 0
    latched: set[str] = field(default_factory=set)

    def add_latched(self, stream: str, odometry: str) -> None:
        """Put a stream on the clock of its robot's ``odometry``, because an old message says nothing about its own."""
        self.latched.add(stream)
        if odometry in self.shifts:
            self.shifts[stream] = self.shifts[odometry]

    def stamp(self, stream: str, header: int, recorded: int) -> int:
        """Return the timestamp of a message in nanoseconds. ``header`` is 0 if the message has none."""
        shift = self.shifts.get(stream)
        if shift is None:
            return self.timeline(recorded)
        is_checked = self.checks_strays and stream not in self.latched
        if not header or (is_checked and abs(header + shift - self.timeline(recorded)) > _LIMITS.stray * 1e9):
            self.strays += 1
            return self.timeline(recorded)
        return header + shift


class RecorderClockError(ValueError):
    """The recorder's clock was set back, and the header timestamps cannot replace it."""


def align_clocks(streams: Mapping[str, StreamTimes], all_pairs: Callable[[str], Pairs], *, trust: bool) -> Clocks:
    """Decide for each sensor's stream whether to keep its header timestamps, shift them, or use recording times.

    With ``trust``, all header timestamps are kept as they are. ``all_pairs`` returns the header and recording times of
    every message of a stream, which are needed if the bag uses simulated time. Raises RecorderClockError.
    """
    clocks = Clocks(checks_strays=not trust)
    stuck = [] if trust else [name for name, stream in streams.items() if _is_stuck(stream)]
    clocks.notes += [f"The header timestamps of {name} repeat, so its recording times are used." for name in stuck]
    given = streams
    streams = {name: stream for name, stream in streams.items() if stream.pairs and name not in stuck}
    if not streams:
        return clocks
    delays = {name: _delay(stream.pairs, int) for name, stream in streams.items()}
    odometry = [name for name, stream in streams.items() if stream.is_odometry]
    if odometry and not any(delays[name].is_steady for name in odometry):
        complete = [all_pairs(name) for name in odometry]
        if all(steps := [_find_recorder_steps(pairs) for pairs in complete]):
            return _keep_headers(given, max(steps, key=len), trust=trust)
        timeline = _interpolation(sorted(chain(*complete), key=lambda pair: pair[1]))
        simulated = {name: _delay(stream.pairs, timeline) for name, stream in streams.items()}
        has_steps = any(_delay(pairs, int).has_steps for pairs in complete)
        if not has_steps and all(simulated[name].is_steady for name in odometry):
            clocks.timeline, delays = timeline, simulated
            clocks.notes.append("The header timestamps run at another rate than the recorder's clock, as simulated "
                                "time does. Results are on the clock of the headers.")  # fmt: skip
    base = _reference(delays, odometry)
    if abs(base.lowest) > _LIMITS.largest_latency:
        to_headers, offset = clocks.timeline, round(base.lowest * 1e9)
        clocks.timeline = lambda recorded: to_headers(recorded) - offset
    else:
        offset = 0
    agreeing = {name for name, delay in delays.items() if trust or _agrees(delay, base)}
    synchronized_robots = {streams[name].robot for name in agreeing} - {None}
    for name, delay in delays.items():
        difference = delay.lowest - base.lowest
        is_slow_sensor = streams[name].robot in synchronized_robots and 0 < difference < _LIMITS.step
        if name in agreeing or (is_slow_sensor and delay.is_steady):
            clocks.shifts[name] = 0
        elif delay.is_steady:
            clocks.shifts[name] = round(difference * 1e9)
            clocks.notes.append(
                f"The timestamps of {name} are {abs(difference):.2f} s {'behind' if difference > 0 else 'ahead of'} "
                "the others, so they were shifted. To keep them, set `stamps: header` in a topic map."
            )
        else:
            clocks.notes.append(f"The header timestamps of {name} jump or drift, so its recording times are used.")
    return clocks


def _find_recorder_steps(pairs: Pairs) -> dict[int, int]:
    """Return how far the recorder's clock was set back at some header timestamps of the odometry, in nanoseconds.

    There, the headers continue evenly, and all following messages seem to be recorded earlier. If the sender's clock is
    set back instead, its headers have a gap, or those of its two periods alternate.
    """
    headers, recorded = np.array(sorted(pairs)).T
    delays = recorded - headers
    spacings = np.diff(headers)
    least = _LIMITS.steady * 1e9
    steps = {}
    for k in (np.flatnonzero(np.diff(recorded) < -least / 2) + 1).tolist():
        before, after = delays[max(k - _STEP_MESSAGES, 0) : k], delays[k : k + _STEP_MESSAGES]
        if before.min() - after.max() > least / 2 and spacings[k - 1] < _STEP_MESSAGES * np.median(spacings):
            steps[int(headers[k])] = int(before.min() - after.min())
    return steps


def _keep_headers(streams: Mapping[str, StreamTimes], steps: Mapping[int, int], *, trust: bool) -> Clocks:
    """Return the clocks of a bag whose recorder's clock was set back. Only its headers show the order of messages."""
    what = f"recorder's clock was set back by {sum(steps.values()) * 1e-9:.2f} s at t = {min(steps) * 1e-9:.1f} s"
    what += date_suffix(min(steps) * 1e-9)
    delays = {}
    for name, stream in streams.items():
        if stream.pairs and (trust or not _is_stuck(stream)):
            pairs = [(h, time + sum(size for at, size in steps.items() if h >= at)) for h, time in sorted(stream.pairs)]
            delays[name] = _delay(pairs, int)
    base = _reference(delays, [name for name in delays if streams[name].is_odometry])
    unusable = [name for name in streams if name not in delays or not _agrees(delays[name], base)]
    if unusable and not trust:
        raise RecorderClockError(
            f"the {what}, and {unusable[0]} has no header timestamps that agree with the others; "
            "split the bag there, or set `stamps: header` in a topic map to keep all timestamps as they are"
        )
    return Clocks(dict.fromkeys(delays, 0), notes=[f"The {what}, so the header timestamps are used."])


def _is_stuck(stream: StreamTimes) -> bool:
    """Return whether a sensor's header timestamps are constant or too coarse to use.

    The test is less strict for sensors other than odometry, because several ranges may share one timestamp.
    """
    distinct = len({header for header, _ in stream.pairs})
    return len(stream.pairs) > 20 and distinct < (0.4 if stream.is_odometry else 0.03) * len(stream.pairs)


def _delay(pairs: Pairs, timeline: Callable[[int], int]) -> _Delay:
    delays = np.array([(timeline(recorded) - header) * 1e-9 for header, recorded in pairs])
    headers = np.array([(header - pairs[0][0]) * 1e-9 for header, _ in pairs])
    is_stray = np.abs(delays - np.median(delays)) > _LIMITS.stray
    if is_stray.mean() < 0.02:
        delays, headers = delays[~is_stray], headers[~is_stray]
    windows = np.array_split(delays, int(np.clip(len(delays) // 20, 1, 6)))
    floors = [_floor(window) for window in windows]
    goes_back = np.diff(headers) < -_LIMITS.step / 2
    is_interleaved = goes_back.sum() > 0.2 * len(delays) and len(delays) > 10  # Several clocks share the stream.
    return _Delay(
        lowest=min(floors),
        jitter=float(np.median([np.median(window) - floor for window, floor in zip(windows, floors, strict=True)])),
        is_steady=bool(np.ptp(floors) < _LIMITS.steady) and not is_interleaved,
        has_steps=bool(goes_back.any() or (np.diff(delays) < -_LIMITS.step).any()),
    )


def _floor(delays: Array) -> float:
    return float(np.quantile(delays, 0.05, method="lower"))


def _reference(delays: Mapping[str, _Delay], odometry: Sequence[str]) -> _Delay:
    """Choose the clock that most sensors share, and return the header-to-recording delay of a sensor on it.

    A clock that all robots' odometry shares is preferred. Ties go to the clock that is nearest to the recorder's.
    """
    steady = [delay for delay in delays.values() if delay.is_steady]

    def support(candidate: _Delay) -> tuple[bool, int, float]:
        is_shared_by_all_robots = len(odometry) > 1 and all(_agrees(delays[name], candidate) for name in odometry)
        return is_shared_by_all_robots, sum(_agrees(delay, candidate) for delay in steady), -abs(candidate.lowest)

    return max(steady, key=support, default=_Delay(0.0, 0.0, is_steady=True, has_steps=False))


def _agrees(delay: _Delay, base: _Delay) -> bool:
    """Return whether two sensors can be on the same clock.

    They can if network latency explains the difference between their delays from header timestamp to recording time.
    """
    if not delay.is_steady:  # A queue that builds up delays messages, but leaves their timestamps correct.
        return not delay.has_steps and _agrees(replace(delay, is_steady=True), base)
    earlier, later = sorted((delay, base), key=lambda one: one.lowest)
    if earlier.lowest < -_LIMITS.smallest_offset and later.lowest >= 0:  # No message arrives before it is sent.
        return False
    latency = min(max(_LIMITS.latency_per_jitter * later.jitter, _LIMITS.smallest_offset), _LIMITS.largest_latency)
    return later.lowest - earlier.lowest <= latency


def _interpolation(pairs: Pairs) -> Callable[[int], int]:
    """Return a function that interpolates header time from recording time, and extrapolates at the mean rate."""
    header_origin, origin = pairs[0]
    # The newest timestamp so far is the best estimate of the clock, because any one stream may be delayed.
    headers = np.maximum.accumulate(np.array([header - header_origin for header, _ in pairs], dtype=float))
    recorded = np.array([time - origin for _, time in pairs], dtype=float)
    rate = headers[-1] / max(recorded[-1], 1.0)

    def to_header(time: int) -> int:
        inside = min(max(time - origin, 0.0), recorded[-1])
        return header_origin + round(float(np.interp(inside, recorded, headers) + rate * (time - origin - inside)))

    return to_header

"""Refuses tables whose clock wrapped, restarted, was set back or was rounded, because sorting would mix their periods.

A stream is the rows of one robot, or of one pair of antennas. Rows may come in any order, so a step back in time is
no fault by itself. The measured values show whether two periods of a stream describe the same motion.
"""

from collections import defaultdict
from collections.abc import Iterator
from math import log2
from pathlib import Path
from typing import NamedTuple

import numpy as np
from numpy.typing import NDArray

from dgorl.errors import LogError
from dgorl.logs import layouts
from dgorl.logs.account import ReadReport
from dgorl.logs.columns import Layout
from dgorl.logs.stamps import PAUSE
from dgorl.logs.table import Table
from dgorl.se2 import Array

_STEP_S = 1.0
"""A shorter step back in time is the jitter of a logger."""
_MOST_STEPS, _MOST_STEP_SHARE = 10, 0.05
"""A stream is unsorted if it steps back more often than this, and in more than this share of its rows."""
_LEAST_ROWS = 5
"""Fewer rows are late arrivals, and not a period of their own."""
_ROUGHER, _ROUGHER_BETWEEN_FILES = 2.0, 6.0
"""Two periods hold different motions if sorting them together makes the values change this many times as much.

Two files more often hold different sources, so they need stronger evidence.
"""
_LARGEST_OFFSETS = {"range": 3.0, "rssi": 30.0}
"""The two ends of a link, its channels and its NLOS rows may differ by a constant of this many meters or dB."""
_CONTINUOUS = 3.0
"""One row continues another if they differ by at most this many times the usual change from row to row."""
_LONGEST_PAUSE_S = 3600.0
"""A longer pause between swapped parts is taken for a restart, whatever their values are."""
_DOUBLED_RATE = 1.6
"""Odometry has one source, so a period with this many times the usual number of rows was recorded twice."""
_COUNTER_BITS = (16, 24, 31, 32, 40)
_COARSE_S, _COARSE_DRIFT = 2.0, 3.0
"""Timestamps are rounded if they move in such steps, and the values change this many times as much within a step as
from its last row to the next. Finer rounding only adds noise, which the doctor reports."""
_SPLIT = "correct the timestamps from this line on, or split the log there"
_SORT = "sort the rows by time only if every timestamp is right and the rows were just written out of order"


class _Stream(NamedTuple):
    """The ``stamps`` (N,) in seconds and the measured ``values`` (N, K) of a stream, in the order of the file."""

    name: str
    path: Path
    lines: NDArray[np.int64]
    stamps: Array
    values: Array
    largest_offsets: Array
    """The constant (K,) by which two sources of the same motion may differ."""

    def take(self, rows: slice | NDArray[np.bool_] | NDArray[np.intp]) -> _Stream:
        return self._replace(lines=self.lines[rows], stamps=self.stamps[rows], values=self.values[rows])

    def error(self, what: str) -> LogError:
        return LogError(self.path, int(self.lines[0]), what)


class ClockCheck:
    """Checks the tables of one log. It keeps their streams, because a logger may begin a new file after a restart."""

    def __init__(self, report: ReadReport) -> None:
        self._report = report
        self._earlier = defaultdict[tuple[Layout, str, int], list[_Stream]](list)

    def check(self, table: Table, ticks_per_second: int, *, is_odometry: bool) -> None:
        """Raise LogError at the first line at which the clock of a table went back. A doubtful step gets a note."""
        errors = list[LogError]()
        doubtful_lines = list[int]()
        for stream in map(_oldest_first, _split_into_streams(table, ticks_per_second)):
            for before, after in _split_at_steps(stream):
                if error := _judge_step(stream, before, after, ticks_per_second, is_odometry=is_odometry):
                    errors.append(error)
                elif len(after.stamps) >= _LEAST_ROWS and before.stamps[-1] > after.stamps[_LEAST_ROWS - 1]:
                    doubtful_lines.append(int(after.lines[0]))
            if not is_odometry:  # Odometry files may not overlap at all.
                errors += self._compare_with_other_files(table.layout, stream)
        if errors:
            raise min(errors, key=lambda error: error.line or 0)
        if doubtful_lines:
            self._report.note(
                f"{table.path.name}:{min(doubtful_lines)}: time runs backwards here, so the rows are sorted. "
                "Rows that are only grouped, as by channel or link, need no action. "
                f"If the clock was set or restarted, {_SPLIT}."
            )

    def _compare_with_other_files(self, layout: Layout, stream: _Stream) -> Iterator[LogError]:
        earlier = self._earlier[layout, stream.name, stream.values.shape[1]]
        for other in earlier:
            if (shared := _find_overlap(other, stream)) and _has_other_motion(other, stream, _ROUGHER_BETWEEN_FILES):
                yield shared[1].error(
                    f"time runs backwards for {stream.name}: {other.path.name} has other values for the same period; "
                    "if the logger restarted, correct the timestamps, or put the two files into separate logs"
                )
        earlier.append(stream)


def check_resolution(table: Table, ticks_per_second: int) -> None:
    """Raise LogError if the timestamps of a table are rounded to several seconds."""
    written = np.unique(table.numbers["t" if "t" in table else "start"])
    if len(written) < 2 or (step := float(np.diff(written).min())) < _COARSE_S * ticks_per_second:
        return
    with np.errstate(over="ignore"):
        single = written.astype(np.float32)
    is_float32 = np.array_equal(single, written) and step <= np.spacing(np.abs(single).max())
    for stream in _split_into_streams(table, ticks_per_second):
        starts = np.flatnonzero(np.diff(stream.stamps, prepend=-np.inf))
        if len(starts) < 2 or len(stream.stamps) < _LEAST_ROWS * len(starts):
            continue
        within = np.maximum.reduceat(stream.values, starts) - np.minimum.reduceat(stream.values, starts)
        across = np.abs(stream.values[starts[1:]] - stream.values[starts[1:] - 1]).mean()
        # The extremes of mere noise lie about two of its changes from its mean.
        noise = 2 * np.abs(np.diff(stream.values, axis=0)).mean()
        if is_float32 or within.mean() > _COARSE_DRIFT * max(across, noise):
            raise stream.error(
                f"the timestamps are rounded to steps of {step / ticks_per_second:g} s, so about "
                f"{len(stream.stamps) // len(starts)} rows of {stream.name} have the same timestamp; "
                "export them again with all their digits, and never store them as float32"
            )


def _split_into_streams(table: Table, ticks_per_second: int) -> Iterator[_Stream]:
    names = [table.texts[key] for key in ("robot", "from", "from_antenna", "to", "to_antenna") if key in table]
    unmeasured = {"t", "start", "end", "sigma", "variance", layouts.NLOS_PROBABILITY.name}
    measured = {key: c for key, c in table.numbers.items() if key not in unmeasured and np.isfinite(c).any()}
    if not measured:
        return
    # Clipping keeps the sums of corrupt values finite, which a later check refuses.
    values = np.nan_to_num(np.column_stack(list(measured.values()))).clip(-1e100, 1e100)
    largest_offsets = np.array([_LARGEST_OFFSETS.get(key, 0.0) for key in measured])
    stamps = table.numbers["t" if "t" in table else "start"].clip(-1e100, 1e100) / ticks_per_second
    order = np.lexsort([column.codes for column in names])
    is_new = np.any([np.diff(column.codes[order]) for column in names], axis=0)
    for rows in np.split(order, np.flatnonzero(is_new) + 1):
        name = "/".join(filter(None, (column[rows[0]] for column in names)))
        yield _Stream(name, table.path, table.lines[rows], stamps[rows], values[rows], largest_offsets)


def _oldest_first(stream: _Stream) -> _Stream:
    """Return a stream in reverse if it was written newest first."""
    steps = np.diff(stream.stamps)
    return stream.take(slice(None, None, -1)) if np.sum(steps < 0) > 2 * np.sum(steps > 0) else stream


def _split_at_steps(stream: _Stream) -> Iterator[tuple[_Stream, _Stream]]:
    """Yield the rows before and after each step back in time, up to the next steps, unless the stream is unsorted."""
    steps = (np.flatnonzero(np.diff(stream.stamps) < -_STEP_S) + 1).tolist()
    if len(steps) > _MOST_STEPS:
        changes = np.diff(stream.values[:, 0])
        is_sorted_by_value = changes.min() >= 0 or changes.max() <= 0
        if is_sorted_by_value or len(steps) > _MOST_STEP_SHARE * len(stream.stamps):
            return
    bounds = [0, *steps, len(stream.stamps)]
    for first, step, end in zip(bounds, steps, bounds[2:], strict=False):
        yield stream.take(slice(first, step)), stream.take(slice(step, end))


def _judge_step(
    stream: _Stream, before: _Stream, after: _Stream, ticks_per_second: int, *, is_odometry: bool
) -> LogError | None:
    """Return the error for a step back in time, or None if the rows may only be out of order."""
    if min(len(before.stamps), len(after.stamps)) < _LEAST_ROWS:
        return None
    last, first = float(before.stamps[-1]), float(after.stamps[0])
    spacings = np.diff(np.unique(before.stamps))
    period = float(np.median(spacings)) if len(spacings) else 0.0
    new, old = (round(stamp * ticks_per_second, 6) for stamp in (first, last))
    what = f"time runs backwards for {after.name}: {new:.15g} follows {old:.15g}"
    bits = round(log2((last - first) * ticks_per_second))
    if bits in _COUNTER_BITS and 0 <= first + 2**bits / ticks_per_second - last <= _LEAST_ROWS * period:
        remedy = f"add {2**bits} to the timestamps from this line on, and again after each further wrap"
        return after.error(f"{what}, because a counter of {bits} bits wraps; {remedy}")
    remedy = f"if the clock was set or the logger restarted, {_SPLIT}; {_SORT}"
    if shared := _find_overlap(before, after):
        stamps = np.concatenate([part.stamps for part in shared])
        spacing = np.median(np.diff(np.unique(stream.stamps)))
        is_doubled = is_odometry and len(stamps) * spacing > _DOUBLED_RATE * np.ptp(stamps)
        if is_doubled or _has_other_motion(before, after, _ROUGHER):
            return after.error(f"{what}, and that period has other rows already; {remedy}")
    elif 0 <= first < PAUSE and _is_restart(stream, before, after):
        return after.error(f"{what}, as if the clock had begun again; {remedy}")
    return None


def _is_restart(stream: _Stream, before: _Stream, after: _Stream) -> bool:
    """Return whether a part that precedes the one before it was recorded later, and not just swapped around a pause."""
    later = stream.stamps[stream.stamps > after.stamps.max()]
    pause = float(later.min() - after.stamps.max()) if len(later) else 0.0
    if pause > _LONGEST_PAUSE_S:
        return True
    if pause <= PAUSE or _is_continued(after, before):
        return False
    return _is_continued(before, after) or bool(pause > np.ptp(before.stamps) + np.ptp(after.stamps))


def _is_continued(one: _Stream, other: _Stream) -> bool:
    """Return whether the first values of ``other`` continue the last ones of ``one``."""
    changes = np.concatenate([np.abs(np.diff(part.values, axis=0)).sum(axis=1) for part in (one, other)])
    return bool(np.abs(other.values[0] - one.values[-1]).sum() <= _CONTINUOUS * np.percentile(changes, 75))


def _has_other_motion(one: _Stream, other: _Stream, factor: float) -> bool:
    """Return whether two streams show different motions in the period that both cover."""
    shared = _find_overlap(one, other)
    if shared is None or not _is_rougher_when_sorted(*shared, factor):
        return False
    a, b = shared
    # A clock that is set back during a steady motion causes a constant offset too, but only around its step.
    is_brief = 2 * np.ptp(a.stamps) < max(np.ptp(one.stamps), np.ptp(other.stamps))
    if is_brief and _is_continued(one, other):
        return True
    order = np.argsort(a.stamps)
    expected = np.column_stack([np.interp(b.stamps, a.stamps[order], column[order]) for column in a.values.T])
    offsets = np.median(b.values - expected, axis=0).clip(-a.largest_offsets, a.largest_offsets)
    return _is_rougher_when_sorted(a, b._replace(values=b.values - offsets), factor)


def _find_overlap(one: _Stream, other: _Stream) -> tuple[_Stream, _Stream] | None:
    """Return the rows of two streams in the period that both cover, or None if there are too few."""
    first = max(one.stamps.min(), other.stamps.min())
    last = min(one.stamps.max(), other.stamps.max())
    a, b = (part.take((first <= part.stamps) & (part.stamps <= last)) for part in (one, other))
    return (a, b) if min(len(a.stamps), len(b.stamps)) >= _LEAST_ROWS else None


def _is_rougher_when_sorted(one: _Stream, other: _Stream, factor: float) -> bool:
    """Return whether the values change ``factor`` times as much from row to row if two streams are merged by time."""
    order = np.argsort(np.concatenate([one.stamps, other.stamps]), kind="stable")
    values = np.concatenate([one.values, other.values])
    apart, merged = (np.abs(np.diff(rows, axis=0)).sum(axis=1) for rows in (values, values[order]))
    # A few outliers or sentinels would outweigh all other changes.
    limit = np.percentile(merged, 75) or merged.max()
    return bool(merged.clip(max=limit).sum() > factor * apart.clip(max=limit).sum())

"""Checks that all timestamps of a log are on one clock, and finds the periods in which a log is active."""

from array import array
from collections.abc import Iterable, Sequence
from dataclasses import dataclass, field
from pathlib import Path

import numpy as np
from numpy.typing import NDArray

from dgorl.errors import LogError
from dgorl.io.text import UNITS, time_unit_hint
from dgorl.logs.table import Table
from dgorl.logs.text import Row
from dgorl.measurements import LONGEST, Measurement, Movement, known_at
from dgorl.se2 import Array

Span = tuple[float, float]
"""The first and the last time of a period, in seconds."""

OTHER_CLOCK_S = 86_400.0
"""Rows that are more than this many seconds from all other rows count as being on another clock.

The exception is a whole recording session, which has both odometry and other measurements.
"""
TOO_FEW_TIMESTAMPS = 20
"""The unit of time cannot be inferred from this many timestamps or fewer."""
PAUSE = 60.0
"""A log counts as paused if it has no rows for this many seconds."""

_LONGEST_PAUSE_S = 366 * 86_400.0
_TRUTH_MARGIN_S = 60.0
"""Ground truth may lie this many seconds before or after the odometry, as when it gives only the initial poses."""
_SPARSE_TWISTS_S = 8.0
"""If twists are usually more than this many seconds apart, their timestamps must be in another unit."""
_ADVICE = "put all files on one clock, in seconds"


@dataclass
class _File:
    path: Path
    content: str
    column: str
    holds_twists: bool
    stamps: array[float] = field(default_factory=lambda: array("d"))
    lines: array[int] = field(default_factory=lambda: array("q"))
    has_unit: bool = False


class LogStamps:
    """Collects the timestamps of a log's files, beginning with the odometry, and checks them against one another."""

    def __init__(self) -> None:
        self._files: dict[tuple[Path, str], _File] = {}

    def add_row(self, row: Row, stamp: float, content: str) -> None:
        """Record a row's timestamp in seconds. ``content`` says what the file holds, such as ``odometry``."""
        file = self._files.get((row.path, content))
        if file is None:
            file = self._files[row.path, content] = _File(row.path, content, "t", False)
        file.stamps.append(stamp)
        file.lines.append(row.line)

    def add_table(self, table: Table, content: str) -> None:
        """Record the timestamps of a whole table, which must be in seconds."""
        column = "t" if "t" in table else "start"
        stamps, lines = array("d", table.numbers[column].tobytes()), array("q", table.lines.tobytes())
        if stamps:
            holds_twists = column == "t" and "v" in table
            self._files[table.path, content] = _File(
                table.path, content, column, holds_twists, stamps, lines, column in table.units
            )

    def check(self) -> None:
        """Raise LogError if the timestamps are too far apart to be in seconds, or if some lie days from the rest."""
        files = list(self._files.values())
        if not files:
            return
        stamps = np.concatenate([np.frombuffer(file.stamps) for file in files])
        group = _groups(stamps)
        counts = np.bincount(group)
        has_strays = len(counts) > 1 and counts.max() > len(stamps) / 2
        may_be_sparse = all(file.has_unit and file.content != "odometry" for file in files)  # Tags may report rarely.
        if (spacing := typical_spacing(stamps)) > LONGEST and not has_strays and not may_be_sparse:
            file = max(files, key=lambda file: typical_spacing(np.frombuffer(file.stamps)))
            what = f"the rows are {spacing:.4g} s apart, but one row of odometry may cover at most {LONGEST:g} s"
            raise LogError(file.path, file.lines[0], what + time_unit_hint(spacing / LONGEST))
        main = int(group[np.argmax(counts[group])])  # The largest group, or the first of equally large ones.
        belongs = group == main
        if len(counts) > 1:
            is_odometry = np.concatenate([np.full(len(file.stamps), file.content == "odometry") for file in files])
            odometry_rows = np.bincount(group[is_odometry], minlength=len(counts))
            is_session = (odometry_rows > 2) & (odometry_rows < counts)
            if is_session[main]:
                belongs |= is_session[group] & (np.abs(stamps - stamps[belongs][0]) < _LONGEST_PAUSE_S)
        if not belongs.all():
            raise _other_clock(files, stamps, belongs)
        for file in files:
            if file.holds_twists and (spacing := typical_spacing(np.frombuffer(file.stamps))) > _SPARSE_TWISTS_S:
                what = f"the rows of odometry are {spacing:.4g} s apart, but a twist is held for at most 1 s"
                raise LogError(file.path, file.lines[0], what + time_unit_hint(spacing / _SPARSE_TWISTS_S))


def check_within(path: Path, line: int | None, name: str, stamp: float, span: Span) -> None:
    """Raise LogError if a timestamp is more than a day outside ``span``, the period that the odometry covers.

    ``name`` is what the error message calls the timestamp.
    """
    if not span[0] - OTHER_CLOCK_S <= stamp <= span[1] + OTHER_CLOCK_S:
        what = f"{_distance_text(name, stamp, span)} from the odometry ({_span_text(span)})"
        raise LogError(path, line, f"{what}: {_ADVICE}{_unit_hint(stamp, span)}")


def check_overlap(path: Path, lines: Iterable[int], stamps: Array, span: Span, robot: str = "") -> None:
    """Raise LogError unless ground truth overlaps ``span``, the period of the odometry, and has no row far from it.

    ``stamps`` are the sorted timestamps of the ground truth in seconds, and ``lines`` are their line numbers.
    """
    lines = list(lines)
    first, last = float(stamps[0]), float(stamps[-1])
    if last < span[0] - _TRUTH_MARGIN_S or first > span[1] + _TRUTH_MARGIN_S:
        truth = f"ground truth{f' of {robot}' if robot else ''} from {_span_text((first, last))} s"
        what = f"{truth} does not overlap the odometry ({_span_text(span)})"
        raise LogError(path, lines[0], f"{what}: {_ADVICE}{_unit_hint(last, span)}")
    check_within(path, lines[0], "t", first, span)
    check_within(path, lines[-1], "t", last, span)


def odometry_span(measurements: Sequence[Measurement]) -> Span:
    """Return the start of the first odometry step and the end of the last one, or else the span of all timestamps."""
    spans = [(m.start, m.end) for m in measurements if isinstance(m, Movement)]
    starts, ends = zip(*spans or ((known_at(m), known_at(m)) for m in measurements), strict=True)
    return min(starts), max(ends)


def active_spans(stamps: Array) -> list[Span]:
    """Split timestamps (in any order) at pauses of over 60 s, and return the start and end of each part."""
    ordered = np.sort(stamps)
    parts = np.split(ordered, np.flatnonzero(np.diff(ordered) > PAUSE) + 1)
    return [(float(part[0]), float(part[-1])) for part in parts if len(part)]


def typical_spacing(stamps: Array) -> float:
    """Return the median time between distinct timestamps, or 0 if there are too few timestamps."""
    differences = np.diff(np.sort(stamps))
    differences = differences[differences != 0]
    return float(np.median(differences)) if len(differences) >= TOO_FEW_TIMESTAMPS else 0.0


def _other_clock(files: list[_File], stamps: Array, belongs: NDArray[np.bool_]) -> LogError:
    stray = int(np.argmin(belongs))
    stamp, span = float(stamps[stray]), (float(stamps[belongs].min()), float(stamps[belongs].max()))
    file, line = _location(files, stray)
    rest = f"the rest ({_location(files, int(np.argmax(belongs)))[0].content} {_span_text(span)})"
    hint = _unit_hint(stamp, span) or _unit_hint(span[1], (stamp, float(stamps[~belongs].max())))
    return LogError(file.path, line, f"{_distance_text(file.column, stamp, span)} from {rest}: {_ADVICE}{hint}")


def _unit_hint(stamp: float, span: Span) -> str:
    """Return a hint that names the time unit in which ``stamp`` would fall within ``span``, or an empty string."""
    if 0.5e9 < abs(stamp) < 4e9:  # This is Unix time in seconds.
        return ""
    margin = 0.5 * (span[1] - span[0]) + _TRUTH_MARGIN_S
    for factor, _ in UNITS:
        if span[0] - margin <= stamp / factor <= span[1] + margin and abs(stamp) > factor:
            return time_unit_hint(factor / 2)
    return ""


def _groups(stamps: Array) -> NDArray[np.int_]:
    """Return a group number for each timestamp. Groups are more than a day apart, which suggests different clocks."""
    if stamps.max() <= stamps.min() + OTHER_CLOCK_S:
        return np.zeros(len(stamps), dtype=int)
    order = np.argsort(stamps, kind="stable")
    group = np.empty(len(stamps), dtype=int)
    group[order] = np.cumsum(np.append(0, np.diff(stamps[order]) > OTHER_CLOCK_S))
    return group


def _location(files: list[_File], index: int) -> tuple[_File, int]:
    """Return the file and the line of a timestamp, given its index among the timestamps of all files."""
    for file in files:
        if index < len(file.stamps):
            return file, file.lines[index]
        index -= len(file.stamps)
    raise IndexError(index)


def _distance_text(name: str, stamp: float, span: Span) -> str:
    distance = span[0] - stamp if stamp < span[0] else stamp - span[1]
    mantissa, _, exponent = f"{abs(distance):.1e}".partition("e")
    shown = f"{abs(distance):.0f}" if abs(distance) < 1e6 else f"{mantissa}e{int(exponent)}"
    return f"{name} {stamp!r} lies {shown} s"


def _span_text(span: Span) -> str:
    return f"{span[0]:.12g} to {span[1]:.12g}"

"""Summarizes how a log was read: what was used, what was left out and why, and which files were not read."""

from collections import Counter
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import NamedTuple

from dgorl.io.text import counted, quoted
from dgorl.logs.log import Log
from dgorl.logs.text import with_location
from dgorl.measurements import Bearing, Displacement, Fix, Height, Odometry, Range, RelativePose, Rssi, YawRate
from dgorl.sensing.faults import SensorFault
from dgorl.sensing.kinds import base_class

_LABELS: Mapping[type, str] = {
    Odometry: "odometry steps",
    Displacement: "odometry steps",
    YawRate: "gyro samples",
    Range: "ranges",
    Rssi: "RSSI values",
    Bearing: "bearings",
    RelativePose: "relative poses",
    Height: "heights",
    Fix: "fixes",
}

KIDNAPPED = "odometry while the robot was kidnapped"
"""The reason for leaving out the odometry that team.yaml declares invalid, which is no mistake of the recording."""
MOST_LISTED = 8
"""The printed summary lists at most this many reasons for skipping data, and this many unread files."""


class UnusedColumns(NamedTuple):
    """The columns of a file that are not read. ``alike`` pairs some with a missing column that they resemble."""

    path: Path
    names: Sequence[str]
    alike: Sequence[tuple[str, str]]

    def describe(self) -> str:
        """Return the note for the user."""
        more = f" and {len(self.names) - 6} more" if len(self.names) > 6 else ""
        names = ", ".join(map(quoted, self.names[:6])) + more
        alike = (pair for pair in self.alike if pair[0] in self.names)
        hints = "".join(f" To use {quoted(name)} as `{column}`, rename it." for name, column in alike)
        return f"{self.path.name}: these columns are not used: {names}.{hints}"


class ReadReport:
    """Collects what a log reader leaves out, assumes or does not read, so that the user can be told."""

    def __init__(self) -> None:
        self.unread: dict[str, str] = {}
        self.faults: list[SensorFault] = []
        self._notes: dict[str, None] = {}
        self._unused: UnusedColumns | None = None
        self._left_out: dict[tuple[str, Path], tuple[int, int]] = {}

    def leave_out(self, reason: str, path: Path, line: int, count: int = 1) -> None:
        """Count rows that are left out of a file. ``line`` is the line number of the first of these rows."""
        first, total = self._left_out.get((reason, path), (line, 0))
        self._left_out[reason, path] = min(first, line), total + count

    def note(self, sentence: str) -> None:
        """Record an assumption that the reader made, as a sentence for the user. Duplicates are ignored."""
        self._notes[sentence] = None

    def note_unused(self, columns: UnusedColumns) -> None:
        """Record the columns of a table that are not read."""
        self._unused = columns
        self.note(columns.describe())

    def withdraw_used(self, other: ReadReport) -> None:
        """Take back the note on those columns of the last table that a second reading, reported in ``other``, uses."""
        if self._unused is None:
            return
        self._notes.pop(self._unused.describe(), None)
        if names := [name for name in self._unused.names if other._unused and name in other._unused.names]:
            self.note_unused(self._unused._replace(names=names))

    def include(self, other: ReadReport) -> None:
        """Add the skipped rows, notes and unread files of another report to this one."""
        self.unread |= other.unread
        self._notes |= other._notes
        for (reason, path), (line, count) in other._left_out.items():
            self.leave_out(reason, path, line, count)

    @property
    def notes(self) -> tuple[str, ...]:
        """The assumptions that the reader made about the input, in the order in which it made them."""
        return tuple(self._notes)

    @property
    def skipped(self) -> Counter[str]:
        """The number of rows left out for each reason. Each reason's text ends with where the first such row is."""
        skipped = Counter[str]()
        for (reason, path), (line, count) in self._left_out.items():
            skipped[with_location(reason, path, line, count)] += count
        return skipped


@dataclass(frozen=True)
class Account:
    """A summary of which parts of the input were used.

    ``used`` counts measurements by kind, ``left_out`` counts rows or messages by reason, and ``unread`` gives the
    reason for each file or topic that was not read.
    """

    robots: tuple[str, ...]
    used: Mapping[str, int]
    left_out: Mapping[str, int]
    unread: Mapping[str, str]

    @property
    def used_text(self) -> str:
        """The counts of the measurements that were used, as one phrase."""
        return ", ".join(_with_label(count, label) for label, count in self.used.items()) or "no measurements"

    def lines(self) -> list[str]:
        """Return the summary as a few lines of plain text.

        They may contain text from the input, which is not escaped.
        """
        left_out = [f"Left out {count:,}: {reason}." for reason, count in Counter(self.left_out).most_common()]
        unread = [f"Not read: {name} ({reason})." for name, reason in self.unread.items()]
        return [
            f"Input: {self.used_text}" + (f" from {counted(len(self.robots), 'robot')}." if self.robots else "."),
            *_shortened(left_out, "reasons"),
            *_shortened(unread, "unread items"),
        ]


def account_of(log: Log) -> Account:
    """Summarize a log: its robots, the counts of used and skipped measurements, and the unread files."""
    used = Counter[str]()
    for measurement_class, count in Counter(map(type, log.measurements)).items():
        used[_LABELS[base_class(measurement_class)]] += count
    ordered = {label: used[label] for label in _LABELS.values() if used[label]}
    return Account(log.robots, ordered, {why: count for why, count in log.skipped.items() if count}, dict(log.unread))


def _with_label(count: int, plural: str) -> str:
    singular = "fix" if plural == _LABELS[Fix] else plural.removesuffix("s")
    return f"{count:,} {singular if count == 1 else plural}"


def _shortened(lines: list[str], what: str) -> list[str]:
    if len(lines) <= MOST_LISTED + 1:
        return lines
    return [*lines[:MOST_LISTED], f"There are {len(lines) - MOST_LISTED} more {what}; `dgorl doctor` lists them all."]

"""Gyro fusion for measurements that arrive in any order."""

from bisect import bisect_left, bisect_right
from collections.abc import Callable, Iterable, Mapping, Sequence
from copy import copy
from dataclasses import dataclass
from math import inf, isnan, nextafter
from operator import attrgetter
from typing import Any, NamedTuple

from msgspec import Struct

from dgorl.configuration import Configuration
from dgorl.estimator.sensors.gyro import GYRO, GyroState, fuse_odometry
from dgorl.estimator.store.segments import Trajectory, odometry_row
from dgorl.measurements import Movement, YawRate
from dgorl.sensing.gyro_check import CHECK, Context
from dgorl.sensing.trajectory import Distance

_Key = tuple[float, ...]
_UNSTATED = (inf,) * 6
_ROWS_PER_SNAPSHOT = 10
"""A state takes several times the memory of a row, so late data repeats the fusion of up to this many more rows."""
_STAMP_AND_RATE = attrgetter("stamp", "yaw_rate")
_START = attrgetter("start")
_ROWS = attrgetter("rows")


class _Snapshot(Struct):
    """The gyro's state after the first ``rows`` of odometry."""

    rows: int
    state: GyroState


class Revision(NamedTuple):
    """Fused odometry for a trajectory. It replaces all odometry that ends after ``since`` seconds."""

    since: float
    odometry: list[Movement]


class GyroRecord:
    """Fuses one robot's gyro samples into its odometry. After a late measurement, everything later is fused again."""

    def __init__(self, context: Context) -> None:
        self._context = context
        self._samples: list[tuple[float, float]] = []
        self._raw: list[Movement] = []
        self._fused: list[Movement] = []
        self._snapshots = [_Snapshot(0, GyroState())]
        self.state = GyroState()
        """The state after the newest odometry."""
        self._open: list[Movement] = []
        """The odometry that waits to be fused."""
        self._outdated: dict[_Key, Movement] = {}
        """The earlier results for that odometry."""

    def has(self, measurement: Movement | YawRate) -> bool:
        """Return whether this measurement was added before."""
        if isinstance(measurement, YawRate):
            sample = measurement.stamp, measurement.yaw_rate
            if not self._samples or sample > self._samples[-1]:
                return False
            index = bisect_left(self._samples, sample)
            return self._samples[index : index + 1] == [sample]
        key = _key(measurement)
        index = bisect_left(self._raw, key, key=_key)
        return index < len(self._raw) and _key(self._raw[index]) == key

    def add(self, odometry: Sequence[Movement], yaw_rates: Sequence[YawRate]) -> None:
        """Store new measurements. Call :meth:`revise` once those of all robots are stored."""
        first = self._first_starting_from(min(map(_START, odometry), default=inf))
        if yaw_rates:
            samples = list(map(_STAMP_AND_RATE, yaw_rates))
            earliest = min(samples)
            index = bisect_left(self._samples, earliest)
            self._samples[index:] = sorted(self._samples[index:] + samples)
            first = min(first, self._first_ending_after(earliest[0]))
        self._reopen(first)
        self._open += odometry

    def revise(self, team_changed: float) -> Revision:
        """Return the fused odometry that is new or has changed.

        ``team_changed`` is the earliest time at which the team's ranges or odometry changed. The checks that consulted
        them about that time are made again.
        """
        asked = team_changed + CHECK.witness_delay_s
        if asked <= self.state.check.asked_at:
            later = bisect_left(self._snapshots, asked, key=lambda snapshot: snapshot.state.check.asked_at)
            self._reopen(self._snapshots[max(later - 1, 0)].rows)
        if not self._open:
            return Revision(inf, [])
        count, outdated = len(self._raw), self._outdated
        self._fuse(_in_order(self._open))
        self._open, self._outdated = [], {}
        if not outdated:
            return Revision(inf, self._fused[count:])
        rows = zip(self._raw[count:], self._fused[count:], strict=True)
        fresh = [(raw, fused) for raw, fused in rows if outdated.get(_key(raw)) != fused]
        if not any(_key(raw) in outdated for raw, _ in fresh):
            return Revision(inf, [fused for _, fused in fresh])
        since = nextafter(min(raw.end for raw, _ in fresh), -inf)
        return Revision(since, [fused for fused in self._fused if fused.end > since])

    def _fuse(self, steps: Sequence[Movement]) -> None:
        """Append sorted odometry to the rows."""
        samples = self._samples_from(steps[0].start)
        due = self._snapshots[-1].rows + _ROWS_PER_SNAPSHOT
        for raw in steps:
            self._fused.append(fuse_odometry(raw, samples, self.state, self._context))
            self._raw.append(raw)
            if len(self._raw) == due:
                self._snapshots.append(_Snapshot(due, copy(self.state)))
                due += _ROWS_PER_SNAPSHOT

    def _samples_from(self, start: float) -> list[tuple[float, float]]:
        """Return the samples that hold from a time in seconds on. They are far quicker to search than all."""
        return self._samples[max(bisect_left(self._samples, (start,)) - 1, 0) :]

    def _reopen(self, first: int) -> None:
        """Queue the rows from the index ``first`` on for fusion, and those back to the snapshot before them."""
        if first >= len(self._raw):
            return
        del self._snapshots[bisect_right(self._snapshots, first, key=_ROWS) :]
        first = self._snapshots[-1].rows
        self.state = copy(self._snapshots[-1].state)
        self._outdated |= zip(map(_key, self._raw[first:]), self._fused[first:], strict=True)
        self._open += self._raw[first:]
        del self._raw[first:], self._fused[first:]

    def raw_odometry(self) -> list[Movement]:
        """Return the stored odometry without the gyro, in the order of time."""
        return _in_order(self._raw + self._open)

    def samples(self, start: float, end: float) -> list[tuple[float, float]]:
        """Return the timestamps and values of the samples between two times in seconds."""
        return self._samples[bisect_left(self._samples, (start,)) : bisect_right(self._samples, (end, inf))]

    def forget(self, before: float) -> None:
        """Drop the measurements that ended before this time in seconds, but keep the gyro bias estimated from them."""
        del self._snapshots[: bisect_right(self._snapshots, self._first_ending_after(before), key=_ROWS) - 1]
        if count := self._snapshots[0].rows:
            for snapshot in self._snapshots:
                snapshot.rows -= count
            del self._raw[:count], self._fused[:count]
        oldest = min(self._raw[0].start, before) if self._raw else before
        del self._samples[: bisect_left(self._samples, (oldest - GYRO.hold_s,))]

    def rewind(self, since: float) -> None:
        """Drop the measurements that ended after this time."""
        self._reopen(self._first_ending_after(since))
        self._open = [raw for raw in self._open if raw.end <= since]
        self.revise(inf)
        self._outdated = {}
        del self._samples[bisect_right(self._samples, (since, inf)) :]

    def _first_starting_from(self, stamp: float) -> int:
        if not self._raw or self._raw[-1].start < stamp:
            return len(self._raw)
        return bisect_left(self._raw, stamp, key=_START)

    def _first_ending_after(self, stamp: float) -> int:
        index = self._first_starting_from(stamp)
        while index and self._raw[index - 1].end > stamp:
            index -= 1
        return index


@dataclass
class StoredData:
    """Presents the measurement store to the gyro checks as ``TeamData``. ``range_rows`` lists ranges by time."""

    configuration: Configuration
    range_rows: Callable[[float, float], Iterable[tuple[Any, ...]]]
    trajectories: Mapping[str, Trajectory]
    gyros: Mapping[str, GyroRecord]

    def ranges(self, start: float, end: float) -> list[Distance]:
        """Return the ranges between two times."""
        return [Distance(a, b, stamp, meters) for stamp, a, b, meters, *_ in self.range_rows(start, end)]

    def odometry(self, robot: str, start: float, end: float) -> list[Movement]:
        """Return the steps of a robot that end between two times, without its gyro."""
        if robot in self.gyros:
            steps = self.gyros[robot].raw_odometry()
        else:
            steps = self.trajectories[robot].measurements() if robot in self.trajectories else []
        return [step for step in steps if start <= step.end <= end]

    def yaw_rates(self, robot: str, start: float, end: float) -> list[tuple[float, float]]:
        """Return the timestamps and values of a robot's gyro samples between two times."""
        return self.gyros[robot].samples(start, end) if robot in self.gyros else []


def _in_order(odometry: Sequence[Movement]) -> list[Movement]:
    """Return odometry in its canonical order and without duplicates. Its start nearly always settles that."""
    if len(set(map(_START, odometry))) == len(odometry):
        return sorted(odometry, key=_START)
    return [row for _, row in sorted({_key(row): row for row in odometry}.items())]


def _key(odometry: Movement) -> _Key:
    """Return the row by which odometry sorts. An unstated covariance is infinite, because NaN has no order."""
    row = odometry_row(odometry)
    return row[: -len(_UNSTATED)] + _UNSTATED if isnan(row[-1]) else row

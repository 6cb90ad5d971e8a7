"""Gyro fusion for measurements that arrive in any order."""

from __future__ import annotations

from bisect import bisect_left, bisect_right
from collections.abc import Callable, Iterable, Mapping, Sequence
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


class _Fused(Struct, frozen=True):
    """One odometry measurement before and after fusion, and the gyro state after it."""

    key: _Key
    raw: Movement
    fused: Movement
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
        self._rows: list[_Fused] = []
        self._initial = GyroState()
        self._open: dict[_Key, Movement] = {}
        """The odometry that waits to be fused."""
        self._outdated: dict[_Key, Movement] = {}
        """The earlier results for that odometry."""

    @property
    def state(self) -> GyroState:
        """The state after the newest odometry."""
        return self._rows[-1].state if self._rows else self._initial

    def has(self, measurement: Movement | YawRate) -> bool:
        """Return whether this measurement was added before."""
        if isinstance(measurement, YawRate):
            sample = measurement.stamp, measurement.yaw_rate
            if not self._samples or sample > self._samples[-1]:
                return False
            index = bisect_left(self._samples, sample)
            return self._samples[index : index + 1] == [sample]
        index = self._index(_key(measurement))
        return index < len(self._rows) and self._rows[index].key == _key(measurement)

    def add(self, odometry: Iterable[Movement], yaw_rates: Sequence[YawRate]) -> None:
        """Store new measurements. Call :meth:`revise` once those of all robots are stored."""
        new = {_key(row): row for row in odometry}
        first = self._index(min(new)) if new else len(self._rows)
        if yaw_rates:
            samples = [(sample.stamp, sample.yaw_rate) for sample in yaw_rates]
            earliest = min(samples)
            index = bisect_left(self._samples, earliest)
            self._samples[index:] = sorted(self._samples[index:] + samples)
            first = min(first, self._first_ending_after(earliest[0]))
        self._reopen(first, new)

    def revise(self, team_changed: float) -> Revision:
        """Return the fused odometry that is new or has changed.

        ``team_changed`` is the earliest time at which the team's ranges or odometry changed. The checks that consulted
        them about that time are made again.
        """
        if team_changed + CHECK.witness_delay_s <= self.state.check.asked_at:
            asked = team_changed + CHECK.witness_delay_s
            self._reopen(bisect_left(self._rows, asked, key=lambda row: row.state.check.asked_at), {})
        fresh = []
        is_revised = False
        state = self.state
        samples = self._samples_from(min(self._open)[0]) if self._open else []
        for key, raw in sorted(self._open.items()):
            fused, state = fuse_odometry(raw, samples, state, self._context)
            row = _Fused(key, raw, fused, state)
            self._rows.append(row)
            earlier = self._outdated.get(key) if self._outdated else None
            if earlier is None or earlier != fused:
                fresh.append(row)
                is_revised |= earlier is not None
        self._open, self._outdated = {}, {}
        if not is_revised:
            return Revision(inf, [row.fused for row in fresh])
        since = nextafter(min(row.raw.end for row in fresh), -inf)
        return Revision(since, [row.fused for row in self._rows if row.raw.end > since])

    def _samples_from(self, start: float) -> list[tuple[float, float]]:
        """Return the samples that hold from a time in seconds on. They are far quicker to search than all."""
        return self._samples[max(bisect_left(self._samples, (start,)) - 1, 0) :]

    def _reopen(self, first: int, new: Mapping[_Key, Movement]) -> None:
        """Queue the rows from the index ``first`` on, and the ``new`` ones, for fusion."""
        outdated, self._rows[first:] = self._rows[first:], []
        self._outdated |= {row.key: row.fused for row in outdated}
        self._open |= {**{row.key: row.raw for row in outdated}, **new}

    def raw_odometry(self) -> list[Movement]:
        """Return the stored odometry without the gyro, in the order of time."""
        return [raw for _, raw in sorted(({row.key: row.raw for row in self._rows} | self._open).items())]

    def samples(self, start: float, end: float) -> list[tuple[float, float]]:
        """Return the timestamps and values of the samples between two times in seconds."""
        return self._samples[bisect_left(self._samples, (start,)) : bisect_right(self._samples, (end, inf))]

    def forget(self, before: float) -> None:
        """Drop the measurements that ended before this time in seconds, but keep the gyro bias estimated from them."""
        count = self._first_ending_after(before)
        if count:
            self._initial, self._rows = self._rows[count - 1].state, self._rows[count:]
        oldest = min(self._rows[0].raw.start, before) if self._rows else before
        del self._samples[: bisect_left(self._samples, (oldest - GYRO.hold_s,))]

    def rewind(self, since: float) -> None:
        """Drop the measurements that ended after this time."""
        self._rows = [row for row in self._rows if row.raw.end <= since]
        del self._samples[bisect_right(self._samples, (since, inf)) :]

    def _index(self, key: _Key) -> int:
        return bisect_left(self._rows, key, key=attrgetter("key"))

    def _first_ending_after(self, stamp: float) -> int:
        index = self._index((stamp,))
        while index and self._rows[index - 1].raw.end > stamp:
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


def _key(odometry: Movement) -> _Key:
    """Return the row by which odometry sorts. An unstated covariance is infinite, because NaN has no order."""
    row = odometry_row(odometry)
    return row[: -len(_UNSTATED)] + _UNSTATED if isnan(row[-1]) else row

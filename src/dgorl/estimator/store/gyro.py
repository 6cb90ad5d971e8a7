"""Gyro fusion for measurements that arrive in any order."""

from __future__ import annotations

from bisect import bisect_left, bisect_right
from collections.abc import Iterable, Sequence
from math import inf, isnan, nextafter
from typing import NamedTuple

from dgorl.estimator.sensors.gyro import GYRO, GyroState, fuse_odometry
from dgorl.estimator.store.segments import odometry_row
from dgorl.measurements import Movement, YawRate

_Key = tuple[float, ...]


class _Fused(NamedTuple):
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

    def __init__(self) -> None:
        self._samples: list[tuple[float, float]] = []
        self._rows: list[_Fused] = []
        self._initial = GyroState()

    def has(self, measurement: Movement | YawRate) -> bool:
        """Return whether this measurement was added before."""
        if isinstance(measurement, YawRate):
            sample = measurement.stamp, measurement.yaw_rate
            index = bisect_left(self._samples, sample)
            return self._samples[index : index + 1] == [sample]
        index = self._index(_key(measurement))
        return index < len(self._rows) and self._rows[index].key == _key(measurement)

    def add(self, odometry: Iterable[Movement], yaw_rates: Sequence[YawRate]) -> Revision:
        """Add new measurements, and return the fused odometry that is new or has changed."""
        self._samples += ((sample.stamp, sample.yaw_rate) for sample in yaw_rates)
        self._samples.sort()
        new = {_key(row): row for row in odometry}
        first = self._index(min(new)) if new else len(self._rows)
        if yaw_rates:
            first = min(first, self._first_ending_after(min(sample.stamp for sample in yaw_rates)))
        outdated, self._rows[first:] = self._rows[first:], []
        for key, raw in sorted(({row.key: row.raw for row in outdated} | new).items()):
            state = self._rows[-1].state if self._rows else self._initial
            self._rows.append(_Fused(key, raw, *fuse_odometry(raw, self._samples, state)))
        if not outdated:
            return Revision(inf, [row.fused for row in self._rows[first:]])
        since = nextafter(min(row.raw.end for row in (*outdated, *self._rows[first:])), -inf)
        return Revision(since, [row.fused for row in self._rows if row.raw.end > since])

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
        return bisect_left(self._rows, key, key=lambda row: row.key)

    def _first_ending_after(self, stamp: float) -> int:
        index = self._index((stamp,))
        while index and self._rows[index - 1].raw.end > stamp:
            index -= 1
        return index


def _key(odometry: Movement) -> _Key:
    return tuple(inf if isnan(value) else value for value in odometry_row(odometry))

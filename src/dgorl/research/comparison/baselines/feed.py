"""Delivers each stored measurement to a baseline filter exactly once.

Where only one measurement per time interval is kept (thinning), it is delivered after that interval has ended.
"""

from collections.abc import Iterator, Mapping
from dataclasses import dataclass
from math import ceil

import numpy as np

from dgorl.estimator.optimization.problem import Loss
from dgorl.estimator.store.segments import Segment
from dgorl.estimator.store.store import MeasurementStore
from dgorl.estimator.times import LATE
from dgorl.research.comparison.baselines.ends import ends_of
from dgorl.se2 import Array
from dgorl.sensing.kinds import BY_NAME


@dataclass(frozen=True, eq=False)
class PairMeasurement:
    """One measurement between two robots, attached to keyframes of their trajectories.

    ``at_a`` and ``at_b`` (3,) are the sensor poses in the frames of those keyframes. ``height`` is the height
    difference of the antennas, in meters.
    """

    kind: str
    stamp: float
    a: Segment
    b: Segment
    keyframe_a: int
    keyframe_b: int
    at_a: Array
    at_b: Array
    height: float
    value: float
    sigma: float
    loss: Loss

    @property
    def keyframe(self) -> int:
        """The later of the two robots' keyframes to which the measurement is attached."""
        return max(self.keyframe_a, self.keyframe_b)


class MeasurementFeed:
    """Supplies a baseline filter with the stored measurements between robots, in the order in which it may use them."""

    def __init__(self, history: MeasurementStore) -> None:
        self._history = history
        self._used: set[tuple[object, ...]] = set()

    def new(self, now: float) -> list[PairMeasurement]:
        """Return the measurements that became usable since the last call, in time order.

        A measurement is usable when the odometry of both robots covers its timestamp. If only one measurement per time
        interval is kept, that interval must also have ended. A measurement that is still unusable after 10 s is
        dropped.
        """
        segments = {segment.core.number: segment for segment in self._history.view.segments}
        found = [
            pair_measurement for kind in self._history.tables for pair_measurement in self._of(kind, segments, now)
        ]
        self._used = {key for key in self._used if _stamp(key) > now - 3 * LATE}
        return sorted(found, key=lambda s: (s.stamp, s.kind, s.a.key, s.b.key, s.value))

    def _of(self, kind: str, segments: Mapping[int, Segment], now: float) -> Iterator[PairMeasurement]:
        sensor, table = BY_NAME[kind].sensor(self._history.configuration), self._history.tables[kind]
        rows = table.between(now - LATE - sensor.thinning, now)
        known = {number: segment.core.covered_until(now) for number, segment in segments.items()}
        ends = ends_of(self._history.view, kind, rows, now)
        columns = zip(*rows[:2], *rows[3:7], *ends, strict=True)
        for stamp, value, a, b, keyframe_a, keyframe_b, at_a, at_b, height, sigma in columns:
            key = (kind, float(stamp), int(a), int(b), float(value))
            if key in self._used or int(a) not in segments or int(b) not in segments:
                continue
            if stamp > min(known[int(a)], known[int(b)]) or _end(float(stamp), sensor.thinning) > now:
                continue
            self._used.add(key)
            yield PairMeasurement(
                kind, float(stamp), segments[int(a)], segments[int(b)], int(keyframe_a), int(keyframe_b),
                np.array(at_a), np.array(at_b), float(height), float(value), float(sigma),
                Loss(sensor.kernel, sensor.width),
            )  # fmt: skip


def _end(stamp: float, thinning: float) -> float:
    """Return the end of the interval of ``thinning`` seconds that contains ``stamp``, or ``stamp`` without thinning."""
    return ceil(stamp / thinning) * thinning if thinning > 0 else stamp


def _stamp(key: tuple[object, ...]) -> float:
    stamp = key[1]
    assert isinstance(stamp, float)
    return stamp

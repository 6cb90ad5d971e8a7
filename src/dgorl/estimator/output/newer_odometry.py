"""The odometry of one robot that has arrived since an update, integrated in a trajectory of its own."""

from collections.abc import Sequence
from math import cos, remainder, sin, tau
from typing import NamedTuple

import numpy as np

from dgorl import _core
from dgorl.configuration import Motion
from dgorl.estimator.output.tuning import OUTPUT
from dgorl.estimator.sensors.gyro import GYRO
from dgorl.estimator.store.arrivals import RecentOdometry
from dgorl.estimator.store.segments import Row, odometry_row
from dgorl.measurements import Movement, YawRate
from dgorl.se2 import Array

ROUNDING_S = 1e-6


class Integrated(NamedTuple):
    """A ``trajectory``, with the ``odometry`` and the number of gyro ``samples`` from which it was integrated."""

    trajectory: _core.Trajectory
    odometry: Sequence[Movement]
    samples: int


class NewerOdometry:
    """Follows the odometry of a ``robot`` in ``recent``. The trajectory's time is zero at ``zero`` seconds.

    ``model`` is the core's motion model. ``gyro_turn`` is a duration in seconds before ``zero``, with the turn in
    radians that the fused gyro measured.
    """

    def __init__(
        self,
        recent: RecentOdometry,
        robot: str,
        zero: float,
        motion: Motion,
        model: Array,
        gyro_turn: tuple[float, float] | None,
    ) -> None:
        self._recent = recent
        self._robot = robot
        self._zero = zero
        self._motion = motion
        self._model = model
        self._gyro_turn = gyro_turn
        self._idle: list[Integrated] = []
        """The last result. A thread takes it out while it extends it."""

    def integrate(self, now: float) -> Integrated | None:
        """Return the odometry from shortly before time zero until ``now`` seconds, or None if there is none after."""
        start = self._zero - self._motion.lag
        odometry, samples = self._recent.between(self._robot, start - OUTPUT.prediction_overlap_s, now)
        for m in reversed(odometry):
            if m.end > start + ROUNDING_S:
                break
        else:
            return None
        try:
            known = self._idle.pop()
        except IndexError:
            known = None
        found = (known and self._extend(known, odometry, len(samples))) or self._begin(odometry, samples)
        self._idle[:] = [found]
        return found

    def _extend(self, known: Integrated, odometry: Sequence[Movement], samples: int) -> Integrated | None:
        """Return a result with further odometry, or None if its earlier part may change too."""
        count = len(known.odometry)
        if samples != known.samples or odometry[:count] != known.odometry:
            return None
        if len(odometry) == count:
            return known
        if samples:
            return None
        known.trajectory.add(self._to_rows(odometry[count:]))
        return Integrated(known.trajectory, odometry, 0)

    def _begin(self, odometry: Sequence[Movement], samples: Sequence[YawRate]) -> Integrated:
        rows = self._to_rows(odometry)
        if samples:
            rows = _with_gyro(rows, _mean_rates(odometry, samples), self._gyro_turn, self._motion.lag)
        trajectory = _core.Trajectory(self._model)
        trajectory.add(rows)
        return Integrated(trajectory, odometry, len(samples))

    def _to_rows(self, odometry: Sequence[Movement]) -> list[Row]:
        stated = self._motion.stated_covariance
        return [odometry_row(m, stated, self._zero) for m in odometry]


def _mean_rates(odometry: Sequence[Movement], samples: Sequence[YawRate]) -> list[float | None]:
    """Return the gyro's mean yaw rate in each odometry measurement, or None where it is not needed or not known."""
    stamps, rates = np.array(sorted((sample.stamp, sample.yaw_rate) for sample in samples)).T
    spans = np.array([(m.start, m.end) for m in odometry])
    angles = np.append(0.0, np.cumsum(rates[:-1] * np.diff(stamps)))
    held = np.maximum(np.searchsorted(stamps, spans) - 1, 0)
    ages = spans - stamps[held]
    means = np.diff(angles[held] + rates[held] * ages)[:, 0] / np.diff(spans)[:, 0]
    is_covered = (ages[:, 1] > 0.0) & (np.abs(ages).max(axis=1) <= GYRO.hold_s)
    return [
        mean if covered and not m.gyro_aided else None
        for m, mean, covered in zip(odometry, means.tolist(), is_covered.tolist(), strict=True)
    ]


def _with_gyro(
    rows: Sequence[Row], rates: Sequence[float | None], fused: tuple[float, float] | None, lag: float
) -> list[Row]:
    """Return odometry rows, whose time is zero at the update, with their turns replaced by the gyro's mean ``rates``.

    The gyro's bias is the amount by which these rates exceed the ``fused`` turn before time zero. This follows the
    fusion wherever it runs, in the store or in a live robot's bundler, without access to its state.
    """
    bias = 0.0
    if fused is not None:
        duration, turn = fused
        overlaps = {
            (max(min(row[1] + lag, 0.0) - max(row[0] + lag, -duration), 0.0), rate, row[0])
            for row, rate in zip(rows, rates, strict=True)
            if rate is not None
        }
        if sum(seconds for seconds, _, _ in overlaps) > 0.99 * duration:
            bias = (sum(seconds * rate for seconds, rate, _ in overlaps) - turn) / duration
    return [row if rate is None else _with_turn_rate(row, rate - bias) for row, rate in zip(rows, rates, strict=True)]


def _with_turn_rate(row: Row, rate: float) -> Row:
    start, end, epoch, is_twist, x, y, turn, *covariance = row
    if is_twist:
        return start, end, epoch, 3.0, x, y, rate, *covariance
    half = (rate * (end - start) - remainder(turn, tau)) / 2  # The chord of an arc turns half as far as the heading.
    c = cos(half)
    s = sin(half)
    return start, end, epoch, 2.0, c * x - s * y, s * x + c * y, rate * (end - start), *covariance

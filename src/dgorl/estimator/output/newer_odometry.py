"""The odometry of one robot that has arrived since an update, integrated in a trajectory of its own."""

from bisect import bisect_left
from collections.abc import Sequence
from itertools import pairwise
from math import cos, remainder, sin, tau

from msgspec import Struct

from dgorl import _core
from dgorl.configuration import Motion
from dgorl.estimator.output.tuning import OUTPUT
from dgorl.estimator.sensors.gyro import GYRO
from dgorl.estimator.store.arrivals import RecentOdometry
from dgorl.estimator.store.segments import Row, odometry_row
from dgorl.measurements import Movement, YawRate
from dgorl.se2 import Array

ROUNDING_S = 1e-6


class Integrated(Struct, frozen=True):
    """A ``trajectory``, with the ``odometry``, the gyro's ``samples`` and its ``bias`` from which it was integrated."""

    trajectory: _core.Trajectory
    odometry: Sequence[Movement]
    samples: Sequence[YawRate]
    bias: float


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
        found = (known and self._extend(known, odometry, samples)) or self._begin(odometry, samples)
        self._idle[:] = [found]
        return found

    def _extend(self, known: Integrated, odometry: Sequence[Movement], samples: Sequence[YawRate]) -> Integrated | None:
        """Return a result with further odometry, or None if its earlier part may change too."""
        if odometry[: len(known.odometry)] != known.odometry or samples[: len(known.samples)] != known.samples:
            return None
        added = odometry[len(known.odometry) :]
        if samples and self._changes_turns(known, added, samples[len(known.samples) :]):
            return None
        if not added:
            return known
        rows = self._to_rows(added)
        known.trajectory.add(_with_gyro(rows, _mean_rates(added, samples), known.bias) if samples else rows)
        return Integrated(known.trajectory, odometry, samples, known.bias)

    def _changes_turns(self, known: Integrated, odometry: Sequence[Movement], samples: Sequence[YawRate]) -> bool:
        """Return whether further measurements are early enough to change the turns of a result, or its gyro's bias."""
        end = max([m.end for m in known.odometry])
        return any(m.start < end - ROUNDING_S for m in odometry) or any(m.stamp < end for m in samples)

    def _begin(self, odometry: Sequence[Movement], samples: Sequence[YawRate]) -> Integrated:
        rows = self._to_rows(odometry)
        bias = 0.0
        if samples:
            rates = _mean_rates(odometry, samples)
            bias = _find_bias(rows, rates, self._gyro_turn, self._motion.lag)
            rows = _with_gyro(rows, rates, bias)
        trajectory = _core.Trajectory(self._model)
        trajectory.add(rows)
        return Integrated(trajectory, odometry, samples, bias)

    def _to_rows(self, odometry: Sequence[Movement]) -> list[Row]:
        stated = self._motion.stated_covariance
        return [odometry_row(m, stated, self._zero) for m in odometry]


def _mean_rates(odometry: Sequence[Movement], samples: Sequence[YawRate]) -> list[float | None]:
    """Return the gyro's mean yaw rate in each odometry measurement, or None where it is not needed or not known."""
    ordered = sorted([(sample.stamp, sample.yaw_rate) for sample in samples])
    return [None if m.gyro_aided else _find_mean(ordered, m.start, m.end) for m in odometry]


def _find_mean(samples: Sequence[tuple[float, float]], start: float, end: float) -> float | None:
    """Return the mean between two times of sorted (stamp, rate) samples, each of which holds until the next."""
    first = max(bisect_left(samples, (start,)) - 1, 0)
    held = samples[first : bisect_left(samples, (end,))]
    if not held or abs(start - held[0][0]) > GYRO.hold_s or end - held[-1][0] > GYRO.hold_s:
        return None
    times = pairwise([start, *[stamp for stamp, _ in held[1:]], end])
    return sum([rate * (until - since) for (_, rate), (since, until) in zip(held, times, strict=True)]) / (end - start)


def _find_bias(
    rows: Sequence[Row], rates: Sequence[float | None], fused: tuple[float, float] | None, lag: float
) -> float:
    """Return by how much the gyro's mean ``rates`` in some odometry exceed the ``fused`` turn before time zero.

    This follows the fusion wherever it runs, in the store or in a live robot's bundler, without access to its state.
    """
    if fused is None:
        return 0.0
    duration, turn = fused
    overlaps = {
        (max(min(row[1] + lag, 0.0) - max(row[0] + lag, -duration), 0.0), rate, row[0])
        for row, rate in zip(rows, rates, strict=True)
        if rate is not None
    }
    is_covered = sum(seconds for seconds, _, _ in overlaps) > 0.99 * duration
    return (sum(seconds * rate for seconds, rate, _ in overlaps) - turn) / duration if is_covered else 0.0


def _with_gyro(rows: Sequence[Row], rates: Sequence[float | None], bias: float) -> list[Row]:
    """Return odometry rows with their turns replaced by the gyro's mean ``rates``, where these are known."""
    return [row if rate is None else _with_turn_rate(row, rate - bias) for row, rate in zip(rows, rates, strict=True)]


def _with_turn_rate(row: Row, rate: float) -> Row:
    start, end, epoch, is_twist, x, y, turn, *covariance = row
    if is_twist:
        return start, end, epoch, 3.0, x, y, rate, *covariance
    half = (rate * (end - start) - remainder(turn, tau)) / 2  # The chord of an arc turns half as far as the heading.
    c = cos(half)
    s = sin(half)
    return start, end, epoch, 2.0, c * x - s * y, s * x + c * y, rate * (end - start), *covariance

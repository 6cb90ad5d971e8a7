"""The height of each robot above the ground plane, as the robot measures it."""

from collections.abc import Iterable, Sequence
from math import inf

import numpy as np

from dgorl import _core
from dgorl.estimator.store.height_noise import measure_variances, widen_sigmas
from dgorl.estimator.store.height_steps import CONTEXT, find_frozen, find_shifts
from dgorl.estimator.store.selection import UNREPORTED, second, select_excess
from dgorl.estimator.store.tuning import STORE
from dgorl.measurements import Height, Measurement
from dgorl.se2 import Array

HEIGHT_SIGMA = 0.1
"""Standard deviation of a height that does not state one, in meters."""


class Heights:
    """The height measurements of one robot, as sorted rows of timestamp, height and standard deviation.

    If it ``removes_steps``, the heights continue across any step that the robot cannot have flown, and the rows
    of a frozen source count as a gap. Their σ is then at least the noise that they show.
    """

    def __init__(self, robot: str, *, removes_steps: bool = False) -> None:
        self._robot = robot
        self._removes_steps = removes_steps
        self._rows = np.zeros((0, 3))
        self._shifts = np.zeros(0)
        """The sum of the steps up to each row, in meters."""
        self._is_frozen = np.zeros(0, bool)
        self._variances = np.zeros(0)
        self.began = inf
        """The time of the first height in seconds, which is kept when that is forgotten."""

    def has(self, m: Height) -> bool:
        """Return whether this measurement was added before."""
        return bool((self._rows == _height_row(m)).all(axis=1).any())

    def add(self, measured: Sequence[Height]) -> float:
        """Add measurements in any order, and return the time from which heights may have changed.

        Excessive rates are subsampled.
        """
        self._rows = np.unique(np.concatenate([self._rows, list(map(_height_row, measured))]), axis=0)
        touched = {second(m.stamp) for m in measured}
        for number in touched:
            first, last = np.searchsorted(self._rows[:, 0], (number - 1, number), "right")
            if last - first > STORE.max_rate_per_pair:
                rows = enumerate(self._rows[first:last].tolist(), int(first))
                orders = {(t, self._robot, self._robot, z, sigma, 0, 0, UNREPORTED): k for k, (t, z, sigma) in rows}
                self._rows = np.delete(self._rows, [orders[order] for order in select_excess(orders)], axis=0)
        self.began = min(self.began, float(self._rows[0, 0]))
        self._renew_shifts(int(np.searchsorted(self._rows[:, 0], min(touched) - 1, "right")))
        return float(np.nextafter(min(touched) - 1, inf))

    def _renew_shifts(self, first: int) -> None:
        """Find the steps, the frozen rows and the noise again, from the row ``first`` on."""
        context = max(first - CONTEXT, 0)
        renewed = np.zeros(len(self._rows) - context)
        is_frozen = np.zeros(len(renewed), bool)
        variances = np.zeros(len(renewed))
        if self._removes_steps:
            variances = measure_variances(self._rows[context:], self._variances[context:first])
            is_frozen = find_frozen(self._rows[context:], self._is_frozen[context:first])
            renewed = find_shifts(self._rows[context:], self._shifts[context:first], is_frozen)
        self._is_frozen = np.concatenate([self._is_frozen[:context], is_frozen])
        self._shifts = np.concatenate([self._shifts[:context], renewed])
        self._variances = np.concatenate([self._variances[:context], variances])

    def at(self, stamps: Array, until: float) -> tuple[Array, Array]:
        """Return the heights (M,) at these timestamps and their variances, from the measurements up to ``until``.

        Heights are interpolated linearly. An altimeter's error persists, so several measurements do not reduce the
        variance. A robot that has not reported a height is on the ground.
        """
        return _core.heights_at(self.since(float(np.min(stamps, initial=until))), stamps, until)

    def newest(self, now: float) -> tuple[float, float] | None:
        """Return the height at ``now`` seconds and its variance, or None if none has been measured by then."""
        if not len(self._rows) or self._rows[0, 0] > now:
            return None
        z, variance = self.at(np.array([now]), now)
        return float(z[0]), float(variance[0])

    def since(self, stamp: float) -> Array:
        """Return the rows (K, 3) that determine the heights and their gaps from ``stamp`` seconds on."""
        live = np.flatnonzero(~self._is_frozen)
        chosen = live[max(int(np.searchsorted(self._rows[live, 0], stamp, "left")) - 2, 0) :]
        rows = self._rows[chosen]
        rows[:, 1] -= self._shifts[chosen]
        rows[:, 2] = widen_sigmas(rows[:, 2], self._variances[chosen])
        return rows

    def forget(self, before: float) -> None:
        """Drop the measurements before this time, except the last few."""
        is_kept = np.arange(len(self._rows)) >= np.searchsorted(self._rows[:, 0], before - 1, "right") - CONTEXT
        is_kept[np.flatnonzero(~self._is_frozen & ~is_kept)[-2:]] = True  # The gap of a frozen source began there.
        self._rows = self._rows[is_kept]
        self._shifts = self._shifts[is_kept]
        self._is_frozen = self._is_frozen[is_kept]
        self._variances = self._variances[is_kept]

    def rewind(self, since: float) -> None:
        """Drop the measurements after this time."""
        self._rows = self._rows[: np.searchsorted(self._rows[:, 0], since, "right")]
        self._shifts = self._shifts[: len(self._rows)]
        self._is_frozen = self._is_frozen[: len(self._rows)]
        self._variances = self._variances[: len(self._rows)]
        self.began = self.began if self.began <= since else inf


def heights_of(measurements: Iterable[Measurement]) -> dict[str, Heights]:
    """Return the height measurements among these measurements, by robot."""
    by_robot: dict[str, list[Height]] = {}
    for m in measurements:
        if isinstance(m, Height):
            by_robot.setdefault(m.robot, []).append(m)
    found = {robot: Heights(robot) for robot in by_robot}
    for robot, own in by_robot.items():
        found[robot].add(own)
    return found


def _height_row(m: Height) -> tuple[float, float, float]:
    return m.stamp, m.z, m.sigma or HEIGHT_SIGMA

"""Fuses a robot's gyro samples into its odometry before the odometry is bundled.

The two sensors usually have separate drivers, so their measurements arrive slightly out of order. Odometry therefore
waits briefly for the gyro samples that cover it.
"""

from bisect import bisect_left, insort
from collections.abc import Iterable
from math import inf
from operator import attrgetter

from dgorl.errors import MeasurementError
from dgorl.estimator.sensors.gyro import GyroFusion
from dgorl.measurements import Movement, YawRate

MAXIMUM_WAIT_S = 0.4
"""Odometry waits at most this long for late gyro samples. This is less than the default update period."""

MOST_SAMPLES = 30_000
"""Limits the memory used while no odometry arrives. At 1 kHz, this keeps 30 s of samples."""

_stamp = attrgetter("stamp")


class GyroQueue:
    """Stores one robot's gyro samples until the odometry of the same time is bundled."""

    def __init__(self, fusion: GyroFusion) -> None:
        self.samples: list[YawRate] = []
        """The samples that have not been used yet, sorted by timestamp."""
        self._fusion = fusion
        self.breaks: list[float] = []
        """The times from which a correction of the gyro has made the earlier path useless. The caller clears it."""
        self.kidnappings: list[float] = []
        """The sorted times at which the robot was kidnapped, until the odometry after them is fused."""
        self._newest = self._second_newest = -inf

    def add(self, sample: YawRate) -> None:
        """Store a sample. Samples may arrive in any order."""
        if sample.stamp > self._newest:
            self.samples.append(sample)
        else:
            insort(self.samples, sample, key=_stamp)
        if len(self.samples) > MOST_SAMPLES:
            del self.samples[: MOST_SAMPLES // 10]
        if sample.stamp != self._newest:
            _, self._second_newest, self._newest = sorted((self._second_newest, self._newest, sample.stamp))

    @property
    def has_gyro(self) -> bool:
        """Whether any sample has arrived so far."""
        return self._newest > -inf

    def is_waiting_for(self, row: Movement, now: float) -> bool:
        """Return whether the next gyro sample is expected to fall within this odometry, and may still arrive."""
        if self._second_newest == -inf or now - row.end >= MAXIMUM_WAIT_S:
            return False
        interval = self._newest - self._second_newest
        has_stopped = now - self._newest > 2 * MAXIMUM_WAIT_S + interval
        return not has_stopped and self._newest + 1.1 * interval < row.end

    def fuse(self, rows: Iterable[Movement]) -> list[Movement]:
        """Return the odometry with the gyro's turn wherever samples cover it, and unchanged elsewhere."""
        if not self.has_gyro:
            self.kidnappings.clear()
            return list(rows)
        return [self._fuse(row) for row in sorted(rows, key=attrgetter("start", "end"))]

    def _fuse(self, row: Movement) -> Movement:
        used = bisect_left(self.samples, row.end, key=_stamp)
        for sample in self.samples[:used]:
            self._fusion.add(sample)
        del self.samples[:used]
        if passed := bisect_left(self.kidnappings, row.end):
            del self.kidnappings[:passed]
            self._fusion.note_kidnapping()
        breaks = self._fusion.state.breaks
        try:
            fused = self._fusion.fuse(row)
        except MeasurementError, ArithmeticError:  # Extreme values must not stop the agent.
            return row
        self.breaks += [row.end] * (self._fusion.state.breaks - breaks)
        return fused

"""Moves measurements from one clock to another, whose offset is estimated and therefore changes."""

from collections.abc import Iterable
from dataclasses import replace

from dgorl.measurements import Displacement, FramePose, Measurement, Odometry

REMEMBERED_STEPS = 64
LONGEST_STRETCH_S = 0.1
"""A step of odometry grows by at most this many seconds to close a gap. A longer gap stays."""
_DIGITS = 4
"""Two steps meet if their times are equal to this many digits."""


class Shifter:
    """Shifts one robot's measurements, and keeps its odometry continuous while the shift changes."""

    def __init__(self) -> None:
        self._ends: dict[float, float] = {}
        """The shifted end of each recent step, by its own."""

    def shift_all[M: Measurement](self, measurements: Iterable[M], seconds: float) -> tuple[M, ...]:
        """Shift several measurements, as :meth:`shift` does."""
        return tuple(self.shift(m, seconds) for m in measurements)

    def shift[M: Measurement | FramePose](self, m: M, seconds: float) -> M:
        """Return a measurement with its times later by ``seconds``. Raises MeasurementError if they are too large."""
        if not isinstance(m, (Odometry, Displacement)):
            return replace(m, stamp=m.stamp + seconds)
        start = m.start + seconds
        end = m.end + seconds
        joint = self._ends.get(round(m.start, _DIGITS), start)
        self._ends[round(m.end, _DIGITS)] = end
        if len(self._ends) > REMEMBERED_STEPS:
            del self._ends[next(iter(self._ends))]
        return replace(m, start=joint if start - LONGEST_STRETCH_S < joint < end else start, end=end)

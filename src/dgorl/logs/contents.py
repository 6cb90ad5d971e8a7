"""Summarizes the contents of a log or a bag: counts, rates and gaps."""

from __future__ import annotations

from dataclasses import dataclass
from math import inf

from dgorl.logs.log import Log
from dgorl.measurements import Displacement, Fix, Height, Odometry, RelativePose, YawRate, known_at
from dgorl.sensing.kinds import kind_of, values_of


@dataclass
class Series:
    """Statistics of one topic's messages or of one kind of measurement.

    ``first`` and ``last`` are timestamps, and ``gap`` is the longest time between two messages, all in seconds.
    """

    name: str
    type: str
    use: str = ""
    """What DGORL uses these messages or measurements for, such as "odometry of r1"."""
    count: int = 0
    first: float = inf
    last: float = -inf
    gap: float = 0.0

    @property
    def rate(self) -> float | None:
        """The average rate in Hz, or None if the series covers no time."""
        return (self.count - 1) / (self.last - self.first) if self.last > self.first else None

    def take(self, stamp: float) -> None:
        """Count a message with this timestamp in seconds. Messages must come in the order of time."""
        if self.count:
            self.gap = max(self.gap, stamp - self.last)
        else:
            self.first = stamp
        self.last = max(self.last, stamp)
        self.count += 1


def contents(log: Log) -> list[Series]:
    """Return the count, rate and longest gap of each robot's own sensors and of each kind of measurement per pair."""
    found: dict[tuple[str, str], Series] = {}
    for measurement in log.measurements:
        if isinstance(measurement, Odometry | Displacement):
            name, what = measurement.robot, "odometry"
        elif isinstance(measurement, Height):
            name, what = measurement.robot, "height"
        elif isinstance(measurement, Fix):
            name, what = measurement.robot, "fix"
        elif isinstance(measurement, YawRate):
            name, what = measurement.robot, "gyro"
        elif isinstance(measurement, RelativePose):
            name, what = f"{measurement.reference} → {measurement.robot}", "relative pose"
        else:
            values = values_of(measurement)
            name, what = f"{values.first} → {values.second}", kind_of(measurement).name
        series = found.setdefault((what, name), Series(name, what, what))
        series.take(known_at(measurement))
    return [found[key] for key in sorted(found)]

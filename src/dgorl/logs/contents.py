"""Summarizes the contents of a log or a bag: counts, rates and gaps."""

from collections import defaultdict
from collections.abc import Mapping
from dataclasses import dataclass
from math import inf

import numpy as np

from dgorl.logs.log import Log
from dgorl.measurements import Displacement, Fix, Height, Odometry, RelativePose, YawRate
from dgorl.se2 import Array
from dgorl.sensing.kinds import kind_of


@dataclass(frozen=True)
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

    @classmethod
    def of(cls, name: str, type: str, use: str, stamps: Array) -> Series:
        """Return the statistics of messages with these timestamps in seconds, which must be in the order of time."""
        if not len(stamps):
            return cls(name, type, use)
        latest = np.maximum.accumulate(stamps)
        return cls(
            name, type, use, len(stamps), float(stamps[0]), float(latest[-1]), float(np.diff(latest).max(initial=0))
        )


@dataclass(frozen=True)
class Contents:
    """What a log contains. Only a bag has open ``questions``, and on request the ``draft`` of a topic map."""

    series: list[Series]
    notes: tuple[str, ...]
    unread: Mapping[str, str]
    questions: tuple[str, ...] = ()
    draft: str | None = None
    is_export: bool = False
    """Whether DGORL wrote the bag."""


def contents(log: Log) -> list[Series]:
    """Return the count, rate and longest gap of each robot's own sensors and of each kind of measurement per pair."""
    stamps = defaultdict[tuple[str, str], list[float]](list)
    for m in log.measurements:
        if isinstance(m, (Odometry, Displacement)):
            stamps["odometry", m.robot].append(m.end)
        elif isinstance(m, YawRate):
            stamps["gyro", m.robot].append(m.stamp)
        elif isinstance(m, Height):
            stamps["height", m.robot].append(m.stamp)
        elif isinstance(m, Fix):
            stamps["fix", m.robot].append(m.stamp)
        elif isinstance(m, RelativePose):
            stamps["relative pose", f"{m.reference} → {m.robot}"].append(m.stamp)
        else:
            kind = kind_of(m)
            first, second, *_ = kind.values(m)
            stamps[kind.name, f"{first} → {second}"].append(m.stamp)
    return [Series.of(name, what, what, np.array(own)) for (what, name), own in sorted(stamps.items())]

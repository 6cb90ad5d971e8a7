"""What is known about a robot for the times in which its odometry is missing."""

from dataclasses import dataclass, field
from math import inf


@dataclass
class Absences:
    """Shows whether a robot that seemed to be switched off has driven, out of the network's reach. Times are in s."""

    stops: set[float] = field(default_factory=set)
    """The times at which the robot says that it last moved."""
    assumed_until: float = -inf
    """A saved state has given it a standstill up to this time, instead of real odometry."""
    seen_until: float = -inf
    """The end of the real odometry before that."""

    def correct_end(self, end: float) -> float:
        """Return the end of the real odometry, given that of the stored one."""
        return min(self.seen_until, end) if end <= self.assumed_until else end

    def forget(self, before: float) -> None:
        """Drop the stops before a time, except the last."""
        self.stops.difference_update(sorted(stamp for stamp in self.stops if stamp < before)[:-1])

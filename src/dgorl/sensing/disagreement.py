"""The rule for two sensors that disagree about a turn: until something settles it, the heading's σ covers both.

One of the two is used, so the error of the heading is either zero or their whole difference. That error accumulates
with one sign, unlike noise, so its variance grows with the square of the difference.

Neither an unused gyro nor a correction of a whole recording widens the heading.
"""

from dataclasses import dataclass
from math import pi

from msgspec import Struct

WIDENED = "the heading's sigma covers both until that is settled"
"""The action of a fault that reports a disagreement."""


@dataclass(frozen=True)
class _Tuning:
    least_rad: float = 0.2
    least_s: float = 0.9
    """A smaller or shorter disagreement may be noise, or a delay between the two sensors."""
    veer_rad_m: float = 0.15
    """Wheels that misreport a curvature by less may only be unequal. Those of real indoor robots reach 0.12 rad/m."""
    sigma_per_rad: float = 1.5
    """The σ exceeds the difference, because a turn is compared only after it has happened, and may go on."""


DISAGREEMENT = _Tuning()


class Disagreement(Struct, frozen=True):
    """A ``difference`` in radians between two sensors' turns, which has grown in one direction for ``seconds``.

    ``covered`` is the variance in rad² that the odometry has stated for it so far.
    """

    difference: float = 0.0
    seconds: float = 0.0
    covered: float = 0.0

    def extended(self, difference: float, seconds: float) -> Disagreement:
        """Return the disagreement after a further difference. One of zero or of the other sign ends the present one."""
        if difference * self.difference <= 0.0 or abs(self.difference) > pi:
            return Disagreement(difference, seconds if difference else 0.0)
        return Disagreement(self.difference + difference, self.seconds + seconds, self.covered)

    def cover(self) -> tuple[Disagreement, float]:
        """Return the disagreement once it is covered, and the heading variance in rad² that a step must add for it."""
        if abs(self.difference) <= DISAGREEMENT.least_rad or self.seconds < DISAGREEMENT.least_s:
            return self, 0.0
        variance = (DISAGREEMENT.sigma_per_rad * min(abs(self.difference), pi)) ** 2
        return Disagreement(self.difference, self.seconds, variance), variance - self.covered

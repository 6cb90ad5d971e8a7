"""What the ranges show that cross no obstacle of the site map.

A wall lengthens a range by an unknown amount, which looks like an offset, a wrong survey or a stall. On a site with a
map, only the clear ranges may support such a verdict.
"""

from bisect import bisect_left, bisect_right
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, replace
from statistics import median

import numpy as np

from dgorl.estimate import LearnedParameter, TeamCalibration
from dgorl.measurements import Range
from dgorl.sensing.range_offsets import find_biased_radio

LEAST_OFFSET_M = 0.4
"""Online calibration corrects a smaller offset of all ranges by itself."""
LEAST_WITNESSES = 5
"""Fewer clear ranges or fixes do not show that a robot stands."""


@dataclass(frozen=True)
class ClearLinks:
    """The ranges of a log by what the site map shows. Those with an end at an unknown position are in neither set.

    Attributes:
        biases: The parameter ``range_bias`` of each pair that has enough clear ranges, from these alone.
        witnessed_at: For each robot, the sorted timestamps of its clear ranges and its fixes.
        blocked_at: For each robot, the sorted timestamps of its blocked ranges.
    """

    clear: frozenset[Range]
    blocked: frozenset[Range]
    biases: tuple[LearnedParameter, ...]
    witnessed_at: Mapping[str, Sequence[float]]
    blocked_at: Mapping[str, Sequence[float]]

    @property
    def shows_offset(self) -> bool:
        """Whether the clear ranges of the team, or those of one radio, are biased by more than sound radios are."""
        biases = {each.robots: each.value for each in self.biases}
        return bool(biases) and (abs(median(biases.values())) > LEAST_OFFSET_M or find_biased_radio(biases) is not None)

    def can_show_stall(self, robot: str, start: float, end: float) -> bool:
        """Return whether a stall between two times in seconds rests on more than blocked ranges."""
        witnesses, blocked = (
            bisect_right(stamps, end) - bisect_left(stamps, start)
            for stamps in (self.witnessed_at.get(robot, ()), self.blocked_at.get(robot, ()))
        )
        return witnesses >= LEAST_WITNESSES or not blocked


def with_clear_biases(calibration: TeamCalibration, links: ClearLinks | None) -> TeamCalibration:
    """Return a calibration whose range biases are those of the clear ``links``, if there are any such links.

    These biases hold for the configured scale of the ranges, so the estimated one is left out.
    """
    if links is None:
        return calibration
    kept = [k for k, each in enumerate(calibration.parameters) if each.name not in ("range_bias", "range_scale")]
    parameters = (*(calibration.parameters[k] for k in kept), *links.biases)
    covariance = np.diag([each.sigma**2 for each in parameters])
    if calibration.covariance is not None:
        covariance[: len(kept), : len(kept)] = calibration.covariance[np.ix_(kept, kept)]
    return replace(calibration, parameters=parameters, covariance=covariance)

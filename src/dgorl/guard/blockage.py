"""Notices that a person's body lengthens the ranges of their tag. Such ranges scatter more than clear ones."""

from math import inf, sqrt

from dgorl.guard.tuning import TUNING

_MEDIAN_OF_NORMAL = 0.6745
"""The median of the magnitude of a standard normal value."""


class Blockage:
    """Follows the scatter of one link. The least scatter that it has had counts as that of a clear link."""

    def __init__(self) -> None:
        self._last: dict[int, tuple[float, float]] = {}
        self._bends: list[float] = []
        self._scatter = 0.0
        self._clear = inf

    @property
    def excess_m(self) -> float:
        """By how many meters the ranges may be too long at present."""
        clear = min(self._clear, TUNING.largest_clear_scatter_m)
        if self._scatter < TUNING.blocked_scatter_ratio * clear:
            return 0.0
        return min(TUNING.excess_per_scatter * sqrt(self._scatter**2 - clear**2), TUNING.longest_blockage_m)

    def add(self, antennas: int, distance: float) -> None:
        """Take the next range between a pair of antennas. Its second difference is free of any steady motion."""
        older, last = self._last.get(antennas, (inf, inf))
        self._last[antennas] = last, distance
        if older == inf:
            return
        self._bends = [*self._bends[1 - TUNING.scatter_ranges :], abs(distance - 2 * last + older)]
        if len(self._bends) == TUNING.scatter_ranges:
            self._scatter = sorted(self._bends)[len(self._bends) // 2] / (_MEDIAN_OF_NORMAL * sqrt(6))
            self._clear = min(self._clear, max(self._scatter, TUNING.range_sigma_m))

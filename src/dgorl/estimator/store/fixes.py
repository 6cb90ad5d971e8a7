"""The stored fixes of one robot."""

from bisect import bisect_left, bisect_right, insort
from collections.abc import Iterable
from math import inf
from operator import attrgetter

from dgorl.estimator.store.selection import second
from dgorl.measurements import Fix

_STAMP = attrgetter("stamp")


class Fixes:
    """Keeps the first fix with a heading and the first without one in each second. More would repeat the same error.

    An operator's poses are all kept.
    """

    def __init__(self) -> None:
        self._kept: list[Fix] = []

    def has(self, fix: Fix) -> bool:
        """Return whether this fix, or one that takes precedence, was added before."""
        rival = self._find_rival(fix)
        return rival is not None and (rival.stamp < fix.stamp or rival.order <= fix.order)

    def add(self, fixes: Iterable[Fix]) -> float:
        """Add fixes in any order, and return the earliest time in seconds that changed."""
        changed = inf
        for fix in fixes:
            if self.has(fix):
                continue
            if rival := self._find_rival(fix):
                self._kept.remove(rival)
            insort(self._kept, fix, key=_order)
            changed = min(changed, fix.stamp)
        return changed

    def between(self, low: float, high: float) -> list[Fix]:
        """Return the fixes from ``low`` to ``high`` seconds, inclusive, in time order."""
        return self._kept[bisect_left(self._kept, low, key=_STAMP) : bisect_right(self._kept, high, key=_STAMP)]

    def keep(self, low: float, high: float) -> None:
        """Drop the fixes outside this span of seconds."""
        self._kept = self.between(low, high)

    def _find_rival(self, fix: Fix) -> Fix | None:
        if fix.by_operator:
            return fix if fix in self.between(fix.stamp, fix.stamp) else None
        end = second(fix.stamp)
        measured = (each for each in self.between(end - 1, end) if not each.by_operator)
        alike = (each for each in measured if (each.theta is None) == (fix.theta is None))
        return next((each for each in alike if each.stamp > end - 1), None)


def _order(fix: Fix) -> tuple[object, ...]:
    return fix.stamp, fix.theta is not None, fix.order

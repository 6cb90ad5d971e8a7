"""Lets a group back away from something that leaves it no room to turn."""

from math import inf

from dgorl.guard.groups.tuning import TUNING
from dgorl.guard.tuning import TUNING as GUARD


class Retreat:
    """A group backs away only a few times at each place, so that it comes to rest if there is no way around."""

    def __init__(self) -> None:
        self._held_s = 0.0
        self._left_m = 0.0
        self._distance_m = inf
        self._tries = 0
        """That of the goal when the first retreat from a place began, and their number."""

    def note(self, speed: float, elapsed_s: float, *, is_held: bool) -> None:
        """Note the group's speed in m/s, and whether something in its way has stopped it."""
        self._held_s = self._held_s + elapsed_s if is_held else 0.0
        self._left_m -= max(speed, GUARD.creep_speed / 2) * elapsed_s  # It also ends if the way back is closed.

    def is_due(self, distance_m: float) -> bool:
        """Return whether a group should back away now, whose goal is at this distance."""
        if self._held_s > GUARD.patience_s and self._left_m <= 0.0:
            if not -TUNING.retreat_m < distance_m - self._distance_m < TUNING.lookahead_m:
                self._distance_m = distance_m
                self._tries = 0
            if self._tries < TUNING.retreats:
                self._tries += 1
                self._left_m = TUNING.retreat_m
        return self._left_m > 0.0

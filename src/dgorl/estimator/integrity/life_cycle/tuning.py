"""The time limits of the life cycle."""

from dataclasses import dataclass


@dataclass(frozen=True)
class LifeCycleTuning:
    """Values that are the same for every team."""

    exclusion_checkpoints: int = 4
    """A robot is excluded if it fits no hypothesis at this many consecutive checkpoints.

    Until then, the search may have missed the optimum in which it fits, and calibration may be under way.
    """
    longest_mismatch_s: float = 30.0
    """A solution whose innovations have not fitted for this long is replaced by the result of the search."""
    left_dock_s: float = 60.0
    """A dock is still named as wrong if its robot has left it this long before the ranges show that."""


LIFE_CYCLE = LifeCycleTuning()

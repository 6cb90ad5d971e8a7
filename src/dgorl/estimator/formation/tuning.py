"""The tuning values of graph formation and of the observability tests."""

from dataclasses import dataclass


@dataclass(frozen=True)
class ObservabilityTuning:
    """Values that are the same for every team. Settings that users choose are in ``Configuration``."""

    min_link_measurements: int = 4
    """The search for the relative pose of two components starts once they have this many measurements between them."""
    contact_s: float = 30.0
    """Two robots that have not measured each other for this long are out of reach."""
    examined_keyframes: int = 60
    """Before two robots are merged, their relative motion is examined over this many of the newest keyframes."""
    max_offset_ratio: float = 0.35
    """In a formation, the relative position of two robots varies less than this fraction of their own positions."""
    max_distance_ratio: float = 0.1
    """In a formation, the standard deviation of a distance is below this fraction of that of the robots' positions."""
    neighborhood_window_s: float = 10.0
    """Neighbors are chosen from the measurements of this many most recent seconds."""
    member_weight: float = 2.0
    """The measurements of a robot that is already in the neighborhood are weighted by this factor."""


OBSERVABILITY = ObservabilityTuning()

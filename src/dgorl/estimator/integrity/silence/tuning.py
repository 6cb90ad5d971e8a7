"""The tuning values for silent radios."""

from dataclasses import dataclass


@dataclass(frozen=True)
class SilenceTuning:
    """When a radio without ranges is reported as a fault."""

    missed_s: float = 20.0
    """It must be silent within reach for this long. A passing person or vehicle blocks it more briefly."""
    steady_s: float = 10.0
    """It must once have ranged steadily for this long, because gaps are normal for an occasional sensor."""
    steady_ranges: int = 4
    """Steady ranging has this many ranges between two checkpoints, which a link at 1 Hz reaches."""
    reach_share: float = 0.7
    """Ranges are expected up to this share of the distance at which links end, because they fade gradually."""
    near_m: float = 8.0
    """Radios reach this far unless lost links show otherwise. A compact team never measures their real limit."""
    fewest_losses: int = 4
    """Fewer lost links do not shorten the reach, because one passing obstacle can cause them."""
    remembered_losses: int = 16
    """The reach follows this many lost links, so that it adapts when the team moves to another area."""
    shortest_baseline_m: float = 1.0
    """The ranges of two anchors that are closer than this give no useful position."""
    misfit_m: float = 2.0
    """A position that fits a radio's ranges worse than another one by this much is ruled out."""
    edge_share: float = 0.95
    """A link that ends beyond this share of its longest range may have ended because of the distance."""
    together_s: float = 1.0
    """Anchors whose last ranges are this close in time have fallen silent for the same reason."""


SILENCE = SilenceTuning()

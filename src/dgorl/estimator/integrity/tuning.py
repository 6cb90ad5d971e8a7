"""How far a robot travels before its odometry could have changed what a witness has found."""

from dataclasses import dataclass


@dataclass(frozen=True)
class IntegrityTuning:
    """Values that are the same for every team."""

    support_reach_m: float = 20.0
    """The walls or an operator give a pose to about a meter, and odometry can drift by 5 % of its travel."""
    fix_reach_m: float = 2.0
    """A fix gives it to about 0.1 m."""
    contradiction_reach_m: float = 45.0
    """A wrong pose is off by meters, so drift takes longer to undo that."""
    following_lead_s: float = 1.0
    """A localizer dates its answer to an operator's pose by its last scan, which can be this much older."""


INTEGRITY = IntegrityTuning()

"""The tuning values of a group."""

from dataclasses import dataclass


@dataclass(frozen=True)
class GroupTuning:
    """The gains and the margins with which a group moves."""

    acceleration: float = 0.2
    """The leader changes a group's velocity by this many m/s², because live followers see that up to 0.5 s late."""
    slot_gain: float = 0.8
    """A follower adds this speed in m/s for each meter that it is away from its slot."""
    steepest: float = 0.5
    """While the leader drives, that speed across the slot's path is at most this share of the slot's speed."""
    catching_up: float = 1.3
    """For that, it may have this multiple of the wanted speed."""
    resting_m: float = 0.06
    """While the leader stands, a follower ignores this distance from its slot."""
    free_lag_m: float = 0.08
    longest_lag_m: float = 0.2
    """The leader slows down if a member is behind by the first distance, and stops at the second."""
    farthest_m: float = 1.0
    """A member that is farther from its slot has left the load."""
    steering_gain: float = 1.5
    """The leader's curvature in rad/m for each radian between its heading and its course."""
    lookahead_m: float = 4.0
    detour_gap_m: float = 0.2
    least_gain_m: float = 0.3
    """A course is checked this far beyond the outline, with this extra gap. A detour must gain this much."""
    retreat_m: float = 1.2
    retreats: int = 3
    """A group that has no room to turn backs away this far, and at most this often at one place."""
    spacing_m: float = 0.2
    """The distance between the points by which other robots know a load."""
    weaving_share: float = 0.4
    """A group needs motion once its error has reached this share of its limit."""
    weave_rad: float = 0.6
    weave_m: float = 1.5
    """It then swings this far to each side of its course, and changes sides after this distance."""


TUNING = GroupTuning()

"""A drive permit as plain data, and the reasons for which it is withheld."""

from dataclasses import dataclass, replace
from enum import StrEnum

HARMLESS_SPEED = 0.15
"""The default speed limit in m/s. Nav2 aborts a goal if a robot makes less than 0.05 m/s."""


class StopReason(StrEnum):
    """Why a robot must not drive."""

    NONE = "none"
    CARRIED = "carried"
    MOVED = "moved"
    LATE = "late"
    NO_POSE = "no_pose"
    FIX_DISPUTED = "fix_disputed"
    UNCERTAIN = "uncertain"
    UNCONFIRMED = "unconfirmed"
    POSE_DISPUTED = "pose_disputed"
    MAP_DISPUTED = "map_disputed"
    TRANSFORM_PENDING = "transform_pending"
    SMALL_MARGIN = "small_margin"
    CLOSE_PEER = "close_peer"


EXPLANATIONS = {
    StopReason.NONE: "",
    StopReason.LATE: "the agent has no recent estimate; check the agent's log and the CPU load",
    StopReason.FIX_DISPUTED: "the team contradicts its localizer; set its pose",
    StopReason.UNCERTAIN: "its pose is too uncertain; set its pose, and check its odometry and its ranges",
    StopReason.TRANSFORM_PENDING: "its corrected transform does not apply yet; wait a second",
    StopReason.SMALL_MARGIN: "its pose is too uncertain for the gap to a wall; drive it on by hand",
    StopReason.CLOSE_PEER: "a peer is close but not located there; it will creep on, so clear its path",
}
"""The explanations of the stops that no verdict explains."""


@dataclass(frozen=True)
class Permit:
    """Whether a robot may drive on its world pose, and how fast. Unless it may, ``reason`` gives cause and remedy."""

    stop_reason: StopReason
    """It is ``none`` while the robot may drive."""
    reason: str
    speed_limit: float | None
    """In m/s, or None without a limit."""
    valid_until: float
    """The time in seconds at which the permit ends if no other has followed."""
    margin: float | None
    """The margin to the walls, from 0 to 99, or None without a site map."""
    close_peers: tuple[str, ...]
    """The peers whose ranges are short although they are not located that close. They need no world pose."""
    has_world_frame: bool = True
    """Whether the team has a world frame. Without one there is no world pose to drive on, so ``may_drive`` is false."""

    @property
    def may_drive(self) -> bool:
        """Whether there is no reason to stop."""
        return self.stop_reason is StopReason.NONE

    def as_of(self, now: float) -> Permit:
        """Return this permit, or a stop if it has ended by ``now`` seconds."""
        if now <= self.valid_until:
            return self
        return replace(self, stop_reason=StopReason.LATE, reason=EXPLANATIONS[StopReason.LATE])

"""A drive permit as plain data, and the reasons for which it is withheld."""

from dataclasses import dataclass, replace
from enum import StrEnum

HARMLESS_SPEED = 0.15
"""The default speed limit in m/s. Nav2 aborts a goal if a robot makes less than 0.05 m/s."""


class StopReason(StrEnum):
    """Why a robot must not drive. The docstring of each member gives the cause, and then the remedy."""

    NONE = "none"
    """The robot may drive.

    Nothing is needed.
    """
    CARRIED = "carried"
    """The robot has been reported as carried, or has noticed a lift.

    Put it down, and report ``moved``.
    """
    MOVED = "moved"
    """It was moved by hand, and has no new pose yet.

    Set its pose, or report its dock.
    """
    LATE = "late"
    """The next estimate is more than 5 s overdue.

    Read the log of its agent, and lower the load of its computer.
    """
    NO_POSE = "no_pose"
    """It has no world pose, or the ranges contradict its odometry.

    Report ``moved``, and set its pose.
    """
    FIX_DISPUTED = "fix_disputed"
    """Fixes and the team contradict each other, and nothing shows which side is right.

    Set the pose of the robot with AMCL, which the verdict's ``reason`` names. That reaches both AMCL and DGORL, and the
    team follows.
    """
    UNCERTAIN = "uncertain"
    """The σ of its position exceeds ``max_sigma``, or its heading is unknown.

    Only set its pose. Among anchors or located peers, half a meter of driving by hand helps too.
    """
    UNCONFIRMED = "unconfirmed"
    """It has restarted or has its pose from a fix, and the ranges do not agree with that pose yet.

    That usually passes within seconds. Otherwise report ``moved``, set its pose, and check the poses of its peers too.
    """
    POSE_DISPUTED = "pose_disputed"
    """An operator's pose contradicts a pose that has independent evidence.

    If you are sure, set the same pose again. Otherwise set the right one.
    """
    MAP_DISPUTED = "map_disputed"
    """The fixes or the anchors lead the robot through wall after wall.

    Check that they use the site map of the team file, and then set the pose of the robot with AMCL.
    """
    TRANSFORM_PENDING = "transform_pending"
    """The pose was corrected by more than 0.5 m or 0.25 rad, and TF still applies the old transform.

    Wait until ``--transform-tolerance`` has passed, which is a second by default.
    """
    SMALL_MARGIN = "small_margin"
    """With ``small_margin:=stop``, the passage is too narrow for its pose.

    Drive it through by hand.
    """
    CLOSE_PEER = "close_peer"
    """A range is short, but that peer or tag has no pose so close.

    Clear the robot's path, because it creeps on after some seconds. Set that peer's pose.
    """
    LOST_TEAM = "lost_team"
    """It has lost the data of half of its team or more, and has no ranges to these robots. They may drive on.

    Restore the network. If those robots are switched off, restart its agent and its controller after ten seconds.
    """


EXPLANATIONS = {
    StopReason.NONE: "",
    StopReason.LATE: "the agent has no recent estimate; check the agent's log and the CPU load",
    StopReason.FIX_DISPUTED: "the team contradicts its localizer; set its pose",
    StopReason.UNCERTAIN: "its pose is too uncertain; set its pose, and check its odometry and its ranges",
    StopReason.TRANSFORM_PENDING: "its corrected transform does not apply yet; wait a second",
    StopReason.SMALL_MARGIN: "its pose is too uncertain for the gap to a wall; drive it on by hand",
    StopReason.CLOSE_PEER: "a peer is close but not located there; it will creep on, so clear its path",
    StopReason.LOST_TEAM: (
        "this robot has lost its team, to which it has no ranges; restore the network, or if the others are switched "
        "off, restart this robot's agent and controller"
    ),
}
"""The explanations of the stops that no verdict explains."""


@dataclass(frozen=True)
class Permit:
    """Whether a robot may drive on its world pose, and how fast. Unless it may, ``reason`` gives cause and remedy."""

    stop_reason: StopReason
    """It is ``none`` while the robot may drive."""
    reason: str
    """The cause of a stop and its remedy, in words."""
    speed_limit: float | None
    """The highest allowed speed in m/s, or None without a limit."""
    valid_until: float
    """The time in seconds at which the permit ends if no other has followed.

    It allows for an update that is 5 s late, so also stop when the estimates end.
    """
    margin: float | None
    """The margin to the walls, from 0 to 99, or None without a site map."""
    close_peers: tuple[str, ...]
    """The peers that may be close although they are not located that close. They need no world pose."""
    has_world_frame: bool = True
    """Whether the team has a world frame. Without one, ``stop_reason`` is ``no_pose``, and ``may_drive`` is false."""

    @property
    def may_drive(self) -> bool:
        """Whether there is no reason to stop."""
        return self.stop_reason is StopReason.NONE

    def as_of(self, now: float) -> Permit:
        """Return this permit, or a stop if it has ended by ``now`` seconds."""
        if now <= self.valid_until:
            return self
        return replace(self, stop_reason=StopReason.LATE, reason=EXPLANATIONS[StopReason.LATE])

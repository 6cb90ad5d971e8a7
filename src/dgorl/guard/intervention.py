"""Why the guard has changed a command."""

from dataclasses import dataclass
from enum import StrEnum


class InterventionCause(StrEnum):
    """What made the guard change a command."""

    INVALID_COMMAND = "invalid_command"
    STALE_ESTIMATE = "stale_estimate"
    PERMIT = "permit"
    NO_WORLD_POSE = "no_world_pose"
    BOUNDARY = "boundary"
    PEER = "peer"
    UNLOCATED_PEER = "unlocated_peer"
    SILENT_PEER = "silent_peer"
    WALL = "wall"
    POINT = "point"
    NO_GOAL_POSE = "no_goal_pose"
    GROUP = "group"
    NEEDS_MOTION = "needs_motion"
    LOAD = "load"
    BODY = "body"
    CONTACT = "contact"
    LOST_TEAM = "lost_team"


@dataclass(frozen=True)
class Intervention:
    """A change of a command. ``cause`` is stable between releases, and ``reason`` explains it in words.

    ``peer`` names the peer that was in the way, if any.
    """

    cause: InterventionCause
    reason: str
    peer: str | None = None


def explain_limit(key: str, value: float) -> Intervention:
    """Return the intervention of a robot that wants more than this key of its body allows."""
    reason = f"the body's `{key}` of {value:g} limits the command; state the robot's true one under `bodies`"
    return Intervention(InterventionCause.BODY, reason)

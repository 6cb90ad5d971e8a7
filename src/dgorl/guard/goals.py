"""Finds a goal in the robot's own frame, and decides how to approach it."""

from cmath import rect
from enum import StrEnum
from math import inf, sqrt
from typing import NamedTuple

from dgorl.estimate import Estimate, Status, TeamFrameStatus
from dgorl.guard.intervention import Intervention, InterventionCause
from dgorl.guard.located import read_pose
from dgorl.guard.lookout import Scene
from dgorl.guard.obstacles import Obstacle
from dgorl.guard.tuning import TUNING
from dgorl.measurements import WORLD
from dgorl.se2 import Array

TEAM = "team"


class Progress(StrEnum):
    """How a robot fares on the way to its goal."""

    DRIVING = "driving"
    ARRIVED = "arrived"
    BLOCKED = "blocked"
    NO_POSE = "no_pose"


class Goal(NamedTuple):
    """A point in the robot's frame, with its σ in meters and its velocity over the ground."""

    position: complex
    sigma: float = 0.0
    velocity: complex = 0j


class Approach(NamedTuple):
    """The point to head for, at a speed in m/s. An ``occupant`` keeps the robot from its goal."""

    aim: complex
    speed: float
    has_arrived: bool = False
    occupant: Intervention | None = None


def locate_goal(estimate: Estimate, point: complex, frame: str | None) -> Goal | Intervention:
    """Return a point of a ``frame`` as the robot's goal, or else which pose is missing."""
    if frame is None or frame == estimate.robot:
        return Goal(point)
    if frame == WORLD or (frame == TEAM and frame not in estimate.peers):
        own = estimate.team_pose
        if own is None or (frame == WORLD and own.frame != WORLD):
            reason = f"the goal needs a pose in the {frame} frame; {_advise(estimate, frame)}"
            return Intervention(InterventionCause.NO_GOAL_POSE, reason)
        x, y, heading = own.pose.tolist()
        return Goal((point - complex(x, y)) * rect(1.0, -heading), _find_sigma(own.covariance))
    peer = estimate.peers.get(frame)
    if peer is None:
        return _explain_unknown(frame)
    is_usable = peer.status is Status.TRACKED or (peer.status is Status.POSITION and not point)
    if not is_usable or peer.pose is None or peer.covariance is None:
        reason = f"the goal needs the {'pose' if point else 'position'} of {frame}, whose status is {peer.status}"
        return Intervention(InterventionCause.NO_GOAL_POSE, f"{reason}; {peer.resolve_by or 'wait'}", frame)
    if peer.age > TUNING.oldest_own_odometry_s:  # Its predicted pose would lead on although it may have stopped.
        return Intervention(InterventionCause.NO_GOAL_POSE, f"the data of {frame} is {peer.age:.1f} s old", frame)
    x, y, heading = peer.pose.tolist()
    lever = point * rect(1.0, heading) if point else 0j
    velocity = 0j
    if peer.velocity is not None and point and (state := read_pose(peer, estimate.twist)) is not None:
        turn_rate = float(peer.velocity[2]) + estimate.twist[2]
        velocity = state.velocity + 1j * turn_rate * lever
    return Goal(complex(x, y) + lever, _find_sigma(peer.covariance), velocity)


def locate_height(estimate: Estimate, z: float, frame: str | None) -> float | Intervention:
    """Return by how many meters a height in a ``frame`` lies above the robot, or else which height is missing."""
    if frame is None or frame == estimate.robot:
        return z
    if frame == WORLD or (frame == TEAM and frame not in estimate.peers):
        if estimate.team_pose is not None and estimate.team_pose.z is not None:
            return z - estimate.team_pose.z
        return Intervention(InterventionCause.NO_GOAL_POSE, f"the goal needs a height in the {frame} frame")
    peer = estimate.peers.get(frame)
    if peer is None:
        return _explain_unknown(frame)
    if peer.z is None or peer.age > TUNING.oldest_own_odometry_s:
        return Intervention(InterventionCause.NO_GOAL_POSE, f"the goal needs a recent height of {frame}", frame)
    return z + peer.z


def _advise(estimate: Estimate, frame: str) -> str:
    """Return what gives the robot its pose in the team's or the world's frame."""
    status = estimate.team_frame_status
    if status is TeamFrameStatus.NOT_LOCATED and estimate.maneuvers:
        return "the team must drive its maneuvers"
    if estimate.team_pose is not None:
        return "set the pose of one robot, or add anchors"
    if status is TeamFrameStatus.UNCERTAIN:
        return "its pose is too uncertain, so set it, report a dock, or add anchors"
    if status is TeamFrameStatus.OWN_ODOMETRY_LATE:
        return "check the robot's odometry"
    if frame == WORLD or WORLD in estimate.peers:
        return f"its status is {status}, so set its pose"
    return f"its status is {status}, so check the reference robot, and come into range of it"


def _explain_unknown(frame: str) -> Intervention:
    reason = f"the frame {frame!r} is unknown; name `team`, `world` or a peer that has sent data"
    return Intervention(InterventionCause.NO_GOAL_POSE, reason, frame)


class Arrival:
    """Stops a robot at its goal or before what occupies it. It stays there while the goal only wavers."""

    def __init__(self) -> None:
        self.futile_s = 0.0
        """For how long the robot has come no closer to the same goal."""
        self._closest_m = inf
        self._stands = False
        self._waited_s = 0.0
        self._place = 0j
        self._rested_s = 0.0
        """For how long the goal has stayed near that place, which is along the axes of the odometry."""

    def approach(self, goal: Goal, scene: Scene, speed: float, frame: str | None, *, is_at_rest: bool) -> Approach:
        """Return how a robot with this top speed in m/s goes on."""
        distance = abs(goal.position)
        self._follow(goal.position, scene)
        tolerance = TUNING.arrival_m + min(goal.sigma, TUNING.arrival_m) if self._stands else TUNING.arrival_m / 2
        if scene.body.turning_radius:  # A small error to its side would cost a car a whole new approach.
            tolerance *= 2
        if abs(goal.velocity) > TUNING.creep_speed:
            self._stands = False
            aim = goal.position + goal.velocity * TUNING.predicted_s
            has_arrived = distance < 2 * (TUNING.arrival_m + min(goal.sigma, TUNING.arrival_m))
            is_ahead = (aim / goal.velocity).real < 0 and distance < 2 * abs(goal.velocity) * TUNING.predicted_s
            return Approach(aim, 0.0 if is_ahead else min(speed, abs(aim) / TUNING.predicted_s), has_arrived)
        room, occupant = _find_occupant(goal.position, scene)
        is_target = occupant is not None and frame is not None and occupant.name == frame
        if self._rested_s <= TUNING.patience_s and not is_target:  # A goal that runs ahead will pass its occupant.
            room, occupant = distance, None
        self._waited_s = self._waited_s + scene.elapsed_s if occupant and (self._stands or self._waited_s) else 0.0
        # Two robots may each stand on the other's goal, so one that has waited goes around its peer once.
        may_wait_too = occupant is not None and occupant.name not in (None, frame)
        if may_wait_too and TUNING.patience_s < self._waited_s < TUNING.patience_s + TUNING.horizon_s:
            return Approach(goal.position, min(speed, TUNING.slowest_detour))
        self._stands = room < tolerance
        if not self._stands:
            return Approach(goal.position * room / distance, min(speed, scene.brakes.speed(room)))
        if occupant is None or distance < tolerance or is_target:
            return Approach(0j, 0.0, has_arrived=is_at_rest)
        return Approach(0j, 0.0, occupant=occupant.explain())

    def _follow(self, goal: complex, scene: Scene) -> None:
        """Note whether the goal has moved, and whether the robot has come closer."""
        place = scene.position + goal * scene.heading
        self._rested_s += scene.elapsed_s
        self.futile_s += scene.elapsed_s
        if abs(place - self._place) > 3 * TUNING.arrival_m:
            self._place = place
            self._rested_s = 0.0
            self._closest_m = inf
        if self._stands or abs(goal) < self._closest_m - TUNING.arrival_m:
            self._closest_m = abs(goal)
            self.futile_s = 0.0


def _find_occupant(goal: complex, scene: Scene) -> tuple[float, Obstacle | None]:
    """Return how many meters of the straight way to a goal lie before what occupies it, and that obstacle."""
    known = [each for each in scene.obstacles if abs(each.direction) > TUNING.known_bearing and each.distance > 0]
    known += [each.find_nearest(goal) for each in scene.points]
    room = abs(goal)
    occupant = None
    for each in known:
        center = each.distance * each.direction / abs(each.direction)
        if goal and abs(goal - center) < each.radius:
            seen = center * abs(goal) / goal
            entry = seen.real - sqrt(max((each.radius + TUNING.arrival_m) ** 2 - seen.imag**2, 0.0))
            if entry < room:
                room = entry
                occupant = each
    return room, occupant


def _find_sigma(covariance: Array) -> float:
    return sqrt(abs(float(covariance[0, 0] + covariance[1, 1])))

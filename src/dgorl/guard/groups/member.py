"""One robot's part in its group."""

from cmath import rect
from math import inf
from typing import NamedTuple

from dgorl.body import look_up
from dgorl.estimate import Estimate
from dgorl.guard.goals import Goal, Progress, locate_goal
from dgorl.guard.groups.follower import Follower, steer_along
from dgorl.guard.groups.group import Group, find_slots
from dgorl.guard.groups.hazards import Hazards
from dgorl.guard.groups.leader import Leader
from dgorl.guard.groups.lineup import Lineup, read_lineup
from dgorl.guard.groups.outline import Motion, Outline
from dgorl.guard.groups.tuning import TUNING
from dgorl.guard.intervention import Intervention, InterventionCause
from dgorl.guard.lookout import Scene
from dgorl.guard.obstacles import AHEAD
from dgorl.guard.tuning import TUNING as GUARD


class Destination(NamedTuple):
    """The arguments of ``go_to``. In a group, a point without a ``frame`` is in that of the leader."""

    point: complex
    frame: str | None
    speed: float


class Member:
    """Turns the wish of a whole ``group`` into the command of one member."""

    def __init__(self, group: Group, outline: Outline, robot: str) -> None:
        self.intervention: Intervention | None = None
        self.progress = Progress.NO_POSE
        self._group = group
        self._slots = find_slots(group)
        self._outline = outline
        self._role = Leader(group, outline) if robot == group.leader else Follower(self._slots, robot, outline)
        self._has_formed = False
        self._has_arrived = False
        self._stood_s = 0.0

    def find_top_speed(self, wish: Motion | Destination) -> float:
        """Return the highest speed in m/s that a wish may need of this member."""
        speed = wish.speed if isinstance(wish, Destination) else self._outline.find_speed(wish)
        return speed if isinstance(self._role, Leader) else speed * TUNING.catching_up

    def stop(self, why: Intervention | None, progress: Progress) -> Motion:
        """Note that the member stands, and return that command."""
        self.intervention = why
        self.progress = progress
        if isinstance(self._role, Leader):
            self._role.stop()
        return Motion()

    def command(
        self, estimate: Estimate, scene: Scene, wish: Motion | Destination, pending_turn: float, *, slides: bool
    ) -> Motion:
        """Return this member's command in its own frame. One that ``slides`` has the velocity of any direction."""
        lineup = read_lineup(self._group, estimate, has_formed=self._has_formed)
        if isinstance(lineup, Intervention):
            return self.stop(lineup, Progress.BLOCKED)
        self._has_formed = True
        goal = self._locate(estimate, lineup, wish) if isinstance(wish, Destination) else None
        if isinstance(goal, Intervention):
            return self.stop(goal, Progress.NO_POSE)
        self._has_arrived = goal is not None and self._is_near(goal)
        hazards = Hazards(scene, lineup, self._outline)
        notice = self._ask_for_motion(estimate, lineup)
        if isinstance(self._role, Follower):
            velocity, why = self._role.follow(scene, lineup, hazards)
            v, omega = (velocity, 0.0) if slides else steer_along(velocity, lineup, scene, pending_turn)
            motion = Motion(complex(v), omega)
        else:
            if isinstance(wish, Destination):
                assert goal is not None
                radius = inf if slides else self._find_turning_radius(estimate)
                aim = goal.position * rect(1.0, -pending_turn)
                weaves = notice is not None
                wish = (
                    Motion()
                    if self._has_arrived
                    else self._role.head_for(aim, wish.speed, scene, hazards, turning_radius=radius, weaves=weaves)
                )
            motion, why = self._role.move(wish, scene, lineup, hazards)
        motion, own_reason = _keep_clear(motion, scene)
        self.intervention = own_reason or why or notice
        self._note_progress(lineup, scene)
        return motion

    def _locate(self, estimate: Estimate, lineup: Lineup, wish: Destination) -> Goal | Intervention:
        """Return the goal in the leader's frame."""
        if wish.frame is None:
            return Goal(wish.point)
        goal = locate_goal(estimate, wish.point, wish.frame)
        return goal._replace(position=lineup.place(goal.position)) if isinstance(goal, Goal) else goal

    def _is_near(self, goal: Goal) -> bool:
        """Return whether the group has arrived. A goal close beside it counts, because that would cost a turn."""
        tolerance = GUARD.arrival_m + min(goal.sigma, GUARD.arrival_m)
        if self._has_arrived or abs(goal.position.imag) > goal.position.real:
            return abs(goal.position) < (3 if self._has_arrived else 2) * tolerance
        return abs(goal.position) < GUARD.arrival_m

    def _find_turning_radius(self, estimate: Estimate) -> float:
        """Return the least one of the leader that every car among the members can follow."""
        radii = {name: look_up(estimate.bodies, name).turning_radius for name in self._slots}
        return max((radius + abs(self._slots[name]) for name, radius in radii.items() if radius), default=0.0)

    def _ask_for_motion(self, estimate: Estimate, lineup: Lineup) -> Intervention | None:
        has_maneuver = not self._slots.keys().isdisjoint(estimate.maneuvers)
        if lineup.error_m < TUNING.weaving_share * self._group.largest_error and not has_maneuver:
            return None
        reason = f"the group's error has grown to {lineup.error_m:.2f} m; it must drive curves to stay located"
        return Intervention(InterventionCause.NEEDS_MOTION, reason)

    def _note_progress(self, lineup: Lineup, scene: Scene) -> None:
        stands = self._outline.find_speed(lineup.motion) < GUARD.creep_speed / 3
        self._stood_s = self._stood_s + scene.elapsed_s if stands and not self._has_arrived else 0.0
        self.progress = Progress.ARRIVED if self._has_arrived and stands else Progress.DRIVING
        if self._stood_s > GUARD.patience_s:
            self.progress = Progress.BLOCKED
        if self._stood_s > GUARD.patience_s and isinstance(self._role, Follower) and self.intervention is None:
            leader = self._group.leader
            self.intervention = Intervention(InterventionCause.GROUP, f"{leader} stands; its guard says why", leader)


def _keep_clear(motion: Motion, scene: Scene) -> tuple[Motion, Intervention | None]:
    """Slow a member as any single robot would be slowed, but along its path."""
    speed = abs(motion.velocity)
    if not speed or not (scene.obstacles or scene.points):
        return motion, None
    limits = scene.find_limits(motion.velocity / speed, 0.0)[:, AHEAD]
    row = int(limits.argmin())
    return (motion, None) if limits[row] >= speed else (motion.scale(float(limits[row]) / speed), scene.explain(row))

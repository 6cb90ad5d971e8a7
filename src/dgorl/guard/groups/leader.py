"""The leader of a group, which chooses the motion of the whole body."""

from cmath import phase, rect
from collections.abc import Iterator
from math import cos, inf, sqrt

import numpy as np

from dgorl.guard.groups.group import Group, find_slots
from dgorl.guard.groups.hazards import Hazards
from dgorl.guard.groups.lineup import REMEDY, Lineup
from dgorl.guard.groups.outline import Motion, Outline
from dgorl.guard.groups.retreat import Retreat
from dgorl.guard.groups.tuning import TUNING
from dgorl.guard.intervention import Intervention, InterventionCause
from dgorl.guard.lookout import Scene
from dgorl.guard.obstacles import Brakes
from dgorl.guard.tuning import TUNING as GUARD

Limit = tuple[float, Intervention | None]
"""A speed of the fastest corner in m/s, and what sets it."""

_DETOURS = np.exp(1j * np.radians(np.arange(-90, 91, 7.5)))


class Leader:
    """Turns goals and wishes into motions of a ``group`` that all members can follow."""

    def __init__(self, group: Group, outline: Outline) -> None:
        self._group = group
        self._slots = find_slots(group)
        self._outline = outline
        self._motion = Motion()
        self._detour: complex | None = None
        """Its course, along the axes of the odometry."""
        self._unplanned_s = inf
        self._woven_m = 0.0
        self._retreat = Retreat()

    def stop(self) -> None:
        """Note that the group stands, so that it sets off gently."""
        self._motion = Motion()

    def head_for(
        self, goal: complex, speed: float, scene: Scene, hazards: Hazards, *, turning_radius: float, weaves: bool
    ) -> Motion:
        """Return the motion toward a point in the leader's frame. An infinite ``turning_radius`` means sliding."""
        slides = turning_radius == inf
        course = self._choose_course(goal, scene, hazards, turns=not slides)
        speed = min(
            speed, Brakes(TUNING.acceleration, scene.brakes.reaction_s).speed(abs(goal)) + GUARD.creep_speed / 2
        )
        self._woven_m += abs(self._motion.velocity) * scene.elapsed_s
        if slides:
            return Motion(speed * course)
        if self._retreat.is_due(abs(goal)):
            return Motion(complex(-min(speed, GUARD.backing_speed)))
        if weaves and self._detour is None and abs(goal) > TUNING.weave_m:
            course *= rect(1.0, TUNING.weave_rad if self._woven_m // TUNING.weave_m % 2 else -TUNING.weave_rad)
        angle = phase(course)
        turn = angle * max(TUNING.steering_gain, 2 / abs(goal))
        motion = Motion(complex(max(cos(angle), 0.0, abs(turn) * turning_radius)), turn)
        return motion.scale(speed / self._outline.find_speed(motion))

    def move(self, wish: Motion, scene: Scene, lineup: Lineup, hazards: Hazards) -> tuple[Motion, Intervention | None]:
        """Return as much of a wished motion as is safe, and what holds the group back."""
        outline = self._outline
        wanted = outline.find_speed(wish)
        change = wish.minus(self._motion)
        pending = outline.find_speed(change) - TUNING.acceleration * scene.elapsed_s
        motion = wish.minus(change.scale(pending / outline.find_speed(change))) if pending > 0 else wish
        speed = outline.find_speed(motion)
        if not wanted or not speed:
            self.stop()
            return Motion(), None
        # A member that stops without a word is noticed only when its data is overdue.
        brakes = Brakes(scene.brakes.deceleration, scene.brakes.reaction_s + GUARD.oldest_peer_odometry_s)
        unit = motion.scale(1 / speed)
        limits: list[Limit] = [(wanted, None), (scene.top_speed, scene.why_slow)]
        of_hazards = hazards.find_limit(unit.scale(wanted), brakes)
        limits.append(of_hazards)
        limits += self._wait_for_members(unit, wanted, lineup)
        limits += self._spare_links(unit, brakes, lineup)
        if lineup.error_m >= self._group.largest_error:
            reason = f"the group's error has reached its limit of {self._group.largest_error:g} m; {REMEDY}"
            limits.insert(0, (0.0, Intervention(InterventionCause.NEEDS_MOTION, reason)))
        limit, why = min(limits, key=lambda each: each[0])
        self._motion = unit.scale(min(speed, limit))
        self._retreat.note(min(speed, limit), scene.elapsed_s, is_held=of_hazards[0] < GUARD.creep_speed / 2)
        return self._motion, why

    def _choose_course(self, goal: complex, scene: Scene, hazards: Hazards, *, turns: bool) -> complex:
        """Return the direction whose free corridor ends nearest to the goal."""
        direct = goal / abs(goal)
        self._unplanned_s += scene.elapsed_s
        if self._unplanned_s >= GUARD.replanning_s:
            self._unplanned_s = 0.0
            length_m = min(abs(goal), TUNING.lookahead_m + self._outline.find_reach(0j))
            free_m = float(hazards.find_corridors(np.array([direct]), length_m, TUNING.detour_gap_m, turns=turns)[0])
            last = direct if self._detour is None else self._detour / scene.heading
            self._detour = None
            if free_m < length_m:
                courses = direct * _DETOURS
                ends = courses * hazards.find_corridors(courses, length_m, TUNING.detour_gap_m, turns=turns)
                rests = np.abs(goal - ends)
                best = int((rests + GUARD.persistence * np.abs(courses - last)).argmin())
                if rests[best] < abs(goal) - free_m - TUNING.least_gain_m:
                    self._detour = complex(courses[best]) * scene.heading
        return direct if self._detour is None else self._detour / scene.heading

    def _wait_for_members(self, unit: Motion, wanted: float, lineup: Lineup) -> Iterator[Limit]:
        for name, slot in self._slots.items():
            velocity = unit.at(slot)
            lag_m = ((slot - lineup.positions[name]) * velocity.conjugate()).real / (abs(velocity) + 1e-9)
            if lag_m > TUNING.free_lag_m:
                share = (TUNING.longest_lag_m - lag_m) / (TUNING.longest_lag_m - TUNING.free_lag_m)
                reason = f"{name} is {lag_m:.2f} m behind its slot, so the group waits; its guard says why"
                yield wanted * max(share, 0.0), Intervention(InterventionCause.GROUP, reason, name)

    def _spare_links(self, unit: Motion, brakes: Brakes, lineup: Lineup) -> Iterator[Limit]:
        """Yield the speeds at which each distance stays within the slack, even if one of its members stops at once."""
        for first, second, stretch_m in lineup.links:
            span = self._slots[second] - self._slots[first]
            room = max(self._group.slack - stretch_m, 0.0)
            reason = f"the slack from {first} to {second} leaves {room:.2f} m for a sudden stop, which limits the speed"
            for name in (first, second):
                velocity = unit.at(self._slots[name]) * abs(span) / span
                along = brakes.speed(room) / (abs(velocity.real) + 1e-9)
                across = brakes.speed(sqrt(2 * abs(span) * room)) / (abs(velocity.imag) + 1e-9)
                yield min(along, across), Intervention(InterventionCause.GROUP, reason, second)

"""Turns a wish and the planner's direction into the command of a base."""

from cmath import phase, rect
from math import copysign, cos, inf
from typing import NamedTuple

import numpy as np

from dgorl.guard.intent import Intent
from dgorl.guard.intervention import Intervention
from dgorl.guard.lookout import Scene
from dgorl.guard.obstacles import AHEAD, ANGLES, BEHIND
from dgorl.guard.planner import DETOURS, SLIDING, Gait, Planner, Route, find_gait, find_steered_gait
from dgorl.guard.response import Response
from dgorl.guard.tuning import TUNING
from dgorl.se2 import Array

_LONGEST_S = TUNING.patience_s + TUNING.largest_impatience / TUNING.impatience
_UNLIMITED = np.full(len(ANGLES), inf)


class _Choice(NamedTuple):
    """The index of one of the ``DETOURS``, the safe speeds along ``ANGLES``, and what is most in the way."""

    detour: int
    limits: Array
    culprit: int


class Driver:
    """Drives one robot through its scenes. After each command, ``intervention`` says what has changed the wish."""

    def __init__(self, contact: float) -> None:
        self.intervention: Intervention | None = None
        self.stalled_s = 0.0
        """For how long its surroundings have kept the robot from advancing, less the time since."""
        self._planner = Planner(contact)
        self._intent = Intent()
        self._backed_m = 0.0
        self._blocked_s = 0.0
        """For how long hardly any direction has been open, less the time since."""

    def steer(self, scene: Scene, response: Response, v: float, omega: float) -> tuple[float, float]:
        """Return the safe command of a wheeled robot whose controller wants this one."""
        sign = -1.0 if v < 0 else 1.0
        axis = rect(sign, response.find_pending_turn())
        heading = scene.heading * axis
        route = self._intent.infer(abs(v), omega, heading, scene.elapsed_s, is_diverted=self._planner.is_diverted)
        self.intervention = scene.why_slow
        speed = scene.top_speed
        if not scene.obstacles:
            speed = self._brake(scene, axis)
        if v and speed:
            omega *= speed / abs(v)
        if not scene.obstacles or not speed:
            return copysign(speed, v), float(omega)
        reversing = response.backward if sign > 0 else response.forward
        may_reverse = reversing.allows(scene.permitted_speed) and self.stalled_s > TUNING.stalled_s
        gait = find_steered_gait(route.course, scene.turn_rate, may_reverse=may_reverse)
        choice = self._plan(scene, route, gait, axis)
        forward = min(speed, float(choice.limits[AHEAD]))
        if choice.detour:
            forward, omega = _enter(gait, choice, speed)
        self._note(scene, choice, forward, is_slowed=forward < speed)
        self._limit_backing(forward * scene.elapsed_s)
        return sign * forward, float(omega)

    def drive_to(self, scene: Scene, response: Response, goal: complex, speed: float) -> tuple[float, float]:
        """Return the command with which a wheeled robot approaches a point in its frame at up to a speed in m/s."""
        self.intervention = scene.why_slow if scene.top_speed < speed else None
        speed = min(speed, scene.top_speed)
        if not speed:
            return 0.0, 0.0
        axis = rect(1.0, response.find_pending_turn())
        route = Route(goal / axis, phase(goal / axis), max(speed, TUNING.slowest_detour))
        may_reverse = response.backward.allows(scene.permitted_speed) and self.stalled_s > TUNING.stalled_s
        gait = find_gait(route.course, scene.turn_rate, may_reverse=may_reverse)
        choice = self._plan(scene, route, gait, axis)
        forward, omega = _enter(gait, choice, speed)
        self._note(scene, choice, forward, is_slowed=choice.limits[AHEAD] < speed * cos(route.course))
        self._limit_backing(forward * scene.elapsed_s)
        return forward, omega

    def slide(self, scene: Scene, wanted: complex, distance: float | None = None) -> complex:
        """Return the safe velocity of a robot that moves in any direction, and may know the distance of its goal."""
        self.intervention = scene.why_slow if scene.top_speed < abs(wanted) else None
        speed = min(abs(wanted), scene.top_speed)
        if not speed:
            return 0j
        axis = wanted / abs(wanted)
        if distance is None and not scene.obstacles:
            speed = self._brake(scene, axis)
        else:
            route = Route(complex(distance or TUNING.inferred_goal_m), 0.0, max(speed, TUNING.slowest_detour))
            choice = self._plan(scene, route, SLIDING, axis)
            detour = float(DETOURS[choice.detour])
            limit = float(choice.limits[round(detour / ANGLES[1])])
            self._note(scene, choice, min(speed, limit) * cos(detour), is_slowed=limit < speed)
            if detour or limit < speed:
                return axis * rect(min(speed, limit), detour)
        return wanted if speed == abs(wanted) else axis * speed

    def _brake(self, scene: Scene, axis: complex) -> float:
        """Return the safe speed along an axis among points alone. A controller may have reasons to approach these."""
        self._planner.reset()
        self.stalled_s = 0.0
        if not scene.points:
            return scene.top_speed
        limits = scene.find_limits(axis, 0.0)[:, AHEAD]
        if limits.min() >= scene.top_speed:
            return scene.top_speed
        self.intervention = scene.explain(int(limits.argmin()))
        return float(limits.min())

    def _plan(self, scene: Scene, route: Route, gait: Gait, axis: complex) -> _Choice:
        if not (scene.obstacles or scene.points):
            self._planner.reset()
            return _Choice(0, _UNLIMITED, 0)
        each_limit = scene.find_limits(axis, self._blocked_s)
        limits = each_limit.min(axis=0)
        is_blocked = np.count_nonzero(limits > TUNING.creep_speed / 2) < len(limits) // 6
        self._blocked_s = _count(self._blocked_s, scene.elapsed_s, _LONGEST_S, goes_on=bool(is_blocked))
        route = route._replace(speed=min(route.speed, TUNING.fastest_speed))
        detour = self._planner.choose(route, gait, scene.obstacles, scene.points, limits, axis, scene.heading)
        return _Choice(detour, limits, int(each_limit[:, round(route.course / ANGLES[1])].argmin()))

    def _limit_backing(self, advance_m: float) -> None:
        """End a stall after a short way back, because the robot does not see what is behind it."""
        self._backed_m = max(self._backed_m - advance_m, 0.0)
        if self._backed_m > TUNING.backing_m:
            self._backed_m = 0.0
            self.stalled_s = 0.0

    def _note(self, scene: Scene, choice: _Choice, advance: float, *, is_slowed: bool) -> None:
        """Note why the robot does not follow its wish, and whether it still advances, by a speed in m/s."""
        is_hindered = bool(choice.detour or is_slowed)
        if is_hindered:
            self.intervention = scene.explain(choice.culprit)
        is_stalled = is_hindered and advance < TUNING.creep_speed
        self.stalled_s = _count(
            self.stalled_s, scene.elapsed_s, TUNING.patience_s + TUNING.stalled_s, goes_on=is_stalled
        )


def _count(seconds: float, elapsed_s: float, longest_s: float, *, goes_on: bool) -> float:
    """Return for how long a state has lasted, less the time since."""
    return min(seconds + elapsed_s, longest_s) if goes_on else max(seconds - elapsed_s, 0.0)


def _enter(gait: Gait, choice: _Choice, speed: float) -> tuple[float, float]:
    """Return the command with which a wheeled robot enters a detour."""
    turn = float(gait.turns[choice.detour])
    speed *= max(cos(turn), 0.0)
    turn_rate = min(max(TUNING.turn_gain * turn, -gait.turn_rate), gait.turn_rate)
    if gait.is_backward[choice.detour]:
        return -min(speed, TUNING.backing_speed, float(choice.limits[BEHIND])), turn_rate
    return min(speed, float(choice.limits[AHEAD])), turn_rate

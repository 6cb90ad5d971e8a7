"""Turns a wish and the planner's path into the command of a base."""

from cmath import phase, rect
from math import copysign, cos, inf

import numpy as np
from msgspec import Struct

from dgorl.guard.arcs import Arcs
from dgorl.guard.gaits import Gait, Lines, Route, find_planning_speed
from dgorl.guard.intent import Carrot, Intent
from dgorl.guard.intervention import Intervention, InterventionCause
from dgorl.guard.lookout import Scene
from dgorl.guard.obstacles import AHEAD, ANGLES, BEHIND, Obstacle, index_of
from dgorl.guard.planner import Planner
from dgorl.guard.response import Response
from dgorl.guard.tuning import TUNING
from dgorl.se2 import Array

_LONGEST_S = TUNING.patience_s + TUNING.largest_impatience / TUNING.impatience
_UNLIMITED = np.full(len(ANGLES), inf)


class _Choice(Struct, frozen=True):
    """The index of a gait's path, and the safe speeds along ``ANGLES`` from the unit vector ``axis``."""

    path: int
    limits: Array
    axis: complex
    limiting: tuple[Scene, Array] | None = None
    """What may limit the robot, and the speeds that each of these things allows."""


class Driver:
    """Drives one robot through its scenes. After each command, ``intervention`` says what has changed the wish."""

    def __init__(self) -> None:
        self.intervention: Intervention | None = None
        self.stalled_s = 0.0
        """For how long its surroundings have kept the robot from advancing, less the time since."""
        self._planner = Planner()
        self._intent = Intent()
        self._carrot = Carrot()
        self._backed_m = 0.0
        self._alongside_s = 0.0
        self._waiting_s = 0.0
        self._blocked_s = 0.0
        """For how long hardly any direction has been open, less the time since."""

    def steer(self, scene: Scene, response: Response, v: float, omega: float) -> tuple[float, float]:
        """Return the safe command of a wheeled robot whose controller wants this one."""
        sign = -1.0 if v < 0 else 1.0
        axis = rect(sign, response.find_pending_turn())
        heading = scene.heading * axis
        is_diverted = self._planner.is_diverted
        route = self._intent.infer(abs(v), omega, heading, scene.elapsed_s, is_diverted=is_diverted)
        self.intervention = scene.why_slow if scene.top_speed < abs(v) else None
        speed = min(abs(v), scene.top_speed)
        only_brakes = _only_brakes(scene, axis)
        if only_brakes:
            speed = self._brake(scene, axis, speed)
        if v and (speed or scene.body.turning_radius):
            omega *= speed / abs(v)
        if only_brakes or not speed:
            return copysign(speed, v), float(omega)
        reversing = response.backward if sign > 0 else response.forward
        may_reverse = reversing.allows(scene.wanted_speed) and self.stalled_s > TUNING.stalled_s
        gait: Gait
        if radius := scene.body.turning_radius:
            gait = Arcs.steered(route, radius, scene.turn_rate, may_reverse=may_reverse)
        else:
            gait = Lines.steered(route, scene.turn_rate, may_reverse=may_reverse)
        choice = self._plan(scene, gait, axis)
        forward = min(speed, float(choice.limits[AHEAD]))
        if choice.path:
            forward, omega = gait.enter(choice.path, speed, choice.limits)
        elif radius:
            omega *= forward / speed
        if self._gives_way(scene, axis, forward, is_on_left=bool(gait.sides[choice.path] > 0)):
            forward = omega = 0.0
        self._note(scene, gait, choice, forward, is_slowed=forward < speed)
        self._limit_backing(scene, forward)
        return sign * forward, float(omega)

    def drive_to(self, scene: Scene, response: Response, goal: complex, speed: float) -> tuple[float, float]:
        """Return the command with which a wheeled robot approaches a point in its frame at up to a speed in m/s."""
        self.intervention = scene.why_slow if scene.top_speed < speed else None
        speed = min(speed, scene.top_speed)
        if not speed:
            return 0.0, 0.0
        axis = rect(1.0, response.find_pending_turn())
        goal = self._carrot.steady(goal, scene, is_diverted=self._planner.is_on_detour)
        route = Route(goal / axis, phase(goal / axis), find_planning_speed(speed))
        can_reverse = response.backward.allows(scene.wanted_speed)
        may_reverse = can_reverse and self.stalled_s > TUNING.stalled_s
        gait: Gait
        if radius := scene.body.turning_radius:
            gait = arcs = Arcs(route, radius, scene.turn_rate, may_reverse=may_reverse)
            arcs.make_room(can_reverse=can_reverse, is_diverted=self._planner.is_diverted)
        else:
            gait = Lines.turning(route, scene.turn_rate, may_reverse=may_reverse)
        choice = self._plan(scene, gait, axis)
        forward, omega = gait.enter(choice.path, speed, choice.limits)
        self._note(scene, gait, choice, forward, is_slowed=choice.limits[AHEAD] < speed * cos(gait.directions[0]))
        self._limit_backing(scene, forward)
        return forward, omega

    def slide(self, scene: Scene, wanted: complex, distance: float | None = None) -> complex:
        """Return the safe velocity of a robot that moves in any direction, and may know the distance of its goal."""
        self.intervention = scene.why_slow if scene.top_speed < abs(wanted) else None
        speed = min(abs(wanted), scene.top_speed)
        if not speed:
            return 0j
        axis = wanted / abs(wanted)
        if distance is None and _only_brakes(scene, axis):
            speed = self._brake(scene, axis, speed)
        else:
            gait = Lines.sliding(Route(complex(distance or TUNING.inferred_goal_m), 0.0, find_planning_speed(speed)))
            choice = self._plan(scene, gait, axis)
            detour = float(gait.directions[choice.path])
            limit = float(choice.limits[index_of(detour)])
            self._note(scene, gait, choice, min(speed, limit) * cos(detour), is_slowed=limit < speed)
            if detour or limit < speed:
                return axis * rect(min(speed, limit), detour)
        return wanted if speed == abs(wanted) else axis * speed

    def back_off(self, scene: Scene) -> complex:
        """Return the safe velocity with which the robot leaves what it has touched."""
        direction = scene.retreat if scene.body.sideways else copysign(1.0, scene.retreat.real)
        limit = float(scene.find_limits(direction, 0.0)[:, AHEAD].min())
        return direction * min(TUNING.creep_speed, scene.top_speed, limit)

    def _brake(self, scene: Scene, axis: complex, speed: float) -> float:
        """Return the safe part of a speed along an axis."""
        self._planner.reset()
        self.stalled_s = 0.0
        if not scene.points:
            return speed
        limits = scene.find_limits(axis, 0.0)[:, AHEAD]
        if limits.min() >= speed:
            return speed
        self.intervention = scene.explain(int(limits.argmin()))
        return float(limits.min())

    def _plan(self, scene: Scene, gait: Gait, axis: complex) -> _Choice:
        is_empty = not (scene.obstacles or scene.points)
        if is_empty and gait.is_possible[0]:
            self._planner.reset()
            return _Choice(0, _UNLIMITED, axis)
        limiting = None
        limits = _UNLIMITED
        is_blocked = False
        if (near := scene.limiting(max(scene.top_speed, gait.route.speed))) is not None:
            rows = near.find_limits(axis, self._blocked_s)
            limiting = near, rows
            limits = rows.min(axis=0)
            is_blocked = _is_blocked(scene, gait, limits)
        self._blocked_s = _count(self._blocked_s, scene.elapsed_s, _LONGEST_S, goes_on=is_blocked)
        return _Choice(self._planner.choose(gait, scene, limits, axis), limits, axis, limiting)

    def _gives_way(self, scene: Scene, axis: complex, speed: float, *, is_on_left: bool) -> bool:
        """Return whether to wait for a peer on the right, because two robots whose routes cross drive side by side."""
        paces = ((each.velocity / axis).real for each in scene.obstacles if each.distance < 1.5 * each.radius)
        keeps_up = speed > 0 and max(paces, default=0.0) > max(speed - TUNING.creep_speed, TUNING.creep_speed / 3)
        self._alongside_s = _count(self._alongside_s, scene.elapsed_s, inf, goes_on=is_on_left and keeps_up)
        self._waiting_s -= scene.elapsed_s
        if self._alongside_s > TUNING.patience_s:
            self._alongside_s = 0.0
            self._waiting_s = TUNING.horizon_s
        return self._waiting_s > 0

    def _limit_backing(self, scene: Scene, forward: float) -> None:
        """End a stall after a short way back, because the robot does not see what is behind it."""
        self._backed_m = max(self._backed_m - forward * scene.elapsed_s, 0.0)
        if self._backed_m > max(TUNING.backing_m, scene.body.turning_radius):
            self._backed_m = 0.0
            self.stalled_s = 0.0

    def _note(self, scene: Scene, gait: Gait, choice: _Choice, advance: float, *, is_slowed: bool) -> None:
        """Note why the robot does not follow its wish, and whether it still advances, by a speed in m/s."""
        is_hindered = bool(is_slowed or (choice.path and gait.is_possible[0])) and bool(scene.obstacles or scene.points)
        if is_hindered:
            self.intervention = self._explain(scene, choice, index_of(gait.directions[0]))
        is_stalled = is_hindered and advance < TUNING.creep_speed
        longest_s = TUNING.patience_s + TUNING.stalled_s
        self.stalled_s = _count(self.stalled_s, scene.elapsed_s, longest_s, goes_on=is_stalled)

    def _explain(self, scene: Scene, choice: _Choice, direction: int) -> Intervention:
        """Return what allows the least speed along one of the ``ANGLES``."""
        if choice.limiting is not None and choice.limits[direction] < scene.top_speed:
            scene, rows = choice.limiting
        else:
            rows = scene.find_limits(choice.axis, self._blocked_s)
        return scene.explain(int(rows[:, direction].argmin()))


def _only_brakes(scene: Scene, axis: complex) -> bool:
    """Return whether only points and a wall in the robot's way are near. A controller may want to approach these."""
    return all(each.cause is InterventionCause.WALL and not _grazes(scene, each, axis) for each in scene.obstacles)


def _grazes(scene: Scene, wall: Obstacle, axis: complex) -> bool:
    """Return whether the lane along an axis is free for much farther than the nearest wall is away."""
    seen = np.concatenate([each.positions for each in scene.points if each.cause is InterventionCause.WALL]) / axis
    is_in_lane = (np.abs(seen.imag) < scene.radius) & (seen.real > 0)
    return bool(seen.real[is_in_lane].min(initial=inf) > 2 * wall.distance)


def _is_blocked(scene: Scene, gait: Gait, limits: Array) -> bool:
    """Return whether the safe speeds along ``ANGLES`` leave hardly any direction open."""
    is_open = limits > TUNING.creep_speed / 2
    if scene.body.turning_radius:
        return not is_open[AHEAD] and not (is_open[BEHIND] and gait.is_possible[-1])
    return bool(np.count_nonzero(is_open) < len(limits) // 6)


def _count(seconds: float, elapsed_s: float, longest_s: float, *, goes_on: bool) -> float:
    """Return for how long a state has lasted, less the time since."""
    return min(seconds + elapsed_s, longest_s) if goes_on else max(seconds - elapsed_s, 0.0)

"""Turns each estimate into what it allows: a stop, or the things around the robot and the speeds among them."""

import time
from collections.abc import Iterable, Iterator
from math import copysign, inf, isfinite
from operator import itemgetter
from typing import NamedTuple

import numpy as np
from msgspec import Struct
from msgspec.structs import replace

from dgorl.body import USUAL_RADIUS_M, Body, look_up
from dgorl.drive_permit import EXPLANATIONS, HARMLESS_SPEED, Permit, StopReason
from dgorl.errors import expect
from dgorl.estimate import Estimate
from dgorl.guard.boundary import Boundary
from dgorl.guard.bumper import Bumper
from dgorl.guard.echoes import Echoes
from dgorl.guard.groups.loads import Loads
from dgorl.guard.heights import find_climb_limit
from dgorl.guard.intervention import Intervention, InterventionCause, explain_limit
from dgorl.guard.obstacles import Brakes, Obstacle, Vectors, find_speed_limits, select_limiting
from dgorl.guard.peer_list import Caution
from dgorl.guard.points import Points
from dgorl.guard.quorum import find_lost_peers
from dgorl.guard.response import Response
from dgorl.guard.surroundings import Surroundings
from dgorl.guard.tuning import TUNING
from dgorl.guard.walls import find_nearest_wall, find_walls
from dgorl.measurements import WORLD
from dgorl.occupancy.margin import LEAST_MARGIN
from dgorl.se2 import Array

_NO_ODOMETRY = Intervention(InterventionCause.STALE_ESTIMATE, "the estimate lacks this robot's recent odometry")
_NO_WORLD_POSE = Intervention(
    InterventionCause.NO_WORLD_POSE,
    'the boundary needs a pose in its frame; set that pose, or without a world frame give boundary_frame="team"',
)
_LOST_AMONG_WALLS = Intervention(InterventionCause.NO_WORLD_POSE, "the walls need a world pose; set the robot's pose")
_WITHOUT_WORLD_POSE = frozenset({StopReason.CARRIED, StopReason.LATE})
"""The stops of the permit that also apply in a team without a world frame."""


class Scene(Struct, frozen=True):
    """What one estimate allows."""

    obstacles: list[Obstacle]
    points: list[Points]
    brakes: Brakes
    wanted_speed: float
    """At most that of the body. No short move is faster."""
    top_speed: float
    """That speed, or less by the permit and among peers that may be anywhere."""
    why_slow: Intervention | None
    body: Body
    radius: float
    position: complex
    heading: complex
    """The robot's, along the axes of its odometry. The heading is a unit vector."""
    elapsed_s: float
    """The time since the last scene."""
    retreat: complex
    """The unit vector along which the robot must back off from something that it has touched, or zero."""

    @property
    def turn_rate(self) -> float:
        """The highest one of a detour, in rad/s."""
        return min(TUNING.turn_rate, self.body.turn_rate)

    def limiting(self, speed: float) -> Scene | None:
        """Return the scene without the obstacles that allow a speed in m/s in every direction, unless it is empty."""
        obstacles = select_limiting(self.obstacles, self._peer_brakes, speed)
        return replace(self, obstacles=obstacles) if obstacles or self.points else None

    @property
    def _peer_brakes(self) -> Brakes:
        """A peer with the same base may have been told to come closer, which shows only after the same delay."""
        return Brakes(self.brakes.deceleration, self.brakes.reaction_s + self.brakes.delay_s)

    def find_limits(self, axis: complex, blocked_s: float) -> Array:
        """Return the speeds (K, D) that the obstacles and then the points allow along ``ANGLES`` from an ``axis``."""
        rows = [each.find_limits(self.brakes, axis) for each in self.points]
        if not self.obstacles:
            return np.array(rows)
        peers = find_speed_limits(self.obstacles, self._peer_brakes, axis, blocked_s)
        return np.vstack([peers, *rows]) if rows else peers

    def explain(self, row: int) -> Intervention:
        """Return the intervention that belongs to a row of those limits."""
        count = len(self.obstacles)
        return (self.obstacles[row] if row < count else self.points[row - count].find_nearest()).explain()


class Overrides(NamedTuple):
    """The guard's arguments, in meters and m/s². Where they are None, the bodies of the estimates apply."""

    radius: float | None
    deceleration: float | None
    peer_radius: float | None

    def find_radius(self, estimate: Estimate) -> float:
        """Return the robot's radius."""
        return self.radius or look_up(estimate.bodies, estimate.robot).radius or USUAL_RADIUS_M

    def find_deceleration(self, estimate: Estimate) -> float:
        """Return what the robot's brakes achieve."""
        return self.deceleration or look_up(estimate.bodies, estimate.robot).deceleration

    def find_contact(self, estimate: Estimate, peer: str) -> float:
        """Return the distance at which the robot touches a peer. One of unknown size is as large as the robot."""
        own = self.find_radius(estimate)
        return own + (max(self.peer_radius or 0.0, look_up(estimate.bodies, peer).radius or 0.0) or own)


class Lookout:
    """Follows the estimates of one robot."""

    def __init__(self, overrides: Overrides, boundary: Boundary | None) -> None:
        self.surroundings = Surroundings(overrides.find_contact)
        self.response = Response()
        self._echoes = Echoes()
        self._bumper = Bumper()
        self._overrides = overrides
        self._boundary = boundary
        self._had_walls = False
        self._has_margin = True
        """A permit's margin knows no slow base. So the guard has its own, unless the user has relaxed the permit's."""
        self._robot: str | None = None
        self._stamp = -inf
        self._first_seen_at = 0.0

    def assess(self, estimate: Estimate, speed: float, given: Vectors, loads: Loads | None) -> Scene | Intervention:
        """Take the next estimate and the user's points. Return what they allow at a speed in m/s, or why to stop."""
        self._check(estimate)
        elapsed_s, age = self._advance(estimate)
        if not isfinite(estimate.stamp + sum(estimate.twist)):
            return _explain_age(inf)
        radius = self._overrides.find_radius(estimate)
        self.response.take(estimate, elapsed_s, self._overrides.find_deceleration(estimate))
        brakes = self.find_brakes(estimate)
        twist = self.response.find_twist(estimate)
        body = look_up(estimate.bodies, estimate.robot)
        why_slow = explain_limit("speed", body.speed) if speed > body.speed else None
        speed = min(speed, body.speed)
        beyond_m = brakes.distance(min(speed, TUNING.fastest_speed)) + (0.0 if loads is None else loads.reach_m)
        if estimate.walls or (estimate.permit is not None and estimate.permit.margin is not None):
            self.surroundings.resting_places.open_regions()  # A wide detour among walls can lead into a dead end.
        obstacles = self.surroundings.observe(estimate, twist, brakes, beyond_m, radius)
        permit = None if estimate.permit is None else estimate.permit.as_of(estimate.stamp + age)
        if permit is not None and permit.stop_reason is StopReason.CARRIED:
            self._forget_places()
        trail = self.surroundings.peers.trail
        self._bumper.take(self.response.push, trail)
        echoes = self._echoes.take(given, estimate, trail, radius, () if loads is None else loads.members, elapsed_s)
        if (stop := self._find_stop(estimate, age, permit)) is not None:
            return stop
        if loads is not None and (stop := loads.find_stop(estimate)) is not None:
            return stop
        points, cautions = self._find_walls(estimate, radius)
        if points and (loads is None or loads.own is None):  # A member cannot leave its slot for the middle.
            obstacles += find_nearest_wall(points[0], brakes.distance(speed))
        points += self.surroundings.regions
        cautions += self.surroundings.cautions
        if loads is not None:
            obstacles = [each for each in obstacles if each.name not in loads.members]
            points = [each for each in points if each.name not in loads.members]
            cautions = [each for each in cautions if each[1].peer not in loads.members]
            outlines, unplaced = loads.observe(estimate, self.surroundings.peers.records, radius)
            points += outlines
            cautions += unplaced
        points += echoes + self._bumper.find_points(trail, radius)
        if self._boundary is not None and estimate.team_pose is not None:
            obstacles += self._boundary.find_obstacles(estimate.team_pose, radius)
        elif self._boundary is not None:
            cautions.append(Caution(0.0, _NO_WORLD_POSE))
        top_speed, why_slow = min([(speed, why_slow), *_find_top_speeds(permit, cautions, brakes)], key=itemgetter(0))
        state = trail.position, trail.heading, elapsed_s, self._bumper.find_retreat(trail)
        return Scene(obstacles, points, brakes, speed, top_speed, why_slow, body, radius, *state)

    def forget_points(self) -> None:
        """Forget the user's earlier points."""
        self._echoes = Echoes()

    def _forget_places(self) -> None:
        """Forget all that is remembered along the robot's odometry."""
        self.surroundings = Surroundings(self._overrides.find_contact)
        self._bumper = Bumper()
        self.forget_points()

    def limit_climb(self, estimate: Estimate, vz: float) -> tuple[float, str | None]:
        """Return the safe part of a vertical speed in m/s, and the peer that limits it."""
        brakes = self.find_brakes(estimate)
        radius = self._overrides.find_radius(estimate)
        records = self.surroundings.peers.records
        limits = {
            name: find_climb_limit(each, estimate, copysign(1.0, vz), brakes, radius) for name, each in records.items()
        }
        name = min(limits, key=limits.__getitem__, default=None)
        return (vz, None) if name is None or limits[name] >= abs(vz) else (copysign(limits[name], vz), name)

    def find_brakes(self, estimate: Estimate) -> Brakes:
        """Return how the robot stops. Its reaction includes the age of what it knows about its own motion."""
        own = estimate.fresh.get(estimate.robot)
        odometry_age = 0.0 if own is None else max(own.twist_age - TUNING.cycle_s, 0.0)
        delay_s = self.response.latency.excess_s
        reaction_s = TUNING.reaction_s + delay_s + estimate.age + odometry_age
        return Brakes(
            self._overrides.find_deceleration(estimate), reaction_s, delay_s, self.response.find_pending_travel()
        )

    def _check(self, estimate: Estimate) -> None:
        check_estimate(estimate)
        if self._robot not in (None, estimate.robot):
            raise ValueError(f"this guard follows {self._robot}, not {estimate.robot}; give each robot its own Guard")
        self._robot = estimate.robot

    def _advance(self, estimate: Estimate) -> tuple[float, float]:
        """Return the seconds since the last estimate, and this one's age. A repeated one ages in real time."""
        step_s = estimate.stamp - self._stamp
        if step_s == 0:
            return 0.0, max(estimate.age, time.monotonic() - self._first_seen_at)
        if step_s < -TUNING.oldest_estimate_s:  # The clock was set back, or a simulation restarted.
            self._forget_places()
            self.response = Response()
        self._stamp = estimate.stamp
        self._first_seen_at = time.monotonic()
        return min(step_s, TUNING.oldest_estimate_s) if step_s > 0 else 0.0, estimate.age

    def _find_stop(self, estimate: Estimate, age: float, permit: Permit | None) -> Intervention | None:
        if not age <= TUNING.oldest_estimate_s:
            return _explain_age(age)
        own = estimate.fresh.get(estimate.robot)
        if own is not None and (own.twist is None or own.twist_age > TUNING.oldest_own_odometry_s):
            return _NO_ODOMETRY
        if lost := find_lost_peers(estimate.robot, self.surroundings.peers.records.values()):
            reason = f"{lost[0]} is silent, so {EXPLANATIONS[StopReason.LOST_TEAM]}"
            return Intervention(InterventionCause.LOST_TEAM, reason, lost[0])
        if permit is not None and _demands_stop(permit):
            return Intervention(InterventionCause.PERMIT, f"the permit is withheld: {permit.reason}")
        if self._boundary is not None and not self._boundary.accepts(estimate, self.surroundings.peers.trail.position):
            return _NO_WORLD_POSE
        return None

    def _find_walls(self, estimate: Estimate, radius: float) -> tuple[list[Points], list[Caution]]:
        """Return the mapped walls nearby. A robot that has lost its world pose among them may be near one."""
        self._had_walls |= bool(estimate.walls)
        if not self._had_walls:
            return [], []
        own = estimate.team_pose
        if own is None or own.frame != WORLD:
            return [], [Caution(0.0, _LOST_AMONG_WALLS)]
        self._has_margin &= not _is_relaxed(estimate.permit)
        return [find_walls(estimate, own, radius, has_margin=self._has_margin)] if estimate.walls else [], []


def check_estimate(estimate: Estimate) -> None:
    """Raise TypeError for anything but an estimate."""
    if type(estimate) is not Estimate:
        expect(estimate, Estimate, "the guard takes an Estimate, as guard.filter(localizer.predict(now), v, omega)")


def _find_top_speeds(
    permit: Permit | None, cautions: Iterable[Caution], brakes: Brakes
) -> Iterator[tuple[float, Intervention]]:
    """Yield each speed in m/s that applies in every direction, with its reason."""
    if permit is not None and (limit := permit.speed_limit) is not None:
        yield limit, Intervention(InterventionCause.PERMIT, f"the permit limits the speed to {limit:g} m/s")
    for room, why in cautions:
        yield max(brakes.speed(room), TUNING.harmless_speed), why


def _explain_age(age: float) -> Intervention:
    reason = f"the estimate is {age:.1f} s old; check that the estimator runs and keeps up"
    return Intervention(InterventionCause.STALE_ESTIMATE, reason)


def _demands_stop(permit: Permit) -> bool:
    return not permit.may_drive and (permit.has_world_frame or permit.stop_reason in _WITHOUT_WORLD_POSE)


def _is_relaxed(permit: Permit | None) -> bool:
    """Return whether a permit allows more than the harmless speed at a small margin."""
    if permit is None or permit.margin is None or permit.margin >= LEAST_MARGIN:
        return False
    return permit.speed_limit is None or permit.speed_limit > HARMLESS_SPEED

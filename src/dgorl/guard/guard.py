"""The guard's public class."""

import time
from cmath import isfinite, rect
from collections.abc import Sequence
from math import copysign, inf
from numbers import Real
from typing import NamedTuple

import numpy as np

from dgorl.drive_permit import Permit, StopReason
from dgorl.errors import ConfigurationError, expect
from dgorl.estimate import Estimate
from dgorl.guard.boundary import Boundary
from dgorl.guard.intervention import Intervention, InterventionCause
from dgorl.guard.obstacles import AHEAD, ANGLES, Brakes, Obstacle, find_speed_limits, find_threats
from dgorl.guard.steering import Options, Steering
from dgorl.guard.surroundings import Surroundings
from dgorl.guard.tuning import TUNING
from dgorl.measurements import WORLD

_LONGEST_S = TUNING.patience_s + TUNING.largest_impatience / TUNING.impatience
_INVALID = Intervention(InterventionCause.INVALID_COMMAND, "the wanted command is not finite; check the controller")
_NO_ESTIMATE = Intervention(InterventionCause.STALE_ESTIMATE, "there is no estimate yet; check that the agent runs")
_NO_ODOMETRY = Intervention(InterventionCause.STALE_ESTIMATE, "the estimate lacks this robot's recent odometry")
_NO_WORLD_POSE = Intervention(InterventionCause.NO_WORLD_POSE, "a boundary needs a world pose; set the robot's pose")
_WITHOUT_WORLD_POSE = frozenset({StopReason.CARRIED, StopReason.LATE})
"""The stops of the permit that also apply in a team without a world frame."""


class _Scene(NamedTuple):
    """What one estimate allows. ``top_speed`` is the wanted speed, or else that of the permit."""

    obstacles: list[Obstacle]
    brakes: Brakes
    top_speed: float
    turning: float
    """The robot's present turn rate in rad/s."""


class Guard:
    """Filters the commands of one robot, so that it keeps clear of its peers. Call it in every control cycle.

    ``radius`` encloses the robot and ``peer_radius`` its largest peer, in meters. They are equal by default.
    ``deceleration`` is what the robot's brakes always achieve, in m/s². ``boundary`` lists the corners (x, y) of a
    polygon in the world frame that the robot must not leave. Invalid values raise ConfigurationError.

    The guard knows only peers with a radio, and it is no certified safety device.
    """

    def __init__(
        self,
        radius: float = 0.2,
        deceleration: float = 1.0,
        *,
        peer_radius: float | None = None,
        boundary: Sequence[Sequence[float]] | None = None,
    ) -> None:
        peer_radius = radius if peer_radius is None else peer_radius
        for name, value in (("radius", radius), ("deceleration", deceleration), ("peer_radius", peer_radius)):
            if not isinstance(value, Real) or not 0 < float(value) < inf:
                raise ConfigurationError(f"{name} must be a positive number, got {value!r}; write Guard({name}=0.5)")
        self.intervention: Intervention | None = None
        """Why the last command was changed, or None if it passed."""
        self.must_stop = True
        """Whether the last estimate allowed no motion at all, not even a turn or a climb."""
        self._radius = float(radius)
        self._contact = float(radius + peer_radius)
        self._deceleration = float(deceleration)
        self._boundary = None if boundary is None else Boundary(boundary)
        self._surroundings = Surroundings(self._contact)
        self._steering = Steering()
        self._robot: str | None = None
        self._stamp = -inf
        self._first_seen_at = 0.0
        self._elapsed_s = 0.0
        self._blocked_s = 0.0
        """For how long hardly any direction has been open, less the time since."""

    def filter(self, estimate: Estimate | None, v: float, omega: float) -> tuple[float, float]:
        """Return the safe speed in m/s and turn rate in rad/s that are nearest to the wanted ones.

        The speed is never higher than the wanted one. A detour changes the turn rate, and a robot that is too close to
        a peer may back away. Raises ValueError for the estimate of another robot.
        """
        scene = self._assess(estimate, complex(v), omega)
        if scene is None:
            return 0.0, 0.0
        speed = scene.top_speed
        allowed = copysign(speed, v), float(omega * speed / abs(v) if v else omega)
        if not scene.obstacles or allowed == (0.0, 0.0):
            self._steering.reset()
            return allowed
        sign = -1.0 if v < 0 else 1.0
        options = self._plan(scene, complex(sign))
        forward, turn_rate = self._steering.drive(options, self._stamp, (speed, allowed[1]), scene.turning)
        if (sign * forward, turn_rate) != allowed:
            self.intervention = options.find_culprit().explain()
        return sign * forward, turn_rate

    def filter_velocity(self, estimate: Estimate | None, vx: float, vy: float) -> tuple[float, float]:
        """Return the safe velocity that is nearest to the wanted one, for a robot that can move sideways.

        Both are in the robot's own frame, in m/s. Heights are ignored, so a drone does not fly over a peer.
        """
        wanted = complex(vx, vy)
        scene = self._assess(estimate, wanted, 0.0)
        if scene is None or not wanted:
            self._steering.reset()
            return 0.0, 0.0
        velocity = wanted if scene.top_speed == abs(wanted) else wanted * scene.top_speed / abs(wanted)
        if scene.obstacles and scene.top_speed:
            forward = wanted / abs(wanted)
            options = self._plan(scene, forward)
            limits = options.limits
            detour = self._steering.choose(options, 0.0)
            if detour is not None or limits[AHEAD] < scene.top_speed:
                self.intervention = options.find_culprit().explain()
                index = AHEAD if detour is None else detour
                velocity = forward * rect(min(scene.top_speed, float(limits[index])), ANGLES[index])
        return velocity.real, velocity.imag

    def _assess(self, estimate: Estimate | None, wanted: complex, omega: float) -> _Scene | None:
        """Take an estimate, and return what it allows, or None if the robot must stop."""
        if estimate is None:
            self.intervention = _NO_ESTIMATE
            self.must_stop = True
            return None
        age = self._find_age(estimate)
        is_valid = isfinite(wanted) and isfinite(omega)
        brakes = Brakes(self._deceleration, TUNING.reaction_s + estimate.age)
        speed = abs(wanted) if is_valid else 0.0
        obstacles = []
        if isfinite(estimate.stamp + sum(estimate.twist)):
            obstacles = self._surroundings.observe(estimate, brakes.distance(min(speed, TUNING.fastest_speed)))
        else:
            age = inf
        permit = None if estimate.permit is None else estimate.permit.as_of(estimate.stamp + age)
        stop = self._find_stop(estimate, age, permit) if is_valid else _INVALID
        if permit is not None and permit.stop_reason is StopReason.CARRIED:  # The remembered places are void.
            self._surroundings = Surroundings(self._contact)
        self.intervention = stop
        self.must_stop = stop is not None
        if stop is not None:
            return None
        if self._boundary is not None and estimate.team_pose is not None:
            obstacles += self._boundary.find_obstacles(estimate.team_pose, self._radius)
        if permit is not None and permit.speed_limit is not None and permit.speed_limit < speed:
            speed = permit.speed_limit
            self.intervention = Intervention(InterventionCause.PERMIT, f"the permit limits the speed to {speed:g} m/s")
        return _Scene(obstacles, brakes, speed, estimate.twist[2])

    def _find_age(self, estimate: Estimate) -> float:
        """Return an estimate's age in seconds. One that is given again and again ages by the computer's clock."""
        if type(estimate) is not Estimate:
            expect(estimate, Estimate, "the guard takes an Estimate, as guard.filter(localizer.predict(now), v, omega)")
        if self._robot not in (None, estimate.robot):
            raise ValueError(f"this guard follows {self._robot}, not {estimate.robot}; give each robot its own Guard")
        self._robot = estimate.robot
        if (
            estimate.stamp < self._stamp - TUNING.oldest_estimate_s
        ):  # The clock was set back, or a simulation restarted.
            self._surroundings = Surroundings(self._contact)
        self._elapsed_s = (
            min(estimate.stamp - self._stamp, TUNING.oldest_estimate_s) if estimate.stamp > self._stamp else 0.0
        )
        if estimate.stamp != self._stamp:
            self._stamp = estimate.stamp
            self._first_seen_at = time.monotonic()
            return estimate.age
        return max(estimate.age, time.monotonic() - self._first_seen_at)

    def _find_stop(self, estimate: Estimate, age: float, permit: Permit | None) -> Intervention | None:
        if not age <= TUNING.oldest_estimate_s:
            reason = f"the estimate is {age:.1f} s old; check that the estimator runs and keeps up"
            return Intervention(InterventionCause.STALE_ESTIMATE, reason)
        own = estimate.fresh.get(estimate.robot)
        if own is not None and (own.twist is None or own.twist_age > TUNING.oldest_own_odometry_s):
            return _NO_ODOMETRY
        if permit is not None and _demands_stop(permit):
            return Intervention(InterventionCause.PERMIT, f"the permit is withheld: {permit.reason}")
        if self._boundary is not None and (estimate.team_pose is None or estimate.team_pose.frame != WORLD):
            return _NO_WORLD_POSE
        return None

    def _plan(self, scene: _Scene, forward: complex) -> Options:
        """Return the options around the unit vector ``forward``."""
        speed = max(scene.top_speed, TUNING.slowest_detour)
        each_limit = find_speed_limits(scene.obstacles, scene.brakes, forward, self._blocked_s)
        threats = find_threats(scene.obstacles, max(speed, self._steering.cruise), forward)
        limits = each_limit.min(axis=0)
        is_blocked = np.count_nonzero(limits > TUNING.creep_speed / 2) < len(limits) // 6
        self._blocked_s = min(
            max(self._blocked_s + (self._elapsed_s if is_blocked else -self._elapsed_s), 0.0), _LONGEST_S
        )
        best_speed = max(min(float(limits.max()), speed), 1e-9)
        openness = np.minimum(limits / best_speed, 1.0) - TUNING.threat_weight * threats.max(axis=0)
        return Options(limits, openness, scene.obstacles, forward, threats - np.minimum(each_limit / speed, 1.0))


def _demands_stop(permit: Permit) -> bool:
    return not permit.may_drive and (permit.has_world_frame or permit.stop_reason in _WITHOUT_WORLD_POSE)

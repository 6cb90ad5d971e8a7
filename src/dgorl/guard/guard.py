"""The guard's public class."""

from cmath import isfinite
from collections.abc import Iterator, Sequence
from math import copysign, inf
from numbers import Real
from typing import Literal

from numpy.typing import ArrayLike

from dgorl.body import look_up
from dgorl.errors import ConfigurationError, expect
from dgorl.estimate import Estimate, Maneuver
from dgorl.guard.boundary import Boundary
from dgorl.guard.driver import Driver
from dgorl.guard.echoes import read_points
from dgorl.guard.goals import TEAM, Approach, Arrival, Goal, Progress, locate_goal, locate_height
from dgorl.guard.groups.group import Group, check_groups
from dgorl.guard.groups.loads import Loads
from dgorl.guard.groups.member import Destination, Member
from dgorl.guard.groups.outline import Motion
from dgorl.guard.intervention import Intervention, InterventionCause, explain_limit
from dgorl.guard.lookout import Lookout, Overrides, Scene, check_estimate
from dgorl.guard.tuning import TUNING
from dgorl.measurements import WORLD

_INVALID = Intervention(
    InterventionCause.INVALID_COMMAND, "the wanted command is not finite or huge; check the controller"
)
_INVALID_GOAL = Intervention(
    InterventionCause.INVALID_COMMAND, "the goal must be finite, and its speed at least 0; check the controller"
)
_NO_ESTIMATE = Intervention(InterventionCause.STALE_ESTIMATE, "there is no estimate yet; check that the agent runs")
_BACKING_OFF = Intervention(InterventionCause.CONTACT, "the robot has pushed without advancing, so it backs off")
_LARGEST = 1e9
_SMALLEST = 1e-9
"""A larger value of a command or a goal counts as infinite, and a smaller one as zero."""
_STANDING = Maneuver(0.0, 0.0, 0.0)


class Guard:
    """Drives one robot to its goals, or filters its commands, clear of its peers. Call it in every control cycle.

    The size and the limits of the robots come from the setting ``bodies``, by way of the estimate. ``radius`` and
    ``deceleration`` override those of this robot, in meters and m/s². Each peer has at least the ``peer_radius``.
    ``boundary`` lists the corners (x, y) of a polygon that the robot must not leave, in the ``boundary_frame`` "world"
    or "team". Invalid values raise ConfigurationError.

    The guard knows only peers with a radio, the site map and the points that it is given. It is no certified
    safety device.
    """

    def __init__(
        self,
        radius: float | None = None,
        deceleration: float | None = None,
        *,
        peer_radius: float | None = None,
        boundary: Sequence[Sequence[float]] | None = None,
        boundary_frame: Literal["world", "team"] = "world",
    ) -> None:
        overrides = Overrides(radius, deceleration, peer_radius)
        for name, value in overrides._asdict().items():
            if value is not None and (not isinstance(value, Real) or not 0 < float(value) < inf):
                raise ConfigurationError(f"{name} must be a positive number, got {value!r}; write Guard({name}=0.5)")
        if boundary_frame not in (WORLD, TEAM):
            raise ConfigurationError(f'boundary_frame must be "world" or "team", got {boundary_frame!r}')
        fence = None if boundary is None else Boundary(boundary, is_in_world=boundary_frame == WORLD)
        self.intervention: Intervention | None = None
        """Why the last command was changed, or None if it passed."""
        self.must_stop = True
        """Whether the last estimate allowed no motion at all, not even a turn or a climb."""
        self.progress = Progress.NO_POSE
        """How the robot fared at the last call of ``go_to`` or ``go_to_velocity``."""
        self._lookout = Lookout(overrides, fence)
        self._driver = Driver()
        self._arrival = Arrival()
        self._has_height = False
        self._groups: tuple[Group, ...] = ()
        self._loads: Loads | None = None
        self._member: Member | None = None

    def declare(self, *groups: Group) -> None:
        """Replace the groups that exist. Call it on every robot, at any time. Without an argument, none exists.

        A member's goals and commands are then those of its whole group. Other robots keep clear of the load.
        """
        check_groups(groups)
        if groups != self._groups:
            self._groups = groups
            self._loads = None
            self._member = None
            self._lookout.forget_points()  # They may be echoes of a new member.

    def go_to(
        self,
        estimate: Estimate | None,
        x: float,
        y: float,
        speed: float,
        *,
        frame: str | None = None,
        points: ArrayLike = (),
    ) -> tuple[float, float]:
        """Return the speed in m/s and the turn rate in rad/s that lead to the point (x, y), at up to ``speed``.

        The point is in the robot's own frame, or in the ``frame`` "team", "world" or that of a peer with this name.
        Without the pose that this needs, the robot drives its maneuver. ``progress`` says how it fares.
        """
        destination, fault = _read_destination(x, y, speed, frame)
        if (carried := self._carry(estimate, destination, points, fault, slides=False)) is not None:
            return carried.velocity.real, carried.turn_rate
        scene, wish = self._pursue(estimate, destination, points, fault)
        if scene is None:
            return 0.0, 0.0
        if isinstance(wish, Approach):
            v, omega = self._driver.drive_to(scene, self._lookout.response, wish.aim, wish.speed)
        else:
            v, omega = self._driver.steer(scene, self._lookout.response, wish.v, wish.omega)
        velocity, omega = self._send(scene, complex(v), omega)
        self._note_progress(wish)
        return velocity.real, omega

    def go_to_velocity(
        self,
        estimate: Estimate | None,
        x: float,
        y: float,
        speed: float,
        *,
        frame: str | None = None,
        points: ArrayLike = (),
    ) -> tuple[float, float, float]:
        """Return (vx, vy, omega) in the robot's own frame, as ``go_to`` does for a robot that cannot move sideways.

        The robot turns only in a maneuver.
        """
        destination, fault = _read_destination(x, y, speed, frame)
        if (carried := self._carry(estimate, destination, points, fault, slides=True)) is not None:
            return carried.velocity.real, carried.velocity.imag, 0.0
        scene, wish = self._pursue(estimate, destination, points, fault)
        if scene is None:
            return 0.0, 0.0, 0.0
        if isinstance(wish, Approach):
            distance = abs(wish.aim)
            velocity = self._driver.slide(scene, wish.speed * wish.aim / distance if distance else 0j, distance)
            omega = 0.0
        else:
            velocity = self._driver.slide(scene, complex(wish.v))
            omega = wish.omega
        velocity, omega = self._send(scene, velocity, omega)
        self._note_progress(wish)
        return velocity.real, velocity.imag, omega

    def filter(
        self, estimate: Estimate | None, v: float, omega: float, *, points: ArrayLike = ()
    ) -> tuple[float, float]:
        """Return the safe speed in m/s and turn rate in rad/s that are nearest to the wanted ones.

        The speed is never higher than the wanted one. A detour changes the turn rate, and a robot that is stuck may
        back away. ``points`` has what a sonar or a lidar sees now, as rows (x, y) in the robot's frame.
        Raises ValueError for the estimate of another robot.
        """
        v, omega = _read_numbers(v=v, omega=omega)
        fault = None if isfinite(v + omega) else _INVALID
        if (carried := self._carry(estimate, Motion(complex(v), omega), points, fault, slides=False)) is not None:
            return carried.velocity.real, carried.turn_rate
        scene = self._assess(estimate, abs(v), points, fault)
        if scene is None:
            return 0.0, 0.0
        v, omega = self._driver.steer(scene, self._lookout.response, v, omega)
        self.intervention = self._driver.intervention
        velocity, omega = self._send(scene, complex(v), omega)
        return velocity.real, omega

    def filter_velocity(
        self, estimate: Estimate | None, vx: float, vy: float, *, points: ArrayLike = ()
    ) -> tuple[float, float]:
        """Return the safe velocity that is nearest to the wanted one, for a robot that can move sideways.

        Both are in the robot's own frame, in m/s. A drone calls ``filter_climb`` next.
        """
        wanted = complex(*_read_numbers(vx=vx, vy=vy))
        fault = None if isfinite(wanted) else _INVALID
        if (carried := self._carry(estimate, Motion(wanted), points, fault, slides=True)) is not None:
            return carried.velocity.real, carried.velocity.imag
        scene = self._assess(estimate, abs(wanted), points, fault)
        if scene is None:
            return 0.0, 0.0
        velocity = self._driver.slide(scene, wanted)
        self.intervention = self._driver.intervention
        velocity, _ = self._send(scene, velocity, None)
        return velocity.real, velocity.imag

    def filter_climb(self, estimate: Estimate | None, vz: float) -> float:
        """Return the safe vertical speed in m/s, which is positive upward.

        Call it after one of the other methods, with the same estimate.
        """
        if estimate is None or self.must_stop or not isfinite(vz):
            return 0.0
        fastest = look_up(estimate.bodies, estimate.robot).speed
        if abs(vz) > fastest:
            vz = copysign(fastest, vz)
            self.intervention = self.intervention or explain_limit("speed", fastest)
        allowed, name = self._lookout.limit_climb(estimate, vz)
        if name is not None and (self.intervention is None or self.intervention.peer != name):
            side = "below" if vz < 0 else "above"
            self.intervention = Intervention(InterventionCause.PEER, f"{name} may be right {side}", name)
        return allowed

    def climb_to(self, estimate: Estimate | None, z: float, speed: float, *, frame: str | None = None) -> float:
        """Return the safe vertical speed in m/s that leads to the height ``z`` in a ``frame``, at up to ``speed``.

        Call it after ``go_to_velocity``, with the same estimate. ``progress`` then covers the height too.
        """
        z, speed = _read_numbers(z=z, speed=speed)
        if estimate is None or self.must_stop:
            return 0.0
        rise = locate_height(estimate, z, frame) if isfinite(z) and 0 <= speed < inf else _INVALID_GOAL
        if isinstance(rise, Intervention):
            self.intervention = rise
            self.progress = Progress.BLOCKED if rise is _INVALID_GOAL else Progress.NO_POSE
            return 0.0
        self._has_height = abs(rise) < (2 * TUNING.arrival_m if self._has_height else TUNING.arrival_m / 2)
        if abs(rise) < TUNING.arrival_m / 2:
            return 0.0
        # The height of a prediction is that of its update, so the robot closes in no faster than updates come.
        vz = self.filter_climb(estimate, copysign(min(speed, abs(rise) / TUNING.predicted_s), rise))
        if self.progress is Progress.ARRIVED and not self._has_height:
            self.progress = Progress.DRIVING if abs(vz) > TUNING.creep_speed / 4 else Progress.BLOCKED
        return vz

    def _assess(
        self, estimate: Estimate | None, speed: float, points: ArrayLike, fault: Intervention | None
    ) -> Scene | None:
        """Return what an estimate allows, or None if the robot must stop. So it must if its wish has a ``fault``."""
        given = read_points(points)
        speed = 0.0 if fault else speed
        found = _NO_ESTIMATE if estimate is None else self._lookout.assess(estimate, speed, given, self._loads)
        if isinstance(found, Scene) and fault is None:
            self.must_stop = False
            self.intervention = None
            return found
        self.must_stop = True
        self.intervention = found if isinstance(found, Intervention) and (estimate is None or not fault) else fault
        self._lookout.response.note_command(0j, 0.0)
        return None

    def _send(self, scene: Scene, velocity: complex, turn_rate: float | None) -> Motion:
        """Return the command for the base, which is finite and within the body's limits. Every motion leaves here.

        The turn rate is None if it does not pass through the guard.
        """
        response = self._lookout.response
        body = scene.body
        omega = turn_rate or 0.0
        if not isfinite(velocity + omega):
            velocity = omega = 0.0
            self.intervention = _INVALID
        elif scene.retreat and scene.wanted_speed and self._member is None:
            velocity = self._driver.back_off(scene)
            omega = 0.0
            self.intervention = _BACKING_OFF
        if not velocity:
            omega = response.spin(omega, body.turn_rate)
        gain = response.find_gain(velocity, scene.wanted_speed)
        velocity = complex(gain * velocity)
        if body.turning_radius:  # A car keeps its steering angle during short moves.
            omega *= gain
        if abs(velocity) > body.speed:
            velocity *= body.speed / abs(velocity)
        if abs(omega) > body.turn_rate:
            omega = copysign(body.turn_rate, omega)
            self.intervention = self.intervention or explain_limit("turn_rate", body.turn_rate)
        response.note_command(velocity, None if turn_rate is None else omega)
        return Motion(velocity, omega)

    def _carry(
        self,
        estimate: Estimate | None,
        wish: Motion | Destination,
        points: ArrayLike,
        fault: Intervention | None,
        *,
        slides: bool,
    ) -> Motion | None:
        """Return the robot's part in the wish of its group, or None if it belongs to none."""
        if (member := self._find_member(estimate)) is None:
            return None
        scene = self._assess(estimate, 0.0 if fault else member.find_top_speed(wish), points, fault)
        if estimate is None or scene is None:
            self.progress = Progress.NO_POSE if estimate is None else Progress.BLOCKED
            return member.stop(self.intervention, self.progress)
        response = self._lookout.response
        velocity, omega = member.command(estimate, scene, wish, response.find_pending_turn(), slides=slides)
        self.intervention = member.intervention
        self.progress = member.progress
        motion = self._send(scene, velocity, None) if slides else self._send(scene, complex(velocity.real), omega)
        if self.progress is Progress.ARRIVED and not response.is_at_rest:
            self.progress = Progress.DRIVING
        return motion

    def _find_member(self, estimate: Estimate | None) -> Member | None:
        if self._groups and estimate is not None:
            check_estimate(estimate)
            if self._loads is None or self._loads.bodies != estimate.bodies:
                self._loads = Loads(self._groups, estimate.robot, estimate.bodies)
                self._member = None if self._loads.own is None else Member(*self._loads.own, estimate.robot)
        return self._member

    def _pursue(
        self, estimate: Estimate | None, destination: Destination, points: ArrayLike, fault: Intervention | None
    ) -> tuple[Scene | None, Approach | Maneuver]:
        """Return the scene, and what the robot should do in it to reach a point."""
        point, frame, speed = destination
        goal: Goal | Intervention = _NO_ESTIMATE
        maneuver = None
        if estimate is not None and fault is None:
            check_estimate(estimate)
            goal = locate_goal(estimate, point, frame)
            is_starting = estimate.stamp < self._lookout.surroundings.started_at + TUNING.starting_s
            maneuver = _find_maneuver(estimate, goal, frame, speed, is_starting=is_starting)
        scene = self._assess(estimate, speed, points, fault)
        self.progress = Progress.DRIVING if isinstance(goal, Goal) else Progress.NO_POSE
        if scene is None:
            self.progress = Progress.BLOCKED if fault or isinstance(goal, Goal) else Progress.NO_POSE
            return None, _STANDING
        if isinstance(goal, Intervention):
            self.intervention = goal
        elif maneuver is None:
            if self._arrival.futile_s > TUNING.futile_s:
                self._lookout.surroundings.resting_places.open_regions()
            return scene, self._arrival.approach(
                goal, scene, speed, frame, is_at_rest=self._lookout.response.is_at_rest
            )
        return scene, maneuver or _STANDING

    def _note_progress(self, wish: Approach | Maneuver) -> None:
        self.intervention = self.intervention or self._driver.intervention
        if not isinstance(wish, Approach):
            return
        is_stuck = self._driver.stalled_s >= TUNING.patience_s or self._arrival.futile_s > TUNING.futile_s
        if wish.has_arrived:
            self.progress = Progress.ARRIVED
        elif wish.occupant is not None or (is_stuck and self.intervention is not None):
            self.progress = Progress.BLOCKED
            self.intervention = wish.occupant or self.intervention


def _read_destination(x: float, y: float, speed: float, frame: str | None) -> tuple[Destination, Intervention | None]:
    """Return the arguments of ``go_to``, and what is wrong with their values."""
    x, y, speed = _read_numbers(x=x, y=y, speed=speed)
    expect(frame, str | None, 'frame must be "team", "world", the name of a peer or None')
    is_valid = isfinite(x + y) and 0 <= speed < inf
    return Destination(complex(x, y), frame, speed), None if is_valid else _INVALID_GOAL


def _read_numbers(**values: float) -> Iterator[float]:
    """Yield the values of a command or a goal, so that no quotient of them overflows. Raises TypeError."""
    for name, value in values.items():
        if not hasattr(value, "__float__"):
            raise TypeError(f"the guard's {name} must be a number, not {type(value).__name__}")
        if abs(value) < _SMALLEST:
            yield 0.0
        else:
            yield float(value) if abs(value) < _LARGEST else inf


def _find_maneuver(
    estimate: Estimate, goal: Goal | Intervention, frame: str | None, speed: float, *, is_starting: bool
) -> Maneuver | None:
    """Return the maneuver that gains the pose which a goal needs, or that keeps the pose of its peer."""
    maneuver = estimate.maneuvers.get(estimate.robot)
    is_slot = frame != WORLD and frame in estimate.peers
    if is_starting and frame == TEAM and maneuver is not None and maneuver[:2] == _STANDING[:2]:
        return _STANDING  # This rest measures the gyro's bias, which would otherwise turn the whole frame.
    if isinstance(goal, Goal) and (maneuver is None or not is_slot):
        return None
    if maneuver is None or not speed or not (is_slot or frame in (TEAM, WORLD)):
        return _STANDING
    share = speed / max(abs(maneuver.v), speed)
    return Maneuver(share * maneuver.v, share * maneuver.omega, maneuver.duration)

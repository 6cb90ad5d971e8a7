"""A member of a group that holds its slot beside the leader."""

from cmath import phase
from collections.abc import Mapping

from dgorl.guard.groups.hazards import Hazards
from dgorl.guard.groups.lineup import Lineup
from dgorl.guard.groups.outline import Outline
from dgorl.guard.groups.tuning import TUNING
from dgorl.guard.intervention import Intervention, InterventionCause
from dgorl.guard.lookout import Scene
from dgorl.guard.tuning import TUNING as GUARD


class Follower:
    """Holds the slot of a ``robot`` among the ``slots`` in the leader's frame."""

    def __init__(self, slots: Mapping[str, complex], robot: str, outline: Outline) -> None:
        self._slots = slots
        self._slot = slots[robot]
        self._outline = outline
        self._rests = False

    def follow(self, scene: Scene, lineup: Lineup, hazards: Hazards) -> tuple[complex, Intervention | None]:
        """Return the velocity in the robot's frame that holds the slot, and what holds the robot back."""
        ahead = lineup.motion.at(self._slot)
        error = self._slot - lineup.own_position
        is_near = abs(error) < (TUNING.resting_m if self._rests else TUNING.resting_m / 2)
        self._rests = is_near and abs(ahead) < GUARD.creep_speed / 5
        if self._rests:
            return 0j, None
        if (name := self._find_member_in_the_way(error, lineup, scene)) is not None:
            return 0j, Intervention(InterventionCause.GROUP, f"{name} is in the way to the slot; check the slots", name)
        gain = TUNING.slot_gain / (1.0 + scene.brakes.delay_s)
        correction = gain * error
        if abs(ahead) > GUARD.creep_speed / 3:  # It does not swerve after each jump of a weakly known bearing.
            share = correction / ahead
            correction = ahead * complex(share.real, min(max(share.imag, -TUNING.steepest), TUNING.steepest))
        velocity = (ahead + correction) / lineup.own_heading
        # The leader may not know what this member sees, and stops once this member falls behind.
        limit, why = hazards.find_limit(lineup.motion, scene.brakes)
        if why is not None:
            limit *= abs(ahead) / self._outline.find_speed(lineup.motion)
        if scene.top_speed < limit:
            limit = scene.top_speed
            why = scene.why_slow
        return (velocity, None) if abs(velocity) <= limit else (velocity * limit / abs(velocity), why)

    def _find_member_in_the_way(self, error: complex, lineup: Lineup, scene: Scene) -> str | None:
        """Return a member that is nearer than its slot, and that the robot would touch on the way to its own."""
        for name, position in lineup.positions.items():
            offset = position - lineup.own_position
            # Members whose slots are closer than that margin may not come any nearer.
            least_m = min(abs(self._slots[name] - self._slot), 2 * scene.radius + GUARD.pose_margin_m)
            if abs(offset) < least_m and (error * offset.conjugate()).real > TUNING.resting_m * abs(offset):
                return name
        return None


def steer_along(velocity: complex, lineup: Lineup, scene: Scene, pending_turn: float) -> tuple[float, float]:
    """Return the speed and the turn rate of a wheeled follower. It reverses rather than face away from its leader."""
    if not velocity:
        return 0.0, 0.0
    forward = velocity / abs(velocity)
    # The leader's heading counts a little more than the robot's own, so that a reversed follower turns around.
    course = min(forward, -forward, key=lambda each: abs(phase(each)) + 1.2 * abs(phase(each * lineup.own_heading)))
    angle = phase(course) - pending_turn
    v = velocity.real if abs(angle) < GUARD.rolling_turn_rad else 0.0
    omega = lineup.motion.turn_rate + GUARD.turn_gain * angle * min(abs(velocity) / GUARD.creep_speed, 1.0)
    if scene.body.turning_radius:
        v = velocity.real
    fastest = min(scene.turn_rate, scene.body.find_turn_rate(v))
    return v, min(max(omega, -fastest), fastest)

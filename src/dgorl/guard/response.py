"""How a base follows its commands, measured from these commands and the odometry."""

from bisect import bisect_right
from math import copysign, exp, hypot, inf

from dgorl.estimate import Estimate, Status
from dgorl.guard.trail import Twist
from dgorl.guard.tuning import TUNING
from dgorl.measurements import WORLD

_DELAYS = [tenths / 10 for tenths in range(21)]
"""The delays in seconds that are compared."""
_STANDING = 0.02
"""A slower base stands, in m/s."""
_HALF_TRACK_M = 0.15
"""A turn on the spot is measured as the speed of a wheel at this distance from the center."""


class Latency:
    """Compares the odometry with that of bases which follow the commands after each of several delays.

    Velocities are complex numbers in the robot's frame.
    """

    def __init__(self) -> None:
        self.seconds = TUNING.assumed_latency_s
        """The longest delay that fits the odometry so far."""
        self._stamps = [-inf]
        self._commands = [0j]
        self._turn_rates = [0.0]
        self._measured_at: float | None = None
        self._velocities = [0j] * len(_DELAYS)
        self._costs = [2 * TUNING.latency_evidence * (each > TUNING.assumed_latency_s + 1e-6) for each in _DELAYS]

    @property
    def excess_s(self) -> float:
        """By how much the delay exceeds that of a prompt base, for which the guard's margins were chosen."""
        return max(self.seconds + TUNING.cycle_s - TUNING.reaction_s, 0.0)

    def note_command(self, now: float, velocity: complex, turn_rate: float = 0.0) -> None:
        """Note the command that the base gets at ``now`` seconds."""
        if velocity != self._commands[-1] or turn_rate != self._turn_rates[-1]:
            self._stamps.append(max(now, self._stamps[-1]))
            self._commands.append(velocity)
            self._turn_rates.append(turn_rate)
            outdated = bisect_right(self._stamps, now - _DELAYS[-1] - TUNING.oldest_own_odometry_s) - 1
            del self._stamps[1 : outdated + 1], self._commands[:outdated], self._turn_rates[:outdated]

    def sum_commands(self, now: float, span_s: float) -> tuple[float, float]:
        """Return how far the commands of a span before ``now`` seconds make the base drive and turn."""
        since = now - span_s
        travel_m = 0.0
        turn = 0.0
        for index in reversed(range(len(self._stamps))):
            seconds = max(now - max(self._stamps[index], since), 0.0)
            travel_m += abs(self._commands[index]) * seconds
            turn += self._turn_rates[index] * seconds
            now = min(now, self._stamps[index])
            if now <= since:
                break
        return travel_m, turn

    def command_at(self, stamp: float) -> complex:
        """Return the command that was valid at a time of the last few seconds."""
        return self._commands[bisect_right(self._stamps, stamp) - 1]

    def turn_rate_at(self, stamp: float) -> float:
        """Return the turn rate of that command."""
        return self._turn_rates[bisect_right(self._stamps, stamp) - 1]

    def take_odometry(self, stamp: float, velocity: complex, acceleration: float) -> None:
        """Take the velocity that the odometry has measured until ``stamp`` seconds, of a base with so many m/s²."""
        before = self._measured_at
        if before is not None and stamp <= before + 1e-3:
            return
        self._measured_at = stamp
        if before is None:
            self._velocities = [velocity] * len(_DELAYS)
            return
        elapsed_s = stamp - before
        earlier = self._velocities
        self._velocities = self._follow(stamp - elapsed_s / 2, acceleration * elapsed_s)
        # A base that stands may be blocked, and a steady one fits every delay.
        if abs(velocity) <= _STANDING or (earlier == self._velocities and earlier.count(earlier[0]) == len(earlier)):
            return
        errors = [abs((one + other) / 2 - velocity) ** 2 for one, other in zip(earlier, self._velocities, strict=True)]
        if max(errors) - min(errors) > _STANDING**2:
            kept = exp(-elapsed_s / TUNING.latency_memory_s)
            self._costs = [cost * kept + error * elapsed_s for cost, error in zip(self._costs, errors, strict=True)]
            highest = TUNING.latency_tolerance * min(self._costs) + TUNING.latency_evidence
            self.seconds = next(_DELAYS[k] for k in reversed(range(len(_DELAYS))) if self._costs[k] <= highest)

    def _follow(self, stamp: float, largest_change: float) -> list[complex]:
        """Return the velocity of each base after it has followed its command of a time, by up to so many m/s."""
        stamps = self._stamps
        commands = self._commands
        if stamps[-1] <= stamp - _DELAYS[-1] and self._velocities.count(commands[-1]) == len(_DELAYS):
            return self._velocities
        followed = []
        for delay, velocity in zip(_DELAYS, self._velocities, strict=True):
            command = commands[bisect_right(stamps, stamp - delay) - 1]
            change = command - velocity
            size = abs(change)
            followed.append(command if size <= largest_change else velocity + change * largest_change / size)
        return followed


class DeadBand:
    """Finds the speed up to which the wheels ignore commands in one direction, and drives slowly by short moves."""

    def __init__(self) -> None:
        self.speed = 0.0
        """The highest speed in m/s that the wheels have ignored lately."""
        self.widest = TUNING.widest_dead_band
        """Wheels that ignore this speed do not drive in this direction at all."""
        self._found_at = -inf
        self._ignored_s = 0.0
        self._ignored_speed = 0.0
        self._owed_m = 0.0
        """The distance by which the wheels are behind the slow commands."""
        self._is_moving = False
        self.has_moved = False

    def take(self, now: float, elapsed_s: float, commanded: float, measured: float) -> None:
        """Take a speed along this direction that should have taken effect by ``now`` seconds, and the measured one."""
        if not 0 <= now - self._found_at < TUNING.dead_band_memory_s:
            self.speed = 0.0
        self.has_moved |= min(commanded, measured) > _STANDING
        if abs(measured) > _STANDING or commanded < 0:
            self._ignored_s = 0.0
        elif commanded > max(self.speed, 2 * _STANDING):
            self._ignored_speed = min(self._ignored_speed, commanded) if self._ignored_s else commanded
            self._ignored_s += elapsed_s
        if self._ignored_s > TUNING.ignored_s:
            self.speed = min(self._ignored_speed, self.widest)
            self._found_at = now
            self._ignored_s = 0.0

    def close(self, now: float) -> None:
        """Note at ``now`` seconds that the base does not drive in this direction at all."""
        self.speed = TUNING.widest_dead_band
        self._found_at = now

    def allows(self, speed: float) -> bool:
        """Return whether the wheels may follow a robot that wants a speed in m/s."""
        return self.speed < min(speed, self.widest)

    def overcome(self, speed: float, fastest: float, elapsed_s: float) -> float:
        """Return a speed up to ``fastest`` that the wheels follow, or zero. On average, it is the given one."""
        least = min(self.speed * TUNING.dead_band_growth, fastest)
        if speed >= least or not self.allows(fastest):
            self._owed_m = 0.0
            return speed
        self._owed_m += (speed - least * self._is_moving) * elapsed_s
        self._is_moving = self._owed_m > (0.0 if self._is_moving else TUNING.short_move_m)
        return least if self._is_moving and speed else 0.0


class Traction:
    """Notices that a base stands although it gets a speed which it has followed before. That is no dead band."""

    def __init__(self) -> None:
        self._least_followed = inf
        self._followed_s = 0.0
        self._followed = 0.0
        """For how long the wheels have now followed their commands, and the fastest of those in m/s."""
        self._pushed_s = 0.0

    def is_held(self, commanded: float, measured: float, elapsed_s: float, *, is_stalled: bool) -> bool:
        """Take a speed that should have taken effect and the measured one, and return whether the base is held back."""
        follows = commanded > 2 * _STANDING and abs(measured - commanded) < commanded / 3 and not is_stalled
        self._followed = max(self._followed, commanded) if follows else 0.0
        self._followed_s = self._followed_s + elapsed_s if follows else 0.0
        if self._followed_s > TUNING.ignored_s:
            self._least_followed = min(self._least_followed, self._followed)
            self._followed = self._followed_s = 0.0
        if measured > _STANDING and not is_stalled:
            self._pushed_s = 0.0
        elif commanded >= (2 * _STANDING if is_stalled else self._least_followed):
            self._pushed_s += elapsed_s
        if self._pushed_s <= TUNING.pushing_s:
            return False
        self._pushed_s = 0.0
        self._least_followed = inf  # The dead band may have grown instead, as it does with a weak battery.
        return True


class Response:
    """What the guard has measured of one base."""

    def __init__(self) -> None:
        self.latency = Latency()
        self.forward = DeadBand()
        self.backward = DeadBand()
        self._spin = DeadBand()
        """That of a turn on the spot, as the speed of a wheel."""
        self._traction = Traction()
        self.push = 0j
        """The unit vector along which the base has just been found to push without advancing, or zero."""
        self._knows_turns = False
        self._stands = True
        self._now = -inf
        self._elapsed_s = 0.0

    def take(self, estimate: Estimate, elapsed_s: float, acceleration: float) -> None:
        """Compare the odometry in the next estimate with the commands so far, for a base with so many m/s²."""
        self._now = estimate.stamp + estimate.age
        self._elapsed_s = elapsed_s
        vx, vy, omega = estimate.twist
        self._stands = hypot(vx, vy) + abs(omega) * _HALF_TRACK_M <= _STANDING
        own = estimate.fresh.get(estimate.robot)
        self.push = 0j
        if own is None or own.twist is None:
            return
        velocity = complex(*own.twist[:2])
        stamp = estimate.stamp - own.twist_age
        if not estimate.stalled:
            self.latency.take_odometry(stamp, velocity, acceleration)
        commanded = self.latency.command_at(stamp - self.latency.seconds)
        along = commanded.real if not commanded.imag else abs(commanded)
        if estimate.stalled and not _is_sure_of_stall(estimate):
            return
        if self._traction.is_held(abs(commanded), abs(velocity), elapsed_s, is_stalled=estimate.stalled):
            self._explain_hold(commanded, self.forward if along > 0 else self.backward)
        if estimate.stalled:
            return
        forward = velocity.real if not commanded.imag else abs(velocity)
        self.forward.take(self._now, elapsed_s, along, forward)
        self.backward.widest = min(max(TUNING.usual_dead_band, 2 * self.forward.speed), TUNING.widest_dead_band)
        self.backward.take(self._now, elapsed_s, -along, -forward)
        spin = 0.0 if commanded else self.latency.turn_rate_at(stamp - self.latency.seconds)
        self._spin.take(self._now, elapsed_s, abs(spin) * _HALF_TRACK_M, abs(own.twist[2]) * _HALF_TRACK_M)

    def _explain_hold(self, commanded: complex, band: DeadBand) -> None:
        """Something is in the way, unless the base has never driven in this direction."""
        if band.has_moved:
            band.speed = 0.0
            self.push = commanded / abs(commanded)
        else:
            band.close(self._now)

    def find_twist(self, estimate: Estimate) -> Twist:
        """Return the robot's present twist: that of its estimate, or that of its commands if its odometry is late."""
        own = estimate.fresh.get(estimate.robot)
        if own is None or own.twist is None or own.twist_age <= TUNING.late_odometry_s:
            return estimate.twist
        sent_at = estimate.stamp - self.latency.seconds - TUNING.cycle_s
        velocity = self.latency.command_at(sent_at)
        return (
            velocity.real,
            velocity.imag,
            self.latency.turn_rate_at(sent_at) if self._knows_turns else estimate.twist[2],
        )

    def find_pending_turn(self) -> float:
        """Return the angle by which the base will still turn before the next command takes effect."""
        return self.latency.sum_commands(self._now, self.latency.excess_s)[1]

    def find_pending_travel(self) -> float:
        """Return the distance in meters that a slow base will still drive until then."""
        return self.latency.sum_commands(self._now, self.latency.seconds)[0] if self.latency.excess_s else 0.0

    @property
    def is_at_rest(self) -> bool:
        """Whether the base stands, and no earlier command will move it again."""
        travel_m, turn = self.latency.sum_commands(self._now, self.latency.seconds)
        return self._stands and travel_m + abs(turn) * _HALF_TRACK_M <= _STANDING * self.latency.seconds

    def spin(self, turn_rate: float, fastest: float) -> float:
        """Return the turn rate up to ``fastest`` in rad/s with which the wheels will follow a turn on the spot."""
        wheel = abs(turn_rate) * _HALF_TRACK_M
        followed = self._spin.overcome(wheel, fastest * _HALF_TRACK_M, self._elapsed_s)
        return turn_rate if followed == wheel else copysign(min(followed / _HALF_TRACK_M, fastest), turn_rate)

    def find_gain(self, velocity: complex, fastest: float) -> float:
        """Return the factor on a velocity with which the wheels will follow it, at up to ``fastest`` in m/s."""
        band = self.backward if velocity.real < 0 and not velocity.imag else self.forward
        speed = abs(velocity)
        followed = band.overcome(speed, fastest, self._elapsed_s)
        return 1.0 if followed == speed else followed / speed

    def note_command(self, velocity: complex, turn_rate: float | None) -> None:
        """Note what the base gets. The turn rate is None if it does not pass through the guard."""
        self._knows_turns = turn_rate is not None
        self.latency.note_command(self._now, velocity, turn_rate or 0.0)


def _is_sure_of_stall(estimate: Estimate) -> bool:
    """Return whether a stall explains all ranges. Without a world, a peer that was carried can feign one."""
    has_world = estimate.team_pose is not None and estimate.team_pose.frame == WORLD
    return has_world or all(peer.status is Status.TRACKED for peer in estimate.peers.values())

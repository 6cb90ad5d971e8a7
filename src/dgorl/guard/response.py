"""How a base follows its commands, measured from these commands and the odometry."""

from bisect import bisect_right
from math import exp, inf

import numpy as np

from dgorl.estimate import Estimate
from dgorl.guard.tuning import TUNING

_DELAYS = np.arange(21) / 10
"""The delays in seconds that are compared."""
_STANDING = 0.02
"""A slower base stands, in m/s."""


class Latency:
    """Compares the odometry with that of bases which follow the commands after each of several delays.

    Velocities are complex numbers in the robot's frame, and the base changes them by ``acceleration`` in m/s².
    """

    def __init__(self, acceleration: float) -> None:
        self.seconds = TUNING.assumed_latency_s
        """The longest delay that fits the odometry so far."""
        self._acceleration = acceleration
        self._stamps = [-inf]
        self._commands = [0j]
        self._turn_rates = [0.0]
        self._measured_at: float | None = None
        self._velocities = np.zeros(len(_DELAYS), complex)
        self._costs = np.where(TUNING.assumed_latency_s + 1e-6 < _DELAYS, 2 * TUNING.latency_evidence, 0.0)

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

    def find_pending_turn(self, now: float) -> float:
        """Return the angle by which a slow base will still turn before a command at ``now`` seconds takes effect."""
        since = now - self.excess_s
        turn = 0.0
        for stamp, turn_rate in zip(reversed(self._stamps), reversed(self._turn_rates), strict=True):
            turn += turn_rate * max(now - max(stamp, since), 0.0)
            now = min(now, stamp)
            if now <= since:
                break
        return turn

    def command_at(self, stamp: float) -> complex:
        """Return the command that was valid at a time of the last few seconds."""
        return self._commands[bisect_right(self._stamps, stamp) - 1]

    def take_odometry(self, stamp: float, velocity: complex) -> None:
        """Take the velocity that the odometry has measured until ``stamp`` seconds."""
        before = self._measured_at
        if before is not None and stamp <= before + 1e-3:
            return
        self._measured_at = stamp
        if before is None:
            self._velocities[:] = velocity
            return
        elapsed_s = stamp - before
        indices = np.searchsorted(self._stamps, stamp - elapsed_s / 2 - _DELAYS, "right") - 1
        change = np.array(self._commands)[indices] - self._velocities
        change *= np.minimum(self._acceleration * elapsed_s / (np.abs(change) + 1e-9), 1.0)
        errors = np.abs(self._velocities + change / 2 - velocity) ** 2
        self._velocities += change
        # A base that stands may be blocked, and a steady one fits every delay.
        if abs(velocity) > _STANDING and np.ptp(errors) > _STANDING**2:
            self._costs = self._costs * exp(-elapsed_s / TUNING.latency_memory_s) + errors * elapsed_s
            fits = self._costs <= TUNING.latency_tolerance * self._costs.min() + TUNING.latency_evidence
            self.seconds = float(_DELAYS[fits][-1])


class DeadBand:
    """Finds the speed up to which the wheels ignore commands in one direction, and drives slowly by short moves."""

    def __init__(self) -> None:
        self.speed = 0.0
        """The highest speed in m/s that the wheels have ignored lately."""
        self._found_at = -inf
        self._ignored_s = 0.0
        self._ignored_speed = 0.0
        self._owed_m = 0.0
        """The distance by which the wheels are behind the slow commands."""
        self._is_moving = False

    def take(self, now: float, elapsed_s: float, commanded: float, measured: float) -> None:
        """Take a speed along this direction that should have taken effect by ``now`` seconds, and the measured one."""
        if not 0 <= now - self._found_at < TUNING.dead_band_memory_s:
            self.speed = 0.0
        if abs(measured) > _STANDING or commanded < 0:
            self._ignored_s = 0.0
        elif commanded > max(self.speed, 2 * _STANDING):
            self._ignored_speed = min(self._ignored_speed, commanded) if self._ignored_s else commanded
            self._ignored_s += elapsed_s
        if self._ignored_s > TUNING.ignored_s:
            self.speed = min(self._ignored_speed, TUNING.widest_dead_band)
            self._found_at = now
            self._ignored_s = 0.0

    def allows(self, speed: float) -> bool:
        """Return whether the wheels may follow a robot that wants a speed in m/s."""
        return self.speed < min(speed, TUNING.widest_dead_band)

    def overcome(self, speed: float, fastest: float, elapsed_s: float) -> float:
        """Return a speed up to ``fastest`` that the wheels follow, or zero. On average, it is the given one."""
        least = min(self.speed * TUNING.dead_band_growth, fastest)
        if speed >= least or not self.allows(fastest):
            self._owed_m = 0.0
            return speed
        self._owed_m += (speed - least * self._is_moving) * elapsed_s
        self._is_moving = self._owed_m > (0.0 if self._is_moving else TUNING.short_move_m)
        return least if self._is_moving and speed else 0.0


class Response:
    """What the guard has measured of one base, which changes its speed by ``acceleration`` in m/s²."""

    def __init__(self, acceleration: float) -> None:
        self.latency = Latency(acceleration)
        self.forward = DeadBand()
        self.backward = DeadBand()
        self._now = -inf
        self._elapsed_s = 0.0

    def take(self, estimate: Estimate, elapsed_s: float) -> None:
        """Compare the odometry in the robot's next estimate with the commands so far."""
        self._now = estimate.stamp + estimate.age
        self._elapsed_s = elapsed_s
        own = estimate.fresh.get(estimate.robot)
        if own is None or own.twist is None or estimate.stalled:
            return
        velocity = complex(*own.twist[:2])
        stamp = estimate.stamp - own.twist_age
        self.latency.take_odometry(stamp, velocity)
        commanded = self.latency.command_at(stamp - self.latency.seconds)
        along = commanded.real if not commanded.imag else abs(commanded)
        self.forward.take(self._now, elapsed_s, along, abs(velocity))
        self.backward.take(self._now, elapsed_s, -along, abs(velocity))

    def find_pending_turn(self) -> float:
        """Return the angle by which the base will still turn before the next command takes effect."""
        return self.latency.find_pending_turn(self._now)

    def send(self, velocity: complex, turn_rate: float, fastest: float) -> complex:
        """Note a command, and return the velocity up to ``fastest`` in m/s with which the wheels will follow it."""
        band = self.backward if velocity.real < 0 and not velocity.imag else self.forward
        speed = abs(velocity)
        if (followed := band.overcome(speed, fastest, self._elapsed_s)) != speed:
            velocity *= followed / speed
        self.latency.note_command(self._now, velocity, turn_rate)
        return velocity

"""The gyro: its yaw rate replaces the turn that a robot's odometry reports.

Fusion needs only one robot's own measurements, so a live robot does it before broadcasting and sends no extra data.
"""

from __future__ import annotations

import cmath
from bisect import bisect_right, insort
from dataclasses import dataclass, replace
from math import remainder, tau

from dgorl.configuration import Motion
from dgorl.estimator.sensors.parameter import ParameterModel
from dgorl.measurements import SMALLEST_SIGMA, Covariance, Displacement, Movement, Odometry, YawRate


@dataclass(frozen=True)
class GyroModel:
    """Errors of a consumer MEMS gyro, and the conditions under which its bias is measured."""

    turn_on_bias: float = 0.02
    """Standard deviation of the bias before it is measured, in rad/s."""
    bias_walk: float = 5e-5
    """Random walk of the bias, in rad/s/√s."""
    noise_density: float = 5e-4
    """Angle random walk, including vibration, in rad/√s."""
    hold_s: float = 0.5
    """A sample holds until the next one, but at most this long. A longer silence is a dropout."""
    stationary_speed: float = 1e-3
    """Odometry below this speed, in m/s and in rad/s, reports that the robot is stationary."""
    least_turning: float = 0.5
    """In a gyro dropout, wheel turns are rescaled to match the gyro once it has measured this much turning, in rad."""
    stationary_sigmas: float = 4.0
    """At a reported standstill, a yaw rate this many σ from the bias is a real rotation, such as coasting."""


GYRO = GyroModel()

PARAMETERS = {
    "gyro_scale": ParameterModel(own=0.02, odds=10.0),
    "gyro_bias": ParameterModel(own=0.002),  # the part that remains after the estimate at standstill
}


@dataclass(frozen=True)
class GyroState:
    """The estimated bias of one gyro in rad/s and its variance, and how its turns compare with the odometry's.

    ``measured`` and ``reported`` are the sums of the heading changes according to the gyro and to the odometry,
    weighted by the gyro's turn rate.
    """

    bias: float = 0.0
    variance: float = GYRO.turn_on_bias**2
    measured: float = 0.0
    reported: float = 0.0


class GyroFusion:
    """Fuses one robot's yaw rates into its odometry.

    Add yaw rates as they arrive, and call ``fuse`` on each odometry measurement in time order.
    """

    def __init__(self) -> None:
        self.state = GyroState()
        self._samples: list[tuple[float, float]] = []

    def add(self, sample: YawRate) -> None:
        """Store a sample. Samples may arrive in any order, and duplicates have no effect."""
        insort(self._samples, (sample.stamp, sample.yaw_rate))

    def fuse(self, odometry: Movement) -> Movement:
        """Return the odometry with its heading change replaced by the gyro's, and discard the used samples."""
        fused, self.state = fuse_odometry(odometry, self._samples, self.state)
        del self._samples[: max(bisect_right(self._samples, (odometry.end,)) - 1, 0)]
        return fused


def fuse_odometry(
    odometry: Movement, samples: list[tuple[float, float]], state: GyroState
) -> tuple[Movement, GyroState]:
    """Replace the turn of one odometry measurement by the gyro's, and update the bias if the robot is stationary.

    ``samples`` are sorted (timestamp, yaw rate) pairs. Only samples before the end of the measurement are used.
    """
    duration = odometry.end - odometry.start
    state = replace(state, variance=state.variance + GYRO.bias_walk**2 * duration)
    rate = _mean_rate(samples, odometry.start, odometry.end)
    if odometry.gyro_aided:
        return odometry, state
    if rate is None:
        return _during_dropout(odometry, state), state
    rate -= state.bias
    variance = state.variance + GYRO.noise_density**2 / duration
    if _reports_standstill(odometry) and rate**2 <= GYRO.stationary_sigmas**2 * variance:
        gain = state.variance / variance
        state, rate = replace(state, bias=state.bias + gain * rate, variance=state.variance * (1 - gain)), 0.0
    measured, reported = state.measured + rate * rate * duration, state.reported + rate * _turn(odometry)
    state = GyroState(state.bias, state.variance, measured, reported)
    if isinstance(odometry, Odometry):
        return Odometry(odometry.robot, odometry.start, odometry.end, odometry.v, rate, odometry.epoch, True), state
    return _turned(odometry, rate * duration, _with_gyro_noise(odometry.covariance, duration, rate)), state


def _with_gyro_noise(stated: Covariance | None, duration: float, rate: float) -> Covariance | None:
    """Return an odometry covariance with its heading variance replaced by the gyro's, or None if ``stated`` is None."""
    if stated is None:
        return None
    heading = (Motion.gyro_per_second**2 + Motion.gyro_per_radian**2 * abs(rate)) * duration
    return stated[0], stated[1], 0.0, stated[3], 0.0, max(heading, SMALLEST_SIGMA**2)


def _during_dropout(odometry: Movement, state: GyroState) -> Movement:
    """Return the odometry to use while the gyro has no samples.

    The wheels' turn is scaled to agree with the gyro so far, and gets the noise of uncalibrated wheels. If the robot
    has not turned enough to know that scale, the odometry is unchanged.
    """
    if min(state.measured, state.reported) < GYRO.least_turning**2:
        return odometry
    turn, duration = _turn(odometry) * state.measured / state.reported, odometry.end - odometry.start
    default, distance = Motion(), abs(_chord(odometry))
    position = default.position_per_second**2 * duration + default.forward_per_metre**2 * distance
    heading = default.heading_per_second**2 * duration + default.heading_per_metre**2 * distance
    heading += default.heading_per_radian**2 * abs(turn)
    position, heading = (max(variance, SMALLEST_SIGMA**2) for variance in (position, heading))
    return _turned(odometry, turn, (position, 0.0, 0.0, position, 0.0, heading))


def _turned(odometry: Movement, turn: float, covariance: Covariance | None) -> Displacement:
    """Return an odometry measurement with its heading change replaced by ``turn`` radians.

    The displacement keeps its length. As on a circular arc, its direction changes by half as much as the heading does.
    """
    chord = _chord(odometry) * cmath.exp(0.5j * turn)
    return Displacement(
        odometry.robot, odometry.start, odometry.end, chord.real, chord.imag, turn, covariance, odometry.epoch, True
    )


def _turn(odometry: Movement) -> float:
    if isinstance(odometry, Odometry):
        return odometry.omega * (odometry.end - odometry.start)
    return remainder(odometry.dtheta, tau)


def _chord(odometry: Movement) -> complex:
    """Return an odometry displacement in meters as x + iy, with x along the mean of the start and end headings."""
    if isinstance(odometry, Odometry):
        return complex(odometry.v * (odometry.end - odometry.start))
    return complex(odometry.dx, odometry.dy) * cmath.exp(-0.5j * _turn(odometry))


def _mean_rate(samples: list[tuple[float, float]], start: float, end: float) -> float | None:
    """Return the mean yaw rate over an interval, or None if the samples cover less than half of it."""
    first, last = max(bisect_right(samples, (start,)) - 1, 0), bisect_right(samples, (end,))
    angle = covered = 0.0
    for index in range(first, last):
        stamp, rate = samples[index]
        until = min(samples[index + 1][0] if index + 1 < last else end, stamp + GYRO.hold_s)
        held = max(until - max(stamp, start), 0.0)
        angle, covered = angle + rate * held, covered + held
    return angle / covered if covered >= (end - start) / 2 else None


def _reports_standstill(odometry: Movement) -> bool:
    motion = max(abs(_chord(odometry)), abs(_turn(odometry)))
    return motion < GYRO.stationary_speed * (odometry.end - odometry.start)

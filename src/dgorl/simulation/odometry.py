"""Simulates odometry, with the noise model of the DGORL paper or the errors of common odometry types."""

from collections.abc import Iterator, Mapping
from dataclasses import dataclass

import numpy as np

from dgorl import se2
from dgorl.configuration import MeasuredOdometry
from dgorl.measurements import Displacement, Movement, Odometry
from dgorl.se2 import Array
from dgorl.simulation.scenario import STATIONARY_SIGMA, Scenario


@dataclass(frozen=True)
class OdometryErrors:
    """The sizes of the simulated errors of one odometry type. All values except ``turn_ratio`` are standard deviations.

    The first four fields are drawn once per robot. The noise terms are drawn at every step.
    """

    speed_scale: float
    """Relative error of the reported speed."""
    turn_scale: float
    """Relative error of the reported turn."""
    veer: float
    """Heading error that is proportional to the distance, as from unequal wheels, in rad/m."""
    heading_drift: float
    """Heading error that is proportional to the time in motion, as from a residual gyro bias, in rad/s."""
    forward_noise: float
    """Forward noise, in m/√m."""
    lateral_noise: float
    """Lateral noise, in m/√m. If it is zero, the simulator reports speed and turn rate instead of displacements."""
    heading_noise: float
    """Heading noise from driving, in rad/√m."""
    turn_noise: float
    """Heading noise from turning, in rad/√rad."""
    turn_ratio: float = 1.0
    """Mean ratio of the reported turn to the true turn."""


ERRORS: Mapping[MeasuredOdometry, OdometryErrors] = {
    "differential": OdometryErrors(0.015, 0.03, 0.004, 0.0, 0.015, 0.0, 0.01, 0.025),
    "skid_steer": OdometryErrors(0.03, 0.10, 0.006, 0.0, 0.03, 0.0, 0.02, 0.07, turn_ratio=1.6),
    "omnidirectional": OdometryErrors(0.03, 0.04, 0.005, 0.0, 0.03, 0.035, 0.015, 0.03),
    "gyro_aided": OdometryErrors(0.015, 0.01, 0.0, 2e-4, 0.015, 0.0, 0.0005, 0.002),
    "visual_inertial": OdometryErrors(0.012, 0.003, 0.0, 1.5e-4, 0.01, 0.01, 0.002, 0.003),
    "ackermann": OdometryErrors(0.015, 0.06, 0.015, 0.0, 0.015, 0.0, 0.012, 0.025),
}
"""The errors of each odometry type. They are plausible for small robots, but were not fitted to recordings."""


def odometry(scenario: Scenario, name: str, twists: Array, stamps: Array) -> Iterator[Movement]:
    """Yield one odometry measurement per step for one robot.

    ``twists`` (steps, 3) are the forward speed, lateral speed and turn rate before errors are added. ``stamps``
    (steps + 1,) are the step boundaries in seconds.
    """
    if scenario.odometry_model is None:
        intervals = zip(stamps[:-1].tolist(), stamps[1:].tolist(), strict=True)
        # In the paper's model the noise is added to the true motion, and odometry reports the command.
        for (start, end), (dx, dy, dtheta) in zip(intervals, (twists * scenario.period).tolist(), strict=True):
            xx, yy, tt = (sigma * sigma for sigma in step_sigma(scenario, start))
            yield Displacement(name, start, end, dx, dy, dtheta, (xx, 0.0, 0.0, yy, 0.0, tt))
        return
    random = scenario.generator(f"odometry {name}")
    sensor = OdometrySensor(name, scenario.odometry_model, scenario.period, random, scenario.odometry_noise)
    yield from sensor.measure(twists, stamps)


def step_sigma(scenario: Scenario, start: float) -> tuple[float, float, float]:
    """Return the noise σ (m, m, rad) of the odometry step that begins at the time ``start``, in the paper's model.

    The noise is different while the robots are still parked.
    """
    return STATIONARY_SIGMA if start < scenario.parked else scenario.odometry_sigma


class OdometrySensor:
    """Simulates one robot's odometry, with steps of ``period`` seconds. ``noise`` is a factor on all its errors."""

    def __init__(
        self, name: str, odometry_type: MeasuredOdometry, period: float, random: np.random.Generator, noise: float = 1.0
    ) -> None:
        self._name, self._period, self._random, self._noise = name, period, random, noise
        self._errors = errors = ERRORS[odometry_type]
        constant = np.array([errors.speed_scale, errors.turn_scale, errors.veer, errors.heading_drift])
        self._constant_errors = noise * constant * random.normal(size=4)

    def measure(self, twists: Array, stamps: Array) -> Iterator[Movement]:
        """Yield the odometry measurements for true twists (steps, 3) between the times ``stamps`` (steps + 1,)."""
        intervals = zip(stamps[:-1].tolist(), stamps[1:].tolist(), strict=True)
        reported = self._add_errors(twists * self._period)
        if self._errors.lateral_noise:
            for (start, end), (dx, dy, dtheta) in zip(intervals, se2.exp(reported).tolist(), strict=True):
                yield Displacement(self._name, start, end, dx, dy, dtheta)
        else:
            for (start, end), (v, _, omega) in zip(intervals, (reported / self._period).tolist(), strict=True):
                yield Odometry(self._name, start, end, v, omega)

    def _add_errors(self, motion: Array) -> Array:
        """Add scale errors, drift and noise to the true motion (steps, 3), given as twist times step duration.

        A stationary robot still reports zero.
        """
        errors, (speed_scale, turn_scale, veer, drift) = self._errors, self._constant_errors
        distance, turn = np.hypot(motion[:, 0], motion[:, 1]), np.abs(motion[:, 2])
        is_moving = distance + turn > 0
        reported = motion * [1 + speed_scale, 1 + speed_scale, errors.turn_ratio * (1 + turn_scale)]
        reported[:, 2] += veer * motion[:, 0] + drift * self._period * is_moving
        variance = np.outer(distance, np.square([errors.forward_noise, errors.lateral_noise, errors.heading_noise]))
        variance[:, 2] += errors.turn_noise**2 * turn
        return np.asarray(reported + self._noise * np.sqrt(variance) * self._random.normal(size=motion.shape))

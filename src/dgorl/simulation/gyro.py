"""A MEMS gyro with bias, bias drift, scale error, white noise and dropouts."""

from collections.abc import Iterator
from math import ceil, sqrt

import numpy as np

from dgorl.measurements import YawRate
from dgorl.se2 import Array
from dgorl.simulation.bursts import burst_numbers
from dgorl.simulation.scenario import Scenario

DROPOUT_S = 2.0
"""Mean duration of a period in which the gyro delivers no samples, in seconds."""


class Gyro:
    """One robot's gyro. Each of its N samples measures the mean turn rate between two of its ``times`` (N + 1,)."""

    def __init__(self, scenario: Scenario, name: str) -> None:
        self._scenario = scenario
        self._name = name
        self._random = random = scenario.generator(f"gyro {name}")
        self._dropouts = scenario.generator(f"gyro dropouts {name}")
        self._scale = 1.0 + random.normal(0.0, scenario.gyro_scale_error)
        self._drawn = 0
        self._draw(random.normal(0.0, scenario.gyro_bias))

    def _draw(self, initial_bias: float) -> None:
        """Draw the errors of the samples for the next duration of the scenario."""
        scenario = self._scenario
        interval = 1.0 / scenario.gyro_rate
        count = ceil(scenario.duration * scenario.gyro_rate)
        self.times: Array = np.arange(self._drawn, self._drawn + count + 1) / scenario.gyro_rate
        self._drawn += count
        drift, noise = self._random.normal(size=(count, 2)).T
        self._bias = initial_bias + scenario.gyro_drift * sqrt(interval) * np.cumsum(drift)
        self._noise = scenario.gyro_noise / sqrt(interval) * noise
        self._is_delivered = burst_numbers(self._dropouts, count, scenario.gyro_dropouts, DROPOUT_S / interval) == 0
        self._taken = 0

    def measure(self, true_rates: Array) -> list[YawRate]:
        """Return the next samples, given the true turn rate during each of them in rad/s."""
        part = slice(self._taken, self._taken + len(true_rates))
        self._taken = part.stop
        measured = self._scale * true_rates + self._bias[part] + self._noise[part]
        is_delivered = self._is_delivered[part]
        samples = zip(self.times[part][is_delivered].tolist(), measured[is_delivered].tolist(), strict=True)
        return [YawRate(self._name, stamp, rate) for stamp, rate in samples]

    def measure_until(self, stamp: float, true_rate: float) -> list[YawRate]:
        """Return the next samples that begin before ``stamp`` seconds, at a constant turn rate in rad/s."""
        count = int(self.times[:-1].searchsorted(stamp)) - self._taken
        samples = self.measure(np.full(count, true_rate))
        if stamp > self.times[-1] + 1e-9:  # A closed loop may run for any time.
            self._draw(self._bias[-1])
            samples += self.measure_until(stamp, true_rate)
        return samples


def yaw_rates(scenario: Scenario, name: str, turns: Array, stamps: Array) -> Iterator[YawRate]:
    """Yield the gyro samples of one robot.

    ``turns`` (steps,) is the true heading change in each step, in radians. ``stamps`` (steps + 1,) are the step
    boundaries in seconds.
    """
    gyro = Gyro(scenario, name)
    headings = np.interp(gyro.times, stamps, np.concatenate([[0.0], np.cumsum(turns)]))
    yield from gyro.measure(np.diff(headings) / (1.0 / scenario.gyro_rate))

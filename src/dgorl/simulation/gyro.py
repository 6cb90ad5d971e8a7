"""A MEMS gyro with bias, bias drift, scale error, white noise and dropouts."""

from __future__ import annotations

from collections.abc import Iterator
from math import ceil, sqrt

import numpy as np

from dgorl.measurements import YawRate
from dgorl.se2 import Array
from dgorl.simulation.bursts import burst_numbers
from dgorl.simulation.scenario import Scenario

DROPOUT_S = 2.0
"""Mean duration of a period in which the gyro delivers no samples, in seconds."""


def yaw_rates(scenario: Scenario, name: str, turns: Array, stamps: Array) -> Iterator[YawRate]:
    """Yield the gyro samples of one robot. Each sample measures the mean turn rate until the next sample.

    ``turns`` (steps,) is the true heading change in each step, in radians. ``stamps`` (steps + 1,) are the step
    boundaries in seconds.
    """
    interval, count = 1.0 / scenario.gyro_rate, ceil(scenario.duration * scenario.gyro_rate)
    times = np.arange(count + 1) / scenario.gyro_rate
    true_rate = np.diff(np.interp(times, stamps, np.concatenate([[0.0], np.cumsum(turns)]))) / interval
    random = scenario.generator(f"gyro {name}")
    scale = 1.0 + random.normal(0.0, scenario.gyro_scale_error)
    initial_bias = random.normal(0.0, scenario.gyro_bias)
    drift, noise = random.normal(size=(count, 2)).T
    bias = initial_bias + scenario.gyro_drift * sqrt(interval) * np.cumsum(drift)
    measured = scale * true_rate + bias + scenario.gyro_noise / sqrt(interval) * noise
    dropouts = scenario.generator(f"gyro dropouts {name}")
    is_delivered = burst_numbers(dropouts, count, scenario.gyro_dropouts, DROPOUT_S / interval) == 0
    for stamp, rate in zip(times[:-1][is_delivered].tolist(), measured[is_delivered].tolist(), strict=True):
        yield YawRate(name, stamp, rate)

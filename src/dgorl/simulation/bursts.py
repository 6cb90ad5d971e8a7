"""Disturbances that come in bursts, such as NLOS links and gyro dropouts."""

from math import exp

import numpy as np
from numpy.typing import NDArray


def burst_numbers(random: np.random.Generator, count: int, fraction: float, mean_length: float) -> NDArray[np.int64]:
    """Return, for each of ``count`` samples, the number of its burst (1, 2, ...), or 0 outside of bursts.

    The samples come from a two-state Markov process that is in a burst for the given ``fraction`` of the time.
    ``mean_length`` is the mean duration of a burst, in sample periods.
    """
    memory = exp(-1.0 / max(mean_length * (1.0 - fraction), 1e-9))
    numbers = np.zeros(count, dtype=np.int64)
    total, is_active, probability = 0, False, fraction
    for index, draw in enumerate(random.uniform(size=count).tolist()):
        was_active, is_active = is_active, draw < probability
        total += is_active and not was_active
        numbers[index] = total if is_active else 0
        probability = fraction + memory * (is_active - fraction)
    return numbers

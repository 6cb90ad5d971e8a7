"""Measures the white noise of a robot's heights, which a barometer rarely states."""

import numpy as np

from dgorl.se2 import Array

_MEMORY_ROWS = 30
"""The variance is a running mean over about this many rows."""
_CLIPPED_SIGMAS = 3.0
"""A step or a sudden climb counts as only this many σ of the noise so far."""
_TOLERANCE = 1.3
"""A stated σ stays unless the measured one exceeds it by this factor, which chance hardly reaches."""


def measure_variances(rows: Array, known: Array) -> Array:
    """Return the measured variance (N,) in m² at each row (N, 3) of timestamp, height and σ, by that and earlier rows.

    A steady climb cancels in the second difference, which has six times the variance of the noise. ``known`` holds the
    answers for the first rows, which stay as they are.
    """
    variances = np.concatenate([known, rows[len(known) :, 2] ** 2])
    squares = np.diff(rows[:, 1], 2) ** 2 / 6
    for k in range(max(len(known), 2), len(rows)):
        before = variances[k - 1]
        square = min(squares[k - 2], _CLIPPED_SIGMAS**2 * max(before, rows[k, 2] ** 2))
        variances[k] = before + (square - before) / _MEMORY_ROWS
    return variances


def widen_sigmas(stated: Array, variances: Array) -> Array:
    """Return the σ (N,) to use, given the stated ones and the measured variances."""
    measured = np.sqrt(variances)
    return np.where(measured > _TOLERANCE * stated, measured, stated)

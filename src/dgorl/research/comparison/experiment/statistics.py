"""Bootstrap confidence intervals over trials.

Errors within a trial are correlated, so whole trials are resampled instead of single updates.
"""

from collections.abc import Callable

import numpy as np

from dgorl.se2 import Array

DRAWS = 2000

Statistic = Callable[[Array], Array]
"""A function that maps sums over trials (..., K) to a figure (...,)."""


def bootstrap(sums: Array, statistic: Statistic, draws: int = DRAWS, seed: int = 0) -> tuple[float, float]:
    """Return the 95 % interval of a statistic, given the sums (N, K) that each trial contributes.

    Resamples in which the statistic is undefined are ignored. The result is NaN if none remain.
    """
    drawn = np.random.default_rng(seed).integers(0, len(sums), (draws, len(sums)))
    with np.errstate(invalid="ignore", divide="ignore"):
        figures = statistic(sums[drawn].sum(axis=1))
    known = figures[np.isfinite(figures)]
    if not len(known):
        return float("nan"), float("nan")
    low, high = np.quantile(known, [0.025, 0.975])
    return float(low), float(high)


def root_ratio(sums: Array) -> Array:
    """Return √(first sum / second sum), such as an RMSE from the sum of squared errors and their count."""
    return np.asarray(np.sqrt(sums[..., 0] / sums[..., 1]))


def ratio(sums: Array) -> Array:
    """Return the first sum divided by the second, such as a mean from a total and a count."""
    return np.asarray(sums[..., 0] / sums[..., 1])

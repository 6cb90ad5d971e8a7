"""Finds the ranges that were measured without line of sight, from their errors against the ground truth.

Obstacles only lengthen ranges, and in a warehouse they block half of them, which is more than a robust fit tolerates.
The clear ranges of a link are the lowest cluster of its errors, and the lower half of that cluster shows their noise.
"""

import numpy as np
from numpy.lib.stride_tricks import sliding_window_view

from dgorl.se2 import Array
from dgorl.tools.calibration.comparison import Comparison
from dgorl.tools.calibration.statistics import Mask, robust, spread

INITIAL_QUANTILE = 0.15
"""The search starts at this quantile of a link's errors, so it needs line of sight for about twice that share."""
THRESHOLD_SIGMAS, NEIGHBORS = 3.0, 5
"""A range is too long if its error, or the median error of this many successive ranges, exceeds this many of its σ."""
MIN_ASYMMETRY, MIN_BLOCKED_SHARE = 3.0, 0.02
"""Links count as blocked only if this many times more ranges are too long than too short, and at least this share."""
MAX_ROUNDS = 30


def find_blocked(c: Comparison) -> Mask:
    """Return a mask (N,) of the NLOS ranges. It is all false if the errors are about symmetric, as noise is."""
    links = [np.flatnonzero(c.link == link) for link in np.unique(c.link)]
    excess, slope = c.measured - c.distance, 0.0
    is_long = is_short = np.zeros(len(excess), dtype=bool)
    for round_number in range(MAX_ROUNDS):
        error, centered = excess - slope * c.distance, c.distance.copy()
        for rows in links:
            clear = rows if is_long[rows].all() else rows[~is_long[rows]]
            error[rows] -= np.quantile(error[clear], 0.5 if round_number else INITIAL_QUANTILE)
            centered[rows] -= np.median(c.distance[clear])
        if not (is_low := error < 0).any():
            break
        at_zero, per_meter = spread(error[is_low], c.distance[is_low], grows=round_number > 0)
        score = error / (at_zero + per_meter * c.distance)
        before, (is_long, is_short) = is_long, _find_outliers(score, links)
        if round_number and (is_long == before).all():
            break
        # Only the variation within each link shows the scale, because every link has its own offset.
        slope += float(robust(np.column_stack([np.ones(len(error)), centered])[~is_long], error[~is_long])[1])
    is_one_sided = is_long.mean() > max(MIN_ASYMMETRY * is_short.mean(), MIN_BLOCKED_SHARE)
    return is_long if is_one_sided else np.zeros_like(is_long)


def _find_outliers(score: Array, links: list[np.typing.NDArray[np.intp]]) -> tuple[Mask, Mask]:
    """Return which errors (N,), in standard deviations, are too high and too low, alone or with their neighbors."""
    lasting = np.empty_like(score)
    for rows in links:
        lasting[rows] = np.median(
            sliding_window_view(np.pad(score[rows], NEIGHBORS // 2, "reflect"), NEIGHBORS), axis=1
        )
    # The median of correlated errors scatters more than that of independent ones, so its σ is measured too.
    low = lasting[lasting < 0]
    lasting /= spread(low, low, grows=False)[0] if len(low) else 1.0
    return np.maximum(score, lasting) > THRESHOLD_SIGMAS, np.minimum(score, lasting) < -THRESHOLD_SIGMAS

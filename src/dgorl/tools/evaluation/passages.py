"""Finds the passages in which the robots that drive through them have too small a margin."""

from dataclasses import dataclass
from math import floor

import numpy as np

from dgorl.geometry.ellipse import major_sigma
from dgorl.occupancy.clearance import Clearance
from dgorl.occupancy.margin import LEAST_MARGIN
from dgorl.se2 import Array

WIDEST_M = 4.0
"""Anything wider is a room."""
SCAN_STEP_M = 0.05
SEPARATION_M = 3.0
"""Of the narrow spots within this distance, only the worst is reported."""


@dataclass(frozen=True)
class Passage:
    """The middle of a passage in the world frame, and the gap on each side of a robot there.

    ``sigma_m`` is the largest σ toward its wall with which a robot has passed, and ``margin`` is the gap divided by it.
    ``error_m`` is the size of the robots' errors around it.
    """

    x: float
    y: float
    gap_m: float
    error_m: float
    sigma_m: float
    margin: float


def find_narrow_passages(
    clearance: Clearance, poses: Array, covariances: Array, errors: Array, radius: float
) -> list[Passage]:
    """Return the passages whose margin is too small even in their middle, the worst first.

    ``poses`` (N, 3) hold positions with the direction of travel. ``covariances`` (N, 2, 2) are those of the estimates
    there, and ``errors`` (N,) are in meters.
    """
    largest = major_sigma(covariances[:, 0, 0], covariances[:, 0, 1], covariances[:, 1, 1])
    near = np.flatnonzero(clearance.at(poses[:, :2]) - radius < LEAST_MARGIN * largest)  # No other pose can qualify.
    middles, half_widths = _measure_widths(clearance, poses[near])
    is_passage = np.isfinite(half_widths)
    near = near[is_passage]
    middles = middles[is_passage]
    gaps = np.maximum(half_widths[is_passage] - radius, 0.0)
    to_walls = clearance.find_nearest_obstacles(middles) - middles
    to_walls /= np.hypot(*to_walls.T)[:, None]
    sigmas = np.sqrt(np.einsum("ni,nij,nj->n", to_walls, covariances[near], to_walls))
    remaining = np.flatnonzero(gaps < LEAST_MARGIN * sigmas)
    remaining = remaining[np.argsort(gaps[remaining] / sigmas[remaining], kind="stable")]
    passages = []
    while len(remaining):
        worst = remaining[0]
        x, y, gap, error, sigma = np.round(
            [*middles[worst], gaps[worst], errors[near[worst]], sigmas[worst]], 2
        ).tolist()
        margin = floor(10 * gaps[worst] / sigmas[worst]) / 10  # Rounding up could reach the limit.
        passages.append(Passage(x, y, gap, error, sigma, margin))
        remaining = remaining[np.hypot(*(middles[remaining] - middles[worst]).T) > SEPARATION_M]
    return passages


def _measure_widths(clearance: Clearance, poses: Array) -> tuple[Array, Array]:
    """Return the middle (N, 2) and half the width (N,) of the passage at each pose. It is infinite without a passage.

    The middle is the nearest maximum of the clearance, across the direction of travel.
    """
    across = SCAN_STEP_M * np.column_stack([-np.sin(poses[:, 2]), np.cos(poses[:, 2])])
    middles = poses[:, :2].copy()
    best = clearance.at(middles)
    is_inside_wall = best == 0.0
    for step in (across, -across):
        climbing = np.flatnonzero(~is_inside_wall)
        while len(climbing):
            further = clearance.at(middles[climbing] + step[climbing])
            is_better = further > best[climbing]
            climbing = climbing[is_better]
            middles[climbing] += step[climbing]
            best[climbing] = further[is_better]
            climbing = climbing[best[climbing] <= WIDEST_M / 2]
    return middles, np.where(is_inside_wall | (best > WIDEST_M / 2), np.inf, best)

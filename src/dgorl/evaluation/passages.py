"""Finds the passages that are too narrow for the error of the robots that drive through them."""

from __future__ import annotations

from dataclasses import dataclass

import numpy as np

from dgorl.occupancy.clearance import Clearance
from dgorl.se2 import Array

WIDEST_M = 4.0
"""Anything wider is a room."""
SCAN_STEP_M = 0.05
SEPARATION_M = 3.0
"""Of the narrow spots within this distance, only the worst is reported."""


@dataclass(frozen=True)
class Passage:
    """The middle of a passage in the world frame, the gap on each side of a robot there, and the robots' error."""

    x: float
    y: float
    gap_m: float
    error_m: float


def find_narrow_passages(clearance: Clearance, poses: Array, errors: Array, radius: float) -> list[Passage]:
    """Return the passages whose gap is below the error, the worst first.

    ``poses`` (N, 3) hold positions with the direction of travel, and ``errors`` (N,) the error there in meters.
    """
    is_near = clearance.at(poses[:, :2]) - radius < errors  # No other pose can be in such a passage.
    middles, half_widths = _measure_widths(clearance, poses[is_near])
    gaps = np.maximum(half_widths - radius, 0.0)
    errors = errors[is_near]
    remaining = np.flatnonzero(errors > gaps)
    remaining = remaining[np.argsort((gaps - errors)[remaining], kind="stable")]
    passages = []
    while len(remaining):
        worst = remaining[0]
        passages.append(Passage(*np.round([*middles[worst], gaps[worst], errors[worst]], 2).tolist()))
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

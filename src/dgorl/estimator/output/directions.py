"""Describes which parts of a peer's pose are uncertain, for the field ``reason`` of its estimate."""

from math import atan2

import numpy as np
from numpy.typing import ArrayLike

from dgorl import se2

UNKNOWN_VARIANCE = 1e12
SIGNIFICANT_FRACTION = 0.45
"""Of distance, bearing and heading, a description names each that is at least this fraction of the largest."""


def weak_directions(
    ego: str, pose: ArrayLike, covariance: ArrayLike, position_limit: float, heading_limit: float
) -> tuple[str, ...]:
    """Describe the directions in which a peer's uncertainty exceeds the limits (meters, radians), worst first.

    ``pose`` (3,) and the ``covariance`` (3, 3) of (x, y, theta) are in the ego's frame. An infinite or NaN variance
    means that the coordinate is unknown. A description reads like "its heading" or "its bearing from r1 together
    with its heading". Each component is named only once.
    """
    x, y, _ = np.asarray(pose).tolist()
    is_known = np.isfinite(np.diagonal(covariance))
    to_polar = se2.adjoint(np.array([0.0, 0.0, -atan2(y, x)])) / [[position_limit], [position_limit], [heading_limit]]
    finite = np.where(np.outer(is_known, is_known), covariance, UNKNOWN_VARIANCE * np.eye(3))
    variances, axes = np.linalg.eigh(to_polar @ np.nan_to_num(finite) @ to_polar.T)
    words = dict(enumerate((f"its distance from {ego}", f"its bearing from {ego}", "its heading")))
    weak = np.abs(axes.T[variances > 1.0][::-1])
    named = ([words.pop(k) for k in list(words) if axis[k] >= SIGNIFICANT_FRACTION * axis.max()] for axis in weak)
    return tuple(" together with ".join(parts) for parts in named if parts)

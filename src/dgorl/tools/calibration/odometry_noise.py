"""Fits the noise rates of the odometry model to the errors of integrated odometry."""

from collections.abc import Mapping

import numpy as np

from dgorl import se2
from dgorl.estimator.times import KEYFRAMES_PER_SECOND
from dgorl.se2 import Array
from dgorl.tools.calibration.statistics import Mask, Value, jackknife, nonnegative

RATES = (
    "position_per_second",
    "forward_per_metre",
    "lateral_per_metre",
    "heading_per_second",
    "heading_per_radian",
    "heading_per_metre",
)
MIN_RATES: Mapping[str, float] = {"heading_per_second": 0.003, "position_per_second": 0.002, "lateral_per_metre": 0.01}
"""Lower limits on the fitted noise rates, because a single recording understates how much a robot can drift.

The lateral one is that of the best odometry type. A fit of zero would claim that the wheels can never slip sideways.
"""


def growth(steps: Array) -> Array:
    """Return how much each of the six odometry noise parameters adds to the variance of a dead-reckoned pose.

    ``steps`` (S, L, 3) are the L motions between keyframes in each of S time intervals. The result (S, 3, 6) is the
    variance of x, y and heading at the end of each interval, for each parameter in ``RATES`` set to one.
    """
    total = np.zeros((len(steps), 3, len(RATES)))
    # The remaining motion propagates the noise of a step to the final pose.
    rest = np.zeros((len(steps), 3))
    for k in reversed(range(steps.shape[1])):
        driven, turned = np.hypot(steps[:, k, 0], steps[:, k, 1]), np.abs(steps[:, k, 2])
        noise = np.zeros_like(total)
        noise[:, :2, 0] = noise[:, 2, 3] = 1.0 / KEYFRAMES_PER_SECOND
        noise[:, 0, 1] = noise[:, 1, 2] = noise[:, 2, 5] = driven
        noise[:, 2, 4] = turned
        total += se2.adjoint(se2.inverse(rest)) ** 2 @ noise
        rest = se2.compose(steps[:, k], rest)
    return total


def fit_noise(error: Array, steps: Array, stamps: Array) -> tuple[dict[str, Value], Array]:
    """Fit the odometry's noise parameters to its dead-reckoning errors (S, 3) over S time intervals.

    Returns the parameters by name, and the standard deviations (S, 3) that they predict for the errors. The squared
    errors are regressed on the squared parameters with iteratively reweighted nonnegative least squares. Errors above
    4σ are ignored.
    """
    design, square = growth(steps).reshape(-1, len(RATES)), (error**2).reshape(-1)
    least = np.tile(0.05 * np.median(error**2, axis=0) + 1e-12, len(error))
    expected = 44.0 * least
    for _ in range(10):
        is_inlier = square < 16.0 * expected
        weighted, target = design[is_inlier] / expected[is_inlier, None], square[is_inlier] / expected[is_inlier]
        variances = nonnegative(weighted, target)
        expected = np.maximum(design @ variances, least)

    # The unconstrained fit also gives an interval for a variance that is fitted as zero.
    def unconstrained(keep: Mask) -> Array:
        return np.asarray(np.linalg.lstsq(weighted[keep], target[keep], rcond=None)[0])

    _, half = jackknife(unconstrained, np.repeat(stamps, 3)[is_inlier])  # type: ignore[possibly-undefined]
    ends = np.sqrt([variances, np.maximum(variances - half, 0.0), variances + half]).T  # type: ignore[possibly-undefined]
    rates = {}
    for name, (value, low, high) in zip(RATES, ends.tolist(), strict=True):
        floor = MIN_RATES.get(name, 0.0)
        rates[name] = Value(max(value, floor), low, max(high, floor))
    return rates, np.sqrt(expected).reshape(-1, 3)

"""The covariance computed from the weights of a Cauchy kernel, compared with sampled errors."""

import numpy as np
import pytest

from dgorl import _core
from dgorl.se2 import Array

STEPS = 60
FAR = 1000.0
"""Distance from a fixed beacon to the robot's path in meters. It is large, so that ranges measure one coordinate."""
SIGMA, WIDTH = 0.1, 2.0
CHI2_95_1DOF = 3.841


def square_of_error(rng: np.random.Generator, walk: float, outliers: float) -> tuple[float, float]:
    """Return the squared error of the newest pose along the line, and its reported variance, for one random walk.

    ``walk`` is the variance of a step divided by that of a range. ``outliers`` is the fraction of ranges that are too
    long, by 5 m on average.
    """
    truth = FAR + np.cumsum(rng.normal(0.0, np.sqrt(walk) * SIGMA, STEPS))
    measured = truth + rng.normal(0.0, SIGMA, STEPS)
    measured += (rng.uniform(size=STEPS) < outliers) * rng.exponential(5.0, STEPS)
    beacon, moving = np.full(STEPS, STEPS), np.arange(STEPS)
    graph = _core.Graph([*range(STEPS), -1], [*[False] * STEPS, True])
    along = [1.0 / (walk * SIGMA**2), 1e8, 1e8]
    graph.add_odometry(moving[:-1], moving[1:], np.zeros((STEPS - 1, 3)), np.tile(np.diag(along), (STEPS - 1, 1, 1)))
    graph.add_odometry([STEPS], [0], [[FAR, 0.0, 0.0]], [np.diag([1e-9, 1e8, 1e8])])
    ends = (np.zeros((STEPS, 2)), np.zeros((STEPS, 2)), np.zeros(STEPS))
    graph.add_ranges(beacon, moving, *ends, measured, np.full(STEPS, SIGMA), _core.CAUCHY, WIDTH)
    start: Array = np.zeros((STEPS + 1, 3))
    start[:-1, 0] = truth
    found = graph.solve(start, [STEPS - 1])
    assert found.covariance is not None
    return float((found.poses[0, STEPS - 1, 0] - truth[-1]) ** 2), float(found.covariance[0, 0])


@pytest.mark.slow
@pytest.mark.parametrize("walk", [2.0, 0.2, 0.02])
def test_the_covariance_is_consistent_for_gaussian_ranges(walk: float) -> None:
    """The covariance from the robust weights is neither overconfident nor very conservative.

    The estimate balances ranges against odometry with the weight ψ′, so it cannot reach their full efficiency.
    """
    rng = np.random.default_rng(11)
    square = np.array([error / variance for error, variance in (square_of_error(rng, walk, 0.0) for _ in range(5000))])
    assert 0.91 < square.mean() < 1.03
    assert 0.945 < np.mean(square < CHI2_95_1DOF) < 0.96


@pytest.mark.long
def test_coverage_stays_above_91_percent_with_30_percent_outliers() -> None:
    rng = np.random.default_rng(12)
    square = np.array([error / variance for error, variance in (square_of_error(rng, 0.1, 0.3) for _ in range(2000))])
    assert 0.91 < np.mean(square < CHI2_95_1DOF) < 0.96

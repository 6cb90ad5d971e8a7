"""Robust fits and their confidence intervals, compared with SciPy and over many seeds."""

import numpy as np
import pytest
from scipy.optimize import nnls
from scipy.stats import t

from dgorl.tools.calibration.statistics import jackknife, nonnegative, observable_coefficients, robust, spread, student


@pytest.mark.parametrize("dof", [4, 8, 19, 1000])
def test_student_t_quantiles_match_scipy(dof):
    assert student(dof) == pytest.approx(t.ppf(0.975, dof), rel=1e-3)


def test_nonnegative_least_squares_matches_scipy():
    rng = np.random.default_rng(0)
    for _ in range(20):
        design, target = rng.normal(size=(30, 4)), rng.normal(size=30)
        np.testing.assert_allclose(nonnegative(design, target), nnls(design, target)[0], atol=1e-9)


def test_a_third_of_outliers_does_not_bias_the_regression():
    rng = np.random.default_rng(1)
    x = rng.uniform(1, 20, 2000)
    y = 0.3 + 1.02 * x + rng.normal(0, 0.1, 2000) + (rng.random(2000) < 0.33) * rng.exponential(5.0, 2000)
    design = np.column_stack([np.ones(2000), x])
    assert np.abs(design @ (robust(design, y) - (0.3, 1.02))).max() < 0.05
    assert np.abs(design @ (np.linalg.lstsq(design, y, rcond=None)[0] - (0.3, 1.02))).min() > 1.0


def test_sigma_grows_with_distance():
    rng = np.random.default_rng(2)
    distance = rng.uniform(0, 20, 5000)
    error = rng.normal(0, 0.1 + 0.02 * distance)
    error[::20] += 10.0
    # The outliers add 6 % to a robust estimate, and the sampling about 7 % to its value at zero.
    np.testing.assert_allclose(spread(error, distance, True), (0.1, 0.02), rtol=0.3)
    assert spread(error, distance, False)[1] == 0.0


@pytest.mark.long
def test_intervals_are_valid_for_correlated_errors():
    """With errors correlated over 20 samples, least-squares intervals would cover only a third."""
    covered = []
    for seed in range(100):
        rng = np.random.default_rng(seed)
        x, error = rng.uniform(0, 10, 2000), np.zeros(2000)
        noise = rng.normal(size=2000)
        for k in range(1, 2000):
            error[k] = 0.95 * error[k - 1] + noise[k]
        design = np.column_stack([np.ones(2000), x])
        y = design @ (1.0, 2.0) + error
        value, half = jackknife(
            lambda keep, a=design, b=y: np.linalg.lstsq(a[keep], b[keep], rcond=None)[0], np.arange(2000)
        )
        covered.append(np.abs(value - (1.0, 2.0)) <= half)
    assert (np.mean(covered, axis=0) >= 0.88).all()


def test_unobservable_coefficients_keep_their_defaults():
    rng = np.random.default_rng(3)
    distance = rng.uniform(5.0, 5.1, 500)
    design, stamps = np.column_stack([np.ones(500), distance]), np.arange(500)
    measured = 0.3 + distance + rng.normal(0, 0.1, 500)
    defaults, max_uncertainty = np.array([0.0, 1.0]), np.array([np.inf, 0.1])
    assert observable_coefficients(design, measured, stamps, defaults, max_uncertainty).tolist() == [True, False]
    design[:, 1] *= np.linspace(1, 3, 500)
    assert observable_coefficients(
        design, design.sum(axis=1) + rng.normal(0, 0.1, 500), stamps, defaults, max_uncertainty
    ).all()

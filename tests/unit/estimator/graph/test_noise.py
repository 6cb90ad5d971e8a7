"""The noise of ranges is estimated from residuals, and keeps its configured value unless this is clearly wrong."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

import numpy as np
import pytest

from dgorl import se2
from dgorl.configuration import Configuration, Kernel
from dgorl.estimator.calibration.noise import NoiseLevel, estimate_noise
from dgorl.estimator.graph.window import Window
from dgorl.estimator.optimization import native
from dgorl.estimator.optimization.problem import Loss, Problem, Scalars
from dgorl.estimator.store.segments import SegmentKey

STEPS = 60
STEP_SIGMA = np.array([0.05, 0.004, 0.05])


def anchored(rng: np.random.Generator, errors: np.ndarray, sigmas: np.ndarray, kernel: Kernel) -> Problem:
    """Return the problem of a moving robot that measures ranges with these errors to three anchors."""
    reported = np.column_stack([np.full(STEPS - 1, 0.4), np.zeros(STEPS - 1), rng.uniform(-0.5, 0.5, STEPS - 1)])
    true = [np.array([3.0, 2.0, rng.uniform(-3, 3)])]
    for step in reported:
        true.append(se2.compose(se2.compose(true[-1], se2.exp(step)), STEP_SIGMA * rng.normal(size=3)))
    poses = np.concatenate([[[0.0, 0, 0], [6, 1, 0], [2, 7, 0]], true])
    i, a, b = 3 + np.arange(STEPS - 1), np.repeat(np.arange(3), STEPS), np.tile(3 + np.arange(STEPS), 3)
    value, zeros = np.hypot(*(poses[a] - poses[b])[:, :2].T) + errors, np.zeros((len(a), 3))
    ranges = Scalars("range", a, b, zeros, zeros, np.zeros(len(a)), value, sigmas[a], Loss(kernel, 2.0))
    odometry = i, i + 1, se2.exp(reported), np.tile(np.diag(STEP_SIGMA**-2.0), (STEPS - 1, 1, 1))
    return Problem(np.array([0, 0, 0, *range(STEPS)]), np.arange(STEPS + 3) < 3, poses, odometry, (ranges,))


def estimated_variance(
    windows: int, seed: int, sigma: float = 0.1, shared_sigma: float = 0.0, kernel: Kernel = "none"
) -> float:
    """Return the estimated factor on a configured variance of (0.1 m)², after some windows of 30 s.

    ``shared_sigma`` is the σ, in meters, of an error that the ranges from one anchor share for 5 s.
    """
    levels: Mapping[tuple[str, ...], NoiseLevel] = {}
    rng = np.random.default_rng(seed)
    for k in range(windows):
        errors = sigma * rng.normal(size=3 * STEPS) + shared_sigma * rng.normal(size=3 * STEPS // 10).repeat(10)
        known = [levels.get(("range", f"a{n}", "r1"), NoiseLevel(0, 0, 0, 1.0)).variance for n in range(3)]
        problem, first = anchored(rng, errors, 0.1 * np.sqrt(known), kernel), STEPS * k
        poses = native.solve(problem, np.zeros(0, np.int64), 1e-9).poses
        layout = {SegmentKey(f"a{n}", 0, 0.0): (n, first, 1) for n in range(3)}
        layout[SegmentKey("r1", 0, 0.0)] = 3, first, STEPS
        window = Window(problem, layout, None, first, (np.tile((first + np.arange(STEPS)) / 2 + 0.1, 3),))
        levels = estimate_noise(Configuration(), window, poses, 30.0 * (k + 1), levels)
    return float(np.mean([level.variance for level in levels.values()]))


def over_seeds(windows: int, **options: Any) -> float:
    """Return the geometric mean of :func:`estimated_variance` over eight seeds."""
    return float(np.exp(np.mean([np.log(estimated_variance(windows, seed, **options)) for seed in range(8)])))


def test_correctly_configured_noise_is_kept() -> None:
    assert 0.7 < over_seeds(4) < 1.5


def test_a_robust_kernel_does_not_bias_the_noise_estimate() -> None:
    assert over_seeds(8, kernel="cauchy") == pytest.approx(over_seeds(8), rel=0.15)


def test_time_correlated_errors_increase_the_estimated_variance() -> None:
    """Ten ranges with a shared error as large as their σ are worth about two. The ideal variance factor is 11."""
    assert over_seeds(5, shared_sigma=0.1) > 4.0
    assert over_seeds(5, sigma=0.3) > 4.0


def test_a_window_leaves_the_noise_of_other_components_alone() -> None:
    rng = np.random.default_rng(0)
    problem = anchored(rng, 0.1 * rng.normal(size=3 * STEPS), np.full(3, 0.1), "none")
    layout = {SegmentKey(f"a{n}", 0, 0.0): (n, 0, 1) for n in range(3)} | {SegmentKey("r1", 0, 0.0): (3, 0, STEPS)}
    window = Window(problem, layout, None, 0, (np.tile(np.arange(STEPS) / 2 + 0.1, 3),))
    poses = native.solve(problem, np.zeros(0, np.int64), 1e-9).poses
    noisy = {("range", "x", "y"): NoiseLevel(900.0, 100.0, 0, 9.0, 8.0)}
    assert estimate_noise(Configuration(), window, poses, 30.0, noisy) == estimate_noise(
        Configuration(), window, poses, 30.0, {}
    )

"""Noise levels are estimated from residuals, and keep their configured values unless these are clearly wrong."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import replace
from typing import Any

import numpy as np
import pytest

from dgorl.configuration import Configuration, Kernel, Motion
from dgorl.estimator.calibration.noise import NoiseLevel, estimate_noise
from dgorl.estimator.graph.window import Window
from dgorl.estimator.optimization import native
from dgorl.estimator.optimization.problem import Loss
from dgorl.estimator.store.segments import SegmentKey
from tests.unit.estimator.health.test_odometry_steps import STEP_SIGMA, anchored

STEPS = 60
DEFAULT = Configuration()


def estimated_variances(
    windows: int,
    seed: int,
    odometry_ratio: float | np.ndarray = 1.0,
    range_ratio: float = 1.0,
    shared_sigma: float = 0.0,
    configuration: Configuration = DEFAULT,
    is_moving: bool = True,
    kernel: Kernel = "none",
) -> Mapping[str, float]:
    """Return the estimated variance factors by kind of source, after some windows of 30 s.

    ``odometry_ratio`` (optionally per axis) and ``range_ratio`` are the true σ divided by the configured σ.
    ``shared_sigma`` is the σ, in meters, of an error that the ranges from one anchor share for 5 s.
    """
    levels: Mapping[tuple[str, ...], NoiseLevel] = {}
    for k in range(windows):
        true = anchored(
            100 * seed + k, STEPS, sigma=0.1 * range_ratio, step_sigma=odometry_ratio * STEP_SIGMA, is_moving=is_moving
        )
        range_factors = true.scalars[0]
        rng, count = np.random.default_rng([seed, k]), len(range_factors.value)
        common = shared_sigma * np.repeat(rng.normal(size=count // 10), 10)
        variance = [
            levels.get((name, "r1"), NoiseLevel(0, 0, 0, 1.0)).variance for name in ("position", "position", "heading")
        ]
        sigma = [
            0.1 * np.sqrt(levels.get(("range", *sorted((f"a{i}", "r1"))), NoiseLevel(0, 0, 0, 1.0)).variance)
            for i in range_factors.i
        ]
        information = np.tile(np.diag(1 / (np.array(variance) * STEP_SIGMA**2)), (STEPS - 1, 1, 1))
        scalars = replace(
            range_factors, value=range_factors.value + common, sigma=np.array(sigma), loss=Loss(kernel, 2.0)
        )
        problem = replace(true, odometry=(*true.odometry[:3], information), scalars=(scalars,))
        poses = native.solve(problem, np.zeros(0, np.int64), 1e-9).poses
        first = STEPS * k
        layout = {SegmentKey(f"a{n}", 0, 0.0): (n, first, 1) for n in range(3)} | {
            SegmentKey("r1", 0, 0.0): (3, first, STEPS)
        }
        stamps = np.tile((first + np.arange(STEPS)) / 2 + 0.1, 3)
        window = Window(problem, layout, None, first, (stamps,))
        levels = estimate_noise(configuration, window, poses, 30.0 * (k + 1), levels)
    result = {kind: [level.variance for source, level in levels.items() if source[0] == kind] for kind in KINDS}
    return {kind: float(np.mean(values)) for kind, values in result.items() if values}


KINDS = ("position", "heading", "range")


def over_seeds(windows: int, **options: Any) -> Mapping[str, float]:
    """Return the geometric mean of :func:`estimated_variances` over eight seeds."""
    result = [estimated_variances(windows, seed, **options) for seed in range(8)]
    return {kind: float(np.exp(np.mean([np.log(each[kind]) for each in result]))) for kind in KINDS}


def test_correctly_configured_noise_is_kept() -> None:
    assert all(0.7 < variance < 1.5 for variance in over_seeds(4).values())


def test_a_robust_kernel_does_not_bias_the_noise_estimate() -> None:
    assert over_seeds(8, kernel="cauchy")["range"] == pytest.approx(over_seeds(8)["range"], rel=0.15)


@pytest.mark.parametrize("factor", [0.3, 3.0])
def test_misconfigured_odometry_noise_is_estimated(factor: float) -> None:
    """Ranges measure positions, so heading noise is observed only through its effect on them."""
    result = over_seeds(4, odometry_ratio=factor)
    assert 0.5 < np.sqrt(result["position"]) / factor < 2.0
    assert (result["heading"] > 1.3) == (factor > 1)


def test_much_lower_odometry_noise_is_estimated_quickly() -> None:
    """Encoders and gyros are often ten times better than those of a vacuum cleaner."""
    result = over_seeds(4, odometry_ratio=0.1)
    assert max(result["position"], result["heading"]) < 0.16


def test_heading_noise_and_position_noise_are_estimated_separately() -> None:
    turning = over_seeds(4, odometry_ratio=np.array([1.0, 1.0, 4.0]))
    slipping = over_seeds(4, odometry_ratio=np.array([4.0, 4.0, 1.0]))
    assert turning["heading"] > 3.0 > 1.5 > turning["position"]
    assert slipping["position"] > 3.0 > 1.5 > slipping["heading"]


def test_a_stationary_robot_does_not_change_its_odometry_noise() -> None:
    """Odometry has no error at standstill, which says nothing about its error while driving."""
    result = estimated_variances(4, 0, odometry_ratio=0.05, is_moving=False)
    assert result["position"] == result["heading"] == 1.0


def test_time_correlated_errors_increase_the_estimated_variance() -> None:
    """Ten ranges with a shared error as large as their σ are worth about two. The ideal variance factor is 11."""
    assert over_seeds(5, shared_sigma=0.1)["range"] > 4.0
    assert over_seeds(5, range_ratio=3.0)["range"] > 4.0


def test_explicitly_configured_noise_is_raised_but_never_lowered() -> None:
    configured = replace(DEFAULT, motion=Motion(heading_per_metre=0.05))
    assert estimated_variances(4, 0, odometry_ratio=0.3, configuration=configured)["position"] == 1.0
    assert estimated_variances(4, 0, odometry_ratio=3.0, configuration=configured)["position"] > 3.0
    assert not Motion().noise_is_set
    assert not Motion(linear_scale=0.9, maximum_speed=3.0).noise_is_set


def test_odometry_noise_estimation_can_be_turned_off() -> None:
    result = estimated_variances(
        2, 0, odometry_ratio=3.0, configuration=replace(DEFAULT, motion=Motion(learned_noise=False))
    )
    assert result.keys() == {"range"}

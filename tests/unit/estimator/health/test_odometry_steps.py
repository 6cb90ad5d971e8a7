"""Fault detection: counting suspicions over consecutive checkpoints, and the test statistic of odometry steps."""

from __future__ import annotations

from dataclasses import replace
from typing import get_args

import numpy as np
import pytest
from scipy.stats import chi2

from dgorl import se2
from dgorl.configuration import Kernel
from dgorl.estimator.health.detection import Suspect
from dgorl.estimator.health.odometry_steps import compute_step_statistics
from dgorl.estimator.health.residuals import chi2_limit
from dgorl.estimator.optimization import native
from dgorl.estimator.optimization.problem import Loss, Problem, Scalars
from dgorl.estimator.optimization.residuals import losses, residuals
from dgorl.estimator.store.segments import SegmentKey

R1 = SegmentKey("r1", 0, 0.0)


def jump_suspect(since: int, checkpoints: int = 1) -> Suspect:
    """Return r1 as suspected of a pose jump at the keyframe ``since``."""
    return Suspect(R1, since, 2.0, True, checkpoints)


def measurement_suspect(since: int, checkpoints: int = 1) -> Suspect:
    """Return r1 as suspected of faulty measurements from the keyframe ``since`` on."""
    return Suspect(R1, since, 2.0, False, checkpoints)


@pytest.mark.parametrize("tail", [1e-4, 1e-6])
@pytest.mark.parametrize("dof", [3, 10, 100])
def test_the_limit_is_the_chi_squared_quantile(dof: int, tail: float) -> None:
    assert chi2_limit(dof, tail) == pytest.approx(chi2.isf(tail, dof), rel=0.07)


def test_a_new_suspicion_counts_once() -> None:
    assert jump_suspect(99).after(None) == jump_suspect(99)


def test_a_suspected_jump_at_an_adjacent_keyframe_continues_the_count() -> None:
    assert jump_suspect(100).after(jump_suspect(99)) == jump_suspect(100, checkpoints=2)


def test_a_suspected_jump_at_a_distant_keyframe_restarts_the_count() -> None:
    assert jump_suspect(109).after(jump_suspect(99)) == jump_suspect(109)


def test_a_measurement_fault_keeps_its_first_detection_time() -> None:
    assert measurement_suspect(110).after(measurement_suspect(100)) == measurement_suspect(100, checkpoints=2)
    assert measurement_suspect(120).after(measurement_suspect(100, checkpoints=2)) == measurement_suspect(
        100, checkpoints=3
    )


def test_a_jump_and_a_measurement_fault_count_as_one_fault() -> None:
    assert measurement_suspect(110).after(jump_suspect(99)) == measurement_suspect(99, checkpoints=2)
    assert jump_suspect(101).after(measurement_suspect(100)) == jump_suspect(101, checkpoints=2)


# ---- cost reduction from removing an odometry step ----

STEP_SIGMA = np.array([0.05, 0.004, 0.05])
"""Forward, lateral and heading σ of a step [m, m, rad]. Wheels slip forward much more than sideways."""


def anchored(
    seed: int, count: int = 12, sigma: float = 0.1, step_sigma: np.ndarray = STEP_SIGMA, is_moving: bool = True
) -> Problem:
    """Return the optimized problem of a moving or stationary robot that measures ranges to three anchors."""
    rng = np.random.default_rng(seed)
    anchors = np.array([[0.0, 0, 0], [6, 1, 0], [2, 7, 0]])
    reported = np.column_stack([np.full(count - 1, 0.4), np.zeros(count - 1), rng.uniform(-0.5, 0.5, count - 1)])
    reported *= is_moving
    true = [np.array([3.0, 2.0, rng.uniform(-3, 3)])]
    for step in reported:
        true.append(se2.compose(se2.compose(true[-1], se2.exp(step)), step_sigma * rng.normal(size=3)))
    poses = np.concatenate([anchors, true])
    i = 3 + np.arange(count - 1)
    a, b = np.repeat(np.arange(3), count), np.tile(3 + np.arange(count), 3)
    distances = np.hypot(*(poses[a] - poses[b])[:, :2].T)
    zero_offsets = np.zeros((len(a), 3))
    value, sigmas = distances + sigma * rng.normal(size=len(a)), np.full(len(a), sigma)
    ranges = Scalars("range", a, b, zero_offsets, zero_offsets, np.zeros(len(a)), value, sigmas, Loss("none", 2.0))
    information = np.tile(np.diag(step_sigma**-2.0), (count - 1, 1, 1))
    slots = np.array([0, 0, 0, *range(count)])
    fixed = np.arange(count + 3) < 3
    problem = Problem(slots, fixed, poses, (i, i + 1, se2.exp(reported), information), (ranges,))
    return replace(problem, initial=native.solve(problem, np.zeros(0, np.int64), 1e-9).poses)


def step_statistic(problem: Problem, k: int) -> tuple[float, int]:
    """Return the statistic T of step k and its degrees of freedom, computed from covariances."""
    t, dof, _ = compute_step_statistics(problem, problem.initial, np.array([k]))
    return float(t[0]), int(dof[0])


def cost_reduction(problem: Problem, k: int) -> float:
    """Return twice the cost reduction from removing step k."""
    i, j, delta, information = problem.odometry
    weak = information.copy()
    weak[k] *= 1e-9
    result = [
        native.solve(replace(problem, odometry=(i, j, delta, w)), np.zeros(0, np.int64), 1e-10).cost
        for w in (information, weak)
    ]
    return 2 * (result[0] - result[1])


@pytest.mark.parametrize("seed", range(8))
def test_the_step_statistic_is_twice_the_cost_reduction(seed: int) -> None:
    """This includes barely observable steps, where a 1 % error in the frame rotation would dominate T."""
    problem = anchored(seed)
    for k in range(3, 9):
        t, dof = step_statistic(problem, k)
        assert dof == 3
        assert t == pytest.approx(cost_reduction(problem, k), rel=0.25, abs=0.6)


def test_the_step_statistic_is_chi_squared() -> None:
    result = np.array([step_statistic(anchored(seed), 6)[0] for seed in range(300)])
    assert np.mean(result) == pytest.approx(3.0, rel=0.2)
    assert np.mean(result > chi2.isf(0.1, 3)) == pytest.approx(0.1, abs=0.05)
    assert np.mean(result > chi2.isf(0.01, 3)) < 0.03


def test_directions_at_rounding_level_add_no_degrees_of_freedom() -> None:
    """The last heading is not measured. Ranges also cannot check odometry that is precise to a micrometer."""
    t, dof = step_statistic(anchored(1), 10)
    assert dof == 2
    assert t < chi2.isf(1e-6, 2)
    for seed in range(5):
        t, dof = step_statistic(anchored(seed, step_sigma=np.full(3, 2e-6)), 6)
        assert dof < 3
        assert t < chi2.isf(1e-6, 3)


def test_a_rejected_newton_step_does_not_damp_later_steps() -> None:
    """The exact Hessian is often indefinite at a distorted initial guess. The damping must not keep growing."""
    solutions = []
    for seed in range(60):
        problem = anchored(seed, 30)
        start = problem.initial.copy()
        distortion = np.random.default_rng(seed).normal(size=(30, 3)) * (0.3, 0.3, 0.15)
        start[3:] += np.cumsum(distortion, axis=0)
        solutions.append(native.solve(replace(problem, initial=start), np.zeros(0, np.int64), 1e-9))
    assert {result.reason for result in solutions} == {"converged"}
    assert max(result.iterations for result in solutions) < 40


@pytest.mark.parametrize("kernel", get_args(Kernel))
@pytest.mark.parametrize("residual", [-7.0, -0.2, 0.1, 5.0])
def test_losses_match_the_cost_of_the_core(kernel: Kernel, residual: float) -> None:
    zero_offsets = np.zeros((1, 3))
    ranges = Scalars(
        "range",
        np.array([0]),
        np.array([1]),
        zero_offsets,
        zero_offsets,
        np.zeros(1),
        np.array([10.0 - residual]),
        np.ones(1),
        Loss(kernel, 1.7),
    )
    none = (np.zeros(0, np.int64), np.zeros(0, np.int64), np.zeros((0, 3)), np.zeros((0, 3, 3)))
    poses = np.array([[0.0, 0, 0], [10, 0, 0]])
    problem = Problem(np.array([0, 0]), np.array([True, True]), poses, none, (ranges,))
    cost = native.graph(problem).cost(poses)
    assert losses(residuals(problem, ranges, poses), ranges.loss)[0] == pytest.approx(2 * cost)

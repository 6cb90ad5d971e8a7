"""Covariance intersection is never overconfident, and it matches its closed forms."""

import numpy as np
import pytest

from dgorl.research.comparison.baselines.fusion import Objective, bound, fuse, optimal_weights
from dgorl.research.comparison.baselines.views import tightest
from dgorl.se2 import Array

JOINTS = 2000
TOLERANCE = 1e-9
"""Relative tolerance for negative eigenvalues of the claimed minus the true covariance."""

ZERO = np.zeros((3, 3))


def random_covariance(rng: np.random.Generator, size: int = 3) -> Array:
    """Return a random covariance whose eigenvalues span several orders of magnitude."""
    a = rng.normal(size=(size, size)) * np.exp(rng.normal(0.0, 1.5, size))
    return a @ a.T + 1e-6 * np.eye(size)


def random_joint(rng: np.random.Generator, blocks: list[Array]) -> Array:
    """Return a random, often singular joint covariance with the given diagonal blocks."""
    size = 3 * len(blocks)
    factor = rng.normal(size=(size, rng.integers(1, size + 1)))
    any_joint = factor @ factor.T + 1e-9 * np.eye(size)
    joint_covariance = np.zeros((size, size))
    scale = []
    for k, diagonal_block in enumerate(blocks):
        block = any_joint[3 * k : 3 * k + 3, 3 * k : 3 * k + 3]
        scale.append(np.linalg.cholesky(diagonal_block) @ np.linalg.inv(np.linalg.cholesky(block)))
    for i, left in enumerate(scale):
        for j, right in enumerate(scale):
            block = any_joint[3 * i : 3 * i + 3, 3 * j : 3 * j + 3]
            joint_covariance[3 * i : 3 * i + 3, 3 * j : 3 * j + 3] = left @ block @ right.T
    return joint_covariance


def random_ranges(rng: np.random.Generator, n: int) -> tuple[Array, Array]:
    """Return the Jacobian and noise of one or two ranges from robot 0 to each peer."""
    rows, noise = [], []
    for peer in range(1, n):
        for _ in range(rng.integers(1, 3)):
            row = np.zeros((n, 3))
            angle, lever = rng.uniform(-np.pi, np.pi), rng.choice([0.0, 0.3])
            row[0, :2] = np.cos(angle), np.sin(angle)
            row[0, 2] = lever * rng.normal()
            row[peer, :2] = -row[0, :2]
            rows.append(row)
            noise.append(np.exp(rng.normal(0.0, 2.0)))
    return np.array(rows), np.array(noise)


def smallest_margin(claimed: Array, true: Array) -> float:
    """Return the smallest relative eigenvalue of claimed minus true covariance. Negative means overconfident."""
    return float(np.linalg.eigvalsh(claimed - true)[0] / np.linalg.eigvalsh(claimed)[-1])


@pytest.mark.slow
@pytest.mark.parametrize("objective", ["det", "trace"])
@pytest.mark.parametrize("split", [False, True])
def test_fusion_is_consistent_for_any_correlation(split: bool, objective: Objective) -> None:
    """The fused covariance bounds the true one for 2000 random joint covariances."""
    rng = np.random.default_rng([1, split])
    worst = np.inf
    for _ in range(JOINTS // 4):
        n = int(rng.integers(2, 5))
        dependent = np.array([random_covariance(rng) for _ in range(n)])
        independent = np.array([random_covariance(rng) if split else ZERO for _ in range(n)])
        true = random_joint(rng, list(dependent))
        for k in range(n):
            true[3 * k : 3 * k + 3, 3 * k : 3 * k + 3] += independent[k]
        jacobian, noise = random_ranges(rng, n)
        omega = optimal_weights(dependent, independent, jacobian, noise, 0, objective)
        joint = bound(dependent, independent, omega)
        size = 3 * n
        assert omega.sum() == pytest.approx(1.0, abs=1e-12)
        assert smallest_margin(joint.reshape(size, size), true) > -TOLERANCE

        # Recover the gain from the corrections for unit residuals, and apply it to the true errors.
        gain = np.column_stack([fuse(joint, jacobian, noise, e, 0)[0][0] for e in np.eye(len(noise))])
        left = -gain @ jacobian.reshape(-1, size)
        left[:, :3] += np.eye(3)
        error = left @ true @ left.T + (gain * noise) @ gain.T
        claimed = fuse(joint, jacobian, noise, np.zeros(len(noise)), 0)[1]
        worst = min(worst, smallest_margin(claimed, error))
    assert worst > -TOLERANCE


def test_naive_fusion_is_overconfident() -> None:
    """With every ω = 1, the bound fails for most joint covariances."""
    rng = np.random.default_rng(2)
    failed = 0
    for _ in range(200):
        dependent = np.array([random_covariance(rng) for _ in range(2)])
        true = random_joint(rng, list(dependent))
        jacobian, noise = random_ranges(rng, 2)
        joint = bound(dependent, np.zeros((2, 3, 3)), np.ones(2))
        gain = np.column_stack([fuse(joint, jacobian, noise, e, 0)[0][0] for e in np.eye(len(noise))])
        left = -gain @ jacobian.reshape(-1, 6)
        left[:, :3] += np.eye(3)
        error = left @ true @ left.T + (gain * noise) @ gain.T
        failed += smallest_margin(fuse(joint, jacobian, noise, np.zeros(len(noise)), 0)[1], error) < -TOLERANCE
    assert failed > 50


def test_one_range_matches_the_closed_form() -> None:
    """A = D_i/ω + I_i, B = D_j/(1 − ω) + I_j, S = uᵀAu + uᵀBu + σ², K = Au/S, P⁺ = A − KSKᵀ, ω = argmin det P⁺."""
    rng = np.random.default_rng(3)
    for _ in range(20):
        dependent = np.array([random_covariance(rng), random_covariance(rng)])
        independent = np.array([random_covariance(rng), random_covariance(rng)])
        angle, sigma = rng.uniform(-np.pi, np.pi), np.exp(rng.normal())
        u = np.array([np.cos(angle), np.sin(angle), 0.0])
        jacobian = np.stack([-u, u])[None]

        def closed_form(
            omega: float, d: Array = dependent, i: Array = independent, u: Array = u, sigma: float = float(sigma)
        ) -> tuple[Array, Array]:
            a, b = d[0] / omega + i[0], d[1] / (1 - omega) + i[1]
            s = u @ a @ u + u @ b @ u + sigma**2
            k = a @ u / s
            return a - s * np.outer(k, k), k

        grid = np.linspace(1e-3, 1 - 1e-3, 500)
        best = min(np.linalg.det(closed_form(omega)[0]) for omega in grid)
        omega = optimal_weights(dependent, independent, jacobian, np.array([sigma**2]), 0)
        correction, covariance = fuse(
            bound(dependent, independent, omega), jacobian, np.array([sigma**2]), np.array([2.0]), 0
        )
        expected, gain = closed_form(float(omega[0]))
        np.testing.assert_allclose(covariance, expected, rtol=1e-9, atol=1e-9 * np.trace(expected))
        np.testing.assert_allclose(correction[0], -2.0 * gain, rtol=1e-9, atol=1e-12)
        assert np.linalg.det(covariance) <= 1.02 * best


def test_independent_robots_are_fused_as_a_kalman_filter_does() -> None:
    rng = np.random.default_rng(4)
    independent = np.array([random_covariance(rng) for _ in range(3)])
    jacobian, noise = random_ranges(rng, 3)
    none = np.zeros((3, 3, 3))
    omega = optimal_weights(none, independent, jacobian, noise, 0)
    _, covariance = fuse(bound(none, independent, omega), jacobian, noise, np.zeros(len(noise)), 0)
    information = np.zeros((9, 9))
    for k in range(3):
        information[3 * k : 3 * k + 3, 3 * k : 3 * k + 3] = np.linalg.inv(independent[k])
    h = jacobian.reshape(-1, 9)
    joint_covariance = np.linalg.inv(information + h.T @ np.diag(1 / noise) @ h)
    np.testing.assert_allclose(covariance, joint_covariance[:3, :3], rtol=1e-6, atol=1e-9)


def test_relative_covariance_bounds_any_correlation() -> None:
    rng = np.random.default_rng(5)
    difference = np.hstack([-np.eye(3), np.eye(3)])
    for _ in range(500):
        blocks = [random_covariance(rng), random_covariance(rng)]
        error = difference @ random_joint(rng, blocks) @ difference.T
        assert smallest_margin(tightest(*blocks), error) > -TOLERANCE

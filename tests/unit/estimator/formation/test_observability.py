"""Tests the paper's spectral observability test (Algorithm 2), which assumes measured relative positions."""

import numpy as np
import pytest

from dgorl import se2
from tests.support.spectral import spectral_matrix, spectrally_observable
from tests.unit.theory.test_geometry import Array, Rng


def windowed_rank(edges: Array, positions: Array, velocities: Array, yaw_rates: Array) -> int:
    """Return the rank of body-frame relative positions over a window with known odometry, by finite differences."""
    n, p = positions.shape
    i, j = edges.T

    def rotated(yaw: Array, vectors: Array) -> Array:
        flat = np.einsum("kij,kj->ki", se2.rotation(yaw), vectors[:, :2])
        return np.hstack([flat, vectors[:, 2:]])

    def measure(state: Array) -> Array:
        x, yaw = state[: n * p].reshape(n, p), state[n * p :]
        rows = []
        for t in (0.0, 0.4, 1.1):
            chord = t * velocities  # Under a constant twist, the chord points along half of the turn angle.
            chord[:, :2] *= np.sinc(yaw_rates * t / 2 / np.pi)[:, None]
            at = x + rotated(yaw + yaw_rates * t / 2, chord)
            rows.append(rotated(-(yaw + yaw_rates * t)[i], at[j] - at[i]))
        return np.concatenate(rows).ravel()

    state = np.concatenate([positions.ravel(), np.zeros(n)])
    step = 1e-5
    jacobian = [(measure(state + step * e) - measure(state - step * e)) / (2 * step) for e in np.eye(len(state))]
    return int(np.linalg.matrix_rank(np.transpose(jacobian), tol=1e-6))


def connected(n: int, rng: Rng) -> Array:
    """A random directed spanning tree with a few more edges."""
    tree = [(int(rng.integers(k)), k) for k in range(1, n)]
    more = [tuple(map(int, rng.choice(n, 2, replace=False))) for _ in range(rng.integers(3))]
    return np.array([edge if rng.uniform() < 0.5 else edge[::-1] for edge in [*tree, *more]])


@pytest.mark.parametrize("p", [2, 3])
def test_spectral_rank_matches_a_window_of_relative_positions(p: int) -> None:
    """The rank is d (n − 1), with d = 3 in 2D and d = 4 in 3D with yaw.

    It is lower if observed robots are stationary.
    """
    verdicts = []
    for seed in range(40):
        rng = np.random.default_rng(seed)
        n = int(rng.integers(2, 5))
        edges, positions, velocities = connected(n, rng), rng.normal(size=(n, p)) * 5, rng.normal(size=(n, p))
        velocities[rng.uniform(size=n) < 0.3, :2] = 0.0  # Vertical motion gives no information.
        result = spectrally_observable(edges, positions, velocities)
        rank = windowed_rank(edges, positions, velocities, rng.normal(size=n))
        assert np.linalg.matrix_rank(spectral_matrix(edges, positions, velocities), tol=1e-8) == rank
        assert result == (rank == (p + 1) * (n - 1))
        if np.hypot(*velocities[edges[:, 1], :2].T).all():
            assert result  # It is sufficient that every edge passes the motion constraint.
        verdicts.append(result)
    assert 5 < sum(verdicts) < 35


@pytest.mark.parametrize("p", [2, 3])
def test_the_null_space_of_the_spectral_matrix_is_the_gauge(p: int) -> None:
    """The gauge consists of p translations and a common rotation about the origin: δp = Jp, δθ = 1."""
    rng = np.random.default_rng(0)
    n = 4
    edges, positions, velocities = connected(n, rng), rng.normal(size=(n, p)), rng.normal(size=(n, p))
    matrix = spectral_matrix(edges, positions, velocities)
    rotated = np.zeros((n, p))
    rotated[:, 0], rotated[:, 1] = -positions[:, 1], positions[:, 0]
    np.testing.assert_allclose(matrix @ [*rotated.ravel(), *np.ones(n)], 0.0, atol=1e-12)
    for axis in np.eye(p):
        np.testing.assert_allclose(matrix @ [*np.tile(axis, n), *np.zeros(n)], 0.0, atol=1e-12)
    assert np.linalg.matrix_rank(matrix) == n * (p + 1) - (p + 1)


def test_moving_edges_are_sufficient_component_by_component() -> None:
    edges = np.array([[0, 1], [2, 3]])
    rng = np.random.default_rng(0)
    positions, velocities = rng.normal(size=(4, 2)), rng.normal(size=(4, 2))
    assert spectrally_observable(edges, positions, velocities, components=2)
    assert not spectrally_observable(edges, positions, velocities, components=1)


def test_the_motion_constraint_is_not_necessary() -> None:
    positions, rest = np.array([[0.0, 0.0], [3.0, 1.0]]), np.zeros((2, 2))
    assert not spectrally_observable(np.array([[0, 1]]), positions, rest)
    assert spectrally_observable(np.array([[0, 1], [1, 0]]), positions, rest)

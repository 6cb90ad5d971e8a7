"""Covariance intersection of one robot's belief with those of several peers at once.

The dependent covariances D may be correlated in any way, and the independent covariances I are uncorrelated. For
weights ω that sum to one, the blocks D_k/ω_k + I_k bound the joint covariance, and a Kalman update is applied to that
bound. This is split covariance intersection. With I = 0 it is plain covariance intersection, and with every ω = 1 it is
naive fusion. Fusing peers one at a time would inflate the measurement noise as well.
"""

from typing import Literal

import numpy as np

from dgorl.se2 import Array

Objective = Literal["det", "trace"]

ROUNDS = 30
"""The largest number of iterations in the search for the covariance intersection weights."""

TOLERANCE = 1e-3
"""The search for the covariance intersection weights stops when no weight changes by more than this."""

MIN_WEIGHT = 1e-6
"""The smallest allowed covariance intersection weight, which keeps the inflated covariances finite."""


def bound(dependent: Array, independent: Array, omega: Array) -> Array:
    """Return the split covariance intersection bound (n, 3, n, 3) on the joint covariance of n robots.

    It is block-diagonal, and the block of robot k is ``dependent[k] / omega[k] + independent[k]``.
    """
    n = len(omega)
    joint = np.zeros((n, 3, n, 3))
    k = np.arange(n)
    joint[k, :, k] = dependent / omega[:, None, None] + independent
    return joint


def optimal_weights(
    dependent: Array, independent: Array, jacobian: Array, noise: Array, own: int, objective: Objective = "det"
) -> Array:
    """Return the weights ω (n,) that minimize the determinant, or the position trace, of the fused covariance P.

    For a gain K, P = Σ_k L_k (D_k/ω_k + I_k) L_kᵀ + KRKᵀ, where L holds the robot's own rows of 1 - KH. The weights
    that minimize tr(WP) are proportional to √tr(W L_k D_k L_kᵀ). The search alternates between these weights and the
    Kalman gain, with W = P⁻¹. The objective never increases, because log det is concave.
    """
    n = len(dependent)
    omega = np.full(n, 1.0 / n)
    weight = np.diag([1.0, 1.0, 0.0])
    for _ in range(ROUNDS):
        joint = bound(dependent, independent, omega)
        gain, covariance = _gain(joint, jacobian, noise, own)
        left = -np.tensordot(jacobian, gain, (0, 1)).transpose(0, 2, 1)
        left[own] += np.eye(3)
        if objective == "det":
            weight = np.linalg.inv(covariance)
        part = np.sum((left @ dependent @ left.transpose(0, 2, 1)) * weight, axis=(1, 2))
        updated = np.sqrt(np.maximum(part, 0.0))
        updated = np.maximum(updated / max(updated.sum(), MIN_WEIGHT), MIN_WEIGHT)
        updated /= updated.sum()
        done = np.abs(updated - omega).max() < TOLERANCE
        omega = updated
        if done:
            break
    return omega


def fuse(joint: Array, jacobian: Array, noise: Array, residual: Array, own: int) -> tuple[Array, Array]:
    """Return the Kalman corrections (n, 3) of all poses, and the updated covariance (3, 3) of robot ``own``.

    ``joint`` is (n, 3, n, 3) and ``jacobian`` is (M, n, 3). ``noise`` (M,) holds variances.
    """
    hp, s = _innovation(joint, jacobian, noise)
    _, covariance = _gain(joint, jacobian, noise, own)
    correction: Array = hp.T @ np.linalg.solve(s, residual)
    return correction.reshape(-1, 3), covariance


def _gain(joint: Array, jacobian: Array, noise: Array, own: int) -> tuple[Array, Array]:
    """Return the rows (3, M) of the Kalman gain for robot ``own``, and its updated covariance (3, 3)."""
    hp, s = _innovation(joint, jacobian, noise)
    own_columns = hp[:, 3 * own : 3 * own + 3]
    gain = np.linalg.solve(s, own_columns).T
    covariance = joint[own, :, own] - gain @ own_columns
    return np.asarray(gain), np.asarray((covariance + covariance.T) / 2)


def _innovation(joint: Array, jacobian: Array, noise: Array) -> tuple[Array, Array]:
    """Return the Jacobian times the joint covariance, HP (M, 3n), and the innovation covariance HPHᵀ + R (M, M)."""
    size = 3 * len(joint)
    h = jacobian.reshape(-1, size)
    hp = h @ joint.reshape(size, size)
    return hp, hp @ h.T + np.diag(noise)

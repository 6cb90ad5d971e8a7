"""Scores how well the candidate poses a and b of two bodies fit together.

The score is θ(a, b) = log N(e; 0, s²I + J_a P_a J_aᵀ + J_b P_b J_bᵀ). Here e holds the residuals of the measurements
between them, s is their σ, J their Jacobians and P the candidates' covariances. All P pairs of bodies are scored
together, as arrays (P, k, k, M) over their k candidates and M measurements.
"""

from collections.abc import Sequence
from itertools import combinations

import numpy as np
from numpy.typing import NDArray

from dgorl import se2
from dgorl.estimator.expansion.candidates.bodies import BinnedMeasurements, binned
from dgorl.estimator.expansion.candidates.candidates import Candidates
from dgorl.estimator.expansion.tuning import SEARCH
from dgorl.estimator.optimization.problem import Indices
from dgorl.estimator.optimization.residuals import PathLoss, errors, gradients, measures_distance
from dgorl.se2 import Array
from dgorl.sensing.radio import MINIMUM_DISTANCE


def score_pairs(
    found: Sequence[BinnedMeasurements], bodies: Sequence[int], candidates: Sequence[Candidates], radio: PathLoss
) -> dict[tuple[int, int], Array]:
    """Return θ (k_x, k_y) for each pair of indices x < y into ``bodies``, each of which has some ``candidates``.

    It is 0 for two bodies without measurements.
    """
    count = len(bodies)
    if count < 2:
        return {}
    widest = np.arange(max(map(len, candidates)))
    poses = np.array([each.poses[widest % len(each)] for each in candidates])
    covariances = np.array([each.covariance[widest % len(each)] for each in candidates])
    theta = np.zeros((count, count, len(widest), len(widest)))
    for s in found:
        place = np.full(np.concatenate([bodies, s.i, s.j]).max() + 1, -1)
        place[list(bodies)] = np.arange(count)
        first = np.minimum(place[s.i], place[s.j])
        second = np.maximum(place[s.i], place[s.j])
        if len(among := np.flatnonzero(first >= 0)):
            chosen, is_used = _choose_rows(first[among] * count + second[among])
            rows = among[chosen]
            x = first[rows[:, 0]]
            y = second[rows[:, 0]]
            e, jac_x, jac_y = _linearize(s, rows, place[s.i[rows]] != x[:, None], poses[x], poses[y], radio)
            weights = (is_used / s.sigma[rows])[:, None, None]
            spread = _whiten(jac_x, weights, covariances[x][:, :, None])
            spread += _whiten(jac_y, weights, covariances[y][:, None])
            log_sigmas = (is_used * np.log(s.sigma[rows])).sum(axis=1)
            theta[x, y] += _log_density(e * weights, spread) - log_sigmas[:, None, None]
    return {(x, y): theta[x, y, : len(candidates[x]), : len(candidates[y])] for x, y in combinations(range(count), 2)}


def _choose_rows(pairs: Indices) -> tuple[Indices, NDArray[np.bool_]]:
    """Return a few evenly spaced measurements (P, M) of each of the P distinct ``pairs``, and which are no filler."""
    bins = binned(pairs)
    counts = np.minimum(bins.count, SEARCH.max_compared_measurements)[:, None]
    steps = np.arange(counts.max())
    offsets = np.minimum(steps, counts - 1) * (bins.count[:, None] - 1) // np.maximum(counts - 1, 1)
    return bins.order[bins.starts[:, None] + offsets], steps < counts


def _linearize(
    s: BinnedMeasurements, rows: Indices, is_swapped: NDArray[np.bool_], T_x: Array, T_y: Array, radio: PathLoss
) -> tuple[Array, Array, Array]:
    """Return the residuals (P, k, k, M), and their Jacobians (..., 3) by right perturbations of each pose (P, k, 3).

    A measurement ``is_swapped`` if it starts at the second body.
    """
    on_x = np.where(is_swapped[..., None], s.point_j[rows], s.point_i[rows])[:, None, None]
    on_y = np.where(is_swapped[..., None], s.point_i[rows], s.point_j[rows])[:, None, None]
    T_x = T_x[:, :, None, None]
    T_y = T_y[:, None, :, None]
    p_x = se2.compose(T_x, on_x)
    p_y = se2.compose(T_y, on_y)
    height = s.height[rows][:, None, None]
    # The residuals are in the unit of the measurement, and their gradients refer to the difference of the end points.
    slope = gradients(s.kind, p_x[..., :2] - p_y[..., :2], height, radio, MINIMUM_DISTANCE)
    jac_x = _slope_by_pose(slope, T_x, on_x)
    jac_y = _slope_by_pose(-slope, T_y, on_y)
    ends = p_x, p_y
    if not measures_distance(s.kind):  # A bearing turns with its observer.
        turned = is_swapped[:, None, None]
        jac_x[..., 2] -= ~turned
        jac_y[..., 2] -= turned
        ends = np.where(turned[..., None], p_y, p_x), np.where(turned[..., None], p_x, p_y)
    return errors(s.kind, s.value[rows][:, None, None], ends, height, radio, MINIMUM_DISTANCE), jac_x, jac_y


def _slope_by_pose(slope: Array, T: Array, on: Array) -> Array:
    """Convert gradients (..., 2) by the points ``on`` (..., 3) of a body into those by its pose T (..., 3)."""
    local = (slope[..., 0] + 1j * slope[..., 1]) * np.exp(-1j * T[..., 2])
    return np.stack([local.real, local.imag, local.imag * on[..., 0] - local.real * on[..., 1]], axis=-1)


def _whiten(jacobian: Array, weights: Array, covariance: Array) -> Array:
    """Return the covariance (..., M, M) that a pose's own (..., 3, 3) gives the weighted residuals."""
    weighted = jacobian * weights[..., None]
    return np.asarray(weighted @ covariance @ weighted.mT)


def _log_density(white: Array, spread: Array) -> Array:
    """Return log N(white; 0, I + spread) without its constant."""
    size = white.shape[-1]
    # The last row of the bordered matrix's Cholesky factor solves for the residuals, which saves a second call.
    bordered = np.zeros((*white.shape[:-1], size + 1, size + 1))
    bordered[..., :size, :size] = spread + np.eye(size)
    bordered[..., size, :size] = white
    bordered[..., size, size] = np.finfo(float).max
    root = np.linalg.cholesky(bordered)
    logdet = np.log(np.diagonal(root, axis1=-2, axis2=-1)[..., :size]).sum(axis=-1)
    return np.asarray(-np.sum(root[..., size, :size] ** 2, axis=-1) / 2 - logdet)

"""Candidate poses of one body relative to another, found by particles and local optimization.

Particles are drawn in the region where the measured ranges intersect. This module also scores how well the candidates a
and b of two bodies fit together: θ(a, b) = log N(e; 0, s²I + J_a P_a J_aᵀ + J_b P_b J_bᵀ). Here e holds the residuals
of the measurements between them, s is their σ, J their Jacobians and P the candidates' covariances.
"""

from dataclasses import dataclass
from math import sqrt
from random import Random

import numpy as np
from numpy.typing import NDArray

from dgorl import _core, se2
from dgorl.estimator.expansion.candidates.bodies import BinnedMeasurements, body_graph
from dgorl.estimator.expansion.tuning import SEARCH
from dgorl.estimator.optimization.problem import Indices
from dgorl.estimator.optimization.residuals import errors, gradients, measures_distance
from dgorl.se2 import Array
from dgorl.sensing.radio import MINIMUM_DISTANCE


@dataclass(frozen=True)
class Candidates:
    """The k distinct candidate poses T_a_b (k, 3) of one rigid trajectory relative to another, best first.

    Each has an unnormalized log probability ``mass`` (k,) and the ``covariance`` (k, 3, 3) of its right perturbation.
    """

    poses: Array
    mass: Array
    covariance: Array

    def __len__(self) -> int:
        return len(self.poses)


def candidates(
    found: list[BinnedMeasurements], radio: tuple[float, float], pi: Array, k: int, rng: Random, warm: Array
) -> Candidates:
    """Return at most k poses T_a_b of the rigid trajectory b relative to a that fit the measurements ``found``.

    In these measurements, a has the index 0 and b the index 1. ``radio`` holds the RSSI at 1 m in dBm and the path-loss
    exponent. ``pi`` (3,) is the information of the weak prior on the pose. ``warm`` (W, 3) holds previously known
    poses, which are optimized along with the sampled ones.
    """
    anchors = _anchors(found, rng)
    graph = body_graph(found, 2, radio)
    spread = body_graph(found, 2, radio, _inflation(found, anchors[-1])) if len(anchors) else graph
    return Candidates(*_core.find_candidates(graph, spread, anchors, _annuli(found), warm, pi, k))


def _ends(s: BinnedMeasurements, m: Indices) -> tuple[Array, Array]:
    """Return the end points (M, 2) of the measurements with the indices ``m``, on trajectory 0 and on trajectory 1."""
    forward = (s.i[m] == 0)[:, None]
    a, b = s.point_i[m, :2], s.point_j[m, :2]
    return np.where(forward, a, b), np.where(forward, b, a)


def _anchors(found: list[BinnedMeasurements], rng: Random) -> Array:
    """Choose up to two distance measurements, the middle and the newest in time, for sampling candidate poses.

    Each row (8,) of the result holds both sensor positions, the radius and relative σ of the measured circle, and two
    random offsets of the sampling grid.
    """
    ranged = [s for s in found if measures_distance(s.kind)]
    rows = [(s, m) for s in ranged for m in range(len(s.value))]
    chosen = [rows[len(rows) // 2], rows[-1]] if len(rows) > 3 else rows[-1:]
    anchors = np.zeros((len(chosen), 8))
    for row, (s, m) in zip(anchors, chosen, strict=True):
        (row[0:2],), (row[2:4],) = _ends(s, np.array([m]))
        row[4:6] = _ring(
            max(float(s.distance[m]), SEARCH.min_measured_distance_m),
            float(s.sigma[m] / s.slope[m]),
            float(s.height[m]),
        )
        row[6:] = rng.random(), rng.random()
    return anchors


def _ring(distance: float, sigma: float, height: float) -> tuple[float, float]:
    """Return the radius in meters of the circle in the plane that a slant distance implies, and σ / radius.

    If the other robot may be directly overhead, the circle becomes a disc, with a σ as large as its radius.
    """
    if height == 0.0:
        return distance, min(sigma / distance, 1.0)
    square = max(distance**2 - height**2, distance * sigma, SEARCH.min_measured_distance_m**2)
    return sqrt(square), min(distance * sigma / square, 1.0)


def _annuli(found: list[BinnedMeasurements]) -> Array:
    """Return the rings (R, 7) in which a few ranges, spread over time and robots, place a candidate pose.

    Each row holds both end points, their height difference, and the inner and outer radius, all in meters.
    """
    ranged = [s for s in found if measures_distance(s.kind)]
    step = max(sum(len(s.value) for s in ranged) // SEARCH.annulus_count, 1)
    rings = [np.zeros((0, 7))]
    for s in ranged:
        m = np.arange(step // 2, len(s.value), step)
        distance = np.maximum(s.distance[m], SEARCH.min_measured_distance_m)
        width = np.exp(
            np.minimum(
                SEARCH.annulus_sigmas * (s.sigma[m] / (s.slope[m] * distance) + SEARCH.grid_relative_width),
                SEARCH.max_log_radius_ratio,
            )
        )
        rings.append(np.column_stack([*_ends(s, m), s.height[m], distance / width, distance * width]))
    return np.concatenate(rings)


def _inflation(found: list[BinnedMeasurements], anchor: Array) -> Array:
    """Return the variance (M,) in m² to add to each range, because a sampled pose may be half a grid cell off."""
    parts = []
    for s in found:
        _, on_b = _ends(s, np.arange(len(s.value)))
        lever = np.sum((on_b - anchor[2:4]) ** 2, axis=1)
        parts.append((0.06 * anchor[4]) ** 2 + 0.08**2 * lever)
    return np.concatenate(parts)


def compatibility(
    found: list[BinnedMeasurements], bodies: tuple[int, int], a: Candidates, b: Candidates, radio: tuple[float, float]
) -> Array:
    """Return the log likelihood (k_a, k_b) of the measurements between two trajectories, for all their candidate poses.

    ``bodies`` holds the indices of the two trajectories. The result is 0 if they have no measurements.
    """
    theta = np.zeros((len(a), len(b)))
    for s in found:
        forward = (s.i == bodies[0]) & (s.j == bodies[1])
        rows = np.flatnonzero(forward | ((s.i == bodies[1]) & (s.j == bodies[0])))
        if not len(rows):
            continue
        rows = rows[np.linspace(0, len(rows) - 1, min(SEARCH.max_compared_measurements, len(rows))).astype(np.int64)]
        swap = ~forward[rows]
        on_a = np.where(swap[:, None], s.point_j[rows], s.point_i[rows])
        on_b = np.where(swap[:, None], s.point_i[rows], s.point_j[rows])
        e, jac_a, jac_b = _residual(s, rows, swap, a.poses[:, None], b.poses[None], on_a, on_b, radio)
        spread = jac_a @ a.covariance[:, None] @ jac_a.swapaxes(-1, -2)
        spread += jac_b @ b.covariance[None] @ jac_b.swapaxes(-1, -2)
        spread[..., np.arange(len(rows)), np.arange(len(rows))] += s.sigma[rows] ** 2
        root = np.linalg.cholesky(spread)
        white = np.linalg.solve(root, e[..., None])[..., 0]
        theta -= np.sum(white**2, axis=-1) / 2 + np.log(np.diagonal(root, axis1=-2, axis2=-1)).sum(axis=-1)
    return theta


def _residual(
    s: BinnedMeasurements,
    rows: Indices,
    swap: NDArray[np.bool_],
    T_a: Array,
    T_b: Array,
    on_a: Array,
    on_b: Array,
    radio: tuple[float, float],
) -> tuple[Array, Array, Array]:
    """Return measurement residuals (k_a, k_b, M) and Jacobians (..., M, 3) for all candidate poses of two robots.

    The Jacobians refer to right perturbations of ``T_a`` (k_a, 1, 3) and ``T_b`` (1, k_b, 3).
    """
    p_a, p_b = se2.compose(T_a[..., None, :], on_a), se2.compose(T_b[..., None, :], on_b)
    turned, height = swap[:, None], s.height[rows]
    ends = np.where(turned, p_b, p_a), np.where(turned, p_a, p_b)
    # The residuals are in the unit of the measurement, and their gradients refer to the difference of the end points.
    e = errors(s.kind, s.value[rows], ends, height, radio, MINIMUM_DISTANCE)
    slope = gradients(s.kind, p_a[..., :2] - p_b[..., :2], height, radio, MINIMUM_DISTANCE)
    # Apply the chain rule from the end points to the poses of their bodies.
    jac_a, jac_b = _slope_by_pose(slope, T_a, on_a), -_slope_by_pose(slope, T_b, on_b)
    if not measures_distance(s.kind):
        jac_a[..., ~swap, 2] -= 1.0
        jac_b[..., swap, 2] -= 1.0
    return e, jac_a, jac_b


def _slope_by_pose(slope: Array, T: Array, on: Array) -> Array:
    """Convert gradients (..., M, 2) with respect to body points into gradients with respect to the pose T (..., 3)."""
    rotation = se2.rotation(T[..., 2])
    arm = on[:, :2] @ rotation.swapaxes(-1, -2)
    turn = slope[..., 1] * arm[..., 0] - slope[..., 0] * arm[..., 1]
    return np.concatenate([slope @ rotation, turn[..., None]], axis=-1)

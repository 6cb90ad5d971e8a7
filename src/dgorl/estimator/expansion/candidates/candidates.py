"""Candidate poses of one body relative to another, found by particles and local optimization.

Particles are drawn in the region where the measured ranges intersect.
"""

from dataclasses import dataclass
from math import sqrt
from random import Random

import numpy as np

from dgorl import _core
from dgorl.estimator.expansion.candidates.bodies import BinnedMeasurements, body_graph
from dgorl.estimator.expansion.tuning import SEARCH
from dgorl.estimator.optimization.residuals import measures_distance
from dgorl.se2 import Array

_Ranged = list[tuple[BinnedMeasurements, Array]]
"""The measurements of each kind that gives a distance, with their end points (M, 4)."""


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
    ends = [_find_ends(s) for s in found]
    ranged = [each for each in zip(found, ends, strict=True) if measures_distance(each[0].kind)]
    anchors = _anchors(ranged, rng)
    graph = body_graph(found, 2, radio)
    spread = body_graph(found, 2, radio, _inflation(ends, anchors[-1])) if len(anchors) else graph
    return Candidates(*_core.find_candidates(graph, spread, anchors, _annuli(ranged), warm, pi, k))


def _find_ends(s: BinnedMeasurements) -> Array:
    """Return the end points (M, 4) of some measurements, on trajectory 0 and then on trajectory 1."""
    ends = np.concatenate([s.point_i[:, :2], s.point_j[:, :2]], axis=1)
    return np.where((s.i == 0)[:, None], ends, ends[:, [2, 3, 0, 1]])


def _anchors(ranged: _Ranged, rng: Random) -> Array:
    """Choose up to two distance measurements, the middle and the newest in time, for sampling candidate poses.

    Each row (8,) of the result holds both sensor positions, the radius and relative σ of the measured circle, and two
    random offsets of the sampling grid.
    """
    rows = [(s, ends, m) for s, ends in ranged for m in range(len(ends))]
    anchors = []
    for s, ends, m in [rows[len(rows) // 2], rows[-1]] if len(rows) > 3 else rows[-1:]:
        distance = max(s.distance.item(m), SEARCH.min_measured_distance_m)
        ring = _ring(distance, s.sigma.item(m) / s.slope.item(m), s.height.item(m))
        anchors.append([*ends[m].tolist(), *ring, rng.random(), rng.random()])
    return np.array(anchors).reshape(-1, 8)


def _ring(distance: float, sigma: float, height: float) -> tuple[float, float]:
    """Return the radius in meters of the circle in the plane that a slant distance implies, and σ / radius.

    If the other robot may be directly overhead, the circle becomes a disc, with a σ as large as its radius.
    """
    if height == 0.0:
        return distance, min(sigma / distance, 1.0)
    square = max(distance**2 - height**2, distance * sigma, SEARCH.min_measured_distance_m**2)
    return sqrt(square), min(distance * sigma / square, 1.0)


def _annuli(ranged: _Ranged) -> Array:
    """Return the rings (R, 7) in which a few ranges, spread over time and robots, place a candidate pose.

    Each row holds both end points, their height difference, and the inner and outer radius, all in meters.
    """
    step = max(sum(len(ends) for _, ends in ranged) // SEARCH.annulus_count, 1)
    rings = [np.zeros((0, 7))]
    for s, ends in ranged:
        m = slice(step // 2, None, step)
        distance = np.maximum(s.distance[m], SEARCH.min_measured_distance_m)
        width = np.exp(
            np.minimum(
                SEARCH.annulus_sigmas * (s.sigma[m] / (s.slope[m] * distance) + SEARCH.grid_relative_width),
                SEARCH.max_log_radius_ratio,
            )
        )
        rings.append(np.column_stack([ends[m], s.height[m], distance / width, distance * width]))
    return np.concatenate(rings)


def _inflation(ends: list[Array], anchor: Array) -> Array:
    """Return the variance (M,) in m² to add to each range, because a sampled pose may be half a grid cell off."""
    lever = np.sum((np.concatenate(ends)[:, 2:] - anchor[2:4]) ** 2, axis=1)
    return np.asarray((0.06 * anchor[4]) ** 2 + 0.08**2 * lever)

"""A linear test of whether the side on which two robots passed each other is certain.

The distances measured between the two robots fit both sides equally well, and they are what creates a second optimum.
All other information can tell the sides apart: the prior, the odometry, bearings, and ranges to other robots. The test
therefore leaves the pair's own distances out, and predicts the pair's offset along its line of sight from the rest.

If the current offset is d, the other side is at −d. For a prediction m with the variance s², the log odds of the
current side are ((m + d)² − (m − d)²) / 2s² = 2md / s². This costs a fraction of optimizing the flipped solution.
"""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace

import numpy as np

from dgorl import se2
from dgorl.estimator.expansion.guesses.reflections import ClosePass
from dgorl.estimator.graph.window import Window
from dgorl.estimator.optimization import native
from dgorl.estimator.optimization.problem import Problem
from dgorl.estimator.optimization.residuals import measures_distance
from dgorl.se2 import Array

IGNORED_SIGMA_FACTOR = 1e6
"""Measurements are left out by multiplying their σ by this factor, which keeps the graph's structure."""


def side_log_odds(window: Window, poses: Array, close_passes: Sequence[ClosePass]) -> Array:
    """Return for each of K close passes the log odds (K,) that the robots passed on the side that ``poses`` shows.

    ``poses`` (N, 3) must be near an optimum of the window. The distances of all K pairs are left out together, because
    several of them may be flipped. Raises Undetermined if the other factors leave a pose undetermined.
    """
    if not close_passes:
        return np.zeros(0)
    # Column k is the Jacobian of the squared distance d²/2 of pass k, with respect to the poses' right perturbations.
    jacobian = np.zeros((len(poses), 3, len(close_passes)))
    for k, close_pass in enumerate(close_passes):
        for key, sign in zip(close_pass.pair, (-1.0, 1.0), strict=True):
            pose = window.index(key, close_pass.keyframe)
            jacobian[pose, :2, k] = sign * close_pass.apart @ se2.rotation(poses[pose, 2])
    graph = native.build(_without_own_distances(window, close_passes))
    square = np.array([close_pass.distance**2 for close_pass in close_passes])
    predicted = square + graph.gauss_newton_step(poses).ravel() @ jacobian.reshape(-1, len(square))  # m d
    variance = graph.response(poses, jacobian, np.zeros(0, np.int64))[0].diagonal()  # s² d²
    return np.asarray(2 * predicted * square / np.maximum(variance, np.finfo(float).tiny))


def _without_own_distances(window: Window, close_passes: Sequence[ClosePass]) -> Problem:
    """Return the window's problem without the ranges and RSSI between the two robots of each close pass."""
    keys = list(window.layout)
    factor = np.ones((len(keys), len(keys)))
    for close_pass in close_passes:
        a, b = map(keys.index, close_pass.pair)
        factor[a, b] = factor[b, a] = IGNORED_SIGMA_FACTOR
    scalars = (
        replace(s, sigma=s.sigma * factor[window.owner[s.i], window.owner[s.j]]) if measures_distance(s.kind) else s
        for s in window.problem.scalars
    )
    return replace(window.problem, scalars=tuple(scalars))

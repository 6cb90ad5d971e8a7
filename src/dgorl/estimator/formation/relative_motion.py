"""Which robots move relative to one another: the motion constraint of Algorithm 1, applied to pairs of robots.

Two robots with the same velocity keep their distance whatever the bearing between them is, so their ranges do not
observe that bearing.
"""

from typing import NamedTuple

import numpy as np
from numpy.typing import NDArray

from dgorl import _core
from dgorl.estimator.formation.connectivity import component_labels
from dgorl.estimator.formation.tuning import OBSERVABILITY
from dgorl.estimator.optimization.graph.window import Window
from dgorl.estimator.optimization.problem import Indices
from dgorl.estimator.optimization.residuals import measures_distance
from dgorl.estimator.store.standstill import MOTION, motion_threshold
from dgorl.estimator.times import CHECKPOINT_INTERVAL, KEYFRAMES_PER_SECOND
from dgorl.se2 import Array

BLOCK = int(CHECKPOINT_INTERVAL * KEYFRAMES_PER_SECOND)
"""Relative motion is tested over blocks of this many keyframes."""


class Connectivity(NamedTuple):
    """Two labelings (n,) of a window's trajectory segments, in which connected segments share a label.

    In ``connected``, any measurement connects two segments, directly or through other segments. ``observed`` ignores
    the distances between robots that drive roughly in formation, because these hardly observe the bearing.
    """

    observed: Indices
    connected: Indices


def find_connectivity(window: Window, poses: Array) -> Connectivity:
    """Return which robots of a sliding window are connected by measurements, evaluated at the poses (N, 3)."""
    problem, owner, n = window.problem, window.owner, len(window.layout)
    age = problem.slots.max() - problem.slots[: len(owner)]
    recent = np.flatnonzero(age < OBSERVABILITY.examined_keyframes)
    paths = np.full((n, OBSERVABILITY.examined_keyframes), np.nan, complex)
    paths[owner[recent], -1 - age[recent]] = poses[recent, 0] + 1j * poses[recent, 1]
    distances, directions = np.zeros((2, n, n), bool)
    for s in problem.scalars:
        rows = age[s.i] < OBSERVABILITY.examined_keyframes
        links = distances if measures_distance(s.kind) and s.antennas is None else directions
        links[owner[s.i[rows]], owner[s.j[rows]]] = True
    if (seen := problem.relative_poses) is not None:
        rows = np.maximum(seen.i, seen.j) < len(owner)  # Poses relative to the world do not link robots.
        directions[owner[seen.i[rows]], owner[seen.j[rows]]] = True
    pairs = np.argwhere(distances)
    a, b = paths[pairs.T]
    extent = np.minimum(_scatter(a), _scatter(b))
    in_formation = (
        (extent > MOTION.negligible_motion_m)
        & (_scatter(a - b) < OBSERVABILITY.max_offset_ratio * extent)
        & (_scatter(np.abs(a - b)) < OBSERVABILITY.max_distance_ratio * extent)
    )
    seen_directions = np.argwhere(directions).tolist()
    kept = pairs[~in_formation], pairs
    return Connectivity(*(component_labels(n, [*each.tolist(), *seen_directions]) for each in kept))


def compare_motion(window: Window, poses: Array) -> tuple[Indices, NDArray[np.bool_]]:
    """Compare the displacements of a window's n robots at the poses (N, 3), in each of its B blocks.

    Returns the block of each odometry step, and whether two robots (B, n, n) both move, and alike within the noise of
    their odometry, as a rigid formation does.
    """
    slots, owner, count = window.problem.slots, window.owner, len(window.layout)
    i, j, delta, information = window.problem.robot_odometry
    block, step = np.divmod(slots[i] + window.base % BLOCK, BLOCK)
    block = np.unique(block, return_inverse=True)[1]  # A window may span a long pause.
    moves = np.zeros((block.max(initial=0) + 1, count, BLOCK), complex)
    moves[block, owner[i], step] = (poses[j, :2] - poses[i, :2]) @ np.array([1.0, 1.0j])
    noise, variance = _core.invert_3x3(information), np.zeros(moves.shape[:2])
    lever = np.hypot(delta[:, 0], delta[:, 1]) * (BLOCK - step)  # A heading error displaces the rest of the block.
    np.add.at(variance, (block, owner[i]), (noise[:, 0, 0] + noise[:, 1, 1] + noise[:, 2, 2] * lever**2) / 2)
    paths = moves.cumsum(axis=2)
    extent = np.abs(paths).max(axis=2)
    is_moving = extent > motion_threshold(variance)
    apart = np.abs(paths[:, :, None] - paths[:, None]).max(axis=3)
    is_alike = apart <= motion_threshold(variance[:, :, None] + variance[:, None])
    # Slow robots hardly move apart in one block even if they drive in different directions.
    is_rigid = is_alike & (apart < OBSERVABILITY.max_offset_ratio * np.minimum(extent[:, :, None], extent[:, None]))
    return block, is_rigid & is_moving[:, :, None] & is_moving[:, None]


def _scatter(values: NDArray[np.inexact]) -> Array:
    """Return the standard deviation (M,) of each row of an array (M, K), ignoring NaNs."""
    known = ~np.isnan(values)
    count = np.maximum(known.sum(axis=1, keepdims=True), 1)
    off = np.abs(values - np.where(known, values, 0.0).sum(axis=1, keepdims=True) / count)
    return np.asarray(np.sqrt(np.where(known, off**2 / count, 0.0).sum(axis=1)))

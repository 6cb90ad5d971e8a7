"""Fills in the ground truth between published laser poses, without the odometry."""

import numpy as np
from scipy.spatial import KDTree

from benchmarks.data.tracks import poses_at
from dgorl import se2
from dgorl.se2 import Array

BEAM_SPACING_RAD = np.radians(0.5)
MAXIMUM_RANGE_M = 30.0
NEIGHBORS = 3
"""A scan is matched to this many published scans before it, and to as many after it."""
KERNEL_WIDTHS_M = np.geomspace(0.3, 0.03, 10)
"""The width of the robust kernel in each iteration."""


def locate_scans(t: Array, scans: Array, published: Array) -> Array:
    """Return the laser's trajectory at each scan, given its ``published`` trajectory at some of them.

    ``scans`` has the shape (T, beams), in meters. The first beam points to the right.
    """
    poses = poses_at(published, t)
    keys = np.rint(np.interp(published[:, 0], t, np.arange(len(t)))).astype(int)
    clouds = [se2.transform(poses[key], _points(scans[key])) for key in keys]
    normals = [se2.quarter_turn(np.roll(cloud, 2, axis=0) - np.roll(cloud, -2, axis=0)) for cloud in clouds]
    for k in np.flatnonzero(np.diff(keys) > 1) + 1:
        near = slice(max(k - NEIGHBORS, 0), k + NEIGHBORS)
        tree, directions = KDTree(np.vstack(clouds[near])), np.vstack(normals[near])
        directions /= np.linalg.norm(directions, axis=1, keepdims=True)
        for row in range(keys[k - 1] + 1, keys[k]):
            guess = poses[row - 1] + (poses[keys[k]] - poses[row - 1]) / (keys[k] - row + 1)
            poses[row] = _match(_points(scans[row])[::2], guess, tree, directions)
    return np.column_stack([t, poses])[keys[0] : keys[-1] + 1]


def _points(scan: Array) -> Array:
    angles = BEAM_SPACING_RAD * np.arange(len(scan)) - np.pi / 2
    return np.column_stack([scan * np.cos(angles), scan * np.sin(angles)])[(scan > 0) & (scan < MAXIMUM_RANGE_M)]


def _match(points: Array, pose: Array, tree: KDTree, normals: Array) -> Array:
    """Refine a pose by point-to-line ICP. Damping keeps it in place along a featureless corridor."""
    for width in KERNEL_WIDTHS_M:
        moved = se2.transform(pose, points)
        distances, nearest = tree.query(moved)
        normal = normals[nearest]
        residuals = np.sum(normal * (moved - tree.data[nearest]), axis=1)
        jacobian = np.column_stack([normal, np.sum(normal * se2.quarter_turn(moved - pose[:2]), axis=1)])
        weighted = jacobian.T / (1 + (distances / width) ** 2)
        pose = pose - np.linalg.solve(weighted @ jacobian + np.eye(3), weighted @ residuals)
    return pose

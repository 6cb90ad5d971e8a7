"""Lays a robot's path on the site map. Points are complex numbers x + iy in meters."""

from math import ceil, tau

import numpy as np
from numpy.typing import NDArray

from dgorl import _core, se2
from dgorl.estimator.store.segments import Segment, odometry
from dgorl.estimator.times import KEYFRAMES_PER_SECOND
from dgorl.estimator.world.walls.tuning import WALLS
from dgorl.occupancy.grid import OccupancyMap
from dgorl.se2 import Array

Points = NDArray[np.complex128]

_MOST_SHIFTS = 5
"""A fit tries at most this many shifts to each side."""
_TURNS = 5
_RIVAL_DIRECTIONS = 8


def trace_back(segment: Segment, since: float, now: float) -> Points:
    """Return a robot's positions from ``now`` back to ``since`` seconds, in its present frame and by its odometry."""
    last = segment.core.newest(now)
    first = min(max(segment.core.first, ceil(since * KEYFRAMES_PER_SECOND)), last)
    poses = _core.chain(np.zeros(3), odometry([segment], [first], [last])[0])
    return np.asarray(se2.between(poses[-1], poses[::-1]) @ (1, 1j, 0))


def measure_length(path: Points) -> float:
    """Return the length of a path in meters."""
    return float(np.abs(np.diff(path)).sum())


def resample(path: Points, length_m: float) -> Points:
    """Return evenly spaced points on the beginning of a path, up to a length."""
    along = np.append(0.0, np.abs(np.diff(path)).cumsum())
    count = int(min(along[-1], length_m) / WALLS.spacing_m) + 1
    return np.asarray(np.interp(WALLS.spacing_m * np.arange(count), along, path))


def place(path: Points, pose: Array) -> Points:
    """Return the world positions of a path that is given in the frame of a pose (3,)."""
    return np.asarray(complex(pose[0], pose[1]) + np.exp(1j * pose[2]) * path)


def find_touching(site_map: OccupancyMap, points: Points, sigma_m: float, sigma_rad: float) -> Points:
    """Return the points of a path that touch obstacles even in its best fit. It turns about its first point."""
    if not _touches(site_map, points).any():
        return points[:0]
    shift_m = max(WALLS.tolerance_sigmas * sigma_m, WALLS.least_shift_m)
    turn_rad = max(WALLS.tolerance_sigmas * sigma_rad, WALLS.least_turn_rad)
    shifts = _fill_square(shift_m, min(ceil(shift_m / WALLS.spacing_m), _MOST_SHIFTS))
    shifts = shifts[np.abs(shifts) <= shift_m + 1e-6]
    scales = 1.0 + WALLS.scale_error * np.array([0.0, -1.0, 1.0])
    turns: Array = np.linspace(-turn_rad, turn_rad, _TURNS)
    rotations = np.exp(1j * turns)
    factors = np.outer(rotations, scales).ravel()
    copies = points[0] + shifts[:, None, None] + factors[:, None] * (points - points[0])
    touching = _touches(site_map, copies.reshape(-1, len(points)))
    best = int(touching.sum(axis=1).argmin())
    touches = touching[best]
    return np.asarray(points[touches])


def is_distinctive(site_map: OccupancyMap, points: Points) -> bool:
    """Return whether a path would not fit at most of the places around its own."""
    if measure_length(points) < WALLS.least_confirmed_m:
        return False
    directions = np.exp(1j * tau * np.arange(_RIVAL_DIRECTIONS) / _RIVAL_DIRECTIONS)
    rivals = np.outer(WALLS.rival_shifts_m, directions).reshape(-1, 1) + points
    return bool(_touches(site_map, rivals).any(axis=1).mean() >= WALLS.confirming_share)


def find_fitting_shift(site_map: OccupancyMap, points: Points) -> complex | None:
    """Return the shift that keeps a long path farthest from the obstacles, or None if no shift frees it."""
    shifts = _fill_square(WALLS.largest_map_shift_m, round(WALLS.largest_map_shift_m / WALLS.spacing_m))
    for part in np.array_split(points, ceil(len(points) / 32)):  # Most shifts drop out with the first parts.
        moved = shifts[:, None] + part
        shifts = shifts[(site_map.contains(_as_rows(moved)).reshape(moved.shape) & ~_touches(site_map, moved)).all(1)]
    if not len(shifts):
        return None
    clearances = [_measure_clearances(site_map, shift + points).min() for shift in shifts[:1000]]
    # A robot needs no more room than this, so the smallest of such shifts is the likeliest.
    return complex(shifts[np.minimum(clearances, WALLS.crossing_size_m / 3).argmax()])


def _fill_square(half_side: float, steps: int) -> Points:
    """Return a grid around the origin, with the nearest points first."""
    axis = np.linspace(-half_side, half_side, 2 * steps + 1)
    grid = (axis[:, None] + 1j * axis).ravel()
    return np.asarray(grid[np.abs(grid).argsort(kind="stable")])


def _touches(site_map: OccupancyMap, points: Points) -> NDArray[np.bool_]:
    return _measure_clearances(site_map, points) < WALLS.clearance_m


def _measure_clearances(site_map: OccupancyMap, points: Points) -> Array:
    return site_map.obstacles.clearances(_as_rows(points)).reshape(points.shape)


def _as_rows(points: Points) -> Array:
    return np.column_stack([points.real.ravel(), points.imag.ravel()])

"""Tests one robot's path against the walls, and adds what it finds to the record of its world pose."""

from collections.abc import Iterable
from math import inf, sqrt
from typing import NamedTuple

import numpy as np

from dgorl.configuration import site_map_of
from dgorl.estimate import Witness
from dgorl.estimator.integrity.record import PoseFinding, PoseRecord, Stance
from dgorl.estimator.integrity.tuning import INTEGRITY
from dgorl.estimator.optimization.graph.component import Step
from dgorl.estimator.store.segments import SegmentKey
from dgorl.estimator.store.standstill import measure_travel
from dgorl.estimator.times import CHECKPOINT_INTERVAL
from dgorl.estimator.world.walls.fit import (
    Points,
    find_fitting_shift,
    find_touching,
    is_distinctive,
    place,
    resample,
    trace_back,
)
from dgorl.estimator.world.walls.tuning import WALLS
from dgorl.geometry.ellipse import major_sigma
from dgorl.se2 import Array

_NO_POINTS = np.zeros(0, np.complex128)


class CheckedPath(NamedTuple):
    """What the test remembers about one robot. All but ``since`` begins again with a new pose. Times are in seconds."""

    since: float = -inf
    """The robot's odometry is unbroken from this time on. Before, it may have been carried or have slipped."""
    is_checked: bool = False
    outside_since: float = inf
    """Since when the robot has been outside the map, which says nothing about its pose."""
    trail: Points = _NO_POINTS
    """Its recent world positions, newest first. Only a robot with fixes keeps them."""
    fitting_shift: complex | None = None
    """If that trail crosses walls, the shift in meters with which it would not."""


def check_path(
    step: Step, key: SegmentKey, path: CheckedPath, record: PoseRecord, pose: Array, covariance: Array
) -> tuple[CheckedPath, PoseRecord]:
    """Return both after the test of a robot's world ``pose`` (3,), which has a ``covariance`` (3, 3)."""
    site_map = site_map_of(step.view.given)
    assert site_map is not None
    now = step.now
    segment = step.segments[key]
    is_inside = bool(site_map.contains(pose[None, :2])[0])
    path = path._replace(outside_since=inf if is_inside else min(path.outside_since, now))
    since = max(path.since, now - WALLS.path_s, step.view.horizon(now))
    distance_m = measure_travel(segment, max(since, now - CHECKPOINT_INTERVAL), now)
    sigma_m = float(major_sigma(covariance[0, 0], covariance[0, 1], covariance[1, 1]))
    sigma_rad = sqrt(abs(covariance[2, 2]))
    is_certain = sigma_m <= WALLS.largest_sigma_m and sigma_rad <= WALLS.largest_sigma_rad
    if not is_certain or (path.is_checked and distance_m < WALLS.spacing_m):
        return path, record
    path = path._replace(is_checked=True)
    points = place(resample(trace_back(segment, since, now), WALLS.path_m), pose)
    touching = find_touching(site_map, points, sigma_m, sigma_rad)
    record = add_crossings(record, touching[::-1].tolist(), now)
    if is_inside and not len(touching) and is_distinctive(site_map, points):
        record = record.without(Witness.WALLS, Stance.SUPPORTS).adding(PoseFinding(Witness.WALLS, Stance.SUPPORTS, now))
    if not record.is_supported_by(Witness.FIXES):
        return path, record
    new = points[: round(distance_m / WALLS.spacing_m) + 1] if len(path.trail) else points
    trail = np.concatenate([new, path.trail])[: round(INTEGRITY.contradiction_reach_m / WALLS.spacing_m)]
    shift = find_fitting_shift(site_map, trail) if len(touching) else path.fitting_shift
    return path._replace(trail=trail, fitting_shift=shift), record


def add_crossings(record: PoseRecord, places: Iterable[complex], now: float) -> PoseRecord:
    """Return a record with a wall crossing for each place x + iy that is not near an earlier one."""
    for each in places:
        if all(abs(each - known) > WALLS.crossing_size_m for known in list_places(record)):
            record = record.adding(PoseFinding(Witness.WALLS, Stance.QUESTIONS, now, place=each))
    return record


def list_places(record: PoseRecord) -> list[complex]:
    """Return the places x + iy of a record's wall crossings, oldest first."""
    return [each.place for each in record.findings if each.place is not None]

"""Propagates the candidates of Monte Carlo localization from their checkpoint to an update."""

from collections.abc import Callable, Mapping, Sequence
from functools import partial
from typing import NamedTuple

import numpy as np

from dgorl import se2
from dgorl._core import rotate_covariance
from dgorl.estimate import WorldCandidate
from dgorl.estimator.sensors.models import Calibration
from dgorl.estimator.store.segments import Segment, SegmentKey, odometry
from dgorl.estimator.store.view import MeasurementView
from dgorl.estimator.times import KEYFRAMES_PER_SECOND
from dgorl.estimator.world.monte_carlo.clouds import CloudMode, ParticleFilter
from dgorl.se2 import Array


class Candidates(NamedTuple):
    """The ``modes`` of one robot's particle filter at a keyframe. Estimates keep these, so they hold no particles."""

    keyframe: int
    modes: Sequence[CloudMode]


def collect_candidates(filters: Mapping[SegmentKey, ParticleFilter]) -> dict[SegmentKey, Candidates]:
    """Return the candidates of each filter that has any."""
    return {key: Candidates(each.keyframe, modes) for key, each in filters.items() if (modes := each.candidates)}


def prepare_candidates(
    view: MeasurementView, searched: Mapping[SegmentKey, Candidates], calibration: Calibration, robot: str, now: float
) -> Callable[[], tuple[WorldCandidate, ...]]:
    """Return a function that gives a robot's candidates at ``now`` seconds, whatever the store receives meanwhile."""
    segment = view.segment_at(robot, now, view.configuration.status.age) if searched else None
    if segment is None or (found := searched.get(segment.key)) is None:
        return tuple
    if not segment.core.first <= found.keyframe <= segment.core.newest(now):
        return tuple
    recent = segment.core.tail(found.keyframe / KEYFRAMES_PER_SECOND)
    return partial(_propagate, found, Segment(segment.key, recent, calibration.of_odometry.get(robot)), now)


def _propagate(found: Candidates, segment: Segment, now: float) -> tuple[WorldCandidate, ...]:
    motion, noise = _integrate(segment, found.keyframe, now)
    lever = se2.adjoint(se2.inverse(motion))
    moved = []
    for share, start, covariance in found.modes:
        pose = se2.compose(start, motion)
        tangent = lever @ rotate_covariance(-start[2], covariance) @ lever.T + noise
        moved.append(WorldCandidate(share, pose, rotate_covariance(pose[2], tangent)))
    return tuple(moved)


def _integrate(segment: Segment, keyframe: int, now: float) -> tuple[Array, Array]:
    """Return the motion (3,) from a keyframe until ``now`` seconds, and the covariance of its right perturbation."""
    last, rest = segment.core.locate(max(segment.core.covered_until(now), keyframe / KEYFRAMES_PER_SECOND))
    steps, informations = odometry([segment], [keyframe], [last])
    covariances = [*np.linalg.inv(informations), np.zeros((3, 3))]
    motion = np.zeros(3)
    noise = np.zeros((3, 3))
    for step, covariance in zip([*steps, rest], covariances, strict=True):
        lever = se2.adjoint(se2.inverse(step))
        motion = se2.compose(motion, step)
        noise = lever @ noise @ lever.T + covariance
    return motion, noise

"""Synthetic odometry for beacons, which report zero motion while a robot has odometry or they measure a tag."""

from collections.abc import Mapping

import numpy as np

from dgorl.estimator.store.segments import Trajectory
from dgorl.estimator.store.tuning import STORE
from dgorl.estimator.times import CHECKPOINT_INTERVAL, KEYFRAMES_PER_SECOND
from dgorl.measurements import Displacement, Odometry, RelativePose, Start, start_prior
from dgorl.se2 import Array


def steps_of(rows: Array) -> set[int]:
    """Return the indices of the 5 s intervals in which beacons need synthetic odometry.

    ``rows`` (N, 2) holds the start and end times of robot odometry in seconds. The result covers these times and the
    ``STORE.beacon_hold_s`` that follow them. It does not depend on the order in which the odometry arrived.
    """
    ends = set(map(tuple, np.floor(rows / CHECKPOINT_INTERVAL).astype(np.int64).tolist()))
    return {
        step
        for first, last in ends
        for step in range(first, last + 1 + int(STORE.beacon_hold_s // CHECKPOINT_INTERVAL))
    }


def zero_displacement(beacon: str, step: int) -> Displacement:
    """Return odometry that reports no motion of a beacon during the 5 s interval with the index ``step``."""
    variance = STORE.beacon_motion_sigma**2 * CHECKPOINT_INTERVAL * KEYFRAMES_PER_SECOND
    covariance = (variance, 0.0, 0.0, variance, 0.0, variance)
    return Displacement(beacon, step * CHECKPOINT_INTERVAL, (step + 1) * CHECKPOINT_INTERVAL, 0.0, 0.0, 0.0, covariance)


def _outside_frame(surveyed: Mapping[str, tuple[float, float]]) -> dict[str, tuple[float, float]]:
    """Return the surveyed beacons except those that hold the world frame, which lie as far apart as possible."""
    if len(surveyed) <= STORE.frame_beacons:
        return {}
    places, distances, chosen = np.array(list(surveyed.values())), np.full(len(surveyed), np.inf), set[int]()
    for _ in range(STORE.frame_beacons):
        chosen.add(farthest := int(distances.argmax()))
        distances = np.minimum(distances, np.hypot(*(places - places[farthest]).T))
        distances[farthest] = -1.0
    return {name: at for k, (name, at) in enumerate(surveyed.items()) if k not in chosen}


class Beacons:
    """Gives stationary beacons synthetic odometry of zero motion, so that the estimator can treat them like robots.

    ``positions`` maps each beacon to its position in meters, or to None if the position is unknown.
    """

    def __init__(self, positions: Mapping[str, tuple[float, float] | None]) -> None:
        self._positions = positions
        self.outer = _outside_frame({name: at for name, at in sorted(positions.items()) if at is not None})
        """The positions of the surveyed beacons that tags do not need to have a trajectory."""
        self._covered: set[tuple[int, bool]] = set()
        """The steps that have odometry, each with whether that is the odometry of the ``outer`` beacons."""

    def cover(self, spans: Array, *, of_tags: bool = False) -> dict[str, list[Odometry | Displacement]]:
        """Return the zero-motion odometry that each beacon still needs to span the robots' odometry.

        ``spans`` (N, 2) holds the start and end times of that odometry in seconds, or of the ranges of tags.
        """
        groups = (False,) if of_tags or not self.outer else (False, True)
        new = {(step, is_outer) for step in steps_of(spans) for is_outer in groups} - self._covered
        self._covered |= new
        steps = [sorted(step for step, group in new if group is is_outer) for is_outer in (False, True)]
        needed = ((name, steps[name in self.outer]) for name in (self._positions if new else ()))
        return {name: [zero_displacement(name, step) for step in own] for name, own in needed if own}

    def forget(self, before: float) -> None:
        """Forget which times before ``before`` seconds have synthetic odometry, because the store has dropped it."""
        self._covered = {each for each in self._covered if (each[0] + 1) * CHECKPOINT_INTERVAL > before}

    def rewind(self, since: float) -> None:
        """Forget the synthetic odometry after ``since`` seconds, so that it is created again when needed."""
        self._covered = {each for each in self._covered if (each[0] + 1) * CHECKPOINT_INTERVAL <= since}

    def starts(self, trajectories: Mapping[str, Trajectory]) -> list[RelativePose]:
        """Return world-frame priors for the beacons with a known position, one at the start of each trajectory.

        The heading of a beacon is defined as 0.
        """
        known = ((name, position) for name, position in sorted(self._positions.items()) if position is not None)
        return [
            start_prior(name, Start(segment.key.begin, (*position, 0.0)))
            for name, position in known
            if name in trajectories
            for segment in trajectories[name].segments
        ]

"""Dead reckoning, which is also the base class of the filters that keep one Gaussian per robot."""

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from itertools import groupby
from math import floor

import numpy as np

from dgorl.configuration import Configuration
from dgorl.estimate import Estimate
from dgorl.estimator.store.segments import Segment, SegmentKey
from dgorl.estimator.store.store import MeasurementStore
from dgorl.estimator.times import KEYFRAMES_PER_SECOND, LATE
from dgorl.measurements import LARGEST, WORLD, Fix, Measurement, RelativePose
from dgorl.research.comparison.baselines.beliefs import Belief, advance, at, initial_belief
from dgorl.research.comparison.baselines.feed import MeasurementFeed, PairMeasurement
from dgorl.research.comparison.baselines.views import team_view

KEYFRAME_TOLERANCE_S = 1e-9
"""A timestamp within this many seconds before a keyframe counts as being at that keyframe."""

PROPAGATION_DELAY_S = 2.0
"""Beliefs without measurements are propagated with this delay in seconds, to leave time for late measurements."""

NO_INITIAL_POSE = "no initial pose is known for its current odometry"


@dataclass(frozen=True)
class Beliefs:
    """The Gaussian pose estimates of all robots at one time, and the reason for each robot that has none."""

    known: Mapping[str, Belief]
    missing: Mapping[str, str]


class FilterTeam:
    """Dead reckoning from known initial poses. Subclasses add measurement updates.

    Relative poses between robots are not used, and they are counted as rejected.
    """

    bounded = False
    """Whether relative covariances allow for unknown correlations. Otherwise errors are treated as independent."""

    def __init__(self, configuration: Configuration | None = None) -> None:
        self.configuration = configuration or Configuration()
        self.history = MeasurementStore(self.configuration)
        self._feed = MeasurementFeed(self.history)
        self._beliefs: dict[str, Belief] = {}
        self._used_priors: set[RelativePose] = set()

    def add(self, measurement: Measurement) -> None:
        """Add a measurement of any robot."""
        if isinstance(measurement, RelativePose) and measurement.reference != WORLD:
            self.history.rejected["relative pose, which this estimator cannot use"] += 1
        elif isinstance(measurement, Fix):
            self.history.rejected["fix, which this estimator cannot use"] += 1
        else:
            self.history.add(measurement)

    def update(self, now: float) -> Beliefs:
        """Return the beliefs at time ``now``, in seconds. Raises ValueError if ``now`` is not a valid time."""
        if not abs(now) <= LARGEST:
            raise ValueError(f"now must be a time in seconds, got {now}")
        self.history.accept(now, checkpoint_due=True)
        segments = {segment.key: segment for segment in self.history.view.segments}
        # Late odometry replaces the trajectory segments.
        for robot, belief in self._beliefs.items():
            self._beliefs[robot] = replace(belief, segment=segments.get(belief.segment.key, belief.segment))
        self._initialize(segments)
        for keyframe, pair_measurements in self._groups(now):
            self._sense((keyframe + 1) / KEYFRAMES_PER_SECOND - KEYFRAME_TOLERANCE_S, now)
            self._exchange(keyframe, pair_measurements)
        self._sense(now, now)
        settled = floor((now - PROPAGATION_DELAY_S) * KEYFRAMES_PER_SECOND)
        for robot, belief in self._beliefs.items():
            self._beliefs[robot] = advance(belief, min(settled, belief.segment.core.newest(now)))
        beliefs = self._at(now)
        oldest = min((b.keyframe / KEYFRAMES_PER_SECOND for b in self._beliefs.values()), default=np.inf)
        self.history.forget(min(oldest, now - 3 * LATE))
        return beliefs

    def view(self, robot: str, state: Beliefs, now: float) -> Estimate:
        """Return the estimates of all peers in the body frame of ``robot``."""
        return team_view(
            robot, now, state.known, state.missing, self.configuration, self.history.rejected, bounded=self.bounded
        )

    def _initialize(self, segments: Mapping[SegmentKey, Segment]) -> None:
        """Initialize the robots that have both a known initial pose and odometry."""
        for start in self.history.poses:
            attachment = None if start in self._used_priors else self.history.view.place(start)
            if attachment is None:
                continue
            _, key, _, stamp = attachment
            covariance = np.zeros((3, 3))
            rows, columns = np.triu_indices(3)
            covariance[rows, columns] = covariance[columns, rows] = start.covariance
            pose = np.array([start.x, start.y, start.theta])
            self._beliefs[start.robot] = initial_belief(segments[key], stamp, pose, covariance)
            self._used_priors.add(start)

    def _groups(self, now: float) -> Iterator[tuple[int, Sequence[PairMeasurement]]]:
        """Yield the new measurements between initialized robots, grouped by keyframe."""

        def usable(pair_measurement: PairMeasurement) -> bool:
            ends = (
                (pair_measurement.a, pair_measurement.keyframe_a),
                (pair_measurement.b, pair_measurement.keyframe_b),
            )
            beliefs = [self._beliefs.get(segment.key.robot) for segment, _ in ends]
            return all(
                b is not None and b.segment.key == segment.key for b, (segment, _) in zip(beliefs, ends, strict=True)
            )

        pair_measurements = sorted(filter(usable, self._feed.new(now)), key=lambda s: s.keyframe)
        for keyframe, group in groupby(pair_measurements, key=lambda s: s.keyframe):
            yield keyframe, list(group)

    def _sense(self, until: float, now: float) -> None:
        """Apply each robot's own absolute measurements up to the time ``until``. Dead reckoning has none."""

    def _exchange(self, keyframe: int, pair_measurements: Sequence[PairMeasurement]) -> None:
        """Apply the measurements between robots at one keyframe. Dead reckoning ignores them."""

    def _at(self, now: float) -> Beliefs:
        known: dict[str, Belief] = {}
        missing: dict[str, str] = {}
        for robot, trajectory in sorted(self.history.trajectories.items()):
            segment, belief = trajectory.at(now), self._beliefs.get(robot)
            if segment is None or segment.core.covered_until(now) == -np.inf:
                missing[robot] = f"no odometry from {robot} yet"
            elif belief is None or belief.segment.key != segment.key:
                missing[robot] = f"{robot}: {NO_INITIAL_POSE}"
            else:
                known[robot] = at(belief, now, self.history.view.motion)
        return Beliefs(known, missing)

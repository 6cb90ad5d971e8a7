"""The heights of a smoothed log, from the reported ones and from the height offsets of the whole log."""

from collections.abc import Set
from dataclasses import replace

import numpy as np

from dgorl.estimate import Estimate
from dgorl.estimator.optimization.graph.propagation import HeightOffsets
from dgorl.estimator.output.heights import Heights
from dgorl.estimator.sensors.height import HEIGHT_OFFSET
from dgorl.estimator.sensors.models import Calibration
from dgorl.estimator.sensors.statistics import STATISTICS
from dgorl.estimator.store.view import MeasurementView
from dgorl.tools.smoothing.batch import Batch


def with_unsettled_side(batch: Batch, last: HeightOffsets) -> Batch:
    """Return a solution whose calibration has the replay's height offsets if their mirror image fits too."""
    if not last.has_two_sides:
        return batch
    own = [
        each
        for each in batch.sensors.calibration.parameters
        if each.name == HEIGHT_OFFSET and each.robots[0] in last.robots
    ]
    rows = [last.robots.index(each.robots[0]) for each in own]
    unsettled = Calibration(tuple(own), last.values[rows], last.covariance[np.ix_(rows, rows)])
    return replace(batch, sensors=batch.sensors.with_calibration(unsettled.completed_by(batch.sensors.calibration)))


class SmoothedHeights:
    """Gives smoothed peers their heights. ``last`` holds the offsets with which the replay has ended.

    A graph has one offset for each robot, and one side of the mirror image in height. So the heights of the replay
    stay if it has not settled that side, and for robots whose odometry has restarted.
    """

    def __init__(self, view: MeasurementView, calibration: Calibration, last: HeightOffsets, duration_s: float) -> None:
        self._view = view
        own = [each for each in calibration.parameters if each.name == HEIGHT_OFFSET]
        # A random walk differs from its mean by this variance.
        drift = STATISTICS.filter.height_walk**2 * duration_s / 6
        covariance = calibration.covariance_of(own) + drift * np.eye(len(own))
        self._offsets = HeightOffsets(
            [each.robots[0] for each in own], calibration.values_of(own), covariance, covariance
        )
        self._is_settled = not last.has_two_sides
        self._restarted: Set[str] = {name for name, each in view.trajectories.items() if len(each.segments) > 1}

    def add_to(self, smoothed: Estimate, names: Set[str]) -> Estimate:
        """Return an estimate in which the peers with these names have their smoothed heights."""
        if not self._is_settled or smoothed.robot in self._restarted:
            return smoothed
        heights = Heights(self._view, [self._offsets], smoothed.robot, smoothed.stamp)
        changed = {name: heights.add_to(name, smoothed.peers[name]) for name in names - self._restarted}
        return replace(smoothed, peers={**smoothed.peers, **changed})

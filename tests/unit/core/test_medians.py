"""Each link gives the tracker one measurement for each keyframe, and the replicas take turns on them."""

import numpy as np
import pytest

from dgorl import Odometry, Range, _core
from tests.support.tracker import component_of, model_of, start_tracker

SIGMA = 0.05


def side_by_side(ranges):
    """Return the tracker and the component of two robots that drive 3 m apart, with ranges (time, value)."""
    odometry = [Odometry(name, k / 4, (k + 1) / 4, 0.5, 0.0) for k in range(40) for name in "ab"]
    component = component_of(
        [*odometry, *(Range("a", "b", stamp, value, SIGMA) for stamp, value in ranges)], kernel=_core.CAUCHY
    )
    return start_tracker(component, 0.1**2 * np.diag([1, 1, 1e-4] * 2), model_of(white_noise_samples=1e12)), component


def innovations(ranges, now):
    tracker, component = side_by_side(ranges)
    return [row[4] for row in tracker.trace(component, now)]


def distance_at(ranges, now):
    """Return the published distance and its variance."""
    tracker, component = side_by_side(ranges)
    (poses, covariance), *_ = tracker.run(component, now).publish(component)
    along = np.array([0, -1, 0, 0, 1, 0])
    return poses[1, 1] - poses[0, 1], along @ covariance @ along


def test_the_ranges_of_one_keyframe_are_averaged():
    assert innovations([(0.1, 3.02), (0.2, 3.10), (0.3, 3.04), (0.4, 3.08)], 0.5) == pytest.approx([0.06], abs=1e-3)


def test_a_range_far_from_the_median_is_left_out():
    assert innovations([(0.1, 3.02), (0.2, 41.0), (0.3, 3.04), (0.4, 3.06)], 0.5) == pytest.approx([0.04], abs=1e-3)


def test_a_range_counts_before_the_next_keyframe():
    distance, _ = distance_at([(0.1, 3.1)], 0.25)
    assert distance == pytest.approx(3.09, abs=0.01)


def test_replicas_that_disagree_widen_the_published_covariance():
    """Both logs have the same values. Only in the second does each replica get those of one sign."""
    stamps = np.arange(1, 17) / 2
    _, agreeing = distance_at(zip(stamps, 3.0 + 0.12 * np.tile([1, 1, -1, -1], 4), strict=True), 8.0)
    _, disagreeing = distance_at(zip(stamps, 3.0 + 0.12 * np.tile([1, -1], 8), strict=True), 8.0)
    assert disagreeing > 1.2 * agreeing

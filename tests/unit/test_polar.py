"""The distance and the bearing of a peer cover all of its hypotheses, and yield to its ranges."""

from __future__ import annotations

from dataclasses import replace
from math import pi, sqrt

import numpy as np
import pytest

from dgorl import PeerEstimate, PeerHypothesis, ReasonCode, Status

COVARIANCE = np.diag([0.09, 0.01, 0.01])


def peer(x, y, **fields):
    return PeerEstimate(np.array([x, y, 0.0]), COVARIANCE, Status.POSITION, 1.0, 0.0, **fields)


def test_the_covariance_is_split_along_and_across_the_line_of_sight():
    left = peer(0.0, 3.0)
    assert (left.distance, left.distance_sigma) == pytest.approx((3.0, 0.1))
    assert (left.bearing, left.bearing_sigma) == pytest.approx((pi / 2, 0.1))


def test_a_mirror_image_widens_the_bearing_but_not_the_distance():
    modes = tuple(PeerHypothesis(0.5, np.array([0.0, y, 0.0]), COVARIANCE) for y in (3.0, -3.0))
    both = peer(0.0, 3.0, hypotheses=modes)
    assert (both.distance_sigma, both.bearing_sigma) == pytest.approx((0.1, sqrt(0.01 + pi**2 / 2)))


def test_there_is_no_bearing_at_the_origin_and_nothing_of_a_contradicted_pose():
    assert (peer(0.0, 0.0).distance, peer(0.0, 0.0).bearing) == (0.0, None)
    contradicted = peer(3.0, 0.0, reason_code=ReasonCode.PREDICTION_CONTRADICTED)
    assert (contradicted.distance, contradicted.bearing_sigma) == (None, None)


def test_shorter_ranges_overrule_all_hypotheses():
    wrong = replace(peer(5.46, 0.0, range_bounds=(0.9, 1.9)), status=Status.AMBIGUOUS)
    assert wrong.distance == pytest.approx(1.4)
    # With real radios, one such conflict in ten is a short outlier. A σ that rules out the pose is then wrong.
    assert wrong.distance_sigma == pytest.approx(sqrt(1 / 12 + 0.1 * 4.06**2 + 0.04 * 1.4))
    assert wrong.bearing_sigma == pytest.approx(pi * sqrt(0.9 / 3), rel=0.01)


def test_a_single_short_range_leaves_the_distance_of_a_located_pose_within_two_sigma():
    located = peer(5.46, 0.0, range_bounds=(0.9, 1.9))
    assert located.distance == pytest.approx(1.4)
    assert located.distance + 2 * located.distance_sigma > 5.46


@pytest.mark.parametrize(("status", "sigmas"), [(Status.TRACKED, 2.5), (Status.AMBIGUOUS, 1.22)])
def test_longer_ranges_may_be_blocked_and_only_widen_the_distance(status, sigmas):
    near = replace(peer(2.0, 0.0, range_bounds=(9.5, 10.5)), status=status)
    assert near.distance == 2.0
    assert (10.0 - near.distance) / near.distance_sigma == pytest.approx(sigmas, abs=0.02)


@pytest.mark.parametrize(("bounds", "sigma"), [(None, 0.1), ((2.4, 3.6), sqrt(0.01 + 0.02 * 3.0))])
def test_a_located_pose_that_no_range_contradicts_keeps_its_distance(bounds, sigma):
    """Ranges that agree do not confirm the pose's own σ, because it may have absorbed their excess."""
    located = peer(0.0, 3.0, range_bounds=bounds)
    assert (located.distance, located.distance_sigma) == pytest.approx((3.0, sigma))


def test_a_tag_that_agrees_with_its_ranges_keeps_the_sigma_of_its_hypotheses():
    assert peer(0.0, 3.0, range_bounds=(2.2, 3.4), measurement_age=0.1).distance_sigma == pytest.approx(0.1)


def test_without_a_fresh_range_the_distance_of_hypotheses_is_widened():
    unchecked = replace(peer(0.0, 10.0), status=Status.AMBIGUOUS)
    assert (unchecked.distance, unchecked.distance_sigma) == pytest.approx((10.0, 1.4), abs=0.01)


def test_hypotheses_at_different_distances_widen_the_distance():
    modes = tuple(PeerHypothesis(0.5, np.array([0.0, y, 0.0]), COVARIANCE) for y in (3.0, 5.0))
    assert peer(0.0, 3.0, hypotheses=modes).distance_sigma == pytest.approx(sqrt(0.01 + 2.0**2 / 2))

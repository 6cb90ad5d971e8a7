"""The distance and the bearing of a peer cover all of its hypotheses, and yield to its ranges."""

from dataclasses import replace
from math import pi, sqrt

import numpy as np
import pytest

from dgorl import PeerEstimate, PeerHypothesis, ReasonCode, Status
from dgorl.geometry.polar import Polar, check_against_ranges, to_polar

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
    """Ranges that agree do not confirm the pose's own σ, because it may have absorbed their NLOS bias."""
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


@pytest.mark.parametrize("is_tangent", [False, True])
def test_a_tilted_ellipse_is_projected_in_its_own_axes(is_tangent):
    pose = np.array([3.0, 4.0, np.arctan2(3, 4)])
    tilted = np.array([[0.5, 0.2, 0.0], [0.2, 0.3, 0.0], [0.0, 0.0, 0.1]])
    sight = np.array([0.96, 0.28, 0.0] if is_tangent else [0.6, 0.8, 0.0])
    along = sight @ tilted @ sight
    polar = to_polar(pose, [(1.0, pose, COVARIANCE, tilted) if is_tangent else (1.0, pose, tilted, None)])
    assert polar == pytest.approx((5.0, sqrt(along), np.arctan2(4, 3), sqrt(0.8 - along) / 5))


def test_the_probability_that_no_mode_has_widens_only_the_bearing():
    pose = np.array([0.0, 3.0, 0.0])
    assert to_polar(pose, [(0.25, pose, COVARIANCE, None)]) == pytest.approx((3, 0.1, pi / 2, sqrt(0.01 + pi**2) / 2))


def test_a_bearing_is_at_worst_uniform():
    assert peer(0.0, 0.01).bearing_sigma == pytest.approx(pi / sqrt(3))


def test_without_a_finite_mode_nothing_is_known():
    pose = np.ones(3)
    assert to_polar(pose, []) == to_polar(pose, [(1.0, pose, np.full((3, 3), np.nan), None)]) == Polar()
    assert check_against_ranges(Polar(), (1.0, 2.0), is_located=True, is_tag=False) == Polar()


@pytest.mark.parametrize(
    ("distance", "is_located", "variance"),
    [(2.0, True, 0.02 * 2), (6.0, True, 0.02 * 4), (6.0, False, 0.04 * 2**2 + 0.04 * 4)],
)
def test_a_distance_on_its_bounds_agrees_with_them(distance, is_located, variance):
    checked = check_against_ranges(Polar(distance, 0.1, 1.0, 0.2), (2.0, 6.0), is_located=is_located, is_tag=False)
    assert checked == pytest.approx((distance, sqrt(0.01 + variance), 1.0, 0.2))


@pytest.mark.parametrize(("given", "widened"), [(0.8, sqrt(0.32 + pi**2 / 6)), (None, None)])
def test_a_located_pose_beyond_its_ranges_is_wrong_half_of_the_time(given, widened):
    checked = check_against_ranges(Polar(9.0, 0.1, 1.0, given), (2.0, 6.0), is_located=True, is_tag=True)
    assert checked == pytest.approx((4.0, sqrt(16 / 12 + 25 / 2), 1.0, widened))


def test_a_nearer_hypothesis_widens_the_distance_too():
    modes = tuple(PeerHypothesis(0.5, np.array([0.0, y, 0.0]), COVARIANCE) for y in (5.0, 2.0))
    assert peer(0.0, 5.0, hypotheses=modes).distance_sigma == pytest.approx(sqrt(0.01 + 3.0**2 / 2))


def test_a_distance_whose_square_underflows_has_any_bearing():
    assert peer(0.0, 1e-200).bearing_sigma == pytest.approx(pi / sqrt(3))

"""The newest ranges bound a peer's distance, whatever its pose says."""

import pickle

import pytest

from dgorl import Configuration, Height, Localizer, Odometry, Range, RelativePose

SURE = (1e-4, 0.0, 0.0, 1e-4, 0.0, 1e-4)
MARGIN = 3 * 0.1 + 0.3


def pair(ranges, speed=0.0, more=(), **settings):
    """Return robot a, which has been told that b is 6 m ahead. ``ranges`` have these values at these times."""
    localizer = Localizer("a", Configuration(**settings))
    localizer.add(RelativePose("a", "b", 0.0, 6.0, 0.0, 0.0, SURE, prior=True))
    for k in range(40):
        localizer.add(Odometry("a", k / 10, (k + 1) / 10, 0.0, 0.0))
        localizer.add(Odometry("b", k / 10, (k + 1) / 10, speed, 0.0))
    for k, (stamp, value) in enumerate(ranges.items()):
        localizer.add(Range(*("ab", "ba")[k % 2], stamp, value, 0.1))
    for measurement in more:
        localizer.add(measurement)
    return localizer


def test_the_distance_follows_a_range_that_is_too_short_for_the_pose():
    peer = pair({3.0: 1.4}).update(3.0)["b"]
    assert peer.pose[0] == pytest.approx(6.0, abs=0.1)
    assert peer.range_bounds == pytest.approx((1.4 - MARGIN, 1.4 + MARGIN))
    assert peer.distance == pytest.approx(1.4)


@pytest.mark.parametrize("outlier", [1.0, 20.0])
def test_one_outlier_among_the_newest_ranges_changes_nothing(outlier):
    peer = pair({2.7: 6.01, 2.8: 5.99, 2.9: 6.0, 3.0: outlier}).update(3.0)["b"]
    assert peer.range_bounds == pytest.approx((6.0 - MARGIN, 6.0 + MARGIN), abs=0.02)
    assert peer.distance == pytest.approx(6.0, abs=0.05)


def test_only_the_newest_ranges_count_and_never_future_ones():
    localizer = pair({1.8: 1.0, 2.0: 1.1, 3.0: 6.0, 3.5: 1.0})
    assert localizer.update(3.0)["b"].range_bounds == pytest.approx((6.0 - MARGIN, 6.0 + MARGIN))
    assert pair({0.9: 6.0}).update(3.0)["b"].range_bounds is None


def test_the_bounds_widen_with_the_travel_since_the_range_also_in_a_prediction():
    localizer = pair({2.0: 7.0}, speed=0.5)
    assert localizer.update(3.0)["b"].range_bounds == pytest.approx((6.5 - MARGIN, 7.5 + MARGIN), abs=0.02)
    assert localizer.predict(3.4)["b"].range_bounds == pytest.approx((6.3 - MARGIN, 7.7 + MARGIN), abs=0.02)


def test_the_bounds_are_horizontal_and_allow_for_the_antennas():
    heights = [Height("b", stamp, 7.0, 0.01) for stamp in (0.0, 3.0)]
    peer = pair({3.0: 10.0}, more=heights, antennas={"b": (0.3, 0.4, 1.0)}, priors={"height_offset": 0}).update(3.0)[
        "b"
    ]
    expected = [((10.0 + sign * MARGIN) ** 2 - 8.0**2) ** 0.5 + sign * 0.5 for sign in (-1, 1)]
    assert peer.range_bounds == pytest.approx(expected)


def test_the_distance_covers_an_obstacle_that_was_there_from_the_start():
    localizer = Localizer("a")
    for k in range(1, 41):
        for robot in "ab":
            localizer.add(Odometry(robot, (k - 1) / 5, k / 5, 0.0, 0.0))
        localizer.add(Range("a", "b", k / 5, 12.0 + 2.0 + 0.02 * (-1) ** k, 0.1))
    peer = localizer.update(8.0)["b"]
    assert peer.distance == pytest.approx(14.0, abs=0.1)
    assert 2.0 / 3 < peer.distance_sigma < 1.0


def test_the_json_form_and_a_pickle_keep_the_distance():
    estimate = pair({3.0: 1.4}).update(3.0)
    encoded = estimate.peers
    for peer in (encoded["b"], encoded["b"], pickle.loads(pickle.dumps(estimate))["b"]):
        assert (peer.distance, peer.distance_sigma) == (estimate["b"].distance, estimate["b"].distance_sigma)


@pytest.mark.parametrize("settings", [{}, {"odometry": {"b": "none"}}])
def test_a_peer_or_a_tag_without_odometry_is_bounded_by_its_top_speed(settings):
    localizer = Localizer("a", Configuration(devices={"b": {"maximum_speed": 0.5}} if settings else {}, **settings))
    speed = 0.5 if settings else 1.0
    for k in range(40):
        localizer.add(Odometry("a", k / 10, (k + 1) / 10, 0.0, 0.0))
    localizer.add(Range("a", "b", 0.0, 3.0, 0.1))
    peer = localizer.update(0.5)["b"]
    assert peer.pose is None
    assert peer.range_bounds == pytest.approx((3.0 - MARGIN - 0.5 * speed, 3.0 + MARGIN + 0.5 * speed))
    assert localizer.predict(0.9)["b"].range_bounds[0] == pytest.approx(3.0 - MARGIN - 0.9 * speed)


def test_a_robot_without_its_own_odometry_has_bounds():
    localizer = Localizer("a")
    localizer.add(Odometry("b", 0.0, 1.0, 0.0, 0.0))
    localizer.add(Range("a", "b", 0.8, 3.0, 0.1))
    assert localizer.update(1.0)["b"].range_bounds == pytest.approx((2.8 - MARGIN, 3.2 + MARGIN))

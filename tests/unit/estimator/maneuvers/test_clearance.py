"""Maneuvers are shortened, slowed or blocked so that robots keep their distance."""

from math import pi
from types import SimpleNamespace

import numpy as np
import pytest

from dgorl import Configuration
from dgorl.estimate import Blocked, Maneuver
from dgorl.estimator.maneuvers.clearance import is_clear, keep_clear, shortest_duration
from dgorl.estimator.maneuvers.situation import UNIDENTIFIED, Link
from dgorl.estimator.optimization.graph.propagation import Relative
from dgorl.estimator.output.maneuver_text import SLOWEST_M_S
from dgorl.estimator.store.segments import SegmentKey

A, B, C = (SegmentKey(name, 0, 0.0) for name in "abc")
BEACON = SegmentKey("beacon", 0, 0.0, beacon=True)
CLEARANCE = Configuration().maneuvers.clearance
REST = (0.0, 0.0, 0.0)
DRIVE = Maneuver(0.5, 0.0, 8.0)


def situation(gap, *, age=0.0, own=REST, other=REST, poses=(), variances=REST, peer=B, estimated=99.0):
    """Return two robots whose range exceeded the clearance by ``gap`` meters. A motion must be safe for 2 s."""
    covariance = np.diag(variances)
    return SimpleNamespace(
        configuration=Configuration(period=1.0),
        clearance=CLEARANCE,
        twists={A: own, peer: other, C: REST},
        links={(A, peer): Link(CLEARANCE + gap, age, 0.01)},
        estimated_distances=lambda limit: {(A, peer): CLEARANCE + estimated} if CLEARANCE + estimated < limit else {},
        hypotheses=lambda *_: [(1.0, Relative(np.array(pose), covariance, covariance)) for pose in poses],
        maximum_turn_rate=lambda _, speed: 2 * abs(speed),
    )


@pytest.mark.parametrize(("period", "duration"), [(0.1, 1.0), (1.5, 3.0)])
def test_a_motion_must_be_safe_beyond_the_next_update(period, duration):
    assert shortest_duration(SimpleNamespace(configuration=Configuration(period=period))) == duration


@pytest.mark.parametrize("sign", [1, -1])
@pytest.mark.parametrize(
    ("gap", "expected"),
    [(5.0, (0.5, 0.8, 8.0)), (2.0, (0.5, 0.8, 4.0)), (0.4, (0.2, 0.4, 2.0)), (-0.1, (0.0, 0.0, 8.0))],
)
def test_a_motion_is_first_shortened_then_slowed_and_then_blocked(gap, expected, sign):
    safe = keep_clear(situation(gap), {A: Maneuver(sign * 0.5, sign * 0.8, 8.0)})[A]
    assert (sign * safe.v, sign * safe.omega, safe.duration) == pytest.approx(expected)
    assert isinstance(safe, Blocked) == (gap < 0)


def test_an_old_range_leaves_less_room():
    moving = situation(4.0, age=2.0, own=(0.25, 0.0, 0.0), other=(0.3, 0.4, 0.9))
    assert keep_clear(moving, {A: DRIVE})[A].duration == pytest.approx(2.5)


@pytest.mark.parametrize(("measured", "estimated"), [(2.0, 3.0), (3.0, 2.0)])
def test_the_shorter_of_the_measured_and_the_estimated_distance_counts(measured, estimated):
    assert keep_clear(situation(measured, estimated=estimated), {A: DRIVE})[A].duration == pytest.approx(4.0)


def test_the_speed_of_the_peer_takes_up_room():
    assert keep_clear(situation(1.0, other=(0.3, 0.0, 0.0)), {A: DRIVE})[A].v == pytest.approx(0.2)
    assert [each.v for each in keep_clear(situation(1.0), {A: DRIVE, B: DRIVE}).values()] == pytest.approx([0.25] * 2)


def test_distant_robots_are_checked_for_the_longest_maneuver():
    planned = {A: DRIVE, B: DRIVE, C: Maneuver(0.1, 0.0, 1.0)}
    assert not is_clear(situation(7.9), planned)
    assert is_clear(situation(8.1), planned)
    assert not is_clear(situation(19.0, other=(0.0, 2.0, 0.0)), {A: DRIVE})


def test_a_planned_stop_is_not_reported_as_blocked():
    assert not isinstance(keep_clear(situation(-0.1), {A: Maneuver(0.0, 0.5, 8.0)})[A], Blocked)


def test_retreating_pairs_and_bystanders_limit_nothing():
    assert keep_clear(situation(-0.1), {A: DRIVE}, [(A, B)]) == {A: DRIVE}
    assert is_clear(situation(-0.1), {C: DRIVE})


def test_an_unidentified_device_slows_a_motion_but_does_not_rule_out_its_plan():
    near = situation(0.4, peer=UNIDENTIFIED)
    assert is_clear(near, {A: DRIVE})
    assert keep_clear(near, {A: DRIVE})[A].v == pytest.approx(0.2)


@pytest.mark.parametrize("gap", [0.4, -0.1])
def test_close_robots_keep_their_speed_only_if_every_hypothesis_parts_them(gap):
    behind, ahead = ((sign * (CLEARANCE + gap), 0.0, 0.0) for sign in (-1, 1))
    assert keep_clear(situation(gap, poses=[behind]), {A: DRIVE})[A] == (0.5, 0.0, 2.0)
    assert keep_clear(situation(gap, poses=[behind, ahead]), {A: DRIVE})[A].v < 0.21


@pytest.mark.parametrize(("aside", "expected"), [(0.5, False), (0.7, True)])
def test_a_robot_may_pass_another_at_the_clearance(aside, expected):
    passing = situation(np.hypot(2.0, aside) - CLEARANCE, poses=[(2.0, aside, 0.0)])
    assert is_clear(passing, {A: DRIVE}) == expected


@pytest.mark.parametrize(("distance", "expected"), [(8.5, False), (8.7, True)])
def test_an_oncoming_peer_is_assumed_to_keep_its_velocity(distance, expected):
    oncoming = situation(distance - CLEARANCE, other=(0.5, 0.0, 0.0), poses=[(distance, 0.0, pi)])
    assert is_clear(oncoming, {A: DRIVE}) == expected


def test_only_the_duration_of_the_maneuver_is_checked():
    assert is_clear(situation(2.1, other=(0.25, 0.0, 0.0), poses=[(2.7, 0.0, 0.0)]), {A: DRIVE})


@pytest.mark.parametrize("peer", [B, BEACON])
def test_a_pose_without_a_heading_is_enough_only_for_a_beacon(peer):
    vague = situation(0.4, poses=[(-1.0, 0.0, 0.0)], variances=(1e-4, 1e-4, 4.0), peer=peer)
    assert is_clear(vague, {A: DRIVE}) == peer.beacon


def test_enough_distance_needs_no_pose():
    assert is_clear(situation(CLEARANCE), {A: Maneuver(0.5, 0.0, 2 * CLEARANCE)})


def test_only_a_motion_that_falls_below_the_slowest_speed_is_blocked():
    crawl = {A: Maneuver(SLOWEST_M_S, 0.0, 8.0)}
    assert isinstance(keep_clear(situation(-0.1), crawl)[A], Blocked)
    assert not isinstance(keep_clear(situation(5.0), crawl)[A], Blocked)


def test_the_order_of_the_links_does_not_matter():
    three = situation(1.0)
    three.links[B, C] = Link(CLEARANCE + 0.4, 0.0, 0.01)
    planned = dict.fromkeys((A, B, C), DRIVE)
    expected = keep_clear(three, planned)
    three.links = dict(reversed(three.links.items()))
    assert keep_clear(three, planned) == expected

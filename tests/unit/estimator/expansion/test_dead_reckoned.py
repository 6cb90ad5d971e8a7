"""Dead-reckoned poses weigh the hypotheses of a merge after a split, and give it an initial guess."""

import numpy as np
import pytest

from dgorl import se2
from dgorl.estimator.expansion.dead_reckoned import Tie, orient_parked, place_by_ties, select_ties, weigh_ties
from dgorl.estimator.expansion.hypotheses import probabilities
from dgorl.estimator.optimization.graph.component import Component, DeadReckonedPose, PoseSequence
from dgorl.estimator.store.segments import SegmentKey

MIRRORED = np.array([[[0.0, 0.0, 0.0], [20.0, 30.0, 1.0]], [[0.0, 0.0, 0.0], [20.0, -30.0, -1.0]]])
TANGENT = np.diag([10.0, 10.0, 0.2]) ** 2


def odds_given(dead_reckoned):
    return probabilities(weigh_ties([Tie(0, 1, np.array(dead_reckoned), TANGENT)], MIRRORED, np.zeros((2, 6, 6)), 50.0))


def test_a_dead_reckoned_pose_rules_out_the_mirror_image():
    assert odds_given([28.0, 22.0, 1.2])[0] > 0.999


def test_a_dead_reckoned_pose_that_fits_no_hypothesis_favors_none():
    assert odds_given([-150.0, 90.0, 2.5]) == pytest.approx([0.5, 0.5])


def test_two_bodies_are_tied_once_by_their_most_certain_pair():
    a, b, c, absent = (SegmentKey(name, 0, 0.0) for name in "abcd")
    pairs = ((a, b, 0.1), (a, c, 3.0), (b, c, 2.0), (a, absent, 1.0))
    known = [DeadReckonedPose(one, other, np.zeros(3), factor * TANGENT) for one, other, factor in pairs]
    assert [tie[:2] for tie in select_ties(known, [a, b, c], np.array([0, 0, 1]))] == [(1, 2)]


def test_the_initial_guess_moves_whole_bodies_to_their_dead_reckoned_poses():
    poses = np.random.default_rng(0).normal(size=(6, 3))
    newest = np.array([1, 3, 5])
    ties = [Tie(1, 2, np.array([5.0, 1.0, 0.5]), TANGENT), Tie(0, 2, np.array([-9.0, 2.0, 2.0]), TANGENT)]
    placed = place_by_ties(ties, poses, np.repeat([0, 1, 2], 2), newest)
    for tie in ties:
        assert se2.between(placed[newest[tie.a]], placed[newest[tie.b]]) == pytest.approx(tie.pose)
    assert se2.between(placed[::2], placed[1::2]) == pytest.approx(se2.between(poses[::2], poses[1::2]))


@pytest.mark.parametrize(("heading_sigma", "heading"), [(0.05, 1.7), (1.0, -2.0)])
def test_a_parked_robot_gets_its_dead_reckoned_heading_if_that_is_accurate(heading_sigma, heading):
    parked, driving = (SegmentKey(name, 0, 0.0) for name in "ab")
    paths = {parked: np.array([[5.0, 5.0, -2.0]] * 2), driving: np.array([[0.0, 0.0, 0.0], [3.0, 1.0, 0.7]])}
    merged = Component({key: PoseSequence(0, poses) for key, poses in paths.items()})
    first = {key: PoseSequence(0, poses[:1]) for key, poses in paths.items()}
    start = Component(first, covariance=np.diag([0.1, 0.1, 100.0, 0.1, 0.1, 0.01]))
    dead_reckoned = DeadReckonedPose(
        parked, driving, np.array([9.0, 9.0, -1.0]), np.diag([12.0, 12.0, heading_sigma]) ** 2
    )
    found = orient_parked(start, merged, [dead_reckoned])
    assert found.sequences[parked].poses[0] == pytest.approx([5.0, 5.0, heading])
    assert (found.covariance[2, 2] < 0.02) == (heading_sigma < 0.1)

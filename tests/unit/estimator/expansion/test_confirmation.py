"""A relative pose is accepted only if the same pose was found twice, for robots that nothing blames."""

import numpy as np

from dgorl.estimator.expansion.agreement import has_same_position
from dgorl.estimator.expansion.hypotheses import Hypothesis, HypothesisSet
from dgorl.estimator.graph.component import Component, PoseSequence
from dgorl.estimator.store.segments import SegmentKey

A, B = (SegmentKey(name, 0, 0.0) for name in "ab")


def pair_at(pose, keyframes):
    return Component({A: PoseSequence(0, np.zeros((keyframes, 3))), B: PoseSequence(0, np.tile(pose, (keyframes, 1)))})


def test_a_pose_that_has_moved_is_not_confirmed():
    old = pair_at([10.0, 0.0, 0.0], 10)
    assert has_same_position(old, pair_at([10.0, 0.5, 0.0], 20), (A, B))
    assert not has_same_position(old, pair_at([0.0, 10.0, 0.0], 20), (A, B))


def test_the_arbitrary_heading_of_a_stationary_robot_does_not_prevent_confirmation():
    assert has_same_position(pair_at([10.0, 0.0, 0.0], 10), pair_at([10.0, 0.0, 2.0], 20), (A, B))


def test_a_blamed_robot_is_never_accepted():
    component = pair_at([10.0, 0.0, 0.0], 10)

    def accepted(*unfit):
        hypotheses = (Hypothesis(component, 0.0, 1.0, component, 0.0),)
        return HypothesisSet(0, ((A,), (B,)), hypotheses, {(A, B): 9}, unfit=frozenset(unfit)).accepted_pairs

    assert accepted() == [(A, B)]
    assert not accepted(B)

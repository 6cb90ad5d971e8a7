"""A relative pose is accepted only if the same pose was found twice, for robots that nothing blames."""

import numpy as np
import pytest

from dgorl.estimator.expansion.agreement import has_same_position
from dgorl.estimator.expansion.beam import _count_confirmations
from dgorl.estimator.expansion.hypotheses import Hypothesis, HypothesisSet
from dgorl.estimator.optimization.graph.component import WORLD_POSES, Component, PoseSequence
from dgorl.estimator.store.segments import WORLD_KEY, SegmentKey

A, B = (SegmentKey(name, 0, 0.0) for name in "ab")


def pair_at(pose, keyframes):
    return Component({A: PoseSequence(0, np.zeros((keyframes, 3))), B: PoseSequence(0, np.tile(pose, (keyframes, 1)))})


def test_a_pose_that_has_moved_is_not_confirmed():
    old = pair_at([10.0, 0.0, 0.0], 10)
    assert has_same_position(old, pair_at([10.0, 0.5, 0.0], 20), (A, B))
    assert not has_same_position(old, pair_at([0.0, 10.0, 0.0], 20), (A, B))


def test_the_arbitrary_heading_of_a_stationary_robot_does_not_prevent_confirmation():
    assert has_same_position(pair_at([10.0, 0.0, 0.0], 10), pair_at([10.0, 0.0, 2.0], 20), (A, B))


@pytest.mark.parametrize(("world", "count"), [({}, 1), ({WORLD_KEY: WORLD_POSES}, 0)])
def test_a_turn_around_a_parked_robot_is_another_solution_only_if_that_robot_has_a_world_pose(world, count):
    poses = [10.0, 0.0, 0.0], [0.0, 10.0, np.pi / 2]
    old, turned = (Component({**pair_at(pose, 10).sequences, **world}) for pose in poses)
    before = HypothesisSet(0, ((A, *world), (B,)), (Hypothesis(old, 0.0, 1.0, old, 0.0),), {(A, B): 1})
    assert _count_confirmations(before, old, (A, B)) == 1
    assert _count_confirmations(before, turned, (A, B)) == count


def test_a_blamed_robot_is_never_accepted():
    component = pair_at([10.0, 0.0, 0.0], 10)

    def accepted(*unfit):
        hypotheses = (Hypothesis(component, 0.0, 1.0, component, 0.0),)
        return HypothesisSet(0, ((A,), (B,)), hypotheses, {(A, B): 9}, unfit=frozenset(unfit)).accepted_pairs

    assert accepted() == [(A, B)]
    assert not accepted(B)

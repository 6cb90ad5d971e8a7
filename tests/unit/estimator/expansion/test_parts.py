"""A team that is too large for one search is split into parts that are searched separately.

A large component takes part through an excerpt: a few of its trajectory segments with their marginal prior.
"""

from itertools import pairwise

import numpy as np
import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from dgorl import se2
from dgorl.estimator.expansion.hypotheses import Hypothesis, HypothesisSet
from dgorl.estimator.expansion.parts import Parts
from dgorl.estimator.expansion.tuning import SEARCH
from dgorl.estimator.formation.tuning import OBSERVABILITY
from dgorl.estimator.optimization.graph.component import Component, PoseSequence, Prior
from dgorl.estimator.optimization.graph.marginalization import excerpt
from dgorl.estimator.optimization.graph.tuning import GRAPH
from dgorl.estimator.store.segments import SegmentKey
from tests.support.twin import random_information


def key(k: int) -> SegmentKey:
    return SegmentKey(f"r{k:03d}", 0, 0.0)


def component(*robots: int) -> Component:
    return Component({key(k): PoseSequence(0, np.zeros((2, 3))) for k in robots})


@st.composite
def linked_components(draw):
    """Draw components of 1 to 20 segments and a connected measurement graph between them."""
    sizes = draw(st.lists(st.one_of(st.just(1), st.integers(1, 20)), min_size=2, max_size=30))
    ends = np.cumsum([0, *sizes])
    components = [component(*range(a, b)) for a, b in pairwise(ends)]
    rng = np.random.default_rng(draw(st.integers(0, 2**32)))
    pairs = [(int(rng.integers(0, b)), b) for b in range(1, len(sizes))]
    pairs += [tuple(sorted(rng.choice(len(sizes), 2, replace=False))) for _ in range(draw(st.integers(0, 60)))]
    link_counts = {}
    for a, b in pairs:
        on_a, on_b = (key(int(rng.integers(ends[k], ends[k + 1]))) for k in (a, b))
        link_counts[on_a, on_b] = int(rng.integers(OBSERVABILITY.min_link_measurements, 30))
    return components, link_counts


def choose_parts(
    components, link_counts, previous=(), checkpoint=0, still_valid=lambda hypothesis_set, segments: segments
):
    parts = Parts(components, range(len(components)), link_counts)
    return list(parts.choose(previous, checkpoint, still_valid))


@pytest.mark.long
@settings(max_examples=200, deadline=None)
@given(linked_components())
def test_parts_are_small_connected_and_do_not_share_single_segments(case):
    components, link_counts = case
    result = [part for part, _ in choose_parts(components, link_counts)]
    assert result
    singles = {k for k, c in enumerate(components) if len(c.segments) == 1}
    used_singles: list[int] = [k for part in result for k in part if k in singles]
    assert len(used_singles) == len(set(used_singles))
    component_of = {t: k for k, c in enumerate(components) for t in c.segments}
    pair_counts: dict[frozenset[int], int] = {}
    for (a, b), count in link_counts.items():
        pair = frozenset((component_of[a], component_of[b]))
        pair_counts[pair] = pair_counts.get(pair, 0) + count
    for part in result:
        assert len(part) >= 2
        assert sum(map(len, part.values())) <= GRAPH.max_part_segments
        assert all(keys <= set(components[k].segments) for k, keys in part.items())
        assert all(len(keys) <= SEARCH.max_excerpt_segments for keys in part.values())
        reached = {min(part)}
        while grown := {k for k in part if any(frozenset((k, o)) in pair_counts for o in reached)} - reached:
            reached |= grown
        assert reached == part.keys()
    # A component outside all parts is linked only to single segments that are already in a part.
    for pair in pair_counts:
        left = pair - {k for part in result for k in part}
        assert not left or pair - left <= singles
        assert len(left) < 2


@settings(max_examples=50, deadline=None)
@given(linked_components(), st.integers(0, 2**32))
def test_parts_do_not_depend_on_the_order_of_the_links(case, seed):
    components, link_counts = case
    rows = list(link_counts.items())
    order = np.random.default_rng(seed).permutation(len(rows))
    assert choose_parts(components, dict(rows[k] for k in order)) == choose_parts(components, link_counts)


def hypothesis_set(segments: list[int], first_checkpoint: int) -> HypothesisSet:
    full = component(*segments)
    return HypothesisSet(0, (), (Hypothesis(full, 0.0, 1.0, full, 0.0),), first_checkpoint=first_checkpoint)


def test_a_part_persists_and_adds_linked_robots_until_its_lifetime_ends():
    components = [component(k) for k in range(16)]
    link_counts = {(key(a), key(b)): 20 - b for a in range(16) for b in range(a + 1, 16)}
    previous_set = hypothesis_set([10, 11, 12], first_checkpoint=3)
    (first, before), *others = choose_parts(components, link_counts, [previous_set], 4)
    assert before is previous_set
    assert {10, 11, 12} < first.keys()
    assert len(first) == GRAPH.max_part_segments
    assert all(old is None for _, old in others)
    assert all(
        old is None
        for _, old in choose_parts(components, link_counts, [previous_set], 3 + SEARCH.part_lifetime_checkpoints)
    )


def test_a_part_keeps_its_other_segments_when_one_drops_out():
    components = [component(k) for k in range(14)]
    link_counts = {(key(a), key(b)): 9 for a in range(14) for b in range(a + 1, 14)}
    previous_set = hypothesis_set(list(range(12)), first_checkpoint=0)
    (first, _), *_ = choose_parts(components, link_counts, [previous_set], 1, lambda c, segments: segments - {key(0)})
    assert key(0) in {
        t
        for part, _ in choose_parts(components, link_counts, [previous_set], 1)
        for keys in part.values()
        for t in keys
    }
    assert {key(k) for k in range(1, 12)} <= {t for keys in first.values() for t in keys}


@pytest.mark.parametrize("kept", [(0, 1), (0, 2, 4), (1, 3), (4, 2, 3)])
def test_an_excerpt_keeps_the_relative_poses_and_their_covariance(kept):
    """The result matches the dense covariance of all poses, with the original reference or another one."""
    rng = np.random.default_rng(len(kept))
    poses = rng.normal(size=(5, 3)) * (10.0, 10.0, 1.0)
    relative = se2.between(poses[0], poses[1:])
    information = random_information(rng, 1, 12)[0]
    full = Component(
        {key(k): PoseSequence(7, poses[k : k + 1]) for k in range(5)},
        (Prior(7, key(0), tuple(key(k) for k in range(1, 5)), relative, information, np.zeros(12)),),
    )
    (prior,) = excerpt(full, {key(k) for k in kept}).priors
    order = [int(k.robot[1:]) for k in (prior.reference, *prior.members)]
    assert sorted(order) == sorted(kept)
    np.testing.assert_allclose(prior.relative, se2.between(poses[order[0]], poses[order[1:]]), atol=1e-12)
    jacobian = np.zeros((3 * len(order) - 3, 12))  # New relative poses with respect to the original ones.
    for row, k in enumerate(order[1:]):
        rows = slice(3 * row, 3 * row + 3)
        if k:
            jacobian[rows, 3 * k - 3 : 3 * k] = np.eye(3)
        if order[0]:
            back = se2.adjoint(se2.between(poses[k], poses[order[0]]))
            jacobian[rows, 3 * order[0] - 3 : 3 * order[0]] -= back
    covariance = jacobian @ np.linalg.inv(information) @ jacobian.T
    # A random information matrix can be so ill-conditioned that two inversions leave only seven digits.
    np.testing.assert_allclose(np.linalg.inv(prior.information), covariance, atol=1e-6 * np.abs(covariance).max())


def test_an_excerpt_keeps_the_optimum_of_a_prior_with_a_nonzero_gradient():
    """The new gradient is the one with the removed poses at their optimum."""
    rng = np.random.default_rng(8)
    relative, information, gradient = rng.normal(size=(3, 3)), random_information(rng, 1, 9)[0], rng.normal(size=9)
    full = Component(
        {key(k): PoseSequence(0, np.zeros((1, 3))) for k in range(4)},
        (Prior(0, key(0), (key(1), key(2), key(3)), relative, information, gradient),),
    )
    (prior,) = excerpt(full, {key(0), key(1), key(3)}).priors
    best = -np.linalg.solve(information, gradient).reshape(3, 3)
    result = -np.linalg.solve(prior.information, prior.gradient).reshape(2, 3)
    np.testing.assert_allclose(result, best[[0, 2]], atol=1e-10)


def test_removing_a_segment_without_information_leaves_the_prior_unchanged():
    rng = np.random.default_rng(9)
    information = np.zeros((6, 6))
    information[:3, :3] = random_information(rng, 1, 3)[0]
    full = Component(
        {key(k): PoseSequence(0, np.zeros((1, 3))) for k in range(3)},
        (Prior(0, key(0), (key(1), key(2)), rng.normal(size=(2, 3)), information, np.zeros(6)),),
    )
    (prior,) = excerpt(full, {key(0), key(1)}).priors
    np.testing.assert_array_equal(prior.information, information[:3, :3])


def test_an_excerpt_of_all_segments_is_the_component():
    full = component(1, 2, 3)
    assert excerpt(full, full.sequences.keys()) is full

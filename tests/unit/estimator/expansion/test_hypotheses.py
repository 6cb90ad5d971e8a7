"""Distinct optima, their probabilities and agreement, and when a relative pose is well determined."""

import numpy as np
import pytest

from dgorl import se2
from dgorl.estimator.expansion.agreement import agreement, pair_relative, select_distinct
from dgorl.estimator.expansion.hypotheses import concatenate_optima, distinct, probabilities, select_new_optima
from dgorl.estimator.expansion.hypothesis_graph import Optima
from dgorl.estimator.expansion.tuning import SEARCH
from dgorl.estimator.optimization.graph.propagation import Relative
from dgorl.estimator.output.modes import find_modes, published_probabilities
from dgorl.estimator.output.tuning import OUTPUT
from dgorl.estimator.store.segments import SegmentKey
from tests.support.twin import random_information

Array = np.ndarray


def one_robot(positions: Array, sigma: Array | float, mass: Array) -> Optima:
    """Return optima of two segments, with the second at ``positions`` (B, 3) and ``sigma`` on every coordinate."""
    count = len(positions)
    relative = np.zeros((count, 2, 3))
    relative[:, 1] = positions
    covariance = np.zeros((count, 6, 6))
    covariance[:, 3:, 3:] = np.asarray(sigma)[..., None, None] ** 2 * np.eye(3) * np.ones((count, 1, 1))
    mass = np.asarray(mass, dtype=float)
    return Optima(relative.copy(), -mass, mass, relative, covariance, np.zeros((count, 0)), 0.0 * covariance)


def along_x(*x: float) -> Array:
    return np.column_stack([x, np.zeros((len(x), 2))])


# ---- distinct optima ----


def test_optima_within_three_sigma_are_duplicates():
    poses = along_x(
        0.0,
        SEARCH.same_optimum_sigmas - 0.01,
        SEARCH.same_optimum_sigmas + 0.01,
        2 * SEARCH.same_optimum_sigmas + 0.005,
    )[:, None]
    covariance = np.broadcast_to(np.eye(3), (4, 3, 3))
    assert select_distinct(poses, covariance, np.arange(4), 9) == [0, 2]
    assert select_distinct(poses, covariance, np.array([1, 0, 2, 3]), 9) == [1, 3]
    assert select_distinct(poses, covariance, np.array([1, 3]), 1) == [1]
    assert select_distinct(poses, covariance, np.zeros(0, np.int64), 9) == []


def test_the_distance_uses_the_covariance_of_the_better_optimum():
    poses = along_x(0.0, 2.0)[:, None]
    covariance = np.array([np.eye(3), 0.01 * np.eye(3)])
    assert select_distinct(poses, covariance, np.array([0, 1]), 9) == [0]
    assert select_distinct(poses, covariance, np.array([1, 0]), 9) == [1, 0]


@pytest.mark.parametrize("seed", range(3))
def test_selection_is_greedy_by_mahalanobis_distance(seed):
    rng = np.random.default_rng(seed)
    poses = rng.normal(size=(30, 2, 3)) * [1.0, 1.0, 2.0]
    covariance = np.linalg.inv(random_information(rng, 30, 6)) * 3
    order, kept = rng.permutation(30), []
    for b in order.tolist():
        inverse = [np.linalg.inv(covariance[k]) for k in kept]
        steps = [se2.between(poses[k], poses[b]).ravel() for k in kept]
        if all(d @ h @ d > SEARCH.same_optimum_sigmas**2 for d, h in zip(steps, inverse, strict=True)):
            kept.append(b)
    assert 1 < len(kept) < len(order)
    assert select_distinct(poses, covariance, order, 99) == kept
    assert select_distinct(poses, covariance, order, 2) == kept[:2]


# ---- pruning of hypotheses ----


def test_pruning_keeps_the_best_distinct_optima_within_the_pruning_margin():
    spread = along_x(*(10.0 * k for k in range(12)))
    mass = -np.arange(12.0)
    kept = distinct(one_robot(spread, 1.0, mass))
    np.testing.assert_array_equal(kept.mass, mass[: SEARCH.max_hypotheses])
    doubled = distinct(one_robot(along_x(0, 50, 0.1, 50.1), 1.0, [-1.0, -5.0, 0.0, -6.0]))
    np.testing.assert_array_equal(doubled.mass, [0.0, -5.0])
    pruned = distinct(
        one_robot(along_x(0, 50, 100), 1.0, [0.0, -SEARCH.pruning_margin + 0.1, -SEARCH.pruning_margin - 0.1])
    )
    np.testing.assert_array_equal(pruned.mass, [0.0, -SEARCH.pruning_margin + 0.1])


def test_an_optimum_is_new_if_it_is_distinct_or_improves_on_a_known_one():
    known = one_robot(along_x(0, 50), 1.0, [-3.0, -4.0])
    candidates, masses = (
        along_x(50.5, 100, 0.5, 150, 200),
        [-4.0 + SEARCH.tie_margin / 2, -1.0, -2.0, -0.5, -SEARCH.coarse_pruning_margin - 1],
    )
    result = one_robot(candidates, 1.0, masses)
    np.testing.assert_array_equal(select_new_optima(known, result, 9).relative[:, 1, 0], [150, 100, 0.5])
    np.testing.assert_array_equal(select_new_optima(known, result, 1).mass, [-0.5])
    assert len(select_new_optima(known, known, 9).mass) == 0
    assert len(concatenate_optima(known, result).mass) == 7


def test_probabilities_are_a_softmax_that_does_not_overflow():
    np.testing.assert_allclose(probabilities(np.log([0.2, 0.5, 0.3])), [0.2, 0.5, 0.3])
    np.testing.assert_allclose(probabilities(np.array([1e6, 1e6 - np.log(3), -1e6])), [0.75, 0.25, 0.0])
    assert probabilities(np.array([-5e5])) == [1.0]


def test_agreement_sums_the_hypotheses_with_the_same_relative_pose():
    """The hypotheses differ in the third segment. All but the last agree on the first two segments."""
    relative = np.zeros((4, 3, 3))
    relative[:, 1, 0] = [5.0, 5.2, 5.1, 9.0]
    relative[:, 2, 1] = [3.0, -3.0, -3.0, 3.0]
    covariance = np.zeros((4, 9, 9))
    covariance[:, 3:, 3:] = 0.01 * np.eye(6)
    optima = Optima(relative, np.zeros(4), np.zeros(4), relative, covariance, np.zeros((4, 0)), 0.0 * covariance)
    probability = np.array([0.4, 0.3, 0.2, 0.1])
    assert agreement(optima, probability, 0, 1) == pytest.approx(0.9)
    assert agreement(optima, probability, 0, 2) == pytest.approx(0.5)
    assert agreement(optima, probability, 1, 2) == pytest.approx(0.4)


@pytest.mark.parametrize("seed", range(3))
def test_the_covariance_of_a_pair_matches_samples(seed):
    """The samples of T_a_b come from small right perturbations of both segments."""
    rng = np.random.default_rng(seed)
    poses = rng.uniform(-3, 3, (3, 3))
    covariance = np.linalg.inv(random_information(rng, 1, 9)[0]) * 1e-6
    T_a_b, spread = pair_relative(poses, covariance, 2, 1)
    draws = rng.multivariate_normal(np.zeros(9), covariance, 40000).reshape(-1, 3, 3)
    moved = se2.compose(poses, draws)
    step = se2.between(T_a_b, se2.between(moved[:, 2], moved[:, 1]))
    scale = np.sqrt(np.outer(np.diag(spread), np.diag(spread)))
    np.testing.assert_allclose(np.cov(step.T) / scale, spread / scale, atol=0.03)


# ---- candidate poses of a peer ----

PEER, OTHER = SegmentKey("r2", 0, 0.0), SegmentKey("r3", 0, 0.0)


def hypothesis(probability: float, x: float, theta: float = 0.0):
    covariance = np.diag([0.04, 0.04, 0.01])
    return probability, {PEER: Relative(np.array([x, 0.0, theta]), covariance, covariance)}


def test_hypotheses_with_the_same_peer_pose_are_merged():
    possible = [hypothesis(0.4, 1.0), hypothesis(0.3, 5.0), hypothesis(0.2, 5.3), hypothesis(0.1, 1.2)]
    candidates = find_modes(PEER, possible)
    assert [candidate.probability for candidate in candidates] == pytest.approx([0.495, 0.495])
    assert sorted(candidate.pose[0] for candidate in candidates) == [1.0, 5.0]
    assert find_modes(OTHER, possible) == ()


def test_candidate_poses_are_sorted_and_headings_wrap():
    possible = [hypothesis(0.4, 1.0), hypothesis(0.35, 5.0, np.pi - 0.05), hypothesis(0.25, 5.0, -np.pi + 0.05)]
    candidates = find_modes(PEER, possible)
    assert [candidate.probability for candidate in candidates] == pytest.approx(
        published_probabilities(np.array([0.6, 0.4]))
    )
    assert candidates[0].pose[0] == 5.0
    assert possible[1][1][PEER][0][2] == np.pi - 0.05


def test_published_probabilities_are_conservative_and_allow_for_a_missed_pose():
    for p in (0.6, 0.9, 0.98, 0.999, 1.0):
        best, other = published_probabilities(np.array([p, 1 - p]))
        assert best + other == pytest.approx(1 - OUTPUT.missed_mode_probability)
        assert other <= best < p
    # For log odds of 4 ± 2, expect the mean of the logistic function, reduced by the probability of a miss.
    odds = 4.0 + OUTPUT.log_odds_sigma * np.random.default_rng(0).normal(size=200_000)
    p = 1 / (1 + np.exp(-4.0))
    assert published_probabilities(np.array([p, 1 - p]))[0] == pytest.approx(
        (1 - OUTPUT.missed_mode_probability) * np.mean(1 / (1 + np.exp(-odds))), abs=0.02
    )

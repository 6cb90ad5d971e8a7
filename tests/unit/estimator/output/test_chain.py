"""Chaining the relative poses of several robots, with a covariance that is consistent for any correlation."""

import numpy as np
import pytest

from dgorl import Estimate, PeerEstimate, Status, chain, se2
from dgorl.estimator.optimization.graph.propagation import first_order, with_second_order

TRIALS = 500
CHI2_95 = 5.991
STEPS = [(18.0, 6.0, 0.7), (12.0, -15.0, -2.0), (20.0, 3.0, 1.1)]
"""The true pose of each robot in the frame of the previous one."""


def peer_estimate(pose, tangent, status=Status.TRACKED):
    pose, tangent = np.asarray(pose, dtype=float), np.asarray(tangent, dtype=float)
    covariance = with_second_order(pose, first_order(pose, tangent))
    return PeerEstimate(pose, covariance, status, 1.0, 0.5, tangent_covariance=tangent)


def coverage(correlation: float, sigma) -> float:
    """Return how often the 95 % ellipse contains the truth when the three steps have correlated errors."""
    random = np.random.default_rng(7)
    tangent = np.diag(np.square(sigma))
    common = random.normal(size=(TRIALS, 1, 3))
    own = random.normal(size=(TRIALS, 3, 3))
    signs = np.array([1.0, -1.0, 1.0])[:, None] if correlation < 0 else 1.0
    errors = (np.sqrt(abs(correlation)) * signs * common + np.sqrt(1 - abs(correlation)) * own) * sigma
    truth = se2.compose(se2.compose(STEPS[0], STEPS[1]), STEPS[2])
    hits = 0
    for error in errors:
        estimated = [se2.compose(step, se2.exp(e)) for step, e in zip(STEPS, error, strict=True)]
        team = {f"r{k}": {f"r{k + 1}": peer_estimate(pose, tangent)} for k, pose in enumerate(estimated)}
        result = chain(team, "r0", "r3")
        position_error = result.pose[:2] - truth[:2]
        hits += position_error @ np.linalg.solve(result.covariance[:2, :2], position_error) <= CHI2_95
    return hits / TRIALS


@pytest.mark.slow
@pytest.mark.parametrize("correlation", [-0.99, 0.0, 0.99])
@pytest.mark.parametrize("sigma", [(0.3, 0.3, 0.02), (0.2, 0.2, 0.2)], ids=["positions", "headings"])
def test_the_ellipse_covers_the_truth_for_any_correlation(correlation, sigma):
    assert coverage(correlation, np.array(sigma)) >= 0.93


def test_standard_deviations_add_up_along_the_chain():
    """Adding variances would be overconfident if every step had the same error."""
    tangent = np.diag([0.09, 0.09, 1e-6])
    team = {f"r{k}": {f"r{k + 1}": peer_estimate((10.0, 0.0, 0.0), tangent)} for k in range(3)}
    result = chain(team, "r0", "r3")
    np.testing.assert_allclose(result.pose, (30.0, 0.0, 0.0), atol=1e-12)
    assert 3 * 0.3 <= 1e-9 + np.sqrt(result.tangent_covariance[0, 0]) < 3 * 0.3 * 1.01


def test_the_least_uncertain_path_is_chosen_and_may_use_inverted_poses():
    good, bad = np.diag([0.01, 0.01, 1e-4]), np.diag([4.0, 4.0, 0.04])
    T_a_b, T_a_c = np.array((5.0, 1.0, 0.5)), np.array((-3.0, 8.0, 2.0))
    team = {
        "a": {"b": peer_estimate(T_a_b, good)},
        "c": {"a": peer_estimate(se2.inverse(T_a_c), good), "b": peer_estimate((9.0, 9.0, 0.0), bad)},
    }
    np.testing.assert_allclose(chain(team, "b", "c").pose, se2.between(T_a_b, T_a_c), atol=1e-12)
    assert chain(team, "a", "b") is team["a"]["b"], "a directly located peer needs no chain"


def test_a_robot_without_a_heading_can_only_end_a_chain():
    tangent = np.diag([0.01, 0.01, 4.0])
    team = {
        "a": {"b": peer_estimate((5.0, 0.0, 0.0), 0.01 * np.eye(3))},
        "b": {"c": peer_estimate((5.0, 0.0, 0.0), tangent, Status.POSITION)},
        "c": {"d": peer_estimate((5.0, 0.0, 0.0), 0.01 * np.eye(3))},
    }
    assert chain(team, "a", "c").status is Status.POSITION
    unreachable = chain(team, "a", "d")
    assert (unreachable.status, unreachable.pose) == (Status.ISOLATED, None)
    assert "from a to d" in unreachable.reason


def test_estimates_with_different_timestamps_are_refused():
    one, other = (Estimate(name, stamp, {}, {}, lambda: None) for name, stamp in (("a", 1.0), ("b", 1.5)))
    with pytest.raises(ValueError, match=r"a is at 1 s and b at 1\.5 s"):
        chain({"a": one, "b": other}, "a", "b")


def test_the_estimates_must_be_a_mapping_by_robot_name():
    single = Estimate("a", 0.0, {"b": peer_estimate((1.0, 0.0, 0.0), np.eye(3))}, {}, lambda: None)
    with pytest.raises(TypeError, match=r"estimates of several robots by name, .* not a's alone"):
        chain(single, "a", "b")
    for wrong in ([single], single.peers):
        with pytest.raises(TypeError, match=r"estimates of several robots by name, .* not (list|PeerEstimate)"):
            chain(wrong, "a", "b")
    assert chain({"a": single}, "a", "b") is single["b"]


def test_timestamps_may_differ_by_one_millisecond():
    def chain_apart(seconds):
        team = {name: Estimate(name, stamp, {}, {}, lambda: None) for name, stamp in (("a", 1.0), ("b", 1.0 + seconds))}
        return chain(team, "a", "b")

    assert chain_apart(0.0009).status is Status.ISOLATED
    with pytest.raises(ValueError, match="must share one timestamp"):
        chain_apart(0.0011)

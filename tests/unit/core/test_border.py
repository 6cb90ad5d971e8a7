"""Calibration parameters among the variables of a graph, and the model of blocked links."""

import numpy as np
import pytest

from dgorl import _core, se2

STEPS, ANCHORS = 80, np.array([[0.0, 0.0, 0.0], [9.0, 1.0, 0.0], [3.0, 8.0, 0.0]])
STEP = np.array([0.3, 0.0, 0.1])
POSES = np.concatenate([ANCHORS, _core.chain([4.0, 1.0, 0.0], np.tile(STEP, (STEPS - 1, 1)))])
A, B = np.repeat(np.arange(3), STEPS), np.tile(3 + np.arange(STEPS), 3)
BLOCKED = (A == 1) & (B > 22) & (B < 63)


def graph_of(excess, speed=1.0):
    """Return the graph of a robot that circles among three anchors, with four ranges per link and second."""
    graph = _core.Graph(np.array([0, 0, 0, *range(STEPS)]), np.arange(STEPS + 3) < 3)
    i = 3 + np.arange(STEPS - 1)
    steps = np.tile(STEP * [speed, 1.0, 1.0], (len(i), 1))
    graph.add_odometry(i, i + 1, steps, np.tile(1e4 * np.eye(3), (len(i), 1, 1)))
    ranges, zeros = np.hypot(*(POSES[A] - POSES[B])[:, :2].T) + excess, np.zeros((len(A), 2))
    graph.add_ranges(A, B, zeros, zeros, zeros[:, 0].copy(), ranges, np.full(len(A), 0.05), _core.CAUCHY, 2.0)
    graph.judge_stretches(np.column_stack([A, (B - 3) / 4, np.full(len(A), 0.5)]))
    return graph


def test_a_blocked_stretch_is_found_on_its_own_link():
    excess = np.random.default_rng(0).normal(0.0, 0.05, len(A)) + 0.6 * BLOCKED
    assert ((graph_of(excess).nlos_probabilities(POSES, 1) > 0.5) == BLOCKED).all()


def test_the_gradient_of_the_link_model_matches_finite_differences():
    rng = np.random.default_rng(1)
    graph, direction = graph_of(rng.normal(0.0, 0.08, len(A)) + 0.3 * BLOCKED), rng.normal(size=POSES.shape)
    direction[:3] = 0.0
    ahead, behind = (graph.cost(se2.compose(POSES, se2.exp(size * direction))) for size in (1e-7, -1e-7))
    assert graph.hessian(POSES)[1] @ direction[3:].ravel() == pytest.approx((ahead - behind) / 2e-7, rel=1e-4)


def test_a_scale_and_an_offset_are_estimated_with_the_poses_and_widen_their_covariance():
    border = _core.Border(graph_of(0.15, speed=1.1), np.zeros(2), np.eye(2))
    border.add(0, np.zeros((STEPS - 1, 1), np.int64), np.tile([0.33, 0.0, 0.0, 0.0, 0.0], (STEPS - 1, 1, 1)))
    border.add(1, np.ones((len(A), 1), np.int64), np.tile([0.0, 0.0, 0.0, 0.0, -1.0], (len(A), 1, 1)))
    poses, values, _ = border.optimize(POSES[None], np.zeros((1, 2)), True, 100, 1e-8)
    assert values[0] == pytest.approx([1 / 1.1 - 1, 0.15], abs=2e-3)
    assert np.abs(se2.between(poses[0], POSES)).max() < 5e-3
    none = np.zeros(0, np.int64)
    _, covariance, considered = border.evidence(poses, values, [STEPS + 2], none, np.zeros((0, 3)))
    given = graph_of(0.0).covariance(POSES, [STEPS + 2])
    assert np.trace(considered[0]) > 0.0
    np.testing.assert_allclose(covariance[0] - considered[0], given, rtol=0.02, atol=1e-6)

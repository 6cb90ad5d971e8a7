"""The accuracy and consistency of motion prediction for a robot whose odometry is late."""

from __future__ import annotations

import itertools
from collections.abc import Sequence

import numpy as np
import pytest

from dgorl import Odometry, _core, se2
from dgorl.configuration import Motion
from dgorl.estimator.store.segments import Trajectory, motion_values
from dgorl.evaluation.metrics import CHI2_95_2DOF
from dgorl.se2 import Array

EXACT = Motion(
    heading_per_second=0.0, heading_per_radian=0.0, heading_per_metre=0.0,
    forward_per_metre=0.0, lateral_per_metre=0.0, position_per_second=0.0,
)  # fmt: skip


def odometry_of(twists: Sequence[tuple[float, float]], length: float = 0.5, start: float = 0.0) -> list[Odometry]:
    bounds = start + length * np.arange(len(twists) + 1)
    return [Odometry("r1", a, b, v, w) for (a, b), (v, w) in zip(itertools.pairwise(bounds), twists, strict=True)]


def trajectory_of(rows: Sequence[Odometry], motion: Motion = EXACT) -> Trajectory:
    trajectory = Trajectory("r1", motion)
    trajectory.add(rows)
    return trajectory


def predict(trajectory: Trajectory, now: float, motion: Motion = EXACT) -> tuple[Array, Array]:
    """Return the predicted motion (3,) from the newest keyframe to ``now``, and its covariance (3, 3)."""
    values, core = motion_values(motion), trajectory.segments[-1].core
    poses, covariance = _core.propagate([core], now, values, np.zeros((1, 3)), np.zeros((3, 3)))
    return poses[0], covariance


def test_a_new_robot_is_predicted_with_the_configured_noise() -> None:
    """The last twist is held with a constant error. Heading uncertainty pulls the mean position toward the start."""
    trajectory = trajectory_of(odometry_of([(0.5, 0.2)] * 2))
    for age in (0.01, 0.5, 2.0, 9.0):
        pose, covariance = predict(trajectory, 1.0 + age)
        assert pose[2] == pytest.approx(0.2 * age)
        assert np.sqrt(covariance[2, 2]) == pytest.approx(0.5 * age, rel=1e-3)
        assert np.hypot(*pose[:2]) <= np.hypot(*se2.exp(np.array([0.5, 0.0, 0.2]) * age)[:2])
    pose, covariance = predict(trajectory, 1.01)
    np.testing.assert_allclose(np.sqrt(np.diag(covariance))[:2], 0.2 * 0.01, rtol=1e-2)


@pytest.mark.parametrize("length", [0.5, 1.0])
@pytest.mark.parametrize("omega", [-0.9, 0.0, 0.6])
def test_a_new_turn_is_predicted_to_continue_and_the_covariance_covers_its_end(omega: float, length: float) -> None:
    pose, covariance = predict(
        trajectory_of(odometry_of([(0.4, -0.3)] * 24 + [(0.4, omega)], length)), 25 * length + 2.0
    )
    assert pose[2] == pytest.approx(2.0 * omega, abs=0.3 * abs(omega + 0.3))
    assert abs(pose[2] - 2.0 * -0.3) < 3.5 * np.sqrt(covariance[2, 2])


def test_mean_and_covariance_match_sampled_motion() -> None:
    """A robot with little odometry is predicted with a constant twist error. Here the heading σ reaches 1 rad."""
    pose, covariance = predict(trajectory_of(odometry_of([(0.5, 0.2)] * 2)), 3.0)
    rng = np.random.default_rng(0)
    twists = np.array([0.5, 0.0, 0.2]) + rng.normal(size=(100_000, 3)) * [0.2, 0.2, 0.5]
    reached = se2.exp(2.0 * twists)
    reached[:, 2] = 2.0 * twists[:, 2]
    np.testing.assert_allclose(pose, reached.mean(axis=0), atol=0.015)
    centered = reached - reached.mean(axis=0)
    turn = np.eye(3)
    turn[:2, :2] = se2.rotation(pose[2])
    np.testing.assert_allclose(turn @ covariance @ turn.T, centered.T @ centered / len(centered), atol=0.02)


@pytest.mark.parametrize("length", [0.1, 0.5, 0.7, 1.0])
@pytest.mark.parametrize("memory", [0.0, 3.0])
def test_predictions_of_random_motion_are_consistent(length: float, memory: float) -> None:
    """The 95 % ellipses cover about 95 %, for any row length and for white or correlated turn rates."""
    keep = float(np.exp(-length / memory)) if memory else 0.0
    rng, inside, total = np.random.default_rng(1), 0, 0
    for _ in range(120):
        turns = [0.0]
        for _ in range(round(44 / length)):
            turns.append(keep * turns[-1] + float(rng.normal()) * 0.5 * np.sqrt(1 - keep**2))
        rows = odometry_of([(0.5, w) for w in turns], length)
        known = round(36 / length)
        trajectory, truth = trajectory_of(rows[:known]), trajectory_of(rows)
        for age in (0.5, 1.0, 2.0, 4.0):
            now = known * length + age
            pose, covariance = predict(trajectory, now)
            origin = trajectory.segments[0].core.newest(now)
            delta, _ = _core.odometry([truth.segments[0].core], [origin], [truth.segments[0].core.newest(now)])
            keyframe, offset = truth.segments[0].core.locate(now)
            reached = se2.compose(_core.chain(np.zeros(3), delta)[-1], offset)
            assert keyframe == truth.segments[0].core.newest(now)
            error = se2.between(pose, reached)[:2]
            inside += bool(error @ np.linalg.solve(covariance[:2, :2], error) <= CHI2_95_2DOF)
            total += 1
    assert 0.88 <= inside / total <= 0.99


def test_steady_motion_is_predicted_with_less_than_the_configured_noise() -> None:
    _, covariance = predict(trajectory_of(odometry_of([(0.3, 0.1)] * 80)), 42.0)
    assert np.sqrt(covariance[0, 0]) < 0.1 * 0.2 * 2.0
    assert np.sqrt(covariance[2, 2]) < 0.1 * 0.5 * 2.0


def test_beyond_ten_seconds_the_covariance_grows_with_the_motion_limits() -> None:
    trajectory = trajectory_of(odometry_of([(0.3, 0.1)] * 2))
    (near, small), (far, large) = predict(trajectory, 11.0), predict(trajectory, 21.0)
    np.testing.assert_allclose(near, far)
    np.testing.assert_allclose(np.diag(large - small)[:2], 10.0**2, rtol=0.01)


def test_predictions_depend_only_on_the_last_half_minute() -> None:
    """Discarded, late and duplicate rows give bit-identical predictions."""
    rng = np.random.default_rng(2)
    rows = odometry_of([(float(v), float(w)) for v, w in rng.uniform(-1, 1, (240, 2))], 0.3)
    expected = predict(trajectory_of(rows[:200]), 61.0)
    truncated = trajectory_of(rows[:150])
    truncated.forget(int(2 * (61.0 - 35.0)))
    shuffled = trajectory_of(rows[:100])
    truncated.add(rows[150:200])
    for k in (190, 120, 150, 101):
        shuffled.add(rows[k:200:2])
    shuffled.add(rows[100:200])
    for trajectory in (truncated, shuffled):
        for a, b in zip(predict(trajectory, 61.0), expected, strict=True):
            np.testing.assert_array_equal(a, b)


def test_a_bridged_gap_is_not_used_as_a_motion_sample() -> None:
    """The prediction after a gap must not be more confident than without the gap."""
    steady = odometry_of([(0.3, 0.1)] * 40)
    gap = [*odometry_of([(0.3, 0.1)] * 20), *odometry_of([(0.3, 0.1)] * 18, start=11.0)]
    (pose, small), (other, large) = predict(trajectory_of(steady), 21.0), predict(trajectory_of(gap), 21.0)
    np.testing.assert_allclose(pose, other, atol=2e-3)
    assert 1.0 < large[2, 2] / small[2, 2] < 1.3

"""The accuracy and consistency of motion prediction for a robot whose odometry is late."""

import itertools
from collections.abc import Sequence
from dataclasses import replace

import numpy as np
import pytest

from dgorl import Odometry, _core, se2
from dgorl.configuration import Motion
from dgorl.estimator.store.segments import Trajectory, motion_values
from dgorl.se2 import Array
from dgorl.tools.evaluation.metrics import CHI2_95_2DOF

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


@pytest.mark.parametrize("age", [0.1, 0.5, 2.0, 9.0])
def test_the_last_twist_is_kept_with_an_error_that_follows_from_the_limits(age: float) -> None:
    """A reversal from 0.2 rad/s to the limit of 2 rad/s is 4σ. Heading uncertainty pulls the mean toward the start."""
    pose, covariance = predict(trajectory_of(odometry_of([(0.5, 0.2)] * 2)), 1.0 + age)
    assert pose[2] == pytest.approx(0.2 * age)
    assert np.sqrt(covariance[2, 2]) == pytest.approx(2.2 / 4 * age**2 / (age + 0.05), rel=1e-3)
    assert np.hypot(*pose[:2]) <= np.hypot(*se2.exp(np.array([0.5, 0.0, 0.2]) * age)[:2])


def test_a_robot_that_keeps_changing_its_turn_rate_is_predicted_with_those_changes() -> None:
    _, covariance = predict(trajectory_of(odometry_of([(0.3, 0.8), (0.3, -0.8)] * 20)), 21.0)
    assert np.sqrt(covariance[2, 2]) == pytest.approx(1.6 / 1.05, rel=1e-3)


def test_the_configured_sigmas_can_raise_the_uncertainty() -> None:
    motion = replace(EXACT, predicted_speed_sigma=3.0, predicted_turn_rate_sigma=0.8)
    _, covariance = _core.unknown_motion((0.0, 0.0, 0.0), 0.4, motion_values(motion))
    assert np.sqrt(np.diag(covariance)) == pytest.approx(np.array([3.0, 3.0, 0.8]) * 0.4**2 / 0.45, rel=1e-3)


@pytest.mark.parametrize("length", [0.5, 1.0])
@pytest.mark.parametrize("omega", [-0.9, 0.0, 0.6])
def test_a_new_turn_is_predicted_to_continue_and_the_covariance_covers_its_end(omega: float, length: float) -> None:
    pose, covariance = predict(
        trajectory_of(odometry_of([(0.4, -0.3)] * 24 + [(0.4, omega)], length)), 25 * length + 2.0
    )
    assert pose[2] == pytest.approx(2.0 * omega, abs=0.3 * abs(omega + 0.3))
    assert abs(pose[2] - 2.0 * -0.3) < 3.5 * np.sqrt(covariance[2, 2])


def test_mean_and_covariance_match_sampled_motion() -> None:
    """The twist has a constant error. Here the heading σ reaches 1 rad."""
    pose, covariance = predict(trajectory_of(odometry_of([(0.5, 0.2)] * 2)), 3.0)
    rng = np.random.default_rng(0)
    twists = np.array([0.5, 0.0, 0.2]) + rng.normal(size=(100_000, 3)) * [1.5, 1.5, 2.2] / 4 * 2.0 / 2.05
    reached = se2.exp(2.0 * twists)
    reached[:, 2] = 2.0 * twists[:, 2]
    np.testing.assert_allclose(pose, reached.mean(axis=0), atol=0.015)
    centered = reached - reached.mean(axis=0)
    turn = np.eye(3)
    turn[:2, :2] = se2.rotation(pose[2])
    np.testing.assert_allclose(turn @ covariance @ turn.T, centered.T @ centered / len(centered), atol=0.02)


@pytest.mark.long
@pytest.mark.parametrize("length", [0.1, 0.5, 0.7, 1.0])
@pytest.mark.parametrize("memory", [0.0, 3.0])
def test_predictions_of_random_motion_are_consistent(length: float, memory: float) -> None:
    """The 95 % ellipses cover at least that, for any row length and for white or correlated turn rates.

    There is no upper bound, because they must also cover maneuvers that these robots happen not to make.
    """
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
    # There is no upper bound, because the covariance covers any motion within the limits, not only this typical one.
    assert inside / total >= 0.95


@pytest.mark.parametrize("age", [0.3, 1.0, 3.0])
@pytest.mark.parametrize("twist", [(-1.0, 0.0), (1.0, 2.0), (0.0, -2.0), (1.0, -0.5), (0.0, 0.0)])
def test_a_calm_past_does_not_rule_out_a_maneuver_within_the_limits(twist: tuple[float, float], age: float) -> None:
    pose, covariance = predict(trajectory_of(odometry_of([(0.3, 0.0)] * 80)), 40.0 + age)
    # The robot needs 0.1 s to respond.
    reached = se2.compose(se2.arc((0.3, 0.0, 0.0), 0.1), se2.arc((twist[0], 0.0, twist[1]), age - 0.1))
    error = se2.between(pose, reached)
    assert error[:2] @ np.linalg.solve(covariance[:2, :2], error[:2]) < 4.5**2
    assert abs(error[2]) < 4 * np.sqrt(covariance[2, 2])


def test_beyond_ten_seconds_the_covariance_grows_with_the_motion_limits() -> None:
    trajectory = trajectory_of(odometry_of([(0.3, 0.1)] * 2))
    (near, small), (far, large) = predict(trajectory, 11.0), predict(trajectory, 21.0)
    np.testing.assert_allclose(near, far)
    np.testing.assert_allclose(np.diag(large - small)[:2], 10.0**2, rtol=0.01)


def test_predictions_do_not_depend_on_how_the_odometry_arrived() -> None:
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

"""Trajectory segments: odometry preintegration, interpolation, gaps, and relative poses in the ego frame."""

import itertools
from collections.abc import Sequence
from typing import Any

import numpy as np
import pytest
from hypothesis import given
from hypothesis import strategies as st

from dgorl import Displacement, Odometry, _core, se2
from dgorl.configuration import Motion
from dgorl.estimator.store.segments import motion_values, odometry_row
from dgorl.estimator.store.tables import Rows
from tests.support.twin import random_information

MOTION = Motion(maximum_speed=2.0, maximum_turn_rate=1.0)
FAST = Motion(maximum_speed=20.0, maximum_turn_rate=20.0)
UPPER = (0, 0, 0, 1, 1, 2), (0, 1, 2, 1, 2, 2)


def trajectory_of(odometry: Sequence[Odometry | Displacement], motion: Motion = MOTION) -> Any:
    trajectory = _core.Trajectory(motion_values(motion))
    trajectory.add([odometry_row(m) for m in odometry])
    return trajectory


def random_steps(count: int, seed: int, span: float = 0.5) -> tuple[list[Displacement], np.ndarray, np.ndarray]:
    """Return displacements that cover ``span`` seconds, their motions and their right-perturbation covariances."""
    rng = np.random.default_rng(seed)
    deltas, noises = rng.uniform(-1, 1, (count, 3)), random_information(rng, count) * 1e-4
    bounds = np.linspace(0, span, count + 1)
    rows = []
    for k, (delta, noise) in enumerate(zip(deltas, noises, strict=True)):
        turn = np.eye(3)
        turn[:2, :2] = se2.rotation(delta[2])
        upper = (turn @ noise @ turn.T)[UPPER]
        rows.append(Displacement("r1", bounds[k], bounds[k + 1], *delta, covariance=tuple(upper)))
    return rows, deltas, noises


def test_preintegration_composes_motion_and_noise() -> None:
    """A motion δ with the noise Q updates the covariance Σ to Ad(δ⁻¹) Σ Ad(δ⁻¹)ᵀ + Q."""
    rows, deltas, noises = random_steps(5, seed=0)
    expected, covariance = np.zeros(3), np.zeros((3, 3))
    for delta, noise in zip(deltas, noises, strict=True):
        expected = se2.compose(expected, delta)
        ad = se2.adjoint(se2.inverse(delta))
        covariance = ad @ covariance @ ad.T + noise
    segment = trajectory_of(rows, FAST).segments[0]
    delta, information = _core.odometry([segment], [0], [1])
    np.testing.assert_allclose(se2.between(expected, delta[0]), 0, atol=1e-12)
    np.testing.assert_allclose(np.linalg.inv(information[0]), covariance, rtol=1e-8)
    np.testing.assert_array_equal(information[0], information[0].T)


@pytest.mark.parametrize("turns", [-2, -1, 1])
def test_multiples_of_two_pi_in_a_displacement_are_ignored(turns: int) -> None:
    """The heading change is wrapped to ±π before the odometry scale is applied."""
    motion = Motion(angular_scale=0.9)
    near = Displacement("r1", 0.0, 0.5, 0.3, 0.1, 0.4)
    far = Displacement("r1", 0.0, 0.5, 0.3, 0.1, 0.4 + 2 * np.pi * turns)
    (delta, information), (expected, certain) = (
        _core.odometry(trajectory_of([row], motion).segments, [0], [1]) for row in (far, near)
    )
    np.testing.assert_allclose(delta, expected, atol=1e-12)
    np.testing.assert_allclose(expected[0, 2], 0.36, atol=1e-12)
    np.testing.assert_allclose(information, certain, rtol=1e-9)


def test_preintegrated_covariance_matches_sampled_motion() -> None:
    rows, deltas, noises = random_steps(4, seed=3)
    delta, information = _core.odometry(trajectory_of(rows, FAST).segments, [0], [1])
    rng, x = np.random.default_rng(1), np.zeros((200_000, 3))
    for step, noise in zip(deltas, noises, strict=True):
        x = se2.compose(se2.compose(x, step), se2.exp(rng.multivariate_normal(np.zeros(3), noise, len(x))))
    sampled = np.cov(se2.log(se2.between(delta[0], x)).T)
    covariance = np.linalg.inv(information[0])
    np.testing.assert_allclose(sampled, covariance, atol=0.02 * np.abs(covariance).max())


@given(st.lists(st.floats(0.011, 1.7), min_size=1, max_size=12), st.floats(-0.4, 0.4))
def test_keyframes_split_steps_of_any_length(lengths: list[float], omega: float) -> None:
    """Odometry with a constant twist gives the same keyframes for any row length."""
    bounds = np.concatenate([[0.0], np.cumsum(lengths)])
    rows = [Odometry("r1", a, b, 0.7, omega) for a, b in itertools.pairwise(bounds)]
    segment = trajectory_of(rows).segments[0]
    assert (segment.first, segment.last) == (0, int(np.floor(2 * segment.end)))
    delta, information = _core.odometry([segment], [0], [segment.last])
    np.testing.assert_allclose(delta, np.tile(se2.exp([0.35, 0.0, omega / 2]), (segment.last, 1)), atol=1e-9)
    if segment.last:
        whole = trajectory_of([Odometry("r1", k / 2, (k + 1) / 2, 0.7, omega) for k in range(segment.last)])
        _, expected = _core.odometry(whole.segments, [0], [segment.last])
        # Only the lateral noise differs, because heading error early in an interval rotates the later steps.
        found, expected = (np.linalg.inv(m)[:, [0, 2], [0, 2]] for m in (information, expected))
        np.testing.assert_allclose(found, expected, rtol=0.05)


@given(st.floats(0.0, 4.0))
def test_a_timestamp_maps_to_a_keyframe_and_an_offset(stamp: float) -> None:
    segment = trajectory_of([Odometry("r1", k, k + 1, 0.5, 0.3) for k in range(4)]).segments[0]
    keyframe, offset = segment.locate(stamp)
    assert keyframe == min(int(2 * stamp), 8)
    traveled = se2.compose(se2.exp(np.array([0.25, 0, 0.15]) * keyframe), offset)
    np.testing.assert_allclose(traveled, se2.exp(np.array([0.5, 0, 0.3]) * stamp), atol=1e-9)
    table = _core.Table()
    table.insert([(stamp, "r1", "r2", 1.0, 0.1, 0, 0, 0.5)])
    trajectory = trajectory_of([Odometry("r1", 0, 4, 0.5, 0.3)])
    trajectory.segments[0].number = 0
    table.assign_segments({"r1": trajectory})
    rows = Rows(*table.between(0.0, 4.0, None, True))
    assert rows.keyframe_a[0] == keyframe
    np.testing.assert_allclose(rows.twist_a[0], np.array([0.5, 0, 0.3]) * min(stamp / 0.3, 1.0), atol=1e-8)
    np.testing.assert_allclose(rows.offset_a[0], offset, atol=1e-9)
    assert rows.segment_b[0] == -1


def test_odometry_scale_and_lag_are_applied() -> None:
    motion = Motion(linear_scale=0.9, angular_scale=1.1, lag=0.2)
    segment = trajectory_of([Odometry("r1", 0.0, 2.0, 1.0, 0.5)], motion).segments[0]
    assert (segment.begin, segment.end) == (0.2, 2.2)
    keyframe, offset = segment.locate(1.2)
    traveled = se2.compose(_core.chain(np.zeros(3), _core.odometry([segment], [0], [keyframe])[0])[-1], offset)
    np.testing.assert_allclose(traveled, se2.exp([0.9, 0.0, 0.55]), atol=1e-9)


def test_noise_grows_with_time_turning_and_distance() -> None:
    motion = Motion(heading_per_second=0.1, heading_per_radian=0.2, heading_per_metre=0.3, forward_per_metre=0.4,
                    lateral_per_metre=0.5, position_per_second=0.6)  # fmt: skip
    step = [Odometry("r1", 0.0, 0.5, 0.8, 0.0)]
    _, information = _core.odometry(trajectory_of(step, motion).segments, [0], [1])
    expected = [0.36 * 0.5 + 0.16 * 0.4, 0.36 * 0.5 + 0.25 * 0.4, 0.01 * 0.5 + 0.09 * 0.4]
    np.testing.assert_allclose(np.linalg.inv(information[0]), np.diag(expected), rtol=1e-9)
    turn = [Odometry("r1", 0.0, 0.5, 0.0, 1.0)]
    _, information = _core.odometry(trajectory_of(turn, motion).segments, [0], [1])
    np.testing.assert_allclose(1 / information[0, 2, 2], 0.01 * 0.5 + 0.04 * 0.5, rtol=1e-9)


def test_a_long_gap_or_a_new_epoch_ends_the_segment() -> None:
    rows = [
        Odometry("r1", 0, 1, 0.5, 0.0),
        Odometry("r1", 40, 41, 0.5, 0.0),
        Odometry("r1", 41, 42, 0.5, 0.0, epoch=1),
    ]
    segments = trajectory_of(rows).segments
    assert [(t.begin, t.end, t.epoch) for t in segments] == [(0, 1, 0), (40, 41, 0), (41, 42, 1)]


def test_queries_use_only_odometry_that_starts_before_the_timestamp() -> None:
    """A row is available from its start time. A bridged gap becomes available with the row that follows it."""
    segment = trajectory_of([Odometry("r1", 0, 1, 0.5, 0.0), Odometry("r1", 2, 3, 0.5, 0.0)]).segments[0]
    assert [segment.covered_until(t) for t in (0.0, 0.5, 1.5, 2.0, 2.5, 9.0)] == [-np.inf, 0.5, 1.0, 1.0, 2.5, 3.0]
    assert [segment.newest(t) for t in (0.5, 1.5, 2.5)] == [1, 2, 5]
    assert [segment.next_odometry(t) for t in (-1.0, 0.5, 1.0, 1.5, 2.2, 3.0)] == [0.0, 0.5, 2.0, 2.0, 2.2, np.inf]


def test_relative_poses_and_their_covariance() -> None:
    """The covariance of T_ego_j is compared with samples of jointly perturbed poses."""
    rng = np.random.default_rng(4)
    poses = rng.uniform(-3, 3, (3, 3))
    root = rng.normal(size=(9, 9)) * 0.01
    found, covariances, _ = _core.relative(poses, root @ root.T, 1)
    np.testing.assert_allclose(found, se2.between(poses[1], poses), atol=1e-12)
    samples = (root @ rng.normal(size=(9, 100_000))).T.reshape(-1, 3, 3)
    moved = se2.compose(poses, se2.exp(samples))
    relative = se2.between(moved[:, 1:2], moved)
    for j in (0, 2):
        error = relative[:, j] - found[j]
        error[:, 2] = se2.wrap(error[:, 2])
        np.testing.assert_allclose(np.cov(error.T), covariances[j], atol=0.03 * np.abs(covariances[j]).max())
    np.testing.assert_allclose(covariances[1], 0, atol=1e-15)


def test_chain_composes() -> None:
    deltas = np.random.default_rng(5).uniform(-2, 2, (6, 3))
    start = np.array([1.0, -2.0, 3.0])
    poses = _core.chain(start, deltas)
    np.testing.assert_allclose(se2.between(poses[:-1], poses[1:]), [*deltas], atol=1e-12)
    np.testing.assert_array_equal(poses[0], start)
    np.testing.assert_array_equal(_core.chain(start, np.zeros((0, 3))), start[None])


SEGMENT = trajectory_of([Odometry("r1", 0, 2, 0.5, 0.2)]).segments[0]


@pytest.mark.parametrize(
    ("call", "message"),
    [
        (lambda: _core.chain(np.zeros(2), np.zeros((1, 3))), "start: must have shape"),
        (lambda: _core.chain(np.full(3, np.nan), np.zeros((1, 3))), "start: must be finite"),
        (lambda: _core.chain(np.zeros(3), np.full((1, 3), np.inf)), "deltas: must be finite"),
        (lambda: _core.Trajectory(np.zeros(12)), "motion: must have shape"),
        (lambda: _core.Trajectory(np.full(15, np.nan)), "motion: must be finite"),
        (lambda: _core.Trajectory(np.ones(15)).add([[np.inf] * 13]), "rows: must be finite"),
        (lambda: _core.Trajectory(np.ones(15)).add([[0.0] * 13]), "rows: must end after they start"),
        (lambda: _core.Table().insert([(0.0, "a", "b")]), "measurements: must be tuples of at least eight"),
        (lambda: _core.Table().insert([(np.nan, "a", "b", 1.0, 0.1, 0, 0, 0.5)]), "measurements: must be finite"),
        (lambda: _core.odometry([SEGMENT], [0], [5]), "first, last: must be keyframes of the segment"),
        (lambda: _core.odometry([SEGMENT], [3], [2]), "first, last: must be keyframes of the segment"),
        (lambda: _core.odometry([SEGMENT], [], [1]), "first, last: must have one entry per segment"),
        (lambda: _core.relative(np.zeros((2, 3)), np.zeros((6, 6)), 2), "ego: index out of range"),
        (lambda: _core.relative(np.zeros((2, 3)), np.zeros((3, 3)), 0), "covariance: must have shape"),
        (
            lambda: _core.propagate([SEGMENT], 2.0, np.ones(15), np.zeros((2, 3)), np.zeros((3, 3))),
            "poses: must have shape",
        ),
    ],
)
def test_wrong_arguments_are_refused(call: Any, message: str) -> None:
    with pytest.raises(ValueError, match=f"^{message}"):
        call()

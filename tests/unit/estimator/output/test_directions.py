"""Descriptions of weakly observable directions, and the flip ambiguity of straight paths."""

from math import pi, radians

import numpy as np
import pytest
from hypothesis import given
from hypothesis import strategies as st

from dgorl import _core, se2
from dgorl.estimator.expansion.straight import mirror_fits, odometry_wander, straight
from dgorl.estimator.output.directions import weak_directions

Array = np.ndarray
STEP_COVARIANCE = np.diag(np.square([0.1, 0.1, radians(0.5)]))


# ---- weakly observable directions ----


def covariance(pose: Array, along: float, across: float, heading: float) -> Array:
    """(3, 3) in the ego's frame from σ along and across the line of sight [m] and of the heading [rad]."""
    turn = np.eye(3)
    turn[:2, :2] = se2.rotation(np.arctan2(pose[1], pose[0]))
    return turn @ np.diag(np.square([along, across, heading])) @ turn.T


@pytest.mark.parametrize(
    ("sigma", "expected"),
    [
        ((0.1, 0.1, 0.05), ()),
        ((0.1, 0.1, 1.0), ("its heading",)),
        ((0.1, 3.0, 0.05), ("its bearing from r1",)),
        ((3.0, 0.1, 0.05), ("its distance from r1",)),
        ((0.1, 9.0, 1.0), ("its bearing from r1", "its heading")),
        ((0.1, 1.2, 9.0), ("its heading", "its bearing from r1")),
    ],
)
def test_weak_directions_are_listed_worst_first(sigma: tuple[float, float, float], expected: tuple[str, ...]) -> None:
    for angle in (0.0, 1.0, -2.5):
        pose = np.array([8 * np.cos(angle), 8 * np.sin(angle), 0.3])
        assert weak_directions("r1", pose, covariance(pose, *sigma), 1.0, radians(20)) == expected


def test_a_rotation_about_the_ego_is_reported_as_bearing_with_heading() -> None:
    pose = np.array([0.0, 5.0, 1.0])
    swing = np.array([-5.0, 0.0, 1.0]) / 2  # across 2.5 m, heading half a radian
    result = weak_directions("r1", pose, 0.01**2 * np.eye(3) + np.outer(swing, swing), 2.5, 0.5 / 1.01)
    assert result == ("its bearing from r1 together with its heading",)


@given(st.lists(st.floats(-3, 3), min_size=9, max_size=9), st.floats(-pi, pi))
def test_no_direction_is_named_twice(root: list[float], angle: float) -> None:
    """Distance, bearing and heading each appear at most once, for any correlation between them."""
    half = np.array(root).reshape(3, 3)
    pose = np.array([7 * np.cos(angle), 7 * np.sin(angle), 0.4])
    description = " | ".join(weak_directions("r1", pose, half @ half.T, 0.2, 0.1))
    for word in ("its distance", "its bearing", "its heading"):
        assert description.count(word) <= 1, description


def test_directions_with_nan_or_infinite_variance_are_weak() -> None:
    nan = 0.01 * np.eye(3)
    nan[2, :] = nan[:, 2] = np.nan
    assert weak_directions("r1", [5.0, 0.0, 0.0], nan, 1.0, 0.3) == ("its heading",)
    everything = weak_directions("r1", [5.0, 0.0, 0.0], np.full((3, 3), np.inf), 1.0, 0.3)
    assert sorted(everything) == ["its bearing from r1", "its distance from r1", "its heading"]


# ---- the mirror image ----


def noisy_path(turns: Array, speed: float, rng: np.random.Generator) -> tuple[Array, float]:
    """Return an odometry path with the paper's noise on each 0.5 s step, and its expected lateral drift."""
    motion = np.column_stack([np.full(len(turns), 0.5 * speed), np.zeros(len(turns)), 0.5 * turns])
    noisy = motion + rng.normal(size=motion.shape) * np.sqrt(np.diag(STEP_COVARIANCE))
    path = _core.chain(np.zeros(3), noisy)[:, :2]
    return path, odometry_wander(noisy, np.broadcast_to(STEP_COVARIANCE, (len(noisy), 3, 3)))


def test_odometry_wander_matches_the_lateral_drift_of_a_straight_path() -> None:
    rng = np.random.default_rng(0)
    deviations, wanders = [], []
    for _ in range(300):
        path, wander = noisy_path(np.zeros(60), 1.0, rng)
        centered = path - path.mean(axis=0)
        deviations.append(np.linalg.svd(centered, compute_uv=False)[1] ** 2 / len(path))
        wanders.append(wander**2)
    assert np.mean(deviations) == pytest.approx(np.mean(wanders), rel=0.15)


@pytest.mark.parametrize(("steps", "speed"), [(20, 0.5), (60, 0.5), (60, 1.0)])
def test_straight_paths_are_recognized_despite_noise(steps: int, speed: float) -> None:
    rng = np.random.default_rng(1)
    is_straight = [straight(*noisy_path(np.zeros(steps), speed, rng)) for _ in range(200)]
    assert np.mean(is_straight) >= 0.95


@pytest.mark.parametrize(("speed", "turn"), [(0.5, 0.15), (1.0, 0.1), (1.0, -0.1)])
def test_curved_paths_are_not_straight(speed: float, turn: float) -> None:
    rng = np.random.default_rng(2)
    assert np.mean([straight(*noisy_path(np.full(60, turn), speed, rng)) for _ in range(100)]) <= 0.05


def test_straightness_of_stationary_and_noise_free_paths() -> None:
    assert straight(np.zeros((20, 2)), 0.0)
    assert straight(np.outer(np.arange(9.0), [3.0, 4.0]), 0.0)
    assert not straight(np.array([[0.0, 0], [1, 0], [2, 0.01]]), 0.0)
    assert straight(np.array([[0.0, 0], [1, 0]]), 0.0)
    assert odometry_wander(np.zeros((1, 3)), np.eye(3)[None]) == 0.0


def test_one_curved_path_resolves_the_flip_ambiguity() -> None:
    line, arc = np.outer(np.arange(9.0), [1.0, 0.0]), np.array([[t, t * t / 9] for t in range(9)])
    assert mirror_fits([line, line + 3, line @ se2.rotation(1.0).T], [0.01] * 3)
    assert not mirror_fits([line, line + 3, arc], [0.01] * 3)


@pytest.mark.parametrize("pose", [(8.0, 0.0, 0.3), (-3.0, 7.0, 2.0)])
def test_an_uncertain_heading_does_not_count_against_tighter_limits_of_the_position(pose: tuple[float, ...]) -> None:
    found = weak_directions("r1", pose, covariance(np.array(pose), 0.01, 0.01, 1.0), 0.1, 0.5)
    assert found == ("its heading",)

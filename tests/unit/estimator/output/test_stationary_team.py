"""A stationary robot is reported to have an unobservable heading, and covariances stay bounded by the distance."""

from __future__ import annotations

import numpy as np
import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from dgorl import Status
from dgorl.estimator.graph.propagation import Relative, first_order, rotate_covariance, with_second_order
from dgorl.estimator.output.modes import UNIFORM_ANGLE_VARIANCE, limit_to_uniform_heading
from tests.support.driven import KNOWN, PERIOD, estimates_of, every, log_of

STOOD = 45.0
"""r2 is stationary for this many seconds, and then follows the advice to drive in a circle."""


def seen(pose: np.ndarray, straight: np.ndarray) -> Relative:
    return Relative(pose, with_second_order(pose, straight), rotate_covariance(-pose[2], straight))


@pytest.mark.parametrize("seed", range(2))
@pytest.mark.parametrize("robots", [2, 3])
@pytest.mark.parametrize("ego", ["r1", "r2"])
def test_a_stationary_robot_is_tracked_only_after_it_drives(ego: str, robots: int, seed: int) -> None:
    rng = np.random.default_rng(seed)
    starts = np.column_stack([rng.uniform(-6, 6, (robots, 2)), rng.uniform(-np.pi, np.pi, robots)])
    twists = np.zeros((round(90.0 / PERIOD), robots, 2))
    twists[:, :, 0] = 0.5
    twists[:, :, 1] = np.repeat(rng.uniform(-0.5, 0.5, (len(twists) // 10, robots)), 10, axis=0)
    twists[: round(STOOD / PERIOD), 1] = 0.0
    twists[round(STOOD / PERIOD) :, 1] = 0.5, 0.6
    told = 0
    for estimate in estimates_of(log_of(starts, twists, seed=seed), every(5.0, 90.0), ego):
        for name, found in estimate.items():
            if found.pose is None:
                continue
            sigma = np.sqrt(np.linalg.eigvalsh(found.covariance[:2, :2])[-1])
            assert sigma < 2.0 * np.hypot(*found.pose[:2]) + 2.0, (estimate.stamp, estimate.robot, name)
            if estimate.stamp > STOOD or "r2" not in (estimate.robot, name):
                continue
            assert found.status is not Status.TRACKED
            if found.status in (Status.UNOBSERVABLE, Status.POSITION) and "is stationary" in found.reason:
                told += 1
                assert found.reason.endswith("r2 is stationary, and its heading becomes observable only when it drives")
                assert found.resolve_by.startswith("r2: ")
                assert found.resolve_by != "r2: stand still"
    assert told
    assert all(found.status in KNOWN for found in estimate.values()), "it drove, and is known"


@settings(max_examples=100, deadline=None)
@given(
    place=st.tuples(st.floats(-30, 30), st.floats(-30, 30), st.floats(-3, 3)),
    turns=st.tuples(st.floats(0, 1e5), st.floats(0, 1e5)),
    rest=st.floats(0.01, 1.0),
)
def test_the_covariance_is_capped_at_that_of_unknown_headings(
    place: tuple[float, float, float], turns: tuple[float, float], rest: float
) -> None:
    pose = np.array(place)
    ego, peer = np.array([-pose[1], pose[0], 1.0]), np.array([0.0, 0.0, 1.0])
    straight = rest**2 * np.eye(3) + turns[0] ** 2 * np.outer(ego, ego) + turns[1] ** 2 * np.outer(peer, peer)
    given = seen(pose, straight)
    found = limit_to_uniform_heading(given)
    if straight[2, 2] <= UNIFORM_ANGLE_VARIANCE:
        assert found is given
        return
    np.testing.assert_array_equal(found.tangent, found.tangent.T)
    told = first_order(pose, found.tangent)
    distance = np.hypot(*pose[:2])
    assert np.linalg.eigvalsh(told)[0] > 0.0
    assert told[2, 2] <= UNIFORM_ANGLE_VARIANCE * (1 + 1e-6) + 1e-14 * np.trace(
        straight
    )  # The subtraction leaves a rounding error.
    assert np.sqrt(np.linalg.eigvalsh(found.covariance[:2, :2])[-1]) <= 2.0 * distance + 2 * rest
    assert np.linalg.eigvalsh(straight - told)[0] > -1e-6 * np.trace(straight)

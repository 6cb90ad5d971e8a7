"""A stationary robot is reported to have an unobservable heading, and covariances stay bounded by the distance."""

import numpy as np
import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from dgorl import Estimate, Status
from dgorl._core import rotate_covariance
from dgorl.estimator.optimization.graph.propagation import Relative, first_order, with_second_order
from dgorl.estimator.output.modes import UNIFORM_ANGLE_VARIANCE, limit_to_uniform_heading
from tests.support.driven import LOCATED, PERIOD, estimates_by_ego, log_of, update_times
from tests.support.ellipses import ellipse

STATIONARY_S = 45.0
"""r2 is stationary for this many seconds, and then follows the advice to drive in a circle."""


def relative_with(pose: np.ndarray, linear: np.ndarray) -> Relative:
    return Relative(pose, with_second_order(pose, linear), rotate_covariance(-pose[2], linear))


@pytest.fixture(scope="module", params=[(2, 0), (2, 1), (3, 0), (3, 1)], ids=str)
def estimates(request: pytest.FixtureRequest) -> dict[str, list[Estimate]]:
    """Return the estimates of r1 and r2. The parameter is the team size and the seed."""
    robots, seed = request.param
    rng = np.random.default_rng(seed)
    starts = np.column_stack([rng.uniform(-6, 6, (robots, 2)), rng.uniform(-np.pi, np.pi, robots)])
    twists = np.zeros((round(90.0 / PERIOD), robots, 2))
    twists[:, :, 0] = 0.5
    twists[:, :, 1] = np.repeat(rng.uniform(-0.5, 0.5, (len(twists) // 10, robots)), 10, axis=0)
    twists[: round(STATIONARY_S / PERIOD), 1] = 0.0
    twists[round(STATIONARY_S / PERIOD) :, 1] = 0.5, 0.6
    return estimates_by_ego(log_of(starts, twists, seed=seed), update_times(5.0, 90.0), ("r1", "r2"))


@pytest.mark.parametrize("ego", ["r1", "r2"])
def test_a_stationary_robot_is_tracked_only_after_it_drives(estimates: dict[str, list[Estimate]], ego: str) -> None:
    explained = 0
    for estimate in estimates[ego]:
        for name, peer in estimate.items():
            if peer.pose is None:
                continue
            sigma = np.sqrt(np.linalg.eigvalsh(peer.covariance[:2, :2])[-1])
            assert sigma < 2.0 * np.hypot(*peer.pose[:2]) + 2.0, (estimate.stamp, estimate.robot, name)
            if estimate.stamp > STATIONARY_S or "r2" not in (estimate.robot, name):
                continue
            assert peer.status is not Status.TRACKED
            if peer.status in (Status.UNOBSERVABLE, Status.POSITION) and "is stationary" in peer.reason:
                explained += 1
                assert peer.reason.endswith("r2 is stationary, and its heading becomes observable only when it drives")
                assert peer.resolve_by.startswith("r2: ")
                assert peer.resolve_by != "r2: stand still"
    assert explained
    assert all(peer.status in LOCATED for peer in estimate.values()), "all peers must be located once r2 has driven"


@settings(max_examples=100, deadline=None)
@given(
    peer_pose=st.tuples(st.floats(-30, 30), st.floats(-30, 30), st.floats(-3, 3)),
    heading_sigmas=st.tuples(st.floats(0, 1e5), st.floats(0, 1e5)),
    base_sigma=st.floats(0.01, 1.0),
)
def test_the_covariance_is_capped_at_that_of_unknown_headings(
    peer_pose: tuple[float, float, float], heading_sigmas: tuple[float, float], base_sigma: float
) -> None:
    pose = np.array(peer_pose)
    ego, peer = np.array([-pose[1], pose[0], 1.0]), np.array([0.0, 0.0, 1.0])
    linear = (
        base_sigma**2 * np.eye(3)
        + heading_sigmas[0] ** 2 * np.outer(ego, ego)
        + heading_sigmas[1] ** 2 * np.outer(peer, peer)
    )
    original = relative_with(pose, linear)
    result = limit_to_uniform_heading(original)
    if linear[2, 2] <= UNIFORM_ANGLE_VARIANCE:
        assert result is original
        return
    np.testing.assert_array_equal(result.tangent, result.tangent.T)
    capped = first_order(pose, result.tangent)
    distance = np.hypot(*pose[:2])
    assert np.linalg.eigvalsh(capped)[0] > 0.0
    assert capped[2, 2] <= UNIFORM_ANGLE_VARIANCE * (1 + 1e-6) + 1e-14 * np.trace(
        linear
    )  # The subtraction leaves a rounding error.
    assert np.sqrt(np.linalg.eigvalsh(result.covariance[:2, :2])[-1]) <= 2.0 * distance + 2 * base_sigma
    assert np.linalg.eigvalsh(linear - capped)[0] > -1e-6 * np.trace(linear)


def test_the_largest_heading_variance_is_that_of_a_uniform_angle() -> None:
    assert pytest.approx(np.linspace(-np.pi, np.pi, 10_001).var(), rel=1e-3) == UNIFORM_ANGLE_VARIANCE


def test_the_cap_on_a_peer_s_unknown_heading_leaves_its_position_in_the_peer_s_axes() -> None:
    pose = np.array([3.0, -2.0, 0.6])
    result = limit_to_uniform_heading(relative_with(pose, ellipse(0.6, heading=100.0)))
    assert result.tangent == pytest.approx(ellipse(0.0, heading=UNIFORM_ANGLE_VARIANCE**0.5), abs=1e-6)

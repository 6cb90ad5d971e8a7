"""The published covariance of a relative pose, with and without the second-order term, compared with samples."""

from typing import NamedTuple

import numpy as np
import pytest

from dgorl import se2
from dgorl._core import rotate_covariance
from dgorl.estimator.optimization.graph.propagation import first_order, relative_to, with_second_order
from dgorl.estimator.optimization.graph.tuning import GRAPH
from dgorl.se2 import Array
from dgorl.tools.evaluation.metrics import CHI2_95_2DOF

DRAWS = 200_000


class UncertainPair(NamedTuple):
    """The poses (2, 3) of an ego and a peer, and a square root (6, 6) of their joint covariance."""

    poses: Array
    root: Array


def random_pair(rng: np.random.Generator, distance: float, heading: float, position: float) -> UncertainPair:
    """Return an ego and a peer with ego heading σ ``heading`` [rad] and correlated position errors [m]."""
    direction, turn = rng.uniform(-np.pi, np.pi, 2)
    ego = np.array([4.0, -1.0, rng.uniform(-np.pi, np.pi)])
    peer = np.array([*ego[:2] + distance * np.array([np.cos(direction), np.sin(direction)]), turn])
    root = position * rng.normal(size=(6, 6)) / np.sqrt(6)
    root[2] = root[5] = 0.0
    root[2, 2] = heading
    root[5, 2], root[5, 5] = 0.3 * heading, 0.1
    return UncertainPair(np.stack([ego, peer]), root)


def sampled(pair: UncertainPair, seed: int) -> Array:
    """Return samples (DRAWS, 3) of the peer's pose in the ego's frame, with both poses perturbed jointly."""
    xi = (np.random.default_rng(seed).normal(size=(DRAWS, 6)) @ pair.root.T).reshape(-1, 2, 3)
    moved = se2.compose(pair.poses, se2.exp(xi))
    return np.asarray(se2.between(moved[:, 0], moved[:, 1]))


def along(pose: Array, covariance: Array) -> float:
    """Return the position variance along the line of sight."""
    sight = pose[:2] / np.hypot(*pose[:2])
    return float(sight @ covariance[:2, :2] @ sight)


@pytest.mark.long
@pytest.mark.parametrize(("distance", "heading"), [(2.5, 0.3), (17.0, 0.12), (64.0, 0.07)])
@pytest.mark.parametrize("seed", [1, 2, 3])
def test_the_second_order_term_is_the_second_moment_of_the_arc(distance: float, heading: float, seed: int) -> None:
    """The moment is taken about the published pose, so it includes the mean shift. It is inflated to cover the tail."""
    pair = random_pair(np.random.default_rng(seed), distance, heading, 0.0)
    relative = relative_to(*_joint(pair), 0)[1]
    error = sampled(pair, seed) - relative.pose
    moment = error[:, :2].T @ error[:, :2] / DRAWS
    linear = first_order(relative.pose, relative.tangent)
    assert along(relative.pose, linear) == pytest.approx(0.0, abs=1e-9)
    assert along(relative.pose, relative.covariance) == pytest.approx(
        GRAPH.second_order_inflation * along(relative.pose, moment), rel=0.05
    )
    sampling_sigma = np.sqrt(2 / DRAWS) * np.trace(moment)
    assert np.linalg.eigvalsh(relative.covariance[:2, :2] - moment)[0] > -4 * sampling_sigma
    assert relative.covariance[2] == pytest.approx(linear[2])


@pytest.mark.parametrize("position", [1e-3, 0.1, 1.0])
@pytest.mark.parametrize(("distance", "heading"), [(8.0, 0.2), (20.0, 0.15), (90.0, 0.1)])
def test_ellipses_have_their_nominal_coverage(distance: float, heading: float, position: float) -> None:
    """Check the fractions inside the 95 % ellipse and beyond 5σ, for small to large position errors."""
    pair = random_pair(np.random.default_rng(7), distance, heading, position)
    relative = relative_to(*_joint(pair), 0)[1]
    error = (sampled(pair, 7) - relative.pose)[:, :2]
    square = np.einsum("ni,ij,nj->n", error, np.linalg.inv(relative.covariance[:2, :2]), error)
    # The errors lie on an arc, so the share is 93.5 to 97 %, depending on the random shape of the covariance.
    assert 0.925 < np.mean(square <= CHI2_95_2DOF) < 0.98
    assert np.mean(square > 25.0) < 1.2e-3


@pytest.mark.parametrize("seed", range(5))
def test_the_tangent_covariance_matches_right_perturbations(seed: int) -> None:
    pair = random_pair(np.random.default_rng(seed), 5.0, 0.01, 0.05)
    relative = relative_to(*_joint(pair), 0)[1]
    xi = se2.log(se2.between(relative.pose, sampled(pair, seed)))
    assert xi.T @ xi / DRAWS == pytest.approx(relative.tangent, abs=0.02 * np.abs(relative.tangent).max())
    assert rotate_covariance(-relative.pose[2], first_order(relative.pose, relative.tangent)) == pytest.approx(
        relative.tangent, abs=1e-15
    )


def test_the_second_order_term_vanishes_for_tiny_and_stays_finite_for_huge_covariances() -> None:
    poses = np.array([[30.0, 1.0, 0.5], [0.0, 0.0, 2.0], [1e-9, 0.0, 0.0], [5.0, 5.0, 1.0]])
    tiny = np.tile(1e-12 * np.eye(3), (4, 1, 1))
    assert with_second_order(poses, tiny) == pytest.approx(tiny, abs=1e-20)
    huge = np.tile(1e10 * np.eye(3), (4, 1, 1))
    assert np.isfinite(with_second_order(poses, huge)).all()
    assert (np.linalg.eigvalsh(with_second_order(poses, huge)) >= 1e10 * (1 - 1e-9)).all()


def _joint(pair: UncertainPair) -> tuple[Array, Array]:
    return pair.poses, pair.root @ pair.root.T


def test_a_published_covariance_is_exactly_symmetric() -> None:
    """Only its upper triangle is written, and a report must equal its recomputation."""
    rng = np.random.default_rng(0)
    for _ in range(200):
        pair = random_pair(rng, distance=20.0, heading=0.5, position=0.3)
        for _, covariance, tangent in relative_to(pair.poses, pair.root @ pair.root.T, 0):
            assert np.array_equal(covariance, covariance.T)
            assert np.array_equal(tangent, tangent.T)

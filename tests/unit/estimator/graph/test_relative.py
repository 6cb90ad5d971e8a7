"""The published covariance of a relative pose, with and without the second-order term, compared with samples."""

from __future__ import annotations

from typing import NamedTuple

import numpy as np
import pytest

from dgorl import se2
from dgorl.estimator.graph.propagation import first_order, relative_to, rotate_covariance, with_second_order
from dgorl.estimator.graph.tuning import GRAPH
from dgorl.evaluation.metrics import CHI2_95_2DOF
from dgorl.se2 import Array

DRAWS = 200_000


class Team(NamedTuple):
    """Poses (2, 3) of an ego and a peer, and the root of their joint covariance."""

    poses: Array
    root: Array


def team(rng: np.random.Generator, distance: float, heading: float, position: float) -> Team:
    """Return an ego and a peer with ego heading σ ``heading`` [rad] and correlated position errors [m]."""
    way, turn = rng.uniform(-np.pi, np.pi, 2)
    ego = np.array([4.0, -1.0, rng.uniform(-np.pi, np.pi)])
    peer = np.array([*ego[:2] + distance * np.array([np.cos(way), np.sin(way)]), turn])
    root = position * rng.normal(size=(6, 6)) / np.sqrt(6)
    root[2] = root[5] = 0.0
    root[2, 2] = heading
    root[5, 2], root[5, 5] = 0.3 * heading, 0.1
    return Team(np.stack([ego, peer]), root)


def sampled(found: Team, seed: int) -> Array:
    """T_ego_peer (DRAWS, 3) of jointly perturbed poses."""
    xi = (np.random.default_rng(seed).normal(size=(DRAWS, 6)) @ found.root.T).reshape(-1, 2, 3)
    moved = se2.compose(found.poses, se2.exp(xi))
    return np.asarray(se2.between(moved[:, 0], moved[:, 1]))


def along(pose: Array, covariance: Array) -> float:
    """Variance along the line of sight."""
    sight = pose[:2] / np.hypot(*pose[:2])
    return float(sight @ covariance[:2, :2] @ sight)


@pytest.mark.parametrize(("distance", "heading"), [(2.5, 0.3), (17.0, 0.12), (64.0, 0.07)])
@pytest.mark.parametrize("seed", [1, 2, 3])
def test_the_second_order_term_is_the_second_moment_of_the_arc(distance: float, heading: float, seed: int) -> None:
    """The moment is taken about the published pose, so it includes the mean shift. It is inflated to cover the tail."""
    found = team(np.random.default_rng(seed), distance, heading, 0.0)
    seen = relative_to(*_joint(found), 0)[1]
    error = sampled(found, seed) - seen.pose
    moment = error[:, :2].T @ error[:, :2] / DRAWS
    straight = first_order(seen.pose, seen.tangent)
    assert along(seen.pose, straight) == pytest.approx(0.0, abs=1e-9)
    assert along(seen.pose, seen.covariance) == pytest.approx(
        GRAPH.second_order_inflation * along(seen.pose, moment), rel=0.05
    )
    assert np.linalg.eigvalsh(seen.covariance[:2, :2] - moment)[0] > -1e-3 * np.trace(moment)
    assert seen.covariance[2] == pytest.approx(straight[2])


@pytest.mark.parametrize("position", [1e-3, 0.1, 1.0])
@pytest.mark.parametrize(("distance", "heading"), [(8.0, 0.2), (20.0, 0.15), (90.0, 0.1)])
def test_ellipses_have_their_nominal_coverage(distance: float, heading: float, position: float) -> None:
    """Check the fractions inside the 95 % ellipse and beyond 5σ, for small to large position errors."""
    found = team(np.random.default_rng(7), distance, heading, position)
    seen = relative_to(*_joint(found), 0)[1]
    error = (sampled(found, 7) - seen.pose)[:, :2]
    square = np.einsum("ni,ij,nj->n", error, np.linalg.inv(seen.covariance[:2, :2]), error)
    assert 0.945 < np.mean(square <= CHI2_95_2DOF) < 0.965
    assert np.mean(square > 25.0) < 1.2e-3


@pytest.mark.parametrize("seed", range(5))
def test_the_tangent_covariance_matches_right_perturbations(seed: int) -> None:
    found = team(np.random.default_rng(seed), 5.0, 0.01, 0.05)
    seen = relative_to(*_joint(found), 0)[1]
    xi = se2.log(se2.between(seen.pose, sampled(found, seed)))
    assert xi.T @ xi / DRAWS == pytest.approx(seen.tangent, abs=0.02 * np.abs(seen.tangent).max())
    assert rotate_covariance(-seen.pose[2], first_order(seen.pose, seen.tangent)) == pytest.approx(
        seen.tangent, abs=1e-15
    )


def test_the_second_order_term_vanishes_for_tiny_and_stays_finite_for_huge_covariances() -> None:
    poses = np.array([[30.0, 1.0, 0.5], [0.0, 0.0, 2.0], [1e-9, 0.0, 0.0], [5.0, 5.0, 1.0]])
    sharp = np.tile(1e-12 * np.eye(3), (4, 1, 1))
    assert with_second_order(poses, sharp) == pytest.approx(sharp, abs=1e-20)
    vague = np.tile(1e10 * np.eye(3), (4, 1, 1))
    assert np.isfinite(with_second_order(poses, vague)).all()
    assert (np.linalg.eigvalsh(with_second_order(poses, vague)) >= 1e10 * (1 - 1e-9)).all()


def _joint(found: Team) -> tuple[Array, Array]:
    return found.poses, found.root @ found.root.T

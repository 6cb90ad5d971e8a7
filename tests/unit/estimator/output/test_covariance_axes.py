"""A published covariance has the axes of its frame, and a tangent covariance has those of the robot."""

import numpy as np
import pytest

from dgorl import Configuration, Odometry, PeerEstimate, Status, WorldStatus, se2
from dgorl.estimator.output import world_verdict
from dgorl.estimator.output.chain import UncertainPose, compose_steps
from dgorl.estimator.output.team_frame import compose_team_pose, find_site_pose
from dgorl.estimator.output.world_candidates import Candidates, prepare_candidates
from dgorl.estimator.sensors.models import Calibration
from dgorl.estimator.store.store import MeasurementStore
from dgorl.estimator.world.monte_carlo.clouds import CloudMode
from tests.support.ellipses import ellipse

HEADING = 0.6
POSE = np.array([3.0, -2.0, HEADING])
FORWARD = ellipse(0.0, 0.2, 0.05, 0.001)
"""The tangent covariance of a robot that is least certain in its direction of travel."""
IN_WORLD = ellipse(HEADING, 0.2, 0.05, 0.001)


def seen_world():
    """Return the peer ``world`` of a robot at ``POSE``."""
    pose, tangent = UncertainPose(POSE, FORWARD).inverted()
    return PeerEstimate(pose, tangent, Status.TRACKED, 1.0, 0.0, tangent_covariance=tangent)


def test_the_covariance_of_a_site_pose_has_the_axes_of_the_world():
    found = find_site_pose(seen_world(), 0, Configuration().status)
    assert found.pose == pytest.approx(POSE)
    assert found.tangent_covariance == pytest.approx(FORWARD)
    assert found.covariance == pytest.approx(IN_WORLD)


def test_a_verdict_has_that_covariance_while_the_team_pose_is_withheld():
    testimony = world_verdict.Testimony(WorldStatus.POSE_DISPUTED, "r1")
    found = world_verdict.conclude_verdict(testimony, None, seen_world(), 0).pose
    assert found.pose == pytest.approx(POSE)
    assert found.covariance == pytest.approx(IN_WORLD)


def test_the_covariance_of_a_composed_pose_has_the_axes_of_the_team_frame():
    found = compose_team_pose("r1/odom", 0, None, POSE, [UncertainPose(np.array([20.0, 0.0, 0.0]), FORWARD)])
    assert found.covariance == pytest.approx(IN_WORLD, abs=1e-5)


@pytest.mark.parametrize("peer_heading", [0.0, 1.0])
def test_the_second_order_term_of_a_chain_lies_along_the_line_of_sight(peer_heading):
    """An uncertain heading of the robot in the middle moves the peer on an arc, which bends toward that robot."""
    distance, sigma = 10.0, 0.2
    turn = UncertainPose(np.array([0.0, 0.0, HEADING]), np.diag([0.0, 0.0, sigma**2]))
    exact = UncertainPose(np.array([distance, 0.0, peer_heading]), np.zeros((3, 3)))
    _, covariance, _ = compose_steps([turn, exact])
    variances, axes = np.linalg.eigh(covariance[:2, :2])
    assert abs(axes[:, 0] @ (np.cos(HEADING), np.sin(HEADING))) == pytest.approx(1.0)
    assert variances[0] >= 0.5 * (distance * sigma**2) ** 2  # E[d² (1 − cos δ)²] is nearly ¾ d² σ⁴.
    assert variances[1] >= (distance * sigma) ** 2


def test_the_ellipse_of_a_candidate_keeps_its_direction_while_the_robot_turns_in_place():
    store = MeasurementStore(Configuration())
    store.extend(Odometry("r1", k / 10, (k + 1) / 10, 0.0, 0.5) for k in range(20))
    store.accept(2.0, checkpoint_due=True)
    covariance = ellipse(0.3, 2.0, 0.5, 0.1)
    searched = {store.view.segments[0].key: Candidates(0, [CloudMode(1.0, POSE, covariance)])}
    (found,) = prepare_candidates(store.view, searched, Calibration(), "r1", 2.0)()
    assert found.pose == pytest.approx(se2.compose(POSE, (0.0, 0.0, 1.0)))
    assert found.covariance[:2, :2] == pytest.approx(covariance[:2, :2], abs=0.02)

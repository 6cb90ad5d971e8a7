"""Fixes and candidates have covariances in the world's axes, and the tracker has them in the robot's."""

import numpy as np
import pytest

from dgorl import Fix
from dgorl.estimator.store.segments import SegmentKey
from dgorl.estimator.world.fixes.alignment import body_pose
from dgorl.estimator.world.fixes.operator_poses import _Comparison, _keep_position
from dgorl.estimator.world.monte_carlo.clouds import CloudMode
from dgorl.estimator.world.monte_carlo.placing import _to_world_pose
from dgorl.estimator.world.monte_carlo.tuning import MONTE_CARLO
from tests.support.ellipses import ellipse

HEADING = 0.6
UPPER = np.triu_indices(3)


def test_a_fix_that_is_uncertain_along_its_heading_is_uncertain_ahead_of_the_robot():
    fix = Fix("r1", 1.0, 3.0, 2.0, HEADING, covariance=tuple(ellipse(HEADING, heading=0.1)[UPPER].tolist()))
    assert body_pose(fix, 0.0)[1] == pytest.approx(ellipse(0.0, heading=0.1))


def test_a_candidate_that_is_uncertain_along_its_heading_is_uncertain_ahead_of_the_robot():
    found = CloudMode(1.0, np.array([3.0, 2.0, HEADING]), ellipse(HEADING, heading=0.1))
    floor = np.diag(np.square(MONTE_CARLO.least_sigmas))
    assert _to_world_pose(SegmentKey("r1", 0, 0.0), found).tangent == pytest.approx(ellipse(0.0, heading=0.1) + floor)


def keep_position(shift):
    """Return the fix from an estimate and an operator's pose ``shift`` away, each least certain along its heading."""
    estimated = np.array([3.0, 2.0, HEADING])
    given = np.array([3.0 + shift[0], 2.0 + shift[1], -1.1])
    compared = _Comparison(estimated, ellipse(0.0, heading=1.5), given, ellipse(0.0, heading=0.2))
    return _keep_position(compared, Fix("r1", 1.0, *given.tolist(), by_operator=True), 2.0)


def test_a_pose_that_gives_a_heading_has_the_product_of_both_positions():
    of_estimate, of_given = (np.linalg.inv(ellipse(heading)[:2, :2]) for heading in (HEADING, -1.1))
    expected = np.diag([0.0, 0.0, 0.2**2])
    expected[:2, :2] = np.linalg.inv(of_estimate + of_given)
    position = expected[:2, :2] @ (of_estimate @ (3.0, 2.0) + of_given @ (3.4, 2.3))
    fix = keep_position((0.4, 0.3))
    assert (fix.stamp, fix.by_operator) == (2.0, True)
    assert (fix.x, fix.y, fix.theta) == pytest.approx((*position, -1.1))
    assert fix.covariance == pytest.approx(expected[UPPER])


def test_positions_that_disagree_have_no_product():
    assert keep_position((2.0, 1.5)) is None

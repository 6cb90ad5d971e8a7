"""Odometry noise must not count as information on the headings of slow robots."""

import numpy as np
import pytest

from dgorl import Scenario, localize, se2, simulate
from dgorl.estimator.graph.rotation import _find_excess, _widen
from dgorl.evaluation.metrics import position_nees
from dgorl.evaluation.records import collect

POSES = np.array([[0.0, 0.0, 0.3], [4.0, 1.0, -2.0], [1.0, 5.0, 1.0]])


def test_no_information_is_removed_from_a_rigid_motion_of_the_team():
    rigid = se2.adjoint(se2.inverse(POSES)).reshape(-1, 3)
    np.testing.assert_allclose(_find_excess(POSES, [1.0, 2.0, 3.0], 0.01 * np.eye(9)) @ rigid, 0.0, atol=1e-12)


@pytest.mark.parametrize(("false", "factor"), [(0.0, 1.0), (25.0, 4 / 3), (1e6, 2.0)])
def test_a_heading_loses_the_false_information_but_at_most_half_of_it(false, factor):
    covariance = np.diag([1e-9, 1e-9, 0.01] * 3)
    assert _widen(covariance, POSES, [0.0, false, 0.0])[5, 5] == pytest.approx(0.01 * factor, rel=1e-4)


@pytest.mark.slow
def test_the_ellipses_of_slow_robots_hold_the_truth():
    """The noise of each step exceeds the step. The errors of one log are strongly correlated, hence the margin."""
    inside = []
    for seed in range(5):
        log = simulate(Scenario(area=15.0, speed=0.15, sensors=("range",), range_bias=0.07, steps=1800, seed=seed))
        for record in collect(localize(log, {"period": 5.0}, egos=["r1"]), log.truth).between_robots():
            inside += list(position_nees(record)[record.located] < 5.991)
    assert np.mean(inside) > 0.88

"""The distance and the bearing of a peer cover all of its hypotheses."""

from __future__ import annotations

from math import pi, sqrt

import numpy as np
import pytest

from dgorl import PeerEstimate, PeerHypothesis, ReasonCode, Status

COVARIANCE = np.diag([0.09, 0.01, 0.01])


def peer(x, y, **fields):
    return PeerEstimate(np.array([x, y, 0.0]), COVARIANCE, Status.POSITION, 1.0, 0.0, **fields)


def test_the_covariance_is_split_along_and_across_the_line_of_sight():
    left = peer(0.0, 3.0)
    assert (left.distance, left.distance_sigma) == pytest.approx((3.0, 0.1))
    assert (left.bearing, left.bearing_sigma) == pytest.approx((pi / 2, 0.1))


def test_a_mirror_image_widens_the_bearing_but_not_the_distance():
    modes = tuple(PeerHypothesis(0.5, np.array([0.0, y, 0.0]), COVARIANCE) for y in (3.0, -3.0))
    both = peer(0.0, 3.0, hypotheses=modes)
    assert (both.distance_sigma, both.bearing_sigma) == pytest.approx((0.1, sqrt(0.01 + pi**2 / 2)))


def test_there_is_no_bearing_at_the_origin_and_nothing_of_a_contradicted_pose():
    assert (peer(0.0, 0.0).distance, peer(0.0, 0.0).bearing) == (0.0, None)
    contradicted = peer(3.0, 0.0, reason_code=ReasonCode.PREDICTION_CONTRADICTED)
    assert (contradicted.distance, contradicted.bearing_sigma) == (None, None)

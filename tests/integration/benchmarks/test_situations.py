"""The table of situations counts a wrong pose as near if the peer is near, or is believed to be."""

import numpy as np
import pytest
from benchmarks.situations import describe, sum_up

from dgorl import Status
from dgorl.tools.evaluation.records import PairRecord


def pair_at(true_x, estimated_x):
    """Return ten updates, of which the first two have no pose and the last two have the pose ``estimated_x``."""
    pose = np.outer([np.nan] * 2 + [true_x] * 6 + [estimated_x] * 2, [1.0, 0.0, 0.0])
    status = (Status.AMBIGUOUS,) * 2 + (Status.TRACKED,) * 8
    covariance = np.tile(0.01 * np.eye(3), (10, 1, 1))
    truth = np.tile([true_x, 0.0, 0.0], (10, 1))
    zeros = np.zeros(10)
    texts = ("",) * 10
    return PairRecord("r1", "r2", np.arange(10.0), pose, covariance, status, zeros, zeros, texts, texts, truth)


@pytest.mark.parametrize(("true_x", "estimated_x", "near_s"), [(8.0, 12.0, 720), (12.0, 8.0, 720), (20.0, 24.0, 0)])
def test_the_cells_of_one_team(true_x, estimated_x, near_s):
    cells = describe([sum_up([pair_at(true_x, estimated_x)])])
    assert cells == ["2.0", "80", "2.00", "75", str(near_s), "720", "1 of 1", "4"]


def test_several_teams_have_an_interval():
    cells = describe([sum_up([pair_at(5.0, estimated_x)]) for estimated_x in (5.0, 9.0)])
    assert cells[5] == "360 (0 to 720)"

"""The poses in the team frame agree with the smoothed relative poses."""

import numpy as np
import pytest

import dgorl
from dgorl import se2


@pytest.mark.parametrize(("initial", "frame"), [("known", "world"), ("unknown", "r1/odom")])
def test_team_poses_are_smoothed(initial: str, frame: str) -> None:
    log = dgorl.simulate(dgorl.Scenario(robots=3, area=12, steps=40, sensors=("range", "bearing"), odometry_noise=0.3))
    smoothed = dgorl.smooth(log, initial=initial)
    placed = [tick.estimates for tick in smoothed if all(each.team_pose for each in tick.estimates.values())]
    assert len(placed) > len(smoothed) / 2
    for estimates in placed:
        one, other = estimates["r1"].team_pose, estimates["r2"].team_pose
        assert one.frame == other.frame == frame
        np.testing.assert_allclose(se2.between(one.pose, other.pose), estimates["r1"]["r2"].pose, atol=1e-6)

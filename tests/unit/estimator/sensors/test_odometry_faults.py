"""The tracker's verdict on the wheels replaces the recent odometry faults, and corrects the odometry of every graph."""

from math import inf

import numpy as np
import pytest

from dgorl import Odometry
from dgorl.configuration import Motion
from dgorl.estimator.sensors.odometry_faults import OdometryFault, revise_odometry_faults
from dgorl.estimator.store.segments import Trajectory, odometry
from dgorl.tools.evaluation.stalls import describe_stalls, list_stalls


def stall(start, end):
    return OdometryFault(start, end, True, 0.05, 0.1)


def test_a_new_verdict_replaces_only_what_the_tracker_can_still_revise():
    earlier = {"r1": (stall(1, 2), stall(20, 25), stall(70, inf)), "r2": (stall(90, inf),), "r3": (stall(80, 85),)}
    found = revise_odometry_faults(earlier, {"r1": (stall(69, 95),), "r3": ()}, kept=10.0, settled=70.0, now=100.0)
    assert found == {"r1": (stall(20, 25), stall(69, 95)), "r2": (stall(90, 100.0),)}


@pytest.mark.parametrize("has_gyro", [False, True])
@pytest.mark.parametrize("is_stall", [False, True])
def test_an_odometry_fault_changes_only_the_steps_that_it_covers_or_borders_on(has_gyro, is_stall):
    trajectory = Trajectory("r1", Motion())
    trajectory.add([Odometry("r1", k / 2, (k + 1) / 2, 1.0, 0.2, gyro_aided=has_gyro) for k in range(10)])
    (segment,) = trajectory.segments
    reported, usual = odometry([segment], [0], [10])
    odometry_fault = OdometryFault(1.0, 4.0, is_stall, position_noise=0.2, heading_noise=0.1, gyro_noise=0.04)
    delta, information = odometry([segment._replace(odometry_faults=(odometry_fault,))], [0], [10])
    expected = reported.copy()
    expected[2:8] *= (0.0, 0.0, has_gyro) if is_stall else 1.0
    assert delta == pytest.approx(expected)
    added = np.diagonal(np.linalg.inv(information) - np.linalg.inv(usual), axis1=1, axis2=2)
    assert added[3:7] == pytest.approx(np.tile([0.02, 0.02, 0.0008 if has_gyro else 0.005], (4, 1)), abs=1e-9)
    assert added[[0, 9]] == pytest.approx(0.0, abs=1e-12)
    assert added[[1, 8], 0] == pytest.approx(is_stall * reported[0, 0] ** 2 / 3, abs=1e-9)


def test_stalls_are_joined_and_short_ones_are_not_listed():
    listed = list_stalls({"r2": [(9.0, 12.0), (5.0, 8.0), (6.0, 7.0), (30.0, 31.0)], "r1": [(3.0, 4.0)]})
    assert listed == {"r2": [[5.0, 12.0]]}
    (finding,) = describe_stalls({"r2": [(10.0 * k, 10.0 * k + 3) for k in range(7)]})
    assert "from t = 40.0 to 43.0 s, and 2 more times" in finding.what

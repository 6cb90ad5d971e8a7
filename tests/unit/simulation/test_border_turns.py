"""A random walk turns back at the border no faster than the estimator accepts."""

import numpy as np
import pytest

from dgorl import Configuration, Scenario, simulate
from dgorl.estimator.store.store import MeasurementStore


@pytest.mark.parametrize("period", [0.05, 0.2, 0.4])
@pytest.mark.parametrize("odometry_type", ["auto", "differential", "skid_steer"])
@pytest.mark.parametrize("motion", ["random-walk", "formation"])
def test_short_periods_cause_no_odometry_discontinuity(period, odometry_type, motion):
    scenario = Scenario(2, 6.0, 120, period, speed=1.0, odometry_type=odometry_type, motion=motion)
    log = simulate(scenario)
    store = MeasurementStore(Configuration())
    store.extend(log.measurements)
    store.accept(scenario.duration, True)
    assert [each.jumps for each in store.view.trajectories.values()] == [0, 0]
    if odometry_type != "auto":  # The paper's noise can push a robot over the border.
        assert all(np.abs(truth[:, 1:3] - 3.0).max() < 3.0 for truth in log.truth.values())

"""Tests the outputs that a controller uses: velocities, predictions, reason codes and the jump counter."""

from __future__ import annotations

import threading
from pathlib import Path

import numpy as np
import pytest

from dgorl import Localizer, Odometry, ReasonCode, Scenario, Status, simulate
from dgorl.estimator.output.reasons import because
from dgorl.measurements import Start, start_priors


@pytest.fixture
def localizer():
    """Two robots on exact circles."""
    result = Localizer("r1")
    for prior in start_priors({"r1": Start(0.0, (0.0, 0.0, 0.0)), "r2": Start(0.0, (3.0, 1.0, 2.0))}):
        result.add(prior)
    for k in range(50):
        result.add(Odometry("r1", k / 10, (k + 1) / 10, 0.4, 0.2))
        result.add(Odometry("r2", k / 10, (k + 1) / 10, 0.3, -0.3))
    return result


def test_the_velocity_is_the_derivative_of_the_relative_pose(localizer):
    before, middle, after = (localizer.update(now)["r2"] for now in (1.99, 2.0, 2.01))
    np.testing.assert_allclose(middle.velocity, (after.pose - before.pose) / 0.02, atol=1e-3)


def test_a_prediction_follows_constant_twists_and_widens_the_covariance(localizer):
    last = localizer.update(2.0)
    predicted = localizer.predict(2.3)
    assert predicted.stamp == 2.3
    assert localizer.predict(1.0) is last
    np.testing.assert_allclose(predicted["r2"].pose, localizer.update(2.3)["r2"].pose, atol=1e-6)
    assert np.linalg.det(predicted["r2"].covariance) > np.linalg.det(last["r2"].covariance)


def test_a_prediction_far_ahead_loses_its_status(localizer):
    assert localizer.update(2.0)["r2"].status is Status.TRACKED
    assert localizer.predict(6.0)["r2"].reason_code is ReasonCode.POSITION_UNCERTAIN
    assert localizer.predict(20.0)["r2"].reason_code is ReasonCode.ODOMETRY_TIMEOUT


def test_a_prediction_does_not_wait_for_an_update_in_another_thread(localizer):
    localizer.update(2.0)
    results = []
    thread = threading.Thread(target=lambda: results.append(localizer.predict(2.1)), daemon=True)
    with localizer.team.lock:
        thread.start()
        thread.join(60)
        assert [estimate.stamp for estimate in results] == [2.1]


def test_before_the_first_update_every_peer_is_isolated():
    assert Localizer("r1", robots=["r2"]).predict(0.0)["r2"].reason_code is ReasonCode.NO_DATA


def test_the_jump_counter_rises_only_for_the_robot_that_is_relocalized():
    log = simulate(Scenario(robots=4, area=15.0, steps=140, sensors=("range",), teleport="r2@20:8", seed=1))
    result = Localizer("r1")
    for measurement in (*start_priors(log.starts), *log.measurements):
        result.add(measurement)
    assert result.update(19.0)["r2"].jumps == 0
    last = result.update(70.0)
    assert last["r2"].jumps > 0
    assert last["r3"].jumps == last["r4"].jumps == 0


@pytest.mark.parametrize("code", ReasonCode)
def test_every_reason_code_has_a_text_and_is_documented(code):
    numbers = dict.fromkeys(("seconds", "speed", "turn", "sigma", "limit"), 1.0)
    reason = because(code, robot="r1", other="r2", directions="its heading", **numbers)
    assert bool(reason.text) is (code is not ReasonCode.NONE)
    assert f"`{code}`" in (Path(__file__).parents[4] / "docs/reference/statuses.md").read_text("utf-8")

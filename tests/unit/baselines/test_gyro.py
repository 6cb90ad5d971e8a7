"""Baselines and calibration use the gyro in a log."""

from dataclasses import replace

import pytest

from dgorl import Scenario, simulate
from dgorl.replay import replay
from dgorl.research.comparison.baselines.estimators import choose_estimator
from dgorl.tools.calibration.gyro_fusion import TeamGyroFusion
from dgorl.tools.calibration.motion import fit_motion
from dgorl.tools.evaluation.metrics import figures
from dgorl.tools.evaluation.records import collect

SKID = Scenario(robots=2, steps=60, area=20.0, sensors=("range",), route="warehouse", parked=3.0,
                odometry_type="skid_steer")  # fmt: skip


def heading_rmse(scenario: Scenario, estimator: str) -> float | None:
    log = simulate(scenario)
    records = collect(replay(log, log.settings(), estimator=choose_estimator(estimator)), log.truth)
    return figures(records.between_robots())["all_ticks_heading_rmse_deg"]


@pytest.mark.long
@pytest.mark.parametrize("estimator", ["dead-reckoning", "split-ci"])
def test_a_gyro_corrects_the_heading_of_a_baseline(estimator: str) -> None:
    with_gyro, without = (
        heading_rmse(replace(SKID, gyro=True, gyro_rate=10.0), estimator),
        heading_rmse(SKID, estimator),
    )
    assert with_gyro is not None
    assert without is not None
    assert with_gyro < 6 < 15 < without


@pytest.mark.slow
def test_calibration_fits_the_turn_scale_of_the_odometry_despite_a_gyro() -> None:
    fit = fit_motion(simulate(replace(SKID, steps=300, gyro=True, gyro_rate=4.0)))[0]
    assert fit.values["angular_scale"].value == pytest.approx(1 / 1.6, abs=0.1)
    assert fit.values["linear_scale"].value == pytest.approx(1.0, abs=0.06)
    assert any("gyro" in note for note in fit.notes)


@pytest.mark.long
def test_calibration_gives_no_turn_scale_for_odometry_that_is_already_gyro_aided() -> None:
    log = simulate(replace(SKID, steps=300, gyro=True, gyro_rate=4.0))
    fit = fit_motion(replace(log, measurements=tuple(TeamGyroFusion().fuse(log.measurements))))[0]
    assert "angular_scale" not in fit.values
    assert fit.values  # Whether the team shares a speed scale depends on the seed.

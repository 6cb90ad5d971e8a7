"""Calibration without ground truth."""

from dataclasses import replace

import numpy as np
import pytest
import yaml

from dgorl.configuration import Configuration, merge
from dgorl.errors import ConfigurationError, LogError
from dgorl.estimate import LearnedParameter, TeamCalibration
from dgorl.logs.log import Log
from dgorl.measurements import Odometry, Range
from dgorl.simulation.recording import simulate
from dgorl.simulation.scenario import Scenario
from dgorl.tools.calibration.learned import _team_settings, fit_estimated
from dgorl.tools.calibration.settings import settings, yaml_lines

BIAS_M = 0.3
"""The range bias, in meters."""


@pytest.fixture(scope="module")
def log() -> Log:
    """A log of three robots without ground truth."""
    scenario = Scenario(robots=3, steps=240, area=20, sensors=("range",), seed=2)
    log = simulate(scenario)
    longer = (replace(m, range=m.range + BIAS_M) if isinstance(m, Range) else m for m in log.measurements)
    return replace(log, measurements=tuple(longer), truth={})


@pytest.mark.slow
def test_a_range_bias_is_estimated(log: Log) -> None:
    fits = fit_estimated(log)
    team = {fit.section: fit for fit in fits if not fit.of}
    offset = team["ranging"].values["offset"]
    assert offset.value == pytest.approx(-BIAS_M, abs=0.1)
    assert offset.low < -BIAS_M < offset.high < 0.0
    assert team["ranging"].rows == 720
    assert settings(fits)["ranging"]["offset"] == pytest.approx(offset.value, abs=0.01)
    assert any(line.startswith("  offset: -0.") for line in yaml_lines(fits, "the log"))
    pairs = {fit.of: fit.values["range_bias"] for fit in fits if fit.section == "ranging" and fit.of}
    assert pairs.keys() == {"r1, r2", "r1, r3", "r2, r3"}
    assert all(bias.low < BIAS_M < bias.high for bias in pairs.values())
    assert {fit.of for fit in fits if fit.section == "motion"} >= {"r1", "r2", "r3"}


@pytest.mark.long
def test_small_errors_of_the_speed_are_not_mistaken_for_none() -> None:
    """The scales of this team are off by about 1.5 %, which a prior that expects accurate sensors would hide."""
    log = simulate(Scenario(robots=3, area=20, sensors=("range",), route="warehouse", steps=240, seed=4))
    fits = [fit for fit in fit_estimated(replace(log, truth={})) if fit.section == "devices"]
    assert len(fits) == 3
    for fit in fits:
        driven = np.hypot(*np.diff(log.truth[fit.of][:, 1:3], axis=0).T).sum()
        reported = sum(
            m.v * (m.end - m.start) for m in log.measurements if isinstance(m, Odometry) and m.robot == fit.of
        )
        found = fit.values["linear_scale"]
        # One of three 95 % intervals misses for every seventh seed, so the bound is twice as wide.
        assert abs(found.value - driven / reported) < found.high - found.low
        assert found.high - found.low > 0.01


@pytest.mark.slow
def test_the_settings_of_the_log_are_included(log: Log) -> None:
    corrected = replace(log, configuration={**log.configuration, "ranging": {"offset": -0.25, "sigma": 0.1}})
    (fit,) = (fit for fit in fit_estimated(corrected) if fit.section == "ranging" and not fit.of)
    assert fit.values["offset"].value == pytest.approx(-BIAS_M, abs=0.1)


def test_an_uninformative_log_asks_for_ground_truth(log: Log) -> None:
    short = replace(log, measurements=log.measurements[:20], starts={})
    with pytest.raises(LogError, match="--truth FILE"):
        fit_estimated(short)


@pytest.mark.long
def test_each_device_gets_its_own_settings_and_they_cancel_its_errors() -> None:
    def distorted(m):
        if isinstance(m, Odometry) and m.robot == "r2":
            return replace(m, v=1.1 * m.v)
        return replace(m, range=m.range + BIAS_M * ("r3" in (m.robot, m.peer))) if isinstance(m, Range) else m

    scenario = Scenario(robots=4, steps=140, area=15, sensors=("range",), odometry_type="differential")
    for seed in range(2, 6):  # In some logs, so small an offset of one radio passes for a blocked link.
        clean = simulate(replace(scenario, seed=seed))
        log = replace(clean, measurements=tuple(map(distorted, clean.measurements)), truth={})
        written = yaml.safe_load("\n".join(yaml_lines(fit_estimated(log), "the log")))
        if (devices := written["devices"])["r3"].get("range_offset", 0.0) < -BIAS_M / 3:
            break
    offset = devices["r1"].get("range_offset", 0.0)  # An offset near zero is not written.
    assert devices["r3"]["range_offset"] - offset == pytest.approx(-BIAS_M, abs=0.08)
    assert devices["r2"]["linear_scale"] < 0.96 < devices["r1"]["linear_scale"]
    assert set(written["odometry"].values()) == {"differential"}
    assert written["ranging"]["sigma"] == pytest.approx(0.1, rel=0.15)

    again = {
        fit.of: fit.values for fit in fit_estimated(replace(log, configuration=written)) if fit.section == "motion"
    }
    np.testing.assert_allclose(
        [again[robot]["speed_scale"].value for robot in log.robots if robot in again], 1.0, atol=0.02
    )
    assert "r2" in again


@pytest.mark.parametrize(
    ("entry", "words"),
    [(0.1, "must be a mapping"), ({"offset": 0.1}, "range_offset"), ({"linear_scale": 0}, "positive")],
)
def test_a_wrong_device_entry_is_explained(entry: object, words: str) -> None:
    with pytest.raises(ConfigurationError, match=words):
        merge(Configuration(), {"devices": {"r1": entry}}, "lab.yaml")


@pytest.mark.long
def test_wheels_that_report_far_too_much_turning_are_skid_steering() -> None:
    scenario = Scenario(
        robots=3, steps=160, area=20, speed=0.7, route="warehouse", sensors=("range",), odometry_type="skid_steer"
    )
    written = settings(fit_estimated(replace(simulate(scenario), truth={})))
    skidding = [robot for robot, kind in written["odometry"].items() if kind == "skid_steer"]
    assert len(skidding) >= 2  # A robot may hardly turn on its random route.
    assert all(0.4 < written["devices"][robot]["angular_scale"] < 0.8 for robot in skidding)


def test_the_scale_of_one_robot_is_not_written_for_the_team() -> None:
    calibration = TeamCalibration(5.0, (LearnedParameter("turn_scale", ("r1",), 0.6, 1e-3, True),), (), np.eye(1) / 1e6)
    assert "angular_scale" in _team_settings(calibration, "motion", Configuration(), ["r1"])
    assert not _team_settings(calibration, "motion", Configuration(), ["r1", "r2"])

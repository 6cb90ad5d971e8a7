"""The calibration of a checkpoint, as it is reported to the user."""

import json
from dataclasses import replace

import numpy as np
import pytest

from dgorl import Localizer, Scenario, simulate
from dgorl.configuration import Configuration, Radio
from dgorl.estimator.output.calibration import _name_odometry, calibration_of
from dgorl.estimator.pipeline.checkpoint import Checkpoint
from dgorl.estimator.sensors.models import Calibration, Parameter, ParameterEvidence, prior_covariance
from dgorl.estimator.sensors.noise import Noise, OdometryNoise
from dgorl.tools.smoothing.calibration import estimate_parameters

PARAMETERS = (
    Parameter("path_loss_exponent", ()),
    Parameter("range_bias", ("r1", "r2")),
    Parameter("rssi_at_1m", ()),
    Parameter("speed_scale", ("r1",)),
)


def test_parameters_are_in_the_units_of_the_configuration() -> None:
    root = np.random.default_rng(1).normal(size=(4, 4))
    covariance = root @ root.T
    checkpoint = Checkpoint(35.0, calibration=Calibration(PARAMETERS, np.array([-0.5, 0.3, 2.0, -0.1]), covariance))
    reported = calibration_of(checkpoint, Configuration(radio=Radio(rssi_at_1m_dbm=-45.0, path_loss_exponent=2.5)))
    assert reported is not None
    assert reported.stamp == 35.0
    assert [(p.name, p.robots) for p in reported.parameters] == [tuple(parameter) for parameter in PARAMETERS]
    assert [p.value for p in reported.parameters] == pytest.approx([2.0, 0.3, -43.0, np.exp(-0.1)])
    assert reported.covariance is not None
    assert [p.sigma**2 for p in reported.parameters] == pytest.approx(np.diag(reported.covariance))
    assert reported.covariance[1, 3] == pytest.approx(covariance[1, 3] * np.exp(-0.1))


@pytest.mark.parametrize(("share", "released"), [(0.49, True), (0.51, False)])
def test_a_parameter_is_released_below_half_its_prior_sigma(share: float, released: bool) -> None:
    information = (share**-2 - 1) * np.linalg.inv(prior_covariance(PARAMETERS))
    calibration = estimate_parameters(
        [ParameterEvidence(PARAMETERS, np.zeros(4), information, np.zeros(4))], Configuration()
    )
    reported = calibration_of(Checkpoint(5.0, calibration=calibration), Configuration())
    assert reported is not None
    assert {p.released for p in reported.parameters} == {released}


def test_noise_is_reported_as_a_factor_on_sigma() -> None:
    noise, odometry = {"rssi": Noise(1.0, 12.0, 4.0, 40.0)}, {"r1": OdometryNoise(0.5, 1.0, 0.7)}
    reported = calibration_of(Checkpoint(5.0, noise=noise, odometry=odometry), Configuration())
    assert reported is not None
    assert [(p.name, p.robots, p.value, p.released) for p in reported.noise] == [
        ("heading_noise", ("r1",), 1.0, False),
        ("position_noise", ("r1",), 0.5, False),
        ("rssi_noise", (), 2.0, True),
    ]
    assert 0.0 < reported.noise[2].sigma < 0.3


def test_a_checkpoint_without_calibration_reports_none() -> None:
    assert calibration_of(Checkpoint(5.0), Configuration()) is None


def test_an_estimate_with_noise_levels_but_no_parameters_converts_to_json() -> None:
    localizer = Localizer("r1")
    for measurement in simulate(Scenario(robots=3, area=20.0, sensors=("rssi",), steps=24)).measurements:
        localizer.add(measurement)
    only_noise = calibration_of(Checkpoint(5.0, noise={"rssi": Noise(1.0, 12.0, 4.0, 40.0)}), Configuration())
    estimate = replace(localizer.update(10.0), calibration=only_noise)
    calibration = json.loads(json.dumps(estimate.to_dict()))["calibration"]
    assert calibration["parameters"] == []
    assert calibration["noise"]
    assert "covariance" not in calibration


@pytest.mark.parametrize(("factor", "name"), [(0.3, "generic"), (2.0, "poor"), (4.0, "very_poor"), (50.0, "very_poor")])
def test_each_doubling_of_the_noise_names_a_worse_odometry_type_up_to_the_worst(factor: float, name: str) -> None:
    assert _name_odometry(Configuration(), "r1", factor) == name

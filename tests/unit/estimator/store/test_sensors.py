"""Correcting measurements with the estimated calibration parameters."""

import numpy as np
import pytest

from dgorl import _core, se2
from dgorl.configuration import Radio
from dgorl.estimator.optimization.calibration.likelihood import _remove_scale
from dgorl.estimator.sensors.models import (
    ODOMETRY_PARAMETERS,
    Calibration,
    Parameter,
    ParameterEvidence,
    Sensors,
)


def calibration_of(**values: float) -> Calibration:
    """Return a calibration from keywords such as ``range_bias__a__b``: a parameter's name, followed by its robots."""
    parameters = tuple(Parameter(name.split("__")[0], tuple(name.split("__")[1:])) for name in values)
    return Calibration(parameters, np.array(list(values.values())), 0.01 * np.eye(len(values)))


def rescaled(motion, scales):
    return _core.apply_calibration(
        [motion], [1.0], [np.zeros(3)], [0], [np.pad(scales, (0, len(ODOMETRY_PARAMETERS) - 3))]
    )[0]


@pytest.mark.parametrize(
    ("name", "value", "expected"),
    [
        ("curvature", 0.1, se2.exp([0.2, 0.0, 0.08])),
        ("yaw_rate_bias", 0.1, se2.exp([0.2, 0.0, 0.05])),
        ("turn_asymmetry", np.log(1.5), se2.exp([0.2, 0.0, 0.15])),
        ("creep", 1.0, se2.exp([0.2, 0.0, 0.1])),
        ("lever_arm_left", 0.3, se2.compose(se2.exp([0.2, 0.0, 0.1]), [0.0, 0.3, 0.0])),
        ("lag", 0.2, se2.exp([0.12, 0.0, 0.06])),
        ("lever_arm", 0.3, se2.compose(se2.exp([0.2, 0.0, 0.1]), [0.3, 0.0, 0.0])),
    ],
)
def test_the_effect_of_each_odometry_parameter_on_an_arc(name, value, expected) -> None:
    twist, parameters = np.array([0.4, 0.0, 0.2]), [[value * (name == each) for each in ODOMETRY_PARAMETERS]]
    corrected, stationary = _core.apply_calibration(
        [se2.exp(twist / 2), np.zeros(3)], [0.5, 0.5], [twist, 0 * twist], [0, -1], parameters
    )
    np.testing.assert_allclose(corrected, expected, atol=1e-4)
    assert stationary[2] == 0.0


@pytest.mark.parametrize("turn", [0.0, 1e-9, 0.3, -2.0])
def test_a_scaled_arc_is_the_arc_of_the_scaled_twist(turn: float) -> None:
    twist, scale = np.array([0.4, 0.02, turn]), np.log([0.9, 0.7, 0.7])
    expected = se2.exp(twist * [0.9, 0.9, 0.7])
    np.testing.assert_allclose(rescaled(se2.exp(twist), scale), expected, atol=1e-12)


def test_turning_on_the_spot_has_a_separate_scale() -> None:
    scale = np.log([1.0, 0.6, 1.1])
    assert rescaled(np.array([0.0, 0.0, 0.5]), scale)[2] == pytest.approx(0.55)
    assert rescaled(np.array([1.0, 0.0, 0.1]), scale)[2] == pytest.approx(0.06, rel=0.01)
    assert not rescaled(np.zeros(3), scale).any()


def test_a_range_bias_applies_both_ways_and_a_bearing_offset_only_to_its_observer() -> None:
    sensors = Sensors(calibration_of(range_bias__a__b=0.3, bearing_offset__b=0.1), {("range", "a", "b"): 4.0})
    robots = ("b", "c", "a", "b")  # b has two segments.
    offset, factor = sensors.corrections("range", robots)
    assert offset[0, 2] == offset[2, 0] == offset[3, 2] == offset[2, 3] == 0.3
    assert factor[0, 2] == factor[2, 3] == 2.0
    assert np.count_nonzero(offset) == np.count_nonzero(factor != 1) == 4
    offset, factor = sensors.corrections("bearing", robots)
    assert (offset[[0, 3], :4] == 0.1).all()
    assert not offset[1:3].any()
    assert (factor == 1).all()
    assert not offset[-1].any()


def test_a_measurement_kind_without_parameters_is_not_corrected() -> None:
    offset, factor = Sensors(calibration_of(range_bias__a__b=0.3)).corrections("feet", ("a", "b"))
    assert not offset.any()
    assert (factor == 1).all()


def test_path_loss_estimates_are_offsets_to_the_configured_model() -> None:
    radio = calibration_of(rssi_at_1m=-5.0, path_loss_exponent=-9.0).radio(Radio())
    assert (radio.rssi_at_1m_dbm, radio.path_loss_exponent) == (-45.0, 1.0)
    assert Calibration().radio(Radio()) == Radio()
    assert Calibration().path_loss_sigma() > 5.0
    assert calibration_of(rssi_at_1m=0.0, path_loss_exponent=0.0).path_loss_sigma() < 2.0


def test_the_scale_of_a_team_is_observable_with_ranges_but_not_with_rssi() -> None:
    parameters = calibration_of(speed_scale__a=0, speed_scale__b=0, rssi_at_1m=0, turn_scale__a=0).parameters
    evidence = ParameterEvidence(parameters, np.zeros(4), np.eye(4), np.arange(1.0, 5.0))
    remaining, scale_direction = _remove_scale(evidence, 3.0), [1.0, 1.0, 30 / np.log(10), 0.0]
    np.testing.assert_allclose(
        np.vstack([remaining.information, remaining.gradient]) @ scale_direction, 0.0, atol=1e-12
    )
    assert remaining.gradient @ [1, -1, 2, 3] == pytest.approx(evidence.gradient @ [1, -1, 2, 3])

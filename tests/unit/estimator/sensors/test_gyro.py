"""Gyro fusion, on the robot and in the measurement store."""

import random

import numpy as np
import pytest

from dgorl import Configuration, Displacement, Localizer, Odometry, Scenario, YawRate, simulate
from dgorl.configuration import merge
from dgorl.estimator.sensors.gyro import GyroFusion
from dgorl.estimator.sensors.odometry import motion_settings
from dgorl.measurements import known_at, start_priors
from dgorl.sensing.rest import motion_of

BIAS = 0.01


def drive(fusion, start, seconds, v, reported, true, *, has_gyro=True):
    """Return the fused odometry for the turn rate ``reported`` by odometry and the ``true`` one of a biased gyro."""
    fused = []
    for k in range(round(10 * start), round(10 * (start + seconds))):
        if has_gyro:
            fusion.add(YawRate("r1", k / 10, true + BIAS))
        fused.append(fusion.fuse(Odometry("r1", k / 10, (k + 1) / 10, v, reported)))
    return fused


def test_the_bias_is_measured_at_standstill_and_removed_while_driving():
    fusion = GyroFusion()
    assert {odometry.omega for odometry in drive(fusion, 0, 3, 0.0, 0.0, 0.0)} == {0.0}
    (odometry,) = drive(fusion, 3, 0.1, 0.5, 0.8, 0.5)
    assert odometry.gyro_aided
    assert (odometry.v, odometry.omega) == (0.5, pytest.approx(0.5, abs=1e-4))


def test_a_rotation_that_the_odometry_misses_is_not_taken_for_bias():
    fusion = GyroFusion()
    drive(fusion, 0, 3, 0.0, 0.0, 0.0)
    assert drive(fusion, 3, 1, 0.0, 0.0, 0.3)[-1].omega == pytest.approx(0.3, abs=1e-4)
    assert fusion.state.bias == pytest.approx(BIAS, abs=1e-4)


TURNS_BY_HAND = {
    "steady": lambda t: 0.3,
    "slow": lambda t: -0.05,
    "smooth": lambda t: 0.6 * np.sin(np.pi * t / 5) ** 2,
    "gentle": lambda t: 0.3 * np.sin(np.pi * t / 20) ** 2,
    "jerky": lambda t: 0.3 + 0.2 * np.sin(2 * np.pi * t),
}


@pytest.mark.parametrize("shape", TURNS_BY_HAND)
@pytest.mark.parametrize("seconds", [1, 5, 20])
def test_a_turn_by_hand_is_reported_whole_and_leaves_the_bias_and_the_wheels_ratio(shape, seconds):
    fusion = GyroFusion()
    drive(fusion, 0, 3, 0.0, 0.0, 0.0)
    drive(fusion, 3, 3, 0.5, 0.8, 0.5)
    rates = [TURNS_BY_HAND[shape](k / 10) for k in range(10 * seconds)]
    fused = [drive(fusion, 6 + k / 10, 0.1, 0.0, 0.0, rate)[0] for k, rate in enumerate(rates)]
    fused += drive(fusion, 6 + seconds, 10, 0.0, 0.0, 0.0)
    assert sum(motion_of(each)[2] for each in fused) == pytest.approx(sum(rates) / 10, abs=0.03)
    assert (fused[-1].omega, fusion.state.bias) == pytest.approx((0.0, BIAS), abs=1e-3)
    dropout = drive(fusion, 16 + seconds, 2, 0.5, 0.4, 0.25, has_gyro=False)[-1]
    assert dropout.dtheta == pytest.approx(0.025, rel=0.1)


@pytest.mark.parametrize("has_driven", [False, True])
def test_a_false_bias_is_unlearned_however_long_it_has_lasted(has_driven):
    fusion = GyroFusion()
    drive(fusion, 0, 100, 0.0, 0.0, 0.2)  # The robot boots on a turntable.
    drive(fusion, 100, 20 * has_driven, 0.5, 0.0, 0.0)
    assert motion_of(drive(fusion, 100 + 20 * has_driven, 4, 0.0, 0.0, 0.0)[-1])[2] == 0.0
    assert fusion.state.bias == pytest.approx(BIAS, abs=1e-3)


def test_a_step_of_the_bias_is_followed():
    fusion = GyroFusion()
    drive(fusion, 0, 3, 0.0, 0.0, 0.0)
    drive(fusion, 3, 3, 0.5, 0.5, 0.5)
    assert drive(fusion, 6, 3, 0.0, 0.0, 0.05)[-1].omega == 0.0
    assert drive(fusion, 9, 1, 0.5, 0.0, 0.05)[-1].omega == pytest.approx(0.0, abs=1e-3)


def test_the_wheels_ratio_follows_a_change_of_the_floor():
    fusion = GyroFusion()
    drive(fusion, 0, 3, 0.0, 0.0, 0.0)
    drive(fusion, 3, 600, 0.5, 1.25, 1.0)
    drive(fusion, 603, 100, 0.5, 1.0, 1.0)
    assert drive(fusion, 703, 2, 0.5, 0.4, 0.4, has_gyro=False)[-1].dtheta == pytest.approx(0.04, rel=0.02)


def test_a_dropout_falls_back_to_the_odometry_with_its_measured_ratio():
    fusion = GyroFusion()
    drive(fusion, 0, 3, 0.0, 0.0, 0.0)
    drive(fusion, 3, 3, 0.5, 0.8, 0.5)
    odometry = drive(fusion, 6, 2, 0.5, 0.4, 0.25, has_gyro=False)[-1]
    assert odometry.dtheta == pytest.approx(0.025, rel=0.1)
    assert odometry.covariance[5] > 1e-4


def test_odometry_without_any_gyro_sample_is_unchanged():
    odometry = Odometry("r1", 0.0, 0.1, 0.5, 0.2)
    assert GyroFusion().fuse(odometry) is odometry


def test_a_stated_position_covariance_is_kept():
    fusion = GyroFusion()
    fusion.add(YawRate("r1", 0.0, 0.2))
    odometry = fusion.fuse(Displacement("r1", 0.0, 0.5, 0.25, 0.0, 0.3, (0.01, 0.0, 0.0, 0.02, 0.0, 0.01)))
    assert odometry.dtheta == pytest.approx(0.1)
    assert odometry.covariance[:5] == (0.01, 0.0, 0.0, 0.02, 0.0)
    assert odometry.covariance[5] < 1e-4


def test_a_supplied_setting_overrides_the_odometry_type_even_at_its_default_value():
    skid = Configuration(odometry={"r1": "skid_steer"})
    assert motion_settings(skid, "r1").angular_scale == 0.6
    assert motion_settings(skid, "r2") == skid.motion
    assert motion_settings(merge(skid, {"motion": {"angular_scale": 1.0}}, "test"), "r1").angular_scale == 1.0


@pytest.fixture(scope="module")
def skid_team():
    route = {"route": "convoy", "odometry_type": "skid_steer", "declare_odometry": False, "parked": 2.0}
    bursts = {"nlos": 0.2, "nlos_burst": 2.5, "nlos_excess": 0.9}
    return simulate(Scenario(robots=3, steps=150, period=0.2, sensors=("range",), gyro=True, **route, **bursts))


@pytest.mark.long
def test_late_and_shuffled_samples_and_ranges_give_bit_identical_results(skid_team):
    measurements = [*start_priors(skid_team.starts), *skid_team.measurements]
    in_order, late = Localizer("r1"), Localizer("r1")
    for measurement in measurements:
        in_order.add(measurement)
    rng = random.Random(1)
    arrivals = [(known_at(m) + rng.uniform(0, 4) + 3 * isinstance(m, YawRate), m) for m in measurements]
    for now in range(2, 40, 2):
        for arrival, measurement in arrivals:
            if now - 4 < arrival <= now:  # each arrives twice
                late.add(measurement)
        late.update(float(now))
    expected = in_order.update(38.0)
    assert late.update(38.0) == expected
    assert np.isfinite(expected["r2"].pose).all()


@pytest.mark.parametrize("driven_s", [0, 3])
def test_a_new_epoch_discards_the_bias_that_a_turn_by_hand_has_left(driven_s):
    fusion = GyroFusion()
    drive(fusion, 0, 3, 0.0, 0.0, 0.0)
    drive(fusion, 3, 3, 0.5, 0.5, 0.5)
    drive(fusion, 6, 5, 0.0, 0.0, 0.2)
    drive(fusion, 11, driven_s, 0.5, 0.0, 0.0)
    assert fusion.state.bias == pytest.approx(BIAS + 0.2, abs=1e-3)
    fusion.add(YawRate("r1", 11 + driven_s, 0.3 + BIAS))
    fused = fusion.fuse(Odometry("r1", 11 + driven_s, 11.1 + driven_s, 0.5, 0.3, epoch=1))
    assert fused.omega == pytest.approx(0.3, abs=1e-3)

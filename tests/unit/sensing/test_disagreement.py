"""If two sensors disagree about a turn and nothing settles it, the stated σ of the heading covers the error."""

from collections import Counter
from math import sqrt

import numpy as np
import pytest

from dgorl import Displacement, Odometry, YawRate, se2
from dgorl.estimator.sensors.gyro import GYRO, GyroFusion
from dgorl.sensing.disagreement import Disagreement
from dgorl.sensing.rest import motion_of
from dgorl.sensing.steps import OdometryStream, Sample, Source

STEP_S = 0.05
TOUR = ((3, 0.0, 0.0), (3, 0.3, 0.0), (3, 0.3, 0.5), (2, 0.0, -0.5), (2, 0.3, 0.0))
"""Each leg has its seconds, its speed and its turn rate."""


def sound(rate):
    return rate


def dead_band(rate):
    return rate if abs(rate) > 0.25 else 0.0


class Drive:
    """Converts a drive as a robot does. The functions give what each sensor reports for the true turn rate."""

    def __init__(self, legs, poses=sound, twists=sound, gyro=sound):
        stream, fusion, noise = OdometryStream(Source("r1"), Counter()), GyroFusion(), np.random.default_rng(0)
        motions = [(v, omega) for seconds, v, omega in legs for _ in range(round(seconds / STEP_S))]
        pose, steps = np.zeros(3), []
        for k, (v, omega) in enumerate([*motions, (0.0, 0.0)]):
            steps += map(fusion.fuse, stream.add(Sample(k * STEP_S, pose.tolist(), (v, 0.0, twists(omega)))))
            if gyro is not None:
                fusion.add(YawRate("r1", k * STEP_S, gyro(omega) + noise.normal(0.0, 0.002)))
            pose = se2.compose(pose, se2.arc((v, 0.0, poses(omega)), STEP_S))
        true_turns = STEP_S * np.array(motions)[:, 1]
        self.errors = np.abs(np.cumsum([motion_of(step)[2] for step in steps] - true_turns))
        self.sigmas = np.sqrt(np.cumsum([variance_of(step) for step in steps]))
        self.faults = [*stream.faults, *fusion.state.faults("r1")]

    def assert_is_covered(self):
        assert self.errors.max() > 1.0
        second = round(1 / STEP_S)  # A shorter disagreement may be a delay between the sensors.
        assert (self.errors[:-second] < self.sigmas[second:] + 0.25).all()
        assert self.errors[-1] < self.sigmas[-1] + 0.25

    def assert_is_right_and_certain(self):
        assert self.errors.max() < 0.05
        assert self.sigmas[-1] < 0.05


def variance_of(step):
    return step.covariance[5] if isinstance(step, Displacement) and step.covariance else 0.0


def slow_turn(omega, v=0.0):
    return (*TOUR, (1.5 / abs(omega), v, omega), (3, 0.3, 0.0))


def test_the_variances_of_a_disagreement_add_up_to_that_of_the_whole_difference():
    disagreement, total = Disagreement(), 0.0
    for _ in range(10):
        disagreement, variance = disagreement.extended(-0.1, 0.5).cover()
        total += variance
    assert sqrt(total) == pytest.approx(1.5)
    assert disagreement.extended(0.1, 0.5).cover() == (Disagreement(0.1, 0.5), 0.0)


@pytest.mark.parametrize("v", [0.0, 0.3])
@pytest.mark.parametrize("omega", [0.06, -0.2])
@pytest.mark.parametrize(
    ("sensors", "words"),
    [
        ({"gyro": dead_band}, "the gyro and the odometry have disagreed"),
        ({"poses": dead_band, "gyro": None}, "poses and twists that have disagreed"),
    ],
)
def test_a_slow_turn_that_the_used_sensor_misses_is_covered(sensors, words, omega, v):
    drive = Drive(slow_turn(omega, v), **sensors)
    drive.assert_is_covered()
    (fault,) = drive.faults
    assert words in fault.what
    assert fault.since == pytest.approx(13.0, abs=0.6)


@pytest.mark.parametrize("omega", [0.06, -0.2])
def test_a_slow_turn_that_passes_for_a_bias_is_covered(omega):
    drive = Drive(slow_turn(omega)[:-1], poses=dead_band, twists=dead_band)
    drive.assert_is_covered()
    assert ["the gyro and the odometry have disagreed" in fault.what for fault in drive.faults] == [True]


@pytest.mark.parametrize("omega", [0.3, -1.0])
def test_a_gyro_with_the_other_sign_is_covered(omega):
    Drive((*TOUR[:2], (1.2 / abs(omega), 0.3, omega), (2, 0.3, 0.0)), gyro=np.negative).assert_is_covered()


@pytest.mark.parametrize("v", [0.0, 0.3])
def test_a_gyro_that_agrees_with_the_twists_settles_a_turn_that_the_poses_miss(v):
    Drive(slow_turn(0.2, v), poses=dead_band).assert_is_right_and_certain()


def test_a_gyro_that_agrees_with_the_poses_settles_twists_with_the_other_sign():
    Drive(TOUR, twists=np.negative).assert_is_right_and_certain()


@pytest.mark.parametrize("twists", [sound, np.degrees, lambda rate: 0.0, lambda rate: rate / 0.6])
def test_twists_with_a_known_error_do_not_widen_the_heading(twists):
    Drive(slow_turn(0.1), twists=twists, gyro=None).assert_is_right_and_certain()


def test_wheels_that_slip_are_to_blame_once_the_gyro_has_measured_such_turns():
    def slipping(rate):
        return 0.6 if rate == 0.001 else rate

    drive = Drive((*TOUR, (4, 0.3, 0.001), (2, 0.3, 0.0)), poses=slipping, twists=slipping)
    drive.assert_is_right_and_certain()
    assert not drive.faults


@pytest.mark.parametrize("bias", [0.1, 0.4, -2.0])
def test_a_gyro_that_was_zeroed_in_motion_is_corrected_from_its_first_sample(bias):
    drive = Drive(TOUR, gyro=lambda rate: rate + bias)
    drive.assert_is_right_and_certain()
    assert not drive.faults


@pytest.mark.parametrize("creep", [0.0026, -0.01])
def test_a_heading_from_an_imu_does_not_creep_while_the_wheels_stand(creep):
    fusion, noise, heading = GyroFusion(), np.random.default_rng(0), 0.0
    for k in range(1500):
        rate = noise.normal(creep, 0.002)
        fusion.add(YawRate("r1", k / 10, rate))
        heading += motion_of(fusion.fuse(Odometry("r1", k / 10, (k + 1) / 10, 0.0, rate)))[2]
    assert abs(heading) < 0.02 + GYRO.creep_s * abs(creep)
    assert not fusion.state.faults("r1")


@pytest.mark.parametrize("veer_rad_m", [0.12, -0.06])
def test_unequal_wheels_do_not_widen_the_heading_of_a_gyro(veer_rad_m):
    def veering(rate):
        return 0.3 * veer_rad_m if rate == 0.001 else rate

    drive = Drive((*TOUR, (60, 0.3, 0.001)), poses=veering, twists=veering)
    drive.assert_is_right_and_certain()
    assert not drive.faults


@pytest.mark.parametrize("omega", [0.01, -0.025])
def test_a_very_slow_turn_before_the_first_rest_is_not_learned_as_a_bias(omega):
    drive = Drive(((1, 0.3, 0.0), (4, 0.0, omega), (60, 0.3, 0.0)))
    drive.assert_is_right_and_certain()


def test_a_turn_during_a_repeated_first_pose_is_not_learned_as_a_bias():
    fusion, heading = GyroFusion(), 0.0
    for k in range(50):
        fusion.add(YawRate("r1", k / 10, 0.5))
        twist = (0.3, 0.5) if k else (0.0, 0.0)
        heading += motion_of(fusion.fuse(Odometry("r1", k / 10, (k + 1) / 10, *twist)))[2]
    assert heading == pytest.approx(2.5)

"""IMU messages become yaw rates about the robot's vertical axis, however the IMU is mounted."""

from math import degrees
from pathlib import Path

import numpy as np
import pytest

from dgorl.logs.bags.gravity import GravityFinder
from dgorl.logs.bags.imu import Averager
from dgorl.logs.log import Log
from dgorl.measurements import YawRate
from tests.support.bags.recorder import Recorded
from tests.support.bags.team import COUNT, TURN_RATE, odometry, read, record, spatial, transform

SIDEWAYS = [[0, 0, 1], [1, 0, 0], [0, 1, 0]]


def imu(axis: str, rate: float, gravity: float = 0.0, frame: str = "imu_link") -> list[Recorded]:
    values = {f"angular_velocity.{axis}": rate, f"linear_acceleration.{axis}": gravity, "header.frame_id": frame}
    return odometry(["ugv1"]) + [record("/ugv1/imu/data", "sensor_msgs/msg/Imu", k, values) for k in range(COUNT)]


def assert_true_rates(log: Log) -> None:
    np.testing.assert_allclose([m.yaw_rate for m in log.measurements if isinstance(m, YawRate)], [TURN_RATE] * COUNT)


@pytest.mark.parametrize(
    ("axis", "rate", "gravity", "frame"),
    [
        ("z", TURN_RATE, 0.0, "imu_link"),
        ("x", -TURN_RATE, -9.8, "imu_link"),
        ("y", -TURN_RATE, 0.0, "camera_imu_optical_frame"),
        ("z", -TURN_RATE, 0.0, "imu_link"),
        ("z", degrees(TURN_RATE), 9.8, "imu_link"),
    ],
    ids=["upright", "gravity", "frame_name", "upside_down", "degrees"],
)
def test_the_mounting_and_unit_are_inferred(tmp_path: Path, axis: str, rate: float, gravity: float, frame: str) -> None:
    assert_true_rates(read(tmp_path, imu(axis, rate, gravity, frame)))


def test_the_mounting_comes_from_tf(tmp_path: Path) -> None:
    links = [
        transform("/tf_static", 0, "base_link", "mast", spatial((0, 0, 1.0), names="transform")),
        transform("/tf_static", 0, "mast", "imu_link", spatial((0, 0, 0), body=SIDEWAYS, names="transform")),
    ]
    assert_true_rates(read(tmp_path, imu("y", TURN_RATE) + links))


def test_the_map_gives_the_mounting_and_the_odometry_type(tmp_path: Path) -> None:
    robot = "{odometry: {topic: /ugv1/odom, type: skid_steer}, imu: {topic: /ugv1/imu/data, up: -y}}"
    log = read(tmp_path, imu("y", -TURN_RATE), f"robots: {{ugv1: {robot}}}")
    assert_true_rates(log)
    assert log.settings().odometry == {"ugv1": "skid_steer"}


def test_a_gyro_that_contradicts_the_odometry_is_reported_with_the_key_to_set(tmp_path: Path) -> None:
    (fault,) = read(tmp_path, imu("z", -TURN_RATE, 9.8)).faults
    assert "opposite direction" in fault.what
    assert "`axes: frd`" in fault.advice


@pytest.mark.parametrize("rate", [0.0, 0.01])
def test_a_gyro_that_does_not_follow_the_robot_is_reported_and_left_out(tmp_path: Path, rate: float) -> None:
    log = read(tmp_path, imu("z", rate))
    assert not any(isinstance(m, YawRate) for m in log.measurements)
    assert [(fault.robot, fault.sensor) for fault in log.faults] == [("ugv1", "gyro")]


def test_averaging_a_fast_gyro_preserves_the_integrated_angle() -> None:
    stamps = np.arange(400) / 400
    averager = Averager()
    samples = [mean for t in [*stamps.tolist(), 1.0, 1.0025] for mean in averager.add(YawRate("r1", t, t))]
    assert len(samples) == 51
    durations = np.diff([*(m.stamp for m in samples), 1.0025])
    assert durations @ [m.yaw_rate for m in samples] == pytest.approx(np.arange(401).sum() / 400**2)


@pytest.mark.parametrize(("keys", "rate"), [("unit: deg", degrees(TURN_RATE)), ("scale: 1.1", TURN_RATE / 1.1)])
def test_the_map_gives_the_unit_and_the_scale(tmp_path: Path, keys: str, rate: float) -> None:
    robot = f"{{odometry: /ugv1/odom, imu: {{topic: /ugv1/imu/data, up: z, {keys}}}}}"
    log = read(tmp_path, imu("z", rate), f"robots: {{ugv1: {robot}}}")
    assert_true_rates(log)
    assert not log.faults


@pytest.mark.parametrize("noise", [0.0, 0.03, 0.6])
@pytest.mark.parametrize(("acceleration", "first", "count"), [(1.0, 60, 6), (-0.95, 60, 40), (9.5, 3, 1), (1.1, 0, 20)])
def test_the_robots_own_acceleration_does_not_pass_for_gravity(
    acceleration: float, first: int, count: int, noise: float
) -> None:
    finder, samples = GravityFinder(), np.random.default_rng(0).normal(0.0, noise, (300, 3))
    samples[first : first + count, 0] += acceleration
    found = [finder.add(k / 20, sample) for k, sample in enumerate(samples.tolist())]
    assert not any(found[60:])


@pytest.mark.parametrize("unit", [1.0, 1 / 9.81])
def test_gravity_is_found_despite_vibration_and_a_late_driver(unit: float) -> None:
    finder, samples = GravityFinder(), unit * np.random.default_rng(0).normal((0.0, -9.81, 0.0), 1.5, (600, 3))
    samples[:40] = 0.0
    found = [finder.add(k / 20, sample) for k, sample in enumerate(samples.tolist())]
    assert all(found[100:])
    np.testing.assert_allclose(found[-1] / np.linalg.norm(found[-1]), (0.0, -1.0, 0.0), atol=0.05)


@pytest.mark.parametrize("rate_hz", [20, 200])
@pytest.mark.parametrize("tilt", [0.3, 0.7, 1.6, 3.1])
def test_gravity_is_found_again_after_a_tilted_boot_and_then_stays(tilt: float, rate_hz: int) -> None:
    finder = GravityFinder()
    samples = np.random.default_rng(0).normal(0.0, 0.1, (60 * rate_hz, 3))
    samples[: 12 * rate_hz] += 9.81 * np.array([0.0, np.sin(tilt), np.cos(tilt)])
    samples[12 * rate_hz :, 2] += 9.81
    samples[40 * rate_hz : 42 * rate_hz, 0] += 2.0  # The robot accelerates.
    found = [finder.add(k / rate_hz, sample) for k, sample in enumerate(samples.tolist())]
    up = found[19 * rate_hz]
    np.testing.assert_allclose(up / np.linalg.norm(up), (0.0, 0.0, 1.0), atol=0.02)
    assert found[-1] == found[30 * rate_hz]

"""Each section and key of a map is applied to a bag that was made for it."""

import re
from collections.abc import Mapping
from math import cos, pi, radians, sin
from pathlib import Path
from typing import Any

import numpy as np
import pytest

from dgorl import se2
from dgorl.errors import LogError
from dgorl.logs import formats
from dgorl.logs.bags.map_file import read_map
from dgorl.logs.bags.mapping import map_text
from dgorl.logs.bags.options import BagOptions
from dgorl.logs.log import Log
from dgorl.measurements import Bearing, Displacement, Height, Range, RelativePose, Rssi
from tests.support.bags.recorder import Recorded, message, odometry, store, write_bag

START = 1_700_000_000_000_000_000
MS = 1_000_000
DOCS = Path(__file__).parents[4] / "docs/reference/ros-bags.md"
CUSTOM_TYPE = "things/msg/Link"
DEFINITION = (
    "std_msgs/Header header\nstring peer\nfloat64 power\nfloat64 angle\nfloat64 spread\nfloat64 meters\nuint8 good\n"
)
ROBOTS = "robots: {a: {odometry: /a/odom}, b: {odometry: /b/odom, tags: {5: [0.2, 0, 0.3], 6: [-0.2, 0, 0.3]}}}\n"


def drive(rate: int = 10, late: int = 0, count: int = 21) -> list[Recorded]:
    """Return the odometry of two robots on a circle at ``rate`` Hz, recorded ``late`` nanoseconds late."""
    types, messages = store(), []
    for k in range(count):
        at = START + k * 10**9 // rate
        for robot in ("a", "b"):
            pose = (cos(k / rate), sin(k / rate), k / rate + pi / 2)
            messages.append(Recorded(f"/{robot}/odom", at + late, odometry(types, at, *pose)))
    return messages


def read(folder: Path, messages: list[Recorded], text: str, definitions: Mapping[str, str] | None = None) -> Log:
    (folder / "map.yaml").write_text(text)
    return formats.read(
        write_bag(folder / "bag", store(2, definitions), messages), bag=BagOptions(map=folder / "map.yaml")
    )


def test_the_documented_map_is_valid_and_survives_writing(tmp_path: Path) -> None:
    example, *_ = re.findall(r"```yaml\n(.*?)```", DOCS.read_text(encoding="utf-8"), re.DOTALL)
    (tmp_path / "map.yaml").write_text(example)
    result = read_map(tmp_path / "map.yaml")
    assert {rule.section for rule in result.readings} == {"ranges", "rssi", "bearings", "heights", "poses"}
    (tmp_path / "again.yaml").write_text(map_text(result))
    again = read_map(tmp_path / "again.yaml")
    assert (again.robots, again.readings, again.stamps) == (result.robots, result.readings, result.stamps)


def test_rssi_bearings_and_ranges_of_one_topic(tmp_path: Path) -> None:
    def custom_message(k: int, **values: Any) -> Recorded:
        stamp = {"header.stamp": START + k * 100 * MS}
        return Recorded(
            "/a/link", START + k * 100 * MS, message(store(2, {CUSTOM_TYPE: DEFINITION}), CUSTOM_TYPE, stamp | values)
        )

    messages = [
        custom_message(1, peer="5", power=-52.0, angle=90.0, spread=5.0, meters=2.5, good=1),
        custom_message(2, peer="6", power=-55.0, angle=-90.0, spread=0.0, meters=2.7, good=0),
    ]
    text = f"""{ROBOTS}
rssi: {{/a/link: {{from: peer, to: a, value: power}}}}
bearings: {{/a/link: {{from: a, to: peer, value: angle, unit: deg, sigma: spread}}}}
ranges: {{/a/link: {{from: a, to: peer, value: meters, sigma: 0.2, valid: {{good: 1}}}}}}
"""
    log = read(tmp_path, drive() + messages, text, {CUSTOM_TYPE: DEFINITION})
    measurements = [m for m in log.measurements if not isinstance(m, Displacement)]
    at = [1_700_000_000.1, 1_700_000_000.2]
    assert measurements == [
        Rssi("b", "a", at[0], -52.0),
        Range("a", "b", at[0], 2.5, 0.2, to_antenna="5"),
        Bearing("a", "b", at[0], radians(90), radians(5)),
        Rssi("b", "a", at[1], -55.0),
        Bearing("a", "b", at[1], radians(-90)),
    ]
    assert log.skipped == {"value outside its valid limits on /a/link": 1}
    assert log.configuration == {"antennas": {"b": {"5": (0.2, 0.0, 0.3), "6": (-0.2, 0.0, 0.3)}}}


def test_heights(tmp_path: Path) -> None:
    types = store()
    messages = drive(count=3)
    for k, z in enumerate((150.0, float("nan"), 250.0)):
        values = {"header.stamp": START + k * 100 * MS, "range": z}
        messages.append(Recorded("/b/sonar", START + k * 100 * MS, message(types, "sensor_msgs/msg/Range", values)))
    text = f"""{ROBOTS}
heights:
  /{{from}}/sonar: {{value: range, unit: cm, sigma: 5}}
  /a/odom: {{from: a, value: pose.pose.position.z}}
"""
    log = read(tmp_path, messages, text)
    heights = [m for m in log.measurements if isinstance(m, Height)]
    at = [1_700_000_000.0, 1_700_000_000.1, 1_700_000_000.2]
    assert [m for m in heights if m.robot == "b"] == [Height("b", at[0], 1.5, 0.05), Height("b", at[2], 2.5, 0.05)]
    assert [m for m in heights if m.robot == "a"] == [Height("a", t, 0.0) for t in at]
    assert log.skipped == {"height is NaN on /{from}/sonar": 1}


def test_relative_poses(tmp_path: Path) -> None:
    """ROS gives the covariance along the observer's axes, and DGORL along those of the observed robot."""
    types = store()
    matrix = np.zeros((6, 6))
    matrix[np.ix_([0, 1, 5], [0, 1, 5])] = covariance = np.array(
        [[0.04, 0.01, 0.002], [0.01, 0.09, 0.001], [0.002, 0.001, 0.01]]
    )
    yaw = 0.7
    values = {
        "header.stamp": START + 300 * MS, "pose.pose.position.x": 1.5, "pose.pose.position.y": -0.5,
        "pose.pose.orientation.z": sin(yaw / 2), "pose.pose.orientation.w": cos(yaw / 2),
        "pose.covariance": matrix.ravel(),
    }  # fmt: skip
    pose_message = message(types, "geometry_msgs/msg/PoseWithCovarianceStamped", values)
    text = f"{ROBOTS}poses: {{'/{{from}}/sees/{{to}}': {{value: pose, variance: pose.covariance}}}}\n"
    log = read(tmp_path, [*drive(), Recorded("/a/sees/b", START + 300 * MS, pose_message)], text)
    (pose,) = (m for m in log.measurements if isinstance(m, RelativePose))
    assert (pose.reference, pose.robot, pose.x, pose.y) == ("a", "b", 1.5, -0.5)
    assert pose.theta == pytest.approx(yaw)
    rotation = np.array([[cos(yaw), -sin(yaw), 0], [sin(yaw), cos(yaw), 0], [0, 0, 1]])
    np.testing.assert_allclose(pose.covariance, (rotation.T @ covariance @ rotation)[np.triu_indices(3)], atol=1e-15)


@pytest.mark.slow
@pytest.mark.parametrize(("rate", "late", "steps"), [(20, 0, 400), (100, 0, 2000), (200, 0, 400), (100, 80 * MS, 400)])
def test_fast_odometry_is_summed(tmp_path: Path, rate: int, late: int, steps: int) -> None:
    """At 200 Hz, or with recording times, odometry is summed to 20 Hz and still ends at the same pose."""
    log = read(tmp_path, drive(rate, late, 20 * rate + 1), f"stamps: log\n{ROBOTS}" if late else ROBOTS)
    increments = [m for m in log.measurements if isinstance(m, Displacement) and m.robot == "a"]
    assert len(increments) == steps
    pose = np.zeros(3)
    for step in increments:
        pose = se2.compose(pose, [step.dx, step.dy, step.dtheta])
    np.testing.assert_allclose(pose, se2.between([1, 0, pi / 2], [cos(20), sin(20), 20 + pi / 2]), atol=1e-4)
    assert increments[0].start == pytest.approx((START + late) * 1e-9, abs=1e-6)


@pytest.mark.parametrize("version", ["", "version: 1\n", "version: 2\n"])
def test_maps_of_all_released_versions_mean_the_same(tmp_path: Path, version: str) -> None:
    (tmp_path / "map.yaml").write_text(version + ROBOTS)
    result = read_map(tmp_path / "map.yaml")
    assert result.robots["b"].antennas == {"5": (0.2, 0.0, 0.3), "6": (-0.2, 0.0, 0.3)}
    assert map_text(result).startswith("version: 6\n")


@pytest.mark.parametrize(
    ("text", "error"),
    [
        ("version: 7\nfuture: 1\n", r"map.yaml:1: `version` is 7.*upgrade DGORL"),
        ("version: one\n", "must be a whole number"),
        ("robots: {a: {odometry: {topic: /a, axes: fru}}}", "right-handed"),
        ("robots: {a: {odometry: {topic: /a, type: tank}}}", "must be one of differential, skid_steer"),
        ("robots: {a: {imu: {topic: /a, up: [0, 0, 0]}}}", "must be an axis"),
    ],
)
def test_invalid_keys_are_named(tmp_path: Path, text: str, error: str) -> None:
    (tmp_path / "map.yaml").write_text(text)
    with pytest.raises(LogError, match=error):
        read_map(tmp_path / "map.yaml")


def test_header_timestamps_can_be_forced(tmp_path: Path) -> None:
    log = read(
        tmp_path,
        [m._replace(log=m.log + 9000 * MS * (m.topic == "/b/odom")) for m in drive()],
        f"stamps: header\n{ROBOTS}",
    )
    starts = [m.start for m in log.measurements if isinstance(m, Displacement) and m.robot == "b"]
    assert min(starts) == START * 1e-9


def test_several_odometry_topics_require_a_map(tmp_path: Path) -> None:
    messages = drive() + [one._replace(topic=f"{one.topic}/filtered") for one in drive()]
    with pytest.raises(LogError, match=r"a has several odometry topics \(/a/odom, /a/odom/filtered\)"):
        formats.read(write_bag(tmp_path / "bag", store(), messages))


def test_pose_topics_are_used_as_odometry_if_there_is_no_odometry_topic(tmp_path: Path) -> None:
    """The robots share an outer namespace. Motion capture is ground truth, and a goal is not used."""
    types, messages = store(), []
    for k in range(21):
        at = START + k * 100 * MS
        for robot, topic in (
            ("a1", "/lab/a1/pose"),
            ("b2", "/lab/b2/pose"),
            ("a1", "/vicon/marker_1"),
            ("b2", "/lab/b2/goal"),
        ):
            x = 0.1 * k if robot == "a1" else 0.0
            values = {"header.stamp": at, "pose.position.x": x, "pose.orientation.w": 1.0}
            messages.append(Recorded(topic, at, message(types, "geometry_msgs/msg/PoseStamped", values)))
    log = formats.read(write_bag(tmp_path / "bag", types, messages))
    assert log.robots == ("a1", "b2")
    assert sum(m.dx for m in log.measurements if isinstance(m, Displacement) and m.robot == "a1") == pytest.approx(2.0)
    assert {robot: len(rows) for robot, rows in log.truth.items()} == {"a1": 21}

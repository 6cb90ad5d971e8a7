"""Live topics become the agent's JSON lines, with the same map and conventions as bags."""

import json
from collections.abc import Mapping
from math import nan
from pathlib import Path
from typing import Any

import pytest
import yaml
from rosbags.typesys import Stores, get_types_from_msg, get_typestore

from dgorl.errors import ConfigurationError, LogError
from dgorl.live.ros2.decoding import MessageTypes, UndecodableMessage
from dgorl.live.ros2.live_map import IMU, expected_topics, is_own_topic, read_live_map
from dgorl.live.ros2.sensors import TopicSensor
from tests.support.bags.recorder import message, odometry, store

STAMP = 1_700_000_000_000_000_000
TEAM = ("r1", "r2")
ODOMETRY, RANGE = "nav_msgs/msg/Odometry", "sensor_msgs/msg/Range"
MAP: dict[str, Any] = {
    "robots": {"r1": {"odometry": "/r1/odom", "tags": [1]}, "r2": {"odometry": "/r2/odom", "tags": [2]}},
    "ranges": {"/uwb/{from}/{to}": {"value": "range"}},
    "rssi": {"signal": {"from": 2, "to": 1, "value": "data"}},
}
TYPES, KNOWN = store(), MessageTypes()


def live_map(folder: Path, contents: Mapping[str, Any], namespace: str = "/r1") -> Any:
    (folder / "map.yaml").write_text(yaml.safe_dump(dict(contents), sort_keys=False))
    return read_live_map(folder / "map.yaml", "r1", TEAM, namespace)


def sensor_for(folder: Path, topic: str, kind: str, types: MessageTypes = KNOWN, **sections: Any) -> TopicSensor:
    bag_map = live_map(folder, MAP | sections)
    assert is_own_topic(bag_map, "r1", topic)
    return TopicSensor("r1", bag_map, topic, kind, types.layouts(kind))


def lines(sensor: TopicSensor, sent: Any, arrival: int = STAMP, types: Any = TYPES) -> list[dict[str, Any]]:
    return [json.loads(line) for line in sensor.lines(bytes(types.serialize_cdr(sent, sent.__msgtype__)), arrival)]


def test_odometry_poses_become_displacements(tmp_path: Path) -> None:
    sensor = sensor_for(tmp_path, "/r1/odom", ODOMETRY)
    steps = [line for k in range(12) for line in lines(sensor, odometry(TYPES, STAMP + k * 2 * 10**7, 0.01 * k, 0, 0))]
    assert len(steps) == 11
    assert (steps[3]["type"], steps[3]["start"], steps[3]["end"]) == ("displacement", 1700000000.06, 1700000000.08)
    assert (steps[3]["dx"], steps[3]["dy"], steps[3]["dtheta"]) == pytest.approx((0.01, 0.0, 0.0))


@pytest.mark.parametrize("rest", [*range(27, 35), 62])
def test_a_start_from_rest_is_not_taken_for_two_publishers(tmp_path: Path, rest: int) -> None:
    """The poses are checked after 64 and 128 messages, of which the robot rests for about half."""
    sensor = sensor_for(tmp_path, "/r1/odom", ODOMETRY)
    sent = (odometry(TYPES, STAMP + k * 10**8, 0.05 * max(k - rest, 0), 0, 0) for k in range(130))
    assert sum(step["dx"] for each in sent for step in lines(sensor, each)) == pytest.approx(0.05 * (129 - rest))


@pytest.mark.parametrize(("kind", "path"), [("TwistStamped", "twist"), ("TwistWithCovarianceStamped", "twist.twist")])
def test_odometry_can_be_a_twist(tmp_path: Path, kind: str, path: str) -> None:
    sensor = sensor_for(tmp_path, "/r1/odom", kind := f"geometry_msgs/msg/{kind}")
    twist = message(TYPES, kind, {f"{path}.linear.x": 0.5, f"{path}.angular.z": 0.1})
    (step,) = lines(sensor, twist) + lines(sensor, twist, STAMP + 10**8)
    assert (step["dx"], step["dy"], step["dtheta"]) == pytest.approx((0.05, 0.00025, 0.01), abs=1e-6)


def test_ned_odometry_is_converted(tmp_path: Path) -> None:
    """A positive yaw in NED is a turn to the right."""
    sensor, steps = sensor_for(tmp_path, "/r1/odom", ODOMETRY), []
    for k in range(12):
        sent = odometry(TYPES, STAMP + k * 10**8, 1.0, 1.0, 0.02 * k)
        sent.header.frame_id, sent.child_frame_id = "odom_ned", "base_link_frd"
        steps += lines(sensor, sent)
    assert [step["dtheta"] for step in steps] == pytest.approx([-0.02] * 11)


@pytest.mark.parametrize("period_ns", [10**8, 4 * 10**6])
@pytest.mark.parametrize("lost_pose", [(nan, nan, 0.0), (0.0, 0.0, 0.0)])
def test_lost_tracking_leaves_a_gap_instead_of_a_jump(tmp_path: Path, period_ns: int, lost_pose: Any) -> None:
    """The robot drives at 0.5 m/s. After the loss, its odometry starts again near the origin."""
    sensor, steps = sensor_for(tmp_path, "/r1/odom", ODOMETRY), []
    for k in range(84):
        x = 0.5e-9 * period_ns * (k % 42) + (5.0 if k < 42 else 0.01)
        pose = lost_pose if 39 <= k < 42 else (x, 0.0, 0.0)
        steps += lines(sensor, odometry(TYPES, STAMP + k * period_ns, *pose))
    assert [step["dx"] / (step["end"] - step["start"]) for step in steps] == pytest.approx([0.5] * len(steps), 1e-3)
    assert steps[-1]["end"] > (STAMP + 60 * period_ns) / 1e9
    assert sensor.skipped


@pytest.mark.parametrize(("imu", "yaw_rate"), [("imu", 0.2), ({"topic": "imu", "up": "-z"}, -0.2)])
def test_an_imu_gives_the_yaw_rate(tmp_path: Path, imu: Any, yaw_rate: float) -> None:
    sensor = sensor_for(tmp_path, "/r1/imu", IMU, robots={"r1": {"odometry": "odom", "imu": imu}})
    values = {"header.frame_id": "imu_link", "angular_velocity.z": 0.2, "linear_acceleration.z": 9.81}
    sent = [message(TYPES, IMU, values | {"header.stamp": STAMP + k * 10**7}) for k in range(101)]
    *_, last = (line for one in sent for line in lines(sensor, one))
    assert last == {"type": "yaw_rate", "stamp": STAMP / 1e9 + 1, "yaw_rate": pytest.approx(yaw_rate)}
    assert lines(sensor, message(TYPES, IMU, values | {"angular_velocity.z": nan})) == []


@pytest.mark.parametrize("value", [nan, float("inf"), -1.0])
def test_invalid_ranges_are_skipped_and_counted(tmp_path: Path, value: float) -> None:
    sensor = sensor_for(tmp_path, "/uwb/r1/r2", RANGE)
    assert lines(sensor, message(TYPES, RANGE, {"range": value})) == []
    assert sensor.skipped.total() == 1


def test_a_message_without_a_timestamp_gets_its_arrival_time(tmp_path: Path) -> None:
    sensor, stamped = sensor_for(tmp_path, "/uwb/1/2", RANGE), {"range": 2.77, "header.stamp": STAMP}
    (line,) = lines(sensor, message(TYPES, RANGE, stamped), STAMP + 10**9)
    assert line.items() >= {"type": "range", "stamp": STAMP / 1e9, "peer": "r2", "range": 2.77, "sigma": None}.items()
    assert sensor.reader.delays == [1.0]
    (line,) = lines(sensor, message(TYPES, RANGE, {"range": 2.77}), STAMP + 10**9)
    assert line["stamp"] == STAMP / 1e9 + 1
    by_arrival = sensor_for(tmp_path, "/uwb/1/2", RANGE, stamps="log")
    assert lines(by_arrival, message(TYPES, RANGE, stamped), STAMP + 10**9) == [line]


def stamps_after(sensor: TopicSensor, delays: list[float]) -> list[float]:
    """Send ranges at 10 Hz that arrive after these delays, and return by how much each timestamp was changed."""
    changes = []
    for k, delay in enumerate(delays):
        stamp = STAMP + k * 10**8
        sent = message(TYPES, RANGE, {"range": 2.0 + k / 100, "header.stamp": stamp})
        changes += [line["stamp"] - stamp / 1e9 for line in lines(sensor, sent, stamp + round(delay * 1e9))]
    assert len(changes) == len(delays)
    return changes


@pytest.mark.parametrize(
    "delays",
    [
        [max(25.0 - 0.09 * k, 0.01) for k in range(300)],
        [3.0 + 0.02 * k for k in range(300)],
        [4.0 - 0.09 * (k % 10) for k in range(300)],
        [0.01] + [3.0] * 299,
    ],
    ids=["draining", "growing", "bursts", "steady after a punctual start"],
)
def test_a_backlog_keeps_its_timestamps_and_is_reported(tmp_path: Path, delays: list[float]) -> None:
    sensor = sensor_for(tmp_path, "/uwb/1/2", RANGE)
    assert stamps_after(sensor, delays) == pytest.approx([0.0] * 300, abs=1e-6)
    assert [fault.symptom for fault in sensor.faults] == [f"arrives {delays[-1]:.1f} s late"] * (delays[-1] > 1)


def test_the_backlog_of_a_starting_node_is_no_fault(tmp_path: Path) -> None:
    sensor = sensor_for(tmp_path, "/uwb/1/2", RANGE)
    stamps_after(sensor, [4.0 - 0.09 * k for k in range(20)])
    assert not sensor.faults


@pytest.mark.parametrize(("offset", "undecided"), [(-30.0, 0), (4000.0, 0), (7.0, 50)])
def test_another_clock_is_shifted_and_can_have_a_backlog_too(tmp_path: Path, offset: float, undecided: int) -> None:
    sensor = sensor_for(tmp_path, "/uwb/1/2", RANGE)
    changes = stamps_after(sensor, [offset] * 80 + [offset + 4.5 - 0.09 * k for k in range(50)])
    assert changes == pytest.approx([0.0] * undecided + [offset] * (130 - undecided), abs=1e-6)
    assert not sensor.faults


def test_a_robot_uses_only_its_own_measurements(tmp_path: Path) -> None:
    ranges = MAP["ranges"] | {"/any": {"from": "header.frame_id", "to": "radiation_type", "value": "range"}}
    bag_map = live_map(tmp_path, MAP | {"ranges": ranges})
    topics = ["/uwb/2/1", "/uwb/1/2", "/uwb/r2/r1", "/any", "/r2/odom"]
    assert [topic for topic in topics if is_own_topic(bag_map, "r1", topic)] == ["/uwb/1/2", "/any"]
    assert set(expected_topics(bag_map, "r1")) == {"/r1/odom", "/uwb/r1/r2", "/any", "/r1/signal"}
    sensor = sensor_for(tmp_path, "/any", RANGE, ranges=ranges)
    assert lines(sensor, message(TYPES, RANGE, {"header.frame_id": "2", "radiation_type": 1, "range": 2.0})) == []
    assert sensor.other_robots == {"r2"}


def test_rssi_belongs_to_the_receiver_and_topics_can_be_relative(tmp_path: Path) -> None:
    sensor = sensor_for(tmp_path, "/r1/signal", "std_msgs/msg/Float32")
    (line,) = lines(sensor, message(TYPES, "std_msgs/msg/Float32", {"data": -61.5}))
    assert line == {"type": "rssi", "stamp": STAMP / 1e9, "transmitter": "r2", "dbm": -61.5}


def test_an_altimeter_gives_the_height(tmp_path: Path) -> None:
    sensor = sensor_for(tmp_path, "/r1/alt", RANGE, heights={"/{from}/alt": {"value": "range", "sigma": 0.1}})
    (line,) = lines(sensor, message(TYPES, RANGE, {"range": 2.5}))
    assert line == {"type": "height", "stamp": STAMP / 1e9, "z": 2.5, "sigma": 0.1}


def test_a_detected_pose_gives_a_relative_pose(tmp_path: Path) -> None:
    kind, rule = "geometry_msgs/msg/PoseStamped", {"from": "r1", "to": "r2", "value": "pose", "sigma": [0.1, 0.1, 0.05]}
    sensor = sensor_for(tmp_path, "/detection", kind, poses={"/detection": rule})
    (line,) = lines(sensor, message(TYPES, kind, {"pose.position.x": 2.0, "pose.orientation.w": 1.0}))
    assert line.items() >= {"type": "pose", "peer": "r2", "x": 2.0, "y": 0.0, "theta": 0.0}.items()


def test_the_variance_of_a_range_exists_only_in_newer_releases(tmp_path: Path) -> None:
    latest = get_typestore(Stores.LATEST)
    ranges = {"/uwb/{from}/{to}": {"value": "range", "variance": "variance"}}
    sent = message(latest, RANGE, {"range": 2.0, "variance": 0.25})
    assert lines(sensor_for(tmp_path, "/uwb/1/2", RANGE, ranges=ranges), sent, types=latest)[0]["sigma"] == 0.5
    with pytest.raises(LogError, match=r"map.yaml:\d+: .*variance"):
        lines(sensor_for(tmp_path, "/uwb/1/2", RANGE, ranges=ranges), message(TYPES, RANGE, {"range": 2.0}))


@pytest.mark.parametrize("release", [Stores.ROS2_HUMBLE, Stores.LATEST])
def test_custom_types_can_contain_either_layout_of_range(tmp_path: Path, release: Stores) -> None:
    """The first message has an empty array, so it fits both layouts."""
    kind, definition, types = "my_msgs/msg/Ranges", "sensor_msgs/Range[] ranges\n", get_typestore(release)
    types.register(get_types_from_msg(definition, kind))
    (tmp_path / "my_msgs").mkdir()
    (tmp_path / "my_msgs" / "Ranges.msg").write_text(definition)
    ranges = {"/all": {"from": "r1", "to": "ranges[].header.frame_id", "value": "ranges[].range"}}
    sensor, sent = sensor_for(tmp_path, "/all", kind, MessageTypes(tmp_path), ranges=ranges), message(types, kind)
    assert lines(sensor, sent, types=types) == []
    for peer, meters in (("r2", 1.5), ("stranger", 3.0), ("2", 2.5)):
        sent.ranges.append(message(types, RANGE, {"header.frame_id": peer, "range": meters}))
    assert [line["range"] for line in lines(sensor, sent, types=types)] == [1.5, 2.5]
    assert sensor.skipped.total() == 1
    assert KNOWN.layouts(kind) == []


def test_malformed_messages_do_not_affect_later_ones(tmp_path: Path) -> None:
    sensor = sensor_for(tmp_path, "/uwb/1/2", RANGE)
    valid = bytes(TYPES.serialize_cdr(message(TYPES, RANGE, {"range": 2.0, "header.frame_id": "uwb"}), RANGE))
    for _ in range(2):
        for data in (b"", valid[:13], valid + b"more than that", valid[:4] + b"\xff" * len(valid)):
            with pytest.raises(UndecodableMessage):
                list(sensor.lines(data, STAMP))
        assert len(list(sensor.lines(valid, STAMP))) == 1


@pytest.mark.parametrize(
    ("contents", "problem"),
    [
        ({"robots": {"r2": {"odometry": "/odom"}}}, "no odometry topic for r1"),
        ({"robots": {"r1": {"odometry": "/odom"}}, "rangs": {}}, "did you mean `ranges`"),
    ],
)
def test_a_map_must_fit_the_team(tmp_path: Path, contents: dict[str, Any], problem: str) -> None:
    with pytest.raises(LogError, match=problem):
        live_map(tmp_path, contents)
    with pytest.raises(ConfigurationError, match="namespace"):
        live_map(tmp_path, MAP, "r 1")


def test_a_retired_robot_in_the_map_causes_only_a_warning(tmp_path: Path, caplog: pytest.LogCaptureFixture) -> None:
    robots = {"r1": {"odometry": "/odom"}, "r3": {"odometry": "/r3/odom", "tags": [7]}}
    topics = live_map(tmp_path, {"robots": robots, "ranges": {"/uwb": {"from": "r1", "to": "r3", "value": "range"}}})
    assert "r3" not in topics.robots
    assert "/r3/odom" not in expected_topics(topics, "r1")
    assert "robots.r3" in caplog.records[-1].fields["why"]

"""With the map that `dgorl inspect --write` makes, the node and the bag reader give the same measurements."""

from collections.abc import Callable, Collection
from dataclasses import astuple
from math import degrees
from pathlib import Path
from typing import Any

import pytest
from scipy.spatial.transform import Rotation

import dgorl
from dgorl import se2
from dgorl.cli.commands import inspect
from dgorl.live.agent.sensor_lines import read_line
from dgorl.live.ros2.inputs import Inputs
from dgorl.live.ros2.live_map import read_live_map
from dgorl.live.ros2.settings import BridgeSettings
from dgorl.logs.log import in_order
from dgorl.measurements import FramePose, Measurement
from dgorl.sensing.kinds import robots_of
from tests.support.bags import team
from tests.support.bags.recorder import Recorded
from tests.support.bags.team import COUNT, ROBOTS, TURN_RATE, odometry, pose, record, spatial, transform

TWIST = {"twist.twist.linear.x": team.SPEED, "twist.twist.angular.z": TURN_RATE}
FRD, TILTED = [[1, 0, 0], [0, -1, 0], [0, 0, -1]], Rotation.from_euler("y", 0.3).as_matrix()
REAR, ONE = (-0.3, 0.1, 3.0), ROBOTS[:1]


class Node:
    """Stands in for the ROS 2 node of a system with the topics of some messages."""

    def __init__(self, messages: list[Recorded]) -> None:
        self.types = {one.topic: one.message.__msgtype__ for one in messages}
        self.callbacks: dict[str, Callable[[bytes], None]] = {}

    def topic_names(self) -> list[str]:
        return list(self.types)

    def published_types(self, topics: Collection[str]) -> dict[str, str]:
        return {topic: kind for topic, kind in self.types.items() if topic in topics}

    def definitions(self, kind: str) -> dict[str, str]:
        header = {"std_msgs/msg/Header": "builtin_interfaces/Time stamp\nstring frame_id"}
        time = {"builtin_interfaces/msg/Time": "int32 sec\nuint32 nanosec"}
        return {kind: team.DEFINITIONS[kind], **header, **time} if kind in team.DEFINITIONS else {}

    def subscribe(
        self, topic: str, kind: str, callback: Callable[[bytes], None], latched: bool, reliable: bool
    ) -> None:
        self.callbacks[topic] = callback


def live(messages: list[Recorded], map_file: Path) -> tuple[list[Measurement], Inputs]:
    node: Any = Node(messages)
    lines, now = list[bytes](), [0.0]
    settings = BridgeSettings("ugv1", [], read_live_map(map_file, "ugv1", ROBOTS, "/"), now=lambda: now[0])
    inputs = Inputs(settings, node, lines.append, subscribe_early=False)
    inputs.poll()
    for topic, arrival, message in sorted(messages, key=lambda one: one.log):
        now[0] = arrival * 1e-9
        node.callbacks.get(topic, len)(bytes(team.types().serialize_cdr(message, message.__msgtype__)))
    parsed = (read_line(line, "ugv1", ROBOTS, now[0], 60.0) for line in lines)
    return list(in_order(each for each in parsed if not isinstance(each, FramePose))), inputs


def imu(rate: float, gravity: float = 0.0) -> list[Recorded]:
    values = {"angular_velocity.z": rate, "linear_acceleration.z": gravity, "header.frame_id": "imu_link"}
    return [record("/ugv1/imu", "sensor_msgs/msg/Imu", k, values) for k in range(COUNT)]


def static(parent: str, child: str, at: tuple[float, ...], body: Any = None, k: int = 0) -> Recorded:
    return transform("/tf_static", k, parent, child, spatial(at, body=body, names="transform"))


def rear_camera(k: int) -> list[Recorded]:
    poses = odometry(ONE, lambda k: spatial(se2.compose(pose(k), REAR)), frames=("odom", "camera_link"))
    return [*poses, static("base_link", "camera_link", REAR, k=k)]


def on_another_clock(messages: list[Recorded]) -> list[Recorded]:
    for one in messages:
        one.message.header.stamp.sec -= 1000
    return messages


CASES: dict[str, Callable[[], list[Recorded]]] = {
    "rear_camera": lambda: rear_camera(0),
    "late_tf": lambda: rear_camera(8),
    "ned": lambda: odometry(ONE, lambda k: spatial(pose(k), FRD, FRD), frames=("odom_ned", "base_link_frd")),
    "tilted": lambda: odometry(ONE, lambda k: spatial(pose(k), TILTED)),
    "twist_only": lambda: odometry(ONE, lambda _: TWIST | spatial((0, 0, 0))),
    "corrections": lambda: odometry(ONE, lambda k: TWIST | spatial(se2.compose((k // 12 % 2 / 3, 0, 0), pose(k)))),
    "lost_tracking": lambda: odometry(ONE, lambda k: {} if 30 <= k < 40 else spatial(pose(k if k < 30 else k - 39.5))),
    "other_clock": lambda: on_another_clock(odometry(ONE)),
    "degrees": lambda: odometry(ONE) + imu(degrees(TURN_RATE)),
    "upside_down": lambda: odometry(ONE) + imu(-TURN_RATE),
    "dead_gyro": lambda: odometry(ONE) + imu(0.0),
    "camera_base": lambda: [
        *odometry(ONE), *imu(-TURN_RATE, -9.8),
        static("base_link", "camera_base", (0, 0, 0), FRD), static("camera_base", "imu_link", (0, 0, 0)),
    ],
}  # fmt: skip


@pytest.mark.long
@pytest.mark.parametrize("case", CASES)
def test_the_same_messages_give_the_same_measurements(tmp_path: Path, case: str) -> None:
    messages, map_file = CASES[case]() + odometry(ROBOTS[1:]) + team.ranges(), tmp_path / "map.yaml"
    bag = team.write(tmp_path / "bag", messages)
    inspect.main(inspect.Options(bag, write=map_file))
    if case == "rear_camera":
        map_file.write_text(map_file.read_text().replace("  ugv1:\n", "  ugv1:\n    time_offset: -1.25\n"))
    log = dgorl.open(bag, map=map_file)
    team.assert_true_steps(log, count=29 + 20 if case == "lost_tracking" else COUNT - 1)
    assert {round(m.yaw_rate, 6) for m in log.measurements if isinstance(m, dgorl.YawRate)} <= {TURN_RATE}
    recorded = [m for m in log.measurements if robots_of(m)[0] == "ugv1"]
    assert [astuple(m) for m in live(messages, map_file)[0]] == [pytest.approx(astuple(m), abs=1e-5) for m in recorded]


def test_an_antenna_in_tf_is_used_in_a_bag_and_named_by_the_node(tmp_path: Path) -> None:
    """The robot ugv2 only answers, so no message names the frame of its antenna."""
    ranges, map_file = team.ranges(ONE), tmp_path / "map.yaml"
    for one in ranges:
        one.message.header.frame_id = "ugv1/uwb"
    masts = [static(f"{robot}/base_link", f"{robot}/uwb", (-0.4, y, 0)) for robot, y in (("ugv1", 0.2), ("ugv2", 0.1))]
    messages = odometry(ROBOTS[:2], frames=("odom", "{robot}/base_link")) + masts + ranges
    bag = team.write(tmp_path / "bag", messages)
    inspect.main(inspect.Options(bag, write=map_file))
    for log in (dgorl.open(bag), dgorl.open(bag, map=map_file)):
        assert log.settings().antennas == {"ugv1": (-0.4, 0.2, 0.0), "ugv2": (-0.4, 0.1, 0.0)}
    (fault,) = live(messages, map_file)[1].faults()
    assert "`antennas: {ugv1: [-0.4, 0.2, 0.0]}`" in fault.advice

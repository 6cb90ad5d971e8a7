"""`dgorl ros2` works with real rclpy: in its own process, through the relay, and behind a discovery server."""

import json
import runpy
import signal
import subprocess
import sys
import time
from collections.abc import Iterator
from contextlib import ExitStack, closing
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import numpy as np
import pytest
import yaml
from rcl_interfaces.srv import GetParameters
from rclpy.serialization import serialize_message
from std_srvs.srv import Trigger

from dgorl.errors import DgorlError
from dgorl.live.ros2 import messages
from dgorl.live.ros2.bridge import Bridge
from dgorl.live.ros2.decoding import MessageTypes, decode
from dgorl.live.ros2.live_map import IMU, read_live_map
from dgorl.live.ros2.middleware import NodeSettings, open_node
from dgorl.live.ros2.rclpy_node import _fill, _message_class
from dgorl.live.ros2.settings import BridgeSettings
from tests.ros2.partner import RELAY_PYTHON, Partner
from tests.support.live.ports import free_port
from tests.support.ros2.inbox import Inbox
from tests.support.ros2.team import RANGE, Team

pytestmark = pytest.mark.filterwarnings("ignore::DeprecationWarning")  # ROS imports deprecated modules.

ROOT = Path(__file__).parents[2]
PACKAGE = ROOT / "ros2" / "dgorl_ros"


@pytest.fixture
def partner() -> Iterator[Partner]:
    with closing(Partner()) as node:
        yield node


@pytest.fixture
def team(tmp_path: Path) -> Iterator[Team]:
    with closing(Team(tmp_path)) as robots:
        yield robots


def launch_command(folder: Path, monkeypatch: pytest.MonkeyPatch, **arguments: str) -> list[str]:
    """Return the command that the launch file asks for. PyPI has no launch_ros, so stubs stand in for it."""
    stubs = SimpleNamespace(
        LaunchContext=object,
        LaunchDescription=list,
        DeclareLaunchArgument=lambda name, description, default_value=None: (name, default_value),
        OpaqueFunction=lambda function: function,
        Node=SimpleNamespace,
        get_package_share_directory=lambda _: PACKAGE,
    )
    with monkeypatch.context() as patch:
        patch.syspath_prepend(PACKAGE)
        for module in ("launch", "launch.actions", "launch_ros.actions", "ament_index_python.packages"):
            patch.setitem(sys.modules, module, stubs)
        *declared, create = runpy.run_path(str(PACKAGE / "launch" / "dgorl.launch.py"))["generate_launch_description"]()
    (node,) = create(SimpleNamespace(launch_configurations=dict(declared) | arguments))
    defaults, overrides = node.parameters
    (folder / "overrides.yaml").write_text(yaml.safe_dump({"/**": {"ros__parameters": overrides}}))
    return [
        *(sys.executable, str(PACKAGE / node.package / f"{node.executable}.py"), "--ros-args"),
        *("-r", f"__node:={node.name}", "-r", f"__ns:={node.namespace}"),
        *("--params-file", defaults, "--params-file", "overrides.yaml"),
    ]


def test_two_robots_localize_each_other(partner: Partner, team: Team, tmp_path: Path, monkeypatch: Any) -> None:
    """r1 is started as the launch file starts it, and r-2 uses the relay, as on Humble."""
    poses = partner.subscribe("/r1/dgorl/r1/r_2/pose", messages.POSE)
    markers = partner.subscribe("/r1/dgorl/r1/markers", messages.MARKERS)
    status = partner.subscribe("/dgorl/r_2/status", messages.STATUS)
    velocities = partner.subscribe("/r1/dgorl/r1/r_2/velocity", messages.VELOCITY)
    predictions = partner.subscribe("/dgorl/r_2/r1/predicted_pose", messages.POSE)
    arguments = {"robot": "r1", "team": "team.yaml", "topic_map": "map.yaml"}
    arguments |= {"namespace": "r1", "base_frame": "base_link"}
    launch = launch_command(tmp_path, monkeypatch, **arguments, use_sim_time="true")
    relay = ("--middleware", "relay", "--ros-python", RELAY_PYTHON, "--use-sim-time")
    with team.sensors(partner.advertise):
        robots = [
            team.run("launched", launch, DGORL_EXECUTABLE=str(Path(sys.executable).with_name("dgorl"))),
            team.start("ros2", "r-2", "--map", "map.yaml", *relay, "--predict-rate", "5"),
        ]
        team.resume_when_ready("launched", "ros2-r-2")
        pose = poses.until(lambda received: len(received) >= 6)[-1]
        velocities.until(lambda received: any(abs(one.twist.angular.z + 0.7) < 0.1 for one in received))
        predictions.until(bool)
        markers.until(lambda received: any(m.ns == "r-2/ellipse" for one in received for m in one.markers))
        status.until(lambda received: any(one.status[0].message == "1 of 1 peers located" for one in received))
    team.check_pose(pose)
    assert pose.header.frame_id == "base_link"

    names = {("dgorl_r1", "/r1"), ("dgorl_r_2", "/")}
    Inbox().until(lambda _: names <= set(partner.node.get_node_names_and_namespaces()))
    (publisher,) = partner.node.get_publishers_info_by_topic("/r1/dgorl/r1/r_2/pose")
    (subscriber,) = partner.node.get_subscriptions_info_by_topic("/r1/dgorl/r1/r_2/pose")
    assert str(publisher.topic_type_hash) == str(subscriber.topic_type_hash) != "INVALID"
    client, answers = partner.node.create_client(GetParameters, "/dgorl_r_2/get_parameters"), Inbox()

    def ask() -> None:
        request = GetParameters.Request(names=["robot", "map"])
        client.call_async(request).add_done_callback(lambda answer: answers.messages.append(answer.result()))

    assert [value.string_value for value in answers.until(bool, ask)[0].values] == ["r-2", "map.yaml"]

    for robot in robots:
        robot.send_signal(signal.SIGINT)
    assert [robot.wait(60) for robot in robots] == [0, 0]
    for label, middleware in (("launched", "rclpy"), ("ros2-r-2", "relay")):
        assert f'"middleware":"{middleware}"' in team.log(label)
        assert "Traceback" not in team.log(label)


@pytest.mark.parametrize("middleware", ["rclpy", "relay"])
def test_sensors_are_received_behind_a_discovery_server(
    middleware: Any, domain: int, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The server reveals no topics in advance. The odometry also has another type than the bridge expects."""
    robots = {"r1": {"odometry": "pose", "imu": {"topic": "imu", "up": "-z"}}, "r2": {"tags": ["tag2"]}}
    ranges = {"uwb/{to}": {"from": "r1", "value": "range", "variance": "variance"}}
    (tmp_path / "map.yaml").write_text(yaml.safe_dump({"robots": robots, "ranges": ranges}))
    settings = BridgeSettings("r1", ["r2"], read_live_map(tmp_path / "map.yaml", "r1", ["r1", "r2"], "/r1"), "/r1")
    port, inbox = free_port(), Inbox()
    monkeypatch.setenv("ROS_DISCOVERY_SERVER", f"127.0.0.1:{port}")
    server = [Path(sys.executable).with_name("fast-discovery-server"), "-i", "0", "-l", "127.0.0.1", "-p", str(port)]
    with ExitStack() as stack:
        stack.callback(stack.enter_context(subprocess.Popen(server)).terminate)
        partner = stack.enter_context(closing(Partner()))
        odometry = partner.advertise("/r1/pose", "geometry_msgs/msg/PoseStamped")
        imu, uwb = partner.advertise("/r1/imu", IMU), partner.advertise("/r1/uwb/tag2", RANGE)
        _, node = open_node(NodeSettings("dgorl_r1", "/r1", domain, middleware, RELAY_PYTHON))
        stack.callback(node.close)
        bridge = Bridge(settings, node, lambda line: inbox.messages.append(json.loads(line)), subscribe_early=True)
        stack.callback(bridge.close)
        began = time.time_ns()

        def publish() -> None:
            stamp = {"header.stamp": (now := time.time_ns())}  # The node would shift the stamps of another clock.
            odometry(stamp | {"pose.position.x": 0.5e-9 * (now - began)})
            imu(stamp | {"angular_velocity.z": 0.25})
            uwb(stamp | {"range": 2.5, "variance": 0.25})

        lines = {
            line["type"]: line
            for line in inbox.until(lambda received: len({m["type"] for m in received}) == 4, publish)
        }
    assert lines.keys() == {"displacement", "odometry_pose", "yaw_rate", "range"}
    assert lines["displacement"]["dx"] / (
        lines["displacement"]["end"] - lines["displacement"]["start"]
    ) == pytest.approx(0.5, rel=0.01)
    assert lines["yaw_rate"]["yaw_rate"] == pytest.approx(-0.25)
    assert lines["range"].items() >= {"peer": "r2", "range": 2.5, "sigma": 0.5}.items()


@pytest.mark.parametrize("middleware", ["rclpy", "relay"])
def test_the_service_reports_a_moved_robot(middleware: Any, domain: int, partner: Partner, tmp_path: Path) -> None:
    (tmp_path / "map.yaml").write_text("robots: {r1: {odometry: /odom}}")
    settings = BridgeSettings("r1", [], read_live_map(tmp_path / "map.yaml", "r1", ["r1"], "/"), now=lambda: 12.5)
    client, lines, answers = partner.node.create_client(Trigger, "/dgorl/r1/moved"), Inbox(), Inbox()

    def ask() -> None:
        client.call_async(Trigger.Request()).add_done_callback(lambda done: answers.messages.append(done.result()))

    with (
        closing(open_node(NodeSettings("dgorl_r1", "/", domain, middleware, RELAY_PYTHON))[1]) as node,
        closing(Bridge(settings, node, lines.messages.append, subscribe_early=True)),
    ):
        assert answers.until(bool, ask)[0].success
        assert json.loads(lines.until(bool)[0]) == {"type": "moved", "stamp": 12.5}


@pytest.mark.parametrize("middleware", ["rclpy", "relay"])
def test_a_callback_may_publish_as_the_guard_does(middleware: Any, domain: int, partner: Partner) -> None:
    kind = "geometry_msgs/msg/Twist"
    command, answers = partner.advertise("/wanted", kind), partner.subscribe("/cmd_vel", kind)
    with closing(open_node(NodeSettings("dgorl_r1", "/", domain, middleware, RELAY_PYTHON))[1]) as node:
        node.advertise("/cmd_vel", kind)
        node.subscribe("/wanted", kind, lambda _: node.publish("/cmd_vel", {"linear": {"x": 0.25}}), False)
        received = answers.until(lambda received: len(received) >= 5, lambda: command({"linear.x": 1.0}))
        assert {each.linear.x for each in received} == {0.25}
        assert node.namespace() == "/"


def test_installed_definitions_decode_nested_types(domain: int) -> None:
    kind = "visualization_msgs/msg/MarkerArray"
    with closing(open_node(NodeSettings("dgorl", domain=domain))[1]) as node:
        (layout,) = MessageTypes().layouts(kind, node.definitions(kind))
        assert node.definitions("missing_msgs/msg/Thing") == {}
    sent = _fill(_message_class(kind)(), {"markers": [{"text": "é", "points": [{"y": 2}], "frame_locked": True}]})
    (marker,) = decode(layout, kind, serialize_message(sent)).markers
    assert (marker.text, marker.points[0].y, marker.frame_locked) == ("é", 2.0, True)


@pytest.mark.parametrize("middleware", ["rclpy", "relay"])
def test_invalid_ros_arguments_are_reported(middleware: Any, domain: int) -> None:
    with pytest.raises(DgorlError, match=r"cannot create a ROS 2 node.*missing\.yaml"):
        open_node(
            NodeSettings("a", "/", domain, middleware, RELAY_PYTHON, ["--ros-args", "--params-file", "missing.yaml"])
        )


@pytest.mark.parametrize(("kind", "stop"), [("Twist", signal.SIGINT), ("TwistStamped", signal.SIGHUP)])
def test_the_follower_drives_and_stops_when_it_exits(partner: Partner, team: Team, kind: str, stop: int) -> None:
    commands = partner.subscribe("/cmd_vel", f"geometry_msgs/msg/{kind}")
    publish = partner.advertise("/pose", messages.POSE)
    flags = ["--stamped"] if kind == "TwistStamped" else []
    follower = team.run("follow", [sys.executable, str(ROOT / "examples" / "follow.py"), "/pose", *flags])

    def speed(received: list[Any]) -> float | None:
        return getattr(received[-1], "twist", received[-1]).linear.x if received else None

    ahead = {"pose.pose.position.x": 4.0, "pose.covariance": np.full(36, 0.01)}
    commands.until(lambda received: speed(received) == 0.3, lambda: publish(ahead))
    follower.send_signal(stop)
    assert follower.wait(60) == 0
    commands.until(lambda received: speed(received) == 0.0)

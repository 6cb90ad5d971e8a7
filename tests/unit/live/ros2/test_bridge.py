"""The bridge's subscriptions and publishers, tested with a node that needs no network."""

import ast
import json
import subprocess
import sys
from collections.abc import Mapping
from contextlib import closing
from importlib.util import find_spec
from itertools import islice
from math import pi, sqrt
from pathlib import Path
from typing import Any

import numpy as np
import pytest
import yaml

from dgorl import ClosedLoop, read_estimate
from dgorl.cli.commands import ros2
from dgorl.cli.main import main
from dgorl.errors import DgorlError
from dgorl.estimate import Maneuver, PeerEstimate, ReasonCode, Status, TeamFrameStatus
from dgorl.live.ros2 import bridge, messages, rclpy_node, sim_clock
from dgorl.live.ros2.inputs import Inputs
from dgorl.live.ros2.live_map import IMU, TRANSFORMS, read_live_map
from dgorl.live.ros2.middleware import NodeSettings, open_node
from dgorl.live.ros2.outputs import Outputs
from dgorl.live.ros2.settings import BridgeSettings
from dgorl.live.ros2.simulated_team import TWIST, SimulatedTeam, starts_of
from dgorl.live.team_file import TeamFile
from dgorl.live.telemetry.report import Report
from tests.support.bags import team as bags
from tests.support.bags.recorder import message, odometry
from tests.support.commandline import command
from tests.support.outputs import altered, own_pose, peer_of, prediction_of, report_of
from tests.support.ros2.fake_node import TYPES, FakeNode
from tests.support.ros2.inbox import Inbox

RANGE = "sensor_msgs/msg/Range"
TRACKED = peer_of((3.0, -1.0, 0.5), (0.04, 0.0, 0.0, 0.04, 0.0, 0.01), Status.TRACKED, 1.0, 0.1, "", "")


def live_map(folder: Path, robots: Mapping[str, Any]) -> Any:
    contents = {"robots": dict(robots), "ranges": {"/uwb/{to}": {"from": "r1", "value": "range"}}}
    (folder / "map.yaml").write_text(yaml.safe_dump(contents))
    return read_live_map(folder / "map.yaml", "r1", robots, "/")


def report(peers: dict[str, PeerEstimate]) -> Report:
    return report_of("r1", 12.0, peers, present=tuple(peers))


def test_a_robot_that_joins_the_team_is_measured_and_published(tmp_path: Path, monkeypatch: Any) -> None:
    monkeypatch.setattr(bridge, "DISCOVERY_PERIOD_S", 0.01)
    robots, node, lines = {"r1": {"odometry": "/odom"}}, FakeNode({"/uwb/tag3": RANGE}), Inbox()
    before, after = live_map(tmp_path, robots), live_map(tmp_path, robots | {"r3": {"tags": ["tag3"]}})
    settings = BridgeSettings("r1", [], before, reload_map=lambda: after)
    with closing(bridge.Bridge(settings, node, lines.messages.append, subscribe_early=True)) as running:
        Inbox().until(lambda _: "/uwb/tag3" in node.callbacks)
        running.estimate(report({"r3": TRACKED}).line())
        (line, *_) = lines.until(bool, lambda: node.deliver("/uwb/tag3", message(TYPES, RANGE, {"range": 2.0})))
    assert json.loads(line)["peer"] == "r3"
    assert node.published["/dgorl/r1/r3/pose"][0]["pose"]["pose"]["position"]["x"] == 3.0


def test_controllers_get_velocities_predictions_and_codes(tmp_path: Path) -> None:
    node, code = FakeNode({}), list(ReasonCode)[-1]
    moving = altered(TRACKED, velocity=np.array([0.1, -0.2, 0.3]), jumps=2)
    peers = {"r2": moving, "r3": altered(moving, status=Status.AMBIGUOUS, reason_code=code)}
    settings = BridgeSettings("r1", list(peers), live_map(tmp_path, {"r1": {"odometry": "/odom"}}))
    with closing(bridge.Bridge(settings, node, pytest.fail, subscribe_early=False)) as running:
        running.estimate(report(peers).line())
        running.prediction(prediction_of("r1", 12.25, peers).line())
        Inbox().until(lambda _: node.published["/dgorl/r1/r2/predicted_pose"])
    (velocity,), (prediction,) = (node.published[f"/dgorl/r1/r2/{name}"] for name in ("velocity", "predicted_pose"))
    assert velocity["twist"] == {"linear": {"x": 0.1, "y": -0.2}, "angular": {"z": 0.3}}
    assert prediction["header"] == {"stamp": {"sec": 12, "nanosec": 250_000_000}, "frame_id": "r1/base_link"}
    assert not [topic for topic in node.published if "/r3/" in topic]
    values = {pair["key"]: pair["value"] for pair in node.published["/dgorl/r1/status"][0]["status"][2]["values"]}
    assert (values["reason_code"], values["jumps"]) == (code.value, "2")


def test_only_the_own_maneuver_is_published_as_a_command(tmp_path: Path) -> None:
    node, moves = FakeNode({}), {"r1": Maneuver(0.5, -0.3, 4.0), "r2": Maneuver(0.4, 0.9, 2.0)}
    settings = BridgeSettings("r1", ["r2"], live_map(tmp_path, {"r1": {"odometry": "/odom"}}), now=lambda: 12.1)
    with closing(bridge.Bridge(settings, node, pytest.fail, subscribe_early=False)) as running:
        running.estimate(altered(report({"r2": TRACKED}), maneuvers={"r2": moves["r2"]}).line())
        Inbox().until(lambda _: node.published["/dgorl/r1/status"])
        running.estimate(altered(report({"r2": TRACKED}), maneuvers=moves).line())
    command, stop = node.published["/dgorl/r1/maneuver"]
    assert stop["twist"] == {"linear": {"x": 0.0}, "angular": {"z": 0.0}}
    assert command["twist"] == {"linear": {"x": 0.5}, "angular": {"z": -0.3}}
    entries = node.published["/dgorl/r1/status"][1]["status"]
    values = [{pair["key"]: pair["value"] for pair in entry["values"]} for entry in entries]
    assert [each["maneuver_duration"] for each in values] == ["4.000", "2.000"]


def test_a_maneuver_that_expired_in_a_backlog_is_not_published(tmp_path: Path) -> None:
    node, moves = FakeNode({}), {"r1": Maneuver(0.5, -0.3, 1.0)}
    settings = BridgeSettings("r1", ["r2"], live_map(tmp_path, {"r1": {"odometry": "/odom"}}), now=lambda: 13.5)
    with closing(bridge.Bridge(settings, node, pytest.fail, subscribe_early=False)) as running:
        running.estimate(altered(report({}), maneuvers=moves).line())
        running.prediction(prediction_of("r1", 12.25, {"r2": TRACKED}, maneuvers=moves).line())
        Inbox().until(lambda _: node.published["/dgorl/r1/r2/predicted_pose"])
        running.estimate(altered(report({}), stamp=13.0, maneuvers=moves).line())
    sent = [
        (each["header"]["stamp"]["sec"], each["twist"]["linear"]["x"]) for each in node.published["/dgorl/r1/maneuver"]
    ]
    assert sent == [(13, 0.5), (13, 0.0)]


def test_a_maneuver_ends_with_a_stop_when_the_agent_is_lost(tmp_path: Path) -> None:
    node, clock = FakeNode({}), [12.1]
    settings = BridgeSettings("r1", [], live_map(tmp_path, {"r1": {"odometry": "/odom"}}), now=lambda: clock[0])
    with closing(bridge.Bridge(settings, node, pytest.fail, subscribe_early=False)) as running:
        running.estimate(altered(report({}), maneuvers={"r1": Maneuver(0.5, -0.3, 1.0)}).line())
        sent = node.published["/dgorl/r1/maneuver"]
        Inbox().until(lambda _: sent)
        clock[0] = 13.0
        Inbox().until(lambda _: len(sent) == 2)
    assert [each["twist"]["linear"]["x"] for each in sent] == [0.5, 0.0]


@pytest.mark.parametrize("missing", ["fresh", "permit"])
def test_the_line_of_an_older_agent_is_refused(tmp_path: Path, missing: str) -> None:
    line = json.dumps({key: each for key, each in json.loads(report({}).line()).items() if key != missing}).encode()
    settings = BridgeSettings("r1", [], live_map(tmp_path, {"r1": {"odometry": "/odom"}}))
    with closing(bridge.Bridge(settings, FakeNode({}), pytest.fail, subscribe_early=False)) as running:
        for read in (read_estimate, running.estimate):
            with pytest.raises(DgorlError, match=r"older than 0\.13\.0"):
                read(line)


def test_a_lost_peer_stays_an_obstacle_until_the_user_clears_it(tmp_path: Path) -> None:
    node, lost = FakeNode({}), peer_of(None, None, Status.ISOLATED, 0.0, 60.1, "", "")
    settings = BridgeSettings("r1", ["r2"], live_map(tmp_path, {"r1": {"odometry": "/odom"}}))
    later = altered(report({"r2": lost}), stamp=72.0, dead_reckoning=(3.0, 1.0, -pi / 2))
    with closing(bridge.Bridge(settings, node, pytest.fail, subscribe_early=False)) as running:
        running.estimate(report({"r2": TRACKED}).line())
        running.estimate(later.line())
        Inbox().until(lambda _: len(node.published["/dgorl/r1/status"]) == 2)
        node.callbacks["/dgorl/r1/clear_lost_peers"](b"")
        running.estimate(later.line())
    _, kept, cleared = (np.frombuffer(c["data"], "<f4").reshape(-1, 3) for c in node.published["/dgorl/r1/obstacles"])
    assert (kept.mean(axis=0)[:2], len(cleared)) == (pytest.approx([2.0, 0.0], abs=0.05), 0)
    assert {"key": "kept_as_obstacle", "value": "yes"} in node.published["/dgorl/r1/status"][1]["status"][1]["values"]


def test_the_robot_stays_in_place_in_the_team_frame_when_its_odometry_is_reset(tmp_path: Path) -> None:
    """The robot drives along x at 0.5 m/s. Its odometry returns to 0 between 12.1 and 12.2 s."""
    node, bag_map = FakeNode({"/odom": messages.ODOMETRY}), live_map(tmp_path, {"r1": {"odometry": "/odom"}})
    in_odom = {k / 10: k / 20 + (8.5 if k < 122 else -6.1) for k in range(110, 135)}
    settings = BridgeSettings("r1", [], bag_map, now=lambda: 12.0, team_tf=True)
    with closing(bridge.Bridge(settings, node, lambda _: None, subscribe_early=False)) as running:
        Inbox().until(lambda _: "/odom" in node.callbacks)
        for t, x in in_odom.items():
            node.deliver("/odom", odometry(TYPES, round(t * 1e9), x, 0.0, 0.0))
            if t in (11.5, 12.0, 12.5):
                own = own_pose("r2/odom", (t / 2, 0.0, 0.0), TRACKED.covariance, TRACKED.covariance, 0)
                running.estimate(altered(report({}), stamp=t, team_pose=own).line())
                Inbox().until(lambda _, count=2 * t - 22: len(node.published["/dgorl/r1/status"]) == count)
    transforms = [each for message in node.published["/tf"] for each in message["transforms"]]
    dates = [each["header"]["stamp"]["sec"] + each["header"]["stamp"]["nanosec"] * 1e-9 for each in transforms]
    offsets = [each["transform"]["translation"]["x"] for each in transforms]
    stamps = np.array([t for t in in_odom if t >= 12.1])
    as_tf_interpolates = np.interp(stamps, *zip(*sorted(zip(dates, offsets, strict=True)), strict=True))
    assert as_tf_interpolates + [in_odom[t] for t in stamps] == pytest.approx(stamps / 2, abs=0.01)


def test_the_team_pose_is_published_with_the_transform_to_odom(tmp_path: Path, caplog: Any) -> None:
    """The odometry ends 0.1 s before the estimate, by when the robot is at x = 6 in odom."""
    caplog.set_level("INFO", "dgorl.ros2")
    node, lines = FakeNode({"/odom": messages.ODOMETRY}), list[bytes]()
    robots = {"r1": {"odometry": "/odom"}}
    settings = BridgeSettings("r1", [], live_map(tmp_path, robots), now=lambda: 11.9, team_tf=True, is_reference=True)
    own = own_pose("r1/odom", (1.0, 2.0, pi / 2), TRACKED.covariance, TRACKED.covariance, 3)
    with closing(bridge.Bridge(settings, node, lines.append, subscribe_early=False)) as running:
        Inbox().until(lambda _: "/odom" in node.callbacks)
        for k in range(110, 120):
            values = {"header.stamp": k * 10**8, "pose.pose.position.x": k / 20, "pose.pose.orientation.w": 1.0}
            node.deliver("/odom", message(TYPES, messages.ODOMETRY, values | {"twist.twist.linear.x": 0.5}))
        node.callbacks["/dgorl/r1/moved"](b"")
        running.estimate(altered(report({}), team_frame_status=TeamFrameStatus.NOT_LOCATED).line())
        running.estimate(
            altered(report({}), team_pose=own, team_frame_status=TeamFrameStatus.VALID, twist=(0.5, 0.0, 0.0)).line()
        )
    (located,), (tf,) = node.published["/dgorl/r1/team_odometry"], node.published["/tf"]
    assert (located["header"]["frame_id"], located["child_frame_id"]) == ("team", "r1/base_link")
    assert (located["pose"]["covariance"][35], located["twist"]["twist"]["linear"]["x"]) == (0.01, 0.5)
    sigmas = [sqrt(located["twist"]["covariance"][k]) for k in (0, 7, 35)]
    assert sigmas == pytest.approx([0.078, 0.026, 0.053], abs=1e-3)
    statuses = [each["status"][0] for each in node.published["/dgorl/r1/status"]]
    assert [each["level"] for each in statuses] == [messages.WARN, messages.OK]
    assert {"key": "team_frame_status", "value": "not_located"} in statuses[0]["values"]
    (transform,) = tf["transforms"]
    assert transform["header"] == {"stamp": {"sec": 13, "nanosec": 20_000}, "frame_id": "team"}
    assert transform["child_frame_id"] == "r1/odom"
    assert transform["transform"]["translation"] == pytest.approx({"x": 1.0, "y": -4.0})
    assert {"key": "team_frame_jumps", "value": "3"} in node.published["/dgorl/r1/status"][1]["status"][0]["values"]
    assert len(node.published["/dgorl/r1/obstacles"]) == len(node.published["/dgorl/r1/clearing"]) == 2
    newest = {line["type"]: line for line in map(json.loads, lines)}
    assert (newest["odometry_pose"]["x"], newest["moved"]["stamp"]) == pytest.approx((5.95, 11.9))
    assert "`moved` was called" in caplog.text


@pytest.mark.parametrize(
    ("kind", "frame", "advice"),
    [
        (messages.ODOMETRY, "/r1/odom", None),
        (messages.ODOMETRY, "odom", "--odom-frame odom"),
        (messages.VELOCITY, "r1/base_link", "topic with poses"),
    ],
)
def test_odometry_that_the_team_transform_cannot_reach_is_a_fault(
    tmp_path: Path, kind: str, frame: str, advice: str | None
) -> None:
    values = {"header.frame_id": frame} | ({"pose.pose.orientation.w": 1.0} if kind == messages.ODOMETRY else {})
    for team_tf in (False, True):
        node, bag_map = FakeNode({"/odom": kind}), live_map(tmp_path, {"r1": {"odometry": "/odom"}})
        settings = BridgeSettings("r1", [], bag_map, team_tf=team_tf, is_reference=True)
        inputs = Inputs(settings, node, lambda _: None, subscribe_early=False)
        inputs.poll()
        assert not inputs.faults()
        node.deliver("/odom", message(TYPES, kind, values))
        assert [str(advice) in fault.advice for fault in inputs.faults()] == ([True] if team_tf and advice else [])


@pytest.mark.long
def test_the_team_transform_is_refused_for_odometry_without_poses(tmp_path: Path) -> None:
    live_map(tmp_path, {"r1": {"odometry": {"topic": "/odom", "v": "linear.x", "omega": "angular.z"}}})
    (tmp_path / "team.yaml").write_text("{team: lab, robots: [r1, r2], insecure: true}")
    options = "--robot r1 --team team.yaml --map map.yaml --team-tf --domain 999"  # No node can join this domain.
    done = subprocess.run(command("ros2", *options.split()), cwd=tmp_path, capture_output=True, text=True, check=False)
    assert done.returncode == 1
    assert "--team-tf needs the odometry's poses" in done.stderr


@pytest.mark.parametrize(("ahead_ns", "warnings"), [(10**8, 0), (3 * 10**8, 1)])
def test_timestamps_may_be_one_step_ahead_of_a_simulated_clock(
    tmp_path: Path, caplog: pytest.LogCaptureFixture, ahead_ns: int, warnings: int
) -> None:
    node = FakeNode({"/odom": messages.ODOMETRY})
    clock, bag_map = sim_clock.SimClock(node), live_map(tmp_path, {"r1": {"odometry": "/odom"}})
    settings = BridgeSettings("r1", [], bag_map, now=clock.now, resolution=clock.resolution)
    Inputs(settings, node, lambda _: None, subscribe_early=False).poll()
    for now_ns in range(10**9, 8 * 10**9, 10**8):
        node.deliver("/clock", message(TYPES, sim_clock.TYPE, {"clock": now_ns}))
        node.deliver("/odom", odometry(TYPES, now_ns + ahead_ns, 0.0, 0.0, 0.0))
    assert caplog.text.count("timestamps differ") == warnings


def test_simulated_robots_obey_a_command_until_it_is_old() -> None:
    node = FakeNode({})
    steps = SimulatedTeam(ClosedLoop(starts_of(2)), {"r1": node, "r2": node}, 0.2).run()
    node.deliver("/r2/cmd_vel", message(TYPES, TWIST, {"linear.x": 0.5}))
    node.deliver("/r2/cmd_vel", message(TYPES, TWIST, {"linear.x": float("nan")}))
    *_, (seconds, _) = islice(steps, 20)
    leader, follower = (
        [m["twist"]["twist"]["linear"]["x"] for m in node.published[f"/{r}/odom"]] for r in ("r1", "r2")
    )
    assert (leader[-1], max(follower), follower[-1]) == pytest.approx((0.2, 0.5, 0.0), abs=0.1)
    assert node.published["/clock"][-1] == {"clock": {"sec": seconds, "nanosec": 0}}
    assert len(node.published["/r1/uwb/r2"]) == len(node.published["/r2/uwb/r1"]) == 10


@pytest.mark.parametrize(("flags", "robots"), [([], {"r2"}), (["--anchors-only"], set())])
def test_simulated_robots_measure_the_anchors_of_their_team_file(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, flags: list[str], robots: set[str]
) -> None:
    node = FakeNode({})
    node.close = lambda: None
    run = SimulatedTeam.run
    monkeypatch.setattr("dgorl.live.ros2.middleware.open_node", lambda _: ("fake", node))
    monkeypatch.setattr(SimulatedTeam, "run", lambda team: islice(run(team), 2))
    assert main(["ros2sim", "--out", str(tmp_path), "--robots", "2", "--domains", "1", "--anchors", "3", *flags]) == 0
    anchors = TeamFile.read(tmp_path / "team.yaml").configuration.beacons
    for topics in (node.advertised, node.published):
        assert {topic.split("/")[-1] for topic in topics if topic.startswith("/r1/uwb/")} == {*anchors, *robots}
    assert node.published["/r1/uwb/a3"][0]["range"] == pytest.approx(np.hypot(*anchors["a3"]), abs=3.0)


@pytest.mark.long
def test_the_simulated_leader_drives_its_maneuver_and_returns_to_its_course() -> None:
    def headings(maneuver_steps: int) -> list[float]:
        node, found = FakeNode({}), []
        turn = message(TYPES, messages.VELOCITY, {"twist.linear.x": 0.5, "twist.angular.z": 1.0})
        for _, truth in islice(SimulatedTeam(ClosedLoop(starts_of(2)), {"r1": node, "r2": node}, 0.2).run(), 150):
            found.append(truth["r1"][2])
            if len(found) < maneuver_steps and len(found) % 5 == 1:
                node.deliver("/dgorl/r1/maneuver", turn)
        return found

    slalom, interrupted = headings(0), headings(25)
    assert interrupted[25] - slalom[25] > 1.5
    assert interrupted[-1] == pytest.approx(slalom[-1], abs=0.05)


@pytest.mark.parametrize(
    "arguments",
    [
        "--robots 1",
        "--domains 1 2",
        "--domains 1 2 999",
        "--leader-speed nan",
        "--port 80",
        "--seed -1",
        "--anchors 2",
        "--anchors-only",
    ],
)
def test_bad_options_of_the_simulation_are_reported(arguments: str, tmp_path: Path, capsys: Any) -> None:
    assert main(["ros2sim", "--out", str(tmp_path), *arguments.split()]) == 1
    assert arguments.split()[0].strip("-s") in capsys.readouterr().err
    assert not list(tmp_path.iterdir())


@pytest.mark.slow
@pytest.mark.parametrize("option", ["--team-frame=/map", "--team-frame=r1/odom", "--team-frame=", "--peer-radius=30"])
def test_bad_options_of_the_node_are_reported(option: str) -> None:
    arguments = command("ros2", "--robot", "r1", "--team", "team.yaml", "--map", "map.yaml", option)
    done = subprocess.run(arguments, capture_output=True, text=True, check=False)
    assert done.returncode == 1
    assert f"{option.partition('=')[0]} must" in done.stderr


def test_static_transforms_give_the_mounting_of_the_imu(tmp_path: Path) -> None:
    """The IMU is rolled by 90 degrees, so its y axis points up."""
    node, lines = FakeNode({"/imu": IMU, "/tf_static": TRANSFORMS}), list[bytes]()
    settings = BridgeSettings("r1", [], live_map(tmp_path, {"r1": {"odometry": "/odom", "imu": "/imu"}}))
    Inputs(settings, node, lines.append, subscribe_early=False).poll()
    mounting = {"header.frame_id": "base_link", "child_frame_id": "imu"}
    mounting |= {"transform.rotation.x": sqrt(0.5), "transform.rotation.w": sqrt(0.5)}
    transforms = [message(TYPES, "geometry_msgs/msg/TransformStamped", mounting)]
    node.deliver("/tf_static", message(TYPES, TRANSFORMS, {"transforms": transforms}))
    node.deliver("/imu", message(TYPES, IMU, {"header.frame_id": "imu", "angular_velocity.y": 0.3}))
    assert [json.loads(line)["yaw_rate"] for line in lines] == pytest.approx([0.3])


def test_topics_that_cannot_be_read_are_reported_once(tmp_path: Path, caplog: pytest.LogCaptureFixture) -> None:
    node = FakeNode({"/odom": "my_msgs/msg/Wheels", "/uwb/r2": "std_msgs/msg/Float32"})
    settings = BridgeSettings("r1", ["r2"], live_map(tmp_path, {"r1": {"odometry": "/odom"}, "r2": {}}))
    inputs = Inputs(settings, node, pytest.fail, subscribe_early=True)
    for _ in range(2):
        inputs.poll()
        node.deliver("/uwb/r2", message(TYPES, "std_msgs/msg/Float32"))
    unknown_type, wrong_field = (record.fields["why"] for record in caplog.records if record.levelname == "ERROR")
    assert "--msgs DIR" in unknown_type
    assert "map.yaml" in wrong_field


@pytest.mark.parametrize(("python", "problem"), [("/missing/python", "--ros-python"), ("false", "has ended")])
def test_a_relay_that_cannot_start_is_reported(python: str, problem: str) -> None:
    with pytest.raises(DgorlError, match=problem):
        open_node(NodeSettings("dgorl", middleware="relay", ros_python=python))


def test_a_sourced_ros_with_another_python_names_the_option(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("ROS_DISTRO", "jazzy")
    monkeypatch.setattr("dgorl.live.ros2.middleware.SYSTEM_PYTHON", sys.executable)
    monkeypatch.setitem(sys.modules, "rosless", None)
    if find_spec("rclpy"):
        pytest.skip("rclpy is installed")
    with pytest.raises(DgorlError, match=r"cannot import rclpy.*--ros-python"):
        open_node(NodeSettings("dgorl"))


def test_the_relay_script_is_compatible_with_humble() -> None:
    """ROS 2 Humble uses Python 3.10, in which DGORL is not installed."""
    tree = ast.parse(Path(rclpy_node.__file__).read_text("utf-8"), feature_version=(3, 10))
    assert not [node for node in ast.walk(tree) if isinstance(node, ast.ImportFrom) and "dgorl" in str(node.module)]


def test_a_tag_is_measured_published_and_avoided(tmp_path: Path) -> None:
    """The tag starts each exchange, so its topic names it as the radio that measures."""
    (tmp_path / "map.yaml").write_text(
        "robots: {r1: {odometry: /odom}}\nranges: {/uwb: {from: worker, to: r1, value: range}}\n"
    )
    bag_map = read_live_map(tmp_path / "map.yaml", "r1", ["r1", "worker"], "/", tags=["worker"])
    node, lines = FakeNode({"/odom": messages.ODOMETRY, "/uwb": RANGE}), list[bytes]()
    settings = BridgeSettings("r1", ["worker"], bag_map, now=lambda: 11.9)
    tag = altered(TRACKED, status=Status.POSITION, reason_code=ReasonCode.TAG)
    with closing(bridge.Bridge(settings, node, lines.append, subscribe_early=False)) as running:
        Inbox().until(lambda _: "/uwb" in node.callbacks)
        node.deliver("/uwb", message(TYPES, RANGE, {"header.stamp": 118 * 10**8, "range": 3.25}))
        node.callbacks["/dgorl/r1/carried"](b"")
        running.estimate(report({"worker": tag}).line())
    sent = {line["type"]: line for line in map(json.loads, lines)}
    assert (sent["range"]["peer"], sent["range"]["range"], sent["carried"]["stamp"]) == ("worker", 3.25, 11.9)
    assert node.published["/dgorl/r1/worker/pose"][0]["pose"]["pose"]["position"]["x"] == 3.0
    assert node.published["/dgorl/r1/obstacles"][0]["width"] > 0


def test_team_odometry_follows_the_predictions_and_never_goes_back_in_time(tmp_path: Path) -> None:
    node, own = FakeNode({}), own_pose("world", (1.0, 2.0, 0.0), TRACKED.covariance, TRACKED.covariance, 0)
    settings = BridgeSettings("r1", [], live_map(tmp_path, {"r1": {"odometry": "/odom"}}))
    outputs = Outputs(settings, node, Inputs(settings, node, pytest.fail, subscribe_early=False))
    outputs.publish_prediction(prediction_of("r1", 11.75, {}, team_pose=own))
    outputs.publish_prediction(
        prediction_of("r1", 12.25, {}, team_pose=altered(own, z=1.5, z_sigma=0.1), twist=(0.4, 0, 0))
    )
    outputs.publish_estimate(altered(report({}), team_pose=own))
    unknown, known = node.published["/dgorl/r1/team_odometry"]
    assert min(unknown["pose"]["covariance"][k] for k in (14, 21, 28)) >= 1e6
    assert (known["pose"]["pose"]["position"]["z"], known["pose"]["covariance"][14]) == pytest.approx((1.5, 0.01))
    assert known["twist"]["twist"]["linear"]["x"] == 0.4


@pytest.mark.parametrize(("height", "variance"), [({}, 1.5**2), ({"z": 1.5, "z_sigma": 0.5}, 0.25)])
def test_an_autopilot_can_add_up_the_variances_of_all_axes(tmp_path: Path, height: dict, variance: float) -> None:
    node = FakeNode({})
    covariance = (0.01, 0.0, 0.0, 0.02, 0.0, 0.003)
    own = own_pose("world", (1.0, 2.0, 0.0), covariance, covariance, 0, **height)
    settings = BridgeSettings("r1", [], live_map(tmp_path, {"r1": {"odometry": "/odom"}}))
    outputs = Outputs(settings, node, Inputs(settings, node, pytest.fail, subscribe_early=False))
    outputs.publish_prediction(prediction_of("r1", 11.75, {}, team_pose=own))
    (sent,) = node.published["/dgorl/r1/autopilot_odometry"]
    assert sent["pose"]["covariance"][::7] == [0.01, 0.02, variance, 0.0, 0.0, 0.003]
    assert sum(sent["twist"]["covariance"]) < 1.0


@pytest.mark.parametrize(("child", "is_reported"), [("base_link", True), ("r1/base_link", False)])
def test_a_prefix_that_the_odometry_lacks_is_reported(tmp_path: Path, child: str, is_reported: bool) -> None:
    node, settings = FakeNode({}), BridgeSettings("r1", [], live_map(tmp_path, {"r1": {"odometry": "/odom"}}))
    inputs = Inputs(settings, node, lambda _: None, subscribe_early=True)
    inputs.poll()
    node.deliver("/odom", message(TYPES, messages.ODOMETRY, {"child_frame_id": child}))
    assert ["--base-frame base_link" in fault.advice for fault in inputs.faults()] == [True] * is_reported


@pytest.mark.parametrize("agent", ["world", "badge"])
def test_a_gateway_and_a_tag_read_ranges_and_publish_in_the_team_frame(tmp_path: Path, agent: str) -> None:
    site = "beacons: {a1: [0, 0], a2: [5, 0], a3: [0, 5]}\nodometry: {badge: none}"
    (tmp_path / "team.yaml").write_text(f"team: t\ninsecure: true\nrobots: [{agent}]\n{site}\n")
    (tmp_path / "map.yaml").write_text(
        "robots: {badge: {odometry: none}}\nranges:\n  /uwb/{from}/{to}: {value: range}\n"
    )
    settings = ros2._bridge_settings(ros2.Options(robot=agent, team=tmp_path / "team.yaml", map=tmp_path / "map.yaml"))
    node, lines = FakeNode({"/uwb/a2/badge": RANGE}), []
    inputs = Inputs(settings, node, lines.append, subscribe_early=True)
    inputs.poll()
    for topic in ("/uwb/badge/a1", "/uwb/a2/badge"):
        node.deliver(topic, message(TYPES, RANGE, {"range": 2.0}))
    ends = [{line.get("from", agent), line["peer"]} for line in map(json.loads, lines)]
    assert ends == [{"badge", "a1"}, {"badge", "a2"}]
    tag = altered(TRACKED, status=Status.POSITION, z=1.2, z_sigma=0.1)
    Outputs(settings, node, inputs).publish_estimate(altered(report({"badge": tag}), robot=agent))
    (pose,) = node.published[f"/dgorl/{agent}/badge/pose"]
    assert (pose["header"]["frame_id"], pose["pose"]["pose"]["position"]) == ("team", {"x": 3.0, "y": -1.0, "z": 1.2})
    assert "a3/anchor" in {marker.get("ns") for marker in node.published[f"/dgorl/{agent}/markers"][0]["markers"]}


@pytest.mark.parametrize("ahead", [5.0, -5.0, -3600.0])
def test_a_latched_fix_gets_the_clock_shift_of_the_odometry(tmp_path: Path, ahead: float) -> None:
    amcl = "geometry_msgs/msg/PoseWithCovarianceStamped"
    node = FakeNode({"/odom": "nav_msgs/msg/Odometry", "/amcl_pose": amcl})
    sent = list[bytes]()
    now = [0.0]
    topics = live_map(tmp_path, {"r1": {"odometry": "/odom", "fix": {"topic": "/amcl_pose", "sigma": 0.1}}})
    Inputs(BridgeSettings("r1", [], topics, now=lambda: now[0]), node, sent.append, subscribe_early=True).poll()
    for k in range(100):
        now[0] = bags.stamp(k) * 1e-9 - ahead
        node.deliver("/odom", odometry(bags.types(), bags.stamp(k), 0.05 * k, 0.0, 0.0))
    node.deliver("/amcl_pose", bags.record("", amcl, 99, bags.spatial((5, 0, 1))).message)
    assert json.loads(sent[-1])["stamp"] == pytest.approx(now[0], abs=0.01)

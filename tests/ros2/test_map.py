"""One robot's map, and docks, put a team of real ROS 2 nodes into the world frame."""

import json
import os
import signal
import subprocess
import sys
from contextlib import ExitStack, closing
from importlib.util import find_spec
from pathlib import Path

import numpy as np
import pytest
from geometry_msgs.msg import PoseWithCovarianceStamped
from rclpy.qos import DurabilityPolicy, QoSProfile
from std_srvs.srv import Trigger

from dgorl import se2
from dgorl.live.ros2.bridge import Bridge
from dgorl.live.ros2.live_map import read_live_map
from dgorl.live.ros2.middleware import NodeSettings, open_node
from dgorl.live.ros2.settings import BridgeSettings
from dgorl.live.ros2.simulated_amcl import T_MAP_WORLD
from tests.docs.pages import ROOT
from tests.ros2.partner import Partner
from tests.ros2.test_tutorial import ROBOTS, SCORED_S, Robot, tutorial_script, wait_for
from tests.support.commandline import INTERRUPTED
from tests.support.ros2.domains import free_domain
from tests.support.ros2.inbox import Inbox

pytestmark = pytest.mark.filterwarnings("ignore::DeprecationWarning")  # ROS imports deprecated modules.


def test_a_latched_pose_keeps_its_time_and_a_service_names_the_dock(domain: int, tmp_path: Path) -> None:
    (tmp_path / "map.yaml").write_text("robots: {r1: {odometry: /odom, fix: amcl_pose}}")
    topics = read_live_map(tmp_path / "map.yaml", "r1", ["r1"], "/")
    settings = BridgeSettings("r1", [], topics, now=lambda: 1000.0, docks=["bay-1"])
    pose = PoseWithCovarianceStamped()
    pose.header.stamp.sec = 5
    pose.pose.covariance[[0, 7, 35]] = 0.01
    lines = Inbox()
    with closing(Partner(domain)) as partner:
        qos = QoSProfile(depth=1, durability=DurabilityPolicy.TRANSIENT_LOCAL)
        partner.node.create_publisher(PoseWithCovarianceStamped, "/amcl_pose", qos).publish(pose)
        client = partner.node.create_client(Trigger, "/dgorl/r1/dock/bay_1")
        with (
            closing(open_node(NodeSettings("dgorl_r1", "/", domain, "rclpy"))[1]) as node,
            closing(Bridge(settings, node, lines.messages.append, subscribe_early=True)),
        ):
            assert json.loads(lines.until(bool)[0]).items() >= {"type": "fix", "stamp": 5, "hold": True}.items()
            found = lines.until(lambda each: len(each) > 1, lambda: client.call_async(Trigger.Request()))
            assert json.loads(found[1])["dock"] == "bay-1"


@pytest.mark.slow
@pytest.mark.skipif(find_spec("tf2_msgs") is None, reason="tf2_msgs is not installed; `make test-ros2` builds it")
def test_the_tutorial_puts_all_robots_on_the_map(tmp_path: Path) -> None:
    domains = [free_domain() for _ in ROBOTS]
    (tmp_path / "examples").symlink_to(ROOT / "examples")
    environment = INTERRUPTED | {"PATH": f"{Path(sys.executable).parent}{os.pathsep}{os.environ['PATH']}"}
    with ExitStack() as stack:
        partners = [stack.enter_context(closing(Partner(domain))) for domain in domains]
        leader, *followers = map(Robot, ROBOTS, partners, strict=True)
        script = tutorial_script(domains, middleware="relay", has_map=True)
        process = subprocess.Popen(["bash", "-c", script], cwd=tmp_path, env=environment, start_new_session=True)
        stack.callback(process.wait)
        stack.callback(os.killpg, process.pid, signal.SIGKILL)
        wait_for(lambda: all(robot.poses("map") for robot in followers))
        located = leader.now
        wait_for(lambda: leader.now > located + SCORED_S)
    for robot in followers:
        truth = robot.truth()
        gaps = [pose - se2.compose(T_MAP_WORLD, truth[t]) for t, pose in robot.poses("map").items() if t in truth]
        errors = np.hypot(*np.transpose(gaps)[:2])
        print(
            f"on the map after {located:.0f} s, for {len(errors) / 10:.0f} s, RMSE {np.sqrt(np.mean(errors**2)):.2f} m"
        )
        assert len(errors) / 10 > SCORED_S / 2
        assert np.median(errors) < 0.5
        assert errors.max() < 2.0  # No transform was in another frame.
    # The simulator's transforms have round timestamps, and those of a node never do.
    stamps = np.array([stamp for parent, stamp, _ in leader.transforms() if parent == "map"])
    assert np.abs(stamps - stamps.round(1)).max() < 1e-6
    assert leader.odometry.messages

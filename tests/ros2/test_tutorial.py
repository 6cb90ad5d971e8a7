"""The simulated team of the ROS 2 tutorial follows its leader and agrees on one frame, with a domain for each robot."""

import os
import re
import signal
import subprocess
import sys
import time
from collections.abc import Callable, Iterator
from contextlib import ExitStack, closing, suppress
from importlib.util import find_spec
from itertools import combinations
from math import atan2
from pathlib import Path
from select import select
from typing import Any

import numpy as np
import pytest

from dgorl import se2
from dgorl.live.ros2 import messages, obstacles
from dgorl.live.ros2.live_map import TRANSFORMS
from dgorl.live.ros2.simulated_team import TRUTH
from dgorl.se2 import Array
from tests.docs.pages import BLOCK, ROOT
from tests.ros2.partner import RELAY_PYTHON, Partner
from tests.support.commandline import INTERRUPTED, killed_afterward
from tests.support.live.ports import free_port
from tests.support.ros2.domains import free_domain
from tests.support.ros2.team import seconds

pytestmark = pytest.mark.filterwarnings("ignore::DeprecationWarning")  # ROS imports deprecated modules.

ROBOTS = ("r1", "r2", "r3")
SCORED_S, FOLLOWING_S, RECOVERY_S, PATIENCE_S = 30.0, 120.0, 30.0, 300.0


def planar(position: Any, rotation: Any) -> Array:
    return np.array([position.x, position.y, 2 * atan2(rotation.z, rotation.w)])


class Robot:
    """What a program in one robot's domain receives."""

    def __init__(self, name: str, partner: Partner) -> None:
        self._tf = partner.subscribe("/tf", TRANSFORMS)
        self._truth = partner.subscribe(f"/{name}/truth", TRUTH)
        self.odometry = partner.subscribe(f"/dgorl/{name}/team_odometry", messages.ODOMETRY)
        self.obstacles = partner.subscribe(f"/dgorl/{name}/obstacles", obstacles.CLOUD)

    @property
    def now(self) -> float:
        return seconds(self._truth.messages[-1].header)

    def truth(self) -> dict[float, Array]:
        return {seconds(m.header): planar(m.pose.position, m.pose.orientation) for m in list(self._truth.messages)}

    def transforms(self) -> Iterator[tuple[str, float, Array]]:
        """Yield the parent frame, the timestamp and the pose of each transform, in the order of arrival."""
        for message in list(self._tf.messages):
            for each in message.transforms:
                pose = planar(each.transform.translation, each.transform.rotation)
                yield each.header.frame_id, seconds(each.header), pose

    def poses(self, frame: str = "team") -> dict[float, Array]:
        """Compose each odometry transform with the newest valid one from the team frame that arrived before it."""
        found, valid_until, T_team_odom = {}, 0.0, np.zeros(3)
        for parent, stamp, pose in self.transforms():
            if parent == frame:
                valid_until, T_team_odom = stamp, pose
            elif stamp <= valid_until:
                found[stamp] = se2.compose(T_team_odom, pose)
        return found


def errors(robots: dict[str, Robot], since: float) -> dict[float, list[float]]:
    """Return the errors of all relative positions in meters, at each time at which all robots have a pose."""
    poses, truth = ({name: getattr(robot, what)() for name, robot in robots.items()} for what in ("poses", "truth"))
    stamps = set.intersection(*map(set, (*poses.values(), *truth.values())))
    return {
        t: [
            float(np.hypot(*(se2.between(poses[a][t], poses[b][t]) - se2.between(truth[a][t], truth[b][t]))[:2]))
            for a, b in combinations(robots, 2)
        ]
        for t in sorted(stamps)
        if t >= since
    }


def have_followed(robots: dict[str, Robot]) -> bool:
    """Return whether both followers have kept their distance from the leader for the last 5 s."""
    leader, *followers = (robot.truth() for robot in robots.values())
    stamps = sorted(set(leader).intersection(*followers))
    return all(
        np.hypot(*(poses[t] - leader[t])[:2]) < limit
        for poses, limit in zip(followers, (3.0, 5.0), strict=True)
        for t in stamps
        if t > stamps[-1] - 5.0
    )


def obstacle_gaps(robots: dict[str, Robot], since: float) -> list[float]:
    """Return for each cloud of r2 the distance in meters from r1 to its nearest point, at the cloud's timestamp."""
    leader, own = robots["r1"].truth(), robots["r2"].truth()
    stamps, gaps = np.array(sorted(leader.keys() & own.keys())), []
    for cloud in list(robots["r2"].obstacles.messages):
        if since <= seconds(cloud.header) <= stamps[-1]:
            t = stamps[np.abs(stamps - seconds(cloud.header)).argmin()]
            points = np.frombuffer(cloud.data, "<f4").reshape(-1, 3)[:, :2]
            gaps.append(np.hypot(*(points - se2.between(own[t], leader[t])[:2]).T).min(initial=np.inf))
    return gaps


def wait_for(condition: Callable[[], object]) -> None:
    deadline = time.monotonic() + PATIENCE_S
    while not condition():
        assert time.monotonic() < deadline
        time.sleep(1.0)


def score(robots: dict[str, Robot], since: float) -> float:
    """Return the RMSE of the relative positions in the 30 s from a time on, during most of which they must exist."""
    wait_for(lambda: robots["r1"].now > since + SCORED_S)
    found = [each for t, each in errors(robots, since).items() if t < since + SCORED_S]
    rmse = float(np.sqrt(np.mean(np.square(found))))
    print(f"{len(found) / 10:.0f} of {SCORED_S:.0f} s with an RMSE of {rmse:.3f} m")
    assert len(found) / 10 > SCORED_S / 2
    return rmse


def tutorial_script(domains: list[int], *, middleware: str, has_map: bool = False) -> str:
    """Return the tutorial's commands with free domains and ports. They record the process of each node."""
    page = (ROOT / "docs/how-to/simulate-ros2.md").read_text("utf-8")
    scripts = (block["body"] for block in BLOCK.finditer(page) if "ros2sim" in block["body"])
    (script,) = (each for each in scripts if ("--amcl" in each) == has_map)
    script = script.replace("\\\n", "").replace(
        "--domains 11 12 13", f"--domains {' '.join(map(str, domains))} --port {free_port()}"
    )
    script = script.replace("/usr/bin/python3", RELAY_PYTHON)
    script = script.replace("dgorl ros2 ", f"dgorl ros2 --middleware {middleware} --ros-python {RELAY_PYTHON} ")
    script = re.sub(r"(dgorl ros2 .*&)", r"\1 echo $! > r$n.pid", script.replace("1$n", "${domains[n]}"))
    return f"domains=(0 {' '.join(map(str, domains))})\n{script}wait\n"


@pytest.mark.slow
@pytest.mark.skipif(find_spec("tf2_msgs") is None, reason="tf2_msgs is not installed; `make test-ros2` builds it")
@pytest.mark.parametrize(("killed", "middleware"), [("r2", "relay"), ("r1", "rclpy")])
def test_followers_share_a_frame_also_after_a_restart(tmp_path: Path, killed: str, middleware: str) -> None:
    domains = [free_domain() for _ in ROBOTS]
    (tmp_path / "examples").symlink_to(ROOT / "examples")
    environment = INTERRUPTED | {"PATH": f"{Path(sys.executable).parent}{os.pathsep}{os.environ['PATH']}"}
    with ExitStack() as stack:

        def run(script: str) -> None:
            process = subprocess.Popen(["bash", "-c", script], cwd=tmp_path, env=environment, start_new_session=True)

            @stack.callback
            def stop() -> None:
                with suppress(ProcessLookupError):
                    os.killpg(process.pid, signal.SIGKILL)
                process.wait()

        partners = [stack.enter_context(closing(Partner(domain))) for domain in domains]
        robots = dict(zip(ROBOTS, map(Robot, ROBOTS, partners, strict=True), strict=True))
        run(script := tutorial_script(domains, middleware=middleware))
        wait_for(lambda: all(robot.odometry.messages for robot in robots.values()) and errors(robots, 0.0))
        located = min(errors(robots, 0.0))
        print(f"all robots are in the team frame after {located - min(robots['r1'].truth()):.1f} s")
        assert score(robots, located) < 0.3
        # A column needs maneuvers about every 20 s, which scatter it. The distances thus hold at no fixed time.
        wait_for(lambda: have_followed(robots) or robots["r1"].now > located + FOLLOWING_S)
        assert robots["r1"].now <= located + FOLLOWING_S
        own_frame = [pose for parent, _, pose in robots["r1"].transforms() if parent == "team"]
        assert np.median(np.abs(own_frame), axis=0) == pytest.approx(0.0, abs=0.01)
        odometry = robots["r2"].odometry.messages[-1]
        assert (odometry.header.frame_id, odometry.child_frame_id) == ("team", "r2/base_link")
        assert 0.0 < odometry.pose.covariance[0] < 1.0
        assert np.percentile(obstacle_gaps(robots, located), 90) < 0.3

        os.kill(int((tmp_path / f"{killed}.pid").read_text()), signal.SIGKILL)
        killed_at = robots["r1"].now
        wait_for(lambda: robots["r1"].now > killed_at + 5.0)
        restarted = robots["r1"].now
        (node,) = re.findall(r"dgorl ros2 .*?--team-tf", script)
        run(f"{script.splitlines()[0]}; n={killed[1:]}; exec {node} > /dev/null")
        wait_for(lambda: errors(robots, restarted))
        relocated = min(errors(robots, restarted))
        print(f"all robots are in the team frame {relocated - restarted:.1f} s after the restart")
        assert relocated - restarted < RECOVERY_S
        assert score(robots, relocated) < 0.3


def test_the_subscriber_of_the_guide_prints_a_peer() -> None:
    page = (ROOT / "docs/guide/ros2.md").read_text("utf-8")
    (program,) = (block["body"] for block in BLOCK.finditer(page) if block["language"] == "python")
    domain = free_domain()
    environment = INTERRUPTED | {"ROS_DOMAIN_ID": str(domain)}
    listener = subprocess.Popen([sys.executable, "-uc", program], env=environment, stdout=subprocess.PIPE, text=True)
    with killed_afterward(listener), closing(Partner(domain)) as partner:
        publish = partner.advertise("/dgorl/r1/r2/pose", "geometry_msgs/msg/PoseWithCovarianceStamped")

        def is_heard() -> bool:
            publish({"pose.pose.position.x": 2.0, "pose.pose.position.y": -1.0})
            return bool(select([listener.stdout], [], [], 0.1)[0])

        wait_for(is_heard)
        assert listener.stdout.readline() == "r2 is 2.0 m ahead and -1.0 m to the left\n"

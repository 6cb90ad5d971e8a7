"""A simulated team of two robots for end-to-end tests of `dgorl ros2`."""

import subprocess
import threading
import time
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager
from math import atan2, cos, dist, sin
from pathlib import Path
from typing import Any

import pytest
import yaml

from dgorl import se2
from dgorl.live.telemetry.report import Report
from tests.support.commandline import INTERRUPTED, command
from tests.support.live.ports import free_port
from tests.support.outputs import read_report
from tests.support.ros2.inbox import Inbox

ROBOTS = ("r1", "r-2")
MAP = {
    "robots": {"r1": {"odometry": "/r1/odom"}, "r-2": {"odometry": "/r2/odom", "tags": ["tag2"]}},
    "ranges": {"/uwb/{from}/{to}": {"value": "range", "sigma": 0.05}},
}
START_S = 100
PERIOD_NS = 50_000_000
ODOMETRY, RANGE = "nav_msgs/msg/Odometry", "sensor_msgs/msg/Range"
Publish = Callable[[dict[str, Any]], None]
"""Publishes a message that is given as dotted field names and values, with times in nanoseconds."""


class Team:
    """Two robots with known initial poses. They are stationary for two seconds, and then follow circles."""

    def __init__(self, folder: Path) -> None:
        self._folder, self._is_paused = folder, True
        self._processes: list[subprocess.Popen[bytes]] = []
        transport = {"multicast": False, "addresses": {robot: f"tcp/127.0.0.1:{free_port()}" for robot in ROBOTS}}
        team = {"team": "test", "robots": list(ROBOTS), "insecure": True, "transport": transport}
        start = {"start": {robot: list(self.pose(robot, 0.0)) for robot in ROBOTS}, "start_stamp": START_S + 1}
        (folder / "team.yaml").write_text(yaml.safe_dump(team | start))
        (folder / "map.yaml").write_text(yaml.safe_dump(MAP))

    def pose(self, robot: str, stamp: float) -> tuple[float, float, float]:
        t = max(stamp - START_S - 2, 0.0)
        if robot == "r1":
            return 2 * sin(0.3 * t), 2 - 2 * cos(0.3 * t), 0.3 * t
        return 5 + sin(0.4 * t), -1 + cos(0.4 * t), -0.4 * t

    def resume_when_ready(self, *labels: str) -> None:
        """Let the simulated time run as soon as the processes of r1 and r-2 have found their topics."""
        topics = zip(labels, (("/r1/odom", "/uwb/r1/tag2"), ("/r2/odom",)), strict=True)
        expected = [(label, f'"topic":"{topic}"') for label, robot_topics in topics for topic in robot_topics]
        Inbox().until(lambda _: all(text in self.log(label) for label, text in expected))
        self._is_paused = False

    @contextmanager
    def sensors(self, advertise: Callable[[str, str], Publish], *, use_sim_time: bool = True) -> Iterator[None]:
        """Publish both robots' odometry, r1's range and the simulated time, which starts paused."""
        odometry = {robot: advertise(MAP["robots"][robot]["odometry"], ODOMETRY) for robot in ROBOTS}
        ranges, stop = advertise("/uwb/r1/tag2", RANGE), threading.Event()

        clock = advertise("/clock", "rosgraph_msgs/msg/Clock")

        def run() -> None:
            now_ns = START_S * 10**9
            while not stop.wait(PERIOD_NS * 1e-9):
                clock({"clock": now_ns})
                if use_sim_time and self._is_paused:
                    continue
                now_ns = now_ns + PERIOD_NS if use_sim_time else time.time_ns()
                stamp = {"header.stamp": now_ns}
                poses = [self.pose(robot, now_ns * 1e-9) for robot in ROBOTS]
                for robot, (x, y, yaw) in zip(ROBOTS, poses, strict=True):
                    values = {"position.x": x, "position.y": y, "orientation.z": sin(yaw / 2)}
                    values["orientation.w"] = cos(yaw / 2)
                    odometry[robot](stamp | {f"pose.pose.{name}": float(value) for name, value in values.items()})
                ranges(stamp | {"range": dist(poses[0][:2], poses[1][:2]), "max_range": 50.0})

        thread = threading.Thread(target=run)
        thread.start()
        try:
            yield
        finally:
            stop.set()
            thread.join()

    def start(self, name: str, robot: str, *options: object) -> subprocess.Popen[bytes]:
        """Start `dgorl NAME` for a robot."""
        argv = command(name, "--robot", robot, "--team", "team.yaml", "--journal", f"{robot}.journal", *options)
        return self.run(f"{name}-{robot}", argv)

    def run(self, label: str, argv: Sequence[str], **environment: str) -> subprocess.Popen[bytes]:
        with (self._folder / f"{label}.out").open("w") as out, (self._folder / f"{label}.log").open("w") as log:
            process = subprocess.Popen(argv, stdout=out, stderr=log, env=INTERRUPTED | environment, cwd=self._folder)
        self._processes.append(process)
        return process

    def reports(self, label: str) -> list[Report]:
        lines = (self._folder / f"{label}.out").read_bytes().splitlines(keepends=True)
        return [read_report(line) for line in lines if line.startswith(b'{"type":"estimate"') and line[-1:] == b"\n"]

    def log(self, label: str) -> str:
        return (self._folder / f"{label}.log").read_text()

    def check_pose(self, message: Any) -> None:
        """Assert that a published pose of r-2 in the frame of r1 is close to the truth at its timestamp."""
        truth = se2.between(*(self.pose(robot, seconds(message.header)) for robot in ROBOTS))
        position, turn = message.pose.pose.position, message.pose.pose.orientation
        assert seconds(message.header) % 0.5 == 0
        assert (position.x, position.y, 2 * atan2(turn.z, turn.w)) == pytest.approx(tuple(truth), abs=0.5)

    def close(self) -> None:
        for process in self._processes:
            process.kill()
            process.wait()
        for path in self._folder.glob("*.log"):
            print(path.name, path.read_text())  # pytest shows this if the test has failed.


def seconds(header: Any) -> float:
    return float(header.stamp.sec + header.stamp.nanosec * 1e-9)

"""Real agent processes of stationary robots on loopback, for testing the monitor and doctor."""

import subprocess
import threading
import time
from collections.abc import Iterator, Mapping
from contextlib import contextmanager, suppress
from dataclasses import dataclass, field
from math import atan2, hypot
from pathlib import Path

import yaml

from dgorl.live.agent.sensor_lines import line_of
from dgorl.measurements import Bearing, Measurement, Odometry, Range
from dgorl.protocol.bundles.keys import make_key
from tests.support.commandline import ENVIRONMENT, command
from tests.support.live.ports import free_port

POSITIONS = {"r1": (0.0, 0.0), "r2": (3.0, 0.0), "r3": (1.5, 2.6)}
ROBOTS = tuple(POSITIONS)
PERIOD = 0.25


@dataclass
class LiveTeam:
    """A team of r1, r2 and r3. ``robots`` holds their running processes."""

    folder: Path
    data: dict
    robots: dict[str, subprocess.Popen[bytes]] = field(default_factory=dict)

    @property
    def file(self) -> Path:
        return self.folder / "team.yaml"

    def write(self, name: str, changes: Mapping[str, object]) -> Path:
        path = self.folder / name
        path.write_text(yaml.safe_dump({**self.data, **changes}))
        return path

    def start(self, robot: str, file: Path | None = None) -> None:
        arguments = ("--robot", robot, "--team", file or self.file, "--key", self.folder / f"{robot}.key", "--stdin")
        journal = ("--journal", self.folder / f"{robot}.journal", "--sync", "normal")
        with (self.folder / f"{robot}.log").open("ab") as messages:
            self.robots[robot] = subprocess.Popen(
                command("agent", *arguments, *journal),
                env={**ENVIRONMENT, "OPENBLAS_NUM_THREADS": "1"},
                stdin=subprocess.PIPE,
                stdout=subprocess.DEVNULL,
                stderr=messages,
            )

    def feed(self, stop: threading.Event) -> None:
        """Feed every agent the odometry, ranges and bearings of stationary robots 3 m apart."""
        while not stop.wait(PERIOD):
            now = time.time()
            for robot, process in list(self.robots.items()):
                rows: list[Measurement] = [Odometry(robot, now - PERIOD, now, 0.0, 0.0)]
                for other in ROBOTS:
                    if other != robot:
                        dx, dy = (b - a for a, b in zip(POSITIONS[robot], POSITIONS[other], strict=True))
                        rows += [Range(robot, other, now, hypot(dx, dy), 0.1)]
                        rows += [Bearing(robot, other, now, atan2(dy, dx), 0.05)]
                try:
                    process.stdin.write(b"".join(line_of(row) + b"\n" for row in rows))
                    process.stdin.flush()
                except OSError:
                    continue


@contextmanager
def live_team(folder: Path, **changes: object) -> Iterator[LiveTeam]:
    """Yield a team without running agents, and stop all started agents afterward."""
    data = {
        "team": "lab",
        "robots": {robot: {"key": make_key(folder / f"{robot}.key").public} for robot in ROBOTS},
        "transport": {"addresses": {robot: f"tcp/127.0.0.1:{free_port()}" for robot in ROBOTS}},
        "start": {robot: [*position, 0.0] for robot, position in POSITIONS.items()},
        "start_stamp": time.time(),
        **changes,
    }
    team = LiveTeam(folder, data)
    team.write("team.yaml", {})
    stop = threading.Event()
    feeder = threading.Thread(target=team.feed, args=(stop,))
    feeder.start()
    try:
        yield team
    finally:
        stop.set()
        feeder.join()
        for process in team.robots.values():
            process.terminate()
            with suppress(BrokenPipeError):
                process.stdin.close()
        for process in team.robots.values():
            process.wait(60)

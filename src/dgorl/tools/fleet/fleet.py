"""Runs a live team on this machine, with one agent process per robot and optional network faults.

The agents are the same program that runs on real robots. They connect over loopback with generated keys, and receive
the measurements of a log at any playback rate.
"""

import socket
import sys
import time
from collections.abc import Callable, Iterable, Iterator, Mapping
from dataclasses import dataclass, field, replace
from functools import cached_property
from itertools import groupby
from pathlib import Path
from statistics import median
from types import MappingProxyType
from typing import Any

from dgorl.configuration import Configuration, supplied_settings
from dgorl.errors import DgorlError
from dgorl.io.yaml_files import yaml_text
from dgorl.live.agent.robot_clock import RecordingClock
from dgorl.live.agent.sensor_lines import line_of
from dgorl.live.transport.fault_file import FaultFile
from dgorl.logs.log import Log
from dgorl.measurements import Displacement, Measurement, Odometry, Start, known_at
from dgorl.protocol.bundles.bundle import Moved
from dgorl.protocol.bundles.keys import make_key
from dgorl.sensing.kinds import robots_of
from dgorl.tools.fleet.agent_process import AgentProcess

LEAD_S = 0.5, 0.1
"""The agents get this many seconds to connect before the log begins: a fixed time, and a time per agent."""
BATCH_REAL_S, LONGEST_BATCH_S = 0.1, 1.0
"""Input lines are sent in batches that span this many real seconds, and at most this many seconds of the log.

Sending each line on its own would wake every agent hundreds of times per second. Agents hold early lines until they are
due, so the batches do not change any estimate.
"""

CATCH_UP_S = 3.0
"""Agents exchange data for at least this many real seconds after the log ends, because the machine may be busy."""
PATIENCE = 30.0
"""An agent that is still running this many seconds after its end time is killed."""
FAST_ODOMETRY_S, SUBSTEP_S = 0.0201, 0.1
"""Odometry at 50 Hz or more is composed into steps of 0.1 s, as is recommended for real robots."""


@dataclass(frozen=True)
class Event:
    """The process of ``robot`` is killed or started at ``stamp`` seconds of log time."""

    stamp: float
    robot: str
    kind: str


@dataclass(frozen=True)
class Fleet:
    """The plan for running one real agent process per robot of a log. Times are in seconds of log time.

    ``starts`` holds the known initial poses, if any. ``rate`` is the playback speed. ``offsets`` in seconds and
    ``drifts`` in ppm distort the robots' clocks. ``events`` kill and start agents, and must be sorted. Data is
    exchanged for ``settle`` seconds after the log ends. Odometry is composed into steps of ``substep`` seconds before
    it is sent.
    """

    log: Log
    configuration: Configuration
    folder: Path
    starts: Mapping[str, Start] = field(default_factory=dict)
    rate: float = 1.0
    faults: FaultFile | None = None
    offsets: Mapping[str, float] = field(default_factory=dict)
    drifts: Mapping[str, float] = field(default_factory=dict)
    events: tuple[Event, ...] = ()
    settle: float = 10.0
    substep: float = 0.0

    @cached_property
    def first(self) -> float:
        """The time of the first update."""
        period = self.configuration.period
        return -(-min(map(known_at, self.log.measurements)) // period) * period

    @cached_property
    def last(self) -> float:
        """The time of the last update."""
        period = self.configuration.period
        return max(map(known_at, self.log.measurements)) // period * period

    @property
    def quiet(self) -> float:
        """The number of seconds for which the agents keep running after the last update."""
        return max(self.settle, CATCH_UP_S * self.rate)

    def pace(self, robot: str, at: float = 0.0) -> RecordingClock:
        """Return a robot's clock. ``at`` is the time on the monotonic clock at which the log begins."""
        return RecordingClock(self.first, at, self.rate, self.offsets.get(robot, 0.0), self.drifts.get(robot, 0.0))

    def late(self, robot: str) -> bool:
        """Return whether a robot joins after the log has begun."""
        return next((event.kind == "join" for event in self.events if event.robot == robot), False)

    def lives(self, robot: str) -> int:
        """Return how many times a robot's agent is started during the run."""
        joins = sum(event.kind == "join" and event.robot == robot for event in self.events)
        return joins + (not self.late(robot))

    def command(self, robot: str) -> list[str]:
        """Return the command line of a robot's agent."""
        pace = self.pace(robot)
        words: list[object] = ["agent", "--robot", robot, "--stdin", "--sync", "normal"]
        words += ["--team", self.folder / "team.yaml", "--key", self.folder / f"{robot}.key"]
        words += ["--journal", self.journal(robot), f"--recording-start={pace.origin}", "--rate", pace.rate]
        words += [f"--clock-offset={pace.offset}", f"--clock-drift={pace.drift}"]
        words += [f"--until={pace.to_robot(self.last)}", "--settle", self.quiet]
        if self.faults is not None:
            words += ["--faults", self.folder / "faults.json"]
        return [sys.executable, "-m", "dgorl", *map(str, words)]

    def journal(self, robot: str) -> Path:
        """Return the path of a robot's journal."""
        return self.folder / f"{robot}.journal"

    def reports(self, robot: str) -> Path:
        """Return the path of the file that receives an agent's stdout."""
        return self.folder / f"{robot}.jsonl"

    def messages(self, robot: str) -> Path:
        """Return the path of the file that receives an agent's stderr."""
        return self.folder / f"{robot}.log"


def recommended_substep(log: Log) -> float:
    """Return the duration in seconds into which this log's odometry should be composed before sending, or 0."""
    steps = [m.end - m.start for m in log.measurements if isinstance(m, Odometry | Displacement)]
    return SUBSTEP_S if steps and median(steps) <= FAST_ODOMETRY_S else 0.0


def run(fleet: Fleet, prepared: Callable[[], None] = lambda: None) -> None:
    """Run the fleet to its end, leaving journals, reports and logs in its folder. Raises DgorlError if an agent fails.

    ``prepared`` is called as soon as the fleet's ``team.yaml`` exists.
    """
    due = list(_in_batches(in_order(fleet), min(BATCH_REAL_S * fleet.rate, LONGEST_BATCH_S)))
    prepare(fleet)
    prepared()
    processes = {
        robot: [
            AgentProcess(fleet.command(robot), fleet.reports(robot), fleet.messages(robot))
            for _ in range(fleet.lives(robot))
        ]
        for robot in fleet.log.robots
    }
    everyone = [process for robot in processes.values() for process in robot]
    try:
        for process in everyone:
            process.wait_until_ready()
        at = time.monotonic() + LEAD_S[0] + LEAD_S[1] * len(processes)
        running = {robot: process.pop(0).begin(at) for robot, process in processes.items() if not fleet.late(robot)}
        for stamp, what in due:
            wait(stamp, fleet, at)
            if not isinstance(what, Event):
                for robot in what.keys() & running.keys():
                    running[robot].write_line(b"\n".join(what[robot]))
            elif what.kind == "join":
                running[what.robot] = processes[what.robot].pop(0).begin(at)
            elif what.robot in running:
                running.pop(what.robot).kill()
        for process in running.values():
            process.close_stdin()
        deadline = at + (fleet.last + fleet.quiet - fleet.first) / fleet.rate + PATIENCE
        for robot, process in running.items():
            if not process.wait_for_exit(deadline):
                raise DgorlError(f"{robot}: its agent failed or did not exit; see {fleet.messages(robot)}")
    finally:
        for process in everyone:
            process.kill()


def prepare(fleet: Fleet) -> None:
    """Write the keys, ``team.yaml`` and the fault file into the fleet's folder, which must be new or empty."""
    folder = fleet.folder
    folder.mkdir(parents=True, exist_ok=True)
    ports = dict(zip(fleet.log.robots, find_free_ports(len(fleet.log.robots)), strict=True))
    write_team(folder, ports, fleet.configuration, fleet.starts, fleet.substep)
    if fleet.faults is not None:
        fleet.faults.write(folder / "faults.json")


def write_team(
    folder: Path,
    ports: Mapping[str, int],
    configuration: Configuration,
    starts: Mapping[str, Start] = MappingProxyType({}),
    substep: float = 0.0,
) -> None:
    """Write the keys and ``team.yaml`` of robots that listen on these ports of loopback."""
    team = {
        "team": "fleet",
        "robots": {robot: {"key": make_key(folder / f"{robot}.key", robot).public} for robot in ports},
        "start": {robot: list(start.pose) for robot, start in starts.items()},
        "start_stamp": {robot: start.stamp for robot, start in starts.items()} or None,
        "transport": {"addresses": {robot: f"tcp/127.0.0.1:{port}" for robot, port in ports.items()}},
        **({"substep": substep} if substep else {}),
        **supplied_settings(configuration),
    }
    (folder / "team.yaml").write_text(yaml_text(team), encoding="utf-8")


Due = Event | tuple[str, bytes]


def in_order(fleet: Fleet) -> list[tuple[float, Due]]:
    """Return the kills and starts of agents and all (robot, JSON input line) pairs, each with its log time, sorted."""
    due: list[tuple[float, int, Due]] = [(event.stamp, 0, event) for event in fleet.events]
    epochs: dict[str, int] = {}
    for measurement in sorted(fleet.log.measurements, key=known_at):
        robot = author(measurement)
        pace, stamp = fleet.pace(robot), known_at(measurement)
        if isinstance(measurement, Odometry | Displacement):
            before = epochs.get(robot, measurement.epoch)
            epochs[robot] = measurement.epoch
            if measurement.epoch != before:
                due.append((stamp, 1, (robot, line_of(Moved(pace.to_robot(measurement.start))))))
        due.append((stamp, 1, (robot, line_of(on_clock(measurement, pace)))))
    return [(stamp, what) for stamp, _, what in sorted(due, key=lambda item: item[:2])]


def _in_batches(
    due: Iterable[tuple[float, Due]], duration: float
) -> Iterator[tuple[float, Event | dict[str, list[bytes]]]]:
    """Group the input lines by robot into batches of ``duration`` seconds, and yield each with its time to be sent.

    A batch is sent before its first measurement is due. Events keep their times and their order among the lines.
    """
    for (index, event), items in groupby(due, lambda item: (item[0] // duration, isinstance(item[1], Event))):
        lines: dict[str, list[bytes]] = {}
        for stamp, what in items:
            if isinstance(what, Event):
                yield stamp, what
            else:
                lines.setdefault(what[0], []).append(what[1])
        if not event:
            yield (index - 1) * duration, lines


def author(measurement: Measurement) -> str:
    """Return the robot that made a measurement."""
    return robots_of(measurement)[0]


def on_clock(measurement: Measurement, pace: RecordingClock) -> Measurement:
    """Return a measurement with its timestamps converted to the robot's clock."""
    names = ("start", "end") if isinstance(measurement, Odometry | Displacement) else ("stamp",)
    stamps: dict[str, Any] = {name: pace.to_robot(getattr(measurement, name)) for name in names}
    return replace(measurement, **stamps)


def wait(stamp: float, fleet: Fleet, at: float) -> None:
    """Sleep until log time ``stamp``. The log began at ``at`` on the monotonic clock."""
    remaining = at + (stamp - fleet.first) / fleet.rate - time.monotonic()
    if remaining > 0.0:
        time.sleep(remaining)


def find_free_ports(count: int) -> list[int]:
    """Return different TCP ports on loopback that are free now."""
    sockets = [socket.socket() for _ in range(count)]
    try:
        for probe in sockets:
            probe.bind(("127.0.0.1", 0))
        return [probe.getsockname()[1] for probe in sockets]
    finally:
        for probe in sockets:
            probe.close()

"""A team of agents and an observer, in simulated time."""

from dataclasses import replace
from math import inf
from pathlib import Path

from dgorl.findings import Finding, Level
from dgorl.live.agent.agent import Agent
from dgorl.live.team_file import TeamFile
from dgorl.live.telemetry.observer import Observer
from dgorl.live.telemetry.snapshot import snapshot
from dgorl.live.transport.faults import Faults, Faulty
from dgorl.live.transport.transport import Received
from dgorl.logs.log import Log
from dgorl.measurements import Odometry
from dgorl.protocol.bundles.keys import Key, generate
from dgorl.protocol.journal.journal import Journal
from dgorl.tools.diagnostics.team import Heard, diagnosis
from tests.support.live.leftovers import JOURNALS
from tests.support.live.memory import Air, MemoryTransport
from tests.support.teams import settings

STEP = 0.05


ROBOTS = "r1", "r2", "r3"


class WatchedTeam:
    """Stationary agents and an observer, as in `dgorl monitor`, on an in-memory network.

    The observer reads the team file ``file``, and each agent may be given a different one.
    """

    def __init__(self, folder: Path, log: Log, faults: Faults | None = None, **changes: object) -> None:
        self.folder, self.air, self.faults = folder, Air(), faults or Faults()
        self.keys: dict[str, Key] = {robot: generate() for robot in ROBOTS}
        self.file = TeamFile(
            "lab",
            {robot: key.public for robot, key in self.keys.items()},
            configuration=settings(log, **changes),
            starts=log.starts,
        )
        self.agents: dict[str, Agent] = {}
        self.transport: MemoryTransport = self.air.transport("monitor")
        self.observer = Observer(self.file.roster)
        self.received: list[Received] = []
        self.offsets: dict[str, float] = {}
        self.lags: dict[str, float] = {}
        """How many seconds each robot's sensor clock is behind."""

    def start(self, robot: str, file: TeamFile | None = None, offset: float = 0.0, journal: str = "") -> None:
        file = file or self.file
        path = self.folder / (journal or f"{robot}.journal")
        opened = Journal.open(path, robot, file.roster, settings={}, keep=400.0, synchronous="normal")
        JOURNALS.append(opened)
        transport = self.air.transport(robot, lambda now: now + offset)
        now = self.air.now + offset
        faulty = Faulty(transport, robot, self.faults, lambda: self.air.now)
        self.agents[robot] = Agent(robot, file, self.keys[robot], faulty, opened, now)
        self.offsets[robot] = offset

    def stop(self, robot: str) -> None:
        self.agents.pop(robot).close()

    def run(self, seconds: float) -> None:
        for _ in range(round(seconds / STEP)):
            self.air.now += STEP
            for robot, agent in self.agents.items():
                now = self.air.now + self.offsets[robot]
                sensor_time = now - self.lags.get(robot, 0.0)
                if sensor_time > -inf:
                    agent.take(Odometry(agent.robot, sensor_time - STEP, sensor_time, 0.0, 0.0))
                agent.step(now)
            messages = self.transport.poll()
            self.received += messages
            self.observer.take(messages)

    @property
    def present(self) -> frozenset[str]:
        return self.transport.present()

    def state(self) -> dict:
        return snapshot(self.file, self.observer, self.present, self.air.now)

    def findings(self, **changes: object) -> tuple[Finding, ...]:
        team = replace(self.file, **changes)
        return diagnosis(
            Heard(team, self.observer, self.present, self.air.now, 5.0), lambda address: f"{address} tried"
        )

    def problems(self, **changes: object) -> list[str]:
        return [f.what for f in self.findings(**changes) if f.level == Level.PROBLEM]


def started(team: WatchedTeam, *robots: str) -> WatchedTeam:
    """Start the given robots, or all of them, and run the team for four seconds."""
    for robot in robots or ROBOTS:
        team.start(robot)
    team.run(4.0)
    return team

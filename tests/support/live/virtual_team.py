"""Real agents on an in-memory network, in virtual time."""

from collections.abc import Iterator
from pathlib import Path

from dgorl.configuration import Configuration, supplied_settings
from dgorl.live.agent.agent import Agent
from dgorl.live.team_file import TeamFile
from dgorl.live.telemetry.report import Report
from dgorl.live.transport.faults import Faults, Faulty
from dgorl.logs.log import Log
from dgorl.measurements import known_at, start_priors
from dgorl.protocol.bundles.keys import generate
from dgorl.protocol.journal.journal import LIMIT, Journal
from dgorl.sensing.kinds import robots_of
from tests.support.live.memory import Air

STEP = 0.1
"""The interval at which agents poll the network, in seconds."""


class VirtualTeam:
    """One agent for each robot of a log. ``limit`` is the largest size of a journal, in bytes."""

    def __init__(
        self,
        log: Log,
        configuration: Configuration,
        folder: Path,
        faults: Faults,
        limit: int = LIMIT,
    ) -> None:
        self.log, self.air, self._faults = log, Air(), faults
        self._keys = {robot: generate() for robot in log.robots}
        self._team = TeamFile(
            "virtual",
            {robot: key.public for robot, key in self._keys.items()},
            configuration=configuration,
            starts=log.starts,
        )
        self.agents = {robot: self._agent(robot, folder, limit) for robot in log.robots}
        self._measurements = sorted(log.measurements, key=known_at)
        self._next = self._steps = 0

    def run(self, until: float) -> Iterator[Report]:
        """Advance the time to ``until`` seconds, and yield every agent's estimates."""
        while self._steps < round(until / STEP):
            self._steps += 1
            self.air.now = now = self._steps * STEP
            while self._next < len(self._measurements) and known_at(self._measurements[self._next]) <= now + 1e-9:
                measured = self._measurements[self._next]
                robot = robots_of(measured)[0]
                self.agents[robot].take(measured)
                self._next += 1
            for agent in self.agents.values():
                report = agent.step(now)
                if report is not None:
                    yield report

    def close(self) -> None:
        for agent in self.agents.values():
            agent.close()

    def _network(self, robot: str) -> Faulty:
        return Faulty(self.air.transport(robot), robot, self._faults, lambda: self.air.now)

    def _agent(self, robot: str, folder: Path, limit: int) -> Agent:
        settings = self._team.configuration
        window = 0.0 if settings.window == "all" else float(settings.window)
        journal = Journal.open(
            folder / f"{robot}.journal",
            robot,
            self._team.roster,
            settings=supplied_settings(settings),
            keep=settings.history + window + 10.0,
            starts=start_priors(self.log.starts),
            limit=limit,
            synchronous="normal",
        )
        return Agent(robot, self._team, self._keys[robot], self._network(robot), journal, self.air.now)

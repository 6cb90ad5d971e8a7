"""Agents that replay a log on an in-memory network, in simulated time."""

from collections.abc import Iterator, Mapping
from dataclasses import dataclass, field
from pathlib import Path

from dgorl import Localizer, Team
from dgorl.configuration import Configuration, supplied_settings
from dgorl.estimate import PeerEstimate
from dgorl.live.agent.agent import Agent
from dgorl.live.agent.process import agent_class
from dgorl.live.agent.sensor_lines import line_of
from dgorl.live.team_file import TeamFile
from dgorl.live.telemetry.report import Report
from dgorl.live.transport.faults import Faults, Faulty
from dgorl.logs.log import Log
from dgorl.measurements import Measurement, known_at, start_priors
from dgorl.protocol.bundles.keys import Key, generate
from dgorl.protocol.journal.journal import Journal
from dgorl.sensing.kinds import robots_of
from tests.support.live.leftovers import JOURNALS
from tests.support.live.memory import Air
from tests.support.outputs import read_report
from tests.support.teams import settings

STEP = 0.05
"""The interval at which agents poll the network, in seconds."""


SETTLE_S = 8.0
"""The time in seconds within which gossip delivers all bundles, even on a lossy network."""


@dataclass
class Lab:
    """Runs one real agent for each robot of a log, on an in-memory network and in simulated time."""

    log: Log
    folder: Path
    faults: Faults = field(default_factory=Faults)
    configuration: Configuration | None = None
    air: Air = field(default_factory=Air)
    agents: dict[str, Agent] = field(default_factory=dict)
    reports: dict[str, list[Report]] = field(default_factory=dict)

    def __post_init__(self) -> None:
        self.keys: Mapping[str, Key] = {robot: generate() for robot in self.log.robots}
        self.configuration = self.configuration or settings(self.log)
        self.team = TeamFile(
            "lab",
            {robot: key.public for robot, key in self.keys.items()},
            configuration=self.configuration,
            starts=self.log.starts,
        )
        self._fed = dict.fromkeys(self.log.robots, 0)
        self.lines = {r: [m for m in self.log.measurements if robots_of(m)[0] == r] for r in self.log.robots}

    def start(self, robot: str) -> Agent:
        journal = Journal.open(
            self.folder / f"{robot}.journal",
            robot,
            self.team.roster,
            settings=supplied_settings(self.configuration),
            keep=400.0,
            starts=start_priors(self.team.starts),
            synchronous="normal",
        )
        JOURNALS.append(journal)
        transport = Faulty(self.air.transport(robot), robot, self.faults, lambda: self.air.now)
        agent = agent_class(self.team)(robot, self.team, self.keys[robot], transport, journal, self.air.now)
        self.agents[robot] = agent
        self.reports.setdefault(robot, [])
        return agent

    def stop(self, robot: str) -> None:
        self.agents.pop(robot).close()

    def run(self, until: float) -> None:
        """Advance the time to ``until`` seconds, feeding each running agent its measurements as JSON lines."""
        for k in range(round(self.air.now / STEP) + 1, round(until / STEP) + 1):
            self.air.now = k * STEP
            for robot in self.log.robots:
                for measurement in self.due_measurements(robot):
                    if robot in self.agents:
                        assert self.agents[robot].take_line(line_of(measurement), self.air.now) is None
            for robot, agent in self.agents.items():
                report = agent.step(self.air.now)
                if report is not None:
                    # JSON has null for both no `measurement_age` and an infinite one, and a derived σ depends on it.
                    is_ambiguous = any(peer.measurement_age == float("inf") for peer in report.peers.values())
                    assert is_ambiguous or read_report(report.line()).line() == report.line()
                    self.reports[robot].append(report)
                elif k % 10 == 3:
                    agent.use_idle_time()

    def due_measurements(self, robot: str) -> Iterator[Measurement]:
        lines = self.lines[robot]
        while self._fed[robot] < len(lines) and known_at(lines[self._fed[robot]]) <= self.air.now:
            yield lines[self._fed[robot]]
            self._fed[robot] += 1

    def end(self, now: float) -> None:
        """Run to ``now`` seconds, wait for all bundles to arrive, and make a final estimate at ``now``."""
        self.run(now)
        for k in range(1, round(SETTLE_S / STEP)):
            self.air.now = now + k * STEP
            for agent in self.agents.values():
                agent.poll(self.air.now)
        for robot, agent in self.agents.items():
            self.reports[robot].append(agent.estimate(now, final=True))

    @property
    def data(self) -> set[str]:
        """The distinct ``data`` values of the agents' last reports.

        If all agents have the same bundles, there is one.
        """
        return {reports[-1].data for robot, reports in self.reports.items() if robot in self.agents}

    def last(self) -> dict[str, dict[str, PeerEstimate]]:
        """Return the peer estimates of each running agent's last report."""
        return {robot: self.reports[robot][-1].peers for robot in self.agents}


def centralized_estimates(lab: Lab, now: float) -> dict[str, dict[str, PeerEstimate]]:
    """Return the estimates of a single Team that receives the whole log, as in `dgorl run`."""
    team = Team(lab.configuration)
    for measurement in (*start_priors(lab.log.starts), *lab.log.measurements):
        team.add(measurement)
    return {robot: Localizer(robot, team=team).update(now).peers for robot in lab.log.robots}


def assert_equal_to_centralized(lab: Lab, now: float) -> None:
    assert len(lab.data) == 1
    assert {reports[-1].stamp for reports in lab.reports.values()} == {now}
    assert lab.last() == centralized_estimates(lab, now)

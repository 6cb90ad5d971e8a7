"""Agents on an in-memory network whose input the test supplies line by line."""

import json
from pathlib import Path

from dgorl.configuration import supplied_settings
from dgorl.live.agent.agent import Agent
from dgorl.live.team_file import TeamFile
from dgorl.live.telemetry.report import Report
from dgorl.measurements import start_priors
from dgorl.protocol.bundles.keys import UNSIGNED, Signer
from dgorl.protocol.journal.journal import Journal
from tests.support.live.memory import Air


class Bench:
    """Runs agents in simulated time. Use it as a context manager, which closes the agents."""

    def __init__(self, folder: Path, now: float = 0.0) -> None:
        self.folder, self.air = folder, Air(now)
        self.agents: dict[str, Agent] = {}
        self.offsets: dict[str, float] = {}
        """How many seconds each robot's clock is ahead."""
        self.reports: dict[str, Report] = {}

    def __enter__(self) -> Bench:
        return self

    def __exit__(self, *_: object) -> None:
        for agent in self.agents.values():
            agent.close()

    def team(self, text: str) -> TeamFile:
        """Write and read an insecure team file with the given further keys."""
        (self.folder / "team.yaml").write_text(f"team: lab\ninsecure: true\n{text}\n")
        return TeamFile.read(self.folder / "team.yaml")

    def start(self, robot: str, team: TeamFile, signer: Signer = UNSIGNED) -> Agent:
        settings = supplied_settings(team.configuration)
        path = self.folder / f"{robot}.journal"
        starts = start_priors(team.starts)
        journal = Journal.open(
            path, robot, team.roster, settings=settings, keep=220.0, starts=starts, synchronous="normal"
        )
        transport = self.air.transport(robot, lambda _: self.now(robot))
        self.agents[robot] = Agent(robot, team, signer, transport, journal, self.now(robot))
        return self.agents[robot]

    def now(self, robot: str) -> float:
        return self.air.now + self.offsets.get(robot, 0.0)

    def feed(self, robot: str, **line: object) -> None:
        assert self.agents[robot].take_line(json.dumps(line).encode(), self.now(robot)) is None

    def run(self, seconds: float, *, driving: bool = True, gyro: tuple[str, ...] = ()) -> None:
        """Advance in steps of 0.25 s. All robots report odometry, and those in ``gyro`` also a yaw rate of 0.3."""
        for _ in range(round(4 * seconds)):
            self.air.now += 0.25
            for robot, agent in self.agents.items():
                start, end = self.now(robot) - 0.25, self.now(robot)
                if robot in gyro:
                    self.feed(robot, type="yaw_rate", stamp=start, yaw_rate=0.3)
                if driving:
                    self.feed(robot, type="odometry", start=start, end=end, v=0.2, omega=0.1)
                if report := agent.step(end):
                    self.reports[robot] = report

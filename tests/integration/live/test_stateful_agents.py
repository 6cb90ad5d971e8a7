"""After any sequence of events, no agent has failed and all have the same data and estimates."""

import shutil
import tempfile
from contextlib import suppress
from dataclasses import replace
from functools import cache
from math import ceil, inf
from pathlib import Path

import pytest
from hypothesis import HealthCheck, settings
from hypothesis import strategies as st
from hypothesis.stateful import RuleBasedStateMachine, initialize, rule, run_state_machine_as_test

from dgorl.live.transport.faults import Faults, Partition
from dgorl.logs.log import Log
from dgorl.measurements import start_priors
from dgorl.protocol.bundles.bundle import Moved
from dgorl.protocol.journal.recompute import recompute
from dgorl.protocol.journal.schema import read_data_column
from tests.support.live.lab import SETTLE_S, STEP, Lab
from tests.support.sweeps import slow
from tests.support.teams import settings as configured
from tests.support.teams import simulated

pytestmark = pytest.mark.long

WHICH = st.integers(0, 2)
BACK = 30.0
"""After this time [s] on a good network, all robots have rejoined, however often they restarted."""


@cache
def simulated_log(seed: int) -> Log:
    return simulated(steps=400, sensors=("range",), seed=seed)


class AgentsMachine(RuleBasedStateMachine):
    """Agents with journals on an in-memory network, in simulated time."""

    def __init__(self) -> None:
        super().__init__()
        self.folder = Path(tempfile.mkdtemp(prefix="dgorl-agents-"))
        self.saved: dict[str, list[Path]] = {}
        self.copied = False

    @initialize(seed=st.integers(0, 2), known=st.booleans())
    def begin(self, seed, known) -> None:
        log = simulated_log(seed)
        self.lab = Lab(log, self.folder, configuration=configured(log, window=10.0, candidates=2))
        if not known:
            self.lab.team = replace(self.lab.team, starts={})
        for robot in log.robots:
            self.lab.start(robot)
        self.run_for(1.0)

    @rule(seconds=st.sampled_from([0.5, 1.0, 2.3, 4.0, 7.0]))
    def run_for(self, seconds) -> None:
        self.lab.run(self.lab.air.now + seconds)
        for robot, agent in self.lab.agents.items():
            assert not agent.failures, (robot, agent.failures[0].error)

    @rule(which=WHICH, how=st.sampled_from(["journal", "journal", "new", "older", "first"]))
    def restart(self, which, how) -> None:
        """Start a robot with the chosen journal, stopping it first if it is running."""
        robot = self.name(which)
        if robot in self.lab.agents:
            self.stop(robot)
        journal = self.folder / f"{robot}.journal"
        if how != "journal":
            for path in self.folder.glob(f"{robot}.journal*"):
                path.unlink()
        if how in ("older", "first"):
            self.copied, copies = True, self.saved[robot]
            copy = copies[0] if how == "first" else copies[max(len(copies) - 2, 0)]
            for path in copy.iterdir():
                shutil.copy(path, journal.with_name(path.name))
        self.lab.start(robot)

    @rule(which=WHICH)
    def shut_down(self, which) -> None:
        if self.name(which) in self.lab.agents:
            self.stop(self.name(which))

    @rule(which=WHICH)
    def partition(self, which) -> None:
        robots = frozenset(self.lab.log.robots)
        alone = frozenset({self.name(which)})
        self.change(Faults(partitions=(Partition((alone, robots - alone), -inf, inf),)))

    @rule(loss=st.sampled_from([0.3, 0.6]), delay=st.sampled_from([0.1, 0.5]), seed=st.integers(0, 9))
    def lose(self, loss, delay, seed) -> None:
        self.change(Faults(seed=seed, loss=loss, delay=(0.0, delay), duplicate=0.1, reorder=0.1))

    @rule()
    def heal(self) -> None:
        self.change(Faults())

    @rule(which=WHICH)
    def kidnap(self, which) -> None:
        agent = self.lab.agents.get(self.name(which))
        if agent is not None:
            agent.take(Moved(self.lab.air.now))

    @rule(which=WHICH)
    def busy(self, which) -> None:
        """Suspend an agent for a while, so that it misses updates."""
        robot = self.name(which)
        agent = self.lab.agents.pop(robot, None)
        self.run_for(2.3)
        if agent is not None:
            self.lab.agents[robot] = agent

    def teardown(self) -> None:
        try:
            if hasattr(self, "lab"):
                self.heal()
                for robot in self.lab.log.robots:
                    if robot not in self.lab.agents:
                        self.lab.start(robot)
                self.run_for(BACK)
                self.quiet()
        finally:
            for agent in list(self.lab.agents.values()) if hasattr(self, "lab") else ():
                with suppress(Exception):
                    agent.close()
            shutil.rmtree(self.folder)

    def quiet(self) -> None:
        """Stop measuring, let all data reach all agents, and check their data and estimates."""
        lab = self.lab
        now = ceil(lab.air.now)  # An earlier time would exclude bundles that some agents have already accepted.
        for k in range(1, round(SETTLE_S / STEP)):
            lab.air.now = now + k * STEP
            for agent in lab.agents.values():
                agent.poll(lab.air.now)
        final_reports = {robot: agent.estimate(now, final=True) for robot, agent in lab.agents.items()}
        epochs = {robot: agent.journal.epoch for robot, agent in lab.agents.items()}
        held = {robot: read_data_column(report.data) for robot, report in final_reports.items()}
        for robot, data in held.items():
            for peer, epoch in epochs.items():
                assert list(data.get((peer, epoch), ())) == list(held[peer].get((peer, epoch), ())), (robot, peer)
        for agent in lab.agents.values():
            assert not agent.failures, agent.failures[0].error
            agent.journal.flush()
        assert self.copied or len({report.data for report in final_reports.values()}) == 1
        journals = {robot: lab.folder / f"{robot}.journal" for robot in lab.agents}
        for robot, report in final_reports.items():
            # A robot that ran on an outdated journal has signed conflicting bundles, so use each robot's own journal.
            sources = [journals[robot]] if self.copied else list(journals.values())
            again = recompute(sources, report.data, now, robot, lab.configuration, start_priors(lab.team.starts))
            assert again.peers == report.peers, robot

    def stop(self, robot: str) -> None:
        """Stop a robot and keep a copy of its journal files."""
        self.lab.stop(robot)
        copy = self.folder / f"copy-{robot}-{len(self.saved.setdefault(robot, []))}"
        copy.mkdir()
        for path in self.folder.glob(f"{robot}.journal*"):
            shutil.copy(path, copy)
        self.saved[robot].append(copy)

    def change(self, faults: Faults) -> None:
        self.lab.faults = faults
        for agent in self.lab.agents.values():
            agent.transport.faults = faults

    def name(self, which: int) -> str:
        return self.lab.log.robots[which]


@pytest.mark.slow
@pytest.mark.parametrize("sequences", [2, *slow(8)])
def test_agents_agree_after_random_events(sequences: int) -> None:
    run_state_machine_as_test(
        AgentsMachine,
        settings=settings(
            max_examples=sequences,
            stateful_step_count=12,
            deadline=None,
            derandomize=True,
            suppress_health_check=list(HealthCheck),
        ),
    )

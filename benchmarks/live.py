"""Latency, CPU time and memory of a live agent."""

import os
import sys
import tempfile
from collections import deque
from collections.abc import Iterator
from dataclasses import dataclass, field
from pathlib import Path
from subprocess import PIPE, Popen

import msgspec
import numpy as np
from tests.support.live.memory import Air

from benchmarks import live_agent
from benchmarks.options import Options
from benchmarks.tables import describe_seeds, number, table
from dgorl import Configuration, Scenario, simulate
from dgorl.live.agent.sensor_lines import InvalidValue, read_line
from dgorl.live.gossip.gossip import Gossip
from dgorl.live.gossip.writer import Outgoing
from dgorl.live.team_file import TeamFile
from dgorl.live.transport.fault_file import FaultFile
from dgorl.live.transport.faults import Faulty
from dgorl.live.transport.transport import Transport
from dgorl.logs.log import Log
from dgorl.protocol.bundles.bundle import Moved
from dgorl.protocol.bundles.bundler import Bundler
from dgorl.protocol.bundles.keys import Signer
from dgorl.protocol.bundles.wire import seal
from dgorl.tools.fleet import fleet as fleets

SEEDS = 2
UWB = Scenario(steps=240, area=30.0, sensors=("range",))
GOOD_LINK = FaultFile((), delay=(0.005, 0.02))
BAD_LINK = FaultFile((), loss=0.5, delay=(0.3, 0.3))
LATENCY_CASES = (
    ("UWB", "no loss, 5–20 ms", UWB, GOOD_LINK),
    ("UWB", "50 % loss, 300 ms", UWB, BAD_LINK),
    ("RSSI", "no loss, 5–20 ms", Scenario(steps=240), GOOD_LINK),
)
POLLS_PER_SECOND = 32
EGO = "r1"


def measure(options: Options) -> str:
    """Return the table of update latency."""
    seeds = options.seed_range(SEEDS)
    header = ("Sensor", "Network", "Median (ms)", "99th percentile (ms)", "Ratio", "Slowest (ms)", "CPU (%)")
    latency = table(header, _latency_rows(options, seeds))
    return f"{latency}\n\n{describe_seeds(seeds)}"


def _latency_rows(options: Options, seeds: range) -> Iterator[list[str]]:
    for sensor, network, scenario, faults in LATENCY_CASES:
        scenarios = [options.scenario(scenario, seed) for seed in seeds]
        logs = [(simulate(each), msgspec.structs.replace(faults, seed=each.seed)) for each in scenarios]
        runs = [run_agent(log, log.settings(), seeded) for log, seeded in logs]
        median, p99, slowest = 1e3 * np.percentile(np.concatenate([run.latencies_s for run in runs]), (50, 99, 100))
        load = 100 * sum(run.cpu_s for run in runs) / sum(each.duration for each in scenarios)
        yield [sensor, network, *(number(value, 1) for value in (median, p99, p99 / median, slowest, load))]


@dataclass
class AgentRun:
    """The latency of every update that was due, the agent's CPU time, and the peak memory after every update."""

    latencies_s: list[float] = field(default_factory=list)
    cpu_s: float = 0.0
    peaks_mb: list[float | None] = field(default_factory=list)


def run_agent(
    log: Log, configuration: Configuration, faults: FaultFile, polls_per_second: int = POLLS_PER_SECOND
) -> AgentRun:
    """Run the first robot's agent on a log in virtual time. It has its own process, and its peers run in this one."""
    with tempfile.TemporaryDirectory() as folder:
        fleet = fleets.Fleet(log, configuration, Path(folder), faults=faults, substep=fleets.recommended_substep(log))
        fleets.prepare(fleet)
        start = fleet.first - configuration.period
        command = [sys.executable, "-m", live_agent.__name__, folder, log.robots[0], repr(start)]
        environment = os.environ | {"OPENBLAS_NUM_THREADS": "1"}
        with Popen(command, stdin=PIPE, stdout=PIPE, cwd=Path(__file__).parents[1], env=environment) as process:
            return _run_in_lockstep(fleet, process, start, polls_per_second)


def _run_in_lockstep(fleet: fleets.Fleet, process: Popen[bytes], start: float, polls_per_second: int) -> AgentRun:
    assert process.stdin is not None
    assert process.stdout is not None
    assert fleet.faults is not None
    team, air, run = TeamFile.read(fleet.folder / "team.yaml"), Air(start), AgentRun()
    ego, *others = fleet.log.robots
    uplink, due, period = air.transport(ego), deque(fleets.in_order(fleet)), fleet.configuration.period
    links = {robot: Faulty(air.transport(robot), robot, fleet.faults.faults(), lambda: air.now) for robot in others}
    peers = {r: _Peer(r, team, team.signer(r, fleet.folder / f"{r}.key"), links[r], start) for r in others}
    for step in range(1, round((fleet.last - start) * polls_per_second) + 1):
        air.now, lines = start + step / polls_per_second, []
        while due and due[0][0] <= air.now:
            _, item = due.popleft()
            assert not isinstance(item, fleets.Event)
            if item[0] == ego:
                lines.append(item[1])
            else:
                peers[item[0]].take_line(item[1], air.now)
        live_agent.send(process.stdin, live_agent.Poll(air.now, air.now + 1 / polls_per_second, lines, uplink.poll()))
        answer = live_agent.Answer(*live_agent.receive(process.stdout))
        for message in answer.messages:
            uplink.send(message.channel, message.payload)
        for peer in peers.values():
            peer.step(air.now)
        run.cpu_s += answer.cpu_s
        for stamp, published in answer.updates:
            run.peaks_mb.append(answer.peak_mb)
            # A skipped update counts until the next one is published.
            while (update := start + (len(run.latencies_s) + 1) * period) <= stamp:
                run.latencies_s.append(published - update)
    return run


class _Peer:
    """A robot that runs the whole gossip protocol, but has no journal and no estimator."""

    def __init__(self, robot: str, team: TeamFile, signer: Signer, transport: Transport, start: float) -> None:
        self._robot, self._team, self._signer, self._transport = robot, team, signer, transport
        history = team.configuration.history
        self._gossip = Gossip(robot, 1, team.roster, signer, team.configuration_hash, history=history, born=start)
        self._bundler = Bundler(team.team, robot, 1, substep=team.substep)
        self._due = start + team.configuration.period

    def take_line(self, line: bytes, now: float) -> None:
        try:
            measured = read_line(line, self._robot, self._team.roster.members, now, self._team.configuration.history)
        except InvalidValue:  # An agent leaves out a simulated range of zero, too.
            return
        assert not isinstance(measured, tuple | Moved)
        self._bundler.add(measured)

    def step(self, now: float) -> None:
        outgoing: list[Outgoing] = []
        for message in self._transport.poll():
            reaction = self._gossip.receive(message.channel, message.sender, message.payload, message.at)
            self._bundler.add_clock_samples(reaction.clocks)
            outgoing += reaction.send
        if now >= self._due:
            for bundle in self._bundler.cut(self._due):
                outgoing += self._gossip.publish(seal(bundle, self._signer), now)
            self._due += self._team.configuration.period
        for channel, payload in (*outgoing, *self._gossip.tick(now)):
            self._transport.send(channel, payload)

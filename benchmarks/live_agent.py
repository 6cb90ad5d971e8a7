"""Runs one agent in virtual time, alone in its process, so that its CPU time and memory can be measured.

``benchmarks.live`` starts this module and simulates the other robots. The two processes advance in lockstep, and
exchange one :class:`Poll` and one :class:`Answer` per step through stdin and stdout.
"""

import pickle
import sys
import time
from contextlib import closing, suppress
from math import inf
from pathlib import Path
from typing import IO, Any

import msgspec
from tests.support.live.memory import Air

from dgorl.configuration import supplied_settings
from dgorl.estimator.times import journal_length
from dgorl.live.agent.agent import Agent
from dgorl.live.agent.schedule import Schedule
from dgorl.live.team_file import TeamFile
from dgorl.live.transport.fault_file import read_faults
from dgorl.live.transport.faults import Faulty
from dgorl.live.transport.network import make_transport
from dgorl.live.transport.transport import Received
from dgorl.protocol.journal.journal import Journal
from dgorl.runtime.resources import limit_heap_growth, peak_rss_mb


class Poll(msgspec.Struct):
    """The input lines and network messages for the step from ``now`` to ``until``, both in virtual seconds."""

    now: float
    until: float
    lines: list[bytes]
    messages: list[Received]


class Answer(msgspec.Struct):
    """The result of one step. ``updates`` holds the timestamp and the publication time of each estimate in seconds."""

    messages: list[Received] = []
    updates: list[tuple[float, float]] = []
    cpu_s: float = 0.0
    peak_mb: float | None = None


def send(pipe: IO[bytes], value: Poll | Answer) -> None:
    """Write a value to the other process, which reads it with :func:`receive`."""
    pickle.dump(msgspec.structs.astuple(value), pipe)
    pipe.flush()


def receive(pipe: IO[bytes]) -> Any:
    """Return the fields of the next value from the other process. Raises EOFError if that process has ended."""
    return pickle.load(pipe)


class _Scheduler:
    """Calls an agent as ``dgorl agent`` does, on a virtual clock that the agent's own CPU time advances."""

    def __init__(self, agent: Agent) -> None:
        self._agent, self._lines = agent, list[bytes]()
        self._schedule = Schedule(agent)
        self._busy_until = -inf

    def step(self, poll: Poll) -> Answer:
        """Do the work that would begin during a step. An update that is due waits for work in progress."""
        agent, answer = self._agent, Answer()
        self._lines += poll.lines
        start = max(poll.now, self._busy_until)
        while start < poll.until:
            began = time.process_time()
            for line in self._lines:
                agent.take_line(line, start)
            self._lines.clear()
            if (report := self._schedule.work(start)) is not None:
                report.line()
            spent = time.process_time() - began
            answer.cpu_s += spent
            start = self._busy_until = start + spent
            if report is not None:
                answer.updates.append((report.stamp, start))
                answer.peak_mb = peak_rss_mb()
            start = max(start, self._schedule.next_work)
        return answer


def main(folder: Path, robot: str, start: float) -> None:
    """Run a robot of the fleet that was prepared in ``folder``, from ``start`` seconds until stdin is closed."""
    limit_heap_growth()
    team, air = TeamFile.read(folder / "team.yaml"), Air(start)
    settings, keep = supplied_settings(team.configuration), journal_length(team.configuration)
    journal = Journal.open(folder / "journal", robot, team.roster, settings=settings, keep=keep, synchronous="normal")
    # This Zenoh session on loopback carries no messages. It takes the memory that a real agent's session takes.
    signer = team.signer(robot, folder / f"{robot}.key")
    session = make_transport(team.team, robot, team.network_for(signer), time.time, folder, team.roster.robots)
    session.join()
    link, uplink = air.transport(robot), air.transport("uplink")
    faulty = Faulty(link, robot, read_faults(folder / "faults.json"), lambda: air.now)
    agent = Agent(robot, team, signer, faulty, journal, start)
    scheduler = _Scheduler(agent)
    with closing(session), closing(agent), suppress(EOFError):
        while True:
            poll = Poll(*receive(sys.stdin.buffer))
            air.now = poll.now
            for message in poll.messages:
                link.deliver(message.channel, message.sender, message.payload)
            answer = scheduler.step(poll)
            answer.messages = uplink.poll()
            send(sys.stdout.buffer, answer)


if __name__ == "__main__":
    main(Path(sys.argv[1]), sys.argv[2], float(sys.argv[3]))

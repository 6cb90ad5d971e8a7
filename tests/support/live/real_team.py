"""Starts real agent processes and feeds them from the test, which can change the network while they run."""

import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from pathlib import Path

import yaml

from dgorl.configuration import Configuration, merge
from dgorl.simulation.recording import simulate
from dgorl.simulation.scenario import Scenario
from dgorl.tools.fleet import fleet as fleets
from dgorl.tools.fleet.agent_process import AgentProcess
from dgorl.tools.fleet.fleet import Fleet

STARTUP_REJECTIONS = frozenset({"epoch not live"})
"""Rejections that are normal at startup, when a robot relays bundles before its peers have accepted its epoch."""


def simulated(folder: Path, seconds: float, settle: float, rate: float = 1.0) -> Fleet:
    """Return a fleet of three simulated robots with known initial poses."""
    log = simulate(Scenario(robots=3, steps=round(2 * seconds), area=20.0, sensors=("rssi", "range")))
    configuration = merge(Configuration(), log.configuration, "log")
    return Fleet(log, configuration, folder, log.starts, rate, settle=settle)


def prepare(fleet: Fleet, **transport: object) -> None:
    """Write the keys and team.yaml, replacing the ``transport`` section if one is given."""
    fleets.prepare(fleet)
    if transport:
        path = fleet.folder / "team.yaml"
        path.write_text(yaml.safe_dump({**yaml.safe_load(path.read_text()), "transport": transport}))


@contextmanager
def agents(fleet: Fleet, command: Callable[[str], list[str]] | None = None) -> Iterator[dict[str, AgentProcess]]:
    """Yield the fleet's agents once they are ready, and kill them afterward."""
    processes = {}
    try:
        for robot in fleet.log.robots:
            argv = (command or fleet.command)(robot)
            processes[robot] = AgentProcess(argv, fleet.reports(robot), fleet.messages(robot))
        for process in processes.values():
            process.wait_until_ready()
        yield processes
    finally:
        for process in processes.values():
            process.kill()


def play(fleet: Fleet, processes: dict[str, AgentProcess], lead: float = 1.0) -> Iterator[float]:
    """Feed the log to the agents in real time, starting after ``lead`` seconds. Yield the log time after each line.

    Finally, assert that all agents exit cleanly.
    """
    start_time = time.monotonic() + lead
    for process in processes.values():
        process.begin(start_time)
    for stamp, (robot, line) in fleets.in_order(fleet):
        fleets.wait(stamp, fleet, start_time)
        processes[robot].write_line(line)
        yield stamp
    for process in processes.values():
        process.close_stdin()
    deadline = start_time + (fleet.last + fleet.quiet - fleet.first) / fleet.rate + fleets.PATIENCE
    for robot, process in processes.items():
        assert process.wait_for_exit(deadline), fleet.messages(robot).read_text()

"""Measures the CPU use of one robot's ``Localizer`` in its own process, with measurements arriving in real time.

The time covers adding all robots' measurements, updating, reading all peers and waking up. It excludes interpreter
startup, the simulation, and the network, signatures and journal of a live agent.
"""

import json
import subprocess
import sys
import time
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from dataclasses import asdict, dataclass

from dgorl.configuration import Configuration, merge
from dgorl.errors import DgorlError
from dgorl.estimate import Status
from dgorl.localizer import Localizer
from dgorl.measurements import known_at
from dgorl.replay import known_starts
from dgorl.research.comparison.experiment.workers import single_threaded
from dgorl.simulation.recording import simulate
from dgorl.simulation.scenario import Scenario


@dataclass(frozen=True)
class Cost:
    """The CPU time of one process for a log of ``stream_s`` seconds.

    ``tracking`` is the share of updates in which all peers were tracked.
    """

    seed: int
    cpu_s: float
    stream_s: float
    tracking: float

    @property
    def percent(self) -> float:
        """The CPU use, as a percentage of one core."""
        return 100 * self.cpu_s / self.stream_s


@contextmanager
def processes(scenarios: Sequence[Scenario], initial: str, pace: float = 1.0) -> Iterator[list[subprocess.Popen[str]]]:
    """Start one process per scenario that measures a robot's CPU use. Each ends with its log, or with the context."""
    command = [sys.executable, "-m", "dgorl.research.comparison.experiment.one_robot"]
    running: list[subprocess.Popen[str]] = []
    try:
        with single_threaded():
            for scenario in scenarios:
                given = [json.dumps(asdict(scenario)), initial, str(pace)]
                pipe = subprocess.PIPE
                running.append(
                    subprocess.Popen([*command, *given], stdout=pipe, stderr=pipe, text=True, start_new_session=True)
                )
        yield running
    finally:
        for process in running:
            process.kill()
            process.communicate()


def cost(process: subprocess.Popen[str]) -> Cost:
    """Wait for a process from :func:`processes`, and return its CPU use. Raises DgorlError if the process failed."""
    out, errors = process.communicate()
    if process.returncode != 0:
        last = errors.strip().splitlines()[-1] if errors.strip() else f"exit code {process.returncode}"
        raise DgorlError(f"the process of one robot failed: {last}")
    return Cost(**json.loads(out))


def measure(scenario: Scenario, initial: str, pace: float) -> Cost:
    """Localize the peers of r1 at ``pace`` times real time, and return the CPU use."""
    log = simulate(scenario)
    starts = known_starts(log) if initial == "known" else []
    waiting = sorted([*starts, *log.measurements], key=known_at)
    localizer = Localizer(log.robots[0], merge(Configuration(), log.configuration, "the simulated log"))
    tracking = given = 0
    began, cpu = time.monotonic(), time.process_time()
    for step in range(1, scenario.steps + 1):
        now = step * scenario.period
        time.sleep(max(began + now / pace - time.monotonic(), 0.0))
        while given < len(waiting) and known_at(waiting[given]) <= now:
            localizer.add(waiting[given])
            given += 1
        estimate = localizer.update(now)
        tracking += all(estimate[peer].status is Status.TRACKED for peer in log.robots[1:] if peer in estimate)
    cpu = time.process_time() - cpu
    return Cost(scenario.seed, cpu, scenario.steps * scenario.period, tracking / scenario.steps)


def main() -> None:
    """Measure the scenario that is given as JSON on the command line, and print the result as JSON."""
    setting, initial, pace = sys.argv[1:]
    given = json.loads(setting)
    scenario = Scenario(**{**given, "sensors": tuple(given["sensors"])} if "sensors" in given else given)
    print(json.dumps(asdict(measure(scenario, initial, float(pace)))))


if __name__ == "__main__":
    main()

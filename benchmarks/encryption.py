"""The CPU time, memory and traffic of real agent processes on Linux, with and without encryption."""

import os
import tempfile
from pathlib import Path
from statistics import mean
from typing import NamedTuple

from tests.support.live.ports import free_port
from tests.support.live.real_team import agents, play, prepare

from benchmarks.options import Options
from benchmarks.tables import number, table
from dgorl import Scenario, simulate
from dgorl.tools.fleet.fleet import Fleet
from dgorl.tools.fleet.results import reports_of

TEAM = Scenario(robots=3, period=0.1, steps=300, area=20.0, sensors=("range",))
MOST_ALLOCATED_MB = {False: 57.0, True: 60.0}
"""The bound on an agent's memory without and with encryption.

It leaves out shared libraries, because Linux maps up to 12 MB more of them if its file cache holds large blocks.
It is about 2 MB above what an agent needs on Python 3.14. Most of that is code, and about 3 MB are the data of this
run. So new modules can outgrow the bound, but first use ``tracemalloc`` to rule out data that is kept too long.
"""


class Usage(NamedTuple):
    """What a process has used so far. ``allocated_mb`` is its peak memory without shared libraries."""

    cpu_s: float
    peak_mb: float
    allocated_mb: float


def measure(options: Options) -> str:
    """Return the table of an agent's costs. Raises RuntimeError if its memory exceeds the bound."""
    header = ("Links", "CPU (% of a core)", "Peak memory (MB)", "Without libraries (MB)", "Sent (kB/s)")
    scenario = options.scenario(TEAM, options.first_seed)
    return table(header, [_measure_row(scenario, encrypts=encrypts) for encrypts in (False, True)])


def _measure_row(scenario: Scenario, *, encrypts: bool) -> list[str]:
    log = simulate(scenario)
    with tempfile.TemporaryDirectory() as folder:
        fleet = Fleet(log, log.settings(), Path(folder), settle=0.0)
        prepare(fleet, addresses={robot: f"tcp/127.0.0.1:{free_port()}" for robot in log.robots}, encrypt=encrypts)
        first, last = _run(fleet)
        final_reports = [reports[-1] for reports in reports_of(fleet).values()]
    allocated_mb = max(usage.allocated_mb for usage in last)
    if allocated_mb > (bound := MOST_ALLOCATED_MB[encrypts]):
        raise RuntimeError(f"an agent has allocated {allocated_mb:.1f} MB, but the bound is {bound:g} MB")
    cpu_s = mean(after.cpu_s - before.cpu_s for before, after in zip(first, last, strict=True))
    sent_kb = mean(report.traffic.wire_bytes or 0 for report in final_reports) / 1e3
    peak_mb = max(usage.peak_mb for usage in last)
    figures = (100 * cpu_s / scenario.duration, peak_mb, allocated_mb, sent_kb / scenario.duration)
    return ["Encrypted" if encrypts else "Not encrypted", *(number(each, 1) for each in figures)]


def _run(fleet: Fleet) -> tuple[list[Usage], list[Usage]]:
    """Play the log in real time. Return the usage of each agent at its first and at its last update."""
    first: list[Usage] = []
    last: list[Usage] = []
    with agents(fleet) as processes:
        for stamp in play(fleet, processes):
            if not first:
                first = [_read_usage(process.pid) for process in processes.values()]
            elif not last and stamp >= fleet.last:
                last = [_read_usage(process.pid) for process in processes.values()]
    return first, last


def _read_usage(pid: int) -> Usage:
    user, system = Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()[11:13]
    lines = Path(f"/proc/{pid}/status").read_text().splitlines()
    megabytes = {line.split(":")[0]: 1.024e-3 * int(line.split()[1]) for line in lines if line.endswith(" kB")}
    cpu_s = (int(user) + int(system)) / os.sysconf("SC_CLK_TCK")
    return Usage(cpu_s, megabytes["VmHWM"], megabytes["VmHWM"] - megabytes["RssFile"])

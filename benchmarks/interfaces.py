"""The CPU load of one team through each interface."""

import time
from dataclasses import replace
from itertools import groupby
from math import ceil
from pathlib import Path

from benchmarks.live import GOOD_LINK, run_agent
from benchmarks.options import Options
from benchmarks.tables import describe_seeds, number, table
from dgorl import ClosedLoop, Guard, Hub, Localizer, Log, Scenario, simulate
from dgorl.measurements import known_at
from dgorl.tools.fleet.fleet import Event, Fleet, in_order

RATE_HZ = 10
TEAM = Scenario(sensors=("range",), route="warehouse", period=1 / RATE_HZ, steps=600, gyro=True, gyro_rate=RATE_HZ)
COMMAND = 0.3, 0.15
CYCLES_PER_UPDATE = 5


def measure(options: Options) -> str:
    """Return the table of the shares of one core."""
    seeds = options.reserved_seeds(1)[:1]
    rows = []
    for robots in (3, 8, 20):
        scenario = options.scenario(replace(TEAM, robots=robots, area=10.0 + 1.5 * robots), seeds[0])
        log = simulate(scenario)
        agent_s = run_agent(log, log.settings(), GOOD_LINK).cpu_s
        seconds = _steer_one(log), agent_s, _feed_hub(log), _rehearse(scenario)
        rows.append([str(robots), *(number(100 * each / scenario.duration, 1) for each in seconds)])
    header = ("Robots", "One robot in Python (%)", "One agent (%)", "Hub (%)", "Rehearsal (%)")
    return f"{table(header, rows)}\n\n{describe_seeds(seeds)}"


def _find_cycle(stamp: float) -> int:
    return ceil(stamp * RATE_HZ - 1e-6)


def _steer_one(log: Log) -> float:
    """Return the CPU seconds of one robot's localizer and guard."""
    localizer = Localizer(log.robots[0], log.settings(), robots=log.robots)
    guard = Guard()
    measurements = sorted(log.measurements, key=known_at)
    began = time.process_time()
    for cycle, batch in groupby(measurements, lambda m: _find_cycle(known_at(m))):
        for measurement in batch:
            localizer.add(measurement)
        estimate = localizer.predict if cycle % CYCLES_PER_UPDATE else localizer.update
        guard.filter(estimate(cycle / RATE_HZ), *COMMAND)
    return time.process_time() - began


def _feed_hub(log: Log) -> float:
    """Return the CPU seconds of a hub that reads the lines of all robots, and gives each its estimates."""
    hub = Hub(log.robots, log.settings())
    lines = in_order(Fleet(log, log.settings(), Path()))
    began = time.process_time()
    for cycle, batch in groupby(lines, lambda each: _find_cycle(each[0])):
        for stamp, due in batch:
            assert not isinstance(due, Event)
            hub.add_line(*due, stamp)
        hub.estimates(cycle / RATE_HZ)
    return time.process_time() - began


def _rehearse(scenario: Scenario) -> float:
    """Return the CPU seconds of a closed loop in which the robots start on a grid, and circle behind their guards."""
    starts = {f"r{k + 1}": (2.5 * (k % 5), 2.5 * (k // 5), float(k)) for k in range(scenario.robots)}
    guards = {name: Guard() for name in starts}
    began = time.process_time()
    loop = ClosedLoop(starts, seed=scenario.seed)
    for _ in loop.run(lambda estimate: guards[estimate.robot].filter(estimate, *COMMAND), scenario.duration):
        continue
    return time.process_time() - began

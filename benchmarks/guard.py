"""Measures the guard in the formation example and under random troubles, and what a control cycle costs."""

import time
from cmath import rect
from collections import defaultdict
from collections.abc import Callable
from math import inf, tau

import numpy as np
from examples.formation import Formation, scattered
from examples.triangle import LEADER

from benchmarks.options import Options
from benchmarks.tables import describe_seeds, number, table
from benchmarks.troubled_teams import STUCK_M, run_troubled_team
from dgorl import Client, ClosedLoop, Configuration, Estimate, Guard, Odometry, PowerLoss, Wheels
from dgorl.drive_permit import HARMLESS_SPEED
from dgorl.live.client.newest import NewestEstimate
from dgorl.live.telemetry.report import Prediction, read_output
from dgorl.runtime.deferred import changed
from dgorl.tools.fleet.fleet import find_free_ports

DECLARED = Configuration(odometry={"default": "differential"})
SEEDS = 40
AFTERMATH_S = 20.0
TROUBLED_SEEDS = 300


def measure_dead_leader(options: Options) -> str:
    """Return the table of contacts when the leader dies, at a time between 10 and 49 s that depends on the seed."""
    seeds = options.seed_range(SEEDS)
    contacts, closest = 0, inf
    for seed in seeds:
        death = PowerLoss(LEADER, at=10.0 + seed % 40, radio_answers=seed % 2 == 1)
        loop = ClosedLoop(scattered(3, seed), DECLARED, seed, wheels=Wheels(), troubles=[death])
        for step in loop.run(Formation().command, min(death.at + AFTERMATH_S, options.seconds)):
            closest = min(closest, step.closest)
        contacts += step.contacts > 0
    rows = [[f"{contacts} of {len(seeds)}", number(closest)]]
    return f"{table(('Runs with a contact', 'Closest approach (m)'), rows)}\n\n{describe_seeds(seeds)}"


def measure_troubles(options: Options) -> str:
    """Return the table of contacts and stuck robots in teams with random troubles."""
    seeds = options.seed_range(TROUBLED_SEEDS)
    outcomes = [run_troubled_team(seed, min(60.0, options.seconds)) for seed in seeds]
    impacts = [each.impact for each in outcomes if each.impact is not None]
    hard = sum(impact > HARMLESS_SPEED for impact in impacts)
    stuck = sum(each.least_travel_m < STUCK_M for each in outcomes)
    walls = [each.wall_impact for each in outcomes if each.wall_impact is not None]
    contacts = "With a contact up to 0.15 m/s", "With a harder one", "Hardest (m/s)"
    header = "Runs", *contacts, "With a contact at a wall", "Hardest there (m/s)", "With a stuck robot"
    row = [str(len(seeds)), str(len(impacts) - hard), str(hard), number(max(impacts, default=0.0))]
    row += [str(len(walls)), number(max(walls, default=0.0)), str(stuck)]
    return f"{table(header, [row])}\n\n{describe_seeds(seeds)}"


def measure_speed(options: Options) -> str:
    """Return the table of the median times of single calls."""
    rows = []
    for robots in (3, 6, 20):
        times = _time_calls(robots, options)
        rows.append([str(robots), *(number(1e3 * float(np.median(each)), 3) for each in times.values())])
    return table(("Robots", *(f"{name} (ms)" for name in times)), rows)


def _time_calls(robots: int, options: Options) -> dict[str, list[float]]:
    """Time the first robot of a ring, which circles among located peers, and among peers without a pose."""
    places = [rect(max(1.2, 0.2 * robots), tau * k / robots) for k in range(robots)]
    starts = {f"r{k + 1}": (place.real, place.imag, 0.0) for k, place in enumerate(places)}
    times = defaultdict[str, list[float]](list)

    def measure(name: str, call: Callable[..., object], *arguments: object) -> None:
        began = time.perf_counter()
        call(*arguments)
        times[name].append(time.perf_counter() - began)

    def read_line(newest: NewestEstimate, line: bytes) -> None:
        newest.take_prediction(read_output(Prediction, line))

    def circle(_: Estimate) -> tuple[float, float]:
        return 0.2, 0.5

    with Client("r1", f"tcp/127.0.0.1:{find_free_ports(1)[0]}") as client:
        for name, known_starts in (("Guard, located", True), ("Guard, not located", False)):
            guard, newest = Guard(), NewestEstimate()
            loop = ClosedLoop(starts, DECLARED, options.first_seed, known_starts=known_starts)
            for step in loop.run(circle, min(15.0, options.seconds)):
                measure(name, guard.filter, changed(step.estimates["r1"], permit=None), 0.5, 0.0)
                if known_starts and not step.is_update:
                    line = Prediction.of(step.estimates["r1"]).line()
                    measure("`Client.add`", client.add, Odometry("r1", step.stamp - 0.1, step.stamp, 0.2, 0.5))
                    measure("Reading a line", read_line, newest, line)
                    measure("`Client.estimate`", newest.get)
    return dict(sorted(times.items(), key=lambda item: not item[0].startswith("Guard")))

"""Draws teams with random inputs. All their sensors are sound, and all that their logs declare is true."""

from dataclasses import replace
from itertools import permutations
from math import atan2
from random import Random
from typing import NamedTuple

import numpy as np

from dgorl import Bearing, Log, Scenario, se2, simulate
from dgorl.occupancy.grid import FREE, OCCUPIED, OccupancyMap
from tests.support.errands import errand_log
from tests.support.fixes import adding, fixes_of

SECONDS = 60
HALL_EVERY = 3
"""One of so many teams drives in an empty hall. The others drive in the shipped office."""
HALL_M = 40
CELL_M = 0.1
SENSORS = (("range",), ("range",), ("range", "rssi"), ("range", "bearing"), ("range", "pose"), ("bearing",))


class Team(NamedTuple):
    log: Log
    initial: str


def draw_team(number: int, seconds: float = SECONDS) -> Team:
    random = Random(f"relations {number}")
    log = _draw_in_hall(random, seconds) if number % HALL_EVERY == 0 else _draw_in_office(random, seconds)
    return Team(log, "known" if random.random() < 0.25 else "unknown")


def _draw_in_office(random: Random, seconds: float) -> Log:
    sensors = random.choice(SENSORS)
    radios = {"multipath": True, "antennas": random.choice((1, 1, 2))} if "range" in sensors else {}
    scenario = Scenario(
        floor="office",
        robots=3,
        seed=random.randrange(2**31),
        steps=round(2 * seconds),
        period=0.5,
        parked=2.0,
        sensors=sensors,
        speed=random.choice((0.15, 0.4, 0.8)),
        anchors=random.choice((0, 0, 3, 5)),
        drones=random.choice((0, 0, 0, 1)),
        fixes=random.choice(((), ("map",), ("docks",), ("docks", "map"))),
        declare_odometry=True,
        gyro=True,
        **radios,
    )
    return simulate(scenario)


def _draw_in_hall(random: Random, seconds: float) -> Log:
    """Return a team in which r1 has fixes and circles. Each of its peers may park after a few meters."""

    def draw_legs(may_park: bool) -> list[tuple[float, float, float]]:
        driving_s = min(random.choice((4, 8, 12, SECONDS) if may_park else (SECONDS,)), seconds)
        omega = random.choice((-1, 1)) * random.uniform(0.12, 0.3)
        return [(driving_s, 0.4, omega), (seconds - driving_s, 0.0, 0.0)]

    log = errand_log([draw_legs(may_park=k > 0) for k in range(random.choice((2, 3)))])
    bearings = _measure_bearings(log, random) if random.random() < 0.4 else []
    cells = np.full((round(HALL_M / CELL_M),) * 2, OCCUPIED, np.uint8)
    cells[2:-2, 2:-2] = FREE
    hall = OccupancyMap.from_cells(cells, CELL_M, (-HALL_M / 2, -HALL_M / 2, 0.0))
    return replace(adding(log, fixes_of(log, "r1"), bearings), configuration={"site_map": hall})


def _measure_bearings(log: Log, random: Random) -> list[Bearing]:
    bearings = []
    for observer, target in permutations(log.robots, 2):
        seen = se2.between(log.truth[observer][1:, 1:], log.truth[target][1:, 1:])
        for stamp, (x, y, _) in zip(log.truth[observer][1:, 0].tolist(), seen.tolist(), strict=True):
            bearings.append(Bearing(observer, target, stamp, float(se2.wrap(random.gauss(atan2(y, x), 0.03))), 0.03))
    return bearings

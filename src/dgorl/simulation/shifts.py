"""A working shift: robots leave their docks, drive errands, wait, and take a common break in their docks.

Docks and the ends of errands lie on the grid of aisles. The docks are next to each other in one corner. On an open
site a robot drives straight to its goal. Among rows of racks it changes aisles only at their ends.
"""

from collections.abc import Iterator
from math import atan2, ceil, hypot, inf, pi

import numpy as np

from dgorl.se2 import Array, wrap
from dgorl.simulation.paths import SPOT_TURN_RATE, Segment, follow, in_whole_steps
from dgorl.simulation.scenario import Scenario

Cell = tuple[int, int]
"""The column and the row of a point on the grid of aisles."""

WAIT_S = (2.0, 25.0)
"""Shortest and longest wait at the end of an errand, in seconds."""
DEPOT_AISLES = 5
"""Every second errand ends within this many aisles of the docks' corner, so that robots on a large site meet again."""
ERRAND_DRAWS = 20
"""A robot returns to its dock early if none of this many errands would let it be back for the break."""
AWAKE_SHARE = (0.05, 0.25)
"""A robot that is switched off stays on for between these fractions of the break, at each of its ends."""


def shift_poses(scenario: Scenario, name: str, times: Array) -> Array:
    """Return the world poses (T, 3) of one robot, ``times`` (T,) seconds after the team has started to move."""
    random = scenario.generator(f"shift {name}")
    row, column = divmod(scenario.names.index(name), scenario.aisles)
    # Each robot keeps its own offset from the middle of the aisle, so that two robots never coincide.
    x, y = (np.array([column, row]) + 0.5 + random.uniform(-0.2, 0.2, 2)) * scenario.spacing
    heading = random.uniform(-pi, pi)
    return follow((x, y, heading), _work(scenario, random, (column, row), heading), times)


def off_times(scenario: Scenario) -> dict[str, list[tuple[float, float]]]:
    """Return when robots are switched off and on again, in seconds of the log. Those that stay on are left out."""
    work = _work_time(scenario)
    first = work + ceil(scenario.parked / scenario.period) * scenario.period + scenario.wheel_lag
    begins = first + (work + scenario.break_time) * np.arange(scenario.breaks)
    rest = scenario.break_time - scenario.wheel_lag
    times = {}
    for name in scenario.names[scenario.robots - scenario.switched_off :]:
        before, after = rest * scenario.generator(f"switch {name}").uniform(*AWAKE_SHARE, (scenario.breaks, 2)).T
        times[name] = list(zip((begins + before).tolist(), (begins + rest - after).tolist(), strict=True))
    return times


def _work_time(scenario: Scenario) -> float:
    """Return the seconds of work before each break, and after the last."""
    return (scenario.duration - scenario.parked - scenario.breaks * scenario.break_time) / (scenario.breaks + 1)


def _work(scenario: Scenario, random: np.random.Generator, dock: Cell, heading: float) -> Iterator[Segment]:
    """Yield the endless path of a robot that starts in its dock."""
    cell = dock
    until_break = _work_time(scenario) if scenario.break_time else inf
    breaks_left = scenario.breaks
    is_near_depot = True
    while True:
        extent = min(DEPOT_AISLES, scenario.aisles) if is_near_depot else scenario.aisles
        for column, row in random.integers(extent, size=(ERRAND_DRAWS, 2)).tolist():
            goal = column, row
            segments, arrival = _drive(scenario, cell, heading, goal)
            segments.append(_wait(scenario, random.uniform(*WAIT_S)))
            way_back, _ = _drive(scenario, goal, arrival, dock)
            if _duration(segments + way_back) <= until_break:
                until_break -= _duration(segments)
                break
        else:
            goal = dock
            segments, arrival = _drive(scenario, cell, heading, dock)
            segments.append(_wait(scenario, until_break - _duration(segments) + scenario.break_time))
            breaks_left -= 1
            until_break += scenario.break_time + _work_time(scenario) - _duration(segments) if breaks_left else inf
        yield from segments
        cell = goal
        heading = arrival
        is_near_depot = not is_near_depot


def _drive(scenario: Scenario, cell: Cell, heading: float, goal: Cell) -> tuple[list[Segment], float]:
    """Return the turns and straight legs that lead from ``cell`` to ``goal``, and the heading on arrival."""
    corners = []
    if scenario.racks and cell[0] != goal[0]:
        last_row = scenario.aisles - 1
        nearer_end = 0 if cell[1] + goal[1] <= last_row else last_row
        corners = [(cell[0], nearer_end), (goal[0], nearer_end)]
    segments = []
    for dx, dy in (np.diff([cell, *corners, goal], axis=0) * scenario.spacing).tolist():
        if length := hypot(dx, dy):
            turn = float(wrap(atan2(dy, dx) - heading))
            heading += turn
            segments.append(in_whole_steps(scenario.period, abs(turn) / SPOT_TURN_RATE, 0.0, 0.0, turn))
            segments.append(in_whole_steps(scenario.period, length / scenario.speed, length, 0.0, 0.0))
    return segments, heading


def _wait(scenario: Scenario, seconds: float) -> Segment:
    return in_whole_steps(scenario.period, seconds, 0.0, 0.0, 0.0)


def _duration(segments: list[Segment]) -> float:
    return sum(segment[0] for segment in segments)

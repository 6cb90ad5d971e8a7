"""Guarded robots that roam a small area while random troubles delay, drop and freeze their data and their commands."""

from cmath import phase, rect
from itertools import combinations, cycle, pairwise
from math import cos, pi
from typing import NamedTuple

import numpy as np

from dgorl import (
    ClosedLoop,
    Configuration,
    DeadBand,
    Estimate,
    Guard,
    LateCommands,
    LateData,
    Outage,
    PowerLoss,
    StuckRadio,
    Wheels,
)
from dgorl.simulation.troubles import Trouble

SIDE_M = 5.0
SPEED = 0.5
STUCK_M = 0.3
"""A robot that drives less in the second half of a run is stuck."""


class Roamer:
    """Visits goals by its odometry alone, so no true pose shapes its path."""

    def __init__(self, start: np.ndarray, goals: np.ndarray) -> None:
        self.guard = Guard()
        self._position = complex(*start[:2])
        self._heading = float(start[2])
        self._goals = cycle(complex(*goal) for goal in goals)
        self._goal = next(self._goals)
        self._stamp = self._chosen_at = 0.0

    def __call__(self, estimate: Estimate) -> tuple[float, float]:
        elapsed = estimate.stamp - self._stamp
        self._stamp = estimate.stamp
        self._heading += estimate.twist[2] * elapsed
        self._position += rect(estimate.twist[0] * elapsed, self._heading)
        if abs(self._goal - self._position) < 0.3 or self._stamp > self._chosen_at + 20.0:  # A peer may stand there.
            self._goal = next(self._goals)
            self._chosen_at = self._stamp
        angle = phase((self._goal - self._position) * rect(1.0, -self._heading))
        return self.guard.filter(estimate, SPEED * max(cos(angle), 0.0), float(np.clip(angle, -1.0, 1.0)))


class Outcome(NamedTuple):
    troubles: tuple[Trouble, ...]
    impact: float | None
    """The highest speed in m/s with which a robot drove into another, or None without a contact."""
    least_travel_m: float
    """That of the living robot that has driven the least in the second half of the run."""


def draw_trouble(random: np.random.Generator, robot: str, at: float) -> Trouble:
    duration = random.uniform(5.0, 40.0)
    return [
        LateData(robot, at, random.uniform(0.3, 3.0), duration=duration),
        LateData(robot, at, random.uniform(0.3, 3.0), only_ranges=True, duration=duration),
        StuckRadio(robot, at, duration=duration),
        Outage(at, duration / 2),
        PowerLoss(robot, at, radio_answers=bool(random.integers(2))),
        LateCommands(robot, 0.0, random.uniform(0.2, 1.0)),
        DeadBand(robot, 0.0, random.uniform(0.05, 0.2)),
    ][random.integers(7)]


def run_troubled_team(seed: int, seconds: float = 60.0) -> Outcome:
    """Run two or three robots, two of which have a trouble that begins in the first half."""
    random = np.random.default_rng([seed, 1])
    names = [f"r{k + 1}" for k in range(2 + seed % 2)]
    while True:
        starts = random.uniform(-1.0, 1.0, (len(names), 3)) * [SIDE_M / 2, SIDE_M / 2, pi]
        if all(np.hypot(*(a - b)[:2]) > 1.2 for a, b in combinations(starts, 2)):
            break
    troubles = tuple(draw_trouble(random, name, random.uniform(1.0, seconds / 2)) for name in names[:2])
    poses = {name: tuple(start) for name, start in zip(names, starts.tolist(), strict=True)}
    loop = ClosedLoop(
        poses, Configuration(odometry={"default": "differential"}), seed, wheels=Wheels(), troubles=troubles
    )
    goals = random.uniform(-SIDE_M / 2, SIDE_M / 2, (len(names), 30, 2))
    roamers = {name: Roamer(start, own) for name, start, own in zip(names, starts, goals, strict=True)}
    impacts, travel = [], dict.fromkeys(names, 0.0)
    for before, step in pairwise(loop.run(roamers, seconds)):
        moves = {name: complex(*(step.truth[name] - before.truth[name])[:2]) for name in names}
        for a, b in step.touching - before.touching:
            offset = complex(*(before.truth[b] - before.truth[a])[:2])
            impacts.append(loop.rate * max((moves[a] / offset).real, -(moves[b] / offset).real) * abs(offset))
        for name in names:
            travel[name] += abs(moves[name]) * (step.stamp > seconds / 2)
    return Outcome(troubles, max(impacts, default=None), min((travel[name] for name in step.estimates), default=np.inf))

"""Robots with random bodies roam a small floor, while random troubles delay, drop and freeze their data."""

from cmath import phase, rect
from collections.abc import Iterable
from itertools import combinations, cycle, pairwise
from math import cos, pi
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import NamedTuple

import numpy as np
import yaml
from PIL import Image

from dgorl import (
    ClosedLoop,
    Configuration,
    DeadBand,
    Estimate,
    Guard,
    LateCommands,
    LateData,
    LoopStep,
    Outage,
    PowerLoss,
    StuckRadio,
    Wheels,
)
from dgorl.body import look_up
from dgorl.simulation.robots import WALL
from dgorl.simulation.troubles import Trouble

SIDE_M = 5.0
CELL_M = 0.05
SPEED = 0.5
"""Faster teams have a larger floor."""
FASTEST = 2.0
STUCK_M = 0.3
"""A robot that drives less in the second half of a run is stuck."""


class Roamer:
    """Visits goals by its odometry alone, so no true pose shapes its path. It passes either those or its commands."""

    def __init__(self, start: np.ndarray, goals: np.ndarray, speed: float, *, passes_goals: bool) -> None:
        self.guard = Guard()
        self._speed = speed
        self._passes_goals = passes_goals
        self._position = complex(*start[:2])
        self._heading = float(start[2])
        self._goals = cycle(complex(*goal) for goal in goals)
        self._goal = next(self._goals)
        self._stamp = self._chosen_at = 0.0

    def __call__(self, estimate: Estimate) -> tuple[float, ...]:
        goal = self._find_goal(estimate)
        body = look_up(estimate.bodies, estimate.robot)
        if self._passes_goals:
            go_to = self.guard.go_to_velocity if body.sideways else self.guard.go_to
            return go_to(estimate, goal.real, goal.imag, self._speed)
        if body.sideways:
            velocity = rect(self._speed, phase(goal))
            return *self.guard.filter_velocity(estimate, velocity.real, velocity.imag), 0.0
        speed = self._speed if body.turning_radius else self._speed * max(cos(phase(goal)), 0.0)
        turn_rate = min(body.find_turn_rate(speed), 1.0)
        return self.guard.filter(estimate, speed, float(np.clip(phase(goal), -turn_rate, turn_rate)))

    def _find_goal(self, estimate: Estimate) -> complex:
        elapsed = estimate.stamp - self._stamp
        self._stamp = estimate.stamp
        self._heading += estimate.twist[2] * elapsed
        self._position += complex(*estimate.twist[:2]) * rect(elapsed, self._heading)
        if abs(self._goal - self._position) < 0.3 or self._stamp > self._chosen_at + 20.0:  # A peer may stand there.
            self._goal = next(self._goals)
            self._chosen_at = self._stamp
        return (self._goal - self._position) * rect(1.0, -self._heading)


class Outcome(NamedTuple):
    troubles: tuple[Trouble, ...]
    impact: float | None
    """The highest speed in m/s with which a robot drove into another, or None without a contact."""
    wall_impact: float | None
    """The same for the walls."""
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


def draw_bodies(random: np.random.Generator, names: list[str]) -> dict:
    """Return the settings of differential robots, cars and omnidirectional ones. All have the same brakes."""
    types = {
        name: str(random.choice(["differential", "differential", "ackermann", "omnidirectional"])) for name in names
    }
    bodies = {name: {"radius": random.uniform(0.1, 0.35)} for name in names}
    for car in (name for name in names if types[name] == "ackermann"):
        bodies[car]["turning_radius"] = random.uniform(0.4, 1.0)
    return {"odometry": types, "bodies": {"default": {"deceleration": random.uniform(0.6, 1.5)}, **bodies}}


def write_room(random: np.random.Generator, starts: np.ndarray, side_m: float, folder: Path) -> Path:
    """Write the map of a room around the robots' area, with a free-standing wall. Return its YAML file."""
    half_m = side_m / 2 + 1.0
    axis = np.arange(-half_m - 0.5, half_m + 0.5, CELL_M) + CELL_M / 2
    cells = axis[None] + 1j * axis[::-1, None]
    while True:
        center, ray = complex(*random.uniform(-2.0, 2.0, 2)), rect(1.0, random.uniform(0.0, pi))
        seen = (cells - center) / ray
        wall = (np.abs(seen.real) < 0.7) & (np.abs(seen.imag) < 0.08)
        if all(np.abs(cells[wall] - complex(x, y)).min() > 0.7 for x, y, _ in starts):
            break
    is_occupied = wall | (np.maximum(np.abs(cells.real), np.abs(cells.imag)) > half_m)
    Image.fromarray(np.where(is_occupied, 0, 254).astype(np.uint8)).save(folder / "room.pgm")
    corner = -half_m - 0.5
    description = {"image": "room.pgm", "resolution": CELL_M, "origin": [corner, corner, 0.0], "negate": 0}
    path = folder / "room.yaml"
    path.write_text(yaml.safe_dump(description | {"occupied_thresh": 0.65, "free_thresh": 0.2}), "utf-8")
    return path


def run_troubled_team(seed: int, seconds: float = 60.0) -> Outcome:
    """Run two or three robots, two of which have a trouble that begins in the first half. Every third has walls.

    A third of the teams are fast, and a quarter have radios that measure only four anchors.
    """
    kind = np.random.default_rng([seed, 2])
    anchors_only = bool(kind.random() < 1 / 4)
    speed = kind.uniform(SPEED, FASTEST) if kind.random() < 1 / 3 else SPEED
    side_m = SIDE_M * max(speed, 1.0)
    random = np.random.default_rng([seed, 1])
    names = [f"r{k + 1}" for k in range(2 + seed % 2)]
    while True:
        starts = random.uniform(-1.0, 1.0, (len(names), 3)) * [side_m / 2, side_m / 2, pi]
        if all(np.hypot(*(a - b)[:2]) > 1.2 for a, b in combinations(starts, 2)):
            break
    troubles = tuple(draw_trouble(random, name, random.uniform(1.0, seconds / 2)) for name in names[:2])
    goals = random.uniform(-side_m / 2, side_m / 2, (len(names), 30, 2))
    settings = draw_bodies(random, names)
    if speed > SPEED:
        settings["bodies"]["default"]["speed"] = speed
    if anchors_only:
        corners = (side_m / 2 + 0.8) * np.array([(-1, -1), (1, -1), (1, 1), (-1, 1)])
        settings["beacons"] = {f"a{k + 1}": tuple(each) for k, each in enumerate(corners.tolist())}
    roamers = {
        name: Roamer(start, own, speed, passes_goals=bool(random.integers(2)))
        for name, start, own in zip(names, starts, goals, strict=True)
    }
    poses = {name: tuple(start) for name, start in zip(names, starts.tolist(), strict=True)}
    wheels = Wheels(acceleration=settings["bodies"]["default"]["deceleration"], top_speed=2 * speed)
    with TemporaryDirectory() as folder:
        floor = write_room(random, starts, side_m, Path(folder)) if seed % 3 == 2 else None
        configuration = Configuration(site_map=floor, **settings)
        options = {"floor": floor, "known_starts": anchors_only or floor is not None, "anchors_only": anchors_only}
        loop = ClosedLoop(poses, configuration, seed, wheels=wheels, troubles=troubles, **options)
        return judge(loop, loop.run(roamers, seconds), seconds)


def judge(loop: ClosedLoop, steps: Iterable[LoopStep], seconds: float) -> Outcome:
    impacts, wall_impacts = [], []
    travel = dict.fromkeys(loop.starts, 0.0)
    moves = dict.fromkeys(loop.starts, 0j)
    for before, step in pairwise(steps):
        earlier = moves
        moves = {name: complex(*(step.truth[name] - before.truth[name])[:2]) for name in loop.starts}
        for a, b in step.touching - before.touching:
            if b == WALL:  # It has held the robot back in this step.
                wall_impacts.append(loop.rate * abs(earlier[a]))
                continue
            offset = complex(*(before.truth[b] - before.truth[a])[:2])
            impacts.append(loop.rate * max((moves[a] / offset).real, -(moves[b] / offset).real) * abs(offset))
        for name, move in moves.items():
            travel[name] += abs(move) * (step.stamp > seconds / 2)
    least_travel_m = min((travel[name] for name in step.estimates), default=np.inf)
    return Outcome(tuple(loop.troubles), max(impacts, default=None), max(wall_impacts, default=None), least_travel_m)

"""The course of one closed loop without its estimators: its troubles, walls, gyros and contacts, and its log."""

from collections.abc import Mapping, Sequence
from dataclasses import replace
from itertools import combinations
from math import dist
from pathlib import Path

import numpy as np

from dgorl import se2
from dgorl.configuration import Configuration, merge, supplied_settings
from dgorl.errors import ConfigurationError
from dgorl.logs.log import Log, in_order
from dgorl.logs.team_yaml import SECTIONS
from dgorl.logs.truth import stationary_truth
from dgorl.measurements import START_SIGMA, Fix, Measurement, Movement, Range, Start
from dgorl.occupancy.clearance import Clearance
from dgorl.occupancy.grid import OccupancyMap
from dgorl.se2 import Array
from dgorl.sensing.radio import antennas_of
from dgorl.simulation.floors.files import read_floor
from dgorl.simulation.floors.walls import Walls
from dgorl.simulation.gyro import Gyro
from dgorl.simulation.links import SHORTEST_RANGE_M
from dgorl.simulation.radios import RadioModel
from dgorl.simulation.robots import SimulatedRobots, World
from dgorl.simulation.scenario import Scenario
from dgorl.simulation.troubles import Kidnapping, Outage, PowerLoss

WALL = "wall"
"""Stands for the floor's obstacles in a contact."""
PARTING_M = 0.02
"""A contact ends once there is this much room, so that one touch counts once."""


class Rehearsal:
    """One run of a ``world``. It keeps a log if it ``records``. Raises DgorlError if the floor cannot be used."""

    def __init__(self, world: World, *, records: bool = False) -> None:
        self._world = world
        self._robots = SimulatedRobots(world)
        self.names = self._robots.names
        types = dict.fromkeys(world.people, "none")
        configuration = merge(world.configuration, {"odometry": types}, "people") if types else world.configuration
        self.configuration: Configuration = configuration
        """The settings of the estimators, in which the people are tags."""
        self._starts = {name: Start(0.0, (float(x), float(y), float(t))) for name, (x, y, t) in world.starts.items()}
        self.alive = list(self.names)
        self.contacts = 0
        self.touching: frozenset[tuple[str, str]] = frozenset()
        self._silent: set[str] = set()
        self._epochs = dict.fromkeys(self.names, 0)
        self._coming = sorted((each for each in world.troubles if not isinstance(each, Outage)), key=lambda e: e.at)
        scenario = Scenario(seed=world.seed)
        self._gyros = {name: Gyro(scenario, name) for name in self.names if world.gyros}
        self._random = scenario.generator("anchors")
        surveyed = {name: place for name, place in configuration.beacons.items() if place is not None}
        self._anchors = {
            name: (place[0], place[1], sum(place[2:3]) + antennas_of(configuration, name)[""][2])
            for name, place in surveyed.items()
        }
        self.site_map: OccupancyMap | None = None
        self._walls: Walls | None = None
        self._clearance: Clearance | None = None
        if world.floor is not None:
            self._read_floor(world.floor, scenario)
        self._records = records
        self._measurements: list[Measurement] = []
        self._truth = [(0.0, self.truth)]

    @property
    def truth(self) -> dict[str, Array]:
        """The true pose (3,) of each robot and person in the world frame."""
        return self._robots.truth

    def is_outage(self, now: float) -> bool:
        """Return whether the network is down at ``now`` seconds."""
        return any(isinstance(each, Outage) and 0 <= now - each.at < each.duration for each in self._world.troubles)

    def step(self, commands: Mapping[str, Sequence[float]], before: float, now: float) -> list[Measurement]:
        """Drive for one step between two times in seconds, and return what the living robots measure."""
        while self._coming and self._coming[0].at <= before:
            self._suffer(self._coming.pop(0))
        starts = self.truth
        measured = self._robots.step({name: commands[name] for name in self.alive if name in commands}, before, now)
        blocked = self._stop_at_walls(starts)
        truth = self.truth
        found: list[Measurement] = [
            replace(m, epoch=self._epochs[m.robot]) if self._epochs[m.robot] else m
            for m in measured
            if isinstance(m, Movement) and m.robot in self.alive
        ]
        for name in self.alive if self._gyros else ():
            turn_rate = float(se2.wrap(truth[name][2] - starts[name][2])) / (now - before)
            found += self._gyros[name].measure_until(now, turn_rate)
        ranges = [m for m in measured if isinstance(m, Range)] + self._measure_anchors(truth, now)
        found += self._obstruct(self._of_living(ranges), truth)
        if self._world.known_starts and not before:
            found += [_set_pose(name, now, truth[name]) for name in self.alive]
        self._count_contacts(truth, blocked)
        if self._records:
            self._measurements += found
            self._truth.append((now, truth))
        return found

    def to_log(self) -> Log:
        """Return the log of the run so far, with its ground truth."""
        truth = {name: np.array([(t, *poses[name]) for t, poses in self._truth]) for name in self.truth}
        truth |= {name: stationary_truth(at[:2], 0.0, self._truth[-1][0]) for name, at in self._anchors.items()}
        settings = {name: value for name, value in supplied_settings(self.configuration).items() if name in SECTIONS}
        path = Path(f"simulation-{self._world.seed}")
        return Log(path, tuple(self.names), in_order(self._measurements), truth, self._starts, settings, {})

    def _read_floor(self, floor: str | Path, scenario: Scenario) -> None:
        site_map = self.site_map = read_floor(floor)
        self._walls = Walls(site_map, self._world.walls, scenario.generator("walls"))
        self._clearance = Clearance(site_map)
        for name, start in self._starts.items():
            if self._clearance.at(start.pose[:2]) < self._world.radius:
                raise ConfigurationError(f"{floor}: {name} starts in a wall or outside the map; move it to free space")

    def _suffer(self, trouble: PowerLoss | Kidnapping) -> None:
        if isinstance(trouble, Kidnapping):
            self._robots.place(trouble.robot, np.array(trouble.pose, float))
            self._epochs[trouble.robot] += trouble.is_reported
            return
        self.alive = [name for name in self.alive if name != trouble.robot]
        if not trouble.radio_answers:
            self._silent.add(trouble.robot)

    def _stop_at_walls(self, starts: Mapping[str, Array]) -> set[tuple[str, str]]:
        """Hold back the robots that have driven into a wall, whose wheels then slip. Return the contacts with walls."""
        if self._clearance is None:
            return set()
        truth = self.truth
        ends, begins = (self._clearance.at([poses[name][:2] for name in self.names]) for poses in (truth, starts))
        found = set()
        for name, end, begin in zip(self.names, ends, begins, strict=True):
            if end < self._world.radius and end <= begin:
                self._robots.place(name, np.array([*starts[name][:2], truth[name][2]]))
                found.add((name, WALL))
            elif (name, WALL) in self.touching and end < self._world.radius + PARTING_M:
                found.add((name, WALL))
        return found

    def _measure_anchors(self, truth: Mapping[str, Array], now: float) -> list[Range]:
        sigma = self._world.range_sigma
        found = []
        for robot in self.names if self._anchors else ():
            for own, here in self._robots.find_antennas(robot, truth[robot]):
                for name, there in self._anchors.items():
                    distance = max(dist(here, there) + self._random.normal(0.0, sigma), SHORTEST_RANGE_M)
                    found.append(Range(robot, name, now, distance, sigma, None, own))
        return found

    def _of_living(self, ranges: Sequence[Range]) -> list[Range]:
        """Return the ranges that a living robot measures. It takes over those of a dead one whose radio answers."""
        found = []
        for m in ranges:
            if m.robot in self._silent or m.peer in self._silent:
                continue
            if m.robot in self.alive:
                found.append(m)
            elif m.peer in self.alive:
                found.append(Range(m.peer, m.robot, m.stamp, m.range, m.sigma, None, m.to_antenna, m.from_antenna))
        return found

    def _obstruct(self, ranges: list[Range], truth: Mapping[str, Array]) -> list[Range]:
        """Lengthen the ranges through walls, and drop those that the walls put out of reach."""
        if self._walls is None or not ranges:
            return ranges
        places = {name: (at[0], at[1]) for name, at in truth.items()}
        places |= {name: (x, y) for name, (x, y, _) in self._anchors.items()}
        behind = self._walls.obstruct([places[m.robot] for m in ranges], [places[m.peer] for m in ranges])
        rows = zip(ranges, behind.nlos_bias_m.tolist(), behind.shorten(RadioModel.reach).tolist(), strict=True)
        return [replace(m, range=m.range + bias) for m, bias, reach in rows if m.range <= reach]

    def _count_contacts(self, truth: Mapping[str, Array], with_walls: set[tuple[str, str]]) -> None:
        touching = set(with_walls)
        for a, b in combinations(truth, 2):
            limit = 2 * self._world.radius + (PARTING_M if (a, b) in self.touching else 0.0)
            if a in self._epochs and dist(truth[a][:2], truth[b][:2]) < limit:
                touching.add((a, b))
        self.contacts += len(touching - self.touching)
        self.touching = frozenset(touching)


def _set_pose(robot: str, now: float, pose: Array) -> Fix:
    x, y, theta = pose.tolist()
    sigma, _, heading_sigma = START_SIGMA
    return Fix(robot, now, x, y, theta, sigma, heading_sigma, by_operator=True)

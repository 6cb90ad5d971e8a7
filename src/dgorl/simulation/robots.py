"""The motion, the odometry and the ranges of robots that follow commands. All closed loops share them."""

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from itertools import combinations, product
from math import dist, exp, inf, isfinite
from pathlib import Path
from typing import get_args

import numpy as np

from dgorl import se2
from dgorl.configuration import Configuration, MeasuredOdometry, roles_of
from dgorl.errors import ConfigurationError, expect_members
from dgorl.estimator.sensors.odometry import largest_turn_rate
from dgorl.io import size_limits
from dgorl.measurements import Movement, Range
from dgorl.se2 import Array
from dgorl.sensing.radio import antennas_of
from dgorl.simulation.floors.walls import WallKind
from dgorl.simulation.links import SHORTEST_RANGE_M
from dgorl.simulation.odometry import OdometrySensor
from dgorl.simulation.people import Person, Walker, body_bias
from dgorl.simulation.troubles import Kidnapping, Outage, PowerLoss, Trouble, Wheels


@dataclass(frozen=True)
class World:
    """The robots of a closed loop and what surrounds them. Invalid values raise ConfigurationError."""

    starts: Mapping[str, Sequence[float]]
    """The true initial pose (x, y, theta) of each robot, by name."""
    configuration: Configuration = field(default_factory=Configuration)
    """The estimator's settings. Its `period` separates updates, and its speeds and turning radius limit commands.

    Each of its `antennas` measures ranges, also to its surveyed `beacons`.
    """
    seed: int = 0
    """Random seed."""
    rate: float = 10.0
    """Rate of the odometry, of each link's ranges and of the controllers, in Hz."""
    range_sigma: float = 0.1
    """Standard deviation of the range noise, in meters."""
    odometry_type: MeasuredOdometry = "differential"
    """Error model of the odometry. The estimator knows the type only if `configuration` declares it."""
    response_time: float = 0.15
    """Time constant with which a robot's velocity follows its command, in seconds."""
    execution_noise: float = 0.05
    """Relative standard deviation of the executed speed and turn rate.

    It is drawn once per robot and again per step.
    """
    people: Mapping[str, Person] = field(default_factory=dict)
    """The people who wear a tag, by name. The estimator is told that these names are tags."""
    radius: float = 0.2
    """Of each robot and person, in meters. Contacts are counted with it."""
    wheels: Wheels | None = None
    """The limits of the robots' drives. Without them, only ``response_time`` delays a command."""
    gyros: bool = False
    """Whether each robot has a MEMS gyro."""
    troubles: Sequence[Trouble] = ()
    """The outages, power losses and kidnappings."""
    floor: str | Path | None = None
    """The YAML file of an occupancy map, or ``office``. Its walls lengthen ranges and stop robots."""
    walls: WallKind = "light"
    """Whether the walls of the floor are ``light`` or ``heavy``."""
    known_starts: bool = False
    """Whether an operator gives each robot its initial pose, so that the team has a world frame."""

    def __post_init__(self) -> None:
        size_limits.ROBOTS.check(len(self.starts), "starts", "simulate fewer robots")
        size_limits.ROBOTS.check(len(self.starts) + len(self.people), "people", "simulate fewer people")
        size_limits.BEACONS.check(len(self.configuration.beacons), "beacons", "simulate fewer beacons")
        poses = self.starts.values()
        checks = {
            "starts must give each robot a finite pose (x, y, theta)": bool(poses)
            and all(np.shape(pose) == (3,) and all(map(isfinite, pose)) for pose in poses),
            "people must map names that no robot has to a Person": all(
                isinstance(person, Person) and name not in self.starts for name, person in self.people.items()
            ),
            "seed must be at least 0": self.seed >= 0,
            "rate must be between 1 and 1000 Hz": 1 <= self.rate <= 1000,
            "range_sigma must be positive": 0 < self.range_sigma < inf,
            f"odometry_type must be one of {', '.join(get_args(MeasuredOdometry))}": self.odometry_type
            in get_args(MeasuredOdometry),
            "response_time must be at least 0": 0 <= self.response_time < inf,
            "execution_noise must be at least 0": 0 <= self.execution_noise < inf,
            "radius must be positive": 0 < self.radius < inf,
            "wheels must be a Wheels, as Wheels(acceleration=1.0)": isinstance(self.wheels, Wheels | None),
            "walls must be light or heavy": self.walls in get_args(WallKind),
            "troubles must be a list of Outage, PowerLoss and Kidnapping of the robots in starts": (
                isinstance(self.troubles, Sequence) and all(map(self._can_befall, self.troubles))
            ),
        }
        for what, holds in checks.items():
            if not holds:
                raise ConfigurationError(what)
        expect_members(roles_of(self.configuration), self.starts)

    def _can_befall(self, trouble: object) -> bool:
        return isinstance(trouble, Outage) or (
            isinstance(trouble, PowerLoss | Kidnapping) and trouble.robot in self.starts
        )


class SimulatedRobots:
    """The motion and the sensors of the robots of a closed loop, without any estimator. ``names`` is sorted."""

    def __init__(self, loop: World) -> None:
        self.names = names = sorted(loop.starts)
        self._loop, self._random = loop, np.random.default_rng(loop.seed)
        self._sensors = [OdometrySensor(name, loop.odometry_type, 1.0 / loop.rate, self._random) for name in names]
        self._poses = np.array([loop.starts[name] for name in names], dtype=float)
        self._gains = 1.0 + loop.execution_noise * self._random.normal(size=(len(names), 2))
        self._velocities = np.zeros((len(names), 2))
        self._walkers = {name: Walker(person.route, person.speed) for name, person in sorted(loop.people.items())}
        mounts = {name: dict(antennas_of(loop.configuration, name)) for name in names}
        self._mounts = {name: {k: v for k, v in own.items() if k or len(own) == 1} for name, own in mounts.items()}

    @property
    def truth(self) -> dict[str, Array]:
        """The true pose (3,) of each robot and person in the world frame."""
        people = {name: walker.pose for name, walker in self._walkers.items()}
        return dict(zip(self.names, self._poses.copy(), strict=True)) | people

    def step(self, commands: Mapping[str, Sequence[float]], before: float, now: float) -> list[Movement | Range]:
        """Drive for one step between two times in seconds, and return what the robots measure.

        ``commands`` holds speeds and turn rates by robot name. A robot without a command stops.
        """
        measured = self.drive(commands, before, now)
        for name, walker in self._walkers.items():
            walker.walk(1.0 / self._loop.rate if now > self._loop.people[name].starts_after else 0.0)
        return [*measured, *self._ranges(now)]

    def place(self, robot: str, pose: Array) -> None:
        """Put a robot at a true pose (3,). No sensor notices that."""
        self._poses[self.names.index(robot)] = pose

    def drive(self, commands: Mapping[str, Sequence[float]], before: float, now: float) -> list[Movement]:
        """Do the part of :meth:`step` that moves the robots, and return their odometry."""
        loop, random, step_s = self._loop, self._random, 1.0 / self._loop.rate
        wanted = np.array([self._feasible(name, *commands.get(name, (0.0, 0.0))) for name in self.names])
        response = 1.0 - exp(-step_s / loop.response_time) if loop.response_time else 1.0
        if loop.wheels is None:
            self._velocities += response * (wanted - self._velocities)
        else:
            changes = response * (loop.wheels.saturate(wanted) - self._velocities)
            self._velocities += loop.wheels.limit_change(changes, step_s)
        executed = self._velocities * (self._gains + loop.execution_noise * random.normal(size=self._gains.shape))
        twists = np.insert(executed, 1, 0.0, axis=1)
        self._poses = se2.compose(self._poses, se2.exp(twists * step_s))
        return [
            next(sensor.measure(twist[None], np.array([before, now])))
            for sensor, twist in zip(self._sensors, twists, strict=True)
        ]

    def find_antennas(self, robot: str, pose: Array) -> list[tuple[str | None, tuple[float, ...]]]:
        """Return the name and the world position (x, y, z) of each antenna of a robot at a true pose (3,)."""
        return [(each or None, (*se2.transform(pose, at[:2]), at[2])) for each, at in self._mounts[robot].items()]

    def _ranges(self, now: float) -> Iterator[Range]:
        sigma, random = self._loop.range_sigma, self._random
        antennas = {name: self.find_antennas(name, pose) for name, pose in zip(self.names, self._poses, strict=True)}
        for a, b in combinations(self.names, 2):
            for (own, here), (other, there) in product(antennas[a], antennas[b]):
                distance = dist(here, there) + random.normal(0.0, sigma)
                yield Range(a, b, now, max(distance, SHORTEST_RANGE_M), sigma, None, own, other)
        for (tag, walker), robot in product(self._walkers.items(), self.names):
            person, pose = self._loop.people[tag], walker.pose
            height = (
                antennas_of(self._loop.configuration, tag)[""][2] if tag in self._loop.configuration.antennas else 0
            )
            for own, here in antennas[robot] if now <= person.silent_after else ():
                nlos_bias = 0.0 if person.on_helmet else float(body_bias(pose, np.array(here[:2]), random))
                distance = dist(here, (*pose[:2], height)) + nlos_bias + random.normal(0.0, sigma)
                yield Range(robot, tag, now, max(distance, SHORTEST_RANGE_M), sigma, None, own)

    def _feasible(self, robot: str, v: float, omega: float) -> tuple[float, float]:
        """Limit a command to the top speeds and the robot's turning radius."""
        configuration = self._loop.configuration
        v = min(max(v, -configuration.motion.maximum_speed), configuration.motion.maximum_speed)
        limit = largest_turn_rate(configuration, robot, v)
        return v, min(max(omega, -limit), limit)

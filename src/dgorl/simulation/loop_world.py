"""Describes a closed loop, and loads the models that its physics and its sensors share."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field, replace
from math import inf, isfinite
from pathlib import Path
from typing import get_args

import numpy as np

from dgorl.body_settings import body_of
from dgorl.configuration import LARGEST_BODY, Configuration, MeasuredOdometry, merge, roles_of
from dgorl.errors import ConfigurationError, expect_members
from dgorl.io import size_limits
from dgorl.occupancy.clearance import Clearance
from dgorl.occupancy.grid import OccupancyMap
from dgorl.simulation.floors.files import read_floor
from dgorl.simulation.floors.walls import WallKind, Walls
from dgorl.simulation.odometry import ERRORS
from dgorl.simulation.people import Person
from dgorl.simulation.radios import RadioModel, expect_anchors, locate_anchors
from dgorl.simulation.scenario import Scenario
from dgorl.simulation.troubles import Episode, Outage, PowerLoss, Trouble, Wheels


@dataclass(frozen=True)
class World:
    """The robots of a closed loop and what surrounds them. Invalid values raise ConfigurationError."""

    starts: Mapping[str, Sequence[float]]
    """The true initial pose (x, y, theta) of each robot, by name."""
    configuration: Configuration = field(default_factory=Configuration)
    """The estimator's settings. Its `period` separates updates, and its `bodies` give the robots' shapes.

    Each of its `antennas` measures ranges, also to its surveyed `beacons`.
    """
    seed: int = 0
    """Random seed."""
    rate: float = 10.0
    """Rate of the odometry, of each link's ranges and of the controllers, in Hz."""
    range_sigma: float = 0.1
    """Standard deviation of the white part of the range errors, in meters. Each range states it."""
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
    """Of each robot and person that has none under ``bodies``, in meters. Contacts are counted with it."""
    wheels: Wheels | None = None
    """The limits of the robots' drives. Without them, only ``response_time`` delays a command."""
    gyros: bool = False
    """Whether each robot has a MEMS gyro."""
    troubles: Sequence[Trouble] = ()
    """What befalls the network, the robots, their data, their radios and their motors."""
    floor: str | Path | None = None
    """The YAML file of an occupancy map, or ``office``. Its walls lengthen ranges and stop robots."""
    walls: WallKind = "light"
    """Whether the walls of the floor are ``light`` or ``heavy``."""
    known_starts: bool = False
    """Whether an operator gives each robot its initial pose, so that the team has a world frame."""
    ideal_radios: bool = False
    """Whether ranges have only white noise. Otherwise they have the offsets, slow errors and outliers of real ones."""
    perfect: bool = False
    """Whether the controllers get the true poses as their estimates. The estimator then does not run."""
    anchors_only: bool = False
    """Whether robots and people measure only the surveyed `beacons`, and never each other, as with tag firmware."""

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
            f"radius must be at most {LARGEST_BODY['radius']} meters": self.radius <= LARGEST_BODY["radius"],
            "wheels must be a Wheels, as Wheels(acceleration=1.0)": isinstance(self.wheels, Wheels | None),
            "walls must be light or heavy": self.walls in get_args(WallKind),
            "ideal_radios must be True or False": isinstance(self.ideal_radios, bool | np.bool_),
            "perfect must be True or False": isinstance(self.perfect, bool | np.bool_),
            "anchors_only must be True or False": isinstance(self.anchors_only, bool | np.bool_),
            "troubles must be a list of troubles, such as PowerLoss": isinstance(self.troubles, Sequence)
            and all(isinstance(each, Trouble) for each in self.troubles),
        }
        for what, holds in checks.items():
            if not holds:
                raise ConfigurationError(what)
        for each in self.troubles:
            if each.robot not in [*self.starts, *([None] if isinstance(each, Outage) else [])]:
                names = ", ".join(self.starts)
                raise ConfigurationError(f"troubles: {type(each).__name__} names {each.robot!r}; name one of {names}")
        if self.anchors_only:
            remedy = 'give their positions, as in Configuration(beacons={"a1": (0, 0), "a2": (9, 0), "a3": (0, 9)})'
            expect_anchors(len(locate_anchors(self.configuration)), "anchors_only", remedy)
        expect_members(roles_of(self.configuration), self.starts)

    def declare_people(self) -> Configuration:
        """Return the settings of the estimators, in which the people are tags."""
        types = dict.fromkeys(self.people, "none")
        return merge(self.configuration, {"odometry": types}, "people") if types else self.configuration

    def declare_members(self) -> Configuration:
        """Return those settings with the radius of each robot and person."""
        given = self.declare_people()
        unstated = [name for name in ("default", *self.people) if body_of(given, name).radius is None]
        return (
            merge(given, {"bodies": {name: {"radius": self.radius} for name in unstated}}, "radius")
            if unstated
            else given
        )

    def odometry_of(self, robot: str) -> MeasuredOdometry:
        """Return the error model of a robot's odometry. A body that moves sideways needs one that measures that."""
        is_blind = body_of(self.configuration, robot).sideways and not ERRORS[self.odometry_type].lateral_noise
        return "omnidirectional" if is_blind else self.odometry_type

    def find_begun[T: Trouble](self, kind: type[T], now: float) -> list[T]:
        """Return the troubles of one kind that have begun by ``now`` seconds."""
        return [each for each in self.troubles if isinstance(each, kind) and each.at <= now]

    def find_lasting[T: Outage | Episode](self, kind: type[T], now: float) -> list[T]:
        """Return those that have not ended yet."""
        return [each for each in self.troubles if isinstance(each, kind) and 0 <= now - each.at < each.duration]

    def find_alive(self, now: float) -> list[str]:
        """Return the sorted names of the robots that have power at ``now`` seconds."""
        return sorted(self.starts.keys() - {each.robot for each in self.find_begun(PowerLoss, now)})


@dataclass(frozen=True)
class Models:
    """What a run needs besides its world. The ``scenario`` gives the gyros and the fixes, and seeds the radios."""

    scenario: Scenario
    radio: RadioModel | None
    """None stands for robots without radios."""
    site_map: OccupancyMap | None = None
    clearance: Clearance | None = None
    walls: Walls | None = None


def load_models(world: World) -> Models:
    """Return the models that a world names. Raises DgorlError if its floor cannot be used."""
    scenario = Scenario(seed=world.seed, gyro=bool(world.gyros))
    radio = RadioModel.ideal(world.range_sigma) if world.ideal_radios else RadioModel(world.range_sigma)
    if world.floor is None:
        return Models(scenario, replace(radio, reach=inf))
    site_map = read_floor(world.floor)
    clearance = Clearance(site_map)
    for name, start in world.starts.items():
        if clearance.at(start[:2]) < (body_of(world.configuration, name).radius or world.radius):
            what = f"{name} starts in a wall or outside the map; move it to free space"
            raise ConfigurationError(f"{world.floor}: {what}")
    return Models(scenario, radio, site_map, clearance, Walls(site_map, world.walls, scenario.generator("walls")))

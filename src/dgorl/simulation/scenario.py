"""The parameters of a simulation. Each field of ``Scenario`` is also an option of ``dgorl simulate``."""

import os
import re
from dataclasses import dataclass, fields
from math import pi, radians
from typing import Literal

import numpy as np

from dgorl.configuration import MeasuredOdometry, typed
from dgorl.errors import ConfigurationError
from dgorl.io import size_limits
from dgorl.io.text import nearest
from dgorl.measurements import LONGEST
from dgorl.simulation.floors.walls import WallKind

Motion = Literal["random-walk", "formation", "straight", "static"]
Route = Literal["none", "warehouse", "convoy", "formation", "mowing", "shift", "road", "lanes"]
Sensor = Literal["rssi", "range", "bearing", "pose"]
Positions = tuple[tuple[float, float], ...]
Docks = tuple[tuple[float, float] | tuple[float, float, float], ...]
Anchors = int | Positions

RSSI_AT_1M_DBM = -40.0
"""Expected RSSI at a distance of one meter, in dBm."""
RSSI_LOSS_DB = 6.0
"""Mean attenuation of an NLOS (non-line-of-sight) link, in dB."""
START_SIGMA = (0.05, 0.05, radians(1.0))
"""Standard deviation of a known initial pose (m, m, rad). It equals the estimator's prior for that pose."""
MOVING_SIGMA = (0.1, 0.1, radians(0.5))
"""Standard deviation of the motion noise per step in the paper (m, m, rad)."""
STATIONARY_SIGMA = (1e-3, 1e-3, 1e-3)
"""Standard deviation that the paper's odometry reports while a robot is stationary (m, m, rad)."""
CELLS_PER_TERRAIN_LENGTH = 10
"""Elevation map cells per correlation length. Bilinear interpolation then errs by 0.2 % of the terrain's relief."""
HIGHEST_ANCHOR_M = 100.0
ROUTE_LENGTH_M = size_limits.Limit(1_000_000, "meters of route")
RACK_BLOCKS = size_limits.Limit(2_500, "blocks between aisles")

_PREREQUISITES = {
    "surveyed": "beacons",
    "antenna_spacing": "antennas",
    "relief": "terrain",
    "terrain_length": "terrain",
    "spacing": "route",
    "nlos_burst": "nlos",
    "nlos_excess": "nlos",
    "rack_excess": "racks",
    "rack_reach": "racks",
    "rack_spread": "racks",
    **dict.fromkeys(("walls", "robot_radius", "anchors", "docks", "goals"), "floor"),
    **dict.fromkeys(("anchor_height", "anchor_placement"), "anchors"),
    "switched_off": "break_time",
    "take_off_levels": "drones",
    "breaks": "break_time",
    "range_slow_distance": "range_slow_sigma",
    "walking_speed": "people",
    "range_slow_time": "range_slow_sigma",
    **dict.fromkeys(
        ("gyro_rate", "gyro_bias", "gyro_drift", "gyro_noise", "gyro_scale_error", "gyro_dropouts"), "gyro"
    ),
}
"""Maps a scenario parameter to the parameter that must also be set for it to have any effect."""
_NOT_ON_A_FLOOR = {
    **dict.fromkeys(
        ("route", "motion", "area", "racks", "terrain"), "the map gives the site, and the robots run errands"
    ),
    **dict.fromkeys(("teleport", "stall", "people"), "the path would then lead through walls"),
    "beacons": "a floor has anchors instead",
}
"""Maps a scenario parameter to the reason for which a floor excludes it."""
_FRACTIONS = ("reciprocity", "nlos", "gyro_dropouts", "fading", "racks", "rack_reach")
_ROUTES_IN_AISLES = ("warehouse", "shift")
_MAY_BE_ZERO = (
    *("speed", "shadowing_correlation", "wheel_lag", "parked", "nlos_burst", "range_bias", "rssi_offset_db"),
    "take_off_levels",
    *("gyro_bias", "gyro_drift", "gyro_noise", "gyro_scale_error", "range_slow_sigma"),
    *("break_time", "range_slow_distance", "rack_spread", "anchor_height"),
)


@dataclass(frozen=True)
class Teleport:
    """A kidnapping: at time ``stamp`` the robot is moved by a distance, and its odometry does not report it."""

    robot: str
    stamp: float
    metres: float


@dataclass(frozen=True)
class Stall:
    """From the time ``stamp`` on, the robot stands for some seconds, and its odometry reports its planned motion."""

    robot: str
    stamp: float
    seconds: float


@dataclass(frozen=True)
class Scenario:
    """A simulated team, its motion and its sensors. The defaults are the paper's experiment."""

    # These docstrings are the help texts of `dgorl simulate`. Invalid values raise ConfigurationError.

    robots: int = 5
    """Number of robots. They are named r1 to rN."""
    area: float = 60.0
    """Side length of the square in which the robots start, in meters. Random walks and warehouse routes stay in it."""
    steps: int = 100
    """Number of time steps."""
    period: float = 0.5
    """Duration of one time step, in seconds."""
    speed: float = 0.5
    """Commanded speed, in m/s."""
    sensors: tuple[Sensor, ...] = ("rssi",)
    """Measurements that the robots take of each other at every step."""
    range_sigma: float = 0.1
    """Standard deviation of the range noise, in meters."""
    bearing_sigma: float = 0.05
    """Standard deviation of the bearing noise, in radians."""
    pose_sigma: float = 0.05
    """Standard deviation of the relative pose noise, in meters for position and radians for heading."""
    path_loss_exponent: float = 3.0
    """Exponent of the log-distance path-loss model."""
    shadowing_db: float = 2.0
    """Standard deviation of the RSSI shadowing, in dB."""
    shadowing_correlation: float = 0.0
    """Correlation distance of the shadowing, in meters. With 0, all measurements are independent."""
    reciprocity: float = 0.0
    """Correlation between the shadowing in the two directions of a link, from 0 to 1."""
    comm_range: float = 40.0
    """Maximum distance at which robots measure each other, in meters."""
    motion: Motion = "random-walk"
    """The paper's motion models: independent random walks, one shared random walk, straight lines, or no motion."""
    nlos: float = 0.0
    """Fraction of the time that each link is NLOS (non-line-of-sight), which lengthens ranges and weakens RSSI."""
    wheel_scale: float = 1.0
    """Ratio of the true motion to the motion that odometry reports."""
    wheel_lag: float = 0.0
    """Delay of the true motion after the reported motion, in seconds."""
    odometry_noise: float = 1.0
    """Factor on all odometry errors. The paper's noise is 0.1 m, 0.1 m and 0.5° per step."""
    beacons: int = 0
    """Number of stationary beacons that the robots measure. They are named b1 to bN."""
    surveyed: bool = False
    """Write the positions of the beacons into the log. Requires beacons."""
    teleport: str | None = None
    """Kidnap a robot. NAME@T:METERS moves that robot by that distance at time T, in seconds."""
    terrain: bool = False
    """Add an elevation map and altimeter measurements, for terrain-relative navigation."""
    relief: float = 2.0
    """Standard deviation of the terrain elevation, in meters."""
    terrain_length: float = 10.0
    """Correlation length of the terrain elevation, in meters."""
    altimeter_sigma: float = 0.1
    """Standard deviation of the altimeter noise, in meters."""
    drones: int = 0
    """Number of robots that fly at 1 to 4 m and measure their height. These are the last robots of the team."""
    antennas: int = 1
    """Number of ranging antennas per robot. Several antennas are spaced evenly on a circle, starting at the left."""
    antenna_spacing: float = 0.4
    """Diameter of the circle of antennas, in meters."""
    seed: int = 0
    """Random seed."""
    route: Route = "none"
    """Drive a realistic route instead of using one of the paper's motion models."""
    spacing: float = 4.0
    """Distance between neighboring robots on a route, or between warehouse aisles, in meters."""
    parked: float = 0.0
    """Time for which all robots are stationary at the start, in seconds."""
    odometry_type: Literal["auto", MeasuredOdometry] = "auto"
    """Error model of the odometry. With auto, routes use differential and other motion uses the paper's noise."""
    declare_odometry: bool = False
    """Write the odometry type into the log's settings. Otherwise the estimator does not know the type."""
    gyro: bool = False
    """Add the raw yaw rate of a gyro on each robot."""
    gyro_rate: float = 50.0
    """Sample rate of the gyro, in Hz."""
    gyro_bias: float = 0.01
    """Standard deviation of each gyro's initial bias, in rad/s."""
    gyro_drift: float = 4e-5
    """Random walk of the gyro bias, in rad/s/√s."""
    gyro_noise: float = 2e-4
    """Angle random walk of the gyro, in rad/√s."""
    gyro_scale_error: float = 0.01
    """Standard deviation of each gyro's relative scale error."""
    gyro_dropouts: float = 0.0
    """Fraction of the time that a gyro delivers no samples. A dropout lasts 2 s on average."""
    nlos_burst: float = 0.0
    """Mean duration of an NLOS burst on a link, in seconds. With 0, each step is NLOS independently."""
    nlos_excess: float = 1.5
    """Mean amount by which an NLOS range is too long, in meters."""
    range_bias: float = 0.0
    """Standard deviation of each device's range bias, in meters. A range includes the biases of both devices."""
    rssi_offset_db: float = 0.0
    """Standard deviation of the RSSI offset of each transmitter and each receiver, in dB."""
    fading: float = 0.0
    """Fraction of the received power that is scattered. 0 means no fast fading, and 1 means Rayleigh fading."""
    declare_radio: bool = True
    """The log's settings include the path-loss model, unless this is turned off."""
    racks: float = 0.0
    """Fraction of the blocks between warehouse aisles that hold a rack, or of the rows in a shift. Racks cause NLOS."""
    rack_excess: float = 0.6
    """Mean amount by which a range across the width of one rack is too long, in meters."""
    range_slow_sigma: float = 0.0
    """Standard deviation of each link's slow range error, in meters. That of real radios often exceeds their noise."""
    range_slow_time: float = 2.0
    """Correlation time of the slow range error, in seconds."""
    people: int = 0
    """Number of people who walk among the robots with a tag on the chest. They are named p1 to pN. Requires range."""
    walking_speed: float = 1.2
    """Speed of the people, in m/s."""
    stall: str | None = None
    """Stall a robot. With NAME@T:SECONDS, it stands for that long from time T on, while its wheels keep turning."""
    break_time: float = 0.0
    """Duration of the break in the middle of a shift, which all robots spend in their docks, in seconds."""
    switched_off: int = 0
    """Number of robots that are switched off for most of the break. These are the last robots of the team."""
    rack_reach: float = 1.0
    """Factor on the reach of ranges and RSSI for each rack that a link crosses, from 0 to 1."""
    range_slow_distance: float = 0.0
    """Correlation distance of the slow range error, in meters. If set, only motion changes it and a rack's bias."""
    fixes: tuple[Literal["docks", "map", "lost", "gnss", "consumer_gnss"], ...] = ()
    """Sources of fixes: docks at the initial positions, a map on r1, one on which r1 is lost at times, or GNSS.

    Consumer GNSS has outages, and errors of tens of meters that last about a minute.
    """
    breaks: int = 1
    """Number of breaks in a shift. They are evenly spaced, and each lasts `break_time`."""
    multipath: bool = False
    """Add slow range errors that are as large and as correlated as those of recorded UWB radios."""
    rack_spread: float = 0.0
    """Standard deviation of a rack's NLOS bias from place to place, in meters. Measured racks have 0.4 around 0.24."""
    declare_map: bool = False
    """Whether the log gives the estimator the occupancy map of its racks, as the setting `site_map`."""
    floor: str | None = None
    """Run errands on this Nav2 map, which the log gives to the estimator. `office` names one that comes with DGORL."""
    walls: WallKind = "light"
    """Whether the floor's obstacles lengthen and weaken ranges like racks and partitions, or like masonry."""
    robot_radius: float = 0.22
    """The distance that a robot's center keeps from the floor's obstacles, in meters."""
    anchors: Anchors = 0
    """The number of surveyed anchors, which are planned for the robots' routes, or their positions as in "1,1 29,1".

    They are named a1 to aN. The command line also takes the anchors.yaml of `dgorl plan`.
    """
    docks: Docks = ()
    """Where r1, r2 and so on start on the floor, each as X,Y or X,Y,YAW in meters and radians. Others are random."""
    goals: Positions = ()
    """The places on the floor between which the robots run errands, as in "3,2 25,16". By default, they are random."""
    take_off_levels: float = 0.0
    """The drones start on random levels up to this many meters high. Each counts its height from its own level."""
    anchor_height: float = 0.0
    """How far the anchors hang above the robots' antennas, in meters."""
    anchor_placement: Literal["planned", "spread"] = "planned"
    """Whether a number of anchors is planned for the passages, or spread as far apart as the walls allow."""

    def __post_init__(self) -> None:
        if isinstance(self.floor, os.PathLike):
            object.__setattr__(self, "floor", os.fspath(self.floor))
        converted = typed(Scenario, vars(self))
        for name in ("anchors", "docks", "goals"):  # They may have come as lists.
            object.__setattr__(self, name, converted[name])
        self._check_values()
        self._check_floor()
        self._check_size()
        self._check_combinations()
        self._check_shift()
        self.carried()
        self.stalled()

    def _check_values(self) -> None:
        _require(self.people >= 0, "people", "0 or more", self.people)
        least = 1 if self.people else 2
        _require(self.robots >= least, "robots", f"at least {least}", self.robots)
        _require(self.beacons >= 0, "beacons", "0 or more", self.beacons)
        _require(1 <= self.antennas <= 8, "antennas", "1 to 8", self.antennas)
        _require(self.steps >= 1, "steps", "at least 1", self.steps)
        _require(0 <= self.drones <= self.robots, "drones", f"from 0 to {self.robots}, the team size", self.drones)
        _require(self.seed >= 0, "seed", "0 or more", self.seed)
        _require(len(self.sensors) > 0, "sensors", "at least one of rssi, range, bearing, pose", "none")
        for name in (field.name for field in fields(self) if field.type is float):
            value = getattr(self, name)
            if name in _FRACTIONS:
                _require(0 <= value <= 1, name, "from 0 to 1", value)
            elif name in _MAY_BE_ZERO:
                _require(value >= 0, name, "0 or more", value)
            else:
                _require(value > 0, name, "positive", value)
            _require(value <= 1e9, name, "at most 1e9", value)
        _require(self.period <= LONGEST, "period", f"at most {LONGEST:g} s", self.period)

    def _check_floor(self) -> None:
        if self.floor is None:
            return
        for name, reason in _NOT_ON_A_FLOOR.items():
            if getattr(self, name) != getattr(Scenario, name):
                raise ConfigurationError(f"{name} cannot be combined with floor, because {reason}. Leave {name} out.")
        _require(self.anchor_count >= 0, "anchors", "0 or more", self.anchors)
        _require(len(self.docks) <= self.robots, "docks", f"at most {self.robots}, one for each robot", len(self.docks))
        for yaw in (yaw for dock in self.docks for yaw in dock[2:]):
            _require(abs(yaw) <= 6.3, "the yaw in docks", "in radians, from -6.3 to 6.3", yaw)
        _require(self.speed >= 1e-3, "speed", "at least 0.001 m/s on a floor", self.speed)
        _require(self.robot_radius <= 100, "robot_radius", "at most 100 m", self.robot_radius)
        highest = f"at most {HIGHEST_ANCHOR_M:g} m"
        _require(self.anchor_height <= HIGHEST_ANCHOR_M, "anchor_height", highest, self.anchor_height)

    def _check_size(self) -> None:
        """Refuse a scenario that would exhaust time or memory, before anything is allocated."""
        size_limits.ROBOTS.check(self.robots, "robots", "simulate fewer robots")
        size_limits.ROBOTS.check(self.robots + self.people, "people", "simulate fewer people")
        size_limits.BEACONS.check(self.beacons, "beacons", "simulate fewer beacons")
        size_limits.BEACONS.check(self.anchor_count, "anchors", "simulate fewer anchors")
        size_limits.SIMULATION_STEPS.check(self.steps, "steps", "simulate fewer steps")
        remedy = "reduce the steps, robots, beacons, antennas, sensors or gyro rate"
        size_limits.SIMULATION_MEASUREMENTS.check(self._expected_measurements(), "scenario", remedy)
        if self.terrain:
            side = (self.area / self.terrain_length + 2) * CELLS_PER_TERRAIN_LENGTH + 1
            size_limits.TERRAIN_CELLS.check(side * side, "terrain", "reduce area or increase terrain_length")
        if self.has_route:
            length = self.duration * self.speed + self.robots * self.spacing
            ROUTE_LENGTH_M.check(length, "route", "reduce the steps, speed or spacing")
        if self.racks:
            RACK_BLOCKS.check((self.aisles - 1) ** 2, "racks", "reduce area or increase spacing")

    def _expected_measurements(self) -> float:
        """Estimate the number of measurements from the fraction of the area that one radio covers."""
        is_spread_out = self.route in ("none", *_ROUTES_IN_AISLES) and self.motion != "formation" and self.floor is None
        coverage = min(pi * min(self.comm_range / self.area, 1.0) ** 2, 1.0) if is_spread_out else 1.0
        links = coverage * self.robots * ((self.robots - 1) / 2 + self.beacons + self.anchor_count + self.people)
        per_link = {"rssi": 2, "range": self.antennas**2, "bearing": 2, "pose": 1}
        per_robot = 1 + len(self.fixes) + self.terrain + self.gyro * self.gyro_rate * self.period
        return self.steps * (
            self.robots * per_robot + self.drones + links * sum(per_link[s] for s in set(self.sensors))
        )

    def _check_combinations(self) -> None:
        for name, needed in _PREREQUISITES.items():
            if getattr(self, name) != getattr(Scenario, name) and getattr(self, needed) == getattr(Scenario, needed):
                raise ConfigurationError(f"{name} has no effect without {needed}. Set {needed}, or leave {name} out.")
        if self.declare_map and not self.racks and self.floor is None:
            raise ConfigurationError("declare_map has no effect without racks. Set racks, or leave declare_map out.")
        if self.declare_odometry and self.odometry_model is None:
            raise ConfigurationError("declare_odometry has no effect without odometry_type or route. Set one of them.")
        if self.people and "range" not in self.sensors:
            raise ConfigurationError("the tags of people are located by ranges. Add range to sensors.")
        if self.multipath and "range" not in self.sensors:
            raise ConfigurationError("multipath has no effect without ranges. Add range to sensors.")
        if self.racks and self.route not in _ROUTES_IN_AISLES:
            raise ConfigurationError("racks stand between the aisles of a warehouse. Set route to warehouse or shift.")
        if self.range_slow_distance and self.range_slow_time != Scenario.range_slow_time:
            raise ConfigurationError("range_slow_time and range_slow_distance exclude each other. Set only one.")
        if self.route != "none":
            if self.motion != Scenario.motion:
                raise ConfigurationError("route and motion both select how the robots move. Set only one of them.")
            _require(self.speed >= 1e-3, "speed", "at least 0.001 m/s on a route", self.speed)
            if self.route in _ROUTES_IN_AISLES:
                expected = f"at least {2 * self.spacing:g} m, to hold two aisles"
                _require(self.area >= 2 * self.spacing, "area", expected, self.area)
        elif self.floor is None and self.motion in ("random-walk", "formation"):
            expected = f"at least {4 * self.margin:g} m, so that the robots have room to turn at the border"
            _require(self.area >= 4 * self.margin, "area", expected, self.area)

    def _check_shift(self) -> None:
        expected = f"from 0 to {self.robots}, the team size"
        _require(0 <= self.switched_off <= self.robots, "switched_off", expected, self.switched_off)
        if self.route == "shift":
            expected = f"at most {self.aisles**2} with this area and spacing, so that each has a dock"
            _require(self.robots <= self.aisles**2, "robots", expected, self.robots)
        if self.break_time:
            if self.route != "shift":
                raise ConfigurationError("break_time has no effect outside a shift. Set route to shift.")
            _require(1 <= self.breaks <= self.steps, "breaks", "from 1 to the number of steps", self.breaks)
            working = (self.duration - self.parked) / self.breaks
            expected = f"longer than wheel_lag and shorter than the shift of {working:g} s"
            _require(self.wheel_lag < self.break_time < working, "break_time", expected, self.break_time)

    @property
    def names(self) -> tuple[str, ...]:
        """The robot names, r1 to rN."""
        return tuple(f"r{k}" for k in range(1, self.robots + 1))

    @property
    def tags(self) -> tuple[str, ...]:
        """The names of the people's tags, p1 to pN."""
        return tuple(f"p{k}" for k in range(1, self.people + 1))

    @property
    def duration(self) -> float:
        """The length of the simulation, in seconds."""
        return self.steps * self.period

    @property
    def has_route(self) -> bool:
        """Whether the robots drive a realistic route or errands on a floor, instead of the paper's motion."""
        return self.route != "none" or self.floor is not None

    @property
    def anchor_count(self) -> int:
        """The number of anchors on the floor."""
        return len(self.anchors) if isinstance(self.anchors, tuple) else self.anchors

    @property
    def aisles(self) -> int:
        """The number of warehouse aisles in each direction."""
        return int(min(self.area / self.spacing, 1e6))

    @property
    def places(self) -> dict[str, tuple[float, float]]:
        """The position of each beacon, in meters."""
        names = [f"b{k}" for k in range(1, self.beacons + 1)]
        drawn = {name: self.generator(f"beacon {name}").uniform(0.0, self.area, 2).tolist() for name in names}
        return {name: (x, y) for name, (x, y) in drawn.items()}

    @property
    def mounts(self) -> dict[str, tuple[float, float]]:
        """The position of each antenna in the body frame, in meters. Empty if robots have a single antenna."""
        angles = pi / 2 + 2 * pi * np.arange(self.antennas) / self.antennas
        x, y = self.antenna_spacing / 2 * np.stack([np.cos(angles), np.sin(angles)]).round(12)
        return {f"a{k + 1}": (float(x[k]), float(y[k])) for k in range(self.antennas)} if self.antennas > 1 else {}

    @property
    def odometry_model(self) -> MeasuredOdometry | None:
        """The odometry type that is simulated, or None for the paper's noise model."""
        if self.odometry_type != "auto":
            return self.odometry_type
        return "differential" if self.has_route else None

    @property
    def odometry_sigma(self) -> tuple[float, float, float]:
        """The standard deviation of one step in the paper's noise model (m, m, rad)."""
        if self.motion == "static":
            return STATIONARY_SIGMA
        x, y, heading = (self.odometry_noise * sigma for sigma in MOVING_SIGMA)
        return x, y, heading

    @property
    def margin(self) -> float:
        """How far from the area's border a randomly driving robot turns back, in meters: two steps plus 5σ of noise."""
        return self.speed * (2 * self.period + self.wheel_lag) + 5 * self.odometry_noise * MOVING_SIGMA[0]

    def carried(self) -> Teleport | None:
        """Parse the ``teleport`` option, which says which robot is kidnapped, when and how far.

        Returns None if the option is not set. Raises ConfigurationError if it is invalid.
        """
        if self.teleport is None:
            return None
        teleport = Teleport(*self._parse_event("teleport", self.teleport, "METERS"))
        _require(0 < teleport.metres < self.area, "teleport", f"over a distance of 0 to {self.area:g} m", self.teleport)
        return teleport

    def stalled(self) -> Stall | None:
        """Parse the ``stall`` option. Returns None if it is not set, and raises ConfigurationError if it is invalid."""
        if self.stall is None:
            return None
        stall = Stall(*self._parse_event("stall", self.stall, "SECONDS"))
        _require(stall.seconds >= self.period, "stall", f"for at least one period of {self.period:g} s", self.stall)
        return stall

    def _parse_event(self, option: str, text: str, size: str) -> tuple[str, float, float]:
        """Return the robot, the time in seconds and the size of an event that is written as NAME@T:SIZE."""
        match = re.fullmatch(r"([^@]+)@([^:]+):(.+)", text)
        robot, *numbers = match.groups() if match else ("", "", "")
        try:
            stamp, value = map(float, numbers)
        except ValueError:
            raise ConfigurationError(f"{option} must be NAME@T:{size}, like r2@20:5, got {text!r}") from None
        if robot not in self.names:
            hint = nearest(robot, self.names) or f"; the robots are {self.names[0]} to {self.names[self.robots - 1]}"
            raise ConfigurationError(f"{option}: no robot is called `{robot}`{hint}")
        _require(0 < stamp <= self.duration, option, f"at a time from 0 to {self.duration:g} s", text)
        return robot, stamp, value

    def generator(self, stream: str) -> np.random.Generator:
        """Return the random generator for the noise source named ``stream``.

        Each source has its own generator, so adding a sensor never changes another sensor's noise.
        """
        return np.random.default_rng([self.seed, *stream.encode()])


def _require(is_valid: bool, option: str, expected: str, value: object) -> None:
    if not is_valid:
        raise ConfigurationError(f"{option} must be {expected}, got {value}")

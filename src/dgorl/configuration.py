"""The settings, as frozen dataclasses.

A log's own settings override the defaults, a YAML file overrides those, and flags override all. The docstrings of the
fields are what ``dgorl config`` prints.
"""

import dataclasses
from collections.abc import Collection, Iterator, Mapping
from dataclasses import KW_ONLY, InitVar, dataclass, field
from pathlib import Path
from types import MappingProxyType
from typing import Any, Literal

from dgorl.body import Body
from dgorl.errors import ConfigurationError, LogError
from dgorl.io.setting_types import Metres, coerced, describe_type, hints_of, of_type
from dgorl.io.size_limits import CANDIDATES, TAGS
from dgorl.io.text import (
    MAX_COORDINATE_M,
    NAME,
    as_dict,
    brief,
    nearest,
)
from dgorl.io.yaml_files import YamlFile
from dgorl.occupancy.grid import OccupancyMap
from dgorl.occupancy.setting import to_map, with_map_beside
from dgorl.runtime.pickles import restorable

Kernel = Literal["none", "huber", "cauchy", "huber_negative", "cauchy_negative"]
Solver = Literal["native", "g2o", "gtsam"]
Clock = Literal["auto", "shared", "estimated"]
MeasuredOdometry = Literal[
    "differential", "skid_steer", "omnidirectional", "gyro_aided", "visual_inertial", "ackermann"
]
OdometryType = Literal[MeasuredOdometry, "commanded"]
DeclaredType = Literal[OdometryType, "none"]
"""What the setting `odometry` can say of a name. ``none`` declares a tag."""
Place = tuple[float, float, float]
ANTENNA_MARK = ":"
"""Separates a robot from one of its antennas in a name under `devices`."""
SensorName = Literal["odometry", "gyro", "range", "rssi", "bearing", "fix"]
MAX_PRIOR = 1e50
"""The largest value under ``priors``. The estimator multiplies variances, which overflows not far above this."""
MAX_HEIGHT_SIGMA_M = 20.0
"""The largest prior σ of a height offset. The planar search cannot find robots whose levels differ by more."""
_HEIGHT_SIGMA_RULE = f"give a standard deviation from 0 to {MAX_HEIGHT_SIGMA_M:g} meters, such as 1.5"
LARGEST_BODY = {"radius": 5, "height": 20, "speed": 40, "turn_rate": 30, "deceleration": 30, "turning_radius": 20}
"""A larger value under ``bodies`` is in a wrong unit."""
FIX_SETTINGS = ("docks", "origin", "origin_yaw", "gnss_antennas")
"""The settings that turn the names of docks and GNSS coordinates into fixes."""
INPUT_SETTINGS = ("detect_lifts", "heights_from_odometry")
"""The settings that only decide how a robot's sensors are read."""
NAMED_SECTIONS = ("docks", "gnss_antennas", "antennas", "beacons", "devices", "odometry", "bodies")
"""The settings that hold one entry for each name."""


@dataclass(frozen=True)
class Motion:
    """Odometry: its corrections, its noise and the robots' limits. Supplied values override the odometry type."""

    linear_scale: float = 1.0
    """True speed divided by reported speed."""
    angular_scale: float = 1.0
    """True turn rate divided by the turn rate that the wheels report."""
    lag: float = 0.0
    """Delay between the reported and the actual motion, in seconds."""
    heading_per_second: float = 0.007
    """Heading standard deviation after one second, in rad/√s."""
    heading_per_radian: float = 0.10
    """Heading standard deviation after turning one radian, in rad/√rad."""
    heading_per_metre: float = 0.04
    """Heading standard deviation after driving one meter, in rad/√m."""
    forward_per_metre: float = 0.06
    """Forward standard deviation after driving one meter, in m/√m."""
    lateral_per_metre: float = 0.02
    """Lateral standard deviation after driving one meter, in m/√m."""
    position_per_second: float = 0.003
    """Position standard deviation after one second, moving or not, in m/√s."""
    maximum_speed: float = 1.0
    """Top speed in m/s, which bounds unknown motion. Odometry over five times faster is rejected."""
    maximum_turn_rate: float = 2.0
    """Top turn rate in rad/s, which bounds unknown motion. Odometry over five times faster is rejected."""
    predicted_speed_sigma: float = 0.2
    """Least standard deviation of a robot's speed when its motion is predicted without recent data, in m/s."""
    predicted_turn_rate_sigma: float = 0.5
    """Least standard deviation of a robot's turn rate when its motion is predicted without recent data, in rad/s."""
    stated_covariance: bool = True
    """Whether to use the covariance that comes with the odometry. If false, the noise rates of this section apply."""
    learned_noise: bool = True
    """Whether to estimate the odometry noise online. If false, the configured noise holds."""
    gyro_per_second: float = 0.0005
    """Heading standard deviation after one second where a gyro measures the turn, in rad/√s."""
    gyro_per_radian: float = 0.005
    """Heading standard deviation after turning one radian where a gyro measures the turn, in rad/√rad."""
    stays_when_off: bool = False
    """Whether a robot keeps its pose over a gap in its odometry that begins and ends at rest."""

    @property
    def noise_is_set(self) -> bool:
        """Whether the value of any odometry or gyro noise rate differs from its default."""
        return any(value != getattr(Motion(), name) for name, value in vars(self).items() if "_per_" in name)


@dataclass(frozen=True)
class Radio:
    """Settings for RSSI measurements, which follow the path-loss model RSSI(d) = A − 10 η log10(d) + noise."""

    rssi_at_1m_dbm: float = -40.0
    """Reference power A: the expected RSSI at one meter, in dBm."""
    path_loss_exponent: float = 3.0
    """Path-loss exponent η. It is 2 in free space, and about 1.5 to 6 indoors."""
    sigma_db: float = 2.0
    """Standard deviation of RSSI in dB. This default applies only if you set reciprocity. Otherwise it is 5.8."""
    reciprocity: float | None = None
    """Noise correlation of a link's two directions (0 to 1). Null estimates it, along with correlated shadowing."""
    kernel: Kernel = "none"
    """Robust kernel in factor graphs. The kernels ending in _negative down-weight only values that are too weak."""
    width: float = 2.0
    """Width of the robust kernel in standard deviations, in factor graphs only."""
    thinning: float = 0.0
    """Use one RSSI value per direction of a link in this many seconds. Zero uses all values."""


@dataclass(frozen=True)
class Ranging:
    """Settings for range measurements, which are corrected as scale · reported + offset."""

    scale: float = 1.0
    """Factor by which each reported range is multiplied."""
    offset: float = 0.0
    """Offset that is added to every range after scaling, in meters. It is negative if the ranges are too long."""
    sigma: float | None = None
    """Standard deviation of a range at zero distance, in meters. Null uses each measurement's own, or else 0.15 m."""
    sigma_per_metre: float = 0.0
    """Growth of the standard deviation with distance, in m/m. It is used only together with sigma."""
    kernel: Kernel = "cauchy"
    """Robust kernel in factor graphs. The kernels ending in _negative down-weight only ranges that are too long."""
    width: float = 2.0
    """Width of the robust kernel in standard deviations, in factor graphs only."""
    thinning: float = 0.0
    """Use one range per pair of robots in this many seconds. Zero uses all ranges."""
    link_model: bool = True
    """Whether to detect and leave out non-line-of-sight (NLOS) ranges, and old values that a driver repeats."""


@dataclass(frozen=True)
class _Device:
    """The keys and types of an entry under ``devices``."""

    linear_scale: float
    angular_scale: float
    range_offset: Metres
    maximum_speed: float
    height_offset: Metres
    height_offset_sigma: Metres


@dataclass(frozen=True)
class Correction:
    """Each entry of the list `corrections` undoes one installation mistake. The entries apply in their order."""

    sensors: tuple[SensorName, ...] = ()
    """The sensors whose measurements are corrected. This key is required."""
    robot: str | None = None
    """The robot that took the measurements. Null is every robot."""
    since: float | None = None
    """Only measurements from this timestamp on are corrected. Null corrects all."""
    time_offset: float = 0.0
    """Seconds that are added to each timestamp. They are negative if the timestamps are too late."""
    time_drift: float = 0.0
    """Further seconds that are added to a timestamp for each second after `since`."""
    invert: tuple[Literal["forward", "lateral", "turn"], ...] = ()
    """The axes of the odometry or the gyro whose sign is changed."""
    yaw_rate_offset: float = 0.0
    """Offset that is added to the gyro's samples, in rad/s."""
    swap: tuple[str, str] | None = None
    """Two names that are exchanged at both ends of a measurement, because the radios are on each other's robot."""
    swap_peers: tuple[str, str] | None = None
    """Two names that are exchanged only as the measured peer, because their addresses are mixed up."""
    ignore: tuple[str, ...] = ()
    """Measurements that have one of these names at either end are left out."""


@dataclass(frozen=True)
class Bearings:
    """Settings for bearing measurements, which are corrected as reported + offset."""

    offset: float = 0.0
    """Offset that is added to the reported bearing, in radians. A positive one turns it counterclockwise."""
    sigma: float | None = None
    """Standard deviation of a bearing in radians. Null uses each measurement's own, or else 0.05 rad."""
    kernel: Kernel = "cauchy"
    """Robust kernel in factor graphs, which down-weights outliers."""
    width: float = 2.0
    """Width of the robust kernel in standard deviations, in factor graphs only."""
    thinning: float = 0.0
    """Use one bearing per observer and target in this many seconds. Zero uses all bearings."""
    mirrored: bool | tuple[str, ...] = False
    """The robots whose sensor cannot tell front from back, such as a radio with two antennas. `true` selects all."""
    starts_in_front: bool = False
    """Whether a tag is in front of such a mirrored sensor when it is first measured. Otherwise both sides are kept."""

    def is_mirrored(self, robot: str) -> bool:
        """Return whether a robot's bearings cannot tell front from back."""
        return self.mirrored if isinstance(self.mirrored, bool) else robot in self.mirrored


@dataclass(frozen=True)
class Priors:
    """Prior standard deviations of the sensor errors that online calibration estimates.

    A value that you supply is used as the standard deviation for every robot. Where a description gives other values
    after "Unless supplied", those apply by default, and the listed default is only a placeholder.

    In Python, ``Priors(lag=0.2)`` cannot be distinguished from ``Priors()``, so it supplies nothing. To supply a value
    that equals the listed default, use a mapping: ``Configuration(priors={"lag": 0.2})``.
    """

    range_bias: float = 0.25
    """Standard deviation of the bias that all ranges share, in meters. The default prior has a heavy tail.

    The prior of each radio's own offset scales with this value.
    """
    speed_scale: float = 0.05
    """Standard deviation of the relative speed error.

    Unless supplied, it is 0.025 to 0.1, depending on the odometry model.
    """
    turn_scale: float = 0.15
    """Standard deviation of the relative turn error.

    Unless supplied, it is 0.006 to 0.16, depending on the odometry model.
    """
    range_scale: float = 0.03
    """Standard deviation of the relative range error.

    Unless supplied, it is 0.002, or 0.027 with two surveyed beacons.
    """
    yaw_rate_bias: float = 0.01
    """Standard deviation of the turn rate bias, in rad/s.

    Unless supplied, it is 0.0003 to 0.004, depending on the odometry model. The curvature prior scales with it.
    """
    lag: float = 0.2
    """Standard deviation of the delay between reported and actual motion, in seconds.

    Unless supplied, it is 0.07 to 0.2, depending on the odometry model. The priors of the lever arm and the range
    delay scale with it.
    """
    path_loss_db: float = 6.0
    """Scale of the path-loss and RSSI offset priors, in dB. At 6, the RSSI at 1 m has a standard deviation of 11 dB."""
    bearing_offset: float = 0.1
    """Standard deviation of the offset of bearings, in radians."""
    height_offset: float = 0.0
    """Standard deviation of each robot's height offset, in meters. With 0, the reported heights are believed.

    Unless supplied, it is 1.5 for a robot that reports heights, and 0 for the others.
    """


@dataclass(frozen=True)
class StatusLimits:
    """The limits on uncertainty and data age within which a peer counts as located.

    Looser limits also apply to a robot's own pose in the team frame, but stricter ones do not.
    """

    accuracy: float = 1.0
    """Largest position standard deviation of a located peer, in meters. A close peer needs down to a third of it."""
    accuracy_per_metre: float = 0.15
    """The limit on the position standard deviation as a fraction of the peer's distance. The larger limit applies."""
    heading: float = 20.0
    """Largest heading standard deviation of a tracked peer, in degrees."""
    age: float = 10.0
    """A peer is isolated after this many seconds without odometry, unless its ranges locate it as a tag."""


Status = StatusLimits
"""The name under which the first 0.1.0 pickled the limits."""


@dataclass(frozen=True)
class Limits:
    """Hard bounds on the estimated poses. They must be true of the real robots. Null means no bound."""

    diameter: float | None = None
    """Largest distance between two robots, in meters."""
    speed: float | None = None
    """Largest speed of a robot between two keyframes, in m/s."""
    disc: tuple[float, float, float] | None = None
    """A disc [x, y, radius] in the world frame that contains all robots. It needs known initial poses."""
    box: tuple[float, float, float, float] | None = None
    """A box [x_min, y_min, x_max, y_max] in the world frame that contains all robots. It needs known initial poses."""


@restorable
@dataclass(frozen=True)
class Maneuvers:
    """The maneuvers that help the team to localize itself. They never exceed the top speeds under `motion`."""

    enabled: bool = True
    """Whether to plan maneuvers."""
    speed: float = 0.5
    """Speed of robots that are not tracked yet, in m/s."""
    turn_rate: float = 1.0
    """Largest turn rate of robots that are not tracked yet, in rad/s."""
    clearance: float = 0.6
    """Distance that a maneuver keeps between the centers of two robots, in meters.

    Unless supplied, it leaves at least 0.2 m between the largest robots under `bodies`.
    """
    warning: float = 0.25
    """A formation is asked to weave from side to side once its uncertainty exceeds this fraction of the status limits.
    """
    weave: float = 0.5
    """Largest distance by which weaving takes a robot away from its position in the formation, in meters."""
    leader: str | None = None
    """The team's robot that a formation follows, and that never weaves. Null selects the first name alphabetically."""
    turning_radius: float | None = None
    """Least turning radius of all robots, in meters. Null is 1 for `ackermann` robots and 0 for others."""
    radius: float = 3.0
    """The maneuvers that start a team keep each robot within this many meters of where it was switched on."""


@restorable
@dataclass(frozen=True)
class Configuration:
    """All settings of the estimator.

    ``priors``, ``motion``, ``radio``, ``ranging``, ``bearings``, ``status``, ``limits`` and ``maneuvers`` are sections.
    Each accepts a dictionary, as in ``Configuration(ranging={"sigma": 0.2})``. ``dgorl config`` lists their settings.
    """

    window: float | Literal["all"] = 30.0
    """Greatest length of the factor graph's sliding window in seconds, as a multiple of 5, or all."""
    history: float = 180.0
    """Measurements that arrive more than this many seconds late are rejected."""
    period: float = 0.5
    """Time between two updates, in seconds."""
    candidates: int = 5
    """Number of candidate poses per robot during initialization."""
    seed: int = 0
    """Random seed."""
    solver: Solver = "native"
    """The solver. g2o and gtsam serve for comparison. They are much slower, and imply optimize: every_update."""
    distribution: Literal["gossip", "gbp", "consensus"] = "gossip"
    """With gossip, every robot estimates the whole team. With gbp or consensus, each optimizes its own part."""
    neighbourhood: int | Literal["all"] = "all"
    """Number of robots that each robot estimates in a large team, including itself, or all."""
    clock: Clock = "auto"
    """With auto, agents correct clocks that differ. With shared they trust all. With estimated they agree on one."""
    calibration: bool | Literal["priors"] = True
    """Whether to estimate sensor errors and noise online. The value `priors` only adds their prior uncertainty."""
    priors: Priors = field(default_factory=Priors)
    motion: Motion = field(default_factory=Motion)
    radio: Radio = field(default_factory=Radio)
    ranging: Ranging = field(default_factory=Ranging)
    bearings: Bearings = field(default_factory=Bearings)
    status: StatusLimits = field(default_factory=StatusLimits)
    limits: Limits = field(default_factory=Limits)
    antennas: Mapping[str, Place | Mapping[str, Place]] = field(default_factory=lambda: MappingProxyType({}))
    """Antenna position [x, y, z] in meters by robot name or as `default`. For several, give {name: [x, y, z]}."""
    beacons: Mapping[str, tuple[float, float] | None] = field(default_factory=lambda: MappingProxyType({}))
    """Fixed radios or landmarks by name: [x, y] or [x, y, z] in the world frame in meters, or null if unknown."""
    odometry: Mapping[str, DeclaredType] = field(default_factory=lambda: MappingProxyType({}))
    """Odometry type by robot name, with `default` for all others. It selects the noise model. `none` is a tag."""
    maneuvers: Maneuvers = field(default_factory=Maneuvers)
    devices: Mapping[str, Mapping[str, float]] = field(default_factory=lambda: MappingProxyType({}))
    """Values for single devices: linear_scale, angular_scale, range_offset in meters, and a tag's maximum_speed.

    The latter is 2 m/s by default. A name such as `r1:front` gives the range_offset of one antenna.
    A range_offset is added to each range of that device, so it is negative if its ranges are too long.
    A height_offset in meters is added to its height. A height_offset_sigma replaces `priors.height_offset` for it, and
    0 exempts it.
    """
    reference: str | None = None
    """The robot whose odometry frame is the team frame, unless there is a world frame. Null selects the first name."""
    corrections: tuple[Mapping[str, Any], ...] = ()
    """Corrections of timestamps, signs and names, as `dgorl doctor --write` writes them."""
    optimize: Literal["on_demand", "every_update"] = "on_demand"
    """The default publishes the tracker's poses. every_update publishes the graph's optimum, as in the paper."""
    docks: Mapping[str, tuple[float, float, float]] = field(default_factory=lambda: MappingProxyType({}))
    """The pose [x, y, theta] of a robot that stands in each named dock, in the world frame in meters and radians."""
    origin: tuple[float, float] | tuple[float, float, float] | None = None
    """The world frame's origin for GNSS: [latitude, longitude] in degrees, and optionally its altitude in meters."""
    origin_yaw: float = 0.0
    """The direction of the world frame's x axis for GNSS, in radians counterclockwise from east."""
    gnss_antennas: Mapping[str, tuple[float, float]] = field(default_factory=lambda: MappingProxyType({}))
    """The GNSS antenna's position [x, y] in the body frame in meters, by robot name or as `default`."""
    fix_patience: float = 60.0
    """Fixes that contradict the world frame, and are no routine correction, replace it after this many seconds."""
    site_map: str | Path | OccupancyMap | None = None
    """Nav2's YAML file of the site's occupancy map, in the world frame. Ranges through its obstacles are corrected.

    A relative path starts from the folder of the file that holds this setting. The map is read at once.
    """
    detect_lifts: bool = False
    """Whether a ground robot counts as `carried` while its IMU rolls and pitches. It applies to ROS topics and bags.

    For `dgorl ros2 --localizer`, the default is true.
    """
    heights_from_odometry: bool | None = None
    """Whether the z of a robot's odometry is its height, unless it has others. It applies to files and ROS topics.

    Unless supplied, it is if it shows a flight.
    """
    bodies: Mapping[str, Mapping[str, float | bool]] = field(default_factory=lambda: MappingProxyType({}))
    """The size and the limits of each robot or tag by name, with `default` for all robots.

    The keys are radius, height and turning_radius in meters, speed in m/s, turn_rate in rad/s, deceleration in m/s²,
    and whether it moves `sideways` or `climbs`. They override the limits under `motion` and `maneuvers`.
    """
    _: KW_ONLY
    supplied: InitVar[frozenset[str]] = frozenset()
    """Dotted names of the settings that a file, a flag or the caller chose. The other settings are only defaults."""

    def __post_init__(self, supplied: frozenset[str]) -> None:
        as_mappings = {name: value for name, value in vars(self).items() if isinstance(value, dict)}
        for name, value in typed(Configuration, vars(self)).items():
            object.__setattr__(self, name, value)
        # The height of a beacon is that of its antenna.
        heights = {name: (0.0, 0.0, z) for name, at in self.beacons.items() for z in list(at or ())[2:]}
        if heights:
            planar = {name: at and at[:2] for name, at in self.beacons.items()}
            object.__setattr__(self, "antennas", MappingProxyType({**self.antennas, **heights}))
            object.__setattr__(self, "beacons", MappingProxyType(planar))
        object.__setattr__(self, "supplied", frozenset({*supplied, *_names(as_mappings), *_changed(self)}))
        sensors = [section for section in vars(self).values() if hasattr(section, "thinning")]
        checks = {
            "window must be a positive multiple of 5 s, or `all`": self.window == "all"
            or self.window % 5 == 0 < self.window,
            "history must be at least 10 s": self.history >= 10,
            "period must be at least 0.001 s": self.period >= 1e-3,
            "origin must be [latitude, longitude] in decimal degrees": self.origin is None
            or (abs(self.origin[0]) <= 90 and abs(self.origin[1]) <= 360),
            "origin_yaw must be in radians, from -6.3 to 6.3": abs(self.origin_yaw) <= 6.3,
            "fix_patience must be 0 or more seconds": self.fix_patience >= 0,
            "docks must have headings in radians, from -6.3 to 6.3": all(
                abs(theta) <= 6.3 for _, _, theta in self.docks.values()
            ),
            "seed must be at least 0": self.seed >= 0,
            "candidates must be at least 1": self.candidates >= 1,
            f"candidates must be at most {CANDIDATES.maximum}": not CANDIDATES.problem(self.candidates),
            "neighbourhood must be at least 3 robots": self.neighbourhood == "all" or self.neighbourhood >= 3,
            "radio.path_loss_exponent must be positive": self.radio.path_loss_exponent > 0,
            "radio.sigma_db must be positive": self.radio.sigma_db > 0,
            "radio.reciprocity must be in [0, 1]": 0 <= (self.radio.reciprocity or 0) <= 1,
            "ranging.sigma must be positive": self.ranging.sigma is None or self.ranging.sigma > 0,
            "ranging.sigma_per_metre must be at least 0": self.ranging.sigma_per_metre >= 0,
            "ranging.scale must be positive": self.ranging.scale > 0,
            "bearings.sigma must be positive": self.bearings.sigma is None or self.bearings.sigma > 0,
            "kernel widths must be positive": all(sensor.width > 0 for sensor in sensors),
            "thinning must be at least 0": all(sensor.thinning >= 0 for sensor in sensors),
            "limits need `distribution: gossip`": self.distribution == "gossip" or self.limits == Limits(),
            "limits.diameter must be positive": self.limits.diameter is None or self.limits.diameter > 0,
            "limits.speed must be positive": self.limits.speed is None or self.limits.speed > 0,
            "limits.disc must have a positive radius": self.limits.disc is None or self.limits.disc[2] > 0,
            "limits.box must have x_min < x_max, y_min < y_max": self.limits.box is None
            or (self.limits.box[0] < self.limits.box[2] and self.limits.box[1] < self.limits.box[3]),
            "motion noise must be at least 0": min({**vars(self.motion), "lag": 0.0}.values()) >= 0,
            "motion limits must be positive": min(self.motion.maximum_speed, self.motion.maximum_turn_rate) > 0,
            "status limits must be positive": min(self.status.accuracy, self.status.heading, self.status.age) > 0,
            "status.accuracy_per_metre must be at least 0": self.status.accuracy_per_metre >= 0,
            "names in beacons must not be `world`, and may contain only letters, digits, `_`, `-` and dots": all(
                map(NAME.fullmatch, self.beacons)
            ),
            "odometry.default must not be `none`: name each tag": self.odometry.get("default") != "none",
            "a tag's name must not be `world`, and may contain only letters, digits, `_`, `-` and dots": all(
                map(NAME.fullmatch, self.tags)
            ),
            f"odometry may declare at most {TAGS.maximum:,} tags": not TAGS.problem(len(self.tags)),
            "a beacon cannot have the odometry type `none`, which declares a tag": self.tags.isdisjoint(self.beacons),
            "a tag cannot be the `reference` or `maneuvers.leader`": self.tags.isdisjoint(roles_of(self).values()),
            "maneuvers.speed must be positive": self.maneuvers.speed > 0,
            "maneuvers.turn_rate must be positive": self.maneuvers.turn_rate > 0,
            "maneuvers.clearance must be at least 0": self.maneuvers.clearance >= 0,
            "maneuvers.warning must be in (0, 1]": 0 < self.maneuvers.warning <= 1,
            "maneuvers.turning_radius must be at least 0": (self.maneuvers.turning_radius or 0) >= 0,
            "maneuvers.radius must be positive": self.maneuvers.radius > 0,
            "maneuvers.weave must be positive": self.maneuvers.weave > 0,
            "motion scales must be positive": min(self.motion.linear_scale, self.motion.angular_scale) > 0,
        }
        for what, holds in checks.items():
            if not holds:
                raise ConfigurationError(what)
        _check_priors(self.priors)

    @property
    def tags(self) -> frozenset[str]:
        """The names of the tags, which are the radios with the odometry type ``none``."""
        return frozenset(name for name, kind in self.odometry.items() if kind == "none")

    @property
    def optimizes_graph(self) -> bool:
        """Whether every update optimizes the factor graph, because a setting asks for that or needs it."""
        is_default = (self.optimize, self.solver, self.distribution) == ("on_demand", "native", "gossip")
        return not is_default or self.window == "all" or any(each is not None for each in vars(self.limits).values())

    @classmethod
    def load(cls, path: str | Path, base: Configuration | None = None) -> Configuration:
        """Read a YAML file, such as ``dgorl config`` prints, and apply it to ``base`` or to the defaults.

        Raises ConfigurationError, with the file's name, for an unknown setting or a value of the wrong type.
        """
        return merge(base or cls(), load(path), str(path))


def _check_priors(priors: Priors) -> None:
    if not 0 <= priors.height_offset <= MAX_HEIGHT_SIGMA_M:
        raise ConfigurationError(f"`priors.height_offset` is {priors.height_offset:g}; {_HEIGHT_SIGMA_RULE}")
    for name, sigma in vars(priors).items():
        if name != "height_offset" and not 0 < sigma <= MAX_PRIOR:
            rule = f"at most {MAX_PRIOR:g}" if sigma > 0 else "positive"
            raise ConfigurationError(
                f"priors must be {rule}, but `priors.{name}` is {sigma:g}; "
                f"give a standard deviation such as {getattr(Priors, name):g}, or leave it out"
            )


def merge(base: Configuration, changes: Mapping[str, Any], source: str) -> Configuration:
    """Return a copy of ``base`` with the settings in the nested mapping ``changes`` applied, as by :func:`overlay`.

    In ``NAMED_SECTIONS``, an empty mapping removes all entries, and None removes one. A beacon that is None stays,
    and has an unknown position.

    Raises ConfigurationError for an invalid setting. The message starts with ``source``, such as the name of a file.
    """
    # In YAML, a section whose settings are all commented out is null.
    changes = {
        k: v for k, v in changes.items() if v is not None or not dataclasses.is_dataclass(getattr(base, str(k), 0))
    }
    if isinstance(changes.get("odometry"), str):
        changes["odometry"] = {"default": changes["odometry"]}
    present = {k: vars(v) if dataclasses.is_dataclass(v) else v for k, v in vars(base).items() if k in changes}
    try:
        supplied = supplied_names(base).union(_names(changes))
        merged = overlay(present, changes)
        for section in NAMED_SECTIONS:
            if isinstance(entries := changes.get(section), Mapping) and not (section == "beacons" and entries):
                merged[section] = _merge_entries(present[section], entries, section)
        if changes.get("antennas") == {} and "beacons" not in changes:  # Beacons keep their heights.
            merged["antennas"] = {name: at for name, at in base.antennas.items() if name in base.beacons}
        return dataclasses.replace(base, **typed(Configuration, merged), supplied=supplied)
    except ConfigurationError as error:
        raise ConfigurationError(f"{source}: {error}") from error


def _merge_entries(base: Mapping[str, Any], changes: Mapping[str, Any], section: str) -> dict[str, Any]:
    """Return the entries of a section after some changes, which may remove them. Raises ConfigurationError."""
    merged = dict(base) if changes else {}
    for name, value in changes.items():
        if value is None and name in base:
            del merged[name]
        elif value is None and section != "odometry":  # There it is probably meant as a tag, which has its own error.
            what = f"`{section}.{brief(name)}` is empty, but there is no such entry to remove"
            raise ConfigurationError(f"{what}; give it a value, or leave it out")
        elif isinstance(value, Mapping) and isinstance(base.get(name), Mapping):
            merged[name] = _merge_entries(base[name], value, f"{section}.{name}")
            if section == "antennas" and not merged[name]:
                del merged[name]
        else:
            merged[name] = value
    return merged


def without_removals(settings: Mapping[str, Any]) -> dict[str, Any]:
    """Return nested settings without the values that remove entries, so that they are valid without their log."""

    def strip(entries: Any) -> Any:
        if not isinstance(entries, Mapping):
            return entries
        return {name: kept for name, value in entries.items() if (kept := strip(value)) not in (None, {})}

    stripped = {k: strip(v) if k in NAMED_SECTIONS and k != "beacons" else v for k, v in settings.items()}
    return {k: v for k, v in stripped.items() if k not in NAMED_SECTIONS or v != {}}


def find_removals(before: Mapping[str, Any], after: Mapping[str, Any]) -> dict[str, Any]:
    """Return the entries that the nested settings ``after`` lack, each as None, or ``{}`` if a mapping has lost all."""

    def compare(old: Mapping[str, Any], new: Mapping[str, Any]) -> dict[str, Any]:
        found: dict[str, Any] = {}
        for name, value in old.items():
            if name not in new:
                found[name] = None
            elif isinstance(value, Mapping) and isinstance(new[name], Mapping) and (lost := compare(value, new[name])):
                found[name] = lost if new[name] else {}
        return found

    return compare({k: v for k, v in before.items() if k in NAMED_SECTIONS and k in after}, after)


def overlay(base: Mapping[str, Any], changes: Mapping[str, Any]) -> dict[str, Any]:
    """Return nested settings with changes applied. Mappings are merged by name, and all other values are replaced."""
    merged = dict(base)
    for name, value in changes.items():
        is_nested = isinstance(value, Mapping) and isinstance(base.get(name), Mapping)
        merged[name] = overlay(base[name], value) if is_nested else value
    return merged


def tags_in(settings: Mapping[str, Any]) -> tuple[str, ...]:
    """Return the names of the tags in settings as a file holds them."""
    types = settings.get("odometry")
    return tuple(name for name, kind in types.items() if kind == "none") if isinstance(types, Mapping) else ()


def sole_tag_in(settings: Mapping[str, Any]) -> str | None:
    """Return the tag that is meant if a log without odometry names none, or None if the settings leave that open.

    It is the only declared tag, or else the only name under ``antennas`` that is no beacon.
    """
    names = tags_in(settings) or tuple({*settings.get("antennas", ())} - {"default", *settings.get("beacons", ())})
    return names[0] if len(names) == 1 else None


def has_surveyed_beacons(settings: Mapping[str, Any]) -> bool:
    """Return whether enough beacons have known positions to fix the world frame, in settings by name."""
    return sum(place is not None for place in settings.get("beacons", {}).values()) >= 2


def site_map_of(configuration: Configuration) -> OccupancyMap | None:
    """Return the map that the setting ``site_map`` has read."""
    return to_map(configuration.site_map)


def find_frame_limits(limits: StatusLimits) -> StatusLimits:
    """Return the limits of a robot's own pose in a frame. Stricter limits than the defaults concern only its peers."""
    return StatusLimits(
        max(limits.accuracy, StatusLimits.accuracy),
        max(limits.accuracy_per_metre, StatusLimits.accuracy_per_metre),
        max(limits.heading, StatusLimits.heading),
        limits.age,
    )


def roles_of(configuration: Configuration) -> dict[str, str | None]:
    """Return the settings that name one robot of the team, by their dotted names."""
    return {"maneuvers.leader": configuration.maneuvers.leader, "reference": configuration.reference}


def supplied_names(configuration: Configuration) -> frozenset[str]:
    """Return the dotted names, such as ``radio.sigma_db``, of the settings that a file, a flag or the caller chose."""
    names: frozenset[str] = vars(configuration)["supplied"]
    return names


def supplied_settings(configuration: Configuration) -> dict[str, Any]:
    """Return the settings that a file, a flag or the caller chose, as plain nested data.

    Merging them into the defaults restores the configuration.
    """
    everything, settings = as_dict(configuration), dict[str, Any]()
    for name in sorted(supplied_names(configuration)):
        section, _, key = name.partition(".")
        if key:
            settings.setdefault(section, {})[key] = everything[section][key]
        else:
            settings[section] = everything[section]
    return settings


def _names(settings: Mapping[str, Any]) -> Iterator[str]:
    """Yield the dotted name of every setting in nested data."""
    for name, value in settings.items():
        if not dataclasses.is_dataclass(hints_of(Configuration).get(name)):
            yield name
        elif isinstance(value, Mapping):
            yield from (f"{name}.{key}" for key in value)


def _changed(settings: Any, prefix: str = "") -> Iterator[str]:
    """Yield the dotted names of the settings that differ from their defaults.

    A dataclass does not record which arguments its constructor received, so this is the only way to find them.
    """
    for setting in dataclasses.fields(settings):
        value = getattr(settings, setting.name)
        if dataclasses.is_dataclass(value):
            yield from _changed(value, f"{setting.name}.")
        elif value != ({} if setting.default is dataclasses.MISSING else setting.default):
            yield prefix + setting.name


def load(path: str | Path) -> Mapping[str, Any]:
    """Return the settings in a YAML file as nested data. Raises ConfigurationError with the file and line."""
    try:
        data = YamlFile(Path(path), allows_duplicates=True).data
    except LogError as error:
        raise ConfigurationError(str(error)) from error
    if data is None:
        return {}
    if not isinstance(data, dict):
        raise ConfigurationError(f"{path}: must be a mapping of settings, got {type(data).__name__}")
    return with_map_beside(coerced(data, Configuration), Path(path))


def load_members(path: Path | None) -> dict[str, Any]:
    """Return the sections of a YAML file that a log's reader needs, without removals. Raises ConfigurationError."""
    settings = {} if path is None else without_removals(load(path))
    needed = "beacons", "odometry", "antennas", "priors", "devices", "bodies", *INPUT_SETTINGS, *FIX_SETTINGS
    sections = {key: settings[key] for key in needed if settings.get(key) or settings.get(key) is False}
    merge(Configuration(), sections, str(path))
    return sections


def typed(kind: type, settings: Mapping[str, Any], prefix: str = "") -> dict[str, Any]:
    """Convert settings to the field types of a dataclass. Raises ConfigurationError for wrong keys or values."""
    hints = {setting.name: hints_of(kind)[setting.name] for setting in dataclasses.fields(kind)}
    for key in settings:
        if key not in hints:
            is_setting = kind is Configuration or kind in _sections().values()
            hint = suggest_setting(str(key), hints) if is_setting else nearest(str(key), hints)
            raise ConfigurationError(f"unknown setting `{brief(f'{prefix}{key}')}`{hint}")
    return {key: _convert(value, hints[key], f"{prefix}{key}") for key, value in settings.items()}


def suggest_setting(key: str, known: Collection[str]) -> str:
    """Return a hint for a key that is not among the ``known`` ones: the sections that have it, or a similar key."""
    similar = nearest(key, known)
    section, _, name = key.rpartition(".")
    owners = [f"`{owner}`" for owner, kind in _sections().items() if name in hints_of(kind) and section in ("", owner)]
    if not owners:
        return similar
    hint = f"`{name}` belongs under {' or '.join(owners)}"
    return f"{similar} Otherwise, {hint}" if similar and not section else f"; {hint}"


def _sections() -> dict[str, Any]:
    return {name: kind for name, kind in hints_of(Configuration).items() if dataclasses.is_dataclass(kind)}


def _convert(value: Any, hint: Any, name: str) -> Any:
    if name == "site_map":
        return to_map(value)
    if isinstance(hint, type) and dataclasses.is_dataclass(hint) and isinstance(value, hint | Mapping):
        return hint(**typed(hint, value if isinstance(value, Mapping) else vars(value), f"{name}."))
    if name in NAMED_SECTIONS and value is None:
        raise ConfigurationError(
            f"`{name}` must be a mapping, got null; write `{name}: {{}}` to remove all entries, or leave it out"
        )
    if name == "antennas" and isinstance(value, Mapping):
        return MappingProxyType({_named(k, name): _antennas(v, f"{name}.{k}") for k, v in value.items()})
    if name == "beacons" and isinstance(value, Mapping):
        place = tuple[Metres, Metres] | tuple[Metres, Metres, Metres] | None
        return MappingProxyType({_named(k, name): _convert(v, place, f"{name}.{k}") for k, v in value.items()})
    if name in ("docks", "gnss_antennas") and isinstance(value, Mapping):
        entry = tuple[Metres, Metres, float] if name == "docks" else tuple[Metres, Metres]
        return MappingProxyType({_named(k, name): _convert(v, entry, f"{name}.{k}") for k, v in value.items()})
    if name == "odometry" and isinstance(value, Mapping | str):
        types = {"default": value} if isinstance(value, str) else value
        for robot in (k for k, v in types.items() if v is None):
            raise ConfigurationError(
                f"`{name}.{robot}` is empty; for a tag, write the word `none`, in Python as a string"
            )
        return MappingProxyType({_named(k, name): _convert(v, DeclaredType, f"{name}.{k}") for k, v in types.items()})
    if name in ("devices", "bodies") and isinstance(value, Mapping):
        read = _device if name == "devices" else _body
        return MappingProxyType({_named(k, name): read(v, f"{name}.{k}") for k, v in value.items()})
    if name == "corrections":
        if not isinstance(value, list | tuple) or not all(isinstance(entry, Mapping) for entry in value):
            example = "[{robot: r2, sensors: [odometry], time_offset: -1.0}]"
            raise ConfigurationError(f"`corrections` must be a list such as {example}, got {brief(repr(value))}")
        return tuple(_correction(entry, f"corrections[{number}]") for number, entry in enumerate(value, 1))
    try:
        return of_type(value, hint)
    except TypeError:
        raise ConfigurationError(f"`{name}` must be {describe_type(hint)}, got {brief(repr(value))}") from None


def _named(key: Any, section: str) -> str:
    if isinstance(key, str):
        return key
    raise ConfigurationError(f"`{section}.{brief(key)}` has a name that is not a string: write it in quotes")


def _device(value: Any, name: str) -> Mapping[str, float]:
    if not isinstance(value, Mapping):
        raise ConfigurationError(f"`{name}` must be a mapping such as {{range_offset: 0.1}}, got {brief(repr(value))}")
    found = typed(_Device, value, f"{name}.")
    if ANTENNA_MARK in name and found.keys() - {"range_offset"}:
        raise ConfigurationError(f"`{name}` is an antenna, which has only a range_offset; give the rest for its robot")
    if any(scale <= 0 for key, scale in found.items() if key.endswith(("_scale", "_speed"))):
        raise ConfigurationError(f"the scales in `{name}` must be positive, and so must its speed")
    if not 0 <= (sigma := found.get("height_offset_sigma", 0.0)) <= MAX_HEIGHT_SIGMA_M:
        raise ConfigurationError(f"`{name}.height_offset_sigma` is {sigma:g}; {_HEIGHT_SIGMA_RULE}")
    return MappingProxyType(found)


def _body(value: Any, name: str) -> Mapping[str, float | bool]:
    if not isinstance(value, Mapping):
        example = "`bodies: {default: {radius: 0.3}}`"
        raise ConfigurationError(f"`{name}` must be a mapping, as in {example}, got {brief(repr(value))}")
    found = {}
    for key, given in value.items():
        if key not in Body._fields:
            raise ConfigurationError(f"unknown setting `{brief(f'{name}.{key}')}`{nearest(str(key), Body._fields)}")
        found[key] = _convert(given, float if key in LARGEST_BODY else bool, f"{name}.{key}")
        if key in LARGEST_BODY and not (0 < found[key] <= LARGEST_BODY[key] or (key, given) == ("turning_radius", 0)):
            rule = f"give a positive value of at most {LARGEST_BODY[key]:g}, in meters, seconds and radians"
            raise ConfigurationError(f"`{name}.{key}` is {found[key]:g}; {rule}")
    return MappingProxyType(found)


def _correction(entry: Mapping[str, Any], name: str) -> Mapping[str, Any]:
    found = typed(Correction, coerced(as_dict(entry), Correction), f"{name}.")
    rule = Correction(**found)
    sensors, swaps = set(rule.sensors), [pair for pair in (rule.swap, rule.swap_peers) if pair]
    times = rule.since or 0.0, rule.time_offset
    checks = {
        f"needs `sensors`, which is {describe_type(tuple[SensorName, ...])}": bool(sensors),
        f"must have times within ±{MAX_COORDINATE_M:.0e} s": max(map(abs, times)) <= MAX_COORDINATE_M,
        "must have a `time_drift` between -0.5 and 0.5": abs(rule.time_drift) <= 0.5,
        "needs `since`, the timestamp at which `time_drift` begins": rule.since is not None or not rule.time_drift,
        "can `invert` only the odometry, and the turn of the gyro": not rule.invert
        or sensors <= ({"odometry", "gyro"} if "turn" in rule.invert else {"odometry"}),
        "can add a `yaw_rate_offset` only to the gyro": not rule.yaw_rate_offset or sensors == {"gyro"},
        "can swap names only for range, rssi and bearing": not swaps or not sensors & {"odometry", "gyro", "fix"},
        "must swap two different names of robots or beacons": all(
            a != b and NAME.fullmatch(a) and NAME.fullmatch(b) for a, b in swaps
        ),
    }
    for what, holds in checks.items():
        if not holds:
            raise ConfigurationError(f"`{name}` {what}")
    return MappingProxyType(found)


def _antennas(value: Any, name: str, sizes: tuple[int, ...] = (3,)) -> Any:
    if isinstance(value, Mapping) and value and len(sizes) == 1:  # named antennas; the height is optional
        return MappingProxyType({str(k): _antennas(v, f"{name}.{k}", (2, 3)) for k, v in value.items()})
    if not isinstance(value, list | tuple) or len(value) not in sizes:
        raise ConfigurationError(f"`{name}` must be [x, y, z] in meters, got {brief(repr(value))}")
    return tuple(_convert(v, Metres, name) for v in (*value, 0.0)[:3])

"""The kinds of scalar measurements between two robots: RSSI, range and bearing.

The class of such a measurement has two robots, the timestamp and the value, followed by optional fields. The wire
format, JSON lines, log files and settings all follow from the description here. The measurement models are in
``estimator.optimization.residuals``.
"""

from collections.abc import Callable, Mapping
from dataclasses import dataclass, fields, replace
from enum import IntEnum
from functools import cached_property
from math import atan2, copysign, hypot, isfinite, pi, remainder, sin, sqrt, tau
from operator import attrgetter
from types import MappingProxyType
from typing import Any, Literal, NamedTuple, Protocol, get_args

from dgorl import se2
from dgorl.configuration import ANTENNA_MARK, Configuration, Kernel
from dgorl.errors import MeasurementError
from dgorl.measurements import (
    BODY_ORIGIN,
    SMALLEST_SIGMA,
    Bearing,
    Displacement,
    Fix,
    Height,
    Measurement,
    Odometry,
    Range,
    RelativePose,
    Rssi,
    Scalar,
    YawRate,
)

DEFAULT_RANGE_SIGMA = 0.15
"""The standard deviation of a range in meters if none is stated. It is typical of UWB."""

DEFAULT_BEARING_SIGMA = 0.05
"""The standard deviation of a bearing in radians if none is stated."""

MIRRORED_WIDENING = 5.0
"""A bearing that may be mirrored is off in the same way for seconds, so about 5² of them count as one."""

OPTIONAL: Mapping[str, Any] = MappingProxyType(
    {
        "sigma": float | None,
        "exchange": int | None,
        "from_antenna": str | None,
        "to_antenna": str | None,
        "nlos_probability": float | None,
    }
)
"""The fields that may follow a measurement's value, and their types."""


class LinkModel(IntEnum):
    """How the errors of successive measurements on one link depend on one another."""

    INDEPENDENT = 0
    RANGES = 1
    SHADOWING = 2


class Sensor(Protocol):
    """The settings that the configuration sections for RSSI, ranges and bearings have in common."""

    @property
    def kernel(self) -> Kernel:
        """The name of the robust kernel that down-weights this sensor's outliers."""

    @property
    def width(self) -> float:
        """The width of the robust kernel, in standard deviations."""

    @property
    def thinning(self) -> float:
        """The interval in seconds in which only one measurement per link is used. Zero uses all measurements."""


class Values(NamedTuple):
    """The fields of an RSSI, range or bearing measurement, under names that are the same for all three."""

    first: str
    second: str
    stamp: float
    value: float
    sigma: float | None = None
    exchange: int | None = None
    from_antenna: str | None = None
    to_antenna: str | None = None
    nlos_probability: float | None = None


@dataclass(frozen=True)
class Kind:
    """Describes one kind of measurement between two robots, such as ranges, for readers, writers and the estimator.

    ``calibrated`` returns a measurement's value and standard deviation after the configured corrections.
    """

    name: str
    """The name of this kind of measurement in JSON lines, log columns and ``--measurements``."""
    measurement: type[Scalar]
    plural: str
    """The key under which a bundle lists these measurements, and the stem of their file in a log folder."""
    section: str
    """The name of the configuration section that holds this sensor's settings."""
    calibrated: Callable[[Any, Configuration], tuple[float, float]]
    author: Literal[0, 1] = 0
    """Whether the robot in the measurement's first field (0) or second field (1) took the measurement."""
    directed: bool = True
    """Whether ``thinning`` treats measurements from a to b and from b to a as separate series."""
    peer: str = "peer"
    """The key under which a JSON line names the robot that was measured."""
    link_model: Callable[[Configuration], LinkModel] = lambda _: LinkModel.INDEPENDENT
    """A function that selects, from the configuration, how successive errors on one link are modeled."""

    @property
    def file(self) -> str:
        """The name of the CSV file that holds these measurements in a log folder."""
        return f"{self.plural}.csv"

    @cached_property
    def fields(self) -> tuple[str, ...]:
        """The names of the measurement's fields: two robots, the timestamp, the value and the optional ones."""
        return tuple(field.name for field in fields(self.measurement))

    @cached_property
    def optional(self) -> tuple[tuple[str, Any, None], ...]:
        """The name, type and default of each optional field of this kind of measurement, such as ``sigma``."""
        return tuple((name, OPTIONAL[name], None) for name in self.fields[4:])

    @cached_property
    def values(self) -> attrgetter[tuple[Any, ...]]:
        """A function that returns the values of a measurement's fields."""
        return attrgetter(*self.fields)

    def measured(self, author: str, other: str, *values: Any) -> Scalar:
        """Create a measurement that ``author`` took of ``other``.

        ``values`` are its remaining fields, beginning with the timestamp. Raises MeasurementError if one is invalid.
        """
        if self.author:
            return self.measurement(other, author, *values)
        return self.measurement(author, other, *values)

    def sensor(self, configuration: Configuration) -> Sensor:
        """Return the section of the configuration that holds this sensor's settings."""
        section: Sensor = getattr(configuration, self.section)
        return section


def _rssi(m: Rssi, configuration: Configuration) -> tuple[float, float]:
    """Return an RSSI value in dBm and its standard deviation in dB.

    The two directions of a link have noise with correlation ρ but are used as if independent. The variance of each is
    therefore raised to σ_dB² (1 + ρ).
    """
    radio = configuration.radio
    return m.dbm, radio.sigma_db * sqrt(1.0 + (radio.reciprocity or 0.0))


def _range_links(configuration: Configuration) -> LinkModel:
    return LinkModel.RANGES if configuration.ranging.link_model else LinkModel.INDEPENDENT


def _range(m: Range, configuration: Configuration) -> tuple[float, float]:
    ranging = configuration.ranging
    offset = ranging.offset
    if devices := configuration.devices:
        ends = (m.robot, m.from_antenna), (m.peer, m.to_antenna)
        names = (m.robot, m.peer, *(f"{robot}{ANTENNA_MARK}{antenna}" for robot, antenna in ends if antenna))
        offset += sum(devices[name].get("range_offset", 0.0) for name in names if name in devices)
    value = max(ranging.scale * m.range + offset, 0.0)
    sigma = m.sigma if ranging.sigma is None else ranging.sigma + ranging.sigma_per_metre * value
    return value, sigma or DEFAULT_RANGE_SIGMA


def reduce_to_side(bearing: float, sigma: float) -> tuple[float, float]:
    """Return the direction to the left or the right, and a σ that covers a bearing and its mirror image, in radians."""
    side = copysign(pi / 2, sin(bearing))
    return side, MIRRORED_WIDENING * hypot(sigma, remainder(bearing - side, tau))


def _bearing(m: Bearing, configuration: Configuration) -> tuple[float, float]:
    bearings = configuration.bearings
    value, sigma = m.bearing, (m.sigma if bearings.sigma is None else bearings.sigma) or DEFAULT_BEARING_SIGMA
    # A tag's filter branches on the two possible directions. For others, only the side between them is used.
    if bearings.is_mirrored(m.observer) and configuration.odometry.get(m.target) != "none":
        value, sigma = reduce_to_side(value, sigma)
    value += bearings.offset
    return value if -pi < value <= pi else float(se2.wrap(value)), sigma


KINDS = (
    Kind("rssi", Rssi, "rssi", "radio", _rssi, author=1, peer="transmitter", link_model=lambda _: LinkModel.SHADOWING),
    Kind("range", Range, "ranges", "ranging", _range, directed=False, link_model=_range_links),
    Kind("bearing", Bearing, "bearings", "bearings", _bearing),
)
"""All kinds of scalar measurements. Append new ones at the end, because bundles store measurements in this order."""

BY_NAME: Mapping[str, Kind] = MappingProxyType({kind.name: kind for kind in KINDS})

BY_CLASS: Mapping[type, Kind] = {kind.measurement: kind for kind in KINDS}
_CLASSES = frozenset(get_args(Measurement))
_OF_ONE_ROBOT = (Odometry, YawRate, Displacement, Height, Fix)
_ENDS: Mapping[type, Callable[[Scalar], tuple[str, str]]] = {
    kind.measurement: attrgetter(kind.fields[kind.author], kind.fields[1 - kind.author]) for kind in KINDS
}


def base_class(made: type) -> type:
    """Return the built-in measurement class, such as Range, that ``made`` is or derives from."""
    return made if made in _CLASSES else next(each for each in made.__mro__ if each in _CLASSES)


def kind_of(reading: Scalar) -> Kind:
    """Return the :class:`Kind` that describes an RSSI, range or bearing measurement."""
    return BY_CLASS[base_class(type(reading))]


def values_of(reading: Scalar) -> Values:
    """Return the robots, timestamp and value of an RSSI, range or bearing measurement under common field names."""
    return Values(*kind_of(reading).values(reading))


def robots_of(measurement: Measurement) -> tuple[str, ...]:
    """Return the robots that a measurement names, starting with the one that took it."""
    if isinstance(measurement, _OF_ONE_ROBOT):
        return (measurement.robot,)
    if isinstance(measurement, RelativePose):
        return (measurement.reference, measurement.robot)
    return _ENDS[base_class(type(measurement))](measurement)


def is_position(m: object) -> bool:
    """Return whether a measurement is the range of a :func:`relative_position`."""
    return isinstance(m, Range) and m.from_antenna == m.to_antenna == BODY_ORIGIN


def without_antennas(m: Range) -> Range:
    """Return a range that names no antennas."""
    return replace(m, from_antenna=None, to_antenna=None)


def relative_position(
    observer: str, target: str, stamp: float, x: float, y: float, covariance: tuple[float, float, float]
) -> tuple[Range, Bearing]:
    """Convert the position (x, y) of ``target`` in the observer's frame into a range and a bearing.

    ``covariance`` is (xx, xy, yy) in m². Errors along and across the line of sight are usually independent. If they are
    correlated, both standard deviations are widened to compensate. The range names the antenna ``body_origin`` at
    both ends, so the setting `antennas` does not apply. Raises MeasurementError.
    """
    xx, xy, yy = covariance
    if not all(map(isfinite, (x, y, xx, xy, yy))):
        raise MeasurementError("a relative position must be finite")
    if not (xx > 0 and xx * yy - xy * xy > 0):
        raise MeasurementError("covariance must be positive definite")
    distance = hypot(x, y)
    if distance < SMALLEST_SIGMA:
        raise MeasurementError("a relative position must not be (0, 0), because its bearing would be undefined")
    c, s = x / distance, y / distance
    along = c * c * xx + 2 * c * s * xy + s * s * yy
    across = s * s * xx - 2 * c * s * xy + c * c * yy
    shared = c * s * (yy - xx) + (c * c - s * s) * xy
    wider = sqrt(1 + abs(shared) / sqrt(along * across))
    return (
        Range(
            observer, target, stamp, distance, max(wider * sqrt(along), SMALLEST_SIGMA), None, BODY_ORIGIN, BODY_ORIGIN
        ),
        Bearing(observer, target, stamp, atan2(y, x), max(wider * sqrt(across) / distance, SMALLEST_SIGMA)),
    )

"""The measurements, as frozen dataclasses that validate their values.

Timestamps are seconds on the team's clock. Frames follow REP 103: x forward, y left, and yaw counterclockwise. Robots
are named by strings, and ``WORLD`` names the fixed frame. Every constructor raises MeasurementError for an impossible
value.
"""

from collections.abc import Mapping
from dataclasses import dataclass
from fractions import Fraction
from math import inf
from numbers import Integral, Real

from dgorl.errors import MeasurementError
from dgorl.io.text import MAX_COORDINATE_M, NAME, brief, time_unit_hint, timestamp_unit_hint
from dgorl.runtime.pickles import restorable

WORLD = "world"
"""The name of the frame of fixes, known initial poses and surveyed beacons."""

BODY_ORIGIN = "body_origin"
"""The antenna at both ends of a range that is part of a measured position. It is at the origin of the body frame."""

LARGEST = MAX_COORDINATE_M
"""The largest accepted timestamp, distance or rate. A larger value is certainly in the wrong unit."""

LONGEST = 60.0
"""The longest interval of one odometry measurement, in seconds."""

SMALLEST_SIGMA = 1e-6
"""The smallest accepted standard deviation, in meters or radians."""

Covariance = tuple[float, float, float, float, float, float]
"""The upper triangle (xx, xy, xθ, yy, yθ, θθ) of a 3×3 covariance, in meters and radians."""


def _require(condition: bool, what: str) -> None:
    if not condition:
        raise MeasurementError(what)


def _check_finite(**values: float) -> None:
    """Raise MeasurementError unless all values are finite numbers of a plausible size."""
    for name, value in values.items():
        if value.__class__ is not float and (not isinstance(value, Real) or isinstance(value, bool | Fraction)):
            raise MeasurementError(f"{name} must be a number, got {brief(repr(value))}")
        if -LARGEST <= value <= LARGEST:
            continue
        if value != value or abs(value) == inf:
            raise MeasurementError(f"{name} must be finite, got {value}")
        asked = timestamp_unit_hint(value) if name in ("start", "end", "stamp") else ""
        raise MeasurementError(f"{name} must be within ±{LARGEST:.0e}, got {value}; units are s, m, rad, dBm{asked}")


def _are_usual(*values: float) -> bool:
    """Return whether all values are plain floats that :func:`_check_finite` accepts, in a third of its time."""
    for value in values:  # noqa: SIM110 - a generator would take as long as the full check
        if value.__class__ is not float or not -LARGEST <= value <= LARGEST:
            return False
    return True


def _is_integer(value: object) -> bool:
    return value.__class__ is int or (isinstance(value, Integral) and not isinstance(value, bool))


def _check_pair(a: str, b: str) -> None:
    if not (isinstance(a, str) and isinstance(b, str) and a and b):
        raise MeasurementError(f"robot names must be non-empty strings such as 'r1', got {a!r} and {b!r}")
    if a == b:
        raise MeasurementError(f"a robot cannot measure itself: {a}")


def _check_robot(robot: str) -> None:
    if not isinstance(robot, str) or robot in ("", WORLD):
        raise MeasurementError(f"not a robot's name: {robot!r}")


def _check_sigma(sigma: float | None, name: str = "sigma") -> None:
    if sigma is not None:
        _check_finite(**{name: sigma})
        if sigma < SMALLEST_SIGMA:
            raise MeasurementError(f"{name} must be at least {SMALLEST_SIGMA}, got {sigma}")


def _check_interval(robot: str, start: float, end: float, epoch: int) -> None:
    usual = epoch.__class__ is int and 0 <= epoch < 2**53 and 0 < end - start <= LONGEST
    if usual and isinstance(robot, str) and robot and robot != WORLD:
        return
    if not _is_integer(epoch) or not 0 <= epoch < 2**53:
        raise MeasurementError(
            f"epoch must be a whole number from 0 to 2^53, got {epoch!r}; leave it out, or "
            "count how often the robot was moved or its odometry restarted"
        )
    if not end > start:
        raise MeasurementError(f"odometry must end after it starts, got {start} to {end}")
    if end - start > LONGEST:
        raise MeasurementError(
            f"one odometry measurement spans {end - start:.0f} s; give it in steps of at most {LONGEST:.0f} "
            f"s{time_unit_hint((end - start) / LONGEST)}"
        )
    _check_robot(robot)


def check_covariance(values: Covariance) -> None:
    """Raise MeasurementError unless the six values form a positive definite covariance."""
    if not (isinstance(values, tuple) and len(values) == 6):
        raise MeasurementError(f"covariance needs 6 values in a tuple: (xx, xy, xt, yy, yt, tt), got {values!r:.80}")
    xx, xy, xt, yy, yt, tt = values
    _check_finite(xx=xx, xy=xy, xt=xt, yy=yy, yt=yt, tt=tt)
    determinant = xx * (yy * tt - yt * yt) - xy * (xy * tt - yt * xt) + xt * (xy * yt - yy * xt)
    _require(xx > 0 and xx * yy - xy * xy > 0 and determinant > 0, "covariance must be positive definite")
    if min(xx, yy, tt) < SMALLEST_SIGMA**2:
        raise MeasurementError(f"variances must be at least {SMALLEST_SIGMA**2}, got {min(xx, yy, tt)}")


@restorable
@dataclass(frozen=True, slots=True)
class Odometry:
    """The forward speed ``v`` in m/s and turn rate ``omega`` in rad/s of ``robot`` from ``start`` to ``end``.

    The values are uncorrected; the configuration applies scale and lag. ``epoch`` numbers the runs of the robot's
    odometry. Increase it when the robot was moved or restarted, so that its earlier pose is discarded. ``gyro_aided``
    says that the turn rate comes from a gyro.
    """

    robot: str
    start: float
    end: float
    v: float
    omega: float
    epoch: int = 0
    gyro_aided: bool = False

    def __post_init__(self) -> None:
        start, end, v, omega = self.start, self.end, self.v, self.omega
        usual = start.__class__ is end.__class__ is v.__class__ is omega.__class__ is float
        if (
            not usual or not abs(start) + abs(end) + abs(v) + abs(omega) <= LARGEST
        ):  # This is a fast path, because a log has millions of odometry measurements.
            _check_finite(start=start, end=end, v=v, omega=omega)
        _check_interval(self.robot, self.start, self.end, self.epoch)


@restorable
@dataclass(frozen=True, slots=True)
class Displacement:
    """The motion of ``robot`` from ``start`` to ``end``, in meters and radians in its frame at ``start``.

    Use it for omnidirectional robots and visual odometry. ``covariance`` is the upper triangle (xx, xy, xt, yy, yt, tt)
    for (dx, dy, dtheta) in the same frame. Without it, the configured noise applies. ``epoch`` and ``gyro_aided`` are
    as in :class:`Odometry`.
    """

    robot: str
    start: float
    end: float
    dx: float
    dy: float
    dtheta: float
    covariance: Covariance | None = None
    epoch: int = 0
    gyro_aided: bool = False

    def __post_init__(self) -> None:
        if not _are_usual(self.start, self.end, self.dx, self.dy, self.dtheta):
            _check_finite(start=self.start, end=self.end, dx=self.dx, dy=self.dy, dtheta=self.dtheta)
        _check_interval(self.robot, self.start, self.end, self.epoch)
        if self.covariance is not None:
            check_covariance(self.covariance)


@dataclass(frozen=True, slots=True)
class YawRate:
    """A gyro sample of ``robot``: its ``yaw_rate`` about the vertical axis in rad/s, positive counterclockwise.

    The value holds until the next sample. It may contain the gyro's bias, which is estimated while the robot is
    stationary. ``stamp`` is the timestamp in seconds.
    """

    robot: str
    stamp: float
    yaw_rate: float

    def __post_init__(self) -> None:
        _check_robot(self.robot)
        if not _are_usual(self.stamp, self.yaw_rate):
            _check_finite(stamp=self.stamp, yaw_rate=self.yaw_rate)


@dataclass(frozen=True, slots=True)
class Rssi:
    """The strength ``dbm``, in dBm, with which ``receiver`` received a signal from ``transmitter``.

    ``stamp`` is the timestamp in seconds.
    """

    transmitter: str
    receiver: str
    stamp: float
    dbm: float

    def __post_init__(self) -> None:
        _check_pair(self.transmitter, self.receiver)
        _check_finite(stamp=self.stamp, dbm=self.dbm)


@restorable
@dataclass(frozen=True, slots=True)
class Range:
    """The distance in meters between the antennas of ``robot``, which measured it, and ``peer``.

    ``sigma`` is its standard deviation, or None for the configured one. If both robots report the same two-way
    ``exchange`` number within 5 s, the range counts once. ``from_antenna`` and ``to_antenna`` name the antennas of
    robots that have several. ``nlos_probability`` is the radio's own estimate, from 0 to 1, that the direct path was
    blocked. ``stamp`` is the timestamp in seconds.
    """

    robot: str
    peer: str
    stamp: float
    range: float
    sigma: float | None = None
    exchange: int | None = None
    from_antenna: str | None = None
    to_antenna: str | None = None
    nlos_probability: float | None = None

    def __post_init__(self) -> None:
        _check_pair(self.robot, self.peer)
        if not _are_usual(self.stamp, self.range):
            _check_finite(stamp=self.stamp, range=self.range)
        for name in (self.from_antenna, self.to_antenna):
            if name is not None and not valid_name(name):
                raise MeasurementError(f"not an antenna's name: {name!r}")
        if self.exchange is not None and not _is_integer(self.exchange):
            raise MeasurementError(f"exchange must be a whole number, got {self.exchange!r}")
        if self.range < 0:
            raise MeasurementError(f"range must not be negative, got {self.range}")
        if (probability := self.nlos_probability) is not None:
            _check_finite(nlos_probability=probability)
            if not 0 <= probability <= 1:
                raise MeasurementError(f"nlos_probability must be from 0 to 1, or be left out; got {probability}")
        _check_sigma(self.sigma)


@dataclass(frozen=True, slots=True)
class Bearing:
    """The direction from ``observer`` to ``target`` in radians, counterclockwise from the observer's x axis.

    The bearing of a tag is taken from the observer's antenna. If there are several, it is that of the range with the
    same timestamp. All other bearings are taken from the origin of the body frame.

    ``stamp`` is the timestamp in seconds. ``sigma`` is the standard deviation, or None for the configured one.
    """

    observer: str
    target: str
    stamp: float
    bearing: float
    sigma: float | None = None

    def __post_init__(self) -> None:
        _check_pair(self.observer, self.target)
        _check_finite(stamp=self.stamp, bearing=self.bearing)
        _check_sigma(self.sigma)


@dataclass(frozen=True, slots=True)
class Height:
    """The height ``z`` of ``robot`` above the ground plane in meters, at the time ``stamp`` in seconds.

    ``sigma`` defaults to 0.1 m. A robot that never reports a height is on the ground. Each robot may count from its own
    level, which the ranges then show.
    """

    robot: str
    stamp: float
    z: float
    sigma: float | None = None

    def __post_init__(self) -> None:
        _check_robot(self.robot)
        _check_finite(stamp=self.stamp, z=self.z)
        _check_sigma(self.sigma)


@dataclass(frozen=True, slots=True)
class RelativePose:
    """The pose of ``robot`` in the frame of ``reference``: a measurement, or a known pose if ``prior`` is true.

    ``x`` and ``y`` are in meters, ``theta`` is in radians, and ``stamp`` is in seconds.

    ``covariance`` is the upper triangle (xx, xy, xt, yy, yt, tt) for a right perturbation of the pose. A prior relative
    to ``WORLD`` is a known initial pose. It applies to the odometry that covers ``stamp``, or that begins up to 10 s
    after it.
    """

    reference: str
    robot: str
    stamp: float
    x: float
    y: float
    theta: float
    covariance: Covariance
    prior: bool = False

    def __post_init__(self) -> None:
        _check_pair(self.reference, self.robot)
        _require(self.robot != WORLD, "the world has no pose of its own; name it as the reference")
        _require(self.prior or self.reference != WORLD, "only a prior may refer to the world")
        _check_finite(stamp=self.stamp, x=self.x, y=self.y, theta=self.theta)
        check_covariance(self.covariance)


FIX_SIGMA = (0.1, 0.05)
"""The standard deviations of a fix that states none, in meters and radians."""


@restorable
@dataclass(frozen=True, slots=True)
class Fix:
    """The position (``x``, ``y``) of ``robot`` in the world frame in meters, as from a map, a dock or GNSS.

    ``stamp`` is in seconds. ``theta`` is the heading in radians, or None if it was not measured. ``antenna`` is the
    point of the body frame whose position was measured.

    ``sigma`` and ``heading_sigma`` default to 0.1 m and 0.05 rad. Instead, ``covariance`` can give the upper triangle
    in the axes of the world: (xx, xy, xt, yy, yt, tt), or (xx, xy, yy) without a heading.

    A fix up to 10 s before the robot's odometry begins is its initial pose.

    A pose that is set ``by_operator`` needs a heading. It is fused if it agrees with the estimate. If it contradicts a
    validated estimate, it is held back, and the robot's verdict is ``pose_disputed``. Any other such pose replaces the
    estimate.
    """

    robot: str
    stamp: float
    x: float
    y: float
    theta: float | None = None
    sigma: float | None = None
    heading_sigma: float | None = None
    covariance: tuple[float, ...] | None = None
    antenna: tuple[float, float] = (0.0, 0.0)
    by_operator: bool = False

    def __post_init__(self) -> None:
        _check_robot(self.robot)
        _check_finite(stamp=self.stamp, x=self.x, y=self.y)
        _require(self.theta is not None or not self.by_operator, "an operator's pose needs the heading theta")
        _require(isinstance(self.antenna, tuple) and len(self.antenna) == 2, "antenna must be a tuple (x, y) in meters")
        _check_finite(antenna_x=self.antenna[0], antenna_y=self.antenna[1])
        if self.theta is not None:
            _check_finite(theta=self.theta)
        _check_sigma(self.sigma)
        _check_sigma(self.heading_sigma, "heading_sigma")
        if self.covariance is not None:
            self._check_covariance(self.covariance)

    def _check_covariance(self, values: tuple[float, ...]) -> None:
        has_sigma = self.sigma is not None or self.heading_sigma is not None
        _require(not has_sigma, "a fix takes either sigma and heading_sigma, or a covariance; leave out one of them")
        names = ("xx", "xy", "yy") if self.theta is None else ("xx", "xy", "xt", "yy", "yt", "tt")
        is_whole = isinstance(values, tuple) and len(values) == len(names)
        _require(is_whole, f"the covariance of this fix must be a tuple ({', '.join(names)}), got {values!r:.80}")
        _require(any(values), "the covariance is zero, but no fix is exact; state its uncertainty, or leave it out")
        check_covariance(self.full_covariance)

    @property
    def full_covariance(self) -> Covariance:
        """All six entries in the axes of the world. Without a heading, ``tt`` has no meaning."""
        position = (self.sigma or FIX_SIGMA[0]) ** 2
        heading = (self.heading_sigma or FIX_SIGMA[1]) ** 2
        match self.covariance:
            case (xx, xy, xt, yy, yt, tt):
                return xx, xy, xt, yy, yt, tt
            case (xx, xy, yy):
                return xx, xy, 0.0, yy, 0.0, heading
        return position, 0.0, 0.0, position, 0.0, heading

    @property
    def order(self) -> tuple[object, ...]:
        """A sort key that begins with the timestamp."""
        heading = inf if self.theta is None else self.theta
        return self.stamp, self.robot, self.full_covariance, self.x, self.y, heading, self.antenna, self.by_operator


@dataclass(frozen=True, slots=True)
class FramePose:
    """The pose that a live robot announces for itself in the team frame. The optimization never uses it.

    Without a ``covariance``, this is the reference robot's pose in its own odometry frame. With that of a right
    perturbation, it is an estimated world pose. ``epoch`` is that of the robot's odometry.
    """

    robot: str
    stamp: float
    x: float
    y: float
    theta: float
    covariance: Covariance | None = None
    epoch: int = 0

    def __post_init__(self) -> None:
        _check_finite(stamp=self.stamp, x=self.x, y=self.y, theta=self.theta)
        if self.covariance is not None:
            check_covariance(self.covariance)


ClockKey = tuple[str, int]
"""Identifies a clock by a robot's name and epoch number. A robot that restarts without its state has a new clock."""


@dataclass(frozen=True, slots=True)
class ClockReading:
    """The timing of a message from ``peer`` to ``robot``, which is used to estimate the offset between their clocks.

    ``sent`` is in seconds on the peer's clock, and ``received`` on the robot's. ``peer_epoch`` and ``epoch`` number the
    runs of the two robots, because a restart without saved state begins a new clock.
    """

    robot: str
    epoch: int
    peer: str
    peer_epoch: int
    sent: float
    received: float

    def __post_init__(self) -> None:
        _check_pair(self.robot, self.peer)
        _check_finite(sent=self.sent, received=self.received)
        for epoch in (self.epoch, self.peer_epoch):
            if not (_is_integer(epoch) and 0 <= epoch < 2**64):
                what = f"a clock's epoch must be a whole number from 0 to 2^64, got {epoch!r}"
                raise MeasurementError(f"{what}; use the same number until the robot restarts")


Scalar = Rssi | Range | Bearing
"""A measurement of a single number between two robots. :mod:`dgorl.sensing.kinds` describes each kind."""

Movement = Odometry | Displacement
Measurement = Movement | Scalar | Height | RelativePose | YawRate | Fix
"""The union of the measurement types, for type annotations."""
_MOVEMENTS = (Odometry, Displacement)
"""The classes of ``Movement``. ``isinstance`` is faster with a tuple than with a union."""


def known_at(measurement: Measurement) -> float:
    """Return the time at which a measurement is complete: the end of its interval, or its timestamp."""
    return measurement.end if isinstance(measurement, _MOVEMENTS) else measurement.stamp


LONGEST_NAME = 64


def valid_name(name: object) -> bool:
    """Return whether a name is valid for a robot or beacon: up to 64 letters, digits, `_`, `-` and dots."""
    return isinstance(name, str) and NAME.fullmatch(name) is not None


def valid_agent_name(name: object) -> bool:
    """Return whether an agent can have this name. It is that of a robot or a tag, or ``world`` for a gateway."""
    return name == WORLD or valid_name(name)


@dataclass(frozen=True)
class Start:
    """The known pose (x, y, theta) of a robot in the world frame at the time ``stamp``."""

    stamp: float
    pose: tuple[float, float, float]

    def __post_init__(self) -> None:
        whole = isinstance(self.pose, tuple) and len(self.pose) == 3
        _require(whole, f"an initial pose must be a tuple (x, y, theta) in m and rad, got {brief(repr(self.pose))}")
        _check_finite(stamp=self.stamp, **dict(zip(("x", "y", "theta"), self.pose, strict=True)))


START_SIGMA = (0.05, 0.05, 0.017453292519943295)
"""The standard deviations of a known initial pose: 0.05 m, 0.05 m and 1°."""


def start_priors(starts: Mapping[str, Start]) -> list[RelativePose]:
    """Return known initial poses as priors relative to the world."""
    return [start_prior(robot, start) for robot, start in starts.items()]


def start_prior(robot: str, start: Start) -> RelativePose:
    """Return one known initial pose as a prior relative to the world."""
    xx, yy, tt = (sigma**2 for sigma in START_SIGMA)
    x, y, theta = start.pose
    return RelativePose(WORLD, robot, start.stamp, x, y, theta, (xx, 0.0, 0.0, yy, 0.0, tt), prior=True)

"""Converts between a robot's own measurements and the JSON lines that an agent reads.

Each line is one object whose ``type`` selects the measurement. Timestamps are in seconds on the robot's clock, and the
units are those of :mod:`dgorl.measurements`. ``docs/reference/agent.md`` lists the types.

Of two odometry lines that overlap in time, the agent uses the one that starts first. ``carried`` and ``moved`` are
never too old. Lines that overflow the input queue get one common answer.
"""

import json
from collections.abc import Callable, Collection, Mapping
from dataclasses import replace
from typing import Any, Union, get_args

import msgspec
from msgspec import UNSET, UnsetType

from dgorl.configuration import Configuration
from dgorl.errors import MeasurementError
from dgorl.io.size_limits import LINE_BYTES, json_problem
from dgorl.io.text import nearest, quoted
from dgorl.measurements import (
    LARGEST,
    WORLD,
    Bearing,
    Covariance,
    Displacement,
    Fix,
    FramePose,
    Height,
    Measurement,
    Odometry,
    Range,
    RelativePose,
    YawRate,
    known_at,
)
from dgorl.protocol.bundles.bundle import Moved
from dgorl.sensing.fixes import DOCK_SIGMA, LARGEST_HEADING, dock_fix, invalid_fix, project_gnss, variances_of
from dgorl.sensing.held_fix import HeldFix
from dgorl.sensing.kinds import KINDS, Kind, kind_of, relative_position, robots_of
from dgorl.sensing.screening import invalid_value

LONGEST_LINE = LINE_BYTES.maximum

FUTURE_LIMIT_S = 10.0
"""A timestamp more than this many seconds ahead of the robot's clock must come from another clock."""


VALUE_LIMITS = {
    "bearing": (-6.3, 6.3, "rad; is it in degrees?"),
    "yaw_rate": (-4000.0, 4000.0, "rad/s or deg/s; is it in raw counts?"),
    "range": (0.0, 1e5, "m; is it in mm?"),
    "rssi": (-150.0, 30.0, "dBm"),
}
"""The lowest and highest value that any sensor of a kind can report, and a hint about the unit."""


class InvalidValue(MeasurementError):
    """A well-formed line whose value, such as NaN, means that the sensor has no measurement.

    ``reason`` describes that value.
    """

    def __init__(self, reason: str) -> None:
        super().__init__(f"the measurement is left out: {reason}")
        self.reason = reason


class _Line(msgspec.Struct, frozen=True, tag_field="type"):
    """The base class of an agent's JSON input lines. The key ``type`` of a line selects its subclass."""


class _Odometry(_Line, frozen=True, tag="odometry", omit_defaults=True):
    start: float
    end: float
    v: float
    omega: float
    gyro_aided: bool = False


class _Displacement(_Line, frozen=True, tag="displacement", omit_defaults=True):
    start: float
    end: float
    dx: float
    dy: float
    dtheta: float
    covariance: Covariance | None = None
    gyro_aided: bool = False


class _YawRate(_Line, frozen=True, tag="yaw_rate"):
    stamp: float
    yaw_rate: float


class _Position(_Line, frozen=True, tag="position"):
    stamp: float
    peer: str
    x: float
    y: float
    covariance: tuple[float, float, float]


class _Pose(_Line, frozen=True, tag="pose"):
    stamp: float
    peer: str
    x: float
    y: float
    theta: float
    covariance: Covariance


class _Height(_Line, frozen=True, tag="height"):
    stamp: float
    z: float
    sigma: float | None = None


class _Fix(_Line, frozen=True, tag="fix", omit_defaults=True):
    """The unchecked values of a fix. With ``hold``, the agent repeats it until the robot moves."""

    stamp: float
    x: float | None = None
    y: float | None = None
    theta: float | None = None
    sigma: float | None = None
    heading_sigma: float | None = None
    covariance: tuple[float, ...] | None = None
    antenna: tuple[float, float] | None = None
    latitude: float | UnsetType | None = UNSET
    longitude: float | None = None
    hold: bool = False


class _InitialPose(_Line, frozen=True, tag="initial_pose", omit_defaults=True):
    """The unchecked values of an operator's pose. Without ``stamp``, it is the robot's present pose."""

    x: float
    y: float
    theta: float
    stamp: float | None = None
    sigma: float | None = None
    heading_sigma: float | None = None
    covariance: tuple[float, ...] | None = None
    antenna: tuple[float, float] | None = None


class _Dock(_Line, frozen=True, tag="dock"):
    stamp: float
    dock: str
    sigma: float = DOCK_SIGMA[0]
    heading_sigma: float = DOCK_SIGMA[1]


class _OdometryPose(_Line, frozen=True, tag="odometry_pose", omit_defaults=True):
    stamp: float
    x: float
    y: float
    theta: float
    first: bool = False


class FirstPose(FramePose):
    """The first pose in the odometry frame that a program sends after its start."""


class _Moved(_Line, frozen=True, tag="moved"):
    stamp: float


class Carried(_Line, frozen=True, tag="carried"):
    """The robot has been picked up at the time ``stamp``. Its odometry is invalid until it reports ``Moved``."""

    stamp: float


Notice = Moved | Carried | FramePose | HeldFix
"""The lines that are no plain measurement."""


def _line(kind: Kind) -> Any:
    """Create the class for JSON lines of one kind of measurement: timestamp, peer, value and optional fields."""
    fields: list[Any] = [("stamp", float), (kind.peer, str), (kind.fields[3], float), *kind.optional]
    return msgspec.defstruct(kind.name, fields, bases=(_Line,), frozen=True, tag=kind.name)


_SCALAR_LINES = {_line(kind): kind for kind in KINDS}

_AnyLine: Any = Union[
    (
        _Odometry,
        _Displacement,
        _YawRate,
        _Height,
        _Position,
        _Pose,
        _OdometryPose,
        _Moved,
        Carried,
        _Fix,
        _InitialPose,
        _Dock,
        *_SCALAR_LINES,
    )
]
_CLASSES = {line.__struct_config__.tag: line for line in get_args(_AnyLine)}

SENDER = "from"
"""The key with which a gateway's line names the tag or beacon that made the measurement."""
_KEYS = {line: frozenset({"type", SENDER, *line.__struct_fields__}) for line in get_args(_AnyLine)}

_VALUE_KEYS = {
    "odometry": ("v", "omega"),
    "displacement": ("dx", "dy", "dtheta"),
    "yaw_rate": ("yaw_rate",),
    "height": ("z",),
    "position": ("x", "y"),
    "pose": ("x", "y", "theta"),
    **{kind.name: (kind.fields[3],) for kind in KINDS},
}
"""The keys that hold the measured values, for each type of line."""


def read_line(
    line: bytes,
    robot: str,
    team: Collection[str],
    now: float,
    history: float,
    ahead: float = 0.0,
    configuration: Configuration | None = None,
    on_unknown_key: Callable[[str], None] = lambda _: None,
) -> Measurement | Notice | tuple[Range, Bearing]:
    """Parse a line that ``robot`` measured. A position line gives a range and a bearing.

    ``team`` holds the names of all robots, beacons and tags. Lines older than ``history`` seconds before ``now`` are
    refused. ``ahead`` is subtracted from the timestamps to bring them onto the robot's clock.

    The lines of the gateway ``world`` name their sender. ``on_unknown_key`` receives a warning for each key that is not
    used, or whose unit is doubtful.

    Raises InvalidValue if the sensor reported no measurement, and MeasurementError for any other problem.
    """
    if problem := json_problem(line):
        raise MeasurementError(f"the line is not read: {problem}")
    parsed, fields = _decode(line)
    known = _KEYS[type(parsed)]
    is_plain = type(parsed) in _FREQUENT_LINES and SENDER not in fields and known.issuperset(fields)
    if is_plain and robot != WORLD and not ahead:
        frequent = _FREQUENT_LINES[type(parsed)](parsed, robot)
        _check_peer_and_time(frequent, team, now, history)
        return frequent
    for key in sorted(fields.keys() - known):
        on_unknown_key(f"the key {quoted(key)} of {fields['type']} lines is unknown and not used{nearest(key, known)}")
    if robot == WORLD:
        robot = _sender(parsed, fields.get(SENDER), configuration or Configuration())
    elif fields.get(SENDER, robot) != robot:
        _check_own_line(fields, robot, team)
        on_unknown_key(f"the key `from` of {fields['type']} lines is not used, because this agent is no gateway")
    if isinstance(parsed, _Fix | _InitialPose) and abs(parsed.theta or 0.0) > LARGEST_HEADING:
        on_unknown_key("`theta` of a fix is more than a turn; it is read as radians, so convert it if it is in degrees")
    if isinstance(parsed, _InitialPose) and parsed.stamp is None:
        parsed = msgspec.structs.replace(parsed, stamp=now)
    elif ahead:
        parsed = _shift_timestamps(parsed, ahead)
    measured: Measurement | Notice | tuple[Range, Bearing]
    try:
        if isinstance(parsed, _Fix | _InitialPose | _Dock):
            measured = _fix(parsed, robot, configuration or Configuration())
        else:
            measured = _measured(parsed, robot)
    except ArithmeticError as error:
        raise MeasurementError(f"the values are too large or too small to compute with: {error}") from error
    first = measured[0] if isinstance(measured, tuple) else measured
    if isinstance(first, Moved | Carried) and first.stamp < now - history:  # However old it is, the pose is void.
        return type(first)(now - history)
    if isinstance(first, Notice):
        check_time(first.stamp, now, history)
    else:
        _check_peer_and_time(first, team, now, history)
    return measured


def _check_peer_and_time(measured: Measurement, team: Collection[str], now: float, history: float) -> None:
    for peer in robots_of(measured)[1:]:
        if peer not in team:
            raise MeasurementError(f"`{peer}` is not in the team file{nearest(peer, team)}")
    check_time(known_at(measured), now, history)


def check_time(stamp: float, now: float, history: float) -> None:
    """Raise MeasurementError if a timestamp in seconds does not fit the robot's clock, which shows ``now``."""
    if not now - history <= stamp <= now + FUTURE_LIMIT_S:
        where = "ahead of" if stamp > now else "behind"
        raise MeasurementError(f"stamp {stamp} is {abs(stamp - now):.1f} s {where} this robot's clock, {now:.3f} s")


def _check_own_line(fields: Mapping[str, Any], agent: str, team: Collection[str]) -> None:
    """Raise MeasurementError if ``from`` says that another member of the team made the measurement.

    Drivers also use that key for a radio's address, or for the peer from which a packet came.
    """
    name = fields[SENDER]
    if isinstance(name, str) and name in team and all(fields.get(kind.peer) != name for kind in KINDS):
        advice = "leave it out, or pass on the lines of tags with `dgorl agent --robot world`"
        raise MeasurementError(f"`from` names {quoted(name)}, but this is the agent of {agent}; {advice}")


def _sender(parsed: _Line, name: object, configuration: Configuration) -> str:
    """Return the tag or beacon that a gateway's line names. Raises MeasurementError if it may not pass that on."""
    if type(parsed) not in _SCALAR_LINES and not isinstance(parsed, _Height):
        raise MeasurementError("a gateway takes only the ranges and heights of tags; a robot needs its own agent")
    if not isinstance(name, str):
        raise MeasurementError("a gateway's line needs `from`: the name of the tag or anchor that measured, as text")
    if name not in configuration.beacons and configuration.odometry.get(name) != "none":
        hint = nearest(name, [*configuration.tags, *configuration.beacons])
        raise MeasurementError(f"`from` names {quoted(name)}, which is no tag or beacon of the team file{hint}")
    return name


def line_of(measurement: Measurement | Notice, sender: str | None = None) -> bytes:
    """Return the JSON line for a measurement, without a line break. This is the inverse of :func:`read_line`.

    The field ``epoch`` of odometry is omitted, because the agent assigns it. A line for a gateway needs its ``sender``.
    Raises MeasurementError for a known initial pose.
    """
    match measurement:
        case Odometry(_, start, end, v, omega, _, gyro_aided):
            parsed: _Line = _Odometry(start, end, v, omega, gyro_aided)
        case Displacement(_, start, end, dx, dy, dtheta, covariance, _, gyro_aided):
            parsed = _Displacement(start, end, dx, dy, dtheta, covariance, gyro_aided)
        case YawRate(_, stamp, yaw_rate):
            parsed = _YawRate(stamp, yaw_rate)
        case Height(_, stamp, z, sigma):
            parsed = _Height(stamp, z, sigma)
        case Fix():
            return fix_line(measurement)
        case HeldFix(fix):
            return fix_line(fix, hold=True)
        case FramePose(_, stamp, x, y, theta):
            parsed = _OdometryPose(stamp, x, y, theta, isinstance(measurement, FirstPose))
        case Moved(stamp):
            parsed = _Moved(stamp)
        case Carried():
            parsed = measurement
        case RelativePose(_, peer, stamp, x, y, theta, spread, False):
            parsed = _Pose(stamp, peer, x, y, theta, spread)
        case RelativePose():
            raise MeasurementError("a known initial pose has no input line; put it under `start` in the team file")
        case _:
            line = next(line for line, kind in _SCALAR_LINES.items() if kind is kind_of(measurement))
            _, _, stamp, *rest = kind_of(measurement).values(measurement)
            parsed = line(stamp, robots_of(measurement)[1], *rest)
    fields = parsed if sender is None else msgspec.to_builtins(parsed) | {SENDER: sender}
    return msgspec.json.encode(fields).replace(b',"nlos_probability":null', b"")


def _decode(line: bytes) -> tuple[_Line, dict[str, Any]]:
    """Return the content of a line, and all of its keys with their values."""
    try:  # Unlike msgspec, json reads the NaN and Infinity that Python drivers write for a failed measurement.
        fields = json.loads(line.decode("utf-8-sig"))
    except ValueError as error:
        raise MeasurementError(f"the JSON is malformed or truncated: {error}") from error
    line_class = _AnyLine
    if isinstance(fields, dict) and isinstance(name := fields.get("type"), str):
        line_class = _CLASSES.get(name, _AnyLine)  # Converting to the whole union takes ten times as long.
        for key in _VALUE_KEYS.get(name, ()):
            if key in fields and isinstance(fields[key], float | None):
                _require_valid(name, fields[key])
    try:
        parsed: _Line = msgspec.convert(fields, line_class)
        msgspec.json.encode(parsed)  # The json module also accepts strings that are not valid Unicode.
    except (msgspec.MsgspecError, ValueError, OverflowError) as error:
        raise MeasurementError(str(error)) from error
    return parsed, fields


def _require_valid(kind: str, value: float | None) -> None:
    if reason := invalid_value(kind, value):
        raise InvalidValue(reason)


def _require_possible(kind: str, key: str, value: float) -> None:
    least, most, unit = VALUE_LIMITS.get(kind, (-LARGEST, LARGEST, ""))
    if not least <= value <= most:
        raise MeasurementError(f"{key} cannot be {value:g} {unit}")


def _shift_timestamps(parsed: _Line, ahead: float) -> _Line:
    """Return the line with ``ahead`` seconds subtracted from its timestamps."""
    stamps = {name: getattr(parsed, name) - ahead for name in ("start", "end", "stamp") if hasattr(parsed, name)}
    return msgspec.structs.replace(parsed, **stamps)


def fix_line(fix: Fix, *, hold: bool = False, is_gnss: bool = False) -> bytes:
    """Return the JSON line of a fix. With ``is_gnss``, its x and y are the latitude and the longitude."""
    antenna = fix.antenna if any(fix.antenna) else None
    if fix.by_operator and fix.theta is not None:
        spreads = fix.sigma, fix.heading_sigma, fix.covariance
        return msgspec.json.encode(_InitialPose(fix.x, fix.y, fix.theta, fix.stamp, *spreads, antenna))
    line = _Fix(fix.stamp, fix.x, fix.y, fix.theta, fix.sigma, fix.heading_sigma, fix.covariance, antenna, hold=hold)
    if is_gnss:
        line = msgspec.structs.replace(line, x=None, y=None, latitude=fix.x, longitude=fix.y)
    return msgspec.json.encode(line)


def dock_line(dock: str, stamp: float) -> bytes:
    """Return the JSON line that says that the robot stands in a dock at ``stamp`` seconds."""
    return msgspec.json.encode(_Dock(stamp, dock))


def _fix(line: _Fix | _InitialPose | _Dock, robot: str, configuration: Configuration) -> Fix | HeldFix:
    if robot in configuration.tags:
        raise MeasurementError(f"{robot} is a tag, and only a robot with odometry can use fixes; leave them out")
    if isinstance(line, _Dock):
        fix = dock_fix(robot, line.stamp, line.dock, configuration)
        return HeldFix(replace(fix, sigma=line.sigma, heading_sigma=line.heading_sigma))
    antenna = line.antenna or (0.0, 0.0)
    if isinstance(line, _InitialPose):
        assert line.stamp is not None
        spreads = line.sigma, line.heading_sigma
        if reason := invalid_fix((line.x, line.y), (*spreads, *variances_of(line.covariance)), is_gnss=False):
            raise InvalidValue(reason)
        return Fix(robot, line.stamp, line.x, line.y, line.theta, *spreads, line.covariance, antenna, by_operator=True)
    is_gnss = line.latitude is not UNSET and line.x is None
    position: tuple[Any, Any] = (line.latitude, line.longitude) if is_gnss else (line.x, line.y)
    heading_sigma = None if line.theta is None else line.heading_sigma
    if reason := invalid_fix(position, (line.sigma, heading_sigma, *variances_of(line.covariance)), is_gnss=is_gnss):
        raise InvalidValue(reason)
    fix = Fix(robot, line.stamp, *position, line.theta, line.sigma, heading_sigma, line.covariance, antenna)
    if is_gnss:
        fix = project_gnss(fix, configuration)
    return HeldFix(fix) if line.hold else fix


def _measured(parsed: _Line, robot: str) -> Measurement | Notice | tuple[Range, Bearing]:
    match parsed:
        case _Displacement():
            motion = parsed.dx, parsed.dy, parsed.dtheta
            return Displacement(
                robot, parsed.start, parsed.end, *motion, parsed.covariance, gyro_aided=parsed.gyro_aided
            )
        case _Position():
            return relative_position(robot, parsed.peer, parsed.stamp, parsed.x, parsed.y, parsed.covariance)
        case _Pose():
            return RelativePose(robot, parsed.peer, parsed.stamp, parsed.x, parsed.y, parsed.theta, parsed.covariance)
        case _Height():
            return Height(robot, parsed.stamp, parsed.z, parsed.sigma)
        case _OdometryPose():
            pose_type = FirstPose if parsed.first else FramePose
            return pose_type(robot, parsed.stamp, parsed.x, parsed.y, parsed.theta)
        case _Moved() | Carried():
            if not abs(parsed.stamp) <= LARGEST:
                raise MeasurementError(f"stamp must be a time in seconds, got {parsed.stamp}")
            return parsed if isinstance(parsed, Carried) else Moved(parsed.stamp)
    return _FREQUENT_LINES[type(parsed)](parsed, robot)


def _odometry(parsed: _Odometry, robot: str) -> Odometry:
    return Odometry(robot, parsed.start, parsed.end, parsed.v, parsed.omega, 0, parsed.gyro_aided)


def _yaw_rate(parsed: _YawRate, robot: str) -> YawRate:
    _require_possible("yaw_rate", "yaw_rate", parsed.yaw_rate)
    return YawRate(robot, parsed.stamp, parsed.yaw_rate)


def _scalar(parsed: _Line, robot: str) -> Measurement:
    kind = _SCALAR_LINES[type(parsed)]
    stamp, peer, *rest = msgspec.structs.astuple(parsed)
    _require_valid(kind.name, rest[0])
    _require_possible(kind.name, kind.fields[3], rest[0])
    return kind.measured(robot, peer, stamp, *rest)


_FREQUENT_LINES: Mapping[type, Callable[[Any, str], Measurement]] = {
    _Odometry: _odometry,
    _YawRate: _yaw_rate,
    **dict.fromkeys(_SCALAR_LINES, _scalar),
}
"""The converters of the lines that arrive by the hundred each second. :func:`read_line` has a shortcut for them."""

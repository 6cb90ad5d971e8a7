"""Encodes bundles as MessagePack without any loss of precision.

Timestamps and peer names are stored once, in tables, and rows refer to them by index. Whole numbers are written as
integers, and all others as float64. The body is an array of these fields, without any empty tables at its end:

0-5   Team, robot, epoch, sequence number, trajectory segment, creation time
6, 7  The tables of timestamps and of names
8     Twists: start, end, v, omega
9     Displacements: start, end, dx, dy, dtheta, optional covariance
10    RSSI: transmitter, timestamp, dBm
11    Ranges: peer, timestamp, range, and optionally sigma, exchange, both antennas and the NLOS probability
12    Bearings: target, timestamp, bearing, optional sigma
13    Clock samples: peer, its epoch, its send time, own receive time
14    Heights: timestamp, z, optional sigma
15    Relative poses: peer, timestamp, x, y, theta, covariance
16    Gyro-aided rows: indices into the twists, followed by the displacements
17    Senders, only from the gateway: the tag or beacon that made each row of the fields 10, 11, 12 and 14
18    Fixes: timestamp, x, y, and optionally theta, both sigmas, covariance, antenna and whether an operator has set it
19    The time of the last motion, with ``motion.stays_when_off``, if the odometry begins at rest

The author's pose in the team frame is appended to the table of timestamps. Infinity marks the end of the timestamps,
and the time of the pose, x, y and theta follow. The reference robot sends its odometry pose in every bundle.
A world pose is sent every 2 s, and six covariance values follow it.
"""

from collections.abc import Iterable
from dataclasses import dataclass
from itertools import chain
from math import copysign, inf
from typing import Annotated, Any

import msgspec
from msgspec import Meta

from dgorl.errors import MeasurementError
from dgorl.measurements import (
    LARGEST,
    WORLD,
    ClockReading,
    Covariance,
    Displacement,
    Fix,
    FramePose,
    Height,
    Measurement,
    Movement,
    Odometry,
    Range,
    RelativePose,
    known_at,
)
from dgorl.protocol.bundles.bundle import Bundle, Sealed, segment_epoch
from dgorl.protocol.bundles.envelope import (
    OVERHEAD,
    Reason,
    Rejected,
    decode,
    unwrap,
    verify,
    version_of,
    wrap,
)
from dgorl.protocol.bundles.keys import Roster, Signer
from dgorl.sensing.kinds import KINDS, Kind, kind_of, robots_of, values_of

PURPOSE = "bundle"

BUNDLE_VERSION = 6
"""The format version of bundles. Earlier versions only lack fields, so one decoder reads all of them."""

ROWS = 1024
"""The largest number of rows of one kind in a bundle."""

NAMES = 256
"""The largest number of peers that a bundle may name."""

HEAD_BYTES, SCALAR_ROW_BYTES, ROW_BYTES = 256, 64, 140
"""Upper bounds on the size of a bundle's fixed fields, of a scalar or clock sample, and of any other measurement.

They include the timestamps, but not the text of names.
"""

BITS_64 = 2**64
NUMBERS = 2**53
"""The exclusive upper limit of sequence numbers."""


@dataclass(frozen=True, slots=True)
class SizeLimits:
    """The largest sizes that a robot accepts from the network."""

    bundle: int = 8192
    """The size of a signed bundle in bytes."""
    message: int = 32768
    """The size of a message in bytes."""


LIMITS = SizeLimits()

Index = Annotated[int, Meta(ge=0, le=4 * ROWS)]
Whole = Annotated[int, Meta(ge=0)]
Text = Annotated[str, Meta(max_length=64)]
Many = Meta(max_length=ROWS)


class _Displacement(msgspec.Struct, array_like=True, frozen=True, forbid_unknown_fields=True, gc=False):
    start: Index
    end: Index
    dx: float
    dy: float
    dtheta: float
    covariance: Covariance | None = None


class _Height(msgspec.Struct, array_like=True, frozen=True, forbid_unknown_fields=True, gc=False):
    stamp: Index
    z: float
    sigma: float | None = None


class _Fix(msgspec.Struct, array_like=True, frozen=True, forbid_unknown_fields=True, gc=False):
    stamp: Index
    x: float
    y: float
    theta: float | None = None
    sigma: float | None = None
    heading_sigma: float | None = None
    covariance: Annotated[tuple[float, ...], Meta(max_length=6)] | None = None
    antenna: tuple[float, float] = (0.0, 0.0)
    by_operator: bool = False


class Body(msgspec.Struct, array_like=True, frozen=True, forbid_unknown_fields=True):
    """A decoded bundle of measurements whose values are not checked yet.

    The fields in ``TABLES`` follow these, and may be omitted if empty. Measurements refer to ``stamps`` and ``names``
    by index.
    """

    team: Text
    robot: Text
    epoch: Whole
    sequence: Whole
    track: Whole
    cut: float
    stamps: Annotated[list[float], Meta(max_length=4 * ROWS)] = []
    names: Annotated[list[Text], Meta(max_length=NAMES)] = []
    twists: Annotated[list[tuple[Index, Index, float, float]], Many] = []
    displacements: Annotated[list[_Displacement], Many] = []


def _table(kind: Kind) -> tuple[str, Any, list[Any]]:
    """Return the msgspec field definition with which one kind of measurement is serialized.

    Each measurement is a row of peer, timestamp, value and optional fields.
    """
    row: Any = msgspec.defstruct(
        kind.name,
        [("peer", Index), ("stamp", Index), (kind.fields[3], float), *kind.optional],
        array_like=True, frozen=True, forbid_unknown_fields=True, gc=False,
    )  # fmt: skip
    return kind.plural, Annotated[list[row], Many], []


_CLOCKS: tuple[str, Any, list[Any]] = "clocks", Annotated[list[tuple[Index, Whole, float, float]], Many], []
_HEIGHTS: tuple[str, Any, list[Any]] = "heights", Annotated[list[_Height], Many], []
_Pose = tuple[Index, Index, float, float, float, Covariance]
_POSES: tuple[str, Any, list[Any]] = "poses", Annotated[list[_Pose], Many], []
_GYRO_AIDED: tuple[str, Any, list[Any]] = "gyro_aided", Annotated[list[Index], Many], []
"""Indices of the gyro-aided odometry rows. Twists are counted first, then displacements."""
_SENDERS: tuple[str, Any, list[Any]] = "senders", Annotated[list[Index], Meta(max_length=4 * ROWS)], []
"""In the gateway's bundles, the name that made each of the ``readings`` and then each of the heights."""
_FIXES: tuple[str, Any, list[Any]] = "fixes", Annotated[list[_Fix], Many], []
_MOVED_AT: tuple[str, Any, list[Any]] = "moved_at", Annotated[list[float], Meta(max_length=1)], []
_FIELDS = [
    *map(_table, KINDS[:3]),
    _CLOCKS,
    _HEIGHTS,
    _POSES,
    _GYRO_AIDED,
    _SENDERS,
    _FIXES,
    _MOVED_AT,
    *map(_table, KINDS[3:]),
]
TABLES = tuple(name for name, _, _ in _FIELDS)
"""The names of the tables that follow the odometry, in wire order. A new table must be appended."""

_whole: Any = msgspec.defstruct(
    "Whole", _FIELDS, bases=(Body,), array_like=True, frozen=True, forbid_unknown_fields=True
)
_bodies: msgspec.msgpack.Decoder[Body] = msgspec.msgpack.Decoder(_whole)


def seal(bundle: Bundle, signer: Signer) -> Sealed:
    """Encode and sign a bundle."""
    return Sealed(wrap(PURPOSE, encode(bundle), signer, BUNDLE_VERSION), bundle)


def unwrap_bundle(data: bytes, largest: int) -> tuple[bytes, bytes]:
    """Return the unverified signature and the body of a bundle of any known format version. Raises Rejected."""
    return unwrap(data, largest, BUNDLE_VERSION)


def open_sealed(data: bytes, roster: Roster, limits: SizeLimits = LIMITS) -> Sealed:
    """Verify and decode a signed bundle. Raises Rejected if any part of it is invalid."""
    return Sealed(data, content(_verified_body(data, roster, limits), roster))


def open_stored(data: bytes, roster: Roster) -> Sealed:
    """Verify and decode a bundle that was accepted earlier. It may have measured devices that have left the team.

    Raises Rejected if it is damaged, or if its author or its key is not in the roster.
    """
    return Sealed(data, _valid_bundle(_verified_body(data, roster, LIMITS)))


def _verified_body(data: bytes, roster: Roster, limits: SizeLimits) -> Body:
    signature, text = unwrap_bundle(data, limits.bundle)
    body = peek(text, roster)
    verify(PURPOSE, body.robot, signature, text, roster, version_of(data))
    return body


def reopen(data: bytes) -> Sealed:
    """Decode a signed bundle that has already been verified."""
    return Sealed(data, _bundle(decode(_bodies, unwrap_bundle(data, len(data))[1])))


def peek(text: bytes, roster: Roster) -> Body:
    """Decode the bytes of a bundle without checking its signature.

    Raises Rejected if malformed or from another team.
    """
    body = decode(_bodies, text)
    if body.team != roster.team:
        raise Rejected(Reason.TEAM, f"the data is for team `{body.team}`, but this team is `{roster.team}`")
    if body.robot not in roster:
        raise Rejected(Reason.UNKNOWN, f"`{body.robot}` is not in the team file")
    if not (max(body.epoch, body.track) < BITS_64 and body.sequence < NUMBERS):
        raise Rejected(
            Reason.MALFORMED, "the epoch, segment or sequence number is too large; check the sender's software"
        )
    return body


def content(body: Body, roster: Roster) -> Bundle:
    """Build the measurements of a decoded bundle. Raises Rejected for an impossible value or an unknown robot."""
    bundle = _valid_bundle(body)
    _check_names(bundle, body.names, roster)
    return bundle


def names_only_members(bundle: Bundle, roster: Roster) -> bool:
    """Return whether a robot with this roster would accept all names in a bundle."""
    try:
        _check_names(bundle, peers(bundle), roster)
    except Rejected:
        return False
    return True


def _check_names(bundle: Bundle, names: Iterable[str], roster: Roster) -> None:
    clocks = {reading.peer for reading in bundle.clocks}
    for name in names:
        if not (name in roster if name in clocks else roster.measurable(name)):
            raise Rejected(Reason.UNKNOWN, f"{bundle.robot} measured `{name}`, which is not in the team file")
    if WORLD in clocks and any(WORLD in robots_of(m) for m in bundle.measurements):
        raise Rejected(Reason.UNKNOWN, f"{bundle.robot} measured `{WORLD}`, which has no radio")
    if bundle.robot == WORLD and not roster.passive.issuperset(robots_of(m)[0] for m in bundle.measurements):
        raise Rejected(Reason.SENDER, "the gateway may pass on only the measurements of tags and beacons")


def _valid_bundle(body: Body) -> Bundle:
    try:
        bundle = _bundle(body)
    except (MeasurementError, IndexError) as error:
        raise Rejected(Reason.MALFORMED, str(error)) from error
    if not -LARGEST <= bundle.cut <= LARGEST:
        raise Rejected(Reason.MALFORMED, "the bundle's creation time is invalid")
    if bundle.moved_at is not None and not abs(bundle.moved_at) <= LARGEST:
        raise Rejected(Reason.MALFORMED, "the time of the robot's last motion is invalid")
    if max(map(known_at, bundle.measurements), default=-inf) > bundle.cut:
        raise Rejected(Reason.MALFORMED, "a measurement is later than the bundle's creation time")
    return bundle


def size(bundle: Bundle) -> int:
    """Return an upper bound on the size of the signed bundle in bytes."""
    return len(encode(bundle)) + OVERHEAD


def fits(bundle: Bundle, limit: int) -> bool:
    """Return whether the :func:`size` of a bundle is at most ``limit`` bytes. A small one is not encoded for that."""
    return estimate_size(bundle) <= limit or size(bundle) <= limit


def estimate_size(bundle: Bundle) -> int:
    """Return a number of bytes that is at least the :func:`size` of a bundle."""
    ranges = [m for m in bundle.readings if isinstance(m, Range)]
    antennas = [name for m in ranges if m.from_antenna or m.to_antenna for name in (m.from_antenna, m.to_antenna)]
    names = [bundle.team, bundle.robot, *peers(bundle), *filter(None, antennas)]
    text = len(msgspec.msgpack.encode(names))
    scalars = len(bundle.readings) + len(bundle.clocks)
    others = len(bundle.measurements) - len(bundle.readings)
    return OVERHEAD + HEAD_BYTES + text + SCALAR_ROW_BYTES * scalars + ROW_BYTES * others


def encode(bundle: Bundle) -> bytes:
    """Return a bundle's measurements and header as MessagePack, without a signature."""
    stamps = _Table(chain.from_iterable(_stamps(m) for m in bundle.measurements))
    names = {name: index for index, name in enumerate(sorted(peers(bundle)))}
    twists = [
        [stamps[m.start], stamps[m.end], short(m.v), short(m.omega)] for m in bundle.odometry if isinstance(m, Odometry)
    ]
    displacements = [
        _trimmed(
            [stamps[m.start], stamps[m.end], *map(short, (m.dx, m.dy, m.dtheta))],
            [m.covariance and [short(value) for value in m.covariance]],
        )
        for m in bundle.odometry
        if isinstance(m, Displacement)
    ]
    by_table: dict[str, list[Any]] = {name: [] for name in TABLES}
    for m in bundle.readings:
        values, peer = values_of(m), names[robots_of(m)[1]]
        rest = [short(value) if isinstance(value, float) else value for value in values[4:]]
        row = _trimmed([peer, stamps[values.stamp], short(values.value)], rest)
        by_table[kind_of(m).plural].append(row)
    by_table["clocks"] = [[names[c.peer], c.peer_epoch, short(c.sent), short(c.received)] for c in bundle.clocks]
    by_table["heights"] = [
        _trimmed([stamps[m.stamp], short(m.z)], [None if m.sigma is None else short(m.sigma)]) for m in bundle.heights
    ]
    by_table["poses"] = [
        [names[p.robot], stamps[p.stamp], *map(short, (p.x, p.y, p.theta)), [short(value) for value in p.covariance]]
        for p in bundle.poses
    ]
    by_table["fixes"] = [_fix_row(fix, stamps[fix.stamp]) for fix in bundle.fixes]
    by_table["moved_at"] = [] if bundle.moved_at is None else [short(bundle.moved_at)]
    rows = sorted(bundle.odometry, key=lambda row: isinstance(row, Displacement))
    by_table["gyro_aided"] = [index for index, row in enumerate(rows) if row.gyro_aided]
    if bundle.robot == WORLD:
        in_order = sorted(bundle.readings, key=lambda m: KINDS.index(kind_of(m)))
        by_table["senders"] = [names[robots_of(m)[0]] for m in (*in_order, *bundle.heights)]
    head = [bundle.team, bundle.robot, bundle.epoch, bundle.sequence, bundle.track, short(bundle.cut)]
    tables = [
        [*stamps.values, *_frame_values(bundle.frame_pose)],
        list(names),
        twists,
        displacements,
        *by_table.values(),
    ]
    return msgspec.msgpack.encode(_trimmed(head, tables))


def _fix_row(fix: Fix, stamp_index: int) -> list[Any]:
    optional = [None if value is None else short(value) for value in (fix.theta, fix.sigma, fix.heading_sigma)]
    covariance = fix.covariance and list(map(short, fix.covariance))
    antenna = list(map(short, fix.antenna)) if any(fix.antenna) or fix.by_operator else None
    rest = [*optional, covariance, antenna, fix.by_operator or None]
    return _trimmed([stamp_index, short(fix.x), short(fix.y)], rest)


def _frame_values(pose: FramePose | None) -> list[float]:
    """Return the numbers that follow the timestamps: infinity, and then the time, pose and covariance, if any."""
    if pose is None:
        return []
    return [inf, *map(short, (pose.stamp, pose.x, pose.y, pose.theta, *(pose.covariance or ())))]


def _frame_pose(body: Body, epoch: int) -> FramePose | None:
    """Return the pose that follows a bundle's timestamps. Other numbers of values are left to later releases."""
    values: list[Any] = body.stamps[body.stamps.index(inf) + 1 :] if inf in body.stamps else []
    if len(values) not in (4, 10):
        return None
    stamp, x, y, theta, *covariance = values
    return FramePose(body.robot, stamp, x, y, theta, tuple(covariance) or None, epoch)


def short(value: float) -> float | int:
    """Return a whole number as an int, which encodes shorter. Other values, including -0.0, stay floats."""
    value = float(value)
    whole = value.is_integer() and abs(value) < 2**53 and (value != 0 or copysign(1.0, value) > 0)
    return int(value) if whole else value


def _bundle(body: Body) -> Bundle:
    me, epoch = body.robot, segment_epoch(body.epoch, body.track)
    t, names = body.stamps, body.names
    by_table = {name: getattr(body, name) for name in TABLES}
    aided = set(by_table["gyro_aided"])
    count = sum(len(by_table[name]) for name in (*(kind.plural for kind in KINDS), "heights"))
    if len(by_table["senders"]) != (count if me == WORLD else 0):
        raise MeasurementError("the gateway must name the sender of each measurement, and no robot may do so")
    senders = (names[index] for index in by_table["senders"])
    twists = (Odometry(me, t[s], t[e], v, omega, epoch, k in aided) for k, (s, e, v, omega) in enumerate(body.twists))
    displacements = (
        Displacement(me, t[d.start], t[d.end], d.dx, d.dy, d.dtheta, d.covariance, epoch, k in aided)
        for k, d in enumerate(body.displacements, len(body.twists))
    )
    readings = (
        kind.measured(next(senders, me), names[peer], t[stamp], *values)
        for kind in KINDS
        for peer, stamp, *values in map(msgspec.structs.astuple, by_table[kind.plural])
    )
    return Bundle(
        body.team,
        me,
        body.epoch,
        body.sequence,
        body.track,
        body.cut,
        (*twists, *displacements),
        tuple(readings),
        tuple(ClockReading(me, body.epoch, names[peer], *rest) for peer, *rest in by_table["clocks"]),
        tuple(Height(next(senders, me), t[m.stamp], m.z, m.sigma) for m in by_table["heights"]),
        tuple(RelativePose(me, names[peer], t[stamp], *values) for peer, stamp, *values in by_table["poses"]),
        _frame_pose(body, epoch),
        tuple(Fix(me, t[stamp], *values) for stamp, *values in map(msgspec.structs.astuple, by_table["fixes"])),
        next(iter(by_table["moved_at"]), None),
    )


class _Table:
    """The distinct timestamps of a bundle, in order. It distinguishes -0.0 from 0.0."""

    def __init__(self, stamps: Iterable[float]) -> None:
        distinct = sorted({(float(stamp), copysign(1.0, stamp)) for stamp in stamps})
        self.values = [short(stamp) for stamp, _ in distinct]
        self._index = {key: index for index, key in enumerate(distinct)}

    def __getitem__(self, stamp: float) -> int:
        return self._index[float(stamp), copysign(1.0, stamp)]


def peers(bundle: Bundle) -> set[str]:
    """Return the names of the other robots and beacons that a bundle refers to."""
    measured = {robots_of(m)[1] for m in (*bundle.readings, *bundle.poses)}
    if bundle.robot == WORLD:
        measured |= {robots_of(m)[0] for m in bundle.measurements}
    return measured | {reading.peer for reading in bundle.clocks}


def _stamps(m: Measurement) -> tuple[float, ...]:
    return (m.start, m.end) if isinstance(m, Movement) else (m.stamp,)


def _trimmed(head: list[Any], rest: list[Any]) -> list[Any]:
    """Join two lists, omitting empty items at the end."""
    while rest and (rest[-1] is None or rest[-1] == []):
        rest = rest[:-1]
    return head + rest

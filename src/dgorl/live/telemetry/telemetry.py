"""The bulletin, a short signed telemetry message that an agent sends to monitors at each update.

Values are rounded to millimeters, milliradians and thousandths. The exact estimate is available only on the robot
itself, in the lines of :mod:`dgorl.live.telemetry.report`.
"""

from collections.abc import Mapping
from dataclasses import dataclass, field
from itertools import chain, islice
from math import isfinite, sqrt
from statistics import median
from typing import Annotated

import msgspec
from msgspec import Meta

import dgorl
from dgorl.estimate import LinkState, Status, WorldCandidate, WorldStatus
from dgorl.live.gossip.messages import Head
from dgorl.live.telemetry.report import Clock, Hypothesis, Peer, Pose, Report, Sensors, TrafficTotals, Upper
from dgorl.live.transport.transport import TELEMETRY, Losses
from dgorl.measurements import LARGEST, valid_agent_name
from dgorl.protocol.bundles.envelope import Reason, Rejected, decode, unwrap, verify, wrap
from dgorl.protocol.bundles.keys import Roster, Signer
from dgorl.protocol.bundles.wire import BITS_64, Text, short
from dgorl.sensing.range_offsets import find_biased_radio

BULLETIN_INTERVAL_S = 0.4
"""The shortest interval between two telemetry messages in seconds."""
NAME_LENGTH = 64
"""The largest number of characters in a name."""
MOST_HYPOTHESES = 4
"""The largest number of hypotheses that are sent for an ambiguous peer."""
REASON_LENGTH = 200
"""The largest number of characters in a reason."""
NAMES = 512
"""The largest number of items in any list."""
LARGEST_TELEMETRY = 2**17
"""The size limit of a telemetry message in bytes. It is enough for 64 ambiguous peers."""
FARTHEST = 10**9
"""Lengths in millimeters and angles in milliradians are clipped to this magnitude."""

NORMAL_RANGES = {"range_bias": (-0.15, 0.15), **dict.fromkeys(("speed_scale", "turn_scale"), (0.9, 1.1))}
"""The normal range of each calibration parameter. A robot reports its own parameters that lie outside it."""

Small = Annotated[int, Meta(ge=-FARTHEST, le=FARTHEST)]
Words = Annotated[str, Meta(max_length=REASON_LENGTH)]
Names = Annotated[list[Text], Meta(max_length=NAMES)]
_Spread = tuple[Small, Small, Small, Small, Small, Small]
"""The standard deviations of x, y (mm) and theta (mrad), and the correlations xy, xt, yt in thousandths."""


_Rates = tuple[Small | None, Small | None, Small | None]
"""Bytes per second: payload sent, payload received, and all data sent including headers."""


class _Hypothesis(msgspec.Struct, array_like=True, frozen=True, forbid_unknown_fields=True):
    probability: Small
    pose: tuple[Small, Small, Small]
    spread: _Spread


class _Peer(msgspec.Struct, array_like=True, frozen=True, forbid_unknown_fields=True):
    robot: Text
    status: Status
    probability: Small
    age: float | None
    best: _Hypothesis | None
    reason: Words = ""
    resolve_by: Words = ""
    hypotheses: Annotated[list[_Hypothesis], Meta(max_length=MOST_HYPOTHESES)] = []


class _Bulletin(Head, frozen=True):
    version: Text
    peers: Annotated[list[_Peer], Meta(max_length=NAMES)]
    clocks: Annotated[list[tuple[Text, float, float, float]], Meta(max_length=NAMES)]
    losses: Annotated[list[tuple[Text, Small]], Meta(max_length=NAMES)]
    rates: _Rates
    rejected: Annotated[list[tuple[Text, int]], Meta(max_length=NAMES)]
    present: Names
    tick: Small
    odd: Annotated[list[tuple[Text, float]], Meta(max_length=len(NORMAL_RANGES))] = msgspec.field(default_factory=list)


_bulletins = msgspec.msgpack.Decoder(_Bulletin)


@dataclass(frozen=True)
class Telemetry:
    """A decoded telemetry message: the estimates and statistics of ``robot`` at ``stamp`` seconds on its own clock.

    ``version`` is its version of dgorl. ``peers``, ``clocks``, ``losses``, ``rejected`` and ``present`` are as in its
    Report. ``sent``, ``received`` and ``wire`` are in bytes per second, and None in the first message. ``tick`` is the
    CPU time of an update in seconds. ``odd`` holds its calibration parameters that are outside the normal range.

    ``detailed`` names the peers whose reason code and velocity are known, and ``links`` gives the state of the robot's
    ranging links by peer. They and ``stalled`` come from a second message, and are empty or False if that was lost.
    """

    robot: str
    epoch: int
    stamp: float
    number: int
    configuration: bytes
    version: str
    peers: Mapping[str, Peer]
    clocks: Mapping[str, Clock]
    losses: Mapping[str, float]
    sent: int | None
    received: int | None
    wire: int | None
    rejected: Mapping[str, int]
    present: frozenset[str]
    tick: float
    odd: Mapping[str, float]
    detailed: frozenset[str] = frozenset()
    links: Mapping[str, LinkState] = field(default_factory=dict)
    stalled: bool = False
    silent_radios: frozenset[str] = frozenset()
    """The robots and beacons whose radios this robot reports as silent, also from the second message."""
    wrong_fixes: Mapping[str, float] = field(default_factory=dict)
    """For each robot whose fixes the team contradicts, the time in seconds since which it does."""
    world_pose: tuple[float, ...] | None = None
    """The sender's x, y and heading in the world frame, and the standard deviation of its position."""
    lateness: float = 0.0
    """The seconds by which the estimate was late when it was sent, or 0 if it was on time."""
    overloaded: bool = False
    site_map: str | None = None
    """The hash of the sender's site map or ``none``, unless the second message was lost."""
    world_status: WorldStatus | None = None
    """The status of the verdict on the sender's world pose."""
    world_candidates: tuple[WorldCandidate, ...] = ()
    """The likeliest candidates of a sender that is searched for on the site map, without the heading's correlations."""


class TelemetryWriter:
    """Encodes and signs the short telemetry messages that one robot sends to monitors."""

    def __init__(self, team: str, robot: str, epoch: int, configuration: bytes, signer: Signer) -> None:
        self._head = team, robot, epoch
        self._configuration, self._signer = configuration, signer
        self._number = 0
        self._before: tuple[float, TrafficTotals] | None = None
        self._odd: list[tuple[str, float]] = []

    def head(self, now: float) -> Head:
        """Return the header of the latest telemetry message, which was written at ``now`` seconds."""
        return Head(*self._head, short(now), self._number, self._configuration)

    def due(self, report: Report, losses: Mapping[str, float], now: float) -> bytes | None:
        """Encode a report as a signed telemetry message, or return None if it is too soon to send another."""
        if report.calibration is not None:
            self._odd = _unusual_calibration(report.calibration, report.robot)
        if self._before is not None and now - self._before[0] < BULLETIN_INTERVAL_S:
            return None
        self._number = (self._number + 1) % Losses.MODULUS
        rates = _rates(self._before, now, report.traffic)
        self._before = now, report.traffic
        body = _Bulletin(
            *self._head,
            short(now),
            self._number,
            self._configuration,
            dgorl.__version__,
            [_peer(name, peer) for name, peer in islice(report.peers.items(), NAMES)],
            [(name, clock.offset, clock.drift, clock.sigma) for name, clock in report.clocks.items()],
            [(name, to_small(1e3 * share)) for name, share in losses.items()],
            rates,
            [(reason[:NAME_LENGTH], count) for reason, count in report.rejected.items()][:NAMES],
            [name for name in report.present if len(name) <= NAME_LENGTH][:NAMES],
            to_small(1e6 * report.tick_s),
            self._odd,
        )
        return wrap(TELEMETRY, msgspec.msgpack.encode(body), self._signer)


def read_telemetry(payload: bytes, sender: str, roster: Roster) -> Telemetry:
    """Verify and decode a telemetry message of ``sender``, even with another team file. Raises Rejected if invalid."""
    signature, data = unwrap(payload, LARGEST_TELEMETRY)
    body = decode(_bulletins, data)
    check_head(body, sender, roster)
    verify(TELEMETRY, sender, signature, data, roster)
    named = chain((peer.robot for peer in body.peers), body.present, (n for n, *_ in chain(body.clocks, body.losses)))
    if not all(map(valid_agent_name, named)):
        raise Rejected(Reason.MALFORMED, "the message contains an invalid robot name")
    ages = (peer.age for peer in body.peers if peer.age is not None)
    odd = (value for _, value in body.odd)
    if not all(map(isfinite, chain(ages, odd, *(values for _, *values in body.clocks)))):
        raise Rejected(Reason.MALFORMED, "a value is not finite")
    return Telemetry(
        body.robot,
        body.epoch,
        float(body.stamp),
        body.number,
        body.configuration,
        body.version,
        {peer.robot: _decode_peer(peer) for peer in body.peers},
        {name: Clock(*values) for name, *values in body.clocks},
        {name: 1e-3 * share for name, share in body.losses},
        *body.rates,
        dict(body.rejected),
        frozenset(body.present),
        1e-6 * body.tick,
        dict(body.odd),
    )


def check_head(head: Head, sender: str, roster: Roster) -> None:
    """Raise Rejected unless the header names this team and ``sender`` and its values are in range."""
    if head.team != roster.team:
        raise Rejected(Reason.TEAM, f"the data is for team `{head.team}`, but this team is `{roster.team}`")
    if head.robot != sender:
        raise Rejected(Reason.SENDER, f"{sender} sends as {head.robot}")
    if not -LARGEST <= head.stamp <= LARGEST or head.epoch >= BITS_64:
        raise Rejected(
            Reason.MALFORMED, "the timestamp or epoch is out of range; check the sender's clock and software"
        )


def _unusual_calibration(known: Sensors, robot: str) -> list[tuple[str, float]]:
    """Return the robot's calibration parameters whose median estimate is outside the normal range."""
    found = []
    parameters = [p for p in known.parameters if p.released]
    biased = find_biased_radio({tuple(p.robots): p.value for p in parameters if p.name == "range_bias"})
    if biased is not None and biased[0] != robot:  # A link to that radio says nothing about this robot's.
        parameters = [p for p in parameters if p.name != "range_bias" or biased[0] not in p.robots]
    for name, (low, high) in NORMAL_RANGES.items():
        mine = [p.value for p in parameters if p.name == name and robot in p.robots]
        if mine and not low <= median(mine) <= high:
            found.append((name, round(median(mine), 3)))
    return found


def _rates(before: tuple[float, TrafficTotals] | None, now: float, totals: TrafficTotals) -> _Rates:
    """Return the bytes per second sent, received, and sent including headers, between ``before`` and ``now``.

    ``before`` holds an earlier time in seconds and the totals at that time.
    """
    if before is None:
        return None, None, None
    seconds, then = now - before[0], before[1]

    def rate(until: int | None, before: int | None) -> int | None:
        return None if until is None or before is None else to_small((until - before) / seconds)

    return (
        rate(totals.sent_bytes, then.sent_bytes),
        rate(totals.received_bytes, then.received_bytes),
        rate(totals.wire_bytes, then.wire_bytes),
    )


def _peer(name: str, peer: Peer) -> _Peer:
    best = None
    if peer.pose is not None and peer.covariance is not None:
        best = _encode_hypothesis(peer.probability, peer.pose, peer.covariance)
    return _Peer(
        name,
        peer.status,
        to_small(1e3 * peer.probability),
        None if peer.age is None else round(peer.age, 2),
        best,
        peer.reason[:REASON_LENGTH],
        peer.resolve_by[:REASON_LENGTH],
        [_encode_hypothesis(p.probability, p.pose, p.covariance) for p in peer.hypotheses[:MOST_HYPOTHESES]],
    )


def _encode_hypothesis(probability: float, pose: Pose, covariance: Upper) -> _Hypothesis:
    xx, xy, xt, yy, yt, tt = covariance
    x, y, t = (sqrt(max(variance, 0.0)) for variance in (xx, yy, tt))

    def correlation(value: float, scale: float) -> int:
        return to_small(1e3 * value / scale) if scale > 0.0 else 0

    return _Hypothesis(
        to_small(1e3 * probability),
        (to_small(1e3 * pose[0]), to_small(1e3 * pose[1]), to_small(1e3 * pose[2])),
        (
            to_small(1e3 * x),
            to_small(1e3 * y),
            to_small(1e3 * t),
            correlation(xy, x * y),
            correlation(xt, x * t),
            correlation(yt, y * t),
        ),
    )


def _decode_peer(peer: _Peer) -> Peer:
    best = peer.best and _decode_hypothesis(peer.best)
    return Peer(
        best.pose if best else None,
        best.covariance if best else None,
        peer.status,
        1e-3 * peer.probability,
        peer.age,
        peer.reason,
        peer.resolve_by,
        tuple(map(_decode_hypothesis, peer.hypotheses)),
    )


def _decode_hypothesis(best: _Hypothesis) -> Hypothesis:
    x, y, theta = (1e-3 * value for value in best.pose)
    sx, sy, st, xy, xt, yt = (1e-3 * value for value in best.spread)
    upper = sx * sx, xy * sx * sy, xt * sx * st, sy * sy, yt * sy * st, st * st
    return Hypothesis(1e-3 * best.probability, (x, y, theta), upper)


def to_small(value: float) -> int:
    """Round a value to an integer within the transmittable range."""
    if not isfinite(value):
        return FARTHEST
    return round(min(max(value, -FARTHEST), FARTHEST))

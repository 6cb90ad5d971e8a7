"""The bulletin, a signed message that an agent sends to monitors at each update.

It holds the agent's line, with shorter numbers and without what only the robot itself needs.
"""

import re
import zlib
from collections.abc import Mapping
from dataclasses import dataclass, replace
from itertools import chain, islice
from statistics import median
from typing import Annotated

import msgspec
from msgspec import Meta

import dgorl
from dgorl.errors import DgorlError
from dgorl.estimate import LinkState, PeerEstimate, TeamCalibration
from dgorl.live.gossip.messages import Head
from dgorl.live.telemetry.report import LATE_S, Report, TrafficTotals, read_output
from dgorl.live.transport.transport import TELEMETRY, Losses
from dgorl.measurements import LARGEST, valid_agent_name
from dgorl.protocol.bundles.envelope import Reason, Rejected, decode, unwrap, verify, version_of, wrap
from dgorl.protocol.bundles.keys import Roster, Signer
from dgorl.protocol.bundles.wire import BITS_64, Text, short
from dgorl.runtime.deferred import changed
from dgorl.sensing.range_offsets import find_biased_radio

TELEMETRY_VERSION = 2
BULLETIN_INTERVAL_S = 0.4
"""The shortest interval between two bulletins in seconds."""
MOST_HYPOTHESES = 4
"""The largest number of hypotheses that are sent for an ambiguous peer, and of candidates on the site map."""
NAMES = 512
"""The largest number of peers."""
LARGEST_TELEMETRY, LONGEST_LINE = 2**17, 2**21
"""The size limits in bytes of a bulletin, which is enough for 64 ambiguous peers, and of its unpacked line."""
_FURTHER_DIGITS = re.compile(rb"([\[,:]-?\d+\.0*\d{4})\d+")
"""Matches a number of a JSON text. The group has its first four significant decimals."""

NORMAL_RANGES = {"range_bias": (-0.15, 0.15), **dict.fromkeys(("speed_scale", "turn_scale"), (0.9, 1.1))}
"""The normal range of each calibration parameter. A robot reports its own parameters that lie outside it."""


class Bulletin(Head, frozen=True):
    """The message of one robot. ``version`` is its version of dgorl, and ``line`` its compressed line.

    ``rates`` has the bytes per second of payload sent, payload received, and all data sent including headers. They are
    None in the first message. ``odd`` holds its calibration parameters that are outside the normal range, and ``links``
    the state of its ranging links by peer. ``site_map`` is the hash of its site map, or ``none``.
    """

    version: Text
    rates: tuple[int | None, int | None, int | None]
    odd: Annotated[dict[Text, Annotated[float, Meta(ge=-LARGEST, le=LARGEST)]], Meta(max_length=len(NORMAL_RANGES))]
    links: dict[Text, LinkState]
    site_map: Text
    line: bytes


_bulletins = msgspec.msgpack.Decoder(Bulletin)


@dataclass(frozen=True)
class Telemetry:
    """A verified bulletin, and the report in its line."""

    bulletin: Bulletin
    report: Report

    @property
    def lateness(self) -> float:
        """The seconds by which the estimate was late when it was sent, or 0 if it was on time."""
        return round(self.report.lateness, 1) if self.report.lateness > LATE_S else 0.0


class TelemetryWriter:
    """Encodes and signs the bulletins of one robot."""

    def __init__(self, team: str, robot: str, epoch: int, configuration: bytes, signer: Signer) -> None:
        self._head = team, robot, epoch
        self._configuration, self._signer = configuration, signer
        self._number = 0
        self._before: tuple[float, TrafficTotals] | None = None
        self._rates: tuple[int | None, int | None, int | None] = None, None, None
        self._odd: dict[str, float] = {}

    def is_due(self, report: Report, now: float) -> bool:
        """Take each report, and return whether enough time has passed at ``now`` seconds for another bulletin."""
        if report.calibration is not None:
            self._odd = _unusual_calibration(report.calibration, report.robot)
        if self._before is not None:
            if now - self._before[0] < BULLETIN_INTERVAL_S:
                return False
            self._rates = _rates(self._before[1], report.traffic, now - self._before[0])
        self._before = now, report.traffic
        return True

    def write(self, report: Report, links: Mapping[str, LinkState], site_map: str, now: float) -> bytes:
        """Return the signed bulletin of a report, sent at ``now`` seconds."""
        self._number = (self._number + 1) % Losses.MODULUS
        line = zlib.compress(_FURTHER_DIGITS.sub(rb"\1", _abridge(report).line()))
        head = *self._head, short(now), self._number, self._configuration
        body = Bulletin(*head, dgorl.__version__, self._rates, self._odd, dict(links), site_map, line)
        return wrap(TELEMETRY, msgspec.msgpack.encode(body), self._signer, TELEMETRY_VERSION)


def read_telemetry(payload: bytes, sender: str, roster: Roster) -> Telemetry:
    """Verify and decode a bulletin of ``sender``, even with another team file. Raises Rejected if invalid."""
    signature, data = unwrap(payload, LARGEST_TELEMETRY, TELEMETRY_VERSION)
    if version_of(payload) < TELEMETRY_VERSION:
        raise Rejected(Reason.VERSION, f"{sender} has dgorl 0.13.0 or older; upgrade it to see its estimates here")
    bulletin = decode(_bulletins, data)
    check_head(bulletin, sender, roster)
    verify(TELEMETRY, sender, signature, data, roster, TELEMETRY_VERSION)
    try:
        report = read_output(Report, zlib.decompressobj().decompress(bulletin.line, LONGEST_LINE))
    except (zlib.error, DgorlError) as error:
        raise Rejected(Reason.MALFORMED, str(error)) from error
    faulty = (fault.robot for fault in report.faults)
    if not all(map(valid_agent_name, chain(report.peers, report.clocks, report.losses, bulletin.links, faulty))):
        raise Rejected(Reason.MALFORMED, "the message contains an invalid robot name")
    return Telemetry(bulletin, changed(report, present=tuple(filter(valid_agent_name, report.present))))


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


def _abridge(report: Report) -> Report:
    """Return a report without what no monitor shows, and without the least probable hypotheses."""
    peers = {name: _abridge_peer(peer) for name, peer in islice(report.peers.items(), NAMES)}
    verdict = report.world_verdict
    verdict = verdict and replace(verdict, candidates=verdict.candidates[:MOST_HYPOTHESES])
    present = report.present[:NAMES]
    for_the_robot: dict[str, object] = {"data": "", "calibration": None, "fresh": {}, "bodies": {}, "walls": ()}
    return changed(report, peers=peers, world_verdict=verdict, present=present, **for_the_robot)


def _abridge_peer(peer: PeerEstimate) -> PeerEstimate:
    hypotheses = tuple(replace(each, tangent_covariance=None) for each in peer.hypotheses[:MOST_HYPOTHESES])
    return changed(peer, hypotheses=hypotheses, tangent_covariance=None)


def _unusual_calibration(known: TeamCalibration, robot: str) -> dict[str, float]:
    """Return the robot's calibration parameters whose median estimate is outside the normal range."""
    found = {}
    parameters = [p for p in known.parameters if p.released]
    biased = find_biased_radio({tuple(p.robots): p.value for p in parameters if p.name == "range_bias"})
    if biased is not None and biased[0] != robot:  # A link to that radio says nothing about this robot's.
        parameters = [p for p in parameters if p.name != "range_bias" or biased[0] not in p.robots]
    for name, (low, high) in NORMAL_RANGES.items():
        mine = [p.value for p in parameters if p.name == name and robot in p.robots]
        if mine and not low <= median(mine) <= high:
            found[name] = round(float(median(mine)), 3)
    return found


def _rates(before: TrafficTotals, after: TrafficTotals, seconds: float) -> tuple[int | None, int | None, int | None]:
    """Return the bytes per second sent, received, and sent including headers."""

    def rate(first: int | None, last: int | None) -> int | None:
        return None if first is None or last is None else round((last - first) / seconds)

    sent = rate(before.sent_bytes, after.sent_bytes)
    return sent, rate(before.received_bytes, after.received_bytes), rate(before.wire_bytes, after.wire_bytes)

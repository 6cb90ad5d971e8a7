"""An addition to each telemetry message: reason codes, velocities, each ranging link's state, and the stalls.

These details travel in a message of their own, just before the telemetry, and only while a monitor listens. Agents and
monitors of 0.12.0 use this format, and they share a team with this version during an upgrade.
"""

import re
from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import replace
from itertools import islice
from math import sqrt
from typing import Annotated

import msgspec
from msgspec import Meta

from dgorl.estimate import LinkState, ReasonCode, WorldCandidate, WorldStatus
from dgorl.geometry.ellipse import major_sigma
from dgorl.live.gossip.messages import Head
from dgorl.live.telemetry.report import LATE_S, Candidate, Report
from dgorl.live.telemetry.site_maps import NO_MAP
from dgorl.live.telemetry.telemetry import (
    LARGEST_TELEMETRY,
    MOST_HYPOTHESES,
    NAME_LENGTH,
    NAMES,
    Small,
    Telemetry,
    check_head,
    to_small,
)
from dgorl.live.transport.transport import DETAILS
from dgorl.measurements import LARGEST, WORLD, valid_name
from dgorl.protocol.bundles.envelope import Reason, Rejected, decode, unwrap, verify, wrap
from dgorl.protocol.bundles.keys import Roster, Signer
from dgorl.protocol.bundles.wire import Text
from dgorl.sensing.faults import FIX


class Details(Head, frozen=True):
    """A message with each peer's reason code and velocity (mm/s, mrad/s), and the state of each ranging link.

    Its header equals that of the telemetry message that it belongs to. Reason codes and link states are text, so that a
    monitor can skip those that a later version adds. For the same reason, ``links`` also holds a row with the state
    ``stalled`` for each stalled robot, which may be the sender, and one with ``silent`` for each silent radio.
    The states ``wrong_fix SINCE`` and ``world X Y THETA SIGMA`` carry numbers. The latter is the sender's own pose.
    The sender adds ``overloaded``, ``late SECONDS``, ``map HASH`` and ``verdict STATUS`` about itself. A gateway's name
    is not valid in a row, so these have the name ``agent``. So has each of its candidates on the site map, which is
    ``at PROBABILITY X Y THETA SIGMA_X SIGMA_Y CORRELATION SIGMA_THETA``.
    """

    peers: Annotated[list[tuple[Text, Text, tuple[Small, Small, Small] | None]], Meta(max_length=NAMES)]
    links: Annotated[list[tuple[Text, Text]], Meta(max_length=NAMES)]


_decoder = msgspec.msgpack.Decoder(Details)
_CODES = {code.value: code for code in ReasonCode}
_STALLED = "stalled"
_SILENT = "silent"
_AGENT = "agent"
_MAP_ROW = re.compile(r"map ([0-9a-f]+)")
_LATE = "late"
_OVERLOADED = "overloaded"
_WRONG_FIX = "wrong_fix"
_CANDIDATE = "at"
_LEAST_PROBABILITY = 0.02
"""A less probable candidate is not worth its 50 bytes."""
_VERDICT = "verdict"
_VERDICTS = {f"{_VERDICT} {status}": status for status in WorldStatus}
_STATES = {state.value: state for state in LinkState}


def write_details(
    head: Head,
    report: Report,
    links: Mapping[str, LinkState],
    signer: Signer,
    *,
    silent_radios: Iterable[str],
    site_map: str,
) -> bytes:
    """Encode and sign the details of a ``report``, and the states of this robot's ranging ``links``.

    ``head`` is the header of the telemetry message that they belong to.
    """
    rows = [(name, peer.reason_code.value, _thousandths(peer.velocity)) for name, peer in report.peers.items()]
    states = [(_AGENT, _OVERLOADED)] if report.overloaded else []
    if site_map != NO_MAP:
        states.append((_AGENT, f"map {site_map}"))
    if report.world_verdict is not None:
        states.append((_AGENT, f"{_VERDICT} {report.world_verdict.status}"))
    if report.lateness > LATE_S:
        states.append((_AGENT, f"{_LATE} {report.lateness:.1f}"))
    states += [(name, state.value) for name, state in links.items()]
    stalled = [head.robot] * report.stalled + [name for name, peer in report.peers.items() if peer.stalled]
    states += [(name, _STALLED) for name in stalled]
    states += [(name, _SILENT) for name in silent_radios]
    states += [(fault.robot, f"{_WRONG_FIX} {fault.since:.1f}") for fault in report.faults if fault.sensor == FIX]
    team_pose = report.team_pose
    if team_pose is not None and team_pose.frame == WORLD and head.robot != WORLD:
        x, y, theta = team_pose.pose
        xx, xy, _, yy, _, _ = team_pose.covariance
        states.append((head.robot, f"{WORLD} {x:.2f} {y:.2f} {theta:.3f} {major_sigma(xx, xy, yy):.3g}"))
    if report.world_verdict is not None:
        states += [(_AGENT, text) for text in _encode_candidates(report.world_verdict.candidates)]
    body = Details(*msgspec.structs.astuple(head), rows[:NAMES], states[:NAMES])  # type: ignore[call-arg]
    return wrap(DETAILS, msgspec.msgpack.encode(body), signer)


def read_details(payload: bytes, sender: str, roster: Roster) -> Details:
    """Verify and decode a message with the reason codes, velocities and link states of ``sender``. Raises Rejected."""
    signature, data = unwrap(payload, LARGEST_TELEMETRY)
    details = decode(_decoder, data)
    check_head(details, sender, roster)
    verify(DETAILS, sender, signature, data, roster)
    if not all(valid_name(name) for name, _ in details.links):
        raise Rejected(Reason.MALFORMED, "the message contains an invalid robot name")
    return details


def with_details(bulletin: Telemetry, details: Details | None) -> Telemetry:
    """Return a telemetry message with reason codes, velocities and link states added, if ``details`` belongs to it."""
    if details is None or (details.epoch, details.stamp) != (bulletin.epoch, bulletin.stamp):
        return bulletin
    peers = dict(bulletin.peers)
    known = [
        (name, _CODES[code], velocity) for name, code, velocity in details.peers if name in peers and code in _CODES
    ]
    stalled = {name for name, state in details.links if state == _STALLED}
    for name, code, velocity in known:
        per_second = velocity and tuple(1e-3 * value for value in velocity)
        peers[name] = msgspec.structs.replace(
            peers[name], reason_code=code, velocity=per_second, stalled=name in stalled
        )
    links = {name: _STATES[state] for name, state in details.links if state in _STATES}
    detailed = frozenset(name for name, _, _ in known)
    silent = frozenset(name for name, state in details.links if state == _SILENT)
    maps = (found[1] for _, state in details.links if (found := _MAP_ROW.fullmatch(state)))
    return replace(
        bulletin,
        peers=peers,
        detailed=detailed,
        links=links,
        stalled=bulletin.robot in stalled,
        silent_radios=silent,
        wrong_fixes={name: since for name, (since,) in _numbers_in(details, _WRONG_FIX, 1)},
        world_pose=dict(_numbers_in(details, WORLD, 4)).get(bulletin.robot),
        lateness=max([0.0, *(seconds for _, (seconds,) in _numbers_in(details, _LATE, 1))]),
        overloaded=(_AGENT, _OVERLOADED) in details.links,
        site_map=next(maps, NO_MAP),
        world_status=next((_VERDICTS[state] for _, state in details.links if state in _VERDICTS), None),
        world_candidates=tuple(_decode_candidates(details)),
    )


def _encode_candidates(candidates: Sequence[Candidate]) -> Iterator[str]:
    for each in candidates[:MOST_HYPOTHESES]:
        x, y, theta = each.pose
        xx, xy, _, yy, _, tt = each.covariance
        sigma_x, sigma_y, sigma_theta = (sqrt(max(variance, 0.0)) for variance in (xx, yy, tt))
        correlation = xy / (sigma_x * sigma_y) if sigma_x * sigma_y else 0.0
        spread = f"{sigma_x:.2f} {sigma_y:.2f} {correlation:.2f} {sigma_theta:.2f}"
        text = f"{_CANDIDATE} {each.probability:.2f} {x:.2f} {y:.2f} {theta:.2f} {spread}"
        # A longer text would make every monitor reject the whole message.
        if each.probability >= _LEAST_PROBABILITY and len(text) <= NAME_LENGTH:
            yield text


def _decode_candidates(details: Details) -> Iterator[WorldCandidate]:
    for _, numbers in islice(_numbers_in(details, _CANDIDATE, 8), MOST_HYPOTHESES):
        probability, x, y, theta, sigma_x, sigma_y, correlation, sigma_theta = numbers
        if 0.0 <= probability <= 1.0 and abs(correlation) <= 1.0:
            covariance = sigma_x**2, correlation * sigma_x * sigma_y, 0.0, sigma_y**2, 0.0, sigma_theta**2
            yield Candidate(probability, (x, y, theta), covariance).to_world_candidate()


def _numbers_in(details: Details, kind: str, count: int) -> Iterator[tuple[str, tuple[float, ...]]]:
    """Yield the name and the numbers of each valid row of ``links`` whose state begins with the word ``kind``."""
    for name, state in details.links:
        word, *texts = state.split(" ")
        if word == kind and len(texts) == count:
            with suppress(ValueError):
                numbers = tuple(map(float, texts))
                if all(abs(number) <= LARGEST for number in numbers):
                    yield name, numbers


def _thousandths(velocity: tuple[float, float, float] | None) -> tuple[int, int, int] | None:
    if velocity is None:
        return None
    vx, vy, omega = (to_small(1e3 * value) for value in velocity)
    return vx, vy, omega

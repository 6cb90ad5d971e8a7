"""Encoding, decoding and validating telemetry."""

from dataclasses import dataclass, replace
from math import inf

import numpy as np
import pytest

from dgorl.estimate import (
    ClockState,
    LearnedParameter,
    LinkState,
    PeerEstimate,
    PeerHypothesis,
    Status,
    TeamCalibration,
)
from dgorl.live.telemetry.report import Report, TrafficTotals
from dgorl.live.telemetry.telemetry import (
    LARGEST_TELEMETRY,
    LONGEST_LINE,
    MOST_HYPOTHESES,
    TelemetryWriter,
    read_telemetry,
)
from dgorl.protocol.bundles.envelope import Reason, Rejected, wrap
from dgorl.protocol.bundles.keys import Roster, generate
from tests.support.outputs import matrix, peer_of, report_of

KEY = generate()
ROSTER = Roster("lab", {"r1": KEY.public, "r2": generate().public})
HASH = b"8 bytes."
COVARIANCE = 0.25, -0.06, 0.01, 0.16, 0.002, 0.04


def peer(pose: object = (1.2345678, -6.0, 3.1), covariance: object = COVARIANCE, **changes: object) -> PeerEstimate:
    return peer_of(pose, covariance, **{"status": Status.TRACKED, "probability": 1.0, "age": 0.5} | changes)


def report(peers: dict[str, PeerEstimate], sent: int = 0, **changes: object) -> Report:
    fields = {
        "present": ("r2",),
        "clocks": {"r1": ClockState(7, 0.25, 1e-6, 0.001)},
        "rejected": {"too late": 4},
        "tick_s": 0.0042,
        "traffic": TrafficTotals(3, sent, 5, 2 * sent, 0, None, 1),
    }
    return report_of("r1", 10.0, peers, **fields | changes)


def send(writer: TelemetryWriter, sent: Report, now: float = 1.0) -> bytes | None:
    return writer.write(sent, {"r2": LinkState.NLOS}, "none", now) if writer.is_due(sent, now) else None


def telemetry_writer(robot: str = "r1", team: str = "lab") -> TelemetryWriter:
    return TelemetryWriter(team, robot, 7, HASH, KEY)


def test_telemetry_matches_the_report_to_a_millimeter() -> None:
    hypotheses = tuple(PeerHypothesis(0.9 / 2**k, np.array([k, 0.5, 0.1]), matrix(COVARIANCE)) for k in range(6))
    uncertain = peer(status=Status.AMBIGUOUS, age=inf, reason="why", resolve_by="what", hypotheses=hypotheses)
    peers = {"r2": peer(z=1.5, z_sigma=1.23456789e-5), "r3": uncertain, "r4": peer(None, None)}
    sent = report(peers, losses={"r2": 0.25})
    decoded = read_telemetry(send(telemetry_writer(), sent, 10.02), "r1", ROSTER)
    head, received = decoded.bulletin, decoded.report
    assert (head.robot, head.epoch, head.stamp, head.configuration) == ("r1", 7, 10.02, HASH)
    assert (head.rates, head.links) == ((None, None, None), {"r2": "nlos"})
    assert received["r2"].pose.tolist() == [1.2345, -6.0, 3.1]
    assert received["r2"].z_sigma == pytest.approx(1.23456789e-5, rel=1e-3)
    assert replace(received["r2"], pose=peers["r2"].pose, z_sigma=peers["r2"].z_sigma) == peers["r2"]
    assert (received["r3"].age, received["r3"].reason, received["r3"].resolve_by) == (inf, "why", "what")
    assert [round(p.pose[0]) for p in received["r3"].hypotheses] == list(range(MOST_HYPOTHESES))
    assert replace(received, peers=peers) == sent


def test_telemetry_is_sent_once_per_update_with_data_rates() -> None:
    writer = telemetry_writer()
    assert send(writer, report({}, sent=1000), 5.0)
    assert send(writer, report({}, sent=1300), 5.3) is None
    payload = send(writer, report({}, sent=2000), 7.0)
    assert payload is not None
    decoded = read_telemetry(payload, "r1", ROSTER)
    assert (*decoded.bulletin.rates[:2], decoded.bulletin.number) == (500, 1000, 2)


def test_unusual_calibration_is_reported_until_the_next_checkpoint() -> None:
    pairs = (("r1", "r2", 0.3), ("r1", "r3", 0.2), ("r2", "r3", 9.0))
    known = (
        *(LearnedParameter("range_bias", (a, b), bias, 0.05, True) for a, b, bias in pairs),
        LearnedParameter("speed_scale", ("r1",), 0.8, 0.3, False),
        LearnedParameter("turn_scale", ("r1",), 1.05, 0.01, True),
    )
    writer = telemetry_writer()
    for now, sensors in ((1.0, TeamCalibration(0.0, known, ())), (2.5, None)):
        payload = send(writer, report({}, calibration=sensors), now)
        assert payload is not None
        assert read_telemetry(payload, "r1", ROSTER).bulletin.odd == {"range_bias": 0.25}
    assert (payload := send(writer, report({}, calibration=TeamCalibration(5.0, (), ())), 4.0)) is not None
    assert read_telemetry(payload, "r1", ROSTER).bulletin.odd == {}


def test_the_largest_team_fits() -> None:
    random = np.random.default_rng(0)

    def uncertain() -> PeerEstimate:
        spreads = (np.cov(random.normal(size=(3, 9))) for _ in range(9))
        hypotheses = tuple(PeerHypothesis(0.1, 1e9 * random.normal(size=3), 1e20 * each) for each in spreads)
        return peer(status=Status.AMBIGUOUS, reason="x" * 500, resolve_by="y" * 500, hypotheses=hypotheses)

    peers = {f"{k:064d}": uncertain() for k in range(64)}
    payload = send(telemetry_writer(), report(peers, present=tuple("y" * 99 for _ in range(9999))))
    assert len(payload) <= LARGEST_TELEMETRY
    decoded = read_telemetry(payload, "r1", ROSTER).report
    assert (decoded.peers.keys(), decoded.present) == (peers.keys(), ())


def test_a_bulletin_of_0_13_is_named_as_such() -> None:
    with pytest.raises(Rejected, match=r"other version: r1 has dgorl 0\.13\.0 or older; upgrade it"):
        read_telemetry(wrap("estimate", b"", KEY), "r1", ROSTER)


@dataclass(frozen=True)
class _Forger:
    public = None
    signature: bytes

    def sign(self, data: bytes) -> bytes:
        return self.signature


@pytest.mark.parametrize(
    ("writer", "sender", "reason"),
    [
        (TelemetryWriter("lab", "r1", 7, HASH, generate()), "r1", Reason.SIGNATURE),
        (TelemetryWriter("lab", "r1", 7, HASH, _Forger(b"")), "r1", Reason.SIGNATURE),
        (TelemetryWriter("lab", "r2", 7, HASH, KEY), "r2", Reason.SIGNATURE),
        (telemetry_writer(), "r2", Reason.SENDER),
        (telemetry_writer(team="other"), "r1", Reason.TEAM),
        (TelemetryWriter("lab", "r1", 2**64 - 1, b"short", KEY), "r1", Reason.MALFORMED),
    ],
    ids=["another's key", "no signature", "another robot's", "as another", "other team", "short hash"],
)
def test_telemetry_of_another_sender_is_rejected(writer: TelemetryWriter, sender: str, reason: Reason) -> None:
    payload = send(writer, report({"r2": peer()}), 1.0)
    assert payload is not None
    with pytest.raises(Rejected) as error:
        read_telemetry(payload, sender, ROSTER)
    assert error.value.reason == reason


@pytest.mark.parametrize(
    "odd",
    [
        {"peers": {"r2": peer((inf, 0.0, 0.0))}},
        {"peers": {"r2": peer(covariance=(1e300, 0.0, 0.0, 1.0, 0.0, 1.0))}},
        {"peers": {"r2": peer(reason="x" * LONGEST_LINE)}},
        {"peers": {"r\x1b": peer()}},
        {"clocks": {"r1": ClockState(7, inf, 0.0, 0.0)}},
    ],
)
def test_invalid_values_are_rejected(odd: dict) -> None:
    payload = send(telemetry_writer(), replace(report({}), **odd))
    assert payload is not None
    with pytest.raises(Rejected, match="malformed"):
        read_telemetry(payload, "r1", ROSTER)
    for damaged in (payload[:-1], b"", payload[:9] + b"\xff" + payload[10:]):
        with pytest.raises(Rejected):
            read_telemetry(damaged, "r1", ROSTER)

"""Encoding, decoding and validating telemetry."""

from dataclasses import dataclass
from math import inf

import msgspec
import pytest

from dgorl.estimate import LearnedParameter, Status
from dgorl.live.telemetry.report import Clock, Hypothesis, Peer, Report, Sensors, TrafficTotals
from dgorl.live.telemetry.telemetry import (
    LARGEST_TELEMETRY,
    MOST_HYPOTHESES,
    REASON_LENGTH,
    TelemetryWriter,
    read_telemetry,
)
from dgorl.protocol.bundles.envelope import Reason, Rejected
from dgorl.protocol.bundles.keys import Roster, generate

KEY = generate()
ROSTER = Roster("lab", {"r1": KEY.public, "r2": generate().public})
HASH = b"8 bytes."
COVARIANCE = 0.25, -0.06, 0.01, 0.16, 0.002, 0.04


def peer(**changes: object) -> Peer:
    fields = {
        "pose": (1.2345, -6.0, 3.1),
        "covariance": COVARIANCE,
        "status": Status.TRACKED,
        "probability": 1.0,
        "age": 0.5,
        "reason": "",
        "resolve_by": "",
    }
    return Peer(**{**fields, **changes})


def report(peers: dict[str, Peer], sent: int = 0, **changes: object) -> Report:
    carried = TrafficTotals(3, sent, 5, 2 * sent, 0, None, 1)
    fields = {
        "robot": "r1",
        "stamp": 10.0,
        "data": "",
        "present": ("r2",),
        "clocks": {"r1": Clock(0.25, 1e-6, 0.001)},
        "rejected": {"too late": 4},
        "tick_s": 0.0042,
    }
    return Report(peers=peers, traffic=carried, **{**fields, **changes})


def telemetry_writer(robot: str = "r1", team: str = "lab") -> TelemetryWriter:
    return TelemetryWriter(team, robot, 7, HASH, KEY)


def test_telemetry_matches_the_report_to_a_millimeter() -> None:
    hypotheses = tuple(Hypothesis(0.9 / 2**k, (k, 0.5, 0.1), COVARIANCE) for k in range(6))
    uncertain = peer(status=Status.AMBIGUOUS, age=None, reason="why", resolve_by="what", hypotheses=hypotheses)
    peers = {"r2": peer(), "r3": uncertain, "r4": peer(pose=None, covariance=None)}
    payload = telemetry_writer().due(report(peers), {"r2": 0.25}, 10.02)
    assert payload is not None
    decoded = read_telemetry(payload, "r1", ROSTER)
    assert (decoded.robot, decoded.epoch, decoded.stamp, decoded.configuration) == ("r1", 7, 10.02, HASH)
    assert decoded.peers["r2"].pose == pytest.approx((1.2345, -6.0, 3.1), abs=5.1e-4)
    assert decoded.peers["r2"].covariance == pytest.approx(COVARIANCE, abs=1e-3)
    assert (decoded.peers["r2"].status, decoded.peers["r2"].age) == (Status.TRACKED, 0.5)
    assert (decoded.peers["r3"].age, decoded.peers["r3"].reason, decoded.peers["r3"].resolve_by) == (
        None,
        "why",
        "what",
    )
    assert [round(p.pose[0]) for p in decoded.peers["r3"].hypotheses] == list(range(MOST_HYPOTHESES))
    assert decoded.peers["r4"].pose is None
    assert decoded.clocks == {"r1": Clock(0.25, 1e-6, 0.001)}
    assert (decoded.losses, decoded.rejected, decoded.present) == ({"r2": 0.25}, {"too late": 4}, {"r2"})
    assert decoded.tick == pytest.approx(0.0042)
    assert (decoded.sent, decoded.received, decoded.wire) == (None, None, None)


def test_telemetry_is_sent_once_per_update_with_data_rates() -> None:
    writer = telemetry_writer()
    assert writer.due(report({}, sent=1000), {}, 5.0)
    assert writer.due(report({}, sent=1300), {}, 5.3) is None
    payload = writer.due(report({}, sent=2000), {}, 7.0)
    assert payload is not None
    decoded = read_telemetry(payload, "r1", ROSTER)
    assert (decoded.sent, decoded.received, decoded.number) == (500, 1000, 2)


def test_unusual_calibration_is_reported_until_the_next_checkpoint() -> None:
    pairs = (("r1", "r2", 0.3), ("r1", "r3", 0.2), ("r2", "r3", 9.0))
    known = (
        *(LearnedParameter("range_bias", (a, b), bias, 0.05, True) for a, b, bias in pairs),
        LearnedParameter("speed_scale", ("r1",), 0.8, 0.3, False),
        LearnedParameter("turn_scale", ("r1",), 1.05, 0.01, True),
    )
    writer = telemetry_writer()
    for now, sensors in ((1.0, Sensors(0.0, known, ())), (2.5, None)):
        payload = writer.due(report({}, calibration=sensors), {}, now)
        assert payload is not None
        assert read_telemetry(payload, "r1", ROSTER).odd == {"range_bias": 0.25}
    assert (payload := writer.due(report({}, calibration=Sensors(5.0, (), ())), {}, 4.0)) is not None
    assert read_telemetry(payload, "r1", ROSTER).odd == {}


def test_non_finite_numbers_are_clipped() -> None:
    extreme = peer(pose=(inf, -1e30, 0.0), covariance=(inf, 0.0, 0.0, 1e40, 0.0, -1.0))
    payload = telemetry_writer().due(report({"r2": extreme}), {}, 1.0)
    assert payload is not None
    decoded = read_telemetry(payload, "r1", ROSTER).peers["r2"]
    assert decoded.pose == (1e6, -1e6, 0.0)
    assert decoded.covariance is not None
    assert decoded.covariance[0] == decoded.covariance[3] == 1e12
    assert decoded.covariance[5] == 0.0


def test_the_largest_team_fits() -> None:
    words, hypothesis = "x" * 500, Hypothesis(0.5, (1e9, 1e9, 1e9), (1e20, 1.0, 1.0, 1e20, 1.0, 1e20))
    uncertain = peer(status=Status.UNOBSERVABLE, reason=words, resolve_by=words, hypotheses=(hypothesis,) * 9)
    peers = {f"{k:064d}": uncertain for k in range(64)}
    payload = telemetry_writer().due(report(peers, present=tuple("y" * 99 for _ in range(9999))), {}, 1.0)
    assert payload is not None
    assert len(payload) <= LARGEST_TELEMETRY
    decoded = read_telemetry(payload, "r1", ROSTER)
    assert decoded.peers[f"{7:064d}"].reason == "x" * REASON_LENGTH
    assert decoded.present == frozenset()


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
    payload = writer.due(report({"r2": peer()}), {}, 1.0)
    assert payload is not None
    with pytest.raises(Rejected) as error:
        read_telemetry(payload, sender, ROSTER)
    assert error.value.reason == reason


@pytest.mark.parametrize("odd", [{"peers": {"r2": peer(age=float("nan"))}}, {"clocks": {"r1": Clock(inf, 0.0, 0.0)}}])
def test_invalid_numbers_are_rejected(odd: dict) -> None:
    payload = telemetry_writer().due(msgspec.structs.replace(report({}), **odd), {}, 1.0)
    assert payload is not None
    with pytest.raises(Rejected, match="malformed"):
        read_telemetry(payload, "r1", ROSTER)
    for damaged in (payload[:-1], b"", payload[:9] + b"\xff" + payload[10:]):
        with pytest.raises(Rejected):
            read_telemetry(damaged, "r1", ROSTER)

"""Bundles are encoded without loss, and invalid ones are rejected."""

import struct
from dataclasses import replace

import msgspec
import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from dgorl.measurements import (
    LARGEST,
    Bearing,
    ClockReading,
    Displacement,
    Height,
    Odometry,
    Range,
    Rssi,
)
from dgorl.protocol.bundles.bundle import Bundle, Name, segment_epoch
from dgorl.protocol.bundles.envelope import Reason, Rejected, unwrap, verify, wrap
from dgorl.protocol.bundles.keys import UNSIGNED, Roster, generate
from dgorl.protocol.bundles.wire import LIMITS, NUMBERS, SizeLimits, encode, estimate_size, open_sealed, seal, size
from dgorl.protocol.journal.schema import read_data_column

KEYS = {name: generate() for name in ("r1", "r2", "r3")}
ROSTER = Roster("t", {name: key.public for name, key in KEYS.items()})
COVARIANCE = (0.01, 0.001, -0.002, 0.02, 0.0, 0.03)

number = st.floats(-LARGEST, LARGEST, allow_nan=False) | st.integers(-(10**9), 10**9).map(float) | st.just(-0.0)
stamp = st.floats(0, 1000) | st.floats(1.7e9, 1.7e9 + 1)
whole = st.integers(0, 2**64 - 1)


@st.composite
def bundles(draw: st.DrawFn) -> Bundle:
    epoch, track, cut = draw(whole), draw(st.integers(0, 5)), 2e9
    at = segment_epoch(epoch, track)
    twist = st.builds(
        lambda start, length, v, omega: Odometry("r1", start, start + length, v, omega, at),
        stamp, st.floats(0.001, 1), number, number,
    )  # fmt: skip
    displacement = st.builds(
        lambda start, length, a, b, c, s: Displacement("r1", start, start + length, a, b, c, s, at),
        stamp, st.floats(0.001, 1), number, number, number, st.sampled_from([None, COVARIANCE]),
    )  # fmt: skip
    peer = st.sampled_from(["r2", "r3"])
    sigma = st.none() | st.floats(1e-6, 10)
    exchange = st.none() | st.integers(-(2**63), 2**63 - 1)
    antenna = st.sampled_from([None, "left", "7"])
    antennas = exchange, antenna, antenna
    length = number.map(abs)
    return Bundle(
        "t", "r1", epoch, draw(st.integers(0, NUMBERS - 1)), track, cut,
        (*draw(st.lists(twist, max_size=5)), *draw(st.lists(displacement, max_size=3))),
        (
            *draw(st.lists(st.builds(Rssi, peer, st.just("r1"), stamp, number), max_size=5)),
            *draw(st.lists(st.builds(Range, st.just("r1"), peer, stamp, length, sigma, *antennas), max_size=5)),
            *draw(st.lists(st.builds(Bearing, st.just("r1"), peer, stamp, number, sigma), max_size=5)),
        ),
        tuple(draw(st.lists(
            st.builds(ClockReading, st.just("r1"), st.just(epoch), peer, whole, number, number), max_size=5
        ))),
        tuple(draw(st.lists(st.builds(Height, st.just("r1"), stamp, number, sigma), max_size=3))),
    )  # fmt: skip


def bits(value: object) -> object:
    """Return a form of the value in which −0.0 and 0.0 compare unequal."""
    if isinstance(value, float):
        return struct.pack("<d", value)
    if isinstance(value, tuple):
        return tuple(map(bits, value))
    fields = getattr(value, "__dataclass_fields__", None)
    return value if fields is None else (type(value), *(bits(getattr(value, name)) for name in fields))


@pytest.mark.long
@settings(max_examples=50, deadline=None)
@given(bundles())
def test_a_bundle_round_trips_exactly(bundle: Bundle) -> None:
    sealed = seal(bundle, KEYS["r1"])
    opened = open_sealed(sealed.data, ROSTER)
    assert opened == sealed
    assert bits(opened.bundle) == bits(bundle)
    assert len(sealed.data) <= size(bundle) <= estimate_size(bundle)


def a_bundle(**changes: object) -> Bundle:
    at = segment_epoch(9, 0)
    steps = tuple(Odometry("r1", 0.1 * k, 0.1 * (k + 1), 0.3 + k / 7, 0.1, at) for k in range(5))
    return replace(Bundle("t", "r1", 9, 3, 0, 0.5, steps, readings=(Rssi("r2", "r1", 0.5, -60.0),)), **changes)


def rejected(data: bytes, roster: Roster = ROSTER, limits: SizeLimits = LIMITS) -> Reason:
    with pytest.raises(Rejected) as caught:
        open_sealed(data, roster, limits)
    return caught.value.reason


def test_every_changed_byte_is_noticed() -> None:
    data = seal(a_bundle(), KEYS["r1"]).data
    for k in range(len(data)):
        for change in (0x01, 0x80, 0xFF):
            assert rejected(data[:k] + bytes([data[k] ^ change]) + data[k + 1 :])
        assert rejected(data[:k])
    assert rejected(data + b"\0") == Reason.MALFORMED


def test_each_fault_has_its_rejection_reason() -> None:
    data = seal(a_bundle(), KEYS["r1"]).data
    assert rejected(data, limits=SizeLimits(bundle=len(data) - 1)) == Reason.TOO_LARGE
    assert rejected(data, Roster("u", {n: k.public for n, k in KEYS.items()})) == Reason.TEAM
    assert rejected(data, Roster("t", {"r2": KEYS["r2"].public})) == Reason.UNKNOWN
    assert rejected(seal(a_bundle(), KEYS["r2"]).data) == Reason.SIGNATURE
    assert rejected(seal(a_bundle(), UNSIGNED).data) == Reason.SIGNATURE
    assert rejected(b"\x93\x07" + data[2:]) == Reason.VERSION
    assert rejected(b"\x9f\x7f") == Reason.VERSION
    assert rejected(b"") == Reason.MALFORMED


@pytest.mark.parametrize(
    "changes",
    [
        {"cut": 0.4},
        {"cut": float("nan")},
        {"cut": float("inf")},
        {"readings": (Rssi("r2", "r1", 0.6, -60.0),)},
    ],
)
def test_an_impossible_value_rejects_the_whole_bundle(changes: dict) -> None:
    assert rejected(seal(a_bundle(**changes), KEYS["r1"]).data) == Reason.MALFORMED


def test_measurements_of_robots_outside_the_team_are_rejected() -> None:
    assert rejected(seal(a_bundle(readings=(Rssi("x", "r1", 0.5, -60.0),)), KEYS["r1"]).data) == Reason.UNKNOWN


def test_invalid_table_indices_are_rejected() -> None:
    """The bodies have a team member's valid signature, but malformed contents."""
    for body in (
        ["t", "r1", 9, 3, 0, 0.5, [0.1, 0.2], [], [[0, 7, 1.0, 1.0]]],
        ["t", "r1", 9, 3, 0, 0.5, [0.2, 0.1], [], [[0, 1, 1.0, 1.0]]],
        ["t", "r1", 9, 3, 0, 0.5, [0.1, 0.2], [], [[0, 1, float("nan"), 1.0]]],
        ["t", "r1", 9, 3, 0, 0.5, [0.1], ["r2"], [], [], [], [[0, 0, -1.0]]],
        ["t", "r1", 9, 3, 0, 0.5, [0.1], ["r1"], [], [], [[0, 0, -1.0]]],
        ["t", "r1", 2**64 - 1, 3, -1, 0.5],
        ["t", "r1", 9, 3, 0, 0.5, [], [], [], [], [], [], [], [], "more"],
        ["t", "r1", 9, 3, 0],
    ):
        text = msgspec.msgpack.encode(body)
        signature = KEYS["r1"].sign(b"dgorl/1/bundle\0" + text)
        assert rejected(msgspec.msgpack.encode([1, signature, text])) == Reason.MALFORMED, body


def test_insecure_teams_sign_nothing() -> None:
    roster = Roster("t", {"r1": None, "r2": None}, insecure=True)
    data = seal(a_bundle(), UNSIGNED).data
    assert open_sealed(data, roster).bundle == a_bundle()
    assert rejected(seal(a_bundle(), KEYS["r1"]).data, roster) == Reason.SIGNATURE


def test_a_typical_bundle_is_small() -> None:
    """The bundle holds five twists of 0.1 s, and an RSSI value and a clock sample of each of four peers."""
    peers = [f"r{k}" for k in range(2, 6)]
    start = 1.7e9 + 0.123
    at = segment_epoch(2**63 + 5, 0)
    bundle = Bundle(
        "team", "r1", 2**63 + 5, 400, 0, start + 0.5,
        tuple(Odometry("r1", start + k / 10, start + (k + 1) / 10, 0.3 + k / 7, 0.1 + k / 7, at) for k in range(5)),
        tuple(Rssi(peer, "r1", start + 0.5, -60.0 - 1 / 7) for peer in peers),
        clocks=tuple(ClockReading("r1", 2**63 + 5, peer, 2**63 + 1, start, start + 0.001) for peer in peers),
    )  # fmt: skip
    assert len(seal(bundle, KEYS["r1"]).data) <= 480
    assert len(encode(replace(bundle, odometry=(), readings=(), clocks=()))) <= 40


def test_segment_epochs_are_distinct_and_fit_53_bits() -> None:
    epochs = {segment_epoch(e, k) for e in (0, 1, 2**64 - 1) for k in range(100)}
    assert len(epochs) == 300
    assert max(epochs) < 2**53


@given(st.integers(0, 2**64 - 1), st.integers(0, 2**32))
def test_a_name_is_formatted_as_in_the_data_column(epoch: int, number: int) -> None:
    text = str(Name("r2", epoch, number))
    assert f"{Name('r2', epoch, number)}" == text
    ((key, numbers),) = read_data_column(f"{text}-{number}").items()
    assert (key, list(numbers)) == (("r2", epoch), [(number, number)])


def test_a_signature_holds_only_for_its_kind_of_message():
    signature, body = unwrap(wrap("digest", b"body", KEYS["r1"]), 1000)
    verify("digest", "r1", signature, body, ROSTER)
    with pytest.raises(Rejected, match="not signed by r1"):
        verify("bundle", "r1", signature, body, ROSTER)

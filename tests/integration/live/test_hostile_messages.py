"""Forged, replayed and excessive messages are rejected and counted, and have no effect."""

import tracemalloc
from collections import Counter
from collections.abc import Callable, Iterator
from random import Random

import msgspec
import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from dgorl.live.gossip.gossip import Gossip, Reaction
from dgorl.live.gossip.messages import Bundles, Digest, Requests, write
from dgorl.live.gossip.writer import Outgoing
from dgorl.live.transport.transport import MESSAGES_PER_SECOND
from dgorl.measurements import ClockReading, Odometry
from dgorl.protocol.bundles.bundle import Bundle, segment_epoch
from dgorl.protocol.bundles.envelope import Reason, wrap
from dgorl.protocol.bundles.keys import Key, Roster, generate
from dgorl.protocol.bundles.wire import LIMITS, PURPOSE, encode, seal
from tests.fuzz.mutations import deliver, mutations, record_messages
from tests.support.team_network import CONFIGURATION, TEAM, Network, Robot

DAY = 86_400.0


def state(robot: Robot) -> object:
    """Return all state that could affect an estimate or another robot."""
    gossip = robot.gossip
    return (
        {key: list(kept) for key, kept in gossip.holds().items()},
        {name: list(epochs) for name, epochs in gossip._bundle_store.registry.epochs.items()},
        {name: (n.key, n.last_seen, n.in_range, dict(n.holds)) for name, n in gossip._neighbors.items()},
        gossip._bundle_store.epoch_stores[gossip._bundle_store.own].received.high,
        frozenset(robot.journal),
    )


def unchanged(robot: Robot, messages: Iterator[tuple[str, str, bytes]] | list, now: float) -> Counter[str]:
    """Assert that the messages have no effect, and return the rejection counts that they caused."""
    before, counted = state(robot), Counter(robot.gossip.rejected)
    for channel, sender, payload in messages:
        reaction = robot.gossip.receive(channel, sender, payload, now)
        assert reaction == Reaction()
    assert state(robot) == before
    return Counter(robot.gossip.rejected) - counted


def head(network: Network, name: str = "r2", **changes: object) -> tuple:
    robot = network.robots[name]
    values = {
        "team": TEAM, "robot": name, "epoch": robot.epoch, "stamp": network.now + 0.01, "number": 0,
        "configuration": CONFIGURATION,
    }  # fmt: skip
    return tuple((values | changes).values())


def a_bundle(network: Network, name: str = "r2", number: int = 10_000, **changes: object) -> Bundle:
    epoch = int(changes.pop("epoch", network.robots[name].epoch))  # type: ignore[call-overload]
    row = Odometry(name, network.now - 0.5, network.now, 9.0, 9.0, segment_epoch(epoch, 0))
    return Bundle(TEAM, name, epoch, number, 0, network.now, (row,), **changes)  # type: ignore[arg-type]


def forged(network: Network, key: Key, **changes: object) -> list[tuple[str, str, bytes]]:
    """Return one message of each kind in the name of r2, signed with ``key``."""
    r2, first = network.robots["r2"], head(network, **changes)
    sender = str(changes.get("robot", "r2"))
    sealed = seal(a_bundle(network), key).data
    return [
        ("digest", sender, write(Digest(*first, [("r2", r2.epoch, [0, 10_000])], []), key)),
        ("requests", sender, write(Requests(*first, [("r1", [("r1", network.robots["r1"].epoch, [0, 5])])]), key)),
        ("bundles", sender, write(Bundles(*first, [sealed]), key)),
    ]


def test_messages_signed_by_a_non_member_are_rejected(network: Network) -> None:
    r1, outsider = network.robots["r1"], generate()
    assert unchanged(r1, forged(network, outsider), network.now) == {Reason.SIGNATURE: 3}
    assert unchanged(r1, forged(network, outsider, robot="r9"), network.now) == {Reason.UNKNOWN: 3}
    assert unchanged(r1, forged(network, outsider, robot="r1"), network.now) == {Reason.OWN: 3}
    as_another = [(channel, "r3", payload) for channel, _, payload in forged(network, outsider)]
    assert unchanged(r1, as_another, network.now) == {Reason.SENDER: 3}
    assert unchanged(r1, forged(network, outsider, team="u"), network.now) == {Reason.TEAM: 3}
    assert unchanged(r1, forged(network, outsider, configuration=bytes(8)), network.now) == {Reason.CONFIGURATION: 3}


def test_a_member_cannot_impersonate_another(network: Network) -> None:
    r1, r3 = network.robots["r1"], network.keys["r3"]
    assert unchanged(r1, forged(network, r3), network.now) == {Reason.SIGNATURE: 3}
    of_r2 = seal(a_bundle(network), r3).data
    payload = write(Bundles(*head(network, "r3"), [of_r2]), r3)
    holds = r1.gossip.holds()
    assert r1.gossip.receive("bundles", "r3", payload, network.now).new == ()
    assert r1.gossip.rejected == {Reason.SIGNATURE: 4}
    assert r1.gossip.holds() == holds


def test_a_signature_is_valid_only_for_its_message_type(network: Network) -> None:
    """A signed digest is rejected on another channel, and a sealed bundle is rejected as a message."""
    r1, key = network.robots["r1"], network.keys["r2"]
    digest, requests, _ = forged(network, key)
    # With a bundle's own version, the envelope would be rejected before its signature is read.
    sealed = wrap(PURPOSE, encode(a_bundle(network)), key)
    newest = seal(a_bundle(network), key).data
    assert unchanged(r1, [("bundles", "r2", newest)], network.now) == {Reason.VERSION: 1}
    counted = unchanged(
        r1,
        [("requests", "r2", digest[2]), ("digest", "r2", requests[2]), ("bundles", "r2", sealed), ("x", "r2", sealed)],
        network.now,
    )
    assert sum(counted.values()) == 4
    assert set(counted) <= {Reason.MALFORMED, Reason.SIGNATURE}


def test_an_unknown_version_is_rejected_as_such(network: Network) -> None:
    later = [(c, s, b"\x94\x02" + p[2:] + b"\0") for c, s, p in forged(network, network.keys["r2"])]
    assert unchanged(network.robots["r1"], later, network.now) == {Reason.VERSION: 3}


def test_truncated_oversized_and_garbage_messages_are_rejected(network: Network) -> None:
    r1 = network.robots["r1"]
    good = forged(network, network.keys["r2"])
    long = [(c, s, p + bytes(LIMITS.message)) for c, s, p in good]
    assert unchanged(r1, long, network.now) == {Reason.TOO_LARGE: 3}
    cuts = [(c, s, p[:k]) for c, s, p in good for k in range(len(p))]
    for k, cut in enumerate(cuts):
        counted = unchanged(r1, [cut], network.now + 0.1 * k)
        assert counted in ({Reason.MALFORMED: 1}, {Reason.SIGNATURE: 1})
    nested = b"\x93\x01\xc4\x00\xc5\x70\x00" + b"\x91" * 0x7000
    assert unchanged(r1, [("digest", "r2", nested)], network.now + 1e4) == {Reason.MALFORMED: 1}


@settings(max_examples=50, deadline=None)
@given(st.binary(max_size=300), st.sampled_from(["digest", "requests", "bundles", "x", "estimate"]))
def test_any_bytes_are_rejected(payload: bytes, channel: str) -> None:
    fuzzed(_GOSSIP, channel, payload)


@settings(max_examples=50, deadline=None)
@given(st.recursive(
    st.none() | st.booleans() | st.integers(-(2**63), 2**64 - 1) | st.floats() | st.binary(max_size=9) | st.text("r12"),
    lambda inner: st.lists(inner, max_size=7), max_leaves=25,
), st.sampled_from(["digest", "requests", "bundles"]), st.booleans())  # fmt: skip
def test_arbitrary_signed_content_does_not_raise(content: object, channel: str, with_head: bool) -> None:
    """The content is malformed, but signed with a member's valid key."""
    values = [TEAM, "r2", 2, 5.0, 0, CONFIGURATION, content] if with_head else content
    body = msgspec.msgpack.encode(values)
    signature = _KEYS["r2"].sign(b"dgorl/1/" + channel.encode() + b"\0" + body)
    _GOSSIP.receive(channel, "r2", msgspec.msgpack.encode([1, signature, body]), next(_TIMES))


_KEYS = {name: generate() for name in ("r1", "r2", "r3")}
_TIMES = iter(range(10**9))


def fresh() -> Gossip:
    return Gossip("r1", 1, Roster(TEAM, {n: k.public for n, k in _KEYS.items()}), _KEYS["r1"], CONFIGURATION)


_GOSSIP = fresh()


def fuzzed(gossip: Gossip, channel: str, payload: bytes) -> None:
    before = sum(gossip.rejected.values())
    assert gossip.receive(channel, "r2", payload, float(next(_TIMES))) == Reaction()
    assert sum(gossip.rejected.values()) == before + (channel != "estimate")
    assert gossip.holds() == {}


@pytest.mark.slow
def test_mutations_of_real_messages_change_nothing(network: Network) -> None:
    """The test sends 100,000 messages with bytes flipped, removed, duplicated or moved between messages."""
    messages, r1 = record_messages(network, "r1"), network.robots["r1"]
    before = state(r1)
    counted = deliver(r1, mutations(messages, 100_000, seed=1), network.now)
    assert counted.total() > 90_000
    assert state(r1) == before


# Replays


@pytest.mark.long
def test_replayed_messages_are_rejected(network: Network) -> None:
    sent: list[tuple[str, Outgoing]] = []
    network.taps.append(lambda robot, out: sent.append((robot, out)))
    network.run(4.0)
    r1 = network.robots["r1"]
    replayed = [(out.channel, robot, out.payload) for robot, out in sent if robot != "r1"]
    network.run(1.0)
    counted = unchanged(r1, replayed, network.now)
    assert counted == {Reason.REPLAYED: len(replayed)}
    network.run(30.0)
    counted = unchanged(r1, replayed, network.now)
    assert counted == {Reason.REPLAYED: len(replayed)}


def day(names: tuple[str, ...], keys: dict[str, Key], disks: dict[str, Robot], at: float) -> tuple[Network, list]:
    """Run a team with clocks that start at ``at`` [s], and return the network and all messages sent."""
    network = Network(4, signed=True, seed=int(at))
    network.keys = keys
    network.roster = Roster(TEAM, {name: key.public for name, key in keys.items()})
    for name in names:
        network.start(name, journal=disks.get(name), clock=lambda now: at + now)
    sent: list[tuple[str, Outgoing]] = []
    network.taps.append(lambda robot, out: sent.append((robot, out)))
    network.run(10.0)
    return network, sent


@pytest.mark.long
def test_a_recorded_day_is_rejected_later() -> None:
    """Replayed messages have valid signatures but old epochs, so robots reject them with a new or a kept journal."""
    keys = {f"r{k}": generate() for k in range(1, 5)}
    names = tuple(keys)
    first, recorded = day(names, keys, {}, at=0.0)
    old = {name: robot.epoch for name, robot in first.robots.items()}
    assert len(first.robots["r1"].gossip.live(first.now)) == 3
    for kept in ((), ("r1",)):
        # r4 is absent: its recording is new to some robots, and refers to the epoch of r1.
        disks = {name: first.robots[name] for name in kept}
        for name in kept:
            disks[name].journal = {n: s for n, s in disks[name].journal.items() if n.robot == "r1"}
            disks[name].accepted = []
        second, _ = day(("r1", "r2", "r3"), keys, disks, at=DAY)
        known_before = {name: set(robot.known) for name, robot in second.robots.items()}
        for robot in second.robots.values():
            for k, (sender, out) in enumerate(recorded):
                if sender != robot.name:
                    reaction = robot.gossip.receive(out.channel, sender, out.payload, DAY + second.now + 0.1 * k)
                    assert not reaction.new
                    assert not reaction.accepted
                    robot.bundler.add_clock_samples(reaction.clocks)
        # Clock readings of the replayed messages spread in live bundles, but no old epoch is accepted.
        second.run(5.0)
        for name, robot in second.robots.items():
            new = robot.known - known_before[name]
            assert new
            assert not any(n.epoch == old[n.robot] for n in new if n.robot not in kept)
            assert robot.gossip._bundle_store.registry.current("r4") is None
            assert robot.gossip.live(DAY + second.now) == set(second.robots) - {name}


def test_acceptance_needs_a_two_way_exchange_with_a_live_epoch(network: Network) -> None:
    """A one-way exchange is not enough, nor is an exchange with an unknown epoch."""
    network.stop("r3")
    r1, key, epoch = network.robots["r1"], network.keys["r3"], 77
    gossip, now = r1.gossip, network.now

    def send(*clocks: ClockReading) -> Reaction:
        send.number += 1  # type: ignore[attr-defined]
        stamp = now + 0.01 * send.number  # type: ignore[attr-defined]
        bundle = Bundle(TEAM, "r3", epoch, send.number, 0, stamp, clocks=clocks)  # type: ignore[attr-defined]
        first = (TEAM, "r3", epoch, stamp, 0, CONFIGURATION)
        return gossip.receive("bundles", "r3", write(Bundles(*first, [seal(bundle, key).data]), key), now)

    send.number = 0  # type: ignore[attr-defined]
    for clock in (
        ClockReading("r3", epoch, "r1", r1.epoch ^ 1, now, now),
        ClockReading("r3", epoch, "r2", 5, now, now),
        ClockReading("r3", epoch, "r1", r1.epoch, now - 181.0, now),
    ):
        assert not send(clock).accepted
    assert send(ClockReading("r3", epoch, "r1", r1.epoch, now - 1.0, now)).accepted == (("r3", epoch),)
    assert gossip._bundle_store.registry.current("r3") == epoch
    back = write(Digest(TEAM, "r3", 3, now + 1.0, 0, CONFIGURATION, [], []), key)
    assert not gossip.receive("digest", "r3", back, now).accepted


# Floods


def kinds(network: Network, random: Random) -> Callable[[], tuple[str, str, bytes]]:
    outsider = generate()
    valid = forged(network, outsider)
    names = ["r2", "r3", "r9", "r1", *(f"x{k}" for k in range(100))]

    def one() -> tuple[str, str, bytes]:
        channel, _, payload = random.choice(valid)
        payload = payload if random.random() < 0.7 else random.randbytes(random.choice([0, 10, 1000, 40_000]))
        return channel, random.choice(names[:2]) if random.random() < 0.8 else random.choice(names), payload

    return one


@pytest.mark.long
def test_a_flood_costs_little_and_changes_nothing(network: Network) -> None:
    """The flood is 10,000 messages per second for three seconds, mostly under the names of members."""
    r1, random = network.robots["r1"], Random(2)
    one, checks = kinds(network, random), Counter[str]()
    messages = [one() for _ in range(30_000)]
    verify = r1.gossip._ingress.roster.verify
    r1.gossip._ingress.roster.verify = lambda robot, *rest: checks.update([robot]) or verify(robot, *rest)  # type: ignore
    tracemalloc.start()
    before = state(r1)
    for k, (channel, sender, payload) in enumerate(messages):
        assert r1.gossip.receive(channel, sender, payload, network.now + 1e-4 * k) == Reaction()
    _, peak = tracemalloc.get_traced_memory()
    tracemalloc.stop()
    assert state(r1) == before
    assert sum(r1.gossip.rejected.values()) == len(messages)
    assert peak < 1e6
    assert max(checks.values()) <= (2 + 3) * MESSAGES_PER_SECOND, "the rate limit comes before signatures"


@pytest.mark.long
def test_a_flooded_robot_is_reached_through_relays(network: Network) -> None:
    r1, random = network.robots["r1"], Random(3)
    flood = [payload for _, _, payload in forged(network, generate())]
    for _ in range(200):
        network.run(0.05)
        for k in range(500):
            r1.gossip.receive("bundles", "r2", random.choice(flood), network.now + 1e-4 * k)
    assert r1.gossip.live(network.now) == {"r3"}
    network.quiet = True
    network.run(2.0)
    assert network.missing()["r1"] == 0

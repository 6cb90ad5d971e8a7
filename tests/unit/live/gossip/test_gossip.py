"""The gossip state machine: sending, requesting and accepting."""

import zlib

import msgspec
import pytest

from dgorl.live.gossip.gossip import Gossip, Reaction
from dgorl.live.gossip.ingress import UNRECORDED_S
from dgorl.live.gossip.messages import CHANNEL, MOST_INFLATED, Bundles, Digest, Message, Requests, compress, read, write
from dgorl.live.gossip.sending import BYTES_PER_SECOND, MESSAGE_BYTES
from dgorl.live.gossip.writer import Outgoing
from dgorl.measurements import ClockReading
from dgorl.protocol.bundles.bundle import Bundle, Sealed
from dgorl.protocol.bundles.envelope import Reason, Rejected
from dgorl.protocol.bundles.keys import UNSIGNED, Roster
from dgorl.protocol.bundles.wire import LIMITS, open_sealed, seal

CONFIGURATION = b"12345678"
NAMES = tuple(f"r{k}" for k in range(1, 7))
ROSTER = Roster("t", dict.fromkeys(NAMES), insecure=True)
EPOCH = {name: 100 + k for k, name in enumerate(NAMES, start=1)}


class Team:
    """Gossip state machines that exchange messages without delay.

    ``in_range`` maps each robot to the robots that it receives from.
    """

    def __init__(self, *names: str, in_range: dict[str, str] | None = None) -> None:
        self.now = 0.0
        self.machines = {name: Gossip(name, EPOCH[name], ROSTER, UNSIGNED, CONFIGURATION) for name in names}
        self.in_range = {name: set((in_range or {}).get(name, " ".join(names)).split()) - {name} for name in names}
        self.sent: list[tuple[str, Message]] = []
        self.clocks: dict[str, dict[str, ClockReading]] = {name: {} for name in names}
        self.numbers = dict.fromkeys(names, 0)

    def deliver(self, sender: str, messages: tuple[Outgoing, ...]) -> None:
        for channel, payload in messages:
            self.sent.append((sender, read(channel, payload, sender, ROSTER, CONFIGURATION, LIMITS.message).message))
            for name, machine in self.machines.items():
                if sender in self.in_range[name]:
                    reaction = machine.receive(channel, sender, payload, self.now)
                    self.clocks[name] |= {reading.peer: reading for reading in reaction.clocks}
                    self.deliver(name, reaction.send)

    def publish(self, name: str) -> Sealed:
        clocks = tuple(self.clocks[name].values())
        bundle = Bundle("t", name, EPOCH[name], self.numbers[name], 0, self.now, clocks=clocks)
        self.numbers[name] += 1
        sealed = seal(bundle, UNSIGNED)
        self.deliver(name, self.machines[name].publish(sealed, self.now))
        return sealed

    def run(self, seconds: float, publish: bool = False) -> None:
        for _ in range(round(seconds / 0.1)):
            self.now = round(self.now + 0.1, 3)
            for name in self.machines:
                if publish and round(self.now * 10) % 5 == 0:
                    self.publish(name)
                self.deliver(name, self.machines[name].tick(self.now))

    def of(self, kind: type, sender: str | None = None) -> list:
        return [message for who, message in self.sent if isinstance(message, kind) and sender in (None, who)]


def met(*names: str, **options: dict[str, str]) -> Team:
    """Return a team whose robots have all accepted each other."""
    team = Team(*names, **options)
    team.run(5.0, publish=True)
    team.run(1.0)
    for machine in team.machines.values():
        assert all(machine._bundle_store.registry.current(name) == EPOCH[name] for name in names)
        assert not machine.rejected
    team.sent.clear()
    return team


def bundles_in(messages: list[Bundles]) -> list[tuple[str, int]]:
    opened = [open_sealed(data, ROSTER).bundle for message in messages for data in message.sealed]
    return [(bundle.robot, bundle.sequence) for bundle in opened]


def test_a_bundle_is_not_relayed_when_all_robots_are_in_range() -> None:
    team = met("r1", "r2", "r3")
    sealed = team.publish("r1")
    assert bundles_in(team.of(Bundles)) == [("r1", sealed.bundle.sequence)]
    team.run(3.0)
    assert bundles_in(team.of(Bundles)) == [("r1", sealed.bundle.sequence)]
    assert not team.of(Requests)


def test_relays_take_turns_and_each_bundle_is_relayed_once() -> None:
    """r1 and r4 are out of each other's range, and r2 and r3 are in range of both."""
    team = met("r1", "r2", "r3", "r4", in_range={"r1": "r2 r3", "r4": "r2 r3"})
    for _ in range(8):
        team.publish("r1")
        team.run(0.5)
    relayed = bundles_in(team.of(Bundles, "r2")), bundles_in(team.of(Bundles, "r3"))
    assert not set(relayed[0]) & set(relayed[1])
    assert [len(r) for r in relayed] == [4, 4]
    assert not team.of(Bundles, "r4")
    assert not team.of(Requests)


def test_digests_slow_down_when_idle_and_speed_up_after_a_reconnection() -> None:
    team = met("r1", "r2")
    team.run(20.0)
    team.sent.clear()
    team.run(20.0)
    assert 8 <= len(team.of(Digest, "r1")) <= 14
    team.in_range["r2"].discard("r1")
    team.publish("r1")
    team.run(2.0)
    team.in_range["r2"].add("r1")
    team.sent.clear()
    team.run(3.0)
    assert bundles_in(team.of(Bundles, "r1")) == [("r1", 10)]
    for name in ("r1", "r2"):
        team.in_range[name].clear()
    team.run(10.0)
    team.sent.clear()
    team.in_range |= {"r1": {"r2"}, "r2": {"r1"}}
    team.run(3.0)
    assert len(team.of(Digest, "r1")) >= 3, "a returning neighbor triggers a digest"


def test_only_one_holder_is_asked_and_only_it_answers() -> None:
    team = met("r1", "r2", "r3", "r4")
    team.in_range["r4"].discard("r1")
    sealed = team.publish("r1")
    team.run(0.2)
    team.in_range["r4"].add("r1")
    team.sent.clear()
    team.run(4.0)
    requests = team.of(Requests, "r4")
    assert len(requests) == 1
    assert len(requests[0].wants) == 1
    assert bundles_in(team.of(Bundles)) == [("r1", sealed.bundle.sequence)], "the request is answered once"
    assert team.of(Bundles, requests[0].wants[0][0])
    assert sealed.bundle.sequence in team.machines["r4"].holds()["r1", EPOCH["r1"]]


def test_another_holder_is_asked_when_one_is_silent() -> None:
    team = met("r1", "r2", "r3", "r4")
    team.in_range["r4"].discard("r1")
    team.publish("r1")
    team.run(0.2)
    team.in_range["r4"].add("r1")
    for name in ("r1", "r2", "r3"):
        team.in_range[name].discard("r4")
    team.run(4.0)
    asked = {robot for request in team.of(Requests, "r4") for robot, _ in request.wants}
    assert asked == {"r1", "r2", "r3"}


def test_a_late_joiner_receives_past_bundles_within_the_rate_limit() -> None:
    team = met("r1", "r2")
    team.machines["r3"] = Gossip("r3", EPOCH["r3"], ROSTER, UNSIGNED, CONFIGURATION)
    team.in_range |= {"r1": {"r2", "r3"}, "r2": {"r1", "r3"}, "r3": set()}
    team.clocks["r3"], team.numbers["r3"] = {}, 0
    for _ in range(170):
        team.run(0.5, publish=True)
    team.in_range["r3"] = {"r1", "r2"}
    team.sent.clear()
    team.run(10.0, publish=True)
    held = team.machines["r3"].holds()
    for robot in ("r1", "r2"):
        assert list(held[robot, EPOCH[robot]]) == list(team.machines[robot].holds()[robot, EPOCH[robot]])
    sent = sum(len(data) for message in team.of(Bundles, "r1") for data in message.sealed)
    assert sent < 11 * BYTES_PER_SECOND
    assert all(sum(map(len, message.sealed)) <= MESSAGE_BYTES + LIMITS.bundle for message in team.of(Bundles))


def test_answers_are_bounded_in_rate() -> None:
    """A peer repeatedly requests all bundles."""
    team = met("r1", "r2")
    machine = team.machines["r1"]
    for number in range(10, 400):
        clocks = tuple(ClockReading("r1", EPOCH["r1"], "r2", k, 0.1, 0.2) for k in range(40))
        bundle = Bundle("t", "r1", EPOCH["r1"], number, 0, 5.0 + number / 10, clocks=clocks)
        machine.publish(seal(bundle, UNSIGNED), 5.0)
    total = 0
    for k in range(100):
        now = 6.0 + 0.1 * k
        wants = [("r1", [("r1", EPOCH["r1"], [0, 1000])])]
        request = Requests("t", "r2", EPOCH["r2"], now, k, CONFIGURATION, wants)
        for _, payload in (*_receive(machine, request, now).send, *machine.tick(now)):
            total += len(payload)
    assert BYTES_PER_SECOND < total < 12 * BYTES_PER_SECOND + 3 * MESSAGE_BYTES


def test_compressed_bundles_round_trip_and_are_bounded() -> None:
    sealed = [seal(Bundle("t", "r1", EPOCH["r1"], k, 0, float(k)), UNSIGNED).data for k in range(20)]
    head = ("t", "r1", EPOCH["r1"], 1.0, 0, CONFIGURATION)
    deflated = compress(sealed)
    assert isinstance(deflated, bytes)
    assert len(deflated) < sum(map(len, sealed)) / 2
    assert Bundles(*head, deflated).bundles() == sealed
    assert compress([b"short"]) == [b"short"], "compression would not shorten the message"
    encode = msgspec.msgpack.encode
    for bad in (
        b"",
        b"no deflate",
        deflated[:-1],
        deflated + b"more",
        zlib.compress(encode([bytes(MOST_INFLATED)])),
        zlib.compress(encode(["text"])),
    ):
        with pytest.raises(Rejected, match="malformed"):
            Bundles(*head, bad).bundles()
    machine = Gossip("r2", EPOCH["r2"], ROSTER, UNSIGNED, CONFIGURATION)
    assert _receive(machine, Bundles(*head, b"no deflate"), 0.0).new == ()
    assert machine.rejected == {Reason.MALFORMED: 1}


def _receive(machine: Gossip, message: Message, now: float) -> Reaction:
    return machine.receive(CHANNEL[type(message)], message.robot, write(message, UNSIGNED), now)


def test_gossip_ignores_telemetry() -> None:
    machine = Gossip("r1", 1, ROSTER, UNSIGNED, CONFIGURATION)
    assert machine.receive("estimate", "r2", b"anything", 0.0) == Reaction()
    assert not machine.rejected


def test_a_superseded_epoch_is_rejected() -> None:
    team = met("r1", "r2")
    machine, later = team.machines["r1"], 999
    back = ClockReading("r2", later, "r1", EPOCH["r1"], team.now, team.now)
    sealed = seal(Bundle("t", "r2", later, 0, 0, team.now, clocks=(back,)), UNSIGNED)
    message = Bundles("t", "r2", later, team.now, 0, CONFIGURATION, [sealed.data])
    reaction = _receive(machine, message, team.now)
    assert reaction.accepted == (("r2", later),)
    assert reaction.new == (sealed,)
    old = Digest("t", "r2", EPOCH["r2"], team.now + 1, 0, CONFIGURATION, [], [])
    (shown,) = _receive(machine, old, team.now).send
    proof = read("bundles", shown.payload, "r1", ROSTER, CONFIGURATION, LIMITS.message).message
    assert proof.bundles() == [sealed.data], "the robot receives its later bundle as proof"
    assert machine.rejected == {Reason.EPOCH: 1}


def test_gossip_resumes_from_restored_bundles() -> None:
    team = met("r1", "r2", "r3")
    order = [
        open_sealed(epoch_store.data(number) or b"", ROSTER)
        for key, epoch_store in team.machines["r1"]._bundle_store.epoch_stores.items()
        for low, high in epoch_store.kept
        for number in range(low, high + 1)
    ]
    again = Gossip("r1", EPOCH["r1"], ROSTER, UNSIGNED, CONFIGURATION)
    again.restore(order, [], team.now)
    assert again.holds() == team.machines["r1"].holds()
    team.machines["r1"] = again
    team.now += UNRECORDED_S
    team.sent.clear()
    team.run(3.0, publish=True)
    assert not team.of(Requests)
    assert not again.rejected
    assert again.live(team.now) == {"r2", "r3"}

"""Invalid data with a valid signature does no harm."""

from random import Random

import pytest

from dgorl.live.gossip.epochs import BUNDLES_WAITING, CANDIDATES
from dgorl.live.gossip.messages import Bundles, Digest, write
from dgorl.live.transport.faults import Faults, Partition
from dgorl.protocol.bundles.bundle import Bundle
from dgorl.protocol.bundles.envelope import Reason
from dgorl.protocol.bundles.wire import LIMITS, NUMBERS, seal
from tests.integration.live.test_hostile_messages import a_bundle, head
from tests.support.team_network import TEAM, Network


def test_conflicting_bundles_are_rejected(network: Network) -> None:
    r1, key = network.robots["r1"], network.keys["r2"]
    for number, cut in enumerate((network.now, network.now + 1.0)):
        bundle = Bundle(TEAM, "r2", network.robots["r2"].epoch, 500, 0, cut)
        payload = write(Bundles(*head(network, stamp=cut), [seal(bundle, key).data]), key)
        assert len(r1.gossip.receive("bundles", "r2", payload, cut).new) == 1 - number
    assert r1.gossip.rejected == {f"{Reason.CONFLICT}: r2": 1}


@pytest.mark.parametrize("number", [NUMBERS, 2**62, 2**63, 2**64 - 1])
def test_oversized_numbers_are_rejected(network: Network, number: int) -> None:
    key = network.keys["r2"]
    payload = write(Bundles(*head(network), [seal(a_bundle(network, number=number), key).data]), key)
    assert network.robots["r1"].gossip.receive("bundles", "r2", payload, network.now).new == ()
    assert network.robots["r1"].gossip.rejected == {Reason.MALFORMED: 1}


@pytest.mark.long
def test_false_digests_hide_no_bundles(network: Network) -> None:
    key, r3 = network.keys["r2"], network.robots["r3"]
    groups = frozenset({"r1"}), frozenset({"r2", "r3"})
    network.change(Faults(partitions=(Partition(groups, 0.0, 1e9),)))
    network.run(12.0)
    network.change(Faults())
    for attempt in range(1, 41):
        network.run(0.5)
        stamp = network.now + 0.01
        claims = [("r3", r3.epoch, [0, 10**6 * attempt, 2**51, 2**52])]
        false_claim = write(Digest(*head(network, stamp=stamp), claims, ["r1", "r3"]), key)
        for name in ("r1", "r3"):
            network.robots[name].gossip.receive("digest", "r2", false_claim, stamp)
    assert not r3.endings, "an unproven claim has no effect"
    assert r3.made < 1000
    missing = r3.known - network.robots["r1"].known
    assert all(name.sequence >= r3.made - 4 for name in missing), "only the newest bundles may be in transit"


@pytest.mark.slow
def test_invalid_data_from_a_member_takes_bounded_memory(network: Network) -> None:
    """The member sends huge sequence numbers, claims bundles that it lacks, and keeps inventing epochs."""
    r1, key, random = network.robots["r1"], network.keys["r2"], Random(4)
    for k in range(2000):
        stamp = network.now + 0.05 * k
        epoch = network.robots["r2"].epoch if k % 2 else random.getrandbits(64)
        first = head(network, epoch=epoch, stamp=stamp)
        claims = [("r3", random.getrandbits(64), [0, 2**52]) for _ in range(3)] + [("r7", 1, [0, 5])]
        r1.gossip.receive("digest", "r2", write(Digest(*first, claims, ["r1", "r99"]), key), stamp)
        bundle = Bundle(TEAM, "r2", epoch, random.getrandbits(53), 0, stamp)
        r1.gossip.receive("bundles", "r2", write(Bundles(*first, [seal(bundle, key).data]), key), stamp)
        for out in r1.gossip.tick(stamp):
            assert len(out.payload) <= LIMITS.message
    waiting = r1.gossip._bundle_store.registry.candidates["r2"]
    assert len(waiting) <= CANDIDATES
    assert all(len(candidate.bundles) <= BUNDLES_WAITING for candidate in waiting.values())
    assert len(r1.gossip._bundle_store.registry.epochs["r2"]) == 1
    assert len(r1.gossip._missing._wants) <= 10_000
    network.stop("r2")
    network.air.now += 100.0
    network._steps = round(network.air.now / 0.05)
    network.run(10.0)
    assert network.until_equal(10.0) < 10.0, "the other robots continue"


def test_messages_with_a_different_configuration_are_rejected_and_counted(network: Network) -> None:
    r1, r2 = network.robots["r1"], network.robots["r2"]
    r2.gossip._ingress.accepted_hashes, r2.gossip._writer.configuration = {b"another."}, b"another."
    network.run(3.0)
    assert r1.gossip.rejected[Reason.CONFIGURATION] >= 6
    assert r2.gossip.rejected[Reason.CONFIGURATION] >= 12

"""Simulated network faults are reproducible and have the configured rates."""

from collections import Counter
from itertools import pairwise

import pytest

from dgorl.live.transport.faults import Faults, Faulty, Partition, topology
from dgorl.live.transport.transport import Traffic
from tests.support.live.memory import QUEUE, Air

COUNT = 4000


def arrivals(
    faults: Faults, count: int = COUNT, sender: str = "a", receiver: str = "b"
) -> list[tuple[int, float, float]]:
    """Send numbered messages every 10 ms.

    Return the number, the polling time and the arrival timestamp of each received message, with times in seconds.
    """
    air = Air()
    a = air.transport(sender)
    b = Faulty(air.transport(receiver), receiver, faults, lambda: air.now)
    arrived = []
    for k in range(count + 200):
        air.now = 0.01 * k
        if k < count:
            a.send("bundles", k.to_bytes(4, "big"))
        arrived += [(int.from_bytes(m.payload, "big"), air.now, m.at) for m in b.poll()]
    return arrived


def test_without_faults_messages_arrive_at_once_and_in_order() -> None:
    assert arrivals(Faults()) == [(k, 0.01 * k, 0.01 * k) for k in range(COUNT)]


@pytest.mark.parametrize("loss", [0.1, 0.5, 0.9, 1.0])
def test_the_loss_rate_is_as_configured(loss: float) -> None:
    assert len(arrivals(Faults(loss=loss))) / COUNT == pytest.approx(1 - loss, abs=0.03)


def test_delays_are_bounded_and_included_in_arrival_times() -> None:
    arrived = arrivals(Faults(delay=(0.1, 0.5)))
    late = [at - 0.01 * number for number, _, at in arrived]
    assert len(arrived) == COUNT
    assert min(late) >= 0.1
    assert max(late) <= 0.5
    assert sum(late) / COUNT == pytest.approx(0.3, abs=0.01)
    assert all(0.0 <= now - at < 0.011 for _, now, at in arrived), "the timestamp is the arrival time"


def test_duplicates_and_reordering() -> None:
    twice = Counter(number for number, *_ in arrivals(Faults(duplicate=0.1)))
    assert sum(count == 2 for count in twice.values()) / COUNT == pytest.approx(0.1, abs=0.02)
    numbers = [number for number, *_ in arrivals(Faults(reorder=0.1))]
    assert sorted(numbers) == list(range(COUNT))
    overtaken = sum(a > b for a, b in pairwise(numbers))
    assert 0.05 < overtaken / COUNT < 0.2


def test_faults_are_determined_by_the_seed_and_differ_between_links() -> None:
    faults = Faults(seed=3, loss=0.5, delay=(0.0, 0.5), duplicate=0.1, reorder=0.1)
    assert arrivals(faults) == arrivals(faults)
    assert arrivals(faults) != arrivals(Faults(seed=4, loss=0.5, delay=(0.0, 0.5), duplicate=0.1, reorder=0.1))
    assert [n for n, *_ in arrivals(faults)] != [n for n, *_ in arrivals(faults, sender="c")]


def test_a_partition_separates_groups_for_its_duration() -> None:
    faults = Faults(partitions=(Partition((frozenset("a"), frozenset("b")), 5.0, 10.0),))
    numbers = [number for number, *_ in arrivals(faults)]
    assert numbers == [k for k in range(COUNT) if not 5.0 <= 0.01 * k < 10.0]
    together = Faults(partitions=(Partition((frozenset("ab"), frozenset("c")), 5.0, 10.0),))
    assert len(arrivals(together)) == COUNT
    alone = Faults(partitions=(Partition((frozenset("a"),), 5.0, 10.0),))
    assert len(arrivals(alone)) == COUNT - 500, "a robot outside all groups receives nothing"


@pytest.mark.parametrize(("name", "links"), [("full", 20), ("line", 8), ("ring", 10)])
def test_topologies(name: str, links: int) -> None:
    robots = [f"r{k}" for k in range(5)]
    reaches = topology(name, robots)  # type: ignore[arg-type]
    pairs = [(a, b) for a in robots for b in robots if a != b and reaches(a, b, 0.0)]
    assert len(pairs) == links
    assert all((b, a) in pairs for a, b in pairs)


def test_presence_and_traffic() -> None:
    air = Air()
    faults = Faults(reaches=topology("line", ["a", "b", "c"]))
    ends = {name: Faulty(air.transport(name), name, faults, lambda: air.now) for name in "abc"}
    assert ends["a"].present() == {"b"}
    assert ends["b"].present() == {"a", "c"}
    ends["a"].send("digest", b"12345")
    assert [m.sender for m in ends["b"].poll()] == ["a"]
    assert ends["c"].poll() == []
    assert ends["c"].cut == 1
    assert ends["a"].traffic == Traffic(sent_messages=1, sent_bytes=5)
    assert ends["b"].traffic == Traffic(received_messages=1, received_bytes=5)
    ends["b"].close()
    assert ends["a"].present() == frozenset()
    ends["b"].send("digest", b"x")
    assert ends["b"].traffic.dropped == 1


def test_clocks_and_bounded_queues() -> None:
    air = Air(now=10.0)
    a, b = air.transport("a"), air.transport("b", lambda now: now + 100.0)
    a.send("digest", b"x")
    assert b.poll()[0].at == 110.0
    for _ in range(QUEUE + 5):
        a.send("digest", b"x")
    assert b.traffic.dropped == 5
    assert len(b.poll()) == QUEUE


def test_waiting_for_a_poll_counts_toward_the_delay() -> None:
    air = Air()
    sender, inner = air.transport("r1"), air.transport("r2")
    receiver = Faulty(inner, "r2", Faults(delay=(0.3, 0.3)), lambda: air.now, lambda: air.now)
    sender.send("digest", b"x")
    air.now = 1.0
    assert [message.at for message in receiver.poll()] == [0.3]

"""The building blocks of gossip: number sets, rate limits, loss estimates, stores and replay checks."""

from itertools import pairwise
from random import Random

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from dgorl.live.gossip.bundle_store import EPOCH_BUNDLES, EPOCH_BYTES, EpochStore
from dgorl.live.gossip.ingress import REPLAY_WINDOW_S, MessageStamps
from dgorl.live.gossip.missing import AT_ONCE, RETRY_S, TRANSIT_S, Missing
from dgorl.live.gossip.neighbors import Neighbor
from dgorl.live.gossip.sending import COPY_INTERVAL_S, Outbox
from dgorl.live.transport.transport import Bucket, Losses
from dgorl.protocol.bundles.bundle import Bundle, Name, Ranges, Sealed
from dgorl.protocol.bundles.envelope import Reason, Rejected

intervals = st.lists(st.tuples(st.integers(0, 40), st.integers(0, 6)).map(lambda p: (p[0], p[0] + p[1])), max_size=12)


def numbers(ranges: Ranges) -> set[int]:
    return {n for low, high in ranges for n in range(low, high + 1)}


def plain(pairs: list[tuple[int, int]]) -> set[int]:
    return {n for low, high in pairs for n in range(low, high + 1)}


@settings(max_examples=100, deadline=None)
@given(intervals, intervals, st.integers(0, 45), st.integers(0, 45))
def test_number_ranges_behave_like_sets(
    a: list[tuple[int, int]], b: list[tuple[int, int]], low: int, high: int
) -> None:
    x, y, p, q = Ranges(a), Ranges(b), plain(a), plain(b)
    assert numbers(x) == p
    assert all(first[1] + 1 < second[0] for first, second in pairwise(x)), "the intervals are sorted and disjoint"
    assert numbers(x.minus(y)) == p - q
    assert numbers(x.both(y)) == p & q
    assert numbers(x.within(low, high)) == {n for n in p if low <= n <= high}
    assert [n for n in range(50) if n in x] == sorted(p)
    assert list(x.newest(7)) == sorted(p, reverse=True)[:7]
    assert (x.low, x.high, x.count(), bool(x)) == (min(p, default=-1), max(p, default=-1), len(p), bool(p))
    assert (x == y) == (p == q)
    x.drop_below(low)
    assert numbers(x) == {n for n in p if n >= low}


def test_number_ranges_with_huge_gaps_stay_compact() -> None:
    ranges = Ranges([(0, 0), (2**62, 2**62)])
    assert len(ranges) == 2
    assert list(Ranges([(0, 2**62)]).minus(ranges)) == [(1, 2**62 - 1)]


def test_the_token_bucket_enforces_its_rate_and_burst() -> None:
    bucket = Bucket(rate=8.0, burst=20.0)
    assert sum(bucket.take(1.0, 0.0) for _ in range(100)) == 20
    assert sum(bucket.take(1.0, 0.125 * k) for k in range(1, 101)) == 100
    assert not bucket.take(30.0, 1e6), "an amount above the burst size is always refused"
    assert bucket.take(20.0, 5.0), "a clock that runs backward does not change the allowance"


@pytest.mark.parametrize("loss", [0.0, 0.1, 0.5, 0.9])
def test_losses_are_estimated(loss: float) -> None:
    random, losses, shares = Random(1), Losses(), []
    for k in range(2000):
        if random.random() >= loss:
            losses.count(k % Losses.MODULUS)
            shares.append(losses.share)
    assert sum(shares) / len(shares) == pytest.approx(loss, abs=0.05)


def test_reordered_messages_do_not_count_as_lost() -> None:
    losses = Losses()
    for k in [0, 2, 1, 4, 3, 6, 5, 8, 7]:
        losses.count(k)
    assert losses.share == pytest.approx(0.0, abs=0.02)


def sealed(number: int, cut: float, size: int = 100) -> Sealed:
    return Sealed(bytes(size), Bundle("t", "r1", 7, number, 0, cut))


def test_the_epoch_store_drops_old_bundles_and_remembers_their_numbers() -> None:
    epoch_store = EpochStore(retention=10.0)
    assert all(epoch_store.add(sealed(k, 0.5 * k), now=0.5 * k) for k in range(100))
    assert list(epoch_store.kept) == [(79, 99)]
    assert list(epoch_store.received) == [(0, 99)]
    assert not epoch_store.add(sealed(3, 1.5), now=50.0)
    assert epoch_store.data(78) is None
    assert epoch_store.data(79) is not None


def test_the_epoch_store_is_bounded_in_count_and_bytes() -> None:
    epoch_store = EpochStore(retention=1e9)
    for k in range(EPOCH_BUNDLES + 10):
        epoch_store.add(sealed(k, float(k)), now=0.0)
    assert epoch_store.kept.count() == EPOCH_BUNDLES
    heavy = EpochStore(retention=1e9)
    for k in range(10):
        heavy.add(sealed(k, float(k), EPOCH_BYTES // 4), now=0.0)
    assert heavy.kept.count() == 4


def test_outbox_repeats_and_stops() -> None:
    outbox, name = Outbox(), Name("r1", 7, 0)
    outbox.add(name, due=1.0, copies=3)
    sent = []
    for k in range(400):
        for due in outbox.due(0.01 * k):
            outbox.note_sent(due, 100, 0.01 * k)
            sent.append(0.01 * k)
    assert len(sent) == 3
    assert sent[0] == pytest.approx(1.0)
    assert all(b - a == pytest.approx(COPY_INTERVAL_S, abs=0.011) for a, b in pairwise(sent))


def test_requests_go_to_one_holder_and_then_others_newest_first() -> None:
    wants, key = Missing(), ("r9", 7)
    missing = {key: Ranges([(0, 2 * AT_ONCE)])}
    wants.refresh([missing], now=0.0)
    assert not wants.has_overdue(TRANSIT_S / 2)
    assert wants.requests(lambda name: ["a", "b"], 1, TRANSIT_S / 2) == {}
    first = wants.requests(lambda name: ["a", "b"], 1, TRANSIT_S)
    asked = [n for of in first.values() for n in numbers(of[key])]
    assert sorted(asked) == list(range(AT_ONCE + 1, 2 * AT_ONCE + 1)), (
        "each bundle is requested from one robot, newest first"
    )
    assert set(first) == {"a", "b"}, "the load is shared"
    assert wants.requests(lambda name: ["a", "b"], 1, TRANSIT_S + RETRY_S) == {}, (
        "a large request is given time to be answered"
    )
    again = wants.requests(lambda name: ["a", "b"], 1, TRANSIT_S + RETRY_S + 0.004 * AT_ONCE + 0.1)
    assert 2 * AT_ONCE in again["a"][key] or 2 * AT_ONCE in again["b"][key]
    one_of = next(robot for robot, of in first.items() if 2 * AT_ONCE in of[key])
    assert 2 * AT_ONCE not in again.get(one_of, {}).get(key, Ranges()), "the request goes to another holder"
    wants.refresh([], now=10.0)
    assert wants.requests(lambda name: ["a"], 1, 20.0) == {}


def test_false_claims_hide_no_bundles_of_another_neighbor() -> None:
    wants, key = Missing(), ("r9", 7)
    for k in range(1, 9):  # Each round, one neighbor claims new numbers that no robot holds.
        false_claim, truth = Ranges([(k * 10**6, k * 10**6 + 2 * AT_ONCE)]), Ranges([(10, 19)])
        wants.refresh([{key: false_claim}, {key: truth}], now=k * TRANSIT_S)
        asked = wants.requests(lambda name: ["b"] if name.sequence < 20 else ["a"], 1, (k + 1) * TRANSIT_S)
        if "b" in asked:
            assert numbers(asked["b"][key]) == set(range(10, 20))
            return
    raise AssertionError("never asked for")


def test_push_mode_requests_name_one_holder_each_time() -> None:
    wants, key = Missing(), ("r9", 7)
    wants.refresh([{key: Ranges([(0, 40)])}], now=0.0)
    for k in range(20):
        asked = wants.push_mode_requests(lambda name: ["a", "b", "c"], TRANSIT_S + 0.25 * k)
        assert sum(of[key].count() for of in asked.values()) == 41
    assert set(asked) == {"a", "b", "c"}


def test_repeated_timestamps_are_detected() -> None:
    stamps = MessageStamps()
    for stamp in (10.0, 12.0, 11.0):
        stamps.check(1, stamp)
        stamps.mark(1, stamp)
    for stamp in (10.0, 11.0, 12.0, 12.0 - REPLAY_WINDOW_S - 0.1):
        with pytest.raises(Rejected) as rejected:
            stamps.check(1, stamp)
        assert rejected.value.reason == Reason.REPLAYED
    stamps.check(2, 10.0)
    for k in range(10_000):
        stamps.mark(1, 12.0 + 0.1 * k)
    assert max(len(seen) for _, seen in stamps._epochs.values()) < 200, "memory is bounded"


def test_the_bundles_that_a_neighbor_holds_are_recorded_in_bounded_memory() -> None:
    neighbor = Neighbor(("r2", 5))
    neighbor.note_sent_bundle(Name("r1", 7, 3))
    neighbor.note_sent_bundle(Name("r2", 5, 110))
    neighbor.note_sent_bundle(Name("r2", 5, 114))
    assert list(neighbor.holds["r1", 7]) == [(3, 3)]
    assert list(neighbor.holds["r2", 5]) == [(110, 114)], "a neighbor holds its own bundles without gaps"
    young = Neighbor(("r4", 2))
    young.note_sent_bundle(Name("r4", 2, 3))
    assert list(young.holds["r4", 2]) == [(0, 3)], "a robot that has just started holds all its bundles"
    for k in range(20_000):
        neighbor.note_sent_bundle(Name("r3", 1, 2 * k))
    assert len(neighbor.holds["r3", 1]) <= 4096

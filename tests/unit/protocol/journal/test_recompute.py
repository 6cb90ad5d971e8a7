"""The ``data`` column, and the feed that passes whole bundles to the estimator."""

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from dgorl import Localizer, Odometry, Range
from dgorl.configuration import Configuration
from dgorl.live.agent.feed import FUTURE_BYTES, Feed
from dgorl.protocol.bundles.bundle import Bundle, Name, Sealed
from dgorl.protocol.bundles.keys import UNSIGNED
from dgorl.protocol.bundles.wire import seal
from dgorl.protocol.journal.recompute import names_by_epoch
from dgorl.protocol.journal.schema import JournalError, data_column, read_data_column

names = st.builds(
    Name, st.sampled_from(["r1", "r2", "a:b", "é.7-9"]), st.integers(0, 2**64 - 1), st.integers(0, 40) | st.just(2**40)
)


@settings(max_examples=50, deadline=None)
@given(st.sets(names, max_size=60))
def test_the_data_column_round_trips(named):
    result = read_data_column(data_column(names_by_epoch(named)))
    assert {
        Name(robot, epoch, sequence)
        for (robot, epoch), numbers in result.items()
        for first, last in numbers
        for sequence in range(first, last + 1)
    } == named


def test_the_data_column_format():
    result = names_by_epoch([Name("r2", 255, 0), Name("r1", 2**64 - 1, 7), *(Name("r2", 255, k) for k in (3, 2, 9))])
    assert data_column(result) == "r1:ffffffffffffffff.7-7 r2:00000000000000ff.0-0+2-3+9-9"
    assert data_column({}) == ""


@pytest.mark.parametrize(
    "text", ["r1", "r1:00000000000000ff", "r1:ff.0-3", "r1:00000000000000ff.3", "r1:00000000000000ff.0-3+"]
)
def test_a_malformed_data_column_is_an_error(text):
    with pytest.raises(JournalError, match="is not robot:epoch"):
        read_data_column(text)


def sealed(sequence: int, begin: float, end: float, reading: float | None = None) -> Sealed:
    rows = (Odometry("r2", begin, end, 0.5, 0.0),)
    ranges = () if reading is None else (Range("r2", "r1", reading, 4.0, 0.1),)
    return Sealed(b"", Bundle("lab", "r2", 1, sequence, 0, max(end, reading or end), rows, readings=ranges))


def test_bundles_are_accepted_once_and_in_sequence_order():
    feed = Feed(Configuration())
    first, second = sealed(1, 0.5, 1.0), sealed(0, 0.0, 0.5)
    for bundle in (first, second, first):
        feed.offer(bundle)
    assert feed.due(1.0, takes_late=True) == (second, first)
    feed.offer(second)
    assert feed.due(1.5, takes_late=True) == ()
    assert feed.data == "r2:0000000000000001.0-1"


def test_future_bundles_wait():
    feed = Feed(Configuration())
    feed.offer(sealed(0, 0.0, 2.0))
    assert feed.due(1.9, takes_late=True) == ()
    assert feed.data == ""
    assert len(feed.due(2.0, takes_late=True)) == 1


@pytest.mark.parametrize(("missing", "waits"), [(1, False), (2, False), (3, True), (9, True)])
def test_a_bundle_waits_for_its_missing_predecessor(missing, waits):
    """Each bundle covers 0.5 s. Up to two missing bundles leave a gap of at most 1 s, which causes no wait."""
    feed, last = Feed(Configuration()), 5 + missing
    bundles = [sealed(k, 0.5 * k, 0.5 * (k + 1)) for k in range(last + 2)]
    now = bundles[-1].bundle.cut
    for k in (*range(5), last, last + 1):
        feed.offer(bundles[k])
    assert len(feed.due(now, takes_late=True)) == (5 if waits else 7)
    for k in range(5, last):
        feed.offer(bundles[k])
    result = feed.due(now + 0.5, takes_late=True)
    assert result == tuple(bundles[5:] if waits else bundles[5:last])


def test_waiting_for_a_predecessor_times_out():
    feed = Feed(Configuration())
    for k in (0, 1, 7, 8):
        feed.offer(sealed(k, 0.5 * k, 0.5 * (k + 1)))
    assert len(feed.due(4.5, takes_late=True)) == 2
    assert len(feed.due(11.5, takes_late=True)) == 0
    assert len(feed.due(12.0, takes_late=True)) == 0
    assert len(feed.due(12.5, takes_late=True)) == 2


def test_the_final_update_waits_for_nothing():
    feed = Feed(Configuration())
    for k in (0, 7):
        feed.offer(sealed(k, 0.5 * k, 0.5 * (k + 1)))
    assert len(feed.due(4.5, takes_late=True, final=True)) == 2


def test_late_bundles_wait_for_an_update_that_accepts_them():
    feed = Feed(Configuration())
    late = sealed(0, 20.0, 21.0, reading=21.6)  # At 31.5 s its odometry is late, but its range is not.
    feed.offer(late)
    assert [feed.due(now, takes_late=False) for now in (31.5, 35.5)] == [(), ()]
    assert feed.due(36.0, takes_late=True) == (late,)


def test_late_bundles_are_passed_on_together():
    feed = Feed(Configuration())
    feed.due(29.5, takes_late=True)
    late = [sealed(k, 10.0 + k, 11.0 + k) for k in range(9)]
    taken = []
    for k in range(9):  # Late bundles are collected for 2 s, and more keep arriving.
        feed.offer(late[k])
        taken.append(len(feed.due(30.0 + 0.5 * k, takes_late=True)))
    assert taken == [0, 0, 0, 0, 5, 0, 0, 0, 0]
    assert feed.due(34.5, takes_late=False) == ()
    assert feed.due(35.0, takes_late=True) == tuple(late[5:])
    feed.offer(sealed(9, 34.0, 34.5))
    assert len(feed.due(35.5, takes_late=True)) == 1  # This bundle is not late.


def test_old_bundles_from_the_journal_do_not_count_as_late():
    feed = Feed(Configuration(history=60.0))
    feed.offer(sealed(0, 39.5, 40.5), is_restored=True)
    assert feed.due(100.0, takes_late=True) == ()
    assert not feed.rejected


def test_bundles_older_than_the_history_are_refused():
    feed = Feed(Configuration(history=60.0))
    feed.offer(sealed(0, 39.5, 40.5))
    assert feed.due(100.0, takes_late=True) == ()
    assert feed.rejected == {"too late": 1}
    feed.offer(sealed(1, 40.0, 41.0))
    assert len(feed.due(100.5, takes_late=True)) == 0
    assert len(feed.due(101.0, takes_late=True)) == 0
    assert feed.rejected == {"too late": 2}
    assert feed.data == ""


@pytest.mark.slow
@settings(max_examples=30, deadline=None)
@given(st.lists(st.tuples(st.floats(0.0, 60.0), st.floats(0.0, 90.0)), max_size=25))
def test_the_localizer_accepts_all_that_the_feed_passes_on_immediately(bundles):
    """For any arrival times, the pending queue is empty after each update and nothing is rejected."""
    configuration = Configuration(history=45.0)
    feed, localizer = Feed(configuration), Localizer("r1", configuration)
    arrivals = sorted((begin + delay, k, begin) for k, (begin, delay) in enumerate(bundles))
    given_, taken = 0, 0
    for now in (0.5 * k for k in range(320)):
        while given_ < len(arrivals) and arrivals[given_][0] <= now:
            _, k, begin = arrivals[given_]
            feed.offer(sealed(k, begin, begin + 0.5, reading=begin + 0.25))
            given_ += 1
        due = feed.due(now, takes_late=localizer.team.takes_late(now))
        taken += len(due)
        for bundle in due:
            for measurement in bundle.bundle.measurements:
                localizer.add(measurement)
        localizer.update(now)
        assert not any(localizer.team.history.pending._waiting.values())
        assert not localizer.team.history.rejected
    assert taken + feed.rejected["too late"] == len(bundles)


@pytest.mark.long
def test_future_bundles_take_bounded_memory(monkeypatch):
    """Bundles with timestamps far in the future are stored separately, and are accepted normally when due."""

    def bundle_at(number: int, stamp: float) -> Sealed:
        rows = tuple(Range("r2", "r1", stamp, 3.0 + k) for k in range(200))
        return seal(Bundle("t", "r2", 7, number, 0, stamp, (), rows), UNSIGNED)

    monkeypatch.setattr("dgorl.live.agent.feed.FUTURE_BYTES", FUTURE_BYTES // 10)
    feed = Feed(Configuration())
    fit = FUTURE_BYTES // 10 // len(bundle_at(300, 10_300.0).data)
    for number in range(300, 300 + fit + 50):
        feed.offer(bundle_at(number, 10_000.0 + number))
        assert feed.due(1.0, takes_late=True) == ()
        assert not feed._waiting
    lost = feed.rejected["ahead of the clock"]
    assert 40 <= lost <= 60, "the pending queue holds as much as its limit allows"
    assert feed.due(10_300.0 + lost - 0.5, takes_late=True) == ()
    (first,) = feed.due(10_300.0 + lost, takes_late=True)
    assert first == bundle_at(300 + lost, 10_300.0 + lost), "the newest were kept"


def test_bundles_that_became_late_while_the_agent_was_busy_do_not_wait_again():
    feed = Feed(Configuration())
    assert feed.due(0.5, takes_late=True) == ()
    rows = [Odometry("r2", k / 2, (k + 1) / 2, 0.3, 0.0) for k in range(30)]
    bundles = tuple(seal(Bundle("t", "r2", 7, k, 0, row.end, (row,)), UNSIGNED) for k, row in enumerate(rows))
    for bundle in bundles:
        feed.offer(bundle)
    assert feed.due(15.0, takes_late=True) == bundles

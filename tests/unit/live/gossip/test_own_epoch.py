"""The evidence on which a robot ends its own epoch. Times are on its own clock."""

from hypothesis import given
from hypothesis import strategies as st

from dgorl.live.gossip.epochs import (
    DUPLICATE_SILENCE_S,
    OUTDATED_JOURNAL,
    RENEWAL_BURST,
    RENEWAL_INTERVAL_S,
    SUPERSEDED,
    OwnEpochMonitor,
)
from dgorl.protocol.bundles.bundle import Bundle

BORN, BEGAN = 100.0, 500.0


def own_epoch() -> OwnEpochMonitor:
    """Return the monitor of an epoch that began long before the process started."""
    created = OwnEpochMonitor()
    created.begin(born=BORN, made=40, began=BEGAN)
    return created


def other(cut: float, sequence: int = 3, epoch: int = 9) -> Bundle:
    return Bundle("t", "r1", epoch, sequence, 0, cut)


def test_an_epoch_does_not_end_without_evidence() -> None:
    assert not own_epoch().reason_to_renew(1e9)
    assert not OwnEpochMonitor().note_other_epoch(other(1e9), 1e9)


@given(st.floats(0.0, BORN), st.integers(0, 2**40))
def test_a_bundle_from_before_the_epoch_does_not_end_it(cut: float, sequence: int) -> None:
    one = own_epoch()
    assert not one.note_other_epoch(other(cut, sequence), BEGAN + 1.0)
    assert not one.reason_to_renew(BEGAN + 100.0)


def test_a_later_finished_epoch_ends_the_current_one_at_once() -> None:
    one = own_epoch()
    assert one.note_other_epoch(other(BEGAN - 0.5), BEGAN + 1.0)
    assert one.reason_to_renew(BEGAN + 1.0) == SUPERSEDED


@given(st.lists(st.floats(0.1, 0.9 * DUPLICATE_SILENCE_S), min_size=1, max_size=20))
def test_no_new_epoch_begins_while_a_second_machine_with_the_same_name_is_sending(gaps: list[float]) -> None:
    one, now = own_epoch(), BEGAN + 1.0
    for sequence, gap in enumerate(gaps):
        assert one.note_other_epoch(other(now, sequence), now)
        now += gap
        assert one.has_running_duplicate(now)
        assert not one.reason_to_renew(now)
    assert one.note_other_epoch(other(now - gaps[-1], len(gaps) - 1), now), "a repeated bundle"
    assert one.reason_to_renew(now - gaps[-1] + DUPLICATE_SILENCE_S + 1e-6) == SUPERSEDED, (
        "a repeated bundle does not show that another machine is running"
    )


def test_a_reused_sequence_number_ends_the_epoch_at_once() -> None:
    one = own_epoch()
    assert one.was_used(39)
    assert not one.was_used(40)
    one.note_copy()
    assert one.reason_to_renew(BEGAN) == OUTDATED_JOURNAL


def test_the_same_bundle_ends_only_one_epoch_even_if_a_clock_was_set_back() -> None:
    one = own_epoch()
    late = other(BEGAN + 1000.0)
    one.note_other_epoch(late, BEGAN)
    assert one.reason_to_renew(BEGAN + DUPLICATE_SILENCE_S)
    one.begin(born=BEGAN + DUPLICATE_SILENCE_S, began=BEGAN + DUPLICATE_SILENCE_S)
    assert one.note_other_epoch(late, BEGAN + 5.0), "counted"
    assert not one.reason_to_renew(BEGAN + 50.0), "the same proof takes effect only once"


def test_new_epochs_are_rate_limited() -> None:
    one, renewals, now = own_epoch(), 0, BEGAN
    while now < BEGAN + 10 * RENEWAL_INTERVAL_S:
        one.note_copy()
        if one.reason_to_renew(now):
            renewals += 1
            one.begin(born=now, began=now)
        now += 1.0
    assert renewals == RENEWAL_BURST + 9

"""A robot accepts each signed message of its team once, up to a rate limit."""

import pytest

from dgorl.live.gossip.ingress import Ingress, MessageStamps
from dgorl.live.gossip.messages import CHANNEL, HASH_BYTES, Digest, write
from dgorl.measurements import ClockReading
from dgorl.protocol.bundles.bundle import Bundle, Sealed
from dgorl.protocol.bundles.envelope import Reason, Rejected
from dgorl.protocol.bundles.keys import Roster, generate
from dgorl.protocol.bundles.wire import LIMITS

KEYS = {name: generate() for name in "abc"}
HASH = bytes(HASH_BYTES)


@pytest.fixture
def ingress():
    return Ingress("a", Roster("lab", {name: key.public for name, key in KEYS.items()}), [HASH], LIMITS)


def refusal(ingress, stamp=0.0, sender="b", signer="b", epoch=1, payload=None):
    """Return why a message is rejected, or None."""
    message = Digest("lab", sender, epoch, stamp, 0, HASH, [], [])
    try:
        opened = ingress.open(CHANNEL[Digest], sender, payload or write(message, KEYS[signer]), 0.0)
    except Rejected as error:
        return error.reason
    assert (opened.stamp, opened.configuration) == (stamp, HASH)
    return None


def stored(robot, cut, *clocks):
    return Sealed(b"", Bundle("lab", robot, 1, 0, 0, cut, clocks=clocks))


def test_a_message_is_accepted_once_and_at_most_five_seconds_out_of_order(ingress):
    assert [refusal(ingress, stamp) for stamp in (10.0, 20.0, 15.0)] == [None] * 3
    assert [refusal(ingress, stamp) for stamp in (20.0, 15.0, 14.9)] == [Reason.REPLAYED] * 3
    assert refusal(ingress, 20.0, epoch=2) is None


def test_only_other_members_are_heard(ingress):
    assert refusal(ingress, sender="a", signer="a") is Reason.OWN
    assert refusal(ingress, sender="z") is Reason.UNKNOWN


def test_a_wrong_signature_does_not_use_up_a_timestamp(ingress):
    assert refusal(ingress, signer="c") is Reason.SIGNATURE
    assert refusal(ingress) is None


@pytest.mark.parametrize(("size", "allowed"), [(1, 80), (32_000, 8)])
def test_each_sender_may_burst_for_two_seconds(ingress, size, allowed):
    reasons = [refusal(ingress, payload=bytes(size)) for _ in range(allowed + 1)]
    assert reasons.index(Reason.RATE) == allowed
    assert refusal(ingress, sender="c", signer="c") is None


def test_pruning_old_timestamps_lets_no_replay_through():
    stamps = MessageStamps()
    for k in range(40, 200):
        stamps.mark(1, k / 8)
        for earlier in (k, max(k - 40, 40)):
            with pytest.raises(Rejected):
                stamps.check(1, earlier / 8)
    assert len(stamps._epochs[1][1]) <= 81


def test_the_eight_most_recently_heard_epochs_are_remembered(ingress):
    for epoch in range(8):
        refusal(ingress, epoch=epoch)
    refusal(ingress, 1.0, epoch=0)
    refusal(ingress, epoch=8)
    assert [refusal(ingress, epoch=epoch) for epoch in (0, 2, 8, 1)] == [Reason.REPLAYED] * 3 + [None]


@pytest.mark.parametrize("newest", [stored("b", 10.0), stored("a", 50.0, ClockReading("a", 1, "b", 1, 10.0, 50.0))])
def test_messages_from_before_a_restart_count_as_seen(ingress, newest):
    hearsay = stored("c", 50.0, ClockReading("c", 1, "b", 1, 40.0, 50.0))
    ingress.restore([newest, stored("b", 3.0), hearsay])
    assert refusal(ingress, 12.0) is Reason.REPLAYED
    assert refusal(ingress, 12.1) is None


def test_a_running_process_keeps_its_exact_timestamps(ingress):
    refusal(ingress, 10.0)
    ingress.restore([stored("b", 10.0)])
    assert refusal(ingress, 10.5) is None

"""The priorities of push mode."""

from dgorl.live.gossip.bundle_store import BundleStore
from dgorl.live.gossip.epochs import EpochRegistry
from dgorl.live.gossip.messages import Requests
from dgorl.live.gossip.neighbors import Links
from dgorl.live.gossip.push import NOBODY, Demand, Pushes
from dgorl.protocol.bundles.bundle import Bundle, Name
from dgorl.protocol.bundles.keys import UNSIGNED
from dgorl.protocol.bundles.wire import LIMITS, seal
from tests.unit.live.gossip.test_gossip import CONFIGURATION, EPOCH, ROSTER


def test_new_missing_bundles_are_pushed_first() -> None:
    bundle_store = BundleStore(("r1", EPOCH["r1"]), ROSTER, 180.0, LIMITS)
    for number in range(40):
        bundle_store.keep(seal(Bundle("t", "r1", EPOCH["r1"], number, 0, number / 2), UNSIGNED), number / 2)
    names = [Name("r1", EPOCH["r1"], number) for number in range(40)]
    pushes, now = Pushes(), 20.0
    one, two, four = (Demand(robots, 0.9) for robots in (1, 2, 4))
    first = list(pushes.next(dict.fromkeys(names, two), bundle_store, None, now))
    assert first[:3] == names[:-4:-1]
    assert list(pushes.next({names[0]: four, names[-1]: two}, bundle_store, names[5], now)) == [
        names[5],
        names[-1],
        names[0],
    ]
    for _ in range(30):
        pushes.note_sent({names[-1]: b"data"}, 4, now)
    assert not pushes.next({names[-1]: two}, bundle_store, None, now), "the bundle has been repeated often enough"
    assert list(pushes.next({names[-1]: two}, bundle_store, None, now + 3.0)) == [names[-1]]
    assert list(pushes.next({names[-1]: two}, bundle_store, names[-1], now)) == [names[-1]], (
        "a new bundle is always sent"
    )
    for _ in range(3):
        pushes.note_sent({names[20]: b"data"}, 4, now)
    assert list(pushes.next({names[20]: one}, bundle_store, None, now)) == [names[20]], (
        "higher loss causes more repeats"
    )
    assert not pushes.next({names[20]: NOBODY.with_robot(0.9).with_robot(0.1)}, bundle_store, None, now)


def test_requested_bundles_get_a_share_of_the_pushes() -> None:
    key = "r1", EPOCH["r1"]
    bundle_store = BundleStore(key, ROSTER, 180.0, LIMITS)
    for number in range(400):
        bundle_store.keep(seal(Bundle("t", *key, number, 0, number / 2), UNSIGNED), number / 2)
    missing = {Name(*key, number): Demand(9, 0.9) for number in range(380, 400)}
    old = {Name(*key, number): Demand(1, 0.9, asked=True) for number in (50, 51, 300)}
    pushes, first = Pushes(), []
    for k in range(8):
        chosen = pushes.next(missing | old, bundle_store, None, 200.0 + k)
        first.append(next(iter(chosen)).sequence)
        pushes.note_sent(dict.fromkeys(chosen, b"data"), 400, 200.0 + k)
    assert sum(number < 380 for number in first) == 2, "one in four"
    assert first[0] == 50, "the oldest"


def test_requests_for_a_forgotten_epoch_are_ignored() -> None:
    bundle_store, pushes, links, key = (
        BundleStore(("r1", EPOCH["r1"]), ROSTER, 180.0, LIMITS),
        Pushes(),
        Links(),
        ("r2", 7),
    )
    bundle_store._accept_epoch(key)
    bundle_store.keep(seal(Bundle("t", *key, 0, 0, 1.0), UNSIGNED), 1.0)
    request = Requests("t", "r3", EPOCH["r3"], 1.0, 0, CONFIGURATION, [("r1", [(*key, [0, 0])])])
    links.note_message(request, 1.0)
    pushes.note_request(request, bundle_store, 1.0)
    assert set(pushes.lacking(bundle_store, links, 1.0)) == {Name(*key, 0)}
    for epoch in range(100, 100 + EpochRegistry.KEPT):
        bundle_store._accept_epoch(("r2", epoch))
    assert pushes.lacking(bundle_store, links, 1.0) == {}

"""The acceptance of other robots' epochs."""

import pytest

from dgorl.live.gossip.epochs import ROBOTS_WAITING, EpochRegistry
from dgorl.measurements import ClockReading
from dgorl.protocol.bundles.bundle import Bundle, Sealed


@pytest.mark.parametrize(
    ("received_directly", "sample_of", "peer_sample", "accepted"),
    [
        (True, 90.0, None, True),
        (False, 90.0, None, False),
        (True, None, None, False),
        (True, -90.0, None, False),
        (False, None, 95.0, False),
        (False, "r2", 95.0, True),
        (False, "r2", None, False),
        (False, "r2", -95.0, False),
        (False, "r9", 95.0, False),
    ],
)
def test_acceptance_needs_clock_samples_in_both_directions(
    received_directly: bool, sample_of: float | str | None, peer_sample: float | None, accepted: bool
) -> None:
    """The time is 100 s, and samples of the last 180 s are recent.

    r3 reports a clock sample from this robot, from r2, or from r9, which is not accepted. The other end must have a
    recent sample from r3.
    """
    registry = EpochRegistry(("r1", 1), fresh=180.0)
    registry.accept(("r2", 2))
    new = ("r3", 3)
    readings = {
        None: (),
        "r2": (ClockReading("r3", 3, "r2", 2, 90.0, 0.0),),
        "r9": (ClockReading("r3", 3, "r9", 9, 90.0, 0.0),),
    }.get(sample_of)  # type: ignore[arg-type]
    if readings is None:
        readings = (ClockReading("r3", 3, "r1", 1, float(sample_of), 0.0),)  # type: ignore[arg-type]
    registry.candidate(new).add(Sealed(b"", Bundle("t", "r3", 3, 0, 0, 5.0, clocks=readings)))
    if received_directly:
        registry.note_message(new, 99.0)
    if peer_sample is not None:
        registry.note_clock_samples(
            Bundle("t", "r2", 2, 0, 0, peer_sample, clocks=(ClockReading("r2", 2, "r3", 3, 5.0, peer_sample),))
        )
    newest = {("r1", 1): 100.0, ("r2", 2): 100.0}
    assert list(registry.ready(lambda key: newest.get(key))) == ([new] if accepted else [])


def test_replayed_recordings_displace_no_live_robot() -> None:
    registry = EpochRegistry(("r1", 1), fresh=180.0)
    for k in range(2, 1000):
        registry.candidate((f"r{k}", k)).add(Sealed(b"", Bundle("t", f"r{k}", k, 0, 0, 5.0)))
    assert len(registry.candidates) == ROBOTS_WAITING
    new = ("r2", 3)
    registry.note_message(new, 99.0)
    readings = (ClockReading(*new, "r1", 1, 90.0, 0.0),)
    registry.candidate(new).add(Sealed(b"", Bundle("t", *new, 0, 0, 5.0, clocks=readings)))
    assert list(registry.ready({("r1", 1): 100.0}.get)) == [new]


def test_own_earlier_epochs_do_not_become_the_current_one() -> None:
    registry = EpochRegistry(("r1", 1), fresh=180.0)
    for epoch in range(10, 10 + 2 * EpochRegistry.KEPT):
        registry.accept(("r1", epoch))
        registry.accept(("r2", epoch))
    assert registry.current("r1") == 1
    assert registry.current("r2") == 9 + 2 * EpochRegistry.KEPT
    assert len(registry.epochs["r1"]) == len(registry.epochs["r2"]) == EpochRegistry.KEPT


def test_an_epoch_that_becomes_known_late_does_not_become_the_current_one() -> None:
    """r2 had the epochs 20, 21 and 22. Their order follows from the times at which r3 received them."""
    registry = EpochRegistry(("r1", 1), fresh=180.0)
    for key in (("r3", 30), ("r3", 31), ("r2", 22), ("r2", 20), ("r2", 21)):
        receptions = {("r2", 22): [(31, 9.0)], ("r2", 20): [(30, 3.0), (31, 1.0)], ("r2", 21): [(31, 4.0)]}
        for listener, stamp in receptions.get(key, ()):
            reading = ClockReading("r3", listener, *key, 5.0, stamp)
            registry.note_clock_samples(Bundle("t", "r3", listener, 0, 0, stamp, clocks=(reading,)))
        registry.accept(key)
    assert registry.epochs["r2"] == [20, 21, 22]


def test_waiting_epochs_are_bounded() -> None:
    registry = EpochRegistry(("r1", 1), fresh=180.0)
    for epoch in range(100):
        for number in range(100):
            registry.candidate(("r2", epoch)).add(Sealed(b"", Bundle("t", "r2", epoch, number, 0, 0.0)))
    assert list(registry.candidates["r2"]) == [96, 97, 98, 99]
    assert list(registry.candidate(("r2", 99)).numbers) == [(36, 99)]
    for number in range(100, 200):
        registry.candidate(("r2", 99)).add(Sealed(bytes(8000), Bundle("t", "r2", 99, number, 0, 0.0)))
    assert list(registry.candidate(("r2", 99)).numbers) == [(188, 199)], "the number of bytes is also limited"

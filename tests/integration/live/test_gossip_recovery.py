"""Gossip recovers from partitions, crashes and late joins."""

from dataclasses import replace

import pytest
from hypothesis import example, given, settings
from hypothesis import strategies as st

from dgorl.live.transport.faults import Faults, Partition, topology
from tests.integration.live.test_gossip import started
from tests.support.team_network import Network, Robot, lossy

pytestmark = pytest.mark.long


@pytest.mark.slow
@pytest.mark.parametrize(
    ("count", "loss", "within"),
    [
        (5, 0.0, 3.0),
        (5, 0.3, 8.0),
        *(pytest.param(*case, marks=pytest.mark.slow) for case in [(8, 0.0, 3.0), (10, 0.0, 5.0)]),
    ],
)
def test_a_partition_heals(count: int, loss: float, within: float) -> None:
    names = [f"r{k + 1}" for k in range(count)]
    parts = (frozenset(names[:2]), frozenset(names[2:]))
    network = started(count, Faults(loss=loss, delay=(0.0, 0.05), partitions=(Partition(parts, 10.0, 40.0),)))
    network.run(40.0)
    assert max(network.missing().values()) >= 30 / 0.5
    network.run(within)
    healed = {n for robot in network.robots.values() for n in robot.known if robot.journal[n].bundle.cut <= 40.0}
    assert all(healed <= robot.known for robot in network.robots.values())
    assert len(healed) == count * 80
    assert network.until_equal(10.0) < (2.0 if loss == 0.0 else 6.0)


def test_a_killed_robot_resumes_from_its_journal() -> None:
    network = started(4, lossy(seed=2))
    network.run(15.0)
    disk = network.stop("r2")
    network.run(5.0)
    network.start("r2", journal=disk)
    network.run(10.0)
    assert network.until_equal(10.0) < 10.0
    r1, r2 = network.robots["r1"], network.robots["r2"]
    assert r2.epoch == disk.epoch
    assert disk.known <= r2.known
    assert disk.known <= r1.known, "no committed bundle is lost"
    own = sorted(name.sequence for name in r1.known if name.robot == "r2")
    assert own == list(range(own[-1] + 1)), "no sequence number is repeated or skipped"
    assert len(r1.gossip._bundle_store.registry.epochs["r2"]) == 1
    assert r2.made == own[-1] + 1
    assert not r2.endings


def test_a_robot_without_its_journal_rejoins_in_a_new_epoch() -> None:
    network = started(4, lossy(seed=3))
    network.run(15.0)
    old = network.stop("r2")
    network.run(5.0)
    network.start("r2")
    network.run(15.0)
    assert network.until_equal(10.0) < 10.0
    new = network.robots["r2"].epoch
    assert new != old.epoch
    for robot in network.robots.values():
        assert robot.gossip._bundle_store.registry.current("r2") == new
        assert {name.epoch for name in robot.known if name.robot == "r2"} == {old.epoch, new}


def test_late_join_leave_and_return() -> None:
    network = Network(5)
    network.start("r1", "r2", "r3", "r4")
    network.run(20.0)
    network.start("r5")
    network.run(5.0)
    late = network.robots["r5"]
    assert min(late.journal[name].bundle.cut for name in late.known) < 5.0, "the late robot receives the past bundles"
    assert network.until_equal(5.0) < 3.0
    network.stop("r1")
    network.run(10.0)
    assert network.until_equal(5.0) < 3.0
    network.start("r1")
    network.run(10.0)
    assert network.until_equal(5.0) < 3.0
    assert network.robots["r1"].known == network.robots["r5"].known


def test_only_the_history_is_kept_and_advertised() -> None:
    network = started(3, history=20.0)
    network.run(60.0)
    for robot in network.robots.values():
        assert max(kept.count() for kept in robot.gossip.holds().values()) <= 2 * (20 + 10) + 1
    network.stop("r3")
    network.run(40.0)
    assert all(key[0] != "r3" for key in network.robots["r1"].gossip.holds())
    digests = network.robots["r1"].air.traffic.sent_bytes
    network.run(10.0)
    assert network.robots["r1"].air.traffic.sent_bytes - digests < 20_000, "expired bundles are not requested"


def test_peers_return_a_robots_own_bundles() -> None:
    """The journal's mark shows that its last bundles are lost. The robot gets them back and continues its epoch."""
    network = started(3)
    network.run(10.0)
    disk = network.stop("r1")
    for name in sorted(n for n in disk.known if n.robot == "r1")[-3:]:
        del disk.journal[name]
    network.quiet = True
    network.start("r1", journal=disk)
    network.run(5.0)
    assert network.equal()
    r1 = network.robots["r1"]
    assert (r1.epoch, r1.made, r1.endings) == (disk.epoch, 20, [])


def test_gossip_works_with_unsynchronized_clocks() -> None:
    network = Network(3)
    for k, name in enumerate(network.names):
        network.start(name, clock=lambda now, k=k: 1.7e9 * k + now * (1 + 1e-4 * k))
    network.run(20.0)
    assert network.until_equal(5.0) < 1.0
    readings = [r for s in network.robots["r1"].journal.values() for r in s.bundle.clocks if s.bundle.robot == "r2"]
    assert {r.peer for r in readings} == {"r1", "r3"}
    assert all(r.received - r.sent == pytest.approx(1.7e9 + 2e-3, abs=0.01) for r in readings if r.peer == "r1")


events = st.lists(
    st.tuples(st.sampled_from(["kill", "forget", "part", "heal", "wait"]), st.integers(0, 4), st.integers(1, 6)),
    max_size=8,
)


@pytest.mark.slow
@settings(max_examples=4, deadline=None)
@example([("forget", 0, 1), ("forget", 1, 1)], 0, 0.0, "line")
@example([("forget", 0, 1), ("forget", 1, 1)], 0, 0.0, "ring")
@given(
    events, st.integers(0, 10**6), st.sampled_from([0.0, 0.3, 0.5, 0.7]), st.sampled_from(["full", "line", "ring"])
)  # fmt: skip
def test_random_events_end_with_equal_data(
    events: list[tuple[str, int, int]], seed: int, loss: float, shape: str
) -> None:
    names = [f"r{k + 1}" for k in range(5)]
    faults = lossy(seed=seed, loss=loss, reaches=topology(shape, names))  # type: ignore[arg-type]
    network = started(5, faults, seed=seed)
    network.run(4.0)
    disks: dict[str, Robot | None] = {}
    for what, which, seconds in events:
        name = names[which]
        if what in ("kill", "forget") and name in network.robots:
            disk = network.stop(name)
            disks[name] = disk if what == "kill" else None
        elif what == "part":
            groups = (frozenset(names[: which + 1]), frozenset(names[which + 1 :]))
            network.change(replace(network.faults, partitions=(Partition(groups, 0.0, 1e9),)))
        elif what == "heal":
            network.change(replace(network.faults, partitions=()))
        network.run(float(seconds))
        if what == "wait":
            for gone, disk in disks.items():
                network.start(gone, journal=disk)
            disks.clear()
    for gone, disk in disks.items():
        network.start(gone, journal=disk)
    network.change(replace(network.faults, partitions=()))
    network.run(5.0)
    assert network.until_equal(60.0) < 60.0

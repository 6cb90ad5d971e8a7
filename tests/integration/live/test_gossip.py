"""Gossip delivers all bundles over lossy links and relays, in simulated time."""

from hashlib import blake2b
from random import Random

import numpy as np
import pytest

from dgorl.live.transport.faults import Faults, topology
from tests.support.sweeps import slow
from tests.support.team_network import Network, lossy

pytestmark = pytest.mark.long


def started(count: int, faults: Faults | None = None, **options: object) -> Network:
    network = Network(count, faults, **options)  # type: ignore[arg-type]
    network.start(*network.names)
    return network


def delays(network: Network, since: float) -> np.ndarray:
    """Return the delivery delays [s] of the bundles created after ``since``."""
    return np.array([
        stamp - robot.journal[name].bundle.cut
        for robot in network.robots.values()
        for name, stamp in robot.arrivals.items()
        if name.robot != robot.name and robot.journal[name].bundle.cut > since
    ])  # fmt: skip


def everything(network: Network, seconds: float) -> int:
    return round(seconds / 0.5) * len(network.robots)


@pytest.mark.slow
def test_a_perfect_network_delivers_at_once_with_little_traffic() -> None:
    network = started(5, signed=True)
    network.run(20.0)
    before = {robot.name: robot.air.traffic.sent_bytes for robot in network.robots.values()}
    network.run(20.0)
    for robot in network.robots.values():
        assert (robot.air.traffic.sent_bytes - before[robot.name]) / 20.0 <= 2000.0
        assert not robot.gossip.rejected
        assert not robot.gossip.counts["requests sent"]
    network.run(0.1)
    assert network.equal()
    assert len(network.robots["r1"].journal) == everything(network, 40.0)
    assert delays(network, 5.0).max() <= 0.1


@pytest.mark.parametrize("seed", [0, *slow(1, 2, 3)])
def test_delivery_survives_loss_delay_duplicates_and_reordering(seed: int) -> None:
    network = started(5, lossy(seed=seed), seed=seed)
    network.run(30.0)
    assert not network.equal()
    network.quiet = True
    network.run(10.0)
    assert network.missing() == dict.fromkeys(network.names, 0)
    assert len(network.robots["r1"].journal) == everything(network, 30.0)


def test_signed_messages_survive_half_loss() -> None:
    network = started(4, lossy(seed=9), signed=True)
    network.run(10.0)
    network.quiet = True
    network.run(10.0)
    assert network.equal()
    assert {reason for robot in network.robots.values() for reason in robot.gossip.rejected} <= {"replayed"}


@pytest.mark.slow
@pytest.mark.parametrize(("seed", "seconds"), [(0, 30.0), *slow((1, 30.0))])
def test_delivery_survives_90_percent_loss(seed: int, seconds: float) -> None:
    """Bundles reach all robots within about two seconds, and the message and byte rates stay within their limits."""
    network = started(5, Faults(loss=0.9, seed=seed), signed=True, seed=seed)
    network.run(15.0)
    assert all(len(robot.accepted) == 4 for robot in network.robots.values())
    before = {name: robot.air.traffic for name, robot in network.robots.items()}
    network.run(seconds)
    delivery_delays = delays(network, 15.0)
    assert np.quantile(delivery_delays, 0.5) <= 0.5
    assert np.quantile(delivery_delays, 0.99) <= 2.0
    for name, robot in network.robots.items():
        assert len(robot.gossip.live(network.now)) == 4
        assert (robot.air.traffic.sent_bytes - before[name].sent_bytes) / seconds <= 50_000
        assert (robot.air.traffic.sent_messages - before[name].sent_messages) / seconds <= 36
        assert "too fast" not in robot.gossip.rejected
    assert network.until_equal(30.0) < 10.0


@pytest.mark.slow
def test_relaying_survives_90_percent_loss() -> None:
    reaches = topology("line", [f"r{k + 1}" for k in range(4)])
    network = started(4, Faults(loss=0.9, reaches=reaches), seed=1)
    network.run(60.0)
    assert np.quantile(delays(network, 30.0), 0.9) <= 4.0


def sent_per_second(network: Network, seconds: float) -> float:
    """Return the mean send rate per robot [bytes/s]."""
    before = sum(robot.air.traffic.sent_bytes for robot in network.robots.values())
    network.run(seconds)
    after = sum(robot.air.traffic.sent_bytes for robot in network.robots.values())
    return (after - before) / seconds / len(network.robots)


@pytest.mark.slow
def test_one_robot_with_90_percent_loss_catches_up() -> None:
    rng = Random(1)

    def reaches(sender: str, receiver: str, now: float) -> bool:
        return "r5" not in (sender, receiver) or rng.random() < 0.1

    network = started(5, Faults(reaches=reaches))
    network.run(60.0)
    assert np.quantile(delays(network, 15.0), 0.95) <= 3.0
    assert sent_per_second(network, 10.0) <= 25_000.0
    network.change(Faults())
    network.run(20.0)
    assert sent_per_second(network, 10.0) <= 2000.0


@pytest.mark.slow
def test_bad_links_beside_good_ones_do_not_matter() -> None:
    """Robots in a line have a lossy link to their second neighbor, whose bundles the first neighbor relays."""
    rng, names = Random(1), [f"r{k + 1}" for k in range(5)]

    def reaches(sender: str, receiver: str, now: float) -> bool:
        apart = abs(names.index(sender) - names.index(receiver))
        return apart == 1 or (apart == 2 and rng.random() < 0.1)

    network = started(5, Faults(reaches=reaches))
    network.run(30.0)
    assert sent_per_second(network, 30.0) <= 4000.0
    assert np.quantile(delays(network, 10.0), 0.9) <= 1.0


@pytest.mark.slow
def test_a_late_joiner_catches_up_at_90_percent_loss() -> None:
    network = Network(5, Faults(loss=0.9), seed=3)
    network.start("r1", "r2", "r3", "r4")
    network.run(60.0)
    network.start("r5")
    network.run(45.0)
    late = network.robots["r5"]
    caught_up = [name for name in late.known if name.robot == "r1" and late.journal[name].bundle.cut <= 60.0]
    assert len(caught_up) == 120


@pytest.mark.slow
def test_bundles_are_pushed_only_where_most_messages_get_lost() -> None:
    network = started(5, Faults(loss=0.4))
    for _ in range(20):
        network.run(0.5)
        assert not any(robot.gossip._pushes.on for robot in network.robots.values())
    network.change(Faults(loss=0.9))
    network.run(20.0)
    assert all(robot.gossip._pushes.on for robot in network.robots.values())
    network.change(Faults())
    network.run(10.0)
    assert not any(robot.gossip._pushes.on for robot in network.robots.values())
    network.run(10.0)
    before = network.robots["r1"].air.traffic.sent_bytes
    network.run(10.0)
    assert (network.robots["r1"].air.traffic.sent_bytes - before) / 10.0 <= 2000.0


def test_a_new_robot_sends_more_until_it_has_met_all_peers() -> None:
    network = Network(5)
    network.start("r1", "r2")
    network.run(10.0)
    before = network.robots["r1"].air.traffic.sent_messages
    network.run(20.0)
    assert network.robots["r1"].air.traffic.sent_messages - before <= 20 * 3, (
        "the rate falls although three robots never appear"
    )


@pytest.mark.parametrize(("name", "count"), [("line", 6), *slow(("ring", 7))])
def test_bundles_are_relayed_over_several_hops(name: str, count: int) -> None:
    robots = [f"r{k + 1}" for k in range(count)]
    network = started(count, Faults(reaches=topology(name, robots), delay=(0.01, 0.03)))  # type: ignore[arg-type]
    network.run(20.0)
    first, last = network.robots["r1"], network.robots[robots[-1]]
    assert first.gossip.live(network.now) == ({"r2"} if name == "line" else {"r2", robots[-1]})
    assert any(sealed.bundle.robot == robots[-1] for sealed in first.journal.values())
    assert any(sealed.bundle.robot == "r1" for sealed in last.journal.values())
    assert network.until_equal(5.0) < 2.5
    assert delays(network, 10.0).max() < 2.0
    asked = sum(robot.gossip.counts["requests sent"] for robot in network.robots.values())
    assert asked <= 2 * count, "bundles are relayed without requests"


def test_bundles_cross_a_lossy_line_of_robots() -> None:
    reaches = topology("line", [f"r{k + 1}" for k in range(5)])
    network = started(5, lossy(seed=1, reaches=reaches), seed=1)
    network.run(30.0)
    network.quiet = True
    network.run(15.0)
    assert network.equal()
    assert len(network.robots["r5"].journal) == everything(network, 30.0)


def test_the_same_seed_gives_the_same_bytes() -> None:
    def fingerprint() -> tuple[bytes, dict[str, int]]:
        network, digest = started(4, lossy(seed=5), seed=5), blake2b()
        network.taps.append(lambda robot, out: digest.update(f"{robot}{out.channel}".encode() + out.payload))
        network.run(10.0)
        return digest.digest(), network.missing()

    assert fingerprint() == fingerprint()


@pytest.mark.slow
def test_twenty_robots_converge() -> None:
    network = started(20, Faults(loss=0.1, delay=(0.0, 0.05)))
    network.run(5.0)
    assert network.until_equal(10.0) < 6.0

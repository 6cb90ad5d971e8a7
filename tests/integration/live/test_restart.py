"""A restarted robot rejoins automatically, whatever the state of its journal."""

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from dgorl.live.gossip.epochs import DUPLICATE_SILENCE_S, OUTDATED_JOURNAL, RENEWAL_BURST, SUPERSEDED
from dgorl.live.gossip.messages import Bundles, write
from dgorl.live.transport.faults import Faults
from dgorl.protocol.bundles.bundle import Bundle
from dgorl.protocol.bundles.envelope import Reason
from dgorl.protocol.bundles.wire import seal
from tests.support.sweeps import slow
from tests.support.team_network import CONFIGURATION, TEAM, Disk, Network, Robot

pytestmark = pytest.mark.long

RECOVERY_S = 15.0
"""All robots must have rejoined this long [s] after the last restart."""


def started(count: int = 3, **options: object) -> Network:
    network = Network(count, signed=True, **options)  # type: ignore[arg-type]
    network.start(*network.names)
    network.run(8.0)
    return network


def together(network: Network) -> None:
    """Assert that every robot accepts the current epoch of every other and has its recent bundles."""
    for robot in network.robots.values():
        for other in network.robots.values():
            if other is not robot:
                assert robot.gossip._bundle_store.registry.current(other.name) == other.epoch, (robot.name, other.name)
                assert other.name in robot.gossip.live(network.now), (robot.name, other.name)
                numbers = {n.sequence for n in robot.known if (n.robot, n.epoch) == (other.name, other.epoch)}
                assert max(numbers, default=-1) >= other.made - 3, (robot.name, other.name)


def rejected(network: Network, reason: str) -> int:
    return sum(robot.gossip.rejected[reason] for robot in network.robots.values())


def test_a_robot_with_its_journal_continues_its_epoch() -> None:
    network = started()
    disk = network.stop("r1").disk()
    network.run(4.0)
    network.start("r1", journal=disk)
    network.run(RECOVERY_S)
    together(network)
    assert network.robots["r1"].epoch == disk.epoch
    assert not network.robots["r1"].endings


@pytest.mark.parametrize("off", [0.5, *slow(20.0, 400.0)])
def test_a_superseded_journal_starts_a_new_epoch(off: float) -> None:
    network = started(history=60.0)
    first = network.stop("r1").disk()
    network.run(2.0)
    network.start("r1")
    network.run(12.0)
    between = network.stop("r1")
    network.run(off)
    network.start("r1", journal=first)
    network.run(RECOVERY_S)
    together(network)
    r1 = network.robots["r1"]
    assert r1.endings == [SUPERSEDED]
    assert r1.epoch not in (first.epoch, between.epoch)
    assert rejected(network, Reason.ENDED) > 0


@pytest.mark.parametrize("copy_age", [2.0, *slow(100.0)])
def test_an_outdated_journal_copy_starts_a_new_epoch(copy_age: float) -> None:
    network = started(history=30.0)
    older = network.robots["r1"].disk()
    network.run(copy_age)
    network.stop("r1")
    network.run(2.0)
    network.start("r1", journal=older)
    network.run(RECOVERY_S)
    together(network)
    assert network.robots["r1"].endings == [OUTDATED_JOURNAL]
    named = f"{Reason.CONFLICT}: r1"
    assert rejected(network, named) > 0, "the robot reused sequence numbers until it noticed"
    for name in ("r2", "r3"):
        assert set(network.robots[name].gossip.rejected) <= {named}


@pytest.mark.slow
def test_a_long_outdated_journal_copy_starts_a_new_epoch() -> None:
    """Peers have discarded the reused sequence numbers, but newer bundles with lower numbers reveal the copy."""
    network = started(history=20.0)
    older = network.robots["r1"].disk()
    network.run(20.0)
    network.stop("r1")
    network.run(300.0)
    network.start("r1", journal=older)
    network.run(RECOVERY_S)
    together(network)
    assert network.robots["r1"].endings == [OUTDATED_JOURNAL]


@pytest.mark.slow
@pytest.mark.parametrize("copied", [True, *slow(False)])
def test_the_team_recovers_from_a_second_machine_with_the_same_name(copied: bool) -> None:
    network = started()
    network.start_twin("r1", network.robots["r1"].disk() if copied else None)
    network.run(40.0)
    epochs = network.robots["r1"].endings + network.twins["r1"].endings
    assert len(epochs) <= 2 + RENEWAL_BURST, "the machine that started last is used, and the other waits"
    network.stop("r1", twin=True)
    network.run(RECOVERY_S)
    together(network)


@pytest.mark.slow
def test_all_robots_can_restart_with_outdated_journals() -> None:
    network = started(4)
    older = {name: network.robots[name].disk() for name in network.names}
    network.run(20.0)
    for name in network.names:
        network.stop(name)
    for name in network.names:
        network.start(name, journal=older[name])
    network.run(2 * RECOVERY_S)
    together(network)


@pytest.mark.parametrize("seed", [0, *slow(1)])
def test_robots_rejoin_at_half_message_loss(seed: int) -> None:
    network = Network(3, Faults(loss=0.5, delay=(0.0, 0.3), seed=seed), signed=True, seed=seed)
    network.start(*network.names)
    network.run(15.0)
    first = network.stop("r1").disk()
    network.start("r1")
    network.run(15.0)
    network.stop("r1")
    network.start("r1", journal=first)
    network.run(2 * RECOVERY_S)
    together(network)
    assert network.robots["r1"].endings == [SUPERSEDED]


Step = tuple[str, str, float, float]
STEPS = st.lists(
    st.tuples(
        st.sampled_from(["r1", "r2"]),
        st.sampled_from(["journal", "new", "older", "first", "twin", "copied twin"]),
        st.sampled_from([0.0, 1.0, 8.0, 50.0]),
        st.sampled_from([1.0, 5.0, 12.0]),
    ),
    min_size=1,
    max_size=5,
)


@pytest.mark.slow
@given(STEPS, st.integers(2, 3))
@settings(max_examples=4, deadline=None)
def test_any_sequence_of_restarts_recovers(steps: list[Step], count: int) -> None:
    network = started(count, history=30.0)
    disks: dict[str, list[Disk]] = {name: [robot.disk()] for name, robot in network.robots.items()}
    for name, kind, off, on in steps:
        if "twin" in kind:
            network.start_twin(name, network.robots[name].disk() if kind == "copied twin" else None)
            network.run(on)
            network.stop(name, twin=True)
            network.run(off)
            continue
        last = network.stop(name).disk()
        network.run(off)
        disk = {"journal": last, "new": None, "older": disks[name][-1], "first": disks[name][0]}[kind]
        network.start(name, journal=disk)
        network.run(on)
        disks[name].append(network.robots[name].disk())
    network.run(70.0)
    together(network)


# ---- which evidence can end an epoch ----


def bundle_of(network: Network, robot: Robot, epoch: int, sequence: int, cut: float) -> bytes:
    return seal(Bundle(TEAM, robot.name, epoch, sequence, 0, cut), network.keys[robot.name]).data


def shown(network: Network, sender: str, sealed: list[bytes]) -> None:
    """Send bundles from a team member to r1."""
    member, stamp = network.robots[sender], network.now + 0.01
    payload = write(Bundles(TEAM, sender, member.epoch, stamp, 0, CONFIGURATION, sealed), member.signer)
    network.robots["r1"].gossip.receive("bundles", sender, payload, network.now)


def test_replayed_recordings_end_no_epoch() -> None:
    """A member replays every bundle that the robot signed in an earlier epoch."""
    network = started()
    before = network.stop("r1")
    network.start("r1")
    network.run(8.0)
    for sealed in list(before.journal.values()):
        if sealed.bundle.robot == "r1":
            shown(network, "r2", [sealed.data])
            network.run(0.1)
    network.run(2 * DUPLICATE_SILENCE_S)
    assert not network.robots["r1"].endings
    together(network)


def test_a_member_cannot_forge_the_end_of_an_epoch() -> None:
    network = started()
    r1, r2 = network.robots["r1"], network.robots["r2"]
    for epoch, sequence in ((r1.epoch, r1.made + 10), (99, 0)):
        forged = seal(Bundle(TEAM, "r1", epoch, sequence, 0, network.now + 5.0), r2.signer).data
        shown(network, "r2", [forged])
        network.run(2 * DUPLICATE_SILENCE_S)
    assert not r1.endings
    assert r1.gossip.rejected[Reason.SIGNATURE] == 2


@pytest.mark.slow
def test_new_epochs_are_rate_limited() -> None:
    network = started()
    first = network.robots["r1"]
    for k in range(60):
        shown(network, "r2", [bundle_of(network, first, 1000 + k, 0, network.now)])
        network.run(DUPLICATE_SILENCE_S + 0.5)
    assert 0 < len(network.robots["r1"].endings) <= RENEWAL_BURST + 4


def test_conflicting_bundles_are_detected_and_their_epoch_distrusted() -> None:
    network = started()
    r1, r2, r3 = (network.robots[name] for name in network.names)
    second = bundle_of(network, r2, r2.epoch, 3, 2.0)
    shown(network, "r3", [second])
    network.run(5.0)
    named = f"{Reason.CONFLICT}: r2"
    assert r1.gossip.rejected[named] > 0
    assert r3.gossip.rejected[named] > 0, "a robot that receives both bundles passes on the proof"
    assert "r2" not in r1.gossip.live(network.now + 6.0) or network.robots["r2"].endings
    network.run(RECOVERY_S)
    assert network.robots["r2"].endings == [OUTDATED_JOURNAL]
    assert (r2.name, r2.epoch) not in r1.gossip.holds()
    together(network)

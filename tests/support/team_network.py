"""Robots that gossip over a faulty in-memory network in simulated time, without estimators."""

from collections.abc import Callable, Iterable, Sequence
from dataclasses import dataclass, field, replace
from random import Random
from typing import Literal

from dgorl.live.gossip.gossip import Gossip
from dgorl.live.gossip.writer import Outgoing
from dgorl.live.transport.faults import Faults, Faulty
from dgorl.live.transport.transport import Received
from dgorl.measurements import Odometry, Rssi
from dgorl.protocol.bundles.bundle import Name, Sealed
from dgorl.protocol.bundles.bundler import Bundler
from dgorl.protocol.bundles.keys import UNSIGNED, Key, Roster, Signer, generate
from dgorl.protocol.bundles.wire import seal
from tests.support.live.memory import Air, MemoryTransport

TEAM = "test"
CONFIGURATION = b"8 bytes."
PERIOD = 0.5
STEP = 0.05


@dataclass(frozen=True)
class Disk:
    """A snapshot of a robot's journal.

    ``made`` is the next sequence number, and ``accepted`` lists the accepted epochs.
    """

    epoch: int
    journal: dict[Name, Sealed]
    accepted: list[tuple[str, int]]
    made: int


@dataclass
class Robot:
    """One robot's bundler and gossip state. ``journal`` holds the bundles that a real agent would store on disk."""

    name: str
    epoch: int
    gossip: Gossip
    bundler: Bundler
    signer: Signer
    air: MemoryTransport
    network: Faulty
    journal: dict[Name, Sealed] = field(default_factory=dict)
    accepted: list[tuple[str, int]] = field(default_factory=list)
    arrivals: dict[Name, float] = field(default_factory=dict)
    endings: list[str] = field(default_factory=list)
    """The reason why the robot ended each of its earlier epochs."""

    @property
    def made(self) -> int:
        """The sequence number that the robot's next bundle will have."""
        return self.bundler.sequence

    def disk(self) -> Disk:
        """Return a snapshot of its journal."""
        return Disk(self.epoch, dict(self.journal), list(self.accepted), self.made)

    @property
    def known(self) -> set[Name]:
        return set(self.journal)


class Network:
    """Robots r1, r2 and so on, on a faulty network. With ``signed``, they use real keys."""

    def __init__(
        self,
        count: int,
        faults: Faults | None = None,
        *,
        signed: bool = False,
        seed: int = 0,
        history: float = 180.0,
        neighbourhood: int | Literal["all"] = "all",
    ) -> None:
        self.names = tuple(f"r{k + 1}" for k in range(count))
        self.keys: dict[str, Key] = {name: generate() for name in self.names} if signed else {}
        self.roster = Roster(
            TEAM, {n: self.keys[n].public if signed else None for n in self.names}, insecure=not signed
        )
        self.faults = faults or Faults()
        self.air = Air()
        self.random = Random(seed)
        self.history, self.neighbourhood = history, neighbourhood
        self.robots: dict[str, Robot] = {}
        self.twins: dict[str, Robot] = {}
        """Second machines that run under a robot's name."""
        self.quiet = False
        self.taps: list[Callable[[str, Outgoing], None]] = []
        self._steps = 0

    @property
    def now(self) -> float:
        return self.air.now

    def start(self, *names: str, journal: Robot | Disk | None = None, clock: Callable[[float], float] = float) -> None:
        """Start robots, each from a copy of an earlier journal if one is given."""
        for name in names:
            epoch = journal.epoch if journal else self.random.getrandbits(64)
            air = self.air.transport(name, clock)
            faulty = Faulty(air, name, self.faults, lambda: self.air.now)
            disk = (dict(journal.journal), list(journal.accepted)) if journal else ({}, [])
            next_sequence = journal.made if journal else 0
            self.robots[name] = self._create_robot(name, epoch, air, faulty, next_sequence, *disk)

    def _create_robot(
        self,
        name: str,
        epoch: int,
        air: MemoryTransport,
        faulty: Faulty,
        next_sequence: int,
        bundles: dict[Name, Sealed],
        accepted: list[tuple[str, int]],
        previous: Gossip | None = None,
    ) -> Robot:
        """Create a robot in an epoch from a journal snapshot."""
        signer = self.keys.get(name, UNSIGNED)
        own = [sealed.bundle for one, sealed in bundles.items() if (one.robot, one.epoch) == (name, epoch)]
        next_sequence = max([next_sequence, *(bundle.sequence + 1 for bundle in own)])
        first_stamp = min((bundle.cut for bundle in own), default=air.local(self.air.now))
        gossip = Gossip(
            name,
            epoch,
            self.roster,
            signer,
            CONFIGURATION,
            history=self.history,
            neighbourhood=self.neighbourhood,
            born=first_stamp,
            made=next_sequence,
            began=air.local(self.air.now),
            before=previous,
        )
        gossip.restore(list(bundles.values()), accepted, air.local(self.air.now))
        bundler = Bundler(TEAM, name, epoch, sequence=next_sequence)
        return Robot(name, epoch, gossip, bundler, signer, air, faulty, bundles, accepted)

    def stop(self, name: str, *, twin: bool = False) -> Robot:
        """Kill a robot or its twin, and return a snapshot of its journal."""
        robot = (self.twins if twin else self.robots).pop(name)
        robot.network.close()
        return robot

    def start_twin(self, name: str, journal: Robot | Disk | None = None) -> None:
        """Start a second machine under a robot's name."""
        robot = self.robots.pop(name)
        self.start(name, journal=journal)
        self.twins[name], self.robots[name] = self.robots[name], robot

    def change(self, faults: Faults) -> None:
        """Replace the network's faults."""
        self.faults = faults
        for robot in self.robots.values():
            robot.network.faults = faults

    def run(self, seconds: float) -> None:
        """Advance the simulated time."""
        for _ in range(round(seconds / STEP)):
            self._steps += 1
            self.air.now = self._steps * STEP
            for robot in [*self.robots.values(), *self.twins.values()]:
                self._step(robot)

    def _step(self, robot: Robot) -> None:
        for message in robot.network.poll():
            self.deliver(robot, message)
        now = robot.air.local(self.air.now)
        if self._steps % round(PERIOD / STEP) == 0 and not self.quiet:
            for bundle in self.measured(robot, now):
                sealed = seal(bundle, robot.signer)
                self._take(robot, [sealed])
                self.send(robot, robot.gossip.publish(sealed, now))
        self.send(robot, robot.gossip.tick(now))
        if reason := robot.gossip.own_epoch.reason_to_renew(now):
            epoch = self.random.getrandbits(64)
            disk = robot.journal, robot.accepted
            new = self._create_robot(robot.name, epoch, robot.air, robot.network, 0, *disk, previous=robot.gossip)
            new.endings = [*robot.endings, reason]
            self._replace_robot(new, robot)

    def _replace_robot(self, robot: Robot, replaced: Robot) -> None:
        for machines in (self.robots, self.twins):
            if machines.get(robot.name) is replaced:
                machines[robot.name] = robot

    def deliver(self, robot: Robot, message: Received) -> None:
        """Deliver a message to a robot."""
        reaction = robot.gossip.receive(message.channel, message.sender, message.payload, message.at)
        robot.bundler.add_clock_samples(reaction.clocks)
        robot.accepted.extend(reaction.accepted)
        self._take(robot, reaction.new)
        self.send(robot, reaction.send)

    def _take(self, robot: Robot, sealed: Iterable[Sealed]) -> None:
        for one in sealed:
            assert robot.journal.get(one.bundle.name, one) == one, "a bundle's contents never change"
            robot.journal[one.bundle.name] = one
            robot.arrivals[one.bundle.name] = self.air.now

    def measured(self, robot: Robot, now: float) -> Sequence:
        """Simulate one update period, and return its bundles: a twist every 0.1 s, and one RSSI value per neighbor."""
        for k in range(5):
            start = now - PERIOD + 0.1 * k
            v, omega = self.random.random(), self.random.random()
            robot.bundler.add(Odometry(robot.name, start, min(start + 0.1, now), v, omega))
        for other in self.robots:
            if other != robot.name and self.faults.connected(other, robot.name, self.air.now):
                robot.bundler.add(Rssi(other, robot.name, now, -40.0 - 40.0 * self.random.random()))
        return robot.bundler.cut(now)

    def send(self, robot: Robot, messages: Iterable[Outgoing]) -> None:
        for message in messages:
            for tap in self.taps:
                tap(robot.name, message)
            robot.network.send(message.channel, message.payload)

    def equal(self) -> bool:
        """Return whether all robots hold the same bundles."""
        bundles = [robot.known for robot in self.robots.values()]
        return all(k == bundles[0] for k in bundles)

    def missing(self) -> dict[str, int]:
        """Return how many of the team's bundles each robot lacks."""
        all_names = set().union(*(robot.known for robot in self.robots.values()))
        return {name: len(all_names - robot.known) for name, robot in self.robots.items()}

    def until_equal(self, limit: float) -> float:
        """Run without new measurements until all robots hold the same bundles, and return the seconds taken."""
        self.quiet, start_time = True, self.now
        while not self.equal() and self.now - start_time < limit:
            self.run(STEP)
        self.quiet = False
        return self.now - start_time


def lossy(**changes: object) -> Faults:
    """Return the standard faults of the tests: half of all messages lost, with delays, duplicates and reordering."""
    return replace(Faults(loss=0.5, delay=(0.0, 0.5), duplicate=0.1, reorder=0.1), **changes)

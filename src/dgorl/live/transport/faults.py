"""Adds reproducible loss, delay, duplication, reordering, partitions and limited range to any transport.

Faults are applied at the receiver, so one broadcast can reach some robots and miss others.
"""

import heapq
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from itertools import count
from random import Random
from typing import Literal

from dgorl.live.transport.transport import Received, Traffic, Transport, is_watched

REORDER_DELAY_S = 0.5
"""The largest extra delay of a reordered message in seconds."""

MESSAGES_WAITING = 100_000
"""The largest number of delayed messages for one robot."""

Topology = Literal["full", "line", "ring"]
Reaches = Callable[[str, str, float], bool]
"""A function of sender, receiver and time that returns whether the receiver is in range."""


@dataclass(frozen=True)
class Partition:
    """A network partition: from ``start`` to ``end`` seconds, messages pass only within each group of robots.

    A robot that is in no group receives nothing.
    """

    groups: tuple[frozenset[str], ...]
    start: float
    end: float

    def separates(self, a: str, b: str, now: float) -> bool:
        """Return whether the partition separates two robots at ``now`` seconds."""
        return self.start <= now < self.end and not any(a in group and b in group for group in self.groups)


def everywhere(sender: str, receiver: str, now: float) -> bool:
    """Return True, because every robot is in range of every other one."""
    return True


def topology(name: Topology, robots: Sequence[str]) -> Reaches:
    """Return a function that says whether a receiver is in radio range of a sender.

    With ``line`` and ``ring``, only robots that are adjacent in ``robots`` are in range. With ``full``, all are.
    """
    place = {robot: index for index, robot in enumerate(robots)}

    def reaches(sender: str, receiver: str, now: float) -> bool:
        if sender not in place or receiver not in place:
            return False
        apart = abs(place[sender] - place[receiver])
        return apart <= 1 or (name == "ring" and apart == len(place) - 1)

    return everywhere if name == "full" else reaches


@dataclass(frozen=True)
class Faults:
    """The faults of every link. Probabilities lie between 0 and 1."""

    seed: int = 0
    loss: float = 0.0
    """The probability that a message is lost."""
    delay: tuple[float, float] = (0.0, 0.0)
    """The shortest and longest delay in seconds."""
    duplicate: float = 0.0
    """The probability that a message arrives twice."""
    reorder: float = 0.0
    """The probability that a message is delayed further, so that later ones overtake it."""
    partitions: tuple[Partition, ...] = ()
    reaches: Reaches = everywhere

    def connected(self, sender: str, receiver: str, now: float) -> bool:
        """Return whether messages can pass from the sender to the receiver at ``now`` seconds."""
        return self.reaches(sender, receiver, now) and not any(
            p.separates(sender, receiver, now) for p in self.partitions
        )


class Faulty:
    """Wraps a transport and applies faults to the messages that ``robot`` receives.

    ``now`` returns the time in which partitions are specified, which may differ from the inner transport's clock. The
    arrival time of a message includes its delay. If the inner transport's ``clock`` is given, the time that a message
    has waited for a poll counts toward that delay.
    """

    def __init__(
        self,
        transport: Transport,
        robot: str,
        faults: Faults,
        now: Callable[[], float],
        clock: Callable[[], float] | None = None,
    ) -> None:
        self.robot, self.faults = robot, faults
        self.cut = 0
        """The number of messages that were dropped."""
        self._inner, self._now, self._clock = transport, now, clock
        self._links: dict[str, Random] = {}
        self._order = count()
        self._in_flight: list[tuple[float, int, Received]] = []

    def send(self, channel: str, payload: bytes) -> None:
        """Broadcast a message. The receivers apply the faults."""
        self._inner.send(channel, payload)

    def is_watched(self) -> bool:
        """Return whether the wrapped transport knows that a monitor is listening."""
        return is_watched(self._inner)

    def poll(self) -> list[Received]:
        """Return the messages whose delay has passed."""
        now = self._now()
        for message in self._inner.poll():
            waited = 0.0 if self._clock is None else max(self._clock() - message.at, 0.0)
            for late in self._delays(message.sender, now):
                arriving = message._replace(at=message.at + late)
                heapq.heappush(self._in_flight, (now - waited + late, next(self._order), arriving))
        arrived = []
        while self._in_flight and self._in_flight[0][0] <= now:
            arrived.append(heapq.heappop(self._in_flight)[2])
        return arrived

    def _delays(self, sender: str, now: float) -> list[float]:
        """Return the delay of each copy of a message in seconds. The list is empty if the message is lost."""
        faults = self.faults
        if sender not in self._links:
            self._links[sender] = Random(f"{faults.seed}:{sender}:{self.robot}")
        link = self._links[sender]
        lost, twice, held = (
            link.random() < faults.loss,
            link.random() < faults.duplicate,
            link.random() < faults.reorder,
        )
        delays = [link.uniform(*faults.delay) for _ in range(2)]
        if held:
            delays[0] += link.uniform(0.0, REORDER_DELAY_S)
        if lost or not faults.connected(sender, self.robot, now) or len(self._in_flight) >= MESSAGES_WAITING:
            self.cut += 1
            return []
        return delays if twice else delays[:1]

    def present(self) -> frozenset[str]:
        """Return the robots whose messages can currently arrive."""
        now = self._now()
        return frozenset(other for other in self._inner.present() if self.faults.connected(other, self.robot, now))

    @property
    def traffic(self) -> Traffic:
        """The traffic counters of the inner transport."""
        return self._inner.traffic

    def close(self) -> None:
        """Close the inner transport."""
        self._inner.close()

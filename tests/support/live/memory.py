"""An in-memory network without loss or delay, for tests and benchmarks. ``faults`` can add both."""

from collections import deque
from collections.abc import Callable, Iterable, Iterator

from dgorl.live.transport.transport import Received, Traffic

QUEUE = 100_000
"""The largest number of messages that a transport holds between polls."""


Receivers = Callable[[str], Iterable[str]]
"""A function that returns the names of the robots that are currently in range of a robot."""


class Air:
    """A simulated broadcast network that connects in-memory transports. Its owner advances ``now``, in seconds.

    ``receivers`` returns the robots in range of a sender. It is called for every message, so robots may move. Without
    it, every robot receives every message.
    """

    def __init__(self, now: float = 0.0, receivers: Receivers | None = None) -> None:
        self.now = now
        self._receivers = receivers
        self._transports: dict[str, list[MemoryTransport]] = {}

    def transport(self, robot: str, clock: Callable[[float], float] = float) -> MemoryTransport:
        """Attach and return a transport for a robot. ``clock`` converts the shared time to the robot's clock."""
        transport = MemoryTransport(self, robot, clock)
        self._transports.setdefault(robot, []).append(transport)
        return transport

    def broadcast(self, sender: MemoryTransport, channel: str, payload: bytes) -> None:
        """Deliver a message to all other transports in range."""
        for transport in self._in_range(sender):
            transport.deliver(channel, sender.robot, payload)

    def others(self, transport: MemoryTransport) -> frozenset[str]:
        """Return the names of the other robots in range of a transport."""
        return frozenset(other.robot for other in self._in_range(transport))

    def leave(self, transport: MemoryTransport) -> None:
        """Detach a transport."""
        if self.has(transport):
            self._transports[transport.robot].remove(transport)

    def has(self, transport: MemoryTransport) -> bool:
        """Return whether a transport is attached."""
        return transport in self._transports.get(transport.robot, ())

    def _in_range(self, transport: MemoryTransport) -> Iterator[MemoryTransport]:
        """Return the other transports in range. Those with the same robot name are always in range."""
        names = self._transports if self._receivers is None else (transport.robot, *self._receivers(transport.robot))
        return (other for name in names for other in self._transports.get(name, ()) if other is not transport)


class MemoryTransport:
    """One robot's connection to the in-memory network. It implements the Transport protocol."""

    def __init__(self, air: Air, robot: str, clock: Callable[[float], float]) -> None:
        self.robot = robot
        self._air, self._clock = air, clock
        self._queue: deque[Received] = deque()
        self._sent, self._sent_bytes, self._received, self._received_bytes, self._dropped = 0, 0, 0, 0, 0

    def local(self, now: float) -> float:
        """Convert a time of the simulated network to this robot's clock, in seconds."""
        return self._clock(now)

    def send(self, channel: str, payload: bytes) -> None:
        """Broadcast a message to the robots in range."""
        if not self._air.has(self):
            self._dropped += 1
            return
        self._sent += 1
        self._sent_bytes += len(payload)
        self._air.broadcast(self, channel, payload)

    def deliver(self, channel: str, sender: str, payload: bytes) -> None:
        """Queue a delivered message."""
        if len(self._queue) >= QUEUE:
            self._dropped += 1
            return
        self._received += 1
        self._received_bytes += len(payload)
        self._queue.append(Received(channel, sender, payload, self.local(self._air.now)))

    def poll(self) -> list[Received]:
        """Return the messages that arrived since the last poll."""
        messages = list(self._queue)
        self._queue.clear()
        return messages

    def present(self) -> frozenset[str]:
        """Return the other robots in range."""
        return self._air.others(self)

    def is_watched(self) -> bool:
        """Return whether a monitor has joined. Tests replace this method to let an agent send to nobody."""
        return "monitor" in self._air.others(self)

    @property
    def traffic(self) -> Traffic:
        """The traffic counters so far."""
        return Traffic(self._sent, self._sent_bytes, self._received, self._received_bytes, self._dropped)

    def close(self) -> None:
        """Leave the network."""
        self._air.leave(self)

"""The interface that every transport implements, with helpers for rate limits and loss estimation."""

from dataclasses import dataclass
from typing import Literal, NamedTuple, Protocol, runtime_checkable

Channel = Literal["digest", "bundles", "requests", "rounds", "estimate"]
TELEMETRY: Channel = "estimate"
ROUNDS: Channel = "rounds"
"""The channel for distributed optimization."""
GOSSIPED: tuple[Channel, ...] = ("digest", "bundles", "requests", ROUNDS)
"""The channels that agents receive."""
WATCHED: tuple[Channel, ...] = ("digest", TELEMETRY)
"""The channels that monitors receive."""
CHANNELS: tuple[Channel, ...] = (*GOSSIPED, TELEMETRY)


class Received(NamedTuple):
    """A received message. ``sender`` is unverified, and ``at`` is the arrival time on the receiver's clock."""

    channel: str
    sender: str
    payload: bytes
    at: float


@dataclass(frozen=True, slots=True)
class Traffic:
    """Counters of messages and payload bytes.

    ``dropped`` counts messages that met a full queue or could not be sent. ``refused`` counts those that exceeded the
    sender's rate limit.
    """

    sent_messages: int = 0
    sent_bytes: int = 0
    received_messages: int = 0
    received_bytes: int = 0
    dropped: int = 0
    refused: int = 0


@runtime_checkable
class Watchable(Protocol):
    """A transport that knows whether a monitor is listening, so that the agent can skip its telemetry otherwise."""

    def is_watched(self) -> bool:
        """Return whether a monitor is subscribed to this robot's telemetry."""


def is_watched(transport: object) -> bool:
    """Return whether a monitor may be subscribed to the telemetry. This is True if the transport cannot tell."""
    return not isinstance(transport, Watchable) or transport.is_watched()


class Transport(Protocol):
    """A best-effort broadcast. Messages may be lost, delayed, duplicated or reordered."""

    def send(self, channel: str, payload: bytes) -> None:
        """Broadcast a message without blocking or raising. If it cannot be sent, drop and count it."""

    def poll(self) -> list[Received]:
        """Return the messages that arrived since the last poll. The queue must be bounded."""

    def present(self) -> frozenset[str]:
        """Return the names of the other robots that are currently on the network."""

    @property
    def traffic(self) -> Traffic:
        """The traffic counters so far."""

    def close(self) -> None:
        """Leave the network. Later messages are dropped."""


class NetworkTransport(Transport, Protocol):
    """A transport between processes, as ``network.make_transport`` creates it."""

    @property
    def nameless(self) -> int:
        """The number of participants on the network whose names are not valid robot names."""

    def join(self) -> None:
        """Join the network.

        Nothing is sent or received before. Raises DgorlError on failure, and may only then be called again.
        """


MESSAGES_PER_SECOND, BYTES_PER_SECOND = 40.0, 128_000.0
"""The rate limits for each sender. Bursts of twice these amounts are accepted."""


class Bucket:
    """A token bucket that refills at ``rate`` tokens per second and holds at most ``burst``."""

    __slots__ = ("_at", "_level", "burst", "rate")

    def __init__(self, rate: float, burst: float) -> None:
        self.rate, self.burst = rate, burst
        self._level, self._at = burst, float("-inf")

    def level(self, now: float) -> float:
        """Return the number of tokens available at ``now`` seconds."""
        if now > self._at:
            self._level = min(self.burst, self._level + (now - self._at) * self.rate)
            self._at = now
        return self._level

    def take(self, amount: float, now: float) -> bool:
        """Remove ``amount`` tokens and return True, or return False if there are too few."""
        if self.level(now) < amount:
            return False
        self._level -= amount
        return True

    def charge(self, amount: float, now: float) -> None:
        """Remove ``amount`` tokens, even if the level becomes negative."""
        self.level(now)
        self._level -= amount


class Losses:
    """Estimates one sender's loss rate from the gaps in its message numbers, over about the last 20 messages."""

    MODULUS = 128
    """Message numbers wrap around at this value."""

    MOST = 32
    """The largest gap that counts in full. A larger one probably means that the sender restarted."""

    _FADES = 0.95

    __slots__ = ("_arrived", "_last", "_lost")

    def __init__(self) -> None:
        self._last: int | None = None
        self._arrived, self._lost = 0.0, 0.0

    def count(self, number: int) -> None:
        """Record the arrival of a message with this value of the sender's counter. Skipped values count as lost."""
        self._arrived, self._lost = self._arrived * self._FADES + 1.0, self._lost * self._FADES
        ahead = 1 if self._last is None else (number - self._last) % self.MODULUS
        if ahead <= self.MODULUS // 2:
            self._lost += min(ahead - 1, self.MOST)
            self._last = number
        else:
            self._lost = max(0.0, self._lost - 1.0)

    @property
    def share(self) -> float:
        """The estimated fraction of lost messages, from 0 to just below 1."""
        return self._lost / (self._lost + self._arrived) if self._arrived else 0.0

"""Creates the headers and signatures of outgoing messages, and schedules digests."""

from math import inf
from random import Random
from typing import NamedTuple

from dgorl.live.gossip.messages import CHANNEL, Bundles, Key, Message, write
from dgorl.live.transport.transport import Channel, Losses
from dgorl.protocol.bundles.keys import Roster, Signer
from dgorl.protocol.bundles.wire import short

PROOF_INTERVAL_S = 0.5
"""The shortest interval in seconds between two messages that prove to the same robot that its epoch has ended."""


class Outgoing(NamedTuple):
    """An encoded message to broadcast on a channel."""

    channel: Channel
    payload: bytes


class MessageWriter:
    """Numbers, timestamps and signs the messages of one robot during one epoch."""

    def __init__(self, key: Key, roster: Roster, signer: Signer, configuration: bytes) -> None:
        self._key, self.roster, self._signer, self.configuration = key, roster, signer, configuration
        self._number, self._stamp = 0, -float("inf")
        self._proved: dict[str, float] = {}

    def head(self, now: float) -> tuple[str, str, int, float, int, bytes]:
        """Return the next message's header: team, robot, epoch, send time, counter and hash of the team file.

        Send times increase by at least 1 µs, because receivers reject a repeated one as a replay.
        """
        self._stamp = max(now, self._stamp + 1e-6)
        self._number = (self._number + 1) % Losses.MODULUS
        return self.roster.team, *self._key, short(self._stamp), self._number, self.configuration

    def sign(self, message: Message) -> Outgoing:
        """Encode and sign a message."""
        return Outgoing(CHANNEL[type(message)], write(message, self._signer))

    def prove(self, robot: str, proof: list[bytes], now: float) -> tuple[Outgoing, ...]:
        """Return a message that tells a robot that the epoch under which it is sending has ended.

        ``proof`` holds the signed measurement batches that show this. The result is empty if there are none, or if the
        last such message to that robot is less than ``PROOF_INTERVAL_S`` old.
        """
        if not proof or now < self._proved.get(robot, -float("inf")) + PROOF_INTERVAL_S:
            return ()
        self._proved[robot] = now
        return (self.sign(Bundles(*self.head(now), proof)),)


SHORTEST_INTERVAL_S, LONGEST_INTERVAL_S = 0.5, 2.0
"""The shortest and longest regular interval between digests in seconds."""

STARTUP_INTERVAL_S = 0.25
"""The interval between digests in seconds during startup, until a message from every peer has arrived."""

PUSH_MODE_INTERVAL_S = 0.15
"""The interval between digests in seconds in push mode."""


class Digests:
    """Schedules a robot's digests.

    They are frequent while data is missing or a robot is new, and back off otherwise. ``seed`` initializes the random
    jitter that keeps robots from sending at the same time.
    """

    def __init__(self, seed: str) -> None:
        self._random = Random(seed)
        self._after, self._next = SHORTEST_INTERVAL_S, -inf

    def due(self, now: float) -> bool:
        """Return whether it is time to send a digest, at ``now`` seconds."""
        return now >= self._next

    def send_soon(self, now: float) -> None:
        """Send the next digest within half a second, and return to the shortest interval."""
        self._after = SHORTEST_INTERVAL_S
        self._next = min(self._next, now + SHORTEST_INTERVAL_S * self._random.random())

    def note_sent(self, now: float, *, has_overdue: bool, pushing: bool, is_discovering: bool) -> None:
        """Record that a digest was sent, and schedule the next one.

        The interval is shorter while bundles are overdue (``has_overdue``), on very lossy links (``pushing``), and
        during startup until every peer has sent a message (``is_discovering``).
        """
        if has_overdue:
            self._after = SHORTEST_INTERVAL_S
        after = PUSH_MODE_INTERVAL_S if pushing else STARTUP_INTERVAL_S if is_discovering else self._after
        self._next = now + after * (0.75 + 0.5 * self._random.random())
        self._after = min(LONGEST_INTERVAL_S, 2 * self._after)

"""Schedules the bundles that a robot sends: its own, relayed ones and requested ones.

Normally each bundle passes through a rate-limited outbox and is repeated according to the loss rate. On very lossy
links, ``push`` takes over.
"""

from collections import Counter
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from math import inf, log

from dgorl.live.gossip.bundle_store import BundleStore
from dgorl.live.gossip.messages import Bundles, Key, Message, Requests, compress, unflatten
from dgorl.live.gossip.missing import AT_ONCE, FEW_BUNDLES
from dgorl.live.gossip.neighbors import Links
from dgorl.live.gossip.push import AT_ONCE as PUSHED_AT_ONCE
from dgorl.live.gossip.push import Pushes
from dgorl.live.gossip.writer import MessageWriter, Outgoing
from dgorl.live.transport.transport import Bucket
from dgorl.protocol.bundles.bundle import Name, Ranges, Sealed

BYTES_PER_SECOND = 48_000
"""The limit on a robot's sending rate. Its own new bundles are sent even above it."""

COPY_INTERVAL_S = 0.25
"""The interval between copies of a bundle in seconds."""

BUNDLES_WAITING = 8192
"""The largest number of bundles in the outbox."""


@dataclass(slots=True)
class _Entry:
    due: float
    copies: int


class Outbox:
    """A rate-limited queue of bundles, each with a due time and a number of copies to send."""

    def __init__(self) -> None:
        self._entries: dict[Name, _Entry] = {}
        self._bucket = Bucket(BYTES_PER_SECOND, BYTES_PER_SECOND)

    def add(self, name: Name, due: float, copies: int) -> None:
        """Schedule ``copies`` transmissions of a bundle, starting at ``due`` seconds."""
        entry = self._entries.get(name)
        if entry is not None:
            entry.due, entry.copies = min(entry.due, due), max(entry.copies, copies)
        elif copies > 0 and len(self._entries) < BUNDLES_WAITING:
            self._entries[name] = _Entry(due, copies)

    def earliest(self) -> float:
        """Return the time in seconds at which the next bundle is due."""
        return min((entry.due for entry in self._entries.values()), default=float("inf"))

    def due(self, now: float) -> list[Name]:
        """Return the bundles that are due, earliest first."""
        entries = sorted((entry.due, name) for name, entry in self._entries.items() if entry.due <= now)
        return [name for _, name in entries]

    def allows(self, now: float) -> bool:
        """Return whether the rate limit allows more data."""
        return self._bucket.level(now) > 0

    def charge(self, bytes_: int, now: float) -> None:
        """Count bytes that were sent without this queue against its rate limit."""
        self._bucket.charge(bytes_, now)

    def note_sent(self, name: Name, bytes_: int, now: float) -> None:
        """Record a transmission of a bundle, and schedule its next copy if one remains."""
        self._bucket.charge(bytes_, now)
        entry = self._entries.get(name)
        if entry is not None:
            entry.copies -= 1
            entry.due = now + COPY_INTERVAL_S
            if entry.copies <= 0:
                del self._entries[name]

    def clear(self) -> None:
        """Empty the outbox."""
        self._entries.clear()

    def drop(self, name: Name) -> None:
        """Remove a bundle from the outbox."""
        self._entries.pop(name, None)


MESSAGE_BYTES = 12_000
"""The target size in bytes of a message with several bundles."""

BATCH_DELAY_S = 0.1
"""Relayed and requested bundles wait this many seconds, so that several can share a message."""

JUST_SENT_S = 0.25
"""A request is ignored for this many seconds after the bundle was sent, because the two probably crossed."""

DELIVERY_PROBABILITY = 0.8
"""A relayed or requested bundle is repeated until it arrives with this probability, up to ``MOST_COPIES`` times."""

OWN_DELIVERY_PROBABILITY = 0.97
"""A robot repeats its own new bundles until they reach a neighbor with this probability.

The copies share messages with the following bundles, so they need few signatures and keep the bundles in order. A lost
bundle costs much more: digests, requests, answers and often the recomputation of a checkpoint.
"""

MOST_COPIES = 16
"""The largest number of copies of a bundle."""

STARTUP_S = 5.0
"""For this many seconds after startup, a robot assumes lossy links until it has a message from every peer."""

STARTUP_COPIES = 4
"""The number of copies of each bundle during that startup phase."""


class Sender:
    """Builds the messages with a robot's own, relayed and requested bundles. ``counts`` counts messages by channel."""

    def __init__(
        self,
        robot: str,
        others: int,
        writer: MessageWriter,
        bundle_store: BundleStore,
        links: Links,
        pushes: Pushes,
        counts: Counter[str],
    ) -> None:
        self._robot, self.others, self._counts = robot, others, counts
        self._writer, self._bundle_store, self._links, self._pushes = writer, bundle_store, links, pushes
        self._outbox = Outbox()
        self._began = inf

    def begin(self, now: float) -> None:
        """Record the startup time. Later calls have no effect."""
        self._began = min(self._began, now)

    def is_discovering(self, now: float) -> bool:
        """Return whether the robot has just started and has not yet received a message from every peer."""
        return now - self._began < STARTUP_S and self._links.count_seen() < self.others

    def copies(self, now: float, probability: float = DELIVERY_PROBABILITY) -> int:
        """Return how many times to send a bundle so that it arrives with ``probability`` at the current loss rate."""
        loss = self._links.loss(now)
        return min(MOST_COPIES, max(1, round(log(1.0 - probability) / log(loss)))) if loss > 0.0 else 1

    def sign(self, message: Message) -> Outgoing:
        """Encode and sign a message, and count it in the traffic statistics."""
        outgoing = self._writer.sign(message)
        self._counts[f"{outgoing.channel} sent"] += 1
        if self._pushes.on:
            self._outbox.charge(len(outgoing.payload), message.stamp)
        return outgoing

    def publish(self, name: Name, now: float) -> tuple[Outgoing, ...]:
        """Return the messages with a new bundle of this robot and any other bundles that are due."""
        if self._pushes.on:
            return self.push(now, name)
        self._outbox.add(
            name, now, STARTUP_COPIES if self.is_discovering(now) else self.copies(now, OWN_DELIVERY_PROBABILITY)
        )
        return self._bundles(self._outbox.due(now + BATCH_DELAY_S), now, at_once=name)

    def hold(self, name: Name, now: float) -> None:
        """Queue one of the robot's own bundles, to be sent within the rate limit."""
        if not self._pushes.on:
            self._outbox.add(name, now, 1)

    def relay(self, sealed: Sealed, sender: str, now: float) -> None:
        """Queue a new bundle for relaying if a neighbor needs it and it is this robot's turn."""
        name = sealed.bundle.name
        relays = self._links.relays if self._bundle_store.vicinity.is_whole_team else self._links.relays_in_large_team
        if not self._pushes.on and relays(name, sender, self._robot, now):
            self._outbox.add(name, now + BATCH_DELAY_S, self.copies(now))

    def answer(self, message: Requests, now: float) -> None:
        """Queue the bundles that a neighbor requests from this robot. Raises Rejected if the request is malformed."""
        if self._pushes.on:
            self._pushes.note_request(message, self._bundle_store, now)
            return
        for addressee, wanted in message.wants:
            if addressee == self._robot:
                self._send_all({(robot, epoch): unflatten(numbers) for robot, epoch, numbers in wanted}, now)

    def _send_all(self, wanted: Mapping[Key, Ranges], now: float) -> None:
        """Queue the requested bundles that are kept here and were not just sent."""
        is_few = sum(ranges.count() for ranges in wanted.values()) <= FEW_BUNDLES
        copies = self.copies(now, OWN_DELIVERY_PROBABILITY if is_few else DELIVERY_PROBABILITY)
        for key, ranges in wanted.items():
            epoch_store = self._bundle_store.epoch_stores.get(key)
            if epoch_store is not None:
                for number in epoch_store.kept.both(ranges).newest(AT_ONCE):
                    if now - epoch_store.last_sent(number) >= JUST_SENT_S:
                        self._outbox.add(Name(*key, number), now + BATCH_DELAY_S, copies)

    def clear(self) -> None:
        """Cancel all scheduled transmissions of bundles."""
        self._outbox.clear()

    def due(self, now: float) -> tuple[Outgoing, ...]:
        """Return messages with the bundles that are due or almost due."""
        if self._outbox.earliest() > now or not self._outbox.allows(now):
            return ()
        return self._bundles(self._outbox.due(now + BATCH_DELAY_S), now)

    def push(self, now: float, first: Name | None = None) -> tuple[Outgoing, ...]:
        """Return messages that repeat what neighbors lack, for very lossy links, as far as the rate limits allow.

        The bundle ``first`` is sent in any case.
        """
        out: list[Outgoing] = []
        lacking = self._pushes.lacking(self._bundle_store, self._links, now)
        for _ in range(PUSHED_AT_ONCE):
            if first is None and not (self._outbox.allows(now) and self._pushes.allows(now)):
                break
            bundles = self._pushes.next(lacking, self._bundle_store, first, now)
            if not bundles:
                break
            sealed = compress(list(bundles.values()))
            out.append(self.sign(Bundles(*self._writer.head(now), sealed)))
            self._pushes.note_sent(bundles, len(out[-1].payload), now)
            first = None
        return tuple(out)

    def _bundles(self, names: Sequence[Name], now: float, at_once: Name | None = None) -> tuple[Outgoing, ...]:
        """Pack bundles into messages within the rate limit. The bundle ``at_once`` is sent in any case."""
        out: list[Outgoing] = []
        chunk: list[bytes] = []
        for name in sorted(names, key=lambda name: name != at_once):
            epoch_store = self._bundle_store.epoch_stores.get((name.robot, name.epoch))
            data = epoch_store.data(name.sequence) if epoch_store else None
            if epoch_store is None or data is None:
                self._outbox.drop(name)
                continue
            if name != at_once and not self._outbox.allows(now):
                break
            if chunk and sum(map(len, chunk)) + len(data) > MESSAGE_BYTES:
                out.append(self.sign(Bundles(*self._writer.head(now), chunk)))
                chunk = []
            chunk.append(data)
            epoch_store.mark_sent(name.sequence, now)
            self._outbox.note_sent(name, len(data), now)
        if chunk:
            out.append(self.sign(Bundles(*self._writer.head(now), chunk)))
        return tuple(out)

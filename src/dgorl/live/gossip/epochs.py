"""Decides which senders are live, so that an attacker cannot replay recorded traffic.

A new epoch is accepted through a two-way exchange of clock samples. Its bundles must report a recent message of a live
epoch, and that live epoch must report a message of the new one. A recording cannot do this, because it knows neither
the random number of a later epoch nor a later timestamp.

The robot's own epoch is live, and so is every accepted epoch that sent data within the history. This includes epochs
that have ended since, so that robots which restart together can still vouch for each other.
"""

from collections import OrderedDict
from collections.abc import Callable, Iterable, Iterator
from math import inf

from dgorl.live.gossip.messages import Key
from dgorl.live.transport.transport import Bucket
from dgorl.protocol.bundles.bundle import Bundle, Ranges, Sealed
from dgorl.protocol.bundles.envelope import Reason, Rejected

CANDIDATES = 4
"""The largest number of epochs of one robot that wait to be accepted."""

ROBOTS_WAITING = 64
"""The largest number of robots with waiting epochs. It bounds the memory that replayed recordings take."""

BUNDLES_WAITING, WAITING_BYTES = 64, 100_000
"""The largest number of bundles, and of encoded bytes, that are kept for a waiting epoch."""

MOST_RECEPTIONS = 256
"""For each epoch, the largest number of other epochs from which it is remembered to have received messages."""


class PendingEpoch:
    """An epoch that is not accepted yet, with its newest data."""

    def __init__(self) -> None:
        self.bundles: dict[int, Sealed] = {}
        self._bytes = 0
        self.received_from: dict[Key, float] = {}
        """For each epoch that the candidate received messages from, the latest send time.

        The time is in seconds on the sender's clock.
        """

    def add(self, sealed: Sealed) -> None:
        """Hold back a bundle, and note whose messages its author reports having received.

        The oldest bundles are dropped if a size limit is exceeded.
        """
        if sealed.bundle.sequence in self.bundles:
            return
        self.bundles[sealed.bundle.sequence] = sealed
        for sample in sealed.bundle.clocks:
            live = sample.peer, sample.peer_epoch
            self.received_from[live] = max(sample.sent, self.received_from.get(live, sample.sent))
        self._bytes += len(sealed.data)
        while len(self.bundles) > BUNDLES_WAITING or self._bytes > WAITING_BYTES:
            self._bytes -= len(self.bundles.pop(min(self.bundles)).data)
        while len(self.received_from) > MOST_RECEPTIONS:
            del self.received_from[next(iter(self.received_from))]

    @property
    def numbers(self) -> Ranges:
        """The sequence numbers of the kept bundles."""
        return Ranges((number, number) for number in self.bundles)


class EpochRegistry:
    """Tracks which epochs of each robot are accepted, and their order in time.

    Proven epochs are called accepted. The proof is a
    two-way exchange of recent messages with an accepted epoch. A message counts as recent if it was sent at most
    ``fresh`` seconds before its sender's newest known time.
    """

    KEPT = 8
    """The number of epochs that are remembered for each robot."""

    def __init__(self, own: Key, fresh: float) -> None:
        self.own = own
        self.epochs: dict[str, list[int]] = {own[0]: [own[1]]}
        self.candidates: dict[str, OrderedDict[int, PendingEpoch]] = {}
        self.distrusted: OrderedDict[Key, tuple[bytes, bytes]] = OrderedDict()
        """Epochs in which a robot signed two conflicting bundles, with those bundles as proof."""
        self._fresh = fresh
        self._receptions: dict[Key, OrderedDict[Key, float]] = {}

    def current(self, robot: str) -> int | None:
        """Return a robot's latest accepted epoch, or None."""
        epochs = self.epochs.get(robot)
        return epochs[-1] if epochs else None

    def of(self, robots: Iterable[str]) -> Iterator[Key]:
        """Return the accepted epochs of these robots, as (robot, epoch) pairs."""
        return ((robot, epoch) for robot in robots for epoch in self.epochs.get(robot, ()))

    def is_accepted(self, key: Key) -> bool:
        """Return whether the epoch ``key`` is accepted."""
        return key[1] in self.epochs.get(key[0], ())

    def check(self, key: Key) -> None:
        """Raise Rejected if a robot signed conflicting data in its epoch ``key``, or has since restarted."""
        if key in self.distrusted:
            raise Rejected(Reason.CONFLICT, f"{key[0]} signed two different bundles with the same name", key[0])
        if self.is_accepted(key) and self.current(key[0]) != key[1]:
            remedy = "if this continues, check that only one machine uses its name"
            raise Rejected(Reason.EPOCH, f"the sender has since started a later epoch; {remedy}")

    def distrust(self, key: Key, signed: tuple[bytes, bytes]) -> None:
        """Reject all further data of a robot's epoch, because it signed the two conflicting bundles ``signed``."""
        self.distrusted.setdefault(key, signed)
        self.candidates.get(key[0], OrderedDict[int, PendingEpoch]()).pop(key[1], None)
        of_robot = [other for other in self.distrusted if other[0] == key[0]]
        if len(of_robot) > CANDIDATES:
            del self.distrusted[of_robot[0]]

    def accept(self, key: Key) -> int | None:
        """Record that the epoch ``key`` is accepted.

        Return the robot's oldest epoch if it is forgotten to make room.
        """
        epochs = self.epochs.setdefault(key[0], [])
        self.candidates.get(key[0], OrderedDict[int, PendingEpoch]()).pop(key[1], None)
        forgotten = epochs.pop(0) if len(epochs) == self.KEPT else None
        if forgotten is not None:
            self._receptions.pop((key[0], forgotten), None)
        self._insert(key, epochs)
        return forgotten

    def forget(self, is_far: Callable[[str], bool]) -> None:
        """Free the records of each robot for which ``is_far`` returns True, except which of its epochs were live."""
        for robot in [robot for robot in self.candidates if is_far(robot)]:
            del self.candidates[robot]
        for key in [key for key in self._receptions if is_far(key[0])]:
            del self._receptions[key]

    def prefer(self, key: Key) -> None:
        """Treat the epoch ``key`` as its robot's latest one, because it turned out to be still running."""
        epochs = self.epochs[key[0]]
        epochs.remove(key[1])
        epochs.append(key[1])

    def candidate(self, key: Key) -> PendingEpoch:
        """Return the record of a robot's newly announced epoch, and create that record if there is none.

        The epoch is not trusted yet, because its messages could be a replay attack. To make room, the least recently
        used record may be dropped.
        """
        waiting = self.candidates.setdefault(key[0], OrderedDict())
        if len(self.candidates) > ROBOTS_WAITING:
            del self.candidates[next(robot for robot in self.candidates if robot != key[0])]
        candidate = waiting.setdefault(key[1], PendingEpoch())
        waiting.move_to_end(key[1])
        if len(waiting) > CANDIDATES:
            waiting.popitem(last=False)
        return candidate

    def find_candidate(self, key: Key) -> PendingEpoch | None:
        """Return the data held for an epoch that is not accepted yet, or None."""
        return self.candidates.get(key[0], OrderedDict[int, PendingEpoch]()).get(key[1])

    def note_message(self, key: Key, now: float) -> None:
        """Record a message from the robot's epoch ``key`` at ``now`` seconds, as half of the proof that it is live."""
        self._note_reception(self.own, key, now)

    def note_clock_samples(self, bundle: Bundle) -> None:
        """Record whose messages a bundle's author has received, so that it can vouch that these senders are live."""
        for sample in bundle.clocks:
            self._note_reception((bundle.robot, bundle.epoch), (sample.peer, sample.peer_epoch), bundle.cut)

    def sort(self) -> None:
        """Put each robot's epochs in chronological order, which is unknown until their bundles are loaded."""
        for robot, epochs in self.epochs.items():
            unsorted = epochs.copy()
            epochs.clear()
            for epoch in unsorted:
                self._insert((robot, epoch), epochs)

    def ready(self, clock: Callable[[Key], float | None]) -> Iterator[Key]:
        """Yield the unproven epochs of robots that have exchanged recent messages both ways with a live robot.

        A replayed recording cannot do that. ``clock`` returns the newest known time of an epoch on its own clock, or
        None if the epoch is not live.
        """
        for robot, waiting in self.candidates.items():
            for epoch, candidate in waiting.items():
                if any(
                    self._has_two_way_exchange((robot, epoch), live, sent, clock)
                    for live, sent in candidate.received_from.items()
                ):
                    yield robot, epoch

    def _has_two_way_exchange(self, key: Key, live: Key, sent: float, clock: Callable[[Key], float | None]) -> bool:
        received = self._receptions.get(live, OrderedDict[Key, float]()).get(key)
        newest = clock(live)
        return received is not None and newest is not None and min(received, sent) >= newest - self._fresh

    def _insert(self, key: Key, epochs: list[int]) -> None:
        """Insert the epoch ``key`` into its robot's chronological list ``epochs``. They may be found in any order."""
        if key == self.own:
            index = len(epochs)
        else:
            later = (k for k, epoch in enumerate(epochs) if self._precedes(key, (key[0], epoch)))
            index = next(later, len(epochs))
        epochs.insert(index, key[1])

    def _precedes(self, key: Key, other: Key) -> bool:
        """Return whether the epoch ``key`` came before the epoch ``other``, judging by when peers received them."""
        if other == self.own:
            return True
        last = ((self._last(robot, key), self._last(robot, other)) for robot in self.epochs)
        return any(one is not None and two is not None and one < two for one, two in last)

    def _last(self, robot: str, key: Key) -> tuple[int, float] | None:
        """Return when ``robot`` last received a message from another robot's epoch ``key``, or None if unknown.

        The result is the index of the receiving robot's own epoch and a time in seconds.
        """
        for order, epoch in reversed(list(enumerate(self.epochs[robot]))):
            stamp = self._receptions.get((robot, epoch), OrderedDict[Key, float]()).get(key)
            if stamp is not None:
                return order, stamp
        return None

    def _note_reception(self, live: Key, key: Key, stamp: float) -> None:
        received = self._receptions.setdefault(live, OrderedDict())
        received[key] = max(stamp, received.get(key, stamp))
        received.move_to_end(key)
        if len(received) > MOST_RECEPTIONS:
            received.popitem(last=False)


DUPLICATE_SILENCE_S = 3.0
"""A second machine with this robot's name counts as stopped after this many seconds without new bundles."""

RENEWAL_BURST, RENEWAL_INTERVAL_S = 3, 60.0
"""A robot starts at most this many new epochs in a burst, and then one per this many seconds."""

EPOCHS = 64
"""The number of this robot's other epochs whose highest sequence number is remembered."""

OUTDATED_JOURNAL = (
    "the journal is an older copy: peers hold bundles that it lacks; do not restore journals from backups"
)
SUPERSEDED = "the robot has used a later epoch since: it last ran with another journal; keep one per robot"


class OwnEpochMonitor:
    """Detects that this robot was started with an outdated journal, and so must start a new epoch.

    Such a robot would reuse sequence numbers, or continue
    an epoch that its peers have replaced. A peer's claim is never trusted. The only proof is a bundle that
    carries this robot's signature and is unknown to it. This object outlives epochs, so each proof takes effect only
    once.
    """

    def __init__(self) -> None:
        self._bucket = Bucket(1.0 / RENEWAL_INTERVAL_S, RENEWAL_BURST)
        self._highest: dict[int, int] = {}
        self.retired: set[int] = set()
        """Earlier epochs of this robot whose timestamps lie in the future, because its clock was set back."""
        self.begin()

    def begin(self, born: float = inf, made: int = 0, began: float = -inf) -> None:
        """Start watching a new or resumed epoch.

        ``born`` is the time at which the epoch began, and ``began`` the time at which this process resumed it, both in
        seconds on the robot's clock. Earlier processes used the sequence numbers below ``made``.
        """
        self._born, self._made, self._began = born, made, began
        self._is_copy = False
        self._other_seen_at: float | None = None
        self._is_other_running = False

    def was_used(self, sequence: int) -> bool:
        """Return whether this robot used a bundle sequence number before its restart, even if the journal lost it."""
        return sequence < self._made

    def note_copy(self) -> None:
        """Record that this robot has sent data in this epoch that its journal lacks, so the journal is an old copy."""
        self._is_copy = True

    def note_other_epoch(self, bundle: Bundle, now: float) -> bool:
        """Return whether this robot signed ``bundle`` in another epoch, after the start of its current one.

        If so, the current epoch has been superseded, and :meth:`reason_to_renew` will report that.
        """
        if bundle.cut <= self._born or bundle.epoch in self.retired:
            return False
        if bundle.sequence > self._highest.get(bundle.epoch, -1):
            self._highest[bundle.epoch] = bundle.sequence
            if len(self._highest) > EPOCHS:
                del self._highest[next(iter(self._highest))]
            self._other_seen_at = now
            self._is_other_running |= bundle.cut >= self._began
        return True

    def has_running_duplicate(self, now: float) -> bool:
        """Return whether another machine is running under this robot's name.

        If so, this robot does not start a new epoch until that machine falls silent.
        """
        return (
            self._is_other_running
            and not self._is_copy
            and self._other_seen_at is not None
            and now - self._other_seen_at < DUPLICATE_SILENCE_S
        )

    def reason_to_renew(self, now: float) -> str:
        """Return why this robot must now start a new epoch, or an empty string.

        Such restarts are rate-limited.
        """
        why = (
            OUTDATED_JOURNAL
            if self._is_copy
            else SUPERSEDED
            if self._other_seen_at is not None and not self.has_running_duplicate(now)
            else ""
        )
        return why if why and self._bucket.take(1.0, now) else ""

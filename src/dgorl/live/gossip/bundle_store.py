"""Verifies received bundles and keeps them for relaying.

An epoch's bundles are held back until it is accepted, as ``epochs`` explains.
"""

from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass
from math import inf

from dgorl.estimator.times import RETENTION_MARGIN_S
from dgorl.live.gossip.epochs import EpochRegistry, OwnEpochMonitor
from dgorl.live.gossip.messages import Key
from dgorl.live.gossip.neighbors import RECENT_S, Vicinity
from dgorl.protocol.bundles.bundle import Name, Ranges, Sealed
from dgorl.protocol.bundles.envelope import Reason, Rejected, verify, version_of
from dgorl.protocol.bundles.keys import Roster
from dgorl.protocol.bundles.wire import PURPOSE, Body, SizeLimits, content, open_sealed, peek, unwrap_bundle

EPOCH_BYTES = 4_000_000
"""The largest number of bundle bytes that are kept for one epoch."""

EPOCH_BUNDLES = 4096
"""The largest number of bundles that are kept for one epoch."""

SET_BACK_S = 2.0
"""A robot's clock may be set back by this many seconds between two runs without a new epoch."""

RELAY_NOT_ACCEPTED = (
    "relayed by a robot whose epoch is not accepted yet; this is normal for a few seconds after its start, and "
    "otherwise check that messages pass in both directions"
)


@dataclass(slots=True)
class _Kept:
    data: bytes
    cut: float
    sent: float


class EpochStore:
    """The signed bundles from one epoch.

    ``received`` holds the sequence numbers that need not be received again, and ``kept`` those that can be relayed.
    Bundles more than ``retention`` seconds older than the newest are dropped.
    """

    def __init__(self, retention: float) -> None:
        self.received, self.kept = Ranges(), Ranges()
        self.newest = -float("inf")
        """The creation time of the newest bundle, in seconds on its author's clock."""
        self.changed = -float("inf")
        """The arrival time of the latest bundle, in seconds on the local clock."""
        self.last: bytes | None = None
        """The bundle with the highest number. It is never dropped, because it proves that the epoch existed."""
        self._last_cut = -float("inf")
        self._retention = retention
        self._bundles: dict[int, _Kept] = {}
        self._bytes = 0

    def add(self, sealed: Sealed, now: float) -> bool:
        """Keep a bundle that arrived at ``now`` seconds, and drop expired ones. Return False for a duplicate."""
        number = sealed.bundle.sequence
        if number in self.received:
            return False
        if number > self.received.high:
            self.last, self._last_cut = sealed.data, sealed.bundle.cut
        self.received.add(number)
        self.changed = max(self.changed, now)
        self.newest = max(self.newest, sealed.bundle.cut)
        self.kept.add(number)
        self._bundles[number] = _Kept(sealed.data, sealed.bundle.cut, -float("inf"))
        self._bytes += len(sealed.data)
        while self.kept and (
            self._bundles[self.kept.low].cut < self.newest - self._retention
            or self._bytes > EPOCH_BYTES
            or len(self._bundles) > EPOCH_BUNDLES
        ):
            self._drop(self.kept.low)
        return True

    def conflicts_with(self, number: int, cut: float) -> bool:
        """Return whether a bundle with this sequence number and creation time is out of order with the stored ones.

        Times must rise with the numbers, so this shows that the robot has reused numbers.
        """
        later, earlier = cut > self.newest + SET_BACK_S, cut < self._last_cut - SET_BACK_S
        return (number < self.received.high and later) or (number > self.received.high and earlier)

    def data(self, number: int) -> bytes | None:
        """Return the signed bytes of a bundle, or None if it is not kept."""
        kept = self._bundles.get(number)
        return kept.data if kept else None

    def last_sent(self, number: int) -> float:
        """Return the time in seconds at which this robot last sent the bundle."""
        return self._bundles[number].sent

    def mark_sent(self, number: int, now: float) -> None:
        """Record that this robot sent the bundle at ``now`` seconds."""
        self._bundles[number].sent = now

    def clear(self) -> None:
        """Free the memory of all bundles, but remember their numbers so that they are not requested again."""
        while self.kept:
            self._drop(self.kept.low)

    def _drop(self, number: int) -> None:
        self._bytes -= len(self._bundles.pop(number).data)
        self.kept.drop_below(number + 1)
        self.received.add(0, number)


IN_TRANSIT_BUNDLES, IN_TRANSIT_S = 4, 2.0
"""This many of an epoch's newest bundles may still be in transit, for this many seconds after one arrived."""

SILENT_S = 10.0
"""An epoch is considered silent if none of its bundles arrived for this many seconds."""


def _conflict(one: Body, other: Body) -> bool:
    """Return whether two bundles prove that their robot reused sequence numbers within one epoch.

    They do if they differ but have the same number, or if their numbers and creation times are in opposite order.
    """
    if (one.robot, one.epoch) != (other.robot, other.epoch):
        return False
    if one.sequence == other.sequence:
        return one != other
    first, is_conflicting = (one, other) if one.sequence < other.sequence else (other, one)
    return first.cut > is_conflicting.cut + SET_BACK_S


class BundleStore:
    """Verifies the signed bundles that a robot receives, and keeps them for relaying.

    ``own`` is this robot's name and its current epoch. In a large team, only the bundles of the nearby
    robots in ``vicinity`` are kept. ``duplicates`` counts bundles that were received more than once.
    """

    def __init__(
        self, own: Key, roster: Roster, history: float, limits: SizeLimits, vicinity: Vicinity | None = None
    ) -> None:
        self.own, self.own_epoch = own, OwnEpochMonitor()
        self.vicinity = vicinity or Vicinity(own[0], roster)
        self.registry = EpochRegistry(own, history)
        self.epoch_stores: dict[Key, EpochStore] = {}
        self.duplicates = 0
        self._recently_kept: dict[bytes, Name] = {}
        self.roster, self._limits = roster, limits
        self._live_for = history + RETENTION_MARGIN_S
        self._retention = self._live_for if self.vicinity.is_whole_team else min(history, RECENT_S) + RETENTION_MARGIN_S
        self.epoch_stores[own] = EpochStore(self._retention)

    def open(self, data: bytes, sender: Key, now: float) -> tuple[Name, Sealed | None]:
        """Verify and store a signed bundle that ``sender`` transmitted. Return its name, and the bundle if it is new.

        A bundle is held back, and None is returned for it, until its epoch is accepted. Raises Rejected if the bundle
        is invalid.
        """
        if data in self._recently_kept and self.registry.is_accepted(sender):
            self.duplicates += 1
            return self._recently_kept[data], None
        signature, text = unwrap_bundle(data, self._limits.bundle)
        body = peek(text, self.roster)
        key, name = (body.robot, body.epoch), Name(body.robot, body.epoch, body.sequence)
        if key != sender and not self.vicinity.keeps(body.robot):
            return name, None
        is_trusted = key == sender or self.registry.is_accepted(sender)
        if not is_trusted and body.robot != self.own[0]:
            raise Rejected(Reason.EPOCH, RELAY_NOT_ACCEPTED)
        epoch_store = self.epoch_stores.get(key)
        known = self._data(name)
        is_conflicting = epoch_store is not None and epoch_store.conflicts_with(name.sequence, body.cut)
        if known == data or (
            known is None and not is_conflicting and epoch_store is not None and name.sequence in epoch_store.received
        ):
            self.duplicates += 1
            return name, None
        if key in self.registry.distrusted:
            self.registry.check(key)
        verify(PURPOSE, body.robot, signature, text, self.roster, version_of(data))
        sealed = Sealed(data, content(body, self.roster))
        if body.robot == self.own[0]:
            self._check_own_bundle(sealed, known is not None or is_conflicting, now)
            if not is_trusted:
                raise Rejected(Reason.EPOCH, RELAY_NOT_ACCEPTED)
        other = known or (epoch_store.last if epoch_store is not None and is_conflicting else None)
        if other is not None:
            self.registry.distrust(key, (other, data))
            self.registry.check(key)
        if epoch_store is None:
            self.registry.candidate(key).add(sealed)
            return name, None
        self.keep(sealed, now)
        return name, sealed

    def _check_own_bundle(self, sealed: Sealed, is_conflicting: bool, now: float) -> None:
        """Raise Rejected if a bundle with this robot's own signature proves that its journal is outdated.

        The robot must then start a new epoch. ``is_conflicting`` says that the bundle
        contradicts a stored one.
        """
        bundle = sealed.bundle
        if (bundle.robot, bundle.epoch) == self.own:
            if is_conflicting or not self.own_epoch.was_used(bundle.sequence):
                self.own_epoch.note_copy()
                what = f"{bundle.name} has this robot's signature but is not in its journal"
                raise Rejected(Reason.ENDED, f"{what}; do not copy journals or restore them from backups")
        elif self.own_epoch.note_other_epoch(bundle, now):
            what = f"{bundle.name} was made after this epoch began"
            raise Rejected(Reason.ENDED, f"{what}; check that no other machine runs under this robot's name")

    def note_return(self, data: bytes, key: Key, now: float) -> None:
        """Treat a peer's earlier epoch as current again, if it is provably live and the later one is silent.

        This is needed because robots can misjudge the order of a peer's restarts. ``data`` is the first measurement
        bundle of a message from the epoch ``key``. As proof, it must contain the send time of one of this robot's
        recent messages. Raises Rejected if the bundle is invalid.
        """
        current = self.registry.current(key[0])
        epoch_store = None if current is None else self.epoch_stores.get((key[0], current))
        if epoch_store is None or now - epoch_store.changed < SILENT_S or key not in self.epoch_stores:
            return
        bundle = open_sealed(data, self.roster).bundle
        newest_sample = max((c.sent for c in bundle.clocks if (c.peer, c.peer_epoch) == self.own), default=-inf)
        if (bundle.robot, bundle.epoch) == key and newest_sample >= now - SILENT_S:
            self.registry.prefer(key)

    def proof(self, robot: str) -> list[bytes]:
        """Return bundles that ``robot`` signed itself, and that show it that it is running with an outdated journal.

        They are two conflicting bundles, if any are known, followed by the newest bundle of its latest run.
        """
        signed = [data for key, pair in self.registry.distrusted.items() if key[0] == robot for data in pair][-2:]
        current = self.registry.current(robot)
        epoch_store = None if current is None else self.epoch_stores.get((robot, current))
        return signed if epoch_store is None or epoch_store.last is None else [*signed, epoch_store.last]

    def accept_proof(self, bundles: Sequence[bytes]) -> bool:
        """Return whether a message's bundles prove that a robot reused sequence numbers, and if so reject its run.

        The first two bundles are compared with each other, because this robot may have dropped its own copies.
        """
        if not 2 <= len(bundles) <= 3:
            return False
        pair = bundles[0], bundles[1]
        try:
            one, other = (peek(unwrap_bundle(data, self._limits.bundle)[1], self.roster) for data in pair)
            if not _conflict(one, other):
                return False
            for data in pair:
                open_sealed(data, self.roster, self._limits)
        except Rejected:
            return False
        key = one.robot, one.epoch
        if key == self.own:
            self.own_epoch.note_copy()
        elif self.vicinity.keeps(one.robot):
            self.registry.distrust(key, pair)
        return True

    def keep(self, sealed: Sealed, now: float) -> None:
        """Store a verified bundle for relaying.

        Its epoch must have been accepted.
        """
        robot, epoch, sequence = sealed.bundle.name
        epoch_store = self.epoch_stores[robot, epoch]
        if not epoch_store.kept and (catch_up := self.vicinity.catch_up(robot)) is not None:
            epoch_store.received.add(0, sequence - catch_up - 1)
        epoch_store.add(sealed, now)
        self._recently_kept[sealed.data] = sealed.name
        self.registry.note_clock_samples(sealed.bundle)

    def accept_epochs(self, now: float) -> tuple[list[Sealed], list[Key]]:
        """Accept the epochs that are now proven to be live and not replayed recordings.

        Returns their bundles, which were held back until now, and their (robot, epoch) pairs.
        """
        new: list[Sealed] = []
        accepted: list[Key] = []
        while key := next(self.registry.ready(lambda live: self._clock(live, now)), None):
            waiting = sorted(self.registry.candidate(key).bundles.items())
            self._accept_epoch(key)
            accepted.append(key)
            for _, sealed in waiting:
                self.keep(sealed, now)
                new.append(sealed)
        return new, accepted

    def restore(self, bundles: Sequence[Sealed], accepted: Iterable[Key], now: float) -> None:
        """Load the journal's bundles, in order of arrival, after a restart.

        Their epochs, and those in ``accepted``, need not pass the check against replayed recordings
        again.
        """
        last = {(sealed.bundle.robot, sealed.bundle.epoch): index for index, sealed in enumerate(bundles)}
        for key in sorted({*accepted, *last}, key=lambda key: (last.get(key, -1), key)):
            if not self.registry.is_accepted(key):
                self._accept_epoch(key)
        for sealed in bundles:
            if (sealed.bundle.robot, sealed.bundle.epoch) in self.epoch_stores:
                self.keep(sealed, now)
        self.registry.sort()
        self.vicinity.linger(self.registry.epochs, now)

    def clean_up(self, now: float) -> None:
        """Drop the bundles of robots that have long been silent or are no longer near.

        Their epochs and sequence numbers stay known, so a robot that returns is accepted at once.
        """
        self._recently_kept.clear()
        for (robot, _), epoch_store in self.epoch_stores.items():
            if now - epoch_store.changed > self._retention or not self.vicinity.keeps(robot):
                epoch_store.clear()
        self.registry.forget(lambda robot: not self.vicinity.keeps(robot))

    def holds(self) -> dict[Key, Ranges]:
        """Return the sequence numbers of the bundles that can be relayed, by robot and epoch."""
        keys = self.epoch_stores if self.vicinity.is_whole_team else self.registry.of(self.vicinity.kept)
        distrusted = self.registry.distrusted
        return {key: kept for key in keys if (kept := self.epoch_stores[key].kept) and key not in distrusted}

    def lacks(self, key: Key, held: Ranges, newest: int) -> Ranges:
        """Return the bundle sequence numbers that a neighbor has (``held``) and this robot lacks.

        ``key`` identifies the epoch that the bundles belong to. Until it has passed the check against replayed
        messages, only the last ``newest`` numbers are considered.
        """
        epoch_store = self.epoch_stores.get(key)
        if key in self.registry.distrusted:
            return Ranges()
        if epoch_store is not None:
            lacking = held.minus(epoch_store.received)
            if not epoch_store.kept and (catch_up := self.vicinity.catch_up(key[0])) is not None:
                lacking.drop_below(held.high - catch_up)
            return lacking
        waiting = self.registry.find_candidate(key)
        lacking = held.minus(waiting.numbers if waiting else Ranges())
        lacking.drop_below(held.high - newest + 1)
        return lacking

    def missing(self, held: Mapping[Key, Ranges], newest: int) -> dict[Key, Ranges]:
        """Return the bundles that a neighbor holds (``held``) and this robot lacks.

        They are given as sequence numbers by robot and epoch. In a large team, only nearby robots are considered.
        ``newest`` is as in :meth:`lacks`.
        """
        return {
            key: lacking
            for key, numbers in held.items()
            if self.vicinity.wants(key[0]) and (lacking := self.lacks(key, numbers, newest))
        }

    def lacked_by(self, held: Mapping[Key, Ranges], now: float, *, settled: bool = False) -> dict[Key, Ranges]:
        """Return the sequence numbers, by robot and epoch, of the bundles that this robot holds and a neighbor lacks.

        ``held`` lists the neighbor's bundles. Numbers below its lowest one are ignored, because it may have dropped
        them. With ``settled``, the newest bundles are omitted, because they may still be in transit.
        """
        beyond: dict[Key, Ranges] = {}
        for key, kept in self.holds().items():
            if self.registry.current(key[0]) != key[1] or not self.vicinity.shares(key[0]):
                continue
            epoch_store = self.epoch_stores[key]
            of_key = held.get(key, Ranges())
            high = kept.high - (IN_TRANSIT_BUNDLES if settled and now - epoch_store.changed < IN_TRANSIT_S else 0)
            one_stretch = len(of_key) == 1 and of_key.high >= high
            if not one_stretch and (missing := kept.minus(of_key).within(of_key.low, high)):
                beyond[key] = missing
        return beyond

    def _data(self, name: Name) -> bytes | None:
        key = name.robot, name.epoch
        if key in self.epoch_stores:
            return self.epoch_stores[key].data(name.sequence)
        waiting = self.registry.find_candidate(key)
        sealed = waiting.bundles.get(name.sequence) if waiting else None
        return sealed.data if sealed else None

    def _accept_epoch(self, key: Key) -> None:
        forgotten = self.registry.accept(key)
        if forgotten is not None:
            self.epoch_stores.pop((key[0], forgotten), None)
        self.epoch_stores[key] = EpochStore(self._retention)

    def _clock(self, key: Key, now: float) -> float | None:
        """Return the latest known clock time of the epoch ``key``, or None if it is long silent or distrusted."""
        if key == self.own:
            return now
        epoch_store = None if key in self.registry.distrusted else self.epoch_stores.get(key)
        return epoch_store.newest if epoch_store and now - epoch_store.changed <= self._live_for else None

"""The gossip protocol, which makes all connected robots hold the same bundles.

Equal sets of bundles give equal estimates, so this implements the step "receive motion and observability information"
of the paper's Algorithm 3. There is no leader and no connection state. Every message is a broadcast that may be lost,
delayed, duplicated or reordered.

``Gossip`` has no sockets, threads, clocks or files. It receives messages and the local time in seconds, which must not
run backward within an epoch. It returns new bundles and messages to send.

1. Reception: ``ingress`` checks size, rate, signature and team hash, and ``epochs`` rejects replayed recordings.
2. Publication: a robot sends its own bundles at once, and repeats them on lossy links. It relays a neighbor's bundle if
   another neighbor is out of that robot's range. The possible relays take turns.
3. Repair: a digest lists the bundles that a robot holds. It is sent every 2 s, or every 0.5 s while data is missing or
   a robot is new. A robot that lacks a bundle requests it from one holder, and later from others.
4. Very lossy links: a request and its answer rarely both arrive, so ``push`` repeats missing bundles unasked.
5. Large teams: if the team exceeds ``neighbourhood``, bundles travel only two hops, over relays that their author
   chooses.

Bundles that are too old for any estimate are dropped and are not requested.
"""

from collections import Counter
from collections.abc import Iterable, Sequence
from math import inf
from typing import Literal, NamedTuple

from dgorl.live.gossip.bundle_store import BundleStore
from dgorl.live.gossip.epochs import OwnEpochMonitor
from dgorl.live.gossip.ingress import Ingress
from dgorl.live.gossip.messages import HOLDINGS, Bundles, Digest, Key, Message, RelayDigest, Requests, flatten
from dgorl.live.gossip.missing import Missing
from dgorl.live.gossip.neighbors import Links, Vicinity
from dgorl.live.gossip.push import Pushes
from dgorl.live.gossip.sending import Sender
from dgorl.live.gossip.writer import Digests, MessageWriter, Outgoing
from dgorl.measurements import ClockReading
from dgorl.protocol.bundles.bundle import Ranges, Sealed
from dgorl.protocol.bundles.envelope import Reason, Rejected, Rejections
from dgorl.protocol.bundles.keys import Roster, Signer
from dgorl.protocol.bundles.wire import LIMITS

REQUEST_INTERVAL_S, CLEANUP_INTERVAL_S = 0.25, 5.0
"""The intervals in seconds at which missing bundles are requested and old ones are dropped."""

CANDIDATE_BUNDLES = 32
"""Only this many of the newest bundles are requested from an epoch that may still be a replayed recording."""

DIGEST_INTERVALS = 16
"""The largest number of intervals of sequence numbers that a message lists for one robot and epoch."""


class Reaction(NamedTuple):
    """The result of receiving a message.

    ``new`` holds the bundles that were not known before, and ``send`` the messages to broadcast in
    response. ``clocks`` holds the message's send and receive times. ``accepted`` lists the epochs that were
    accepted because of it.
    """

    new: tuple[Sealed, ...] = ()
    send: tuple[Outgoing, ...] = ()
    clocks: tuple[ClockReading, ...] = ()
    accepted: tuple[Key, ...] = ()


class Gossip:
    """One robot's side of the protocol that delivers all bundles to all robots.

    ``rejected`` counts rejected messages by reason, and ``counts`` the sent messages by channel.
    """

    def __init__(
        self,
        robot: str,
        epoch: int,
        roster: Roster,
        signer: Signer,
        configuration: bytes,
        *,
        history: float = 180.0,
        neighbourhood: int | Literal["all"] = "all",
        born: float = inf,
        made: int = 0,
        began: float = -inf,
        before: Gossip | None = None,
    ) -> None:
        """Create the protocol state for one epoch.

        ``configuration`` is the 8-byte hash of the team file. Peers can catch up on the last ``history`` seconds. If
        the team is larger than ``neighbourhood``, only bundles of nearby robots are kept. ``born``, ``made`` and
        ``began`` are passed to ``OwnEpochMonitor.begin``. ``before`` is the state of the previous epoch in the same
        process.
        """
        self.robot, self.epoch = robot, epoch
        self.rejected: Rejections = Rejections() if before is None else before.rejected
        self.counts: Counter[str] = Counter() if before is None else before.counts
        self._writer = MessageWriter((robot, epoch), roster, signer, configuration)
        self._ingress: Ingress = Ingress(robot, roster, [configuration], LIMITS) if before is None else before._ingress
        self.own_epoch: OwnEpochMonitor = OwnEpochMonitor() if before is None else before.own_epoch
        """Detects that this robot's own epoch has ended."""
        self.own_epoch.begin(born, made, began)
        self._vicinity = Vicinity(robot, roster, neighbourhood)
        self._bundle_store = BundleStore((robot, epoch), roster, history, LIMITS, self._vicinity)
        self._bundle_store.own_epoch = self.own_epoch
        self._links, self._missing, self._pushes = Links(), Missing(), Pushes()
        others = len(roster.robots) - 1
        self._sender = Sender(robot, others, self._writer, self._bundle_store, self._links, self._pushes, self.counts)
        self._neighbors = self._links.neighbors
        self._digests = Digests(f"{robot}:{epoch}")
        self._next_request, self._next_cleanup = -inf, -inf

    # Receiving

    def receive(self, channel: str, sender: str, payload: bytes, now: float) -> Reaction:
        """Process a message that arrived at ``now`` seconds under the unverified name ``sender``. Never raises."""
        if channel == "estimate":
            return Reaction()
        try:
            message = self._ingress.open(channel, sender, payload, now)
        except Rejected as rejected:
            self.rejected.take(sender, rejected)
            return Reaction()
        try:
            self._bundle_store.registry.check(message.key)
        except Rejected as rejected:
            return self._refuse(message, rejected, now)
        self._vicinity.note_message(sender)
        sample = ClockReading(self.robot, self.epoch, sender, message.epoch, message.stamp, now)
        if not self._bundle_store.registry.is_accepted(message.key):
            return self._from_candidate(message, now)._replace(clocks=(sample,))
        if self._links.note_message(message, now):
            self._digests.send_soon(now)
        try:
            reaction = self._process(message, now)
        except Rejected as rejected:
            self.rejected.take(sender, rejected)
            reaction = Reaction()
        return reaction._replace(send=(*reaction.send, *self._sender.due(now)), clocks=(sample,))

    def _refuse(self, message: Message, rejected: Rejected, now: float) -> Reaction:
        """Reject a message from an epoch that has ended, and answer with signed data that proves this."""
        self.rejected.take(message.robot, rejected)
        try:
            if rejected.reason is Reason.EPOCH and (sealed := self._bundles_in(message)):
                self._bundle_store.note_return(sealed[0], message.key, now)
        except Rejected as wrong:
            self.rejected.take(message.robot, wrong)
        return Reaction(send=self._prove(message.robot, now))

    def _from_candidate(self, message: Message, now: float) -> Reaction:
        """Process a message whose sender may still be a replayed recording. Only the sender's own bundles are kept."""
        self._bundle_store.registry.note_message(message.key, now)
        self._bundle_store.registry.candidate(message.key)
        self._links.note_unaccepted(message, now)
        self._open(message, now)
        return self._accept(now)

    def _bundles_in(self, message: Message) -> list[bytes]:
        """Return the signed bundles in a message."""
        try:
            return message.bundles() if isinstance(message, Bundles) else []
        except Rejected as rejected:
            self.rejected.take(message.robot, rejected)
            return []

    def _process(self, message: Message, now: float) -> Reaction:
        """Handle a verified neighbor's digest, its request, or the bundles that it sends."""
        neighbor = self._neighbors[message.robot]
        match message:
            case Digest():
                neighbor.digest(message)
                if self._bundle_store.lacked_by(neighbor.holds, now, settled=True):
                    neighbor.note_lag(now)
                    if not self._pushes.on:
                        self._digests.send_soon(now)
            case Requests():
                self._sender.answer(message, now)
            case Bundles():
                new, conflicting = self._open(message, now)
                for sealed in new:
                    self._sender.relay(sealed, message.robot, now)
                reaction = self._accept(now)
                send = (out for robot in conflicting for out in self._prove(robot, now))
                return reaction._replace(new=(*new, *reaction.new), send=tuple(send))
        return Reaction()

    def _open(self, message: Message, now: float) -> tuple[list[Sealed], list[str]]:
        """Verify the bundles in a message. Return the new ones, and the robots that are known to have signed conflicts.

        A robot is returned if the sender still relays its data, and so needs the proof of the conflict. The proof thus
        travels back along the relays to the author, which may be out of this robot's range. Rejections are counted.
        """
        bundles = self._bundles_in(message)
        new: list[Sealed] = []
        conflicting: dict[str, None] = {}
        for data in bundles:
            try:
                name, sealed = self._bundle_store.open(data, message.key, now)
            except Rejected as rejected:
                self.rejected.take(message.robot, rejected)
                if rejected.reason is Reason.CONFLICT and rejected.robot != message.robot:
                    conflicting[rejected.robot] = None
                continue
            self._links.note_bundle(message, name)
            if sealed is not None:
                new.append(sealed)
        # A proof is never answered with a proof, or two robots would exchange it forever.
        return new, [] if self._bundle_store.accept_proof(bundles) else list(conflicting)

    def _prove(self, robot: str, now: float) -> tuple[Outgoing, ...]:
        """Return a message that shows ``robot`` that its journal is outdated, unless one was sent recently."""
        return self._writer.prove(robot, self._bundle_store.proof(robot), now)

    def _accept(self, now: float) -> Reaction:
        """Release and relay the held-back bundles of the epochs that are now accepted."""
        new, accepted = self._bundle_store.accept_epochs(now)
        for sealed in new:
            self._sender.relay(sealed, sealed.bundle.robot, now)
        if accepted:
            self._digests.send_soon(now)
        return Reaction(tuple(new), accepted=tuple(accepted))

    # Sending

    def publish(self, sealed: Sealed, now: float) -> tuple[Outgoing, ...]:
        """Return the messages that publish one of the robot's own bundles. The journal must already hold it."""
        self._bundle_store.keep(sealed, now)
        return self._sender.publish(sealed.bundle.name, now)

    def hold(self, sealed: Sealed, now: float) -> None:
        """Queue one of the robot's own bundles that could not be sent on time, to be sent within the rate limit."""
        self._bundle_store.keep(sealed, now)
        self._sender.hold(sealed.bundle.name, now)

    def tick(self, now: float) -> tuple[Outgoing, ...]:
        """Return the periodic messages due at ``now`` seconds: lists of held bundles, requests and repeated bundles.

        Call this at 10 Hz or more.
        """
        out: list[Outgoing] = []
        self._sender.begin(now)
        if self._pushes.begin(self._links.decisive_loss(now)):
            self._sender.clear()
            self._digests.send_soon(now)
        if now >= self._next_cleanup:
            self._next_cleanup = now + CLEANUP_INTERVAL_S
            if not self._vicinity.is_whole_team:
                self._links.forget(now)
            self._bundle_store.clean_up(now)
            self._pushes.clean_up(now)
        if now >= self._next_request:
            self._next_request = now + REQUEST_INTERVAL_S
            self._vicinity.update(self._links, now, pushing=self._pushes.on)
            out.extend(self._request_missing(now))
        if self._digests.due(now):
            out.append(self._digest(now))
        if self._pushes.due(now):
            out.extend(self._sender.push(now))
        return (*out, *self._sender.due(now))

    def restore(self, bundles: Sequence[Sealed], accepted: Iterable[Key], now: float) -> None:
        """Resume after a restart with the journal's bundles, in order of arrival.

        Their epochs, and those in ``accepted``, need not pass the check against replayed recordings
        again.
        """
        self._bundle_store.restore(bundles, accepted, now)
        self._ingress.restore(bundles)

    def extend_team(self, roster: Roster, configuration: bytes) -> None:
        """Switch to a list of robots with new members, and to the hash ``configuration`` of the new team file.

        Messages with the earlier hashes are still accepted.
        """
        self._writer.roster = self._ingress.roster = self._bundle_store.roster = self._vicinity.roster = roster
        self._writer.configuration = configuration
        self._ingress.accepted_hashes.add(configuration)
        self._sender.others = len(roster.robots) - 1

    # Queries

    def live(self, now: float) -> frozenset[str]:
        """Return the robots from which this robot has recently received messages directly."""
        return frozenset(self._links.live(now))

    def loss(self, now: float) -> float:
        """Return the mean fraction of the neighbors' messages that is lost."""
        return self._links.loss(now)

    def losses(self, now: float) -> dict[str, float]:
        """Return the fraction of each neighbor's messages that is lost."""
        return self._links.losses(now)

    def holds(self) -> dict[Key, Ranges]:
        """Return the sequence numbers of the kept bundles, by robot and epoch."""
        return self._bundle_store.holds()

    # Digests and requests

    def _digest(self, now: float) -> Outgoing:
        self._digests.note_sent(
            now,
            has_overdue=self._missing.has_overdue(now),
            pushing=self._pushes.on,
            is_discovering=self._sender.is_discovering(now),
        )
        holds = [(*key, flatten(kept, DIGEST_INTERVALS)) for key, kept in sorted(self.holds().items())[:HOLDINGS]]
        in_range = self._vicinity.in_range(self._links, now)
        if self._vicinity.is_whole_team:
            return self._sender.sign(Digest(*self._writer.head(now), holds, in_range))
        relays = self._vicinity.relays(self._links, now)
        return self._sender.sign(RelayDigest(*self._writer.head(now), holds, in_range, relays))

    def _request_missing(self, now: float) -> Iterable[Outgoing]:
        live = self._links.live(now).values()
        missing = [self._bundle_store.missing(neighbor.holds, CANDIDATE_BUNDLES) for neighbor in live]
        self._missing.refresh(missing, now)
        if self._pushes.on:
            requests = self._missing.push_mode_requests(lambda name: self._links.holders(name, now), now)
        else:
            requests = self._missing.requests(
                lambda name: self._links.holders(name, now), self._sender.copies(now), now
            )
        if requests:
            wants = [
                (robot, [(*key, flatten(numbers, DIGEST_INTERVALS)) for key, numbers in wanted.items()])
                for robot, wanted in requests.items()
            ]
            yield self._sender.sign(Requests(*self._writer.head(now), wants))

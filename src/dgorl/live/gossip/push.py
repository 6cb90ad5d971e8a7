"""Push mode for very lossy links, in which a robot keeps repeating the bundles that its neighbors lack.

At 90 % loss, a request and its answer both arrive once in a hundred attempts, but one of twenty copies arrives in seven
of eight cases. Priority goes to bundles that many neighbors lack, that are new, and that were rarely sent. Some
messages start with the oldest requested bundles instead.
"""

from collections.abc import Mapping
from math import exp
from typing import NamedTuple

from dgorl.live.gossip.bundle_store import BundleStore
from dgorl.live.gossip.messages import Requests
from dgorl.live.gossip.neighbors import Links
from dgorl.live.transport.transport import Bucket
from dgorl.protocol.bundles.bundle import Name

START_LOSS, STOP_LOSS = 0.7, 0.55
"""A robot repeats missing data unasked (push mode) above the first loss rate, and stops below the second."""

PUSH_INTERVAL_S = 0.09
"""The interval in seconds at which bundles are selected for pushing."""

AT_ONCE = 3
"""The largest number of messages that are pushed at a time."""

MESSAGES_PER_SECOND = 24.0
"""The rate of pushed messages. Together with digests and requests, it stays below the receivers' limit."""

PAYLOAD = 2_400
"""The target size of a compressed message in bytes. It is small, so that each loss costs little."""

LEAST_RATIO = 0.25
"""The best compression ratio that is assumed, which bounds the size of a message."""

CONSIDERED_BUNDLES = 32
"""Only this many of the newest bundles that a neighbor lacks are considered for each epoch."""

INTRODUCTION_BUNDLES = 8
"""This many of the robot's newest bundles are repeated for a newcomer, which needs them to prove both live."""

REQUEST_LIFETIME_S, ASKED_AT_ONCE = 5.0, 128
"""A request stays valid for this many seconds, and for this many of the newest bundles of an epoch."""

HALF_PRIORITY_AGE = 6.0
"""The priority of a bundle halves when this many newer bundles of the same epoch exist."""

REPAIR_EVERY = 4
"""One message in this many starts with the oldest requested bundles, so that gaps close before they expire."""

DISCOUNT_TIME_S = 2.0
"""The time constant in seconds with which earlier transmissions of a bundle are discounted."""

REPEAT_THRESHOLD = 0.3
"""A bundle is not repeated while the probability that all its recent copies were lost is below this value."""


class Demand(NamedTuple):
    """The number of neighbors that lack a bundle, their mean message loss rate, and whether any requested it."""

    robots: int
    loss: float
    asked: bool = False

    def with_robot(self, loss: float, *, asked: bool = False) -> Demand:
        """Return the demand after adding one more neighbor, whose link loses the fraction ``loss`` of messages."""
        mean = (self.robots * self.loss + loss) / (self.robots + 1)
        return Demand(self.robots + 1, mean, self.asked or asked)


NOBODY = Demand(0, 0.0)


class Pushes:
    """Chooses which bundles to repeat unasked on very lossy links. ``on`` says whether this push mode is active."""

    def __init__(self) -> None:
        self.on = False
        self._sent: dict[Name, tuple[float, float]] = {}
        self._asked: dict[str, tuple[float, frozenset[Name]]] = {}
        self._messages_sent = 0
        self._messages = Bucket(MESSAGES_PER_SECOND, AT_ONCE)
        self._ratio = 1.0
        self._next = -float("inf")

    def begin(self, loss: float) -> bool:
        """Switch unrequested repetition on or off for this message loss rate.

        Return True if it was just switched on.
        """
        before, self.on = self.on, loss > (STOP_LOSS if self.on else START_LOSS)
        return self.on and not before

    def due(self, now: float) -> bool:
        """Return whether it is time to repeat the bundles that neighbors lack, and if so, schedule the next time."""
        if not self.on or now < self._next:
            return False
        self._next = now + PUSH_INTERVAL_S
        return True

    def allows(self, now: float) -> bool:
        """Return whether the rate limit allows another message."""
        return self._messages.level(now) >= 1.0

    def note_request(self, message: Requests, bundle_store: BundleStore, now: float) -> None:
        """Record which of the kept bundles a neighbor requests. Raises Rejected if the request is malformed."""
        wanted = frozenset(
            Name(*key, number)
            for key, ranges in message.wanted().items()
            if (epoch_store := bundle_store.epoch_stores.get(key)) is not None
            for number in epoch_store.kept.both(ranges).newest(ASKED_AT_ONCE)
        )
        self._asked[message.robot] = now, wanted

    def lacking(self, bundle_store: BundleStore, links: Links, now: float) -> dict[Name, Demand]:
        """Return, for each kept bundle that a robot in range may lack, how many robots lack it and their loss rate."""
        lacking: dict[Name, Demand] = {}
        kept = bundle_store.epoch_stores
        for robot, neighbor in links.live(now).items():
            at, asked = self._asked.get(robot, (now, frozenset[Name]()))
            lacks = {
                name: True
                for name in asked
                if now - at < REQUEST_LIFETIME_S and not neighbor.has(name) and (name.robot, name.epoch) in kept
            }
            for key, missing in bundle_store.lacked_by(neighbor.holds, now).items():
                if key != neighbor.key:
                    for number in missing.newest(CONSIDERED_BUNDLES):
                        lacks.setdefault(Name(*key, number), False)
            for name, wanted in lacks.items():
                lacking[name] = lacking.get(name, NOBODY).with_robot(neighbor.losses.share, asked=wanted)
        for newcomer in links.live_unaccepted(now):
            for number in bundle_store.epoch_stores[bundle_store.own].kept.newest(INTRODUCTION_BUNDLES):
                name = Name(*bundle_store.own, number)
                lacking[name] = lacking.get(name, NOBODY).with_robot(newcomer.losses.share)
        return lacking

    def next(
        self, lacking: Mapping[Name, Demand], bundle_store: BundleStore, first: Name | None, now: float
    ) -> dict[Name, bytes]:
        """Return the signed bytes, by name, of the most needed bundles that fit one message.

        ``lacking`` says which neighbors need each bundle. The bundle ``first``, if given, is always included.
        """
        is_repairing = self._messages_sent % REPAIR_EVERY == 0
        worth: list[tuple[bool, float, Name]] = []
        for name, demand in lacking.items():
            lost = max(demand.loss, STOP_LOSS) ** self._recent_copies(name, now)
            if lost >= REPEAT_THRESHOLD and name != first:
                before = bundle_store.epoch_stores[name.robot, name.epoch].kept.high - name.sequence
                urgent = is_repairing and demand.asked
                worth.append(
                    (
                        not urgent,
                        -before if urgent else -demand.robots * lost * HALF_PRIORITY_AGE / (HALF_PRIORITY_AGE + before),
                        name,
                    )
                )
        chosen: dict[Name, bytes] = {}
        space = PAYLOAD / self._ratio
        for name in ([] if first is None else [first]) + [name for *_, name in sorted(worth)]:
            data = bundle_store.epoch_stores[name.robot, name.epoch].data(name.sequence)
            if data is None:
                continue
            if chosen and len(data) > space:
                break
            space -= len(data)
            chosen[name] = data
        return chosen

    def note_sent(self, bundles: Mapping[Name, bytes], payload: int, now: float) -> None:
        """Record that the bundles were sent in a message of ``payload`` bytes."""
        self._messages.charge(1.0, now)
        self._messages_sent += 1
        ratio = payload / sum(map(len, bundles.values()))
        self._ratio = max(LEAST_RATIO, self._ratio + 0.2 * (ratio - self._ratio))
        for name in bundles:
            self._sent[name] = now, self._recent_copies(name, now) + 1.0

    def clean_up(self, now: float) -> None:
        """Forget old transmissions and requests."""
        self._sent = {name: (at, times) for name, (at, times) in self._sent.items() if now - at < 5 * DISCOUNT_TIME_S}
        self._asked = {
            robot: (at, names) for robot, (at, names) in self._asked.items() if now - at < REQUEST_LIFETIME_S
        }

    def _recent_copies(self, name: Name, now: float) -> float:
        """Return how often a bundle was sent recently, with older transmissions discounted."""
        at, times = self._sent.get(name, (now, 0.0))
        return times * exp((at - now) / DISCOUNT_TIME_S)

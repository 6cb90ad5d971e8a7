"""Tracks the robots in radio range: the bundles they hold, the robots they receive, and the loss rate of each link.

In a large team, ``Vicinity`` uses this to decide whose bundles a robot keeps.
"""

from collections import Counter
from collections.abc import Collection, Iterable, Mapping, Sequence
from itertools import islice
from typing import Literal

from dgorl.live.gossip.messages import Digest, Key, Message, RelayDigest, unflatten
from dgorl.live.transport.transport import Losses
from dgorl.protocol.bundles.bundle import Name, Ranges
from dgorl.protocol.bundles.envelope import Reason, Rejected
from dgorl.protocol.bundles.keys import Roster

LINK_TIMEOUT_S = 6.0
"""A robot counts as out of range after this many seconds without a message."""

BEHIND_S = 15.0
"""After a neighbor lacked overdue data, its loss rate can trigger extra repetition for this many seconds."""

YOUNG_EPOCH_BUNDLES = 16
"""A robot that has made fewer bundles than this is assumed to hold all of them, even before its first digest."""

INTERVALS = 4096
"""The largest number of sequence intervals that are stored for a neighbor."""


class Neighbor:
    """A robot in radio range: the bundles that it holds, the robots that it receives, and its message loss rate."""

    def __init__(self, key: Key) -> None:
        self.key = key
        self.last_seen = -float("inf")
        """The arrival time of the neighbor's latest message in seconds."""
        self.in_range: frozenset[str] = frozenset()
        self.relays: frozenset[str] = frozenset()
        self.holds: dict[Key, Ranges] = {}
        self.losses = Losses()
        self._lagged = -float("inf")

    def live(self, now: float) -> bool:
        """Return whether a message from the neighbor arrived recently."""
        return now - self.last_seen < LINK_TIMEOUT_S

    def note_message(self, number: int, now: float) -> bool:
        """Record a message with the sender's counter ``number``. Return True if the robot was out of range before."""
        back = not self.live(now)
        if back:
            self.losses = Losses()
        self.losses.count(number)
        self.last_seen = max(self.last_seen, now)
        return back

    def note_lag(self, now: float) -> None:
        """Record that the neighbor's digest lacks bundles that are long overdue."""
        self._lagged = now

    def is_behind(self, now: float) -> bool:
        """Return whether the neighbor lacked overdue bundles within the last ``BEHIND_S`` seconds."""
        return now - self._lagged < BEHIND_S

    def digest(self, digest: Digest) -> None:
        """Update the neighbor's held bundles, links and chosen relays from the message in which it lists them.

        Raises Rejected if the message is too large or malformed.
        """
        if sum(len(numbers) for _, _, numbers in digest.holds) > 2 * INTERVALS:
            raise Rejected(Reason.MALFORMED, "the list of held bundles has too many intervals")
        self.holds = {(robot, epoch): unflatten(numbers) for robot, epoch, numbers in digest.holds}
        self.in_range = frozenset(digest.in_range)
        self.relays = frozenset(digest.relays if isinstance(digest, RelayDigest) else ())

    def has(self, name: Name) -> bool:
        """Return whether the neighbor is known to hold a bundle."""
        held = self.holds.get((name.robot, name.epoch))
        return held is not None and name.sequence in held

    def note_sent_bundle(self, name: Name) -> None:
        """Record that the neighbor sent a bundle and therefore holds it.

        If the neighbor made that bundle, it is assumed to hold its own earlier bundles too, so that gaps can be
        requested at once.
        """
        key = name.robot, name.epoch
        held = self.holds.setdefault(key, Ranges())
        held.add(name.sequence)
        if key == self.key:
            held.add(0 if name.sequence < YOUNG_EPOCH_BUNDLES else held.low, name.sequence)
        if len(held) > INTERVALS:
            self.holds[key] = Ranges(list(held)[-INTERVALS // 2 :])


USABLE_LOSS = 0.7
"""A link that loses more than this fraction of messages is left out of digests, so other robots relay around it."""


class Links:
    """The robots in radio range, by name.

    ``neighbors`` holds those whose epoch is accepted, and ``unaccepted`` the others.
    """

    def __init__(self) -> None:
        self.neighbors: dict[str, Neighbor] = {}
        self.unaccepted: dict[str, Neighbor] = {}

    def note_message(self, message: Message, now: float) -> bool:
        """Record a message from a robot that is proven live. Return True if that robot is new or was out of range."""
        neighbor = self.neighbors.get(message.robot)
        new = neighbor is None or neighbor.key != message.key
        if neighbor is None or new:
            newcomer = self.unaccepted.pop(message.robot, None)
            neighbor = newcomer if newcomer is not None and newcomer.key == message.key else Neighbor(message.key)
            self.neighbors[message.robot] = neighbor
        return neighbor.note_message(message.number, now) or new

    def note_unaccepted(self, message: Message, now: float) -> None:
        """Record a message from a sender whose epoch is not accepted yet."""
        newcomer = self.unaccepted.get(message.robot)
        if newcomer is None or newcomer.key != message.key:
            newcomer = self.unaccepted[message.robot] = Neighbor(message.key)
        newcomer.note_message(message.number, now)

    def note_bundle(self, message: Message, name: Name) -> None:
        """Record that the sender of a message holds a bundle in it.

        This includes senders that are not proven live yet, so that gaps among their first bundles are requested early.
        """
        for robots in (self.neighbors, self.unaccepted):
            if (sender := robots.get(message.robot)) is not None and sender.key == message.key:
                sender.note_sent_bundle(name)

    def live(self, now: float) -> dict[str, Neighbor]:
        """Return the neighbors from which a message arrived recently."""
        return {robot: n for robot, n in self.neighbors.items() if n.live(now)}

    def with_good_link(self, now: float) -> list[str]:
        """Return the neighbors whose link is good enough that their bundles need no relaying."""
        return sorted(robot for robot, n in self.live(now).items() if n.losses.share <= USABLE_LOSS)

    def forget(self, now: float) -> None:
        """Forget the robots that have been out of range for a long time."""
        for robots in (self.neighbors, self.unaccepted):
            for robot in [robot for robot, n in robots.items() if now - n.last_seen >= LINGER_S]:
                del robots[robot]

    def live_unaccepted(self, now: float) -> list[Neighbor]:
        """Return the recent senders whose epoch is not accepted yet."""
        return [newcomer for newcomer in self.unaccepted.values() if newcomer.live(now)]

    def count_seen(self) -> int:
        """Return the number of robots from which any message has arrived."""
        return len(self.neighbors.keys() | self.unaccepted.keys())

    def holders(self, name: Name, now: float) -> Sequence[str]:
        """Return the neighbors in range that hold a bundle."""
        return sorted(robot for robot, n in self.live(now).items() if n.has(name))

    def relays(self, name: Name, sender: str, robot: str, now: float) -> bool:
        """Return whether ``robot`` should relay a bundle from ``sender`` to a neighbor that is out of the sender's
        range.

        The robots that could do so take turns by sequence number.
        """
        live = self.live(now)
        for other, neighbor in live.items():
            if other in (sender, name.robot) or sender in neighbor.in_range or neighbor.has(name):
                continue
            able = [r for r, n in live.items() if r in neighbor.in_range and (sender in n.in_range or r == sender)]
            able = sorted({*able, robot} if robot in neighbor.in_range else able)
            if able and able[name.sequence % len(able)] == robot:
                return True
        return False

    def relays_in_large_team(self, name: Name, sender: str, robot: str, now: float) -> bool:
        """Return whether ``robot`` should relay a bundle in a large team, where its author chooses the relays."""
        origin = self.neighbors.get(name.robot)
        return (
            origin is not None
            and robot in origin.relays
            and any(
                other not in (sender, name.robot)
                and sender not in neighbor.in_range
                and name.robot not in neighbor.in_range
                and not neighbor.has(name)
                for other, neighbor in self.live(now).items()
            )
        )

    def losses(self, now: float) -> dict[str, float]:
        """Return the fraction of each neighbor's messages that is lost."""
        return {robot: max(n.losses.share, 0.0) for robot, n in self.live(now).items()}

    def loss(self, now: float) -> float:
        """Return the mean fraction of the neighbors' messages that is lost."""
        return _mean(self.losses(now).values())

    def decisive_loss(self, now: float) -> float:
        """Return the message loss rate, from 0 to 1, that decides whether missing data is repeated without requests.

        It is the mean over all links, or the worst rate of a neighbor that lacks overdue data if that is higher.
        """
        live, calling = self.live(now).values(), self.live_unaccepted(now)
        behind = (neighbor.losses.share for neighbor in live if neighbor.is_behind(now))
        return max(_mean(neighbor.losses.share for neighbor in [*live, *calling]), *behind, 0.0)


HOPS = 2
"""In a large team, a robot keeps the bundles of robots up to this many hops away.

Digests list only direct links, so robots that are farther away are unknown.
"""

LINGER_S = 20.0
"""A robot's bundles are kept for this many seconds after it leaves, because it often returns quickly."""

RECENT_S = 30.0
"""In a large team, only the bundles of the last this many seconds are exchanged.

This exceeds ``LINGER_S``, so a robot that returns within that time has no gap in its data.
"""

LARGE_TEAM_TIMEOUT_S = 3.0
"""In a large team, a robot counts as out of range after this many seconds without a message."""

CATCH_UP, CATCH_UP_FAR = 20, 4
"""The number of past bundles to fetch from a robot that comes into direct range, or within two hops.

The first number is enough to locate the robot. Both are small, because new robots arrive constantly in a crowd.
"""

MOST_NEAR = 256
"""The largest number of nearby robots, which a digest must be able to list."""


class Vicinity:
    """Decides whose bundles a robot keeps: everyone's, or in a large team only those of nearby robots.

    A team is large if it exceeds ``neighbourhood``. A robot then requests the bundles of robots within two hops. It
    relays only those of its direct neighbors, because any others would travel too far.
    """

    def __init__(self, robot: str, roster: Roster, neighbourhood: int | Literal["all"] = "all") -> None:
        self.is_whole_team = neighbourhood == "all" or len(roster.robots) <= neighbourhood
        """Whether every bundle goes to every robot."""
        self._robot, self.roster = robot, roster
        self._direct: Collection[str] = ()
        self._near: Mapping[str, None] = {robot: None}
        self._left: dict[str, float] = {}
        self._met: set[str] = set()

    def wants(self, robot: str) -> bool:
        """Return whether a robot is near enough for its missing bundles to be requested."""
        return robot in (self.roster if self.is_whole_team else self._near)

    def keeps(self, robot: str) -> bool:
        """Return whether a robot is near, or was until recently, so that its bundles are kept."""
        return self.is_whole_team or robot in self._near or robot in self._left

    @property
    def kept(self) -> tuple[str, ...]:
        """The robots whose bundles are accepted in a large team."""
        return (*self._near, *self._left)

    def shares(self, robot: str) -> bool:
        """Return whether this robot passes on a robot's bundles.

        In a large team, it does so only for direct neighbors.
        """
        return self.is_whole_team or robot in self._direct or robot == self._robot

    def in_range(self, links: Links, now: float) -> list[str]:
        """Return the neighbors that this robot reports to the others as directly received."""
        return links.with_good_link(now) if self.is_whole_team else sorted(self._direct)

    def catch_up(self, robot: str) -> int | None:
        """Return how many past bundles to fetch from a robot that has come near, or None for all of them."""
        if self.is_whole_team or robot == self._robot:
            return None
        return CATCH_UP if robot in self._direct or robot in self._met else CATCH_UP_FAR

    def note_message(self, robot: str) -> None:
        """Record that a robot's message arrived directly, so that enough of its past data is fetched to locate it."""
        self._met.add(robot)

    def linger(self, robots: Iterable[str], now: float) -> None:
        """Keep the data of robots that were near before a restart, because those robots may still be near."""
        self._left |= dict.fromkeys(robots, now)

    def relays(self, links: Links, now: float) -> list[str]:
        """Return a small set of neighbors that together reach all robots two hops away.

        These are the multipoint relays of OLSR (RFC 3626, section 8.3.1), chosen greedily.
        """
        live = links.live(now)
        reached = {
            robot: n.in_range
            for robot, n in sorted(live.items())
            if robot in self._direct and self._robot in n.in_range
        }
        left = {other for others in reached.values() for other in others} - {self._robot, *self._direct}
        relays: list[str] = []
        while left:
            relays.append(max(reached, key=lambda robot: len(left & reached[robot])))
            left -= reached[relays[-1]]
        return relays

    def update(self, links: Links, now: float, *, pushing: bool) -> None:
        """Recompute which robots are within two hops, from this robot's links and those that its neighbors report.

        With ``pushing``, most messages are lost, so even a poor link counts.
        """
        if self.is_whole_team:
            return
        present = {robot: n for robot, n in links.neighbors.items() if now - n.last_seen < LARGE_TEAM_TIMEOUT_S}
        in_range: dict[str, Collection[str]] = {self._robot: present} | {
            robot: n.in_range for robot, n in present.items()
        }
        near: dict[str, None] = {self._robot: None}
        ring: list[str] = [self._robot]
        for _ in range(HOPS):
            counts = Counter(other for robot in ring for other in in_range.get(robot, ()))
            new = (robot for robot in counts if robot not in near and robot in self.roster)
            ring = sorted(new, key=lambda robot: (-counts[robot], robot))
            near |= dict.fromkeys(islice(ring, MOST_NEAR - len(near)))
        newcomers = (newcomer.key[0] for newcomer in links.live_unaccepted(now))
        near |= dict.fromkeys(islice(newcomers, MOST_NEAR - len(near)))
        self._left |= dict.fromkeys(self._near.keys() - near.keys(), now)
        self._left = {robot: at for robot, at in self._left.items() if robot not in near and now - at < LINGER_S}
        self._near, self._met = near, set()
        self._direct = near.keys() & (present if pushing else links.with_good_link(now)) & present.keys()


def _mean(shares: Iterable[float]) -> float:
    known = list(shares)
    return sum(known) / len(known) if known else 0.0

"""Collects and verifies the messages that show a team's state, for ``dgorl monitor`` and ``dgorl doctor``.

An observer sends nothing, so it cannot challenge a sender. It detects replayed messages only while the real robot is
also being received, or by their timestamps.
"""

from collections import Counter, deque
from collections.abc import Collection
from dataclasses import dataclass, field
from math import inf

import msgspec

from dgorl.estimate import WorldStatus
from dgorl.live.gossip.ingress import MessageStamps
from dgorl.live.gossip.messages import Digest
from dgorl.live.gossip.neighbors import LINK_TIMEOUT_S
from dgorl.live.telemetry.telemetry import Bulletin, Telemetry, check_head, read_telemetry
from dgorl.live.transport.transport import TELEMETRY, Bucket, Received
from dgorl.measurements import valid_agent_name
from dgorl.protocol.bundles.envelope import Reason, Rejected, decode, unwrap, verify
from dgorl.protocol.bundles.keys import Roster
from dgorl.protocol.bundles.wire import LIMITS
from dgorl.sensing.faults import FIX, SensorFault, wrong_fixes

MESSAGES_PER_SECOND = 40.0
"""The rate limit for each sender. Bursts of twice this number are accepted."""
STRANGERS = 64
"""The largest number of names outside the team that are remembered."""
EPOCHS = 8
"""The number of epochs that are remembered for each robot."""
RECENT_S = 5.0
"""Rejections of the last this many seconds count as recent."""
CLOCK_SAMPLES = 16
"""A robot's clock offset is estimated from the least delayed of its last this many messages."""

_digests = msgspec.msgpack.Decoder(Digest)


@dataclass
class Seen:
    """Everything that a monitor has received from one robot.

    ``first`` and ``last_seen`` are the arrival times of the first and latest message on the monitor's clock.
    ``began`` holds the first bulletin of each epoch. ``returns`` counts changes to a new epoch.
    ``turns`` counts changes back to an earlier one, which suggest two machines with one name, and ``turned`` is the
    time of the latest. ``rejected`` counts invalid messages by reason, and ``details`` holds the latest explanation of
    each.
    """

    robot: str
    first: float = inf
    last_seen: float = -inf
    epoch: int | None = None
    returns: int = 0
    turns: int = 0
    turned: float = -inf
    epochs: tuple[int, ...] = ()
    stamp: float = -inf
    configuration: bytes | None = None
    digest: Digest | None = None
    began: dict[int, Telemetry] = field(default_factory=dict)
    latest: Telemetry | None = None
    recent: tuple[Telemetry, ...] = ()
    """The telemetry messages of the last 5 s, from all of the robot's epochs."""
    bulletin_at: float = -inf
    """The arrival time of the latest telemetry message in seconds."""
    rejected: Counter[str] = field(default_factory=Counter)
    details: dict[str, str] = field(default_factory=dict)
    _ahead: deque[float] = field(default_factory=lambda: deque(maxlen=CLOCK_SAMPLES))

    def live(self, now: float) -> bool:
        """Return whether a message from the robot arrived recently."""
        return now - self.last_seen < LINK_TIMEOUT_S

    @property
    def has_duplicate(self) -> bool:
        """Whether two machines use this robot's name, judged by repeated changes back to an earlier epoch.

        A single change back may just be a robot that resumed an earlier journal.
        """
        return self.turns > 1

    @property
    def earlier(self) -> Telemetry | None:
        """The first telemetry message of the robot's current epoch, against which its counters are compared."""
        return None if self.epoch is None else self.began.get(self.epoch)

    @property
    def rejects(self) -> list[str]:
        """The reasons for which the robot recently rejected data, if they indicate two machines with one name."""
        counts = [each.report.rejected for each in self.recent if each.bulletin.epoch == self.epoch]
        grown = [reason for reason, count in counts[-1].items() if count > counts[0].get(reason, 0)] if counts else []
        return [reason for reason in grown if reason.partition(": ")[0] in (Reason.ENDED, Reason.CONFLICT)]

    @property
    def ahead(self) -> float | None:
        """How many seconds the robot's clock is ahead of the observer's, minus the network delay."""
        return max(self._ahead, default=None)


class Observer:
    """The state of a team as seen from outside. ``robots`` has one entry for each robot in the roster.

    ``strangers`` counts the messages from other names, and ``nameless`` those from names that no robot can have.
    """

    def __init__(self, roster: Roster) -> None:
        self._roster = roster
        self.robots = {robot: Seen(robot) for robot in roster.robots}
        self.strangers: Counter[str] = Counter()
        self.nameless = 0
        self._inbound = {robot: Bucket(MESSAGES_PER_SECOND, 2 * MESSAGES_PER_SECOND) for robot in roster.robots}
        self._stamps = {(robot, kind): MessageStamps() for robot in roster.robots for kind in (Digest, Bulletin)}

    def silent_radios(self, now: float) -> list[str]:
        """Return the robots and beacons whose radios a running agent reports as silent."""
        return sorted({fault.robot for each in self._running(now) for fault in each.report.faults if fault.is_silence})

    def site_maps(self, now: float) -> dict[str, str]:
        """Return the hash of the site map that each running agent has last reported."""
        return {each.bulletin.robot: each.bulletin.site_map for each in self._running(now)}

    def wrong_fixes(self, now: float) -> list[SensorFault]:
        """Return a fault for each robot whose fixes a running agent reports as wrong."""
        faults = (fault for each in self._running(now) for fault in each.report.faults if fault.sensor == FIX)
        found = {fault.robot: round(fault.since, 1) for fault in faults}
        return [wrong_fixes(name, since) for name, since in sorted(found.items())]

    def stopped(self, now: float) -> dict[str, WorldStatus]:
        """Return the status of each running robot that has a world frame, but must not drive on its pose."""
        verdicts = sorted((each.bulletin.robot, each.report.world_verdict) for each in self._running(now))
        statuses = {robot: each.status for robot, each in verdicts if each and each.has_world_frame}
        return {robot: status for robot, status in statuses.items() if status is not WorldStatus.USABLE}

    def _running(self, now: float) -> list[Telemetry]:
        return [seen.latest for seen in self.robots.values() if seen.latest is not None and seen.live(now)]

    def is_file_stale(self, own_hash: bytes, now: float) -> bool:
        """Return whether all running agents share one team file, which is not the observer's."""
        used = {seen.configuration for seen in self.robots.values() if seen.live(now)}
        return len(used) == 1 and own_hash not in used

    def take(self, messages: Collection[Received]) -> None:
        """Verify and record received messages."""
        for message in messages:
            seen = self.robots.get(message.sender)
            if seen is None:
                if not valid_agent_name(message.sender):
                    self.nameless += 1
                elif message.sender in self.strangers or len(self.strangers) < STRANGERS:
                    self.strangers[message.sender] += 1
                continue
            try:
                self._take(seen, message)
            except Rejected as rejected:
                seen.rejected[rejected.reason] += 1
                seen.details[rejected.reason] = str(rejected)

    def _take(self, seen: Seen, message: Received) -> None:
        if not self._inbound[seen.robot].take(1.0, message.at):
            raise Rejected(Reason.RATE)
        decoded: Digest | Bulletin
        telemetry = None
        if message.channel == TELEMETRY:
            telemetry = read_telemetry(message.payload, seen.robot, self._roster)
            decoded = telemetry.bulletin
        elif message.channel == "digest":
            decoded = read_digest(message.payload, seen.robot, self._roster)
        else:
            return
        if decoded.epoch != seen.epoch:
            if seen.live(message.at) and decoded.stamp < seen.stamp:
                raise Rejected(Reason.REPLAYED, "the message is from an earlier epoch")
            seen = self.robots[seen.robot] = _in_new_epoch(seen, decoded.epoch, message.at)
        stamps = self._stamps[seen.robot, type(decoded)]
        stamps.check(decoded.epoch, decoded.stamp)
        stamps.mark(decoded.epoch, decoded.stamp)
        _remember(seen, decoded, telemetry, message.at)


def read_digest(payload: bytes, sender: str, roster: Roster) -> Digest:
    """Verify and decode the message in which ``sender`` lists the data that it holds. Raises Rejected if invalid.

    The hash of the team file is not checked, so that a monitor can report robots with another file.
    """
    signature, body = unwrap(payload, LIMITS.message)
    digest = decode(_digests, body)
    check_head(digest, sender, roster)
    verify("digest", sender, signature, body, roster)
    return digest


def _in_new_epoch(seen: Seen, epoch: int, at: float) -> Seen:
    again = epoch in seen.epochs
    epochs = tuple(dict.fromkeys([*seen.epochs, epoch]))[-EPOCHS:]
    return Seen(
        seen.robot,
        seen.first,
        epoch=epoch,
        returns=seen.returns + (seen.epoch is not None and not again),
        turns=seen.turns + again,
        turned=at if again else seen.turned,
        epochs=epochs,
        began={known: bulletin for known, bulletin in seen.began.items() if known in epochs},
        recent=seen.recent,
        rejected=seen.rejected,
        details=seen.details,
    )


def _remember(seen: Seen, decoded: Digest | Bulletin, telemetry: Telemetry | None, at: float) -> None:
    seen.first, seen.last_seen = min(seen.first, at), max(seen.last_seen, at)
    seen._ahead.append(decoded.stamp - at)
    if decoded.stamp > seen.stamp:
        seen.stamp, seen.configuration = decoded.stamp, decoded.configuration
    if isinstance(decoded, Digest):
        if seen.digest is None or decoded.stamp > seen.digest.stamp:
            seen.digest = decoded
    elif telemetry is not None and (seen.latest is None or decoded.stamp > seen.latest.bulletin.stamp):
        seen.began.setdefault(decoded.epoch, telemetry)
        seen.latest, seen.bulletin_at = telemetry, at
        seen.recent = (*(each for each in seen.recent if each.bulletin.stamp >= decoded.stamp - RECENT_S), telemetry)

"""Accepts only messages that belong to the team, are signed by their sender, are new, and respect the rate limit."""

from collections import OrderedDict, defaultdict
from collections.abc import Iterable, Sequence

from dgorl.live.gossip.messages import Message, read
from dgorl.live.transport.transport import BYTES_PER_SECOND, MESSAGES_PER_SECOND, Bucket
from dgorl.protocol.bundles.bundle import Sealed
from dgorl.protocol.bundles.envelope import Reason, Rejected
from dgorl.protocol.bundles.keys import Roster
from dgorl.protocol.bundles.wire import SizeLimits

UNRECORDED_S = 2.0
"""Messages received up to this many seconds before a restart may have left no trace in the journal."""

REPLAY_WINDOW_S = 5.0
"""A message is rejected if it was sent more than this many seconds before its sender's newest one."""

EPOCHS = 8
"""The number of epochs of each robot for which message timestamps are remembered."""


class MessageStamps:
    """Remembers the send times of one robot's messages in order to detect replays."""

    def __init__(self) -> None:
        self._epochs: OrderedDict[int, tuple[float, set[float]]] = OrderedDict()
        self._before: dict[int, float] = {}

    def check(self, epoch: int, stamp: float) -> None:
        """Raise Rejected if a message's send time was seen before in that epoch, or is too old to rule out a replay."""
        newest, seen = self._epochs.get(epoch, (stamp, ()))
        if stamp in seen or stamp < newest - REPLAY_WINDOW_S or stamp <= self._before.get(epoch, stamp - 1.0):
            what = f"the send time {stamp} s is repeated or too old; the sender's newest message is from {newest} s"
            raise Rejected(Reason.REPLAYED, what)

    def restore(self, epoch: int, stamp: float) -> None:
        """Treat all messages of the sender's ``epoch`` up to ``stamp`` seconds as already received."""
        self._before[epoch] = max(stamp, self._before.get(epoch, stamp))

    def mark(self, epoch: int, stamp: float) -> None:
        """Record that a message with this timestamp was accepted."""
        newest, seen = self._epochs.get(epoch, (stamp, set[float]()))
        seen.add(stamp)
        if stamp > newest:
            newest = stamp
        if len(seen) > 64 and min(seen) < newest - 2 * REPLAY_WINDOW_S:
            seen = {s for s in seen if s >= newest - REPLAY_WINDOW_S}
        self._epochs[epoch] = newest, seen
        self._epochs.move_to_end(epoch)
        if len(self._epochs) > EPOCHS:
            self._epochs.popitem(last=False)


def _allowance() -> tuple[Bucket, Bucket]:
    """Return the rate limiters for one sender's messages and bytes."""
    return Bucket(MESSAGES_PER_SECOND, 2 * MESSAGES_PER_SECOND), Bucket(BYTES_PER_SECOND, 2 * BYTES_PER_SECOND)


class Ingress:
    """Checks the messages that one robot receives. Cheap checks come before the signature check."""

    def __init__(self, robot: str, roster: Roster, hashes: Iterable[bytes], limits: SizeLimits) -> None:
        self.robot = robot
        self.roster, self._limits = roster, limits
        self.accepted_hashes = set(hashes)
        self._stamps: defaultdict[str, MessageStamps] = defaultdict(MessageStamps)
        self._fresh = True
        self._rates: defaultdict[str, tuple[Bucket, Bucket]] = defaultdict(_allowance)

    def open(self, channel: str, sender: str, payload: bytes, now: float) -> Message:
        """Verify and decode a message. Raises Rejected if it must not be used."""
        if sender == self.robot:
            raise Rejected(Reason.OWN)
        if sender not in self.roster:
            raise Rejected(Reason.UNKNOWN)
        self._fresh = False
        messages, amount = self._rates[sender]
        if not messages.take(1.0, now) or not amount.take(len(payload), now):
            raise Rejected(Reason.RATE)
        unverified = read(channel, payload, sender, self.roster, self.accepted_hashes, self._limits.message)
        message = unverified.message
        self._stamps[sender].check(message.epoch, message.stamp)
        unverified.verify(self.roster)
        self._stamps[sender].mark(message.epoch, message.stamp)
        return message

    def restore(self, bundles: Sequence[Sealed]) -> None:
        """After a restart, mark all messages up to the times in the journal's bundles as seen, to prevent their replay.

        This does nothing if the process has already received messages, because it then knows the exact timestamps.
        """
        if not self._fresh:
            return
        for bundle in (sealed.bundle for sealed in bundles):
            newest = {(bundle.robot, bundle.epoch): bundle.cut}
            if bundle.robot == self.robot:
                newest |= {(sample.peer, sample.peer_epoch): sample.sent for sample in bundle.clocks}
            for (robot, epoch), stamp in newest.items():
                if robot in self.roster:
                    self._stamps[robot].restore(epoch, stamp + UNRECORDED_S)

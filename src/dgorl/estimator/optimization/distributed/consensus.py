"""Decentralized average consensus, with one state machine per robot and rounds numbered by the caller.

In round k, every robot broadcasts ``send(k)``, receives the messages of that round and then calls ``step``.

:class:`Averager` treats late messages as lost. It preserves the average as long as links fail in both directions at
once, because its weights are then doubly stochastic. If only one direction fails, the average drifts. Acknowledgments
cannot fix this, since the last message of any exchange may be lost. :class:`PushSum` preserves the average even then.
It is ratio consensus with running sums (Hadjicostis, Vaidya and Domínguez-García, 2016).
"""

from collections.abc import Mapping
from dataclasses import dataclass
from typing import Annotated

import msgspec
import numpy as np
from numpy.typing import ArrayLike

from dgorl.errors import DgorlError
from dgorl.estimator.optimization.distributed.beliefs import numbers
from dgorl.se2 import Array

Weight = Annotated[float, msgspec.Meta(ge=0.0, le=1e9)]


def encode(message: Share | Sums) -> bytes:
    """Serialize a consensus message, with arrays in single precision."""
    return msgspec.msgpack.encode(message, enc_hook=lambda value: np.asarray(value, "<f4").tobytes())


class _Sums(msgspec.Struct):
    """The serialized form of a push-sum consensus message, :class:`Sums`."""

    robot: str
    round: int
    given: dict[str, tuple[bytes, Weight]]
    taken: dict[str, Weight]


def decode(message: bytes, size: int) -> Sums:
    """Deserialize a push-sum message whose values have ``size`` entries. Raises DgorlError if it is malformed."""
    try:
        wire = msgspec.msgpack.decode(message, type=_Sums)
        given = {peer: (numbers(value).reshape(size), weight) for peer, (value, weight) in wire.given.items()}
    except (msgspec.MsgspecError, ValueError, RecursionError) as error:
        raise DgorlError(f"invalid push-sum message: {error}") from error
    return Sums(wire.robot, wire.round, given, wire.taken)


@dataclass(frozen=True)
class Share:
    """A message of average consensus: a robot's current value, and the robots it received from one round ago."""

    robot: str
    round: int
    value: Array
    heard: frozenset[str]


class Averager:
    """Average consensus with Metropolis–Hastings weights 1/(1 + max(d_i, d_j)), where d is a robot's neighbor count.

    A robot uses a link if it worked in both directions in the previous round and delivers a message in this round.
    """

    def __init__(self, robot: str, value: ArrayLike) -> None:
        self.robot = robot
        self.value: Array = np.array(value, dtype=float)
        self.weights: Mapping[str, float] = {robot: 1.0}
        """The weight of each robot's value in the last step, which is this robot's row of the mixing matrix."""
        self._heard: frozenset[str] = frozenset()
        self._pending: dict[str, Share] = {}

    def send(self, round: int) -> Share:
        """Start a round and return the message to broadcast."""
        self._pending = {}
        return Share(self.robot, round, self.value, self._heard)

    def receive(self, share: Share, round: int) -> None:
        """Store a neighbor's message if it belongs to this round. Duplicates are harmless."""
        if share.round == round and share.robot != self.robot:
            self._pending[share.robot] = share

    def step(self) -> Array:
        """Replace this robot's value by the weighted average of its own and its neighbors' values, and return it."""
        degree = len(self._heard)
        linked = [s for name, s in sorted(self._pending.items()) if name in self._heard and self.robot in s.heard]
        weights = {share.robot: 1.0 / (1 + max(degree, len(share.heard))) for share in linked}
        change = sum((weights[s.robot] * (s.value - self.value) for s in linked), np.zeros_like(self.value))
        self.weights = {**weights, self.robot: 1.0 - sum(weights.values())}
        self.value = self.value + change
        self._heard = frozenset(self._pending)
        return self.value

    def shift(self, change: Array) -> None:
        """Add ``change`` to this robot's value, which moves the average of n robots by ``change`` / n."""
        self.value = self.value + change


@dataclass(frozen=True)
class Sums:
    """A message of push-sum consensus, which carries running totals.

    ``given`` holds the total value and weight that the sender has sent to each peer. ``taken`` holds the total weight
    that it has received from each peer, which serves as an acknowledgment.
    """

    robot: str
    round: int
    given: Mapping[str, tuple[Array, float]]
    taken: Mapping[str, float]


class PushSum:
    """Ratio consensus that tolerates one-way message loss by sending running totals instead of increments.

    Every robot holds a value and a weight, which starts at 1. It divides both equally among itself and the peers that
    have acknowledged its messages. It adds whatever a peer's totals have grown by since their last message. The ratio
    of value to weight converges to the average. A peer with more than one unacknowledged portion gets no more until it
    responds, so a robot that has left takes little weight with it.

    See Hadjicostis, Vaidya and Domínguez-García, "Robust distributed average consensus via exchange of running sums",
    IEEE TAC 61(6), 2016.
    """

    def __init__(self, robot: str, value: ArrayLike) -> None:
        self.robot = robot
        self._value: Array = np.array(value, dtype=float)
        self._weight = 1.0
        self._given: dict[str, tuple[Array, float]] = {}
        self._taken: dict[str, tuple[Array, float]] = {}
        self._confirmed: dict[str, float] = {}

    @property
    def ratio(self) -> Array:
        """This robot's current estimate of the average."""
        return self._value / self._weight

    @property
    def weight(self) -> float:
        """This robot's push-sum weight, by which its value is divided to estimate the average. It starts at 1."""
        return self._weight

    def send(self, round: int) -> Sums:
        """Assign a portion of the value and weight to each responsive peer, and return the message to broadcast."""
        part = self._weight / (len(self._confirmed) + 1)
        peers = sorted(peer for peer in self._confirmed if self._in_transit(peer) <= part)
        value = self._value / (len(self._confirmed) + 1)
        for peer in peers:
            before, weight = self._given.get(peer, (np.zeros_like(value), 0.0))
            self._given[peer] = before + value, weight + part
        self._value, self._weight = self._value - len(peers) * value, self._weight - len(peers) * part
        return Sums(self.robot, round, dict(self._given), {p: weight for p, (_, weight) in self._taken.items()})

    def receive(self, sums: Sums, round: int) -> None:
        """Add the increase in a peer's running totals. Messages may be of any round, out of order or duplicated."""
        peer = sums.robot
        if self.robot in sums.taken:
            self._confirmed[peer] = max(self._confirmed.get(peer, 0.0), sums.taken[self.robot])
        before = self._taken.setdefault(peer, (np.zeros_like(self._value), 0.0))
        value, weight = sums.given.get(self.robot, before)
        if weight > before[1]:
            self._value, self._weight = self._value + value - before[0], self._weight + weight - before[1]
            self._taken[peer] = value, weight

    def step(self) -> Array:
        """Return the current estimate of the average. Messages were already applied when they arrived."""
        return self.ratio

    def shift(self, change: Array) -> None:
        """Add ``change`` to this robot's value, which moves the average of n robots by ``change`` / n."""
        self._value = self._value + change

    def _in_transit(self, peer: str) -> float:
        return self._given.get(peer, (None, 0.0))[1] - self._confirmed.get(peer, 0.0)

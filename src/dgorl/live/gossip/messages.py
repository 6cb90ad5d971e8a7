"""The gossip messages: batches of measurements (bundles), lists of the bundles held (digests), and requests.

Each is signed by its sender. A sender's timestamps increase strictly, which reveals replays. ``number`` counts its
messages modulo 128, which reveals losses.
"""

import zlib
from collections.abc import Container, Sequence
from typing import Annotated, NamedTuple

import msgspec
from msgspec import Meta

from dgorl.live.transport.transport import Channel, Losses
from dgorl.measurements import LARGEST
from dgorl.protocol.bundles.bundle import Ranges
from dgorl.protocol.bundles.envelope import Reason, Rejected, decode, unwrap, verify, wrap
from dgorl.protocol.bundles.keys import Roster, Signer
from dgorl.protocol.bundles.wire import BITS_64, NUMBERS, Text, Whole

HASH_BYTES = 8

MOST_INFLATED = 65_536
"""The largest size in bytes of a compressed list of bundles after decompression."""

Number = Annotated[int, Meta(ge=0, lt=Losses.MODULUS)]
Hash = Annotated[bytes, Meta(min_length=HASH_BYTES, max_length=HASH_BYTES)]
Intervals = Annotated[list[Annotated[int, Meta(ge=0, lt=NUMBERS)]], Meta(max_length=512)]
Holding = tuple[Text, Whole, Intervals]
"""A robot, an epoch, and intervals of sequence numbers as a flat list: first, last, first, last and so on."""
HOLDINGS = 512
"""The largest number of epochs that a message may list."""
Holdings = Annotated[list[Holding], Meta(max_length=HOLDINGS)]
Key = tuple[str, int]
"""A robot and one of its epochs."""


class Head(msgspec.Struct, array_like=True, frozen=True, forbid_unknown_fields=True):
    """The header of every message. ``robot`` is the sender, and ``epoch`` is its current epoch.

    ``stamp`` is the send time in seconds. ``number`` counts the sender's messages modulo 128, which reveals losses.
    ``configuration`` is the hash of the sender's team file.
    """

    team: Text
    robot: Text
    epoch: Whole
    stamp: float
    number: Number
    configuration: Hash

    @property
    def key(self) -> Key:
        """The sender's name and its current epoch."""
        return self.robot, self.epoch


class Digest(Head, frozen=True):
    """A message that lists the bundles that the sender holds, and the robots that it receives directly."""

    holds: Holdings
    in_range: Annotated[list[Text], Meta(max_length=512)]


class RelayDigest(Digest, frozen=True):
    """A list of held bundles in a large team, which also names the neighbors that should relay the sender's data."""

    relays: Annotated[list[Text], Meta(max_length=512)] = []


class Requests(Head, frozen=True):
    """Lists the bundles that the sender lacks, grouped by the robot that should send them."""

    wants: Annotated[list[tuple[Text, Holdings]], Meta(max_length=512)]

    def wanted(self) -> dict[Key, Ranges]:
        """Return all requested bundles, whichever robot was asked. Raises Rejected if the list is malformed."""
        wanted: dict[Key, Ranges] = {}
        for _, holdings in self.wants:
            for robot, epoch, numbers in holdings:
                of_epoch = wanted.setdefault((robot, epoch), Ranges())
                for low, high in unflatten(numbers):
                    of_epoch.add(low, high)
        return wanted


class Bundles(Head, frozen=True):
    """Carries signed bundles of any robot, either as a list or compressed by :func:`compress`."""

    sealed: list[bytes] | bytes

    def bundles(self) -> list[bytes]:
        """Return the signed bundles, decompressing them if necessary. Raises Rejected if they are malformed."""
        if isinstance(self.sealed, list):
            return self.sealed
        inflate = zlib.decompressobj()
        try:
            data = inflate.decompress(self.sealed, MOST_INFLATED)
        except zlib.error as error:
            raise Rejected(Reason.MALFORMED, str(error)) from error
        if not inflate.eof or inflate.unused_data:
            raise Rejected(Reason.MALFORMED, "the compressed bundles are truncated or too large")
        return decode(_lists, data)


Message = Digest | Requests | Bundles

CHANNEL: dict[type[Head], Channel] = {Digest: "digest", RelayDigest: "digest", Requests: "requests", Bundles: "bundles"}
_lists = msgspec.msgpack.Decoder(list[bytes])
_decoders = {channel: msgspec.msgpack.Decoder(kind) for kind, channel in CHANNEL.items()}
"""The decoder for each channel. Every digest is decoded as a RelayDigest, whose relays are optional."""


class Unverified(NamedTuple):
    """A decoded message whose signature has not been checked yet."""

    message: Message
    channel: str
    signature: bytes
    body: bytes

    def verify(self, roster: Roster) -> None:
        """Raise Rejected unless the sender signed the message for this channel."""
        verify(self.channel, self.message.robot, self.signature, self.body, roster)


def write(message: Message, signer: Signer) -> bytes:
    """Encode and sign a message."""
    return wrap(CHANNEL[type(message)], msgspec.msgpack.encode(message), signer)


def read(
    channel: str, payload: bytes, sender: str, roster: Roster, hashes: Container[bytes], largest: int
) -> Unverified:
    """Decode a message without verifying its signature.

    Raises Rejected unless it names this team and ``sender``, carries one of the team file ``hashes``, and has at most
    ``largest`` bytes.
    """
    if channel not in _decoders:
        raise Rejected(Reason.MALFORMED, f"no channel `{channel}`")
    signature, body = unwrap(payload, largest)
    message = decode(_decoders[channel], body)
    if message.team != roster.team:
        raise Rejected(Reason.TEAM, f"the data is for team `{message.team}`, but this team is `{roster.team}`")
    if message.robot != sender:
        raise Rejected(Reason.SENDER, f"{sender} sends as {message.robot}")
    if message.configuration not in hashes:
        remedy = f"copy one file to all robots, and upgrade {sender} if it refuses that file"
        raise Rejected(Reason.CONFIGURATION, f"{sender} has another team.yaml; {remedy}")
    if not -LARGEST <= message.stamp <= LARGEST or message.epoch >= BITS_64:
        raise Rejected(
            Reason.MALFORMED, "the timestamp or epoch is out of range; check the sender's clock and software"
        )
    return Unverified(message, channel, signature, body)  # type: ignore[arg-type]


def compress(sealed: Sequence[bytes]) -> list[bytes] | bytes:
    """Return bundles in the form that a message carries: compressed if that is shorter, and as a list otherwise."""
    plain = list(sealed)
    encoded = msgspec.msgpack.encode(plain)
    deflated = zlib.compress(encoded) if len(encoded) <= MOST_INFLATED else encoded
    return deflated if len(deflated) < len(encoded) else plain


def flatten(ranges: Ranges, newest: int) -> list[int]:
    """Return the last ``newest`` intervals of a set of sequence numbers as a list: first, last, first, last, ..."""
    return [end for interval in list(ranges)[-newest:] for end in interval]


def unflatten(numbers: list[int]) -> Ranges:
    """Convert a flat list of interval ends to a set. Raises Rejected if its length is odd."""
    if len(numbers) % 2:
        raise Rejected(Reason.MALFORMED, "an interval has no end")
    return Ranges(zip(numbers[::2], numbers[1::2], strict=True))

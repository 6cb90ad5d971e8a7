"""The signed envelope around every message and bundle, and the reasons for rejecting one.

An envelope is the MessagePack array ``[version, signature, body]``. The Ed25519 signature covers the purpose, the
version and the body, so data that was signed for one purpose is useless for another. Every future version must also
begin with an array of at most 15 items whose first is a number below 128, so that older agents can recognize it.
"""

from collections import Counter, deque
from enum import StrEnum
from typing import NamedTuple

import msgspec

from dgorl.errors import DgorlError
from dgorl.protocol.bundles.keys import Roster, Signer

VERSION = 1
"""The format version of messages, and of bundles that need no later one."""
OVERHEAD = 80
"""The largest number of bytes that an envelope and its signature add to a body."""


class Reason(StrEnum):
    """The reason for rejecting received data. The values are the keys of ``rejected`` in the agent's output."""

    RATE = "too fast"
    TOO_LARGE = "too large"
    MALFORMED = "malformed"
    VERSION = "other version"
    TEAM = "wrong team"
    CONFIGURATION = "other configuration"
    UNKNOWN = "unknown robot"
    SENDER = "another's name"
    OWN = "own name"
    SIGNATURE = "bad signature"
    REPLAYED = "replayed"
    EPOCH = "epoch not live"
    CONFLICT = "two of one name"
    ENDED = "own epoch has ended"


class Rejected(DgorlError):
    """Received data that must not be used. ``counted`` is its key in the agent's ``rejected`` statistics."""

    def __init__(self, reason: Reason, detail: str = "", robot: str = "") -> None:
        self.reason, self.robot = reason, robot
        self.counted = f"{reason}: {robot}" if robot else str(reason)
        super().__init__(f"{reason}: {detail}" if detail else str(reason))


class _Envelope(msgspec.Struct, array_like=True, frozen=True, forbid_unknown_fields=True, gc=False):
    version: int
    signature: bytes
    body: bytes


_envelopes = msgspec.msgpack.Decoder(_Envelope)


def wrap(purpose: str, body: bytes, signer: Signer, version: int = VERSION) -> bytes:
    """Sign ``body`` and return it encoded as ``[version, signature, body]``.

    ``purpose`` is the kind of message. It is signed too, so that the signature is useless for another kind.
    """
    return msgspec.msgpack.encode(_Envelope(version, signer.sign(_signed(purpose, body, version)), body))


def unwrap(data: bytes, largest: int, newest: int = VERSION) -> tuple[bytes, bytes]:
    """Return the signature and the body of an envelope, without verifying the signature.

    Raises Rejected if the data is longer than ``largest`` bytes, has a version above ``newest``, or is malformed.
    """
    if len(data) > largest:
        raise Rejected(Reason.TOO_LARGE, f"{len(data)} bytes exceed the limit of {largest}")
    if (version := _stated_version(data)) is not None and not VERSION <= version <= newest:
        raise Rejected(Reason.VERSION, f"format {version} is unknown here; upgrade dgorl on the receiving machine")
    envelope = decode(_envelopes, data)
    if not VERSION <= envelope.version <= newest:
        raise Rejected(Reason.MALFORMED, "the envelope has no valid version")
    return envelope.signature, envelope.body


def _stated_version(data: bytes) -> int | None:
    """Return the format version in the first two bytes of an envelope, or None if they hold none."""
    return data[1] if len(data) > 1 and data[0] & 0xF0 == 0x90 and data[1] < 128 else None


def version_of(data: bytes) -> int:
    """Return the format version of an envelope. Raises Rejected if it is malformed."""
    return decode(_envelopes, data).version


def verify(purpose: str, robot: str, signature: bytes, body: bytes, roster: Roster, version: int = VERSION) -> None:
    """Raise Rejected unless ``robot`` signed the body for this purpose and format version."""
    if not roster.verify(robot, signature, _signed(purpose, body, version)):
        raise Rejected(Reason.SIGNATURE, f"not signed by {robot}")


def decode[T](decoder: msgspec.msgpack.Decoder[T], data: bytes) -> T:
    """Decode MessagePack data. Every kind of invalid data raises Rejected with the reason ``malformed``."""
    try:
        return decoder.decode(data)
    except (msgspec.MsgspecError, ValueError, RecursionError, OverflowError, MemoryError) as error:
        raise Rejected(Reason.MALFORMED, str(error)) from error


def _signed(purpose: str, body: bytes, version: int) -> bytes:
    return b"dgorl/%d/%s\0" % (version, purpose.encode()) + body


MOST_UNLOGGED = 100
"""The largest number of rejections that wait to be logged. The oldest are dropped first."""


class Rejection(NamedTuple):
    """A rejected message. ``sender`` is the unverified name under which it arrived."""

    sender: str
    reason: Reason
    what: str


class Rejections(Counter[str]):
    """Counts rejections by reason. ``unlogged`` queues those that have not been logged yet."""

    def __init__(self) -> None:
        super().__init__()
        self.unlogged: deque[Rejection] = deque(maxlen=MOST_UNLOGGED)

    def take(self, sender: str, rejected: Rejected) -> None:
        """Count a rejection and queue it for the log."""
        self[rejected.counted] += 1
        self.unlogged.append(Rejection(sender, rejected.reason, str(rejected)))

"""A test peer without keys that receives a team's messages and sends forged ones."""

import time
from collections import Counter
from collections.abc import Iterator
from contextlib import ExitStack
from itertools import cycle

import msgspec
import zenoh

from dgorl.live.agent.sensor_lines import line_of
from dgorl.live.gossip.messages import CHANNEL, Bundles, Digest, Message, Requests, write
from dgorl.live.team_file import TeamFile
from dgorl.live.transport.zenoh import open_session
from dgorl.measurements import Odometry, Range
from dgorl.protocol.bundles.bundle import Bundle, segment_epoch
from dgorl.protocol.bundles.envelope import Reason, unwrap
from dgorl.protocol.bundles.keys import Key, generate
from dgorl.protocol.bundles.wire import LIMITS, seal

Forgery = tuple[str, str, bytes, Reason]
"""The claimed sender, the channel, the payload, and the expected rejection reason."""
OLD_EPOCH = 1
"""The number of an epoch that the impersonated robot has already ended."""
REPLAY_AGE_S = 1.0
"""A message is replayed only after this many seconds, when every robot has received it."""
VOLLEY_INTERVAL_S = 0.8
"""The shortest interval between bursts of forged messages [s]. It keeps them below the agents' rate limit."""


class Intruder:
    """Impersonates ``victim``. ``expected_rejections`` counts what each other robot should report, by reason.

    ``recorded`` is the victim's key, which is used only to create a recording of an earlier epoch.
    """

    def __init__(self, team: TeamFile, victim: str, recorded: Key) -> None:
        self.expected_rejections: Counter[str] = Counter()
        self._team, self._victim = team, victim
        self._key, self._recorded = generate(), recorded
        self._received: dict[str, list[tuple[float, bytes]]] = {}
        self._epoch, self._number, self._last = 0, 0, -float("inf")
        self._stack = ExitStack()
        self._session = self._stack.enter_context(self._open_session())
        key = f"dgorl/{team.team}/{victim}/*"
        self._session.declare_subscriber(key, self._receive, allowed_origin=zenoh.Locality.REMOTE)

    def volley(self) -> None:
        """Send one forgery of each kind, if the interval has passed and there is a message to copy."""
        now = time.monotonic()
        old = {c: [data for at, data in samples if at < now - REPLAY_AGE_S] for c, samples in self._received.items()}
        if now - self._last < VOLLEY_INTERVAL_S or not old.get("digest") or not old.get("bundles"):
            return
        self._last = now
        for robot, channel, payload, reason in self._forgeries(old):
            self._put(f"dgorl/{self._team.team}/{robot}/{channel}", payload)
            self.expected_rejections[reason] += 1
        for key, payload in self._ignored_messages(old):
            self._put(key, payload)

    def flood(self, rate: float, seconds: float) -> int:
        """Send garbage and forged messages in the victim's name at a fixed rate, and return their number."""
        messages = cycle([("bundles", b"nonsense" * 20), *self._messages(epoch=OLD_EPOCH)])
        began, sent = time.monotonic(), 0
        while (elapsed := time.monotonic() - began) < seconds:
            while sent < rate * elapsed:
                channel, payload = next(messages)
                self._session.put(f"dgorl/{self._team.team}/{self._victim}/{channel}", payload)
                sent += 1
            time.sleep(0.01)
        return sent

    def too_large(self) -> None:
        """Send a message above the network's size limit, which closes the connection."""
        with self._open_session() as session:
            session.put(f"dgorl/{self._team.team}/{self._victim}/bundles", bytes(2**21))
            time.sleep(0.2)

    def send_measurements(self, robot: str, now: float) -> None:
        """Send valid input lines for ``robot`` over the team's network, where they must be ignored."""
        peer = next(name for name in self._team.robots if name != robot)
        rows = (Odometry(robot, now - 0.5, now, 9.0, 1.0), Range(robot, peer, now, 77.0, 0.01))
        self._put(f"local/{robot}/measurements", b"\n".join(map(line_of, rows)))

    def close(self) -> None:
        self._stack.close()

    def _forgeries(self, old: dict[str, list[bytes]]) -> Iterator[Forgery]:
        """Return the forgeries that agents must count as rejected."""
        victim, digest = self._victim, old["digest"][-1]
        self._epoch = msgspec.msgpack.decode(unwrap(digest, LIMITS.message)[1])[2]
        for channel, payload in self._messages():
            yield victim, channel, payload, Reason.SIGNATURE
            yield "r9", channel, payload, Reason.UNKNOWN
            yield victim, channel, b"\x94\x02" + payload[2:] + b"\0", Reason.VERSION
            yield victim, channel, b"nonsense", Reason.MALFORMED
            yield victim, channel, payload[: len(payload) // 2], Reason.MALFORMED
        yield victim, "bundles", bytes(LIMITS.message + 1), Reason.TOO_LARGE
        for channel, payload in self._messages(team="another"):
            yield victim, channel, payload, Reason.TEAM
        for channel, payload in self._messages(configuration=bytes(8)):
            yield victim, channel, payload, Reason.CONFIGURATION
        for channel, payload in self._messages(robot="r9"):
            yield victim, channel, payload, Reason.SENDER
        yield victim, "digest", digest, Reason.REPLAYED
        yield victim, "bundles", old["bundles"][0], Reason.REPLAYED
        yield victim, "requests", digest, Reason.MALFORMED

    def _ignored_messages(self, old: dict[str, list[bytes]]) -> Iterator[tuple[str, bytes]]:
        """Return messages that agents must ignore without counting them."""
        for channel, payload in self._messages(self._recorded, epoch=OLD_EPOCH):
            yield f"dgorl/{self._team.team}/{self._victim}/{channel}", payload
        for channel in (*CHANNEL.values(), "estimate"):
            payload = (old.get(channel) or old["digest"])[-1]
            yield f"dgorl/another/{self._victim}/{channel}", payload
            yield f"dgorl/{self._team.team}/*/{channel}", payload
        yield f"dgorl/{self._team.team}/{self._victim}/estimate", b"nonsense"
        yield f"dgorl/{self._team.team}/{self._victim}/no-such-channel", b"nonsense"

    def _messages(
        self, key: Key | None = None, epoch: int | None = None, **changes: object
    ) -> Iterator[tuple[str, bytes]]:
        """Return one well-formed message of each kind, with a wrong signature and a future timestamp."""
        key, epoch = key or self._key, epoch or self._epoch
        row = Odometry(self._victim, 0.0, 0.5, 9.0, 9.0, segment_epoch(epoch, 0))
        bundle = Bundle(self._team.team, self._victim, epoch, 10_000, 0, 0.5, (row,))
        holdings = [(self._victim, epoch, [0, 10_000])]
        contents: tuple[tuple[type[Message], list], ...] = (
            (Digest, [holdings, [self._victim]]),
            (Requests, [[(robot, holdings) for robot in self._team.robots]]),
            (Bundles, [[seal(bundle, key).data]]),
        )
        for kind, content in contents:
            self._number += 1
            header = {
                "team": self._team.team, "robot": self._victim, "epoch": epoch, "stamp": 1e6 + self._number,
                "number": self._number % 128, "configuration": self._team.configuration_hash,
            }  # fmt: skip
            yield CHANNEL[kind], write(kind(*(header | changes).values(), *content), key)

    def _open_session(self) -> zenoh.Session:
        endpoints = list(self._team.transport.addresses.values())
        return open_session(
            {
                "mode": "peer",
                "listen/endpoints": [],
                "connect/endpoints": endpoints,
                "scouting/multicast/enabled": False,
            }
        )

    def _put(self, key: str, payload: bytes) -> None:
        self._session.put(key, payload, congestion_control=zenoh.CongestionControl.BLOCK)

    def _receive(self, sample: zenoh.Sample) -> None:
        channel = str(sample.key_expr).rpartition("/")[2]
        self._received.setdefault(channel, []).append((time.monotonic(), sample.payload.to_bytes()))

"""The default transport: peer-to-peer Zenoh, embedded in the agent's process.

Messages use the keys ``dgorl/TEAM/ROBOT/CHANNEL``, and presence uses the liveliness tokens ``dgorl/TEAM/ROBOT/alive``.
The channels are ``bundles``, ``digest`` and ``requests`` for gossip, ``estimate`` for monitors, and
``rounds`` for distributed optimization.
Every machine that has a link can publish under any key, so only a message's signature proves its sender.
"""

import json
from collections import deque
from collections.abc import Callable, Collection, Mapping
from contextlib import suppress
from pathlib import Path
from threading import Lock, Thread
from time import sleep
from typing import Any

import zenoh
from zenoh.handlers import Callback

from dgorl.errors import ConfigurationError, DgorlError
from dgorl.live.transport.network import PUBLIC_AUTHORITIES, WITHOUT_ENCRYPTION, Network, zenoh_settings
from dgorl.live.transport.transport import (
    CHANNELS,
    GOSSIPED,
    MESSAGES_PER_SECOND,
    TELEMETRY,
    WATCHED,
    Bucket,
    Received,
    Traffic,
)
from dgorl.measurements import valid_agent_name
from dgorl.runtime.abandoned import abandon

QUEUE = 4096
"""The largest number of messages that are kept between polls. Further ones are dropped and counted."""
QUEUE_BYTES = 16 * 2**20
"""The largest number of payload bytes that are kept between polls."""
MOST_STRANGERS = 256
"""The largest number of participants outside the team that are tracked."""
RATE, BURST = 2 * MESSAGES_PER_SECOND, 4 * MESSAGES_PER_SECOND
"""A sender's messages above this rate per second, or this burst, are dropped before they are even copied."""
CLOSE_TIMEOUT_S = 3.0
"""The longest time in seconds to wait for the session to close."""
THROTTLE_S, THROTTLE_EVERY = 0.01, 20
"""The receiving thread sleeps this many seconds after this many excess messages, which slows down a flood."""
CLOSED_SESSION = {
    "adminspace/enabled": False,
    "plugins_loading/enabled": False,
    "transport/shared_memory/enabled": False,
    "transport/link/rx/max_message_size": 2**20,
}
"""Whatever Zenoh's defaults are, no session offers its settings, loads code, shares memory or takes a huge message."""


class NetworkError(DgorlError):
    """The network cannot be used as the team file specifies."""


def can_distrust_public_authorities() -> bool:
    """Return whether Zenoh has the setting for that. Its releases up to 1.10.2 always trust them."""
    return PUBLIC_AUTHORITIES.rpartition("/")[2] in json.loads(zenoh.Config().get_json("transport/link/tls"))


def open_session(settings: Mapping[str, Any]) -> zenoh.Session:
    """Open a Zenoh session from settings with slash-separated keys. Raises NetworkError with Zenoh's message."""
    settings = {**CLOSED_SESSION, **settings}
    if not can_distrust_public_authorities():
        # Access control then keeps strangers from derived certificates, and the check of names from the user's.
        settings.pop(PUBLIC_AUTHORITIES, None)
    try:
        configuration = zenoh.Config()
        for key, value in settings.items():
            configuration.insert_json5(key, json.dumps(value))
        return zenoh.open(configuration)
    except zenoh.ZError as error:
        what = str(error).split(" at /")[0].splitlines()[0]
        endpoints = [*settings.get("listen/endpoints", ()), *settings.get("connect/endpoints", ())]
        raise NetworkError(f"network: cannot be opened ({', '.join(endpoints)}): {what}") from error


class ZenohTransport:
    """One robot's connection to its team over Zenoh.

    It implements the NetworkTransport protocol. ``clock`` gives the arrival times in seconds. Each of the team's robots
    (``members``) has its own rate limit, and all other senders share one. With ``watching``, the transport receives
    digests and telemetry and sends nothing. Raises ConfigurationError if a TLS file is missing from ``folder``, or if
    the settings would admit strangers.
    """

    encrypts = True

    def __init__(
        self,
        team: str,
        robot: str,
        network: Network,
        clock: Callable[[], float],
        folder: Path,
        members: Collection[str],
        *,
        watching: bool = False,
    ) -> None:
        self._robot, self._clock = None if watching else robot, clock
        self._lock = Lock()
        self._pending: deque[Received] = deque()
        self._waiting = 0
        self._present: set[str] = set()
        self._nameless: set[str] = set()
        self._sent, self._sent_bytes, self._received, self._received_bytes, self._dropped = 0, 0, 0, 0, 0
        self._refused, self._excess, self._throttling = 0, 0, Lock()
        self._keys: dict[str, tuple[str, str]] = {}
        self._rates = {name: Bucket(RATE, BURST) for name in members}
        self._others = Bucket(RATE, BURST)
        self._settings = zenoh_settings(network, robot, folder, watching=watching)
        if network.tls is not None and network.multicast and not can_distrust_public_authorities():
            raise ConfigurationError(
                "the team file has `transport.tls` with multicast discovery, so anybody with a certificate from a "
                "public authority could join; list `tls/HOST:PORT` endpoints under `transport.addresses` or "
                "`transport.connect`, and do not set `multicast: true`"
            )
        self._needs_router_with_keys = network.needs_keys and network.mode == "client"
        self._team, self._own = team, f"dgorl/{team}/{robot}"
        self._publishers: dict[str, zenoh.Publisher] = {}
        self._session: zenoh.Session | None = None
        self._closing: Thread | None = None

    def join(self) -> None:
        """Join the network.

        Nothing is sent or received before. Raises NetworkError on failure, and may only then be called again.
        """
        try:
            self._session = open_session(self._settings)
        except NetworkError as error:
            if not self._needs_router_with_keys:
                raise
            remedy = f"a router that has no key of the team needs `transport.tls`, or {WITHOUT_ENCRYPTION}"
            raise NetworkError(f"{error}; {remedy}") from error
        watching = self._robot is None
        # Direct callbacks avoid an unbounded queue. If this process is slow, the senders drop messages instead.
        for channel in WATCHED if watching else GOSSIPED:
            self._session.declare_subscriber(
                f"dgorl/{self._team}/*/{channel}", Callback(self._on_sample, indirect=False)
            )
        liveliness = self._session.liveliness()
        everybody = f"dgorl/{self._team}/*/alive"
        liveliness.declare_subscriber(everybody, Callback(self._on_liveliness, indirect=False), history=True)
        self._token = None if watching else liveliness.declare_token(f"{self._own}/alive")
        self._publishers = {
            channel: self._publisher(self._session, f"{self._own}/{channel}")
            for channel in (() if watching else CHANNELS)
        }

    def send(self, channel: str, payload: bytes) -> None:
        """Broadcast a message. Telemetry is skipped while no monitor is subscribed.

        Messages that cannot be handed to Zenoh are counted as dropped. Those that Zenoh drops under congestion are not.
        """
        if channel == TELEMETRY and self._publishers and not self.is_watched():
            return
        publisher = self._publishers.get(channel)
        try:
            if publisher is None:
                raise zenoh.ZError(f"no channel {channel}")
            publisher.put(payload)
        except zenoh.ZError:
            with self._lock:
                self._dropped += 1
            return
        with self._lock:
            self._sent += 1
            self._sent_bytes += len(payload)

    def is_watched(self) -> bool:
        """Return whether a monitor is subscribed to this robot's telemetry."""
        publisher = self._publishers.get(TELEMETRY)
        try:
            return publisher is not None and bool(publisher.matching_status.matching)  # type: ignore[attr-defined]
        except zenoh.ZError:
            return False

    def poll(self) -> list[Received]:
        """Return the messages that arrived since the last poll, in order of arrival."""
        with self._lock:
            inbox, self._pending, self._waiting = self._pending, deque(), 0
        return list(inbox)

    def present(self) -> frozenset[str]:
        """Return the names of the other robots that are currently on the network."""
        with self._lock:
            return frozenset(self._present)

    @property
    def nameless(self) -> int:
        """The number of participants on the network whose names are not valid robot names."""
        with self._lock:
            return len(self._nameless)

    @property
    def traffic(self) -> Traffic:
        """The traffic counters so far."""
        with self._lock:
            return Traffic(
                self._sent, self._sent_bytes, self._received, self._received_bytes, self._dropped, self._refused
            )

    def close(self) -> None:
        """Leave the network. Later messages are dropped and counted."""
        if self._session is not None and not self._session.is_closed():
            self._publishers = {}
            # Closing over broken links blocks for 10 s and then fails. The peers detect our absence by a timeout.
            self._closing = Thread(target=_close, args=(self._session,), daemon=True)
            abandon(self._closing)
            self._closing.start()
            self._closing.join(CLOSE_TIMEOUT_S)

    @property
    def is_closing(self) -> bool:
        """Whether the session is still closing in the background, so that it may still hold its port."""
        return self._closing is not None and self._closing.is_alive()

    def _publisher(self, session: zenoh.Session, key: str) -> zenoh.Publisher:
        return session.declare_publisher(
            key, congestion_control=zenoh.CongestionControl.DROP, allowed_destination=zenoh.Locality.REMOTE
        )

    def _on_sample(self, sample: zenoh.Sample) -> None:
        """Queue a received message.

        This runs in Zenoh's thread, and checks the rate limit before copying the payload.
        """
        at = self._clock()
        key = str(sample.key_expr)
        sender, channel = self._keys.get(key) or self._read(key)
        if not sender or sender == self._robot or not self._rate(sender).take(1.0, at):
            self._refuse(sender)
            return
        if sample.kind != zenoh.SampleKind.PUT:
            return
        size = len(sample.payload)
        with self._lock:
            if len(self._pending) >= QUEUE or self._waiting + size > QUEUE_BYTES:
                self._dropped += 1
                return
            self._pending.append(Received(channel, sender, sample.payload.to_bytes(), at))
            self._waiting += size
            self._received += 1
            self._received_bytes += size

    def _read(self, key: str) -> tuple[str, str]:
        """Return the sender and channel of a Zenoh key. The results for the team's robots are cached."""
        named = _named(key)
        if named[0] in self._rates:
            self._keys[key] = named
        return named

    def _rate(self, sender: str) -> Bucket:
        """Return the rate limiter that applies to a sender."""
        return self._rates.get(sender, self._others)

    def _refuse(self, sender: str) -> None:
        """Count an excess message and slow down its connection. Only one connection is slowed at a time."""
        with self._lock:
            self._refused += sender not in ("", self._robot)
            self._excess += 1
            brake = self._excess % THROTTLE_EVERY == 0
        if brake and self._throttling.acquire(blocking=False):
            try:
                sleep(THROTTLE_S)
            finally:
                self._throttling.release()

    def _on_liveliness(self, sample: zenoh.Sample) -> None:
        robot, _ = _named(str(sample.key_expr))
        if robot == self._robot or not robot:
            return
        known = self._present if valid_agent_name(robot) else self._nameless
        with self._lock:
            if sample.kind != zenoh.SampleKind.PUT:
                known.discard(robot)
            elif robot in self._rates or len(known) < MOST_STRANGERS:
                known.add(robot)


def _close(session: zenoh.Session) -> None:
    with suppress(zenoh.ZError):
        session.close()  # type: ignore[no-untyped-call]


def _named(key: str) -> tuple[str, str]:
    """Return the robot and channel of a key, or empty strings if the key contains wildcards."""
    _, _, robot, what = key.split("/") if "*" not in key else ("",) * 4
    return robot, what

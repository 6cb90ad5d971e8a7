"""The fallback for machines without ROS: it speaks DDS through ``rosless``, and implements ``middleware.Node``."""

import logging
import os
import threading
import time
from collections.abc import Callable, Collection, Iterator, Mapping
from contextlib import contextmanager
from typing import TYPE_CHECKING, Any

from dgorl.errors import MissingExtraError, pip_install
from dgorl.live.ros2.rclpy_node import PUBLISHER_DEPTH, SUBSCRIPTION_DEPTH, LastCommands

if TYPE_CHECKING:
    import rosless

CDR_HEADER = b"\x00\x01\x00\x00"
"""The header of little-endian CDR, which rosless strips from each message."""
READ_TIMEOUT_S = 0.5
DELIVERY_S = 0.3
"""The time for a last stop to arrive, because rosless does not tell when it has."""
FIRST_PROBE_S, LONGEST_PROBE_INTERVAL_S = 5.0, 60.0
PROBE_DURATION_S = 2.0
PUBLISHED_DEFINITIONS = {"nav2_msgs/msg/SpeedLimit": "std_msgs/Header header\nbool percentage\nfloat64 speed_limit"}
"""The types that DGORL publishes and that rosless does not know."""

log = logging.getLogger("dgorl.ros2")


class DdsNode:
    """A DDS participant that exchanges ROS 2 messages. It has no node name, parameters or type hashes.

    Raises MissingExtraError if rosless is not installed.
    """

    def __init__(self, namespace: str, domain: int) -> None:
        try:
            import rosless
        except ImportError as error:
            install = pip_install("rosless", "rosbags")
            raise MissingExtraError(f"Source ROS 2's setup.bash, or install the DDS fallback: {install}") from error
        if os.environ.get("ROS_DISCOVERY_SERVER") or "zenoh" in os.environ.get("RMW_IMPLEMENTATION", ""):
            log.warning("the DDS fallback cannot use a discovery server or rmw_zenoh; source ROS 2 to use rclpy")
        for name, definition in PUBLISHED_DEFINITIONS.items():
            rosless.register_type(name, definition)
        self._rosless, self._namespace, self._domain = rosless, namespace, domain
        self._lock = threading.RLock()  # rosless deadlocks if two threads query the graph or create endpoints.
        self._subscribed: dict[str, tuple[str, Callable[[bytes], None], bool, bool]] = {}
        self._advertised: dict[str, tuple[str, bool]] = {}
        self._readers: dict[str, tuple[threading.Thread, threading.Event]] = {}
        self._publishers: dict[str, rosless.Publisher] = {}
        self._commands = LastCommands()
        self._participant = rosless.Node(domain)
        self._probe_interval = FIRST_PROBE_S
        self._next_probe = time.monotonic() + FIRST_PROBE_S

    def namespace(self) -> str:
        """Return the namespace that the node was created with."""
        return self._namespace

    def declare_parameters(self, defaults: Mapping[str, Any]) -> dict[str, Any]:
        """Return the defaults, because the fallback has no parameter service."""
        return dict(defaults)

    def topic_names(self) -> list[str]:
        """Return the topics that have been discovered so far."""
        return [topic.name for topic in self._topics()]

    def published_types(self, topics: Collection[str]) -> dict[str, str]:
        """Return the message type of each of these topics that has a publisher."""
        return {topic.name: topic.type_name for topic in self._topics() if topic.publishers and topic.name in topics}

    def subscribed_types(self, topic: str) -> list[str]:
        """Return the message types with which a topic has subscribers."""
        return [each.type_name for each in self._topics() if each.subscribers and each.name == topic]

    def definitions(self, message_type: str) -> dict[str, str]:
        """Return nothing, because DDS transmits only the name of a type."""
        return {}

    def subscribe(
        self, topic: str, message_type: str, callback: Callable[[bytes], None], latched: bool, reliable: bool = False
    ) -> None:
        """Pass each CDR-encoded message to ``callback`` in a thread of its own."""
        with self._lock, _as_runtime_error():
            self._stop_readers([topic])
            subscription = self._participant.subscribe(
                topic,
                self._rosless.mangle_type(message_type),  # With the DDS name, rosless does not decode the messages.
                reliability="reliable" if latched or reliable else "best_effort",
                durability="transient_local" if latched else "volatile",
                depth=SUBSCRIPTION_DEPTH,
            )
            stop = threading.Event()
            thread = threading.Thread(target=_read, args=(subscription, callback, stop), daemon=True, name=topic)
            self._subscribed[topic] = message_type, callback, latched, reliable
            self._readers[topic] = thread, stop
            thread.start()

    def advertise(self, topic: str, message_type: str, latched: bool = False) -> None:
        """Create or replace a reliable publisher. A latched one keeps its last message for later subscribers."""
        with self._lock, _as_runtime_error():
            if topic in self._publishers:
                self._publishers.pop(topic).close()
            self._publishers[topic] = self._participant.advertise(
                topic,
                message_type,
                durability="transient_local" if latched else "volatile",
                depth=1 if latched else PUBLISHER_DEPTH,
            )
            self._advertised[topic] = message_type, latched

    def stop_at_end(self, topic: str) -> None:
        """Declare a topic of velocity commands, whose subscribers get a stop when the node is closed."""
        self._commands.add_topic(topic)

    def publish(self, topic: str, message: Mapping[str, Any]) -> None:
        """Publish nested field values on an advertised topic."""
        self._commands.note(topic, message)
        if (publisher := self._publishers.get(topic)) is not None:
            publisher.send(message)

    def serve(self, service: str, callback: Callable[[bytes], None]) -> None:
        """Do nothing, because rosless has no services."""

    def repair_discovery(self, is_needed: Callable[[str], bool]) -> None:
        """Join the domain again if a temporary second participant finds needed endpoints that this one has missed.

        On a busy machine, rosless 0.5 sometimes misses an endpoint and never finds it later.
        """
        if time.monotonic() < self._next_probe:
            return
        self._probe_interval = min(1.5 * self._probe_interval, LONGEST_PROBE_INTERVAL_S)
        self._next_probe = time.monotonic() + self._probe_interval
        with self._lock:
            probed = self._rosless.topics(self._domain, PROBE_DURATION_S)
            known = self._foreign_endpoints(self._topics())
            missed = sorted(filter(is_needed, self._foreign_endpoints(probed) - known))
            if missed:
                log.warning("discovery has missed topics; rejoining", extra={"fields": {"topics": missed[:10]}})
                self._leave()
                self._participant = self._rosless.Node(self._domain)
                for topic, publisher in self._advertised.items():
                    self.advertise(topic, *publisher)
                for topic, subscription in self._subscribed.items():
                    self.subscribe(topic, *subscription)

    def close(self) -> None:
        """Stop the robot, and then stop receiving and publishing."""
        if stops := dict(self._commands.stops):
            for topic, stop in stops.items():
                self.publish(topic, stop)
            time.sleep(DELIVERY_S)
        self._leave()

    def _leave(self) -> None:
        self._stop_readers(list(self._readers))
        self._publishers = {}

    def _topics(self) -> list[rosless.Topic]:
        with self._lock:
            return self._participant.graph().topics

    def _foreign_endpoints(self, topics: list[rosless.Topic]) -> set[str]:
        """Return the topics on which another participant is the counterpart of this node.

        These are the topics that this node advertises and another one subscribes to, and all remaining topics that have
        a publisher.
        """
        return {
            topic.name
            for topic in topics
            if (
                topic.subscribers > (topic.name in self._subscribed)
                if topic.name in self._advertised
                else topic.publishers
            )
        }

    def _stop_readers(self, topics: list[str]) -> None:
        readers = [self._readers.pop(topic) for topic in topics if topic in self._readers]
        for _, stop in readers:
            stop.set()
        for thread, _ in readers:
            thread.join(2 * READ_TIMEOUT_S)


def _read(subscription: rosless.Subscription, callback: Callable[[bytes], None], stop: threading.Event) -> None:
    with subscription:
        while not stop.is_set():
            body = subscription.read(READ_TIMEOUT_S)
            if isinstance(body, bytes):
                callback(CDR_HEADER + body)


@contextmanager
def _as_runtime_error() -> Iterator[None]:
    try:
        yield
    except ValueError as error:
        raise RuntimeError(str(error)) from error

"""A ROS 2 node that needs no network."""

import ast
from collections import defaultdict
from collections.abc import Callable, Collection, Mapping
from typing import Any

from tests.support.bags.recorder import store

TYPES = store()


class FakeNode:
    def __init__(self, publishers: Mapping[str, str]) -> None:
        self.publishers = publishers
        self.subscribers: dict[str, list[str]] = {}
        self.commands: set[str] = set()
        self.callbacks: dict[str, Callable[[bytes], None]] = {}
        self.advertised: dict[str, str] = {}
        self.latched: set[str] = set()
        self.published: dict[str, list[Any]] = defaultdict(list)

    def deliver(self, topic: str, sent: Any) -> None:
        if topic in self.callbacks:
            self.callbacks[topic](bytes(TYPES.serialize_cdr(sent, sent.__msgtype__)))

    def topic_names(self) -> list[str]:
        return list(self.publishers)

    def published_types(self, topics: Collection[str]) -> dict[str, str]:
        return {topic: kind for topic, kind in self.publishers.items() if topic in topics}

    def subscribed_types(self, topic: str) -> list[str]:
        return self.subscribers.get(topic, [])

    def stop_at_end(self, topic: str) -> None:
        self.commands.add(topic)

    def definitions(self, message_type: str) -> dict[str, str]:
        return {}

    def subscribe(
        self, topic: str, message_type: str, callback: Callable[[bytes], None], latched: bool, reliable: bool = False
    ) -> None:
        self.callbacks[topic] = callback

    def advertise(self, topic: str, message_type: str, latched: bool = False) -> None:
        self.advertised[topic] = message_type
        if latched:
            self.latched.add(topic)

    def publish(self, topic: str, message: Mapping[str, Any]) -> None:
        assert topic in self.advertised
        self.published[topic].append(ast.literal_eval(repr(message)))  # The relay can pass only built-in types.

    def serve(self, service: str, callback: Callable[[bytes], None]) -> None:
        self.callbacks[service] = callback

    def repair_discovery(self, is_needed: Callable[[str], bool]) -> None:
        pass

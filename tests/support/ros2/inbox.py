"""Wait for messages in tests."""

import time
from collections.abc import Callable
from typing import Any

TIMEOUT_S = 120.0
"""This limit only prevents a failing test from hanging, so it is generous."""


class Inbox:
    """The messages received so far. ``fetch`` returns new ones; another thread may also append to ``messages``."""

    def __init__(self, fetch: Callable[[], list[Any]] = list) -> None:
        self._fetch = fetch
        self.messages: list[Any] = []

    def until(self, condition: Callable[[list[Any]], object], meanwhile: Callable[[], object] = tuple) -> list[Any]:
        """Return the messages as soon as they meet a condition, and call ``meanwhile`` repeatedly until then."""
        deadline = time.monotonic() + TIMEOUT_S
        while not condition(messages := list(self.messages)):
            assert time.monotonic() < deadline, f"received {len(messages)} messages; the last is {messages[-1:]}"
            meanwhile()
            self.messages.extend(self._fetch())
            time.sleep(0.02)
        return messages

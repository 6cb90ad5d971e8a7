"""The messages that wait for their callbacks."""

import queue
import threading
from collections import defaultdict, deque


class Backlog:
    """A queue between threads that keeps the newest ``depth`` messages of each topic, as a ROS subscription does."""

    def __init__(self, depth: int) -> None:
        self._waiting = defaultdict[str, deque[bytes]](lambda: deque(maxlen=depth))
        self._turns = queue.Queue[str]()
        self._lock = threading.Lock()

    def put(self, topic: str, message: bytes) -> None:
        """Add a message without waiting. If its topic is full, that topic's oldest message is lost."""
        with self._lock:
            waiting = self._waiting[topic]
            if len(waiting) != waiting.maxlen:
                self._turns.put(topic)
            waiting.append(message)

    def get(self) -> tuple[str, bytes]:
        """Wait for the next topic and message. Raises queue.ShutDown after :meth:`close`."""
        topic = self._turns.get()
        with self._lock:
            return topic, self._waiting[topic].popleft()

    def close(self) -> None:
        """Discard all messages, and wake the thread that waits for one."""
        self._turns.shutdown(immediate=True)

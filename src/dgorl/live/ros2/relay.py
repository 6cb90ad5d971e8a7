"""Use rclpy through a child process, for a ROS 2 whose Python differs from ours."""

import logging
import os
import queue
import signal
import socket
import subprocess
import sys
import threading
import time
from collections.abc import Callable, Collection, Mapping
from contextlib import closing, suppress
from multiprocessing.connection import Connection
from typing import Any

from dgorl.errors import DgorlError
from dgorl.live.ros2 import rclpy_node
from dgorl.live.ros2.backlog import Backlog

EXIT_TIMEOUT_S = 5.0
RESCUE_STOPS, RESCUE_PERIOD_S = 60, 0.05
"""The child that replaces a failed one sends so many stops, one per period."""
ENDED = "the relay process has ended unexpectedly; its error output is above"

log = logging.getLogger("dgorl.ros2")


class RelayNode:
    """Forwards the methods of ``middleware.Node`` to an ``RclpyNode`` that runs in the interpreter ``python``.

    The two processes share a private socket pair. However this process ends, the child stops the robot and exits. If
    the child fails, another one stops the robot, this process is asked to terminate, and :meth:`close` raises
    DgorlError.

    Callbacks have their own thread, because one that publishes waits for a reply, which the receiving thread must read.
    """

    def __init__(self, python: str, *node_arguments: Any) -> None:
        self._arguments = python, *node_arguments
        self._commands = rclpy_node.LastCommands()
        self._types: dict[str, str] = {}
        self._socket, theirs = socket.socketpair()
        command = [python, rclpy_node.__file__, str(theirs.fileno())]
        try:
            with theirs:
                # The child has its own session, so that Ctrl-C lets the agent publish its final estimate first.
                self._process = subprocess.Popen(
                    command,
                    pass_fds=[theirs.fileno()],
                    stdin=subprocess.DEVNULL,
                    stdout=sys.__stderr__,
                    start_new_session=True,
                )
        except OSError as error:
            self._socket.close()
            raise RuntimeError(f"cannot run {python}: {error.strerror}. Check --ros-python.") from error
        self._connection = Connection(os.dup(self._socket.fileno()))
        self._lock = threading.Lock()
        self._replies: queue.SimpleQueue[tuple[str, Any]] = queue.SimpleQueue()
        self._callbacks: dict[str, Callable[[bytes], None]] = {}
        self._backlog = Backlog(rclpy_node.SUBSCRIPTION_DEPTH)
        self._is_running = self._has_failed = False
        self._receiver = threading.Thread(target=self._receive, daemon=True)
        self._receiver.start()
        self._dispatcher = threading.Thread(target=self._dispatch, daemon=True)
        self._dispatcher.start()
        try:
            self._call("open", *node_arguments)
        except RuntimeError:
            self.close()
            raise
        self._is_running = True

    def namespace(self) -> str:
        """Return the node's namespace, after any remapping."""
        return str(self._call("namespace"))

    def declare_parameters(self, defaults: Mapping[str, Any]) -> dict[str, Any]:
        """Declare read-only ROS parameters and return their values."""
        return dict(self._call("declare_parameters", dict(defaults)))

    def topic_names(self) -> list[str]:
        """Return the topics that have been discovered so far."""
        return list(self._call("topic_names"))

    def published_types(self, topics: Collection[str]) -> dict[str, str]:
        """Return the message type of each of these topics that has a publisher."""
        return dict(self._call("published_types", list(topics)))

    def subscribed_types(self, topic: str) -> list[str]:
        """Return the message types with which a topic has subscribers."""
        return list(self._call("subscribed_types", topic))

    def definitions(self, message_type: str) -> dict[str, str]:
        """Return the installed .msg definitions of a type."""
        return dict(self._call("definitions", message_type))

    def subscribe(
        self, topic: str, message_type: str, callback: Callable[[bytes], None], latched: bool, reliable: bool = False
    ) -> None:
        """Pass each CDR-encoded message to ``callback`` in the callbacks' thread."""
        self._callbacks[topic] = callback
        self._call("subscribe", topic, message_type, latched, reliable)

    def advertise(self, topic: str, message_type: str, latched: bool = False) -> None:
        """Create or replace a reliable publisher. A latched one keeps its last message for later subscribers."""
        self._call("advertise", topic, message_type, latched)
        self._types[topic] = message_type

    def stop_at_end(self, topic: str) -> None:
        """Declare a topic of velocity commands, whose subscribers get a stop when either process ends."""
        self._commands.add_topic(topic)
        self._call("stop_at_end", topic)

    def publish(self, topic: str, message: Mapping[str, Any]) -> None:
        """Publish nested field values, which must all be of built-in types."""
        self._commands.note(topic, message)
        self._call("publish", topic, message)

    def serve(self, service: str, callback: Callable[[bytes], None]) -> None:
        """Offer a std_srvs/Trigger service. Each request calls ``callback`` in the callbacks' thread."""
        self._callbacks[service] = callback
        self._call("serve", service)

    def repair_discovery(self, is_needed: Callable[[str], bool]) -> None:
        """Do nothing, because ROS's own middleware needs no help with discovery."""

    def close(self) -> None:
        """End the child process."""
        self._is_running = False
        with suppress(OSError):
            self._socket.shutdown(socket.SHUT_RDWR)
        try:
            self._process.wait(EXIT_TIMEOUT_S)
        except subprocess.TimeoutExpired:
            self._process.kill()
            self._process.wait()
        self._receiver.join()
        self._dispatcher.join()
        self._connection.close()
        self._socket.close()
        if self._has_failed:
            raise DgorlError(ENDED)

    def _call(self, method: str, *arguments: Any) -> Any:
        with self._lock:
            try:
                self._connection.send((method, arguments))
            except OSError as error:
                raise RuntimeError(ENDED) from error
            kind, value = self._replies.get()
            if value == ENDED:
                self._replies.put((kind, value))  # Every later call gets this answer too.
        if kind == "error":
            raise RuntimeError(value)
        return value

    def _receive(self) -> None:
        with suppress(EOFError, OSError):
            while True:
                kind, value = self._connection.recv()
                if kind in ("result", "error"):
                    self._replies.put((kind, value))
                else:
                    self._backlog.put(kind, value)
        self._backlog.close()
        self._replies.put(("error", ENDED))
        if self._is_running:
            self._has_failed = True
            os.kill(os.getpid(), signal.SIGTERM)
            self._stop_by_another_child()

    def _stop_by_another_child(self) -> None:
        if not (stops := dict(self._commands.stops)):
            return
        try:
            with closing(RelayNode(*self._arguments)) as node:
                for topic in stops:
                    node.advertise(topic, self._types[topic])
                    node._call("stop_at_end", topic)
                # A base with a best-effort subscription misses what is sent before it has discovered the publisher.
                for _ in range(RESCUE_STOPS):
                    for topic, stop in stops.items():
                        node._call("publish", topic, stop)
                    time.sleep(RESCUE_PERIOD_S)
        except (DgorlError, RuntimeError) as error:
            log.critical("the robot could not be stopped", extra={"fields": {"why": str(error)}})

    def _dispatch(self) -> None:
        with suppress(queue.ShutDown):
            while True:
                name, message = self._backlog.get()
                try:
                    self._callbacks[name](message)
                except RuntimeError as error:
                    if self._is_running:
                        log.warning("a message could not be handled", extra={"fields": {"topic": name, "why": error}})

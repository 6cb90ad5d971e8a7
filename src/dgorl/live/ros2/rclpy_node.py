"""A ROS 2 node that uses rclpy. It implements ``middleware.Node``.

``relay`` also runs this file as a script in ROS's own Python, where DGORL is not installed. The file must therefore
work on Python 3.10 (ROS 2 Humble) and import nothing but the standard library and ROS.
"""

from __future__ import annotations

import queue
import re
import signal
import sys
import threading
from array import array
from collections.abc import Callable, Collection, Iterator, Mapping, Sequence
from concurrent.futures import Future
from contextlib import contextmanager, suppress
from functools import partial
from importlib import import_module
from multiprocessing.connection import Connection
from typing import Any

SUBSCRIPTION_DEPTH = 500
PUBLISHER_DEPTH = 10
CALL_TIMEOUT_S = 30.0
DELIVERY_TIMEOUT_S = 1.0
"""The longest wait until the subscribers have acknowledged a last stop."""

FIELD_TYPE = re.compile(r"(?P<sequence>sequence<)?(?P<base>[\w/]+)[^\[]*(?P<array>\[\d+\])?")
"""Matches rclpy's notation, such as ``double[36]``, ``string<10>`` or ``sequence<std_msgs/Header, 5>``."""
MSG_NAMES = {"boolean": "bool", "octet": "byte", "float": "float32", "double": "float64"}


class LastCommands:
    """Remembers which topics carry velocity commands, and the stop that each needs. Any thread may use it."""

    def __init__(self) -> None:
        self._topics: set[str] = set()
        self.stops: dict[str, dict[str, Any]] = {}
        """By topic, the last command without its velocity."""

    def add_topic(self, topic: str) -> None:
        """Declare a topic of commands, which may have changed its type."""
        self._topics.add(topic)
        self.stops.pop(topic, None)

    def note(self, topic: str, message: Mapping[str, Any]) -> None:
        """Note a message that is published on any topic."""
        if topic in self._topics:
            self.stops[topic] = {"header": message["header"]} if "header" in message else {}


class RclpyNode:
    """A node with its own context and executor thread. Raises ImportError if rclpy is not available."""

    def __init__(self, name: str, namespace: str, domain: int, ros_arguments: Sequence[str] = ()) -> None:
        import rclpy
        from rclpy.executors import SingleThreadedExecutor

        with _as_runtime_error():
            self._context = rclpy.Context()  # Unlike rclpy.init(), this leaves the signal handlers alone.
            self._context.init(args=["dgorl", *ros_arguments], domain_id=domain)
            self._node = rclpy.create_node(name, namespace=namespace, context=self._context)
            self._executor = SingleThreadedExecutor(context=self._context)
        self._subscriptions: dict[str, Any] = {}
        self._publishers: dict[str, Any] = {}
        self._commands = LastCommands()
        self._tasks: queue.SimpleQueue[tuple[Callable[[], None], Future[None]]] = queue.SimpleQueue()
        self._has_tasks = self._node.create_guard_condition(self._run_tasks)
        self._executor.add_node(self._node)
        self._is_closed = False
        self._thread = threading.Thread(target=self._spin, daemon=True)
        self._thread.start()

    def namespace(self) -> str:
        """Return the node's namespace, after any remapping."""
        return str(self._node.get_namespace())

    def declare_parameters(self, defaults: Mapping[str, Any]) -> dict[str, Any]:
        """Declare read-only ROS parameters and return their values."""
        descriptor = _message_class("rcl_interfaces/msg/ParameterDescriptor")
        values = {}
        with _as_runtime_error():
            for name, default in defaults.items():
                if self._node.has_parameter(name):  # rclpy declares use_sim_time itself.
                    values[name] = self._node.get_parameter(name).value or default
                else:
                    options = descriptor(read_only=True, dynamic_typing=True)
                    values[name] = self._node.declare_parameter(name, default, options).value
        return values

    def topic_names(self) -> list[str]:
        """Return the topics that have been discovered so far."""
        with _as_runtime_error():
            return [name for name, _ in self._node.get_topic_names_and_types()]

    def published_types(self, topics: Collection[str]) -> dict[str, str]:
        """Return the message type of each of these topics that has a publisher."""
        with _as_runtime_error():
            return {topic: p.topic_type for topic in topics for p in self._node.get_publishers_info_by_topic(topic)}

    def subscribed_types(self, topic: str) -> list[str]:
        """Return the message types with which a topic has subscribers."""
        with _as_runtime_error():
            return sorted({each.topic_type for each in self._node.get_subscriptions_info_by_topic(topic)})

    def definitions(self, message_type: str) -> dict[str, str]:
        """Return the installed .msg definitions of a type and of all types in it, or nothing if there are none."""
        try:
            fields = _message_class(message_type).get_fields_and_field_types()
        except RuntimeError:
            return {}
        definitions, lines = {}, []
        for name, notation in fields.items():
            match = FIELD_TYPE.match(notation)
            assert match is not None, notation
            base = MSG_NAMES.get(match["base"], match["base"])
            if "/" in base:
                definitions.update(self.definitions(base.replace("/", "/msg/")))
            lines.append(f"{base}{'[]' if match['sequence'] else match['array'] or ''} {name}")
        return {**definitions, message_type: "\n".join(lines)}

    def subscribe(
        self, topic: str, message_type: str, callback: Callable[[bytes], None], latched: bool, reliable: bool = False
    ) -> None:
        """Pass each CDR-encoded message to ``callback`` in the executor's thread."""
        from rclpy.qos import DurabilityPolicy, QoSProfile, ReliabilityPolicy

        qos = QoSProfile(depth=SUBSCRIPTION_DEPTH)
        if latched:
            qos.durability = DurabilityPolicy.TRANSIENT_LOCAL
        elif not reliable:
            qos.reliability = ReliabilityPolicy.BEST_EFFORT  # This is compatible with every publisher.

        def receive(message: bytes) -> None:  # rclpy inspects the callback's signature.
            callback(message)

        def replace() -> None:
            if topic in self._subscriptions:
                self._node.destroy_subscription(self._subscriptions.pop(topic))
            message_class = _message_class(message_type)
            self._subscriptions[topic] = self._node.create_subscription(message_class, topic, receive, qos, raw=True)

        self._run_in_executor(replace)

    def advertise(self, topic: str, message_type: str, latched: bool = False) -> None:
        """Create or replace a reliable publisher. A latched one keeps its last message for later subscribers."""
        from rclpy.qos import DurabilityPolicy, QoSProfile

        qos = QoSProfile(depth=1, durability=DurabilityPolicy.TRANSIENT_LOCAL) if latched else PUBLISHER_DEPTH
        with _as_runtime_error():
            if topic in self._publishers:
                self._node.destroy_publisher(self._publishers.pop(topic))
            self._publishers[topic] = self._node.create_publisher(_message_class(message_type), topic, qos)

    def stop_at_end(self, topic: str) -> None:
        """Declare a topic of velocity commands, whose subscribers get a stop when the node is closed."""
        self._commands.add_topic(topic)

    def publish(self, topic: str, message: Mapping[str, Any]) -> None:
        """Publish nested field values on an advertised topic."""
        self._commands.note(topic, message)
        with _as_runtime_error():
            publisher = self._publishers[topic]
            publisher.publish(_fill(publisher.msg_type(), message))

    def serve(self, service: str, callback: Callable[[bytes], None]) -> None:
        """Offer a std_srvs/Trigger service. Each request calls ``callback`` in the executor's thread."""

        def answer(request: Any, response: Any) -> Any:
            callback(b"")
            response.success = True
            return response

        with _as_runtime_error():
            self._node.create_service(_message_class("std_srvs/srv/Trigger"), service, answer)

    def repair_discovery(self, is_needed: Callable[[str], bool]) -> None:
        """Do nothing, because ROS's own middleware needs no help with discovery."""

    def close(self) -> None:
        """Stop the robot, and leave the ROS domain."""
        from rclpy.duration import Duration

        stops = dict(self._commands.stops)
        for topic, stop in stops.items():
            self.publish(topic, stop)
        for topic in stops:
            self._publishers[topic].wait_for_all_acked(Duration(seconds=DELIVERY_TIMEOUT_S))
        self._is_closed = True
        self._has_tasks.trigger()
        self._thread.join(CALL_TIMEOUT_S)
        self._executor.shutdown()
        self._node.destroy_node()
        self._context.try_shutdown()

    def _run_in_executor(self, task: Callable[[], None]) -> None:
        """Run a task between two waits of the executor, during which a subscription must not be destroyed."""
        done: Future[None] = Future()
        self._tasks.put((task, done))
        with _as_runtime_error():
            self._has_tasks.trigger()
            done.result(CALL_TIMEOUT_S)

    def _spin(self) -> None:
        while not self._is_closed:
            self._executor.spin_once()

    def _run_tasks(self) -> None:
        while not self._tasks.empty():
            task, done = self._tasks.get()
            try:
                task()
                done.set_result(None)
            except Exception as error:
                done.set_exception(error)


@contextmanager
def _as_runtime_error() -> Iterator[None]:
    """Convert rclpy's exceptions, which have no common base class."""
    try:
        yield
    except Exception as error:
        raise RuntimeError(" ".join(str(error).split()) or repr(error)) from error


def _message_class(message_type: str) -> Any:
    module, _, name = message_type.replace("/", ".").rpartition(".")
    try:
        return getattr(import_module(module), name)
    except (ImportError, AttributeError, ValueError) as error:
        raise RuntimeError(
            f"the message type {message_type} is not installed. Source the workspace that defines it, "
            "or use --middleware dds with --msgs DIR."
        ) from error


def _fill(message: Any, values: Mapping[str, Any]) -> Any:
    """Set a message's fields from nested dictionaries and lists, and return the message."""
    notations = message.get_fields_and_field_types()
    for name, value in values.items():
        notation = notations[name]
        if isinstance(value, Mapping):
            _fill(getattr(message, name), value)
        elif notation.startswith("sequence<") and "/" in notation:
            item_class = _message_class(re.split("[<,>]", notation)[1].replace("/", "/msg/"))
            setattr(message, name, [_fill(item_class(), item) for item in value])
        elif isinstance(value, bytes):  # rclpy would check each item of anything but an array.
            setattr(message, name, array("B", value))
        elif notation == "octet":
            setattr(message, name, bytes([value]))
        else:
            setattr(message, name, float(value) if notation in ("float", "double") else value)
    return message


def serve(connection: Connection) -> None:
    """Execute the calls of a ``relay.RelayNode`` until it disconnects, and then stop the robot.

    A request is a method name and its arguments. Everything sent back is a kind (result, error or the name of a
    subscribed topic or a service) and a value.
    """
    lock = threading.Lock()
    node: RclpyNode | None = None

    def send(kind: str, value: Any) -> None:
        with lock, suppress(OSError):
            connection.send((kind, value))

    def answer(method: str, arguments: Sequence[Any]) -> Any:
        nonlocal node
        if node is None:
            node = RclpyNode(*arguments)
        elif method == "subscribe":
            topic, message_type, latched, reliable = arguments
            node.subscribe(topic, message_type, partial(send, topic), latched, reliable)
        elif method == "serve":
            node.serve(arguments[0], partial(send, arguments[0]))
        else:
            return getattr(node, method)(*arguments)
        return None

    try:
        with suppress(EOFError, OSError):
            while True:
                request = connection.recv()
                try:
                    send("result", answer(*request))
                except ImportError as error:
                    send("error", f"{sys.executable} cannot import rclpy ({error}). Source ROS 2's setup.bash first.")
                except RuntimeError as error:
                    send("error", str(error))
    finally:
        if node is not None:
            node.close()


if __name__ == "__main__":
    # A service manager signals both processes. This one must outlive the other, whose end closes the connection.
    for number in (signal.SIGINT, signal.SIGTERM, signal.SIGHUP, signal.SIGQUIT):
        signal.signal(number, signal.SIG_IGN)
    serve(Connection(int(sys.argv[1])))

"""The interface to ROS 2, and the choice between its three implementations."""

import logging
import os
from collections.abc import Callable, Collection, Mapping, Sequence
from dataclasses import dataclass
from importlib.util import find_spec
from typing import Any, Literal, Protocol

from dgorl.errors import ConfigurationError, DgorlError

DOMAINS = range(233)
"""Higher domain IDs would need port numbers above 65535."""
SYSTEM_PYTHON = "/usr/bin/python3"
"""The interpreter that ROS 2's binary packages are built for."""

log = logging.getLogger("dgorl.ros2")


class Node(Protocol):
    """A ROS 2 node. Topic names are absolute, and type names look like ``nav_msgs/msg/Odometry``.

    Methods raise RuntimeError if the middleware refuses a request.
    """

    def namespace(self) -> str:
        """Return the node's namespace, after any remapping."""

    def declare_parameters(self, defaults: Mapping[str, Any]) -> dict[str, Any]:
        """Declare read-only ROS parameters and return their values."""

    def topic_names(self) -> list[str]:
        """Return the topics that have been discovered so far."""

    def published_types(self, topics: Collection[str]) -> dict[str, str]:
        """Return the message type of each of these topics that has a publisher."""

    def subscribed_types(self, topic: str) -> list[str]:
        """Return the message types with which a topic has subscribers."""

    def definitions(self, message_type: str) -> dict[str, str]:
        """Return the installed .msg definitions of a type and of all types in it, or nothing if there are none."""

    def subscribe(
        self, topic: str, message_type: str, callback: Callable[[bytes], None], latched: bool, reliable: bool = False
    ) -> None:
        """Pass each CDR-encoded message to ``callback`` in another thread. This replaces an earlier subscription.

        A latched subscription also receives the messages that were published before it existed. A subscription that is
        neither latched nor ``reliable`` uses best effort.
        """

    def advertise(self, topic: str, message_type: str, latched: bool = False) -> None:
        """Create or replace a reliable publisher. A latched one keeps its last message for later subscribers."""

    def stop_at_end(self, topic: str) -> None:
        """Declare a topic of velocity commands. However the node ends, its subscribers get a stop as the last one."""

    def publish(self, topic: str, message: Mapping[str, Any]) -> None:
        """Publish nested field values on an advertised topic. Omitted fields keep their defaults."""

    def serve(self, service: str, callback: Callable[[bytes], None]) -> None:
        """Offer a std_srvs/Trigger service. Each request calls ``callback`` with empty bytes in another thread."""

    def repair_discovery(self, is_needed: Callable[[str], bool]) -> None:
        """Recover if discovery has missed an endpoint on a needed topic. Call this regularly."""

    def close(self) -> None:
        """Leave the ROS domain."""


@dataclass(frozen=True)
class NodeSettings:
    """How to create a node. ``ros_python`` is the interpreter for the relay, and ``ros_arguments`` go to rclpy."""

    name: str
    namespace: str = "/"
    domain: int = 0
    middleware: Literal["auto", "rclpy", "relay", "dds"] = "auto"
    ros_python: str | None = None
    ros_arguments: Sequence[str] = ()


def check_domain(domain: int) -> None:
    """Raise ConfigurationError unless the number is a valid ROS domain."""
    if domain not in DOMAINS:
        raise ConfigurationError(f"the ROS domain must be between 0 and {DOMAINS[-1]}, got {domain}")


def open_node(settings: NodeSettings) -> tuple[str, Node]:
    """Create a node with the best available middleware, and return the middleware's name and the node.

    Raises DgorlError if the node cannot be created.
    """
    check_domain(settings.domain)
    try:
        return _open(settings)
    except RuntimeError as error:
        raise DgorlError(f"cannot create a ROS 2 node in domain {settings.domain}: {error}") from error


def _open(settings: NodeSettings) -> tuple[str, Node]:
    from dgorl.live.ros2.dds_node import DdsNode
    from dgorl.live.ros2.rclpy_node import RclpyNode
    from dgorl.live.ros2.relay import RelayNode

    choice, arguments = settings.middleware, (settings.name, settings.namespace, settings.domain)
    if choice in ("auto", "rclpy"):
        try:
            return "rclpy", RclpyNode(*arguments, settings.ros_arguments)
        except ImportError as error:
            if choice == "rclpy":
                raise DgorlError(f"cannot import rclpy ({error}). Source ROS 2's setup.bash first.") from error
    needs_relay = choice == "relay" or (choice == "auto" and settings.ros_python is not None)
    if needs_relay or (choice == "auto" and os.environ.get("ROS_DISTRO")):
        try:
            return "relay", RelayNode(settings.ros_python or SYSTEM_PYTHON, *arguments, list(settings.ros_arguments))
        except RuntimeError as error:
            if needs_relay:
                raise
            if find_spec("rosless") is None:
                raise RuntimeError(f"{error} If ROS uses another Python, name it with --ros-python.") from error
            log.warning("ROS 2 is sourced but unusable, so the DDS fallback is used", extra={"fields": {"why": error}})
    if settings.ros_arguments:
        raise ConfigurationError("--ros-args needs rclpy. Source ROS 2's setup.bash, or use the ordinary options.")
    return "dds", DdsNode(settings.namespace, settings.domain)

"""The other end of the tests against real rclpy."""

import os
import sys
import threading
from functools import reduce
from typing import Any

import rclpy
from rclpy.executors import SingleThreadedExecutor

from dgorl.live.ros2.rclpy_node import _message_class
from tests.support.ros2.inbox import Inbox
from tests.support.ros2.team import Publish

RELAY_PYTHON = os.environ.get("DGORL_TEST_ROS_PYTHON", sys.executable)
"""Set this variable to try the relay with another interpreter that has rclpy, such as Python 3.10."""


class Partner:
    """An ordinary rclpy node that plays the robot's drivers and controller."""

    def __init__(self, domain: int | None = None) -> None:
        self._context = rclpy.Context()
        self._context.init(args=[], domain_id=domain)
        # Nodes of one name in one process would share a publisher of /rosout, which outlives its node.
        self.node = rclpy.create_node("partner", context=self._context, enable_rosout=False)
        self._executor, self._is_closed = SingleThreadedExecutor(context=self._context), False
        self._executor.add_node(self.node)
        self._thread = threading.Thread(target=self._spin)
        self._thread.start()

    def advertise(self, topic: str, kind: str) -> Publish:
        publisher = self.node.create_publisher(_message_class(kind), topic, 10)

        def publish(values: dict[str, Any]) -> None:
            message = publisher.msg_type()
            for path, value in values.items():
                *parents, name = path.split(".")
                is_time = name in ("stamp", "clock")
                converted = rclpy.time.Time(nanoseconds=value).to_msg() if is_time else value
                setattr(reduce(getattr, parents, message), name, converted)
            publisher.publish(message)

        return publish

    def subscribe(self, topic: str, kind: str) -> Inbox:
        inbox = Inbox()
        self.node.create_subscription(_message_class(kind), topic, inbox.messages.append, 100)
        return inbox

    def close(self) -> None:
        self._is_closed = True
        self._thread.join()
        self._executor.shutdown()
        self.node.destroy_node()
        self._context.shutdown()

    def _spin(self) -> None:
        while not self._is_closed:
            self._executor.spin_once(0.1)

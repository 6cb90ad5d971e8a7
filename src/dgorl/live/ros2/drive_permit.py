"""Publishes a robot's drive permit for Nav2's collision monitor, with its margin to the walls and their status.

The commands of Nav2's controller and of its recoveries all pass that monitor. It replaces them by zero while one of its
sources has no message, or only an old one. The permit is such a source, so a dead node stops the robot too.
"""

from collections.abc import Iterator
from math import inf, sqrt

import numpy as np

from dgorl.geometry.ellipse import major_sigma
from dgorl.live.ros2 import messages, obstacles
from dgorl.live.ros2.middleware import Node
from dgorl.live.ros2.settings import BridgeSettings
from dgorl.live.ros2.speed_limit import SpeedLimiter
from dgorl.occupancy.margin import LEAST_MARGIN
from dgorl.permit.issuer import PermitIssuer
from dgorl.se2 import Array

MARGIN = "std_msgs/msg/Float32"
_DISTANT_POINT = np.array([[obstacles.RING_RADIUS_M, 0.0]])
"""The content of a permit. It lies outside every zone of the monitor."""
_RESPONSES = {"slow": "so it drives slowly", "stop": "so it must stop", "ignore": "so it may touch a wall"}


class PermitPublisher:
    """Publishes what its ``issuer`` decides, on topics that start with ``prefix``. Calls must not overlap."""

    def __init__(self, settings: BridgeSettings, node: Node, prefix: str) -> None:
        self.issuer = PermitIssuer(settings.robot, settings.permit)
        self._settings = settings
        self._node = node
        self._topic = prefix + "drive_permit"
        self._margin_topic = prefix + "margin"
        self._limiter = SpeedLimiter(settings, node)
        self._permit = self.issuer.issue(settings.now(), None, None)
        self._covariance: Array | None = None
        node.advertise(self._topic, obstacles.CLOUD)
        if self._permit.margin is not None:
            node.advertise(self._margin_topic, MARGIN)

    def publish(self, now: float, pose: Array | None, covariance: Array | None) -> None:
        """Renew or revoke the permit at ``now`` seconds, given any world pose (3,) and its covariance (3, 3)."""
        permit = self._permit = self.issuer.issue(now, pose, covariance)
        self._covariance = covariance
        if permit.margin is not None:
            self._node.publish(self._margin_topic, {"data": permit.margin})
        self._limiter.publish(permit.speed_limit, now)
        if permit.may_drive:
            self._send(now)
        else:
            self.revoke()

    def revoke(self) -> None:
        """Publish an expired permit. The monitor keeps only the last one, so that stops sooner than silence would."""
        self._send(0.0)

    def _send(self, stamp: float) -> None:
        header = messages.header(stamp, self._settings.frames.base_of(self._settings.robot))
        self._node.publish(self._topic, obstacles.cloud(header, _DISTANT_POINT))

    def describe(self) -> Iterator[messages.Message]:
        """Yield the entries of the status that explain the last permit."""
        yield self._describe_permit()
        if self._permit.margin is not None:
            yield self._describe_margin(self._permit.margin)

    def _describe_permit(self) -> messages.Message:
        robot = self._settings.robot
        permit = self._permit
        sigma = heading_sigma = inf
        if (covariance := self._covariance) is not None:
            sigma = major_sigma(covariance[0, 0], covariance[0, 1], covariance[1, 1])
            heading_sigma = sqrt(abs(covariance[2, 2]))
        return messages.status_entry(
            f"dgorl/{robot}/localizer/drive_permit",
            robot,
            messages.OK if permit.may_drive else messages.ERROR,
            "the robot may drive" if permit.may_drive else f"the robot must stop, because {permit.reason}",
            stop_reason=permit.stop_reason,
            sigma=f"{sigma:.3f}",
            heading_sigma=f"{heading_sigma:.3f}",
            close_peers=" ".join(permit.close_peers),
        )

    def _describe_margin(self, margin: float) -> messages.Message:
        robot = self._settings.robot
        is_small = self.issuer.has_small_margin
        response = self._settings.permit.small_margin
        if response == "slow" and not self._limiter.is_available:
            response = "ignore"
        small = f"the robot's margin to the walls is below {LEAST_MARGIN:g}, {_RESPONSES[response]}"
        return messages.status_entry(
            f"dgorl/{robot}/localizer/margin",
            robot,
            messages.WARN if is_small else messages.OK,
            small if is_small else "the robot has enough margin to the walls",
            margin=f"{margin:.2f}",
        )

"""Decides whether a robot may drive, and tells Nav2's collision monitor.

The commands of Nav2's controller and of its recoveries all pass that monitor. It replaces them by zero while one of its
sources has no message, or only an old one. The permit is such a source, so a dead node stops the robot too.
"""

from __future__ import annotations

from math import inf, sqrt

import numpy as np

from dgorl.ellipse import major_sigma
from dgorl.estimate import TeamFrameStatus
from dgorl.live.ros2 import messages, obstacles
from dgorl.live.ros2.map_pose import find_world_pose
from dgorl.live.ros2.middleware import Node
from dgorl.live.ros2.settings import BridgeSettings
from dgorl.live.telemetry.report import Report
from dgorl.runtime.backports import StrEnum
from dgorl.se2 import Array
from dgorl.sensing.faults import FIX

LARGEST_HEADING_SIGMA_RAD = 0.5
"""This is about twice the σ of a pose from RViz, with which a robot must be able to start."""
OLDEST_ESTIMATE_S = 5.0
"""The next estimate may be overdue by this long. Odometry bridges that time, but it cannot show a fault."""
SETTLING_S = 2.0
"""For this long after ``moved``, an estimate may still continue the robot's old trajectory."""
_DISTANT_POINT = np.array([[obstacles.RING_RADIUS_M, 0.0]])
"""The content of a permit. It lies outside every zone of the monitor."""


class StopReason(StrEnum):
    """Why a robot must not drive."""

    NONE = "none"
    CARRIED = "carried"
    MOVED = "moved"
    LATE = "late"
    NO_POSE = "no_pose"
    FIX_DISPUTED = "fix_disputed"
    UNCERTAIN = "uncertain"


_EXPLANATIONS = {
    StopReason.CARRIED: "it is carried; call `moved` once it has been put down",
    StopReason.MOVED: "it was moved; set its pose, or report its dock",
    StopReason.LATE: "the agent has no recent estimate; check the agent's log and the CPU load",
    StopReason.NO_POSE: "it has no world pose; set its pose, or report its dock",
    StopReason.FIX_DISPUTED: "the team contradicts its localizer; set its pose",
    StopReason.UNCERTAIN: "its pose is too uncertain; check its odometry, set its pose, or bring a located peer near",
}


class DrivePermit:
    """Permits driving while the σ of the position is at most ``max_sigma`` meters.

    Any thread may call :meth:`note_kidnapping`. Calls of the other methods must not overlap.
    """

    def __init__(self, settings: BridgeSettings, node: Node, topic: str, max_sigma: float) -> None:
        self._settings = settings
        self._node = node
        self._topic = topic
        self._max_sigma = max_sigma
        self._reason = StopReason.NO_POSE
        self._estimate_reason = StopReason.NO_POSE
        self._updated_at: float | None = None
        self._located_at = -inf
        self._moved_at = -inf
        self._is_carried = False
        self._sigma = inf
        self._heading_sigma = inf
        node.advertise(topic, obstacles.CLOUD)

    def take(self, report: Report, *, has_other_localizer: bool) -> None:
        """Note the newest estimate."""
        self._updated_at = report.updated
        if report.updated < self._located_at:  # The clock was set back.
            self._moved_at = min(self._moved_at, report.updated)
            self._located_at = -inf
        if find_world_pose(report) is None:
            self._estimate_reason = StopReason.NO_POSE
            return
        # Without odometry, the estimate only predicts the old trajectory.
        if report.team_frame_status is not TeamFrameStatus.OWN_ODOMETRY_LATE:
            self._located_at = report.stamp
        is_disputed = any(fault.sensor == FIX and fault.robot == report.robot for fault in report.faults)
        self._estimate_reason = StopReason.FIX_DISPUTED if is_disputed and has_other_localizer else StopReason.NONE

    def note_kidnapping(self, *, is_carried: bool) -> None:
        """Note that the robot was picked up, or else put down."""
        self._moved_at = self._settings.now()
        self._is_carried = is_carried

    def publish(self, covariance: Array | None, now: float) -> None:
        """Renew or revoke the permit at ``now`` seconds, given the covariance (3, 3) of the world pose, if any."""
        if covariance is None:
            self._sigma = self._heading_sigma = inf
        else:
            self._sigma = major_sigma(covariance[0, 0], covariance[0, 1], covariance[1, 1])
            self._heading_sigma = sqrt(abs(covariance[2, 2]))
        self._reason = self._find_reason(now)
        # The monitor keeps only the last message, so an expired one stops the robot sooner than silence would.
        stamp = now if self._reason is StopReason.NONE else 0.0
        header = messages.header(stamp, self._settings.frames.base_of(self._settings.robot))
        self._node.publish(self._topic, obstacles.cloud(header, _DISTANT_POINT))

    def describe(self) -> messages.Message:
        """Return the entry of the status that explains the last permit."""
        robot = self._settings.robot
        may_drive = self._reason is StopReason.NONE
        return messages.status_entry(
            f"dgorl/{robot}/localizer/drive_permit",
            robot,
            messages.OK if may_drive else messages.ERROR,
            "the robot may drive" if may_drive else f"the robot must stop, because {_EXPLANATIONS[self._reason]}",
            stop_reason=self._reason,
            sigma=f"{self._sigma:.3f}",
            heading_sigma=f"{self._heading_sigma:.3f}",
        )

    def _find_reason(self, now: float) -> StopReason:
        if self._is_carried:
            return StopReason.CARRIED
        if self._updated_at is not None and abs(now - self._updated_at) > self._settings.period + OLDEST_ESTIMATE_S:
            return StopReason.LATE
        if self._located_at < self._moved_at + SETTLING_S:
            return StopReason.MOVED
        if self._estimate_reason is not StopReason.NONE:
            return self._estimate_reason
        is_certain = self._sigma <= self._max_sigma and self._heading_sigma <= LARGEST_HEADING_SIGMA_RAD
        return StopReason.NONE if is_certain else StopReason.UNCERTAIN

"""What Nav2 expects of a localizer: a transform to ``odom`` that never stops, a latched pose and a permit to drive."""

import threading
from enum import StrEnum
from math import inf

from dgorl import se2
from dgorl.live.ros2 import messages
from dgorl.live.ros2.drive_permit import PermitPublisher
from dgorl.live.ros2.inputs import Inputs
from dgorl.live.ros2.live_map import resolve
from dgorl.live.ros2.map_pose import MapPose, find_world_pose
from dgorl.live.ros2.middleware import Node
from dgorl.live.ros2.odometry_frames import LARGEST_GAP_S
from dgorl.live.ros2.pose_keeper import PoseKeeper
from dgorl.live.ros2.settings import BridgeSettings
from dgorl.live.ros2.team_transform import TeamTransform, find_origin
from dgorl.live.telemetry.report import Report, describe_lateness
from dgorl.logs.bags.mapping import AMCL_TOPIC
from dgorl.measurements import WORLD
from dgorl.se2 import Array

LONGEST_INTERVAL_S = 0.1
RENEWALS = 4
"""The transform is published at least this many times within its tolerance."""
STALLED_PERIODS = 4
"""The updates have stalled after this many periods without an estimate."""
FIRST_ODOMETRY_S = 0.75
"""For this long after the first odometry, an estimate may still lack the motion from while the node was down."""


class TransformSource(StrEnum):
    """What the transform to ``odom`` rests on."""

    NONE = "none"
    """The robot has had no world pose yet, so the transform and ``amcl_pose`` are not published."""
    ESTIMATE = "estimate"
    """Both follow the world pose, even if that is uncertain, disputed or only saved."""
    ODOMETRY = "odometry"
    """The robot has lost its world pose, so the transform stays, except at a reset of ``odom``.

    The covariance grows, and is 10⁶ after a move by hand.
    """
    HELD = "held"
    """The estimate is much less certain than dead reckoning from the last good pose, so the transform stays.

    That lasts for at most 30 s if the team pose is valid. The covariance covers both poses.
    """
    OTHER = "other_localizer"
    """The robot's ``fix`` owns TF, so both are left to that source. The node still reads ``initialpose``."""


_EXPLANATIONS = {
    TransformSource.NONE: "there is no transform yet; set the robot's pose, dock it, or drive it among located peers",
    TransformSource.ESTIMATE: "the transform follows the estimate",
    TransformSource.ODOMETRY: "the transform continues by odometry",
    TransformSource.HELD: "the transform keeps its value, because the estimate is less certain than dead reckoning",
    TransformSource.OTHER: "the source of the fixes publishes the transform",
}


class MapOutputs:
    """Keeps the robot on the map, independently of the agent's updates. Any thread may call its methods.

    Call :meth:`publish_due` at least every ``interval`` seconds. Methods raise RuntimeError if the node does.
    """

    def __init__(
        self, settings: BridgeSettings, node: Node, inputs: Inputs, transform: TeamTransform, prefix: str
    ) -> None:
        self._settings = settings
        self._node = node
        self._inputs = inputs
        self._transform = transform
        self._status_topic = prefix + "status"
        self._permit = PermitPublisher(settings, node, prefix)
        self.interval = min(LONGEST_INTERVAL_S, settings.transform_tolerance / RENEWALS)
        self._lock = threading.Lock()
        self._keeper = PoseKeeper(inputs, settings.motion)
        self._published_at = -inf
        self._reported_at = inf
        self._warned_at = -inf
        self._estimated_at = -inf
        self._moved_at = -inf
        self._pose_topic = resolve(AMCL_TOPIC, settings.namespace)
        fix = settings.bag_map.robots[settings.robot].fix
        # The node must never read its own pose as a fix.
        self._has_pose_topic = fix is None or fix.topic != self._pose_topic
        if self._has_pose_topic:
            node.advertise(self._pose_topic, messages.POSE, latched=True)

    def take(self, report: Report) -> list[messages.Message]:
        """Follow an estimate, and return the entries of the status on the permit and the transform."""
        is_premature = self._estimated_at == -inf and report.stamp < self._inputs.odometry_since + FIRST_ODOMETRY_S
        found = None if is_premature else find_world_pose(report.world_verdict)
        T_odom_ego = self._inputs.odometry_pose(report.robot, report.stamp)
        with self._lock:
            self._reported_at = self._settings.now()
            source = TransformSource.NONE if self._keeper.pose is None else TransformSource.ODOMETRY
            if found is not None and T_odom_ego is not None:
                estimate = MapPose(find_origin(found.pose, T_odom_ego, report.stamp), found.tangent)
                self._estimated_at = report.stamp
                before = self._keeper.pose
                is_followed = self._keeper.offer(estimate, report.team_pose, self._moved_at)
                self._note_correction(before)
                source = TransformSource.ESTIMATE if is_followed else TransformSource.HELD
            if not self._transform.claim():
                source = TransformSource.OTHER
            self._permit.issuer.take(report, report.updated, steers_by_fixes=source is TransformSource.OTHER)
        self.publish_due()
        world = report.peers.get(WORLD)
        cause = "" if report.team_pose is not None else f"team frame: {report.team_frame_status}"
        if cause and world is not None and world.reason:
            cause += f"; {world.reason}"
        late = describe_lateness(report.lateness, is_overloaded=False)
        with self._lock:
            return self._describe(source, "; ".join(filter(None, [cause, late])))

    def _note_correction(self, before: MapPose | None) -> None:
        """Let the permit wait for a transform that has changed. The old ones are dated ahead, and still apply."""
        after = self._keeper.pose
        if before is None or after is None:
            return
        travel = self._inputs.own_travel(before.origin.stamp)
        before = before if travel is None else before.follow(travel, self._settings.motion)
        correction = se2.between(before.origin.T_team_ego, after.origin.T_team_ego)
        delay_s = self._settings.transform_tolerance + self.interval
        self._permit.issuer.note_correction(correction, self._settings.now(), delay_s)

    def note_kidnapping(self, *, is_carried: bool = False) -> None:
        """Make the pose unknown until a later estimate has one, because the robot was picked up or put down."""
        # With the relay, this thread also receives the answer for which the owner of the lock may be waiting.
        self._moved_at = self._settings.now()
        self._permit.issuer.note_kidnapping(self._moved_at, is_carried=is_carried)

    def publish_due(self) -> None:
        """Publish the permit, and the transform and the pose if they are due. Also report stalled updates."""
        owns_transform = not self._inputs.has_other_localizer
        with self._lock:
            now = self._settings.now()
            self._keeper.advance()
            self._publish_permit(now)
            self._warn_if_stalled(now)
            if owns_transform:
                self._publish_transform(now)

    def revoke_permit(self) -> None:
        """Stop the robot at once, because the node ends."""
        with self._lock:
            self._permit.revoke()

    def _publish_permit(self, now: float) -> None:
        if (pose := self._keeper.pose) is None:
            self._permit.publish(now, None, None)
        else:
            self._permit.publish(now, pose.origin.T_team_ego, self._covariance(pose, now))

    def _publish_transform(self, now: float) -> None:
        pose = self._keeper.pose
        if pose is None or abs(now - self._published_at) < self.interval / 2:
            return
        # TF answers only between two transforms, so the first one needs a predecessor.
        is_first = not 0 <= now - self._published_at < inf
        self._transform.publish(pose.origin, now, since=now - LARGEST_GAP_S if is_first else None)
        self._published_at = now
        if self._has_pose_topic:
            self._publish_pose(pose, now)

    def _covariance(self, pose: MapPose, now: float) -> Array:
        if self._estimated_at <= self._moved_at <= now:
            pose = pose.as_unknown()
        return pose.covariance_after(_unseen_seconds(pose, now), self._settings.motion)

    def _publish_pose(self, pose: MapPose, now: float) -> None:
        _, stamp, T_map_ego = pose.origin
        covariance = self._covariance(pose, now)
        header = messages.header(stamp + _unseen_seconds(pose, now), self._settings.frames.team)
        self._node.publish(self._pose_topic, messages.stamped_pose(header, T_map_ego, covariance))

    def _warn_if_stalled(self, now: float) -> None:
        period = self._settings.period
        silent_s = now - self._reported_at
        if silent_s <= STALLED_PERIODS * period or abs(now - self._warned_at) < period:
            return
        self._warned_at = now
        robot = self._settings.robot
        cause = f"the agent has had no estimate for {silent_s:.0f} s"
        source = TransformSource.NONE if self._keeper.pose is None else TransformSource.ODOMETRY
        if self._inputs.has_other_localizer:
            source = TransformSource.OTHER
        agent = messages.status_entry(f"dgorl/{robot}", robot, messages.STALE, cause)
        entries = [agent, *self._describe(source, cause)]
        self._node.publish(self._status_topic, {"header": messages.header(now, ""), "status": entries})

    def _describe(self, source: TransformSource, cause: str) -> list[messages.Message]:
        robot = self._settings.robot
        cause = "" if source is TransformSource.OTHER else cause
        is_good = source in (TransformSource.ESTIMATE, TransformSource.OTHER) and not cause
        text = "; ".join(filter(None, [_EXPLANATIONS[source], cause]))
        level = messages.OK if is_good else messages.WARN
        transform = messages.status_entry(f"dgorl/{robot}/localizer/transform", robot, level, text, source=source)
        return [*self._permit.describe(), transform]


def _unseen_seconds(pose: MapPose, now: float) -> float:
    """Return for how long the odometry has been missing. The usual wait for its next message does not count."""
    age = now - pose.origin.stamp
    return age if age > LARGEST_GAP_S else 0.0

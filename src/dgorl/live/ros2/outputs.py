"""Publish an agent's estimates on ROS 2 topics."""

from math import inf

from dgorl.estimate import PeerEstimate, Status, TeamFrameStatus, TeamPose
from dgorl.estimator.output.chain import UncertainPose
from dgorl.guard.peer_list import PeerList
from dgorl.live.ros2 import messages, obstacles
from dgorl.live.ros2.inputs import Inputs
from dgorl.live.ros2.live_map import TRANSFORMS, resolve
from dgorl.live.ros2.maneuver_topic import ManeuverTopic
from dgorl.live.ros2.map_outputs import MapOutputs
from dgorl.live.ros2.map_peers import place_on_map
from dgorl.live.ros2.map_pose import find_world_pose
from dgorl.live.ros2.middleware import Node
from dgorl.live.ros2.odometry_frames import CLOCK_STEP_S, peer_odom_frame
from dgorl.live.ros2.settings import BridgeSettings, check_ros_names, ros_name
from dgorl.live.ros2.team_transform import TeamTransform, find_origin
from dgorl.live.telemetry.report import Output, Prediction, Report
from dgorl.measurements import WORLD
from dgorl.permit.settings import PADDING_M, PEER_RADIUS_M
from dgorl.runtime.deferred import changed
from dgorl.sensing.lifts import Change

ROBOT_TOPICS = {
    "status": messages.STATUS,
    "markers": messages.MARKERS,
    "team_odometry": messages.ODOMETRY,
    "autopilot_odometry": messages.ODOMETRY,
    "obstacles": obstacles.CLOUD,
    "clearing": obstacles.CLOUD,
}
PEER_TOPICS = {"pose": messages.POSE, "predicted_pose": messages.POSE, "velocity": messages.VELOCITY}


class Outputs:
    """A robot's publishers, whose topics start with ``prefix``. Methods raise RuntimeError if the node does."""

    def __init__(self, settings: BridgeSettings, node: Node, inputs: Inputs) -> None:
        self._settings, self._node, self._inputs = settings, node, inputs
        self.prefix = resolve(f"dgorl/{ros_name(settings.robot)}/", settings.namespace)
        self._frame = settings.frames.team if settings.is_among_anchors else settings.frames.base_of(settings.robot)
        self._odometry_stamp = -inf
        self._tf_topic = resolve(settings.tf_topic, settings.namespace)
        self._peers: list[str] = []
        self._ros_names: set[str] = set()
        self.known_peers = PeerList(settings.permit.find_contact)
        self.team_transform = TeamTransform(settings, node, inputs)
        for name, message_type in ROBOT_TOPICS.items():
            node.advertise(self.prefix + name, message_type)
        self.maneuver = ManeuverTopic(settings, node, self.prefix + "maneuver", self._frame)
        for peer in settings.peers:
            self._add_peer(peer)
        if settings.tf or settings.team_tf:
            node.advertise(self._tf_topic, TRANSFORMS)
        self.map_outputs: MapOutputs | None = None
        if settings.is_localizer:
            self.map_outputs = MapOutputs(settings, node, inputs, self.team_transform, self.prefix)
        inputs.lifts.listeners.append(self._note_kidnapping)

    def publish_estimate(self, report: Report) -> None:
        """Publish all messages that follow from one estimate."""
        report = report.published_at(self._settings.now())
        if self._is_provisional(report.team_pose):
            report = changed(report, team_pose=None, _frame_loss=TeamFrameStatus.NO_REFERENCE)
        further_entries = [] if self.map_outputs is None else self.map_outputs.take(report)
        world_pose = find_world_pose(report.world_verdict) if self._settings.is_localizer else None
        report = changed(report, peers={name: peer for name, peer in report.peers.items() if name != WORLD})
        report = report.without_expired(self._settings.now())
        header = messages.header(report.stamp, self._frame)
        self._publish_maneuver(report)
        for name, peer in report.peers.items():
            self._publish_for_peer(name, "pose", self._peer_pose(header, peer))
            self._publish_for_peer(name, "velocity", messages.peer_velocity(header, peer))
        if self._settings.tf and (transforms := self._transforms(report)):
            self._node.publish(self._tf_topic, {"transforms": transforms})
        self._publish_team_pose(report)
        if not self._settings.is_among_anchors:
            self._publish_obstacles(header, report, world_pose)
        self._node.publish(self.prefix + "markers", messages.markers(header, report, self._settings.anchors))
        lost = obstacles.find_lost_peers(self.known_peers, report.peers)
        status = messages.status(report, self._inputs.skipped(), self._inputs.faults(), lost)
        status["status"] += further_entries
        self._node.publish(self.prefix + "status", status)

    def publish_prediction(self, prediction: Prediction) -> None:
        """Publish the predicted pose of each located peer and of this robot, and its suggested motion."""
        self._publish_maneuver(prediction.without_expired(self._settings.now()))
        header = messages.header(prediction.stamp, self._frame)
        for name, peer in prediction.peers.items():
            if name != WORLD:
                self._publish_for_peer(name, "predicted_pose", self._peer_pose(header, peer))
        if not self._is_provisional(prediction.team_pose):
            self._publish_team_odometry(prediction)

    def close(self) -> None:
        """End the robot's maneuver and its permit."""
        self.maneuver.publish(self._settings.now(), None)
        if self.map_outputs is not None:
            self.map_outputs.revoke_permit()

    def _note_kidnapping(self, change: Change) -> None:
        if not change.is_carried:
            self.known_peers.forget_places()  # Their places were relative to where this robot stood.
        if self.map_outputs is not None:
            self.map_outputs.note_kidnapping(is_carried=change.is_carried)

    def _is_provisional(self, own: TeamPose | None) -> bool:
        """Return whether a pose is in the frame that the team uses only until its fixes begin."""
        return self._settings.expects_fixes and own is not None and own.frame != WORLD

    def _peer_pose(self, header: messages.Message, peer: PeerEstimate) -> messages.Message | None:
        message = messages.peer_pose(header, peer)
        if message is not None:
            complete = messages.in_space if self._settings.is_among_anchors else messages.with_height
            message["pose"] = complete(message["pose"], peer)
        return message

    def _publish_maneuver(self, line: Output) -> None:
        self.maneuver.publish(line.stamp, line.maneuvers.get(self._settings.robot))

    def _publish_team_pose(self, report: Report) -> None:
        """Publish the robot's pose in the team frame, and the transform to ``odom`` that puts its body there."""
        settings, own = self._settings, report.team_pose
        if own is None:
            return
        self._publish_team_odometry(report)
        if not settings.team_tf or settings.is_localizer or not self.team_transform.claim():
            return
        if (T_odom_ego := self._inputs.odometry_pose(report.robot, report.stamp)) is not None:
            self.team_transform.publish(find_origin(own.pose, T_odom_ego, report.stamp), report.updated)

    def _publish_team_odometry(self, line: Output) -> None:
        """Publish the robot's pose in the team frame, unless a prediction has already described a later time."""
        settings, own = self._settings, line.team_pose
        # Only the clock shows that it was set back, because an overloaded agent's estimate can have any age.
        was_set_back = max(settings.now(), line.stamp) <= self._odometry_stamp - CLOCK_STEP_S
        if own is None or (line.stamp <= self._odometry_stamp and not was_set_back):
            return
        self._odometry_stamp, header = line.stamp, messages.header(line.stamp, settings.frames.team)
        odometry = messages.odometry(
            header, settings.frames.base_of(settings.robot), own.pose, line.twist, own.covariance
        )
        odometry["pose"] = messages.in_space(odometry["pose"], own)
        has_gyro = settings.bag_map.robots[settings.robot].imu is not None
        covariance = messages.twist_covariance(line.twist, settings.motion, has_gyro=has_gyro)
        # A twist is in the body frame, whose heading a tag does not know.
        unknown = range(6) if settings.is_among_anchors else messages.SPATIAL_AXES
        odometry["twist"]["covariance"] = messages.with_unknown_axes(covariance, unknown)
        self._node.publish(self.prefix + "team_odometry", odometry)
        self._node.publish(self.prefix + "autopilot_odometry", messages.for_autopilot(odometry, self._inputs.own_z))

    def _publish_obstacles(self, header: messages.Message, report: Report, world_pose: UncertainPose | None) -> None:
        """Publish both clouds, even without any peer, because Nav2 keeps the last one. Beacons are no obstacles."""
        robots = {name: peer for name, peer in report.peers.items() if name not in self._settings.bag_map.beacons}
        self.known_peers.take(changed(report, peers=robots), report.dead_reckoning)
        placed = obstacles.place_peers(self.known_peers, robots)
        peers = [peer if world_pose is None else place_on_map(peer, world_pose.tangent) for _, peer in placed]
        radii = (self._settings.permit.radius_of_peer(name, PADDING_M) for name, _ in placed)
        points = obstacles.obstacle_points(peers, max(radii, default=PEER_RADIUS_M))
        self._node.publish(self.prefix + "obstacles", obstacles.cloud(header, points))
        self._node.publish(self.prefix + "clearing", obstacles.cloud(header, obstacles.clearing_points()))

    def _add_peer(self, peer: str) -> None:
        if ros_name(peer) == ros_name(self._settings.robot) or ros_name(peer) in self._ros_names:
            check_ros_names([self._settings.robot, *self._peers, peer])
        self._ros_names.add(ros_name(peer))
        for name, message_type in PEER_TOPICS.items():
            self._node.advertise(f"{self.prefix}{ros_name(peer)}/{name}", message_type)
        self._peers.append(peer)

    def _publish_for_peer(self, peer: str, name: str, message: messages.Message | None) -> None:
        if peer not in self._peers:
            self._add_peer(peer)
        if message is not None:
            self._node.publish(f"{self.prefix}{ros_name(peer)}/{name}", message)

    def _transforms(self, report: Report) -> list[messages.Message]:
        """Return a transform to the ``odom`` frame of each tracked peer whose odometry is being received.

        TF allows one parent per frame, and a peer's body frame already has one. The ``odom`` frames do not.
        """
        frames, transforms = self._settings.frames, []
        header = messages.header(report.updated, frames.odom_of(report.robot))
        T_odom_ego = self._inputs.odometry_pose(report.robot, report.stamp)
        for name, peer in report.peers.items():
            if T_odom_ego is not None and peer.status == Status.TRACKED and peer.pose is not None:
                T_peerodom_peer = self._inputs.odometry_pose(name, report.stamp)
                if T_peerodom_peer is not None:
                    pose = peer_odom_frame(T_odom_ego, peer.pose, T_peerodom_peer)
                    z = self._find_odom_height(report, name)
                    transforms.append(messages.transform(header, frames.peer_odom_of(name), pose, z))
        return transforms

    def _find_odom_height(self, report: Report, name: str) -> float:
        """Return the z of a peer's ``odom`` frame that puts its body at its height, or 0 if that is unknown."""
        if (z := report.peers[name].z) is None:
            return 0.0
        own, peers = (self._inputs.odometry_height(robot, report.stamp) for robot in (report.robot, name))
        return float(own + z - peers)

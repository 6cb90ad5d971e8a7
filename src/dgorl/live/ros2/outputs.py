"""Publish an agent's estimates on ROS 2 topics."""

from __future__ import annotations

from msgspec.structs import replace

from dgorl.estimate import Status
from dgorl.live.ros2 import messages
from dgorl.live.ros2.inputs import Inputs
from dgorl.live.ros2.live_map import TRANSFORMS, resolve
from dgorl.live.ros2.middleware import Node
from dgorl.live.ros2.odometry_frames import peer_odom_frame
from dgorl.live.ros2.settings import BridgeSettings, check_ros_names, ros_name
from dgorl.live.telemetry.report import Prediction, Report
from dgorl.measurements import WORLD

ROBOT_TOPICS = {"status": messages.STATUS, "markers": messages.MARKERS, "maneuver": messages.VELOCITY}
PEER_TOPICS = {"pose": messages.POSE, "predicted_pose": messages.POSE, "velocity": messages.VELOCITY}


class Outputs:
    """A robot's publishers, whose topics start with ``prefix``. Methods raise RuntimeError if the node does."""

    def __init__(self, settings: BridgeSettings, node: Node, inputs: Inputs) -> None:
        self._settings, self._node, self._inputs = settings, node, inputs
        self.prefix = resolve(f"dgorl/{ros_name(settings.robot)}/", settings.namespace)
        self._frame = settings.frames.base_of(settings.robot)
        self._tf_topic = resolve(settings.tf_topic, settings.namespace)
        self._peers: list[str] = []
        for name, message_type in ROBOT_TOPICS.items():
            node.advertise(self.prefix + name, message_type)
        for peer in settings.peers:
            self._add_peer(peer)
        if settings.tf:
            node.advertise(self._tf_topic, TRANSFORMS)

    def publish_estimate(self, report: Report) -> None:
        """Publish all messages that follow from one estimate."""
        report = replace(report, peers={name: peer for name, peer in report.peers.items() if name != WORLD})
        header = messages.header(report.stamp, self._frame)
        self._publish_maneuver(report)
        for name, peer in report.peers.items():
            self._publish_for_peer(name, "pose", messages.peer_pose(header, peer))
            self._publish_for_peer(name, "velocity", messages.peer_velocity(header, peer))
        if self._settings.tf and (transforms := self._transforms(report)):
            self._node.publish(self._tf_topic, {"transforms": transforms})
        self._node.publish(self.prefix + "markers", messages.markers(header, report))
        self._node.publish(
            self.prefix + "status", messages.status(report, self._inputs.skipped(), self._inputs.faults())
        )

    def publish_prediction(self, prediction: Prediction) -> None:
        """Publish the predicted pose of each located peer, and the motion that is suggested to this robot."""
        self._publish_maneuver(prediction)
        header = messages.header(prediction.stamp, self._frame)
        for name, peer in prediction.peers.items():
            if name != WORLD:
                self._publish_for_peer(name, "predicted_pose", messages.peer_pose(header, peer))

    def _publish_maneuver(self, line: Report | Prediction) -> None:
        """Publish the motion that is suggested to this robot to help localization.

        The topic is silent if there is none, so that a velocity multiplexer can switch back to another input.
        """
        if (move := line.maneuvers.get(self._settings.robot)) is not None:
            self._node.publish(
                self.prefix + "maneuver", messages.maneuver(messages.header(line.stamp, self._frame), move)
            )

    def _add_peer(self, peer: str) -> None:
        check_ros_names([self._settings.robot, *self._peers, peer])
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
        header = messages.header(report.stamp, frames.odom_of(report.robot))
        T_odom_ego = self._inputs.odometry_pose(report.robot, report.stamp)
        for name, peer in report.peers.items():
            if T_odom_ego is not None and peer.status == Status.TRACKED and peer.pose is not None:
                T_peerodom_peer = self._inputs.odometry_pose(name, report.stamp)
                if T_peerodom_peer is not None:
                    pose = peer_odom_frame(T_odom_ego, peer.pose, T_peerodom_peer)
                    transforms.append(messages.transform(header, frames.peer_odom_of(name), pose))
        return transforms

"""What an operator does with a robot, and sees of it."""

from collections import Counter
from math import cos, inf, sin, sqrt
from typing import Any

import numpy as np
from action_msgs.msg import GoalStatus
from diagnostic_msgs.msg import DiagnosticArray
from geometry_msgs.msg import PoseWithCovarianceStamped
from nav2_msgs.action import NavigateToPose, Spin
from nav2_msgs.msg import SpeedLimit
from rclpy.action import ActionClient
from std_msgs.msg import String
from std_srvs.srv import Trigger
from tf2_msgs.msg import TFMessage

from dgorl.live.ros2 import messages
from dgorl.live.ros2.settings import AMCL_TOLERANCE_S
from dgorl.se2 import Array
from tests.ros2.nav2.site import STATIONS
from tests.ros2.partner import Partner
from tests.ros2.test_tutorial import planar
from tests.support.ros2.team import seconds

DISPATCH_S = 0.5
RVIZ_COVARIANCE = np.diag([0.25, 0.25, 0.0, 0.0, 0.0, 0.0685]).ravel()


class Console:
    """Sends a robot from station to station, and repeats a goal that Nav2 rejects or aborts."""

    def __init__(self, name: str, partner: Partner, station: int, *, is_oncoming: bool) -> None:
        self.T_map_odom: Array | None = None
        self.node_time = inf
        """The time on the clock of DGORL's node in seconds, according to its newest transform."""
        self.sigma = 0.0
        """The largest standard deviation of the published position, in meters."""
        self.stop_reason = ""
        self.has_speed_limit = False
        self.aborts: Counter[int] = Counter()
        """The number of aborted goals for each of Nav2's error codes."""
        self.reached: list[tuple[float, float]] = []
        self.spin_request: Any = None
        """The future of the goal's handle, after :meth:`spin`."""
        self.interventions: Counter[str] = Counter()
        """The number of guarded commands for each cause of the guard. An unchanged command has an empty one."""
        self.goals = 0
        """The number of goals that the robot has reached."""
        self._direction = -1 if is_oncoming else 1
        self._station = station + self._direction
        self._request: Any = None
        self._result: Any = None
        self._wants_spin = False
        node = partner.node
        self._navigate = ActionClient(node, NavigateToPose, f"/{name}/navigate_to_pose")
        self._spin = ActionClient(node, Spin, f"/{name}/spin")
        self._services = {
            key: node.create_client(Trigger, f"/{name}/dgorl/{name}/{key}") for key in ("carried", "moved")
        }
        self._set_pose = partner.advertise(f"/{name}/initialpose", messages.POSE)
        node.create_subscription(TFMessage, f"/{name}/tf", self._take_transforms, 100)
        node.create_subscription(DiagnosticArray, f"/{name}/dgorl/{name}/status", self._take_status, 10)
        node.create_subscription(PoseWithCovarianceStamped, f"/{name}/amcl_pose", self._take_pose, 10)
        node.create_subscription(SpeedLimit, f"/{name}/dgorl/{name}/speed_limit", self._take_speed_limit, 10)
        node.create_subscription(String, f"/{name}/dgorl/{name}/guard", self._take_intervention, 10)
        # rclpy can lose the answer to a goal that another thread than its executor's has sent.
        node.create_timer(DISPATCH_S, self._dispatch)

    def click(self, pose: Array) -> None:
        """Set the pose as RViz does."""
        x, y, yaw = pose.tolist()
        fields = {"position.x": x, "position.y": y, "orientation.z": sin(yaw / 2), "orientation.w": cos(yaw / 2)}
        values = {f"pose.pose.{name}": value for name, value in fields.items()}
        self._set_pose({"header.frame_id": "map", "pose.covariance": RVIZ_COVARIANCE, **values})

    def call(self, service: str) -> Any:
        """Call one of DGORL's services, and return the future of its answer."""
        return self._services[service].call_async(Trigger.Request())

    def spin(self) -> None:
        """Ask for the recovery that turns the robot on the spot."""
        self._wants_spin = True

    def _dispatch(self) -> None:
        if self._wants_spin and self.spin_request is None:
            spin = Spin.Goal(target_yaw=1.57)
            spin.time_allowance.sec = 3
            self.spin_request = self._spin.send_goal_async(spin)
        goal = STATIONS[self._station % len(STATIONS)]
        if self._result is not None:
            self._collect_result(goal)
        elif self._request is not None and self._request.done():
            handle = self._request.result()
            self._request = None
            self._result = handle.get_result_async() if handle.accepted else None
        elif self._request is None and self._navigate.server_is_ready():
            message = NavigateToPose.Goal()
            message.pose.header.frame_id = "map"
            message.pose.pose.position.x, message.pose.pose.position.y = goal
            self._request = self._navigate.send_goal_async(message)

    def _collect_result(self, goal: tuple[float, float]) -> None:
        if not self._result.done():
            return
        outcome = self._result.result()
        self._result = None
        if outcome.status == GoalStatus.STATUS_SUCCEEDED:
            self._station += self._direction
            self.goals += 1
            self.reached.append(goal)
        else:
            self.aborts[outcome.result.error_code] += 1

    def _take_transforms(self, message: Any) -> None:
        for each in message.transforms:
            if each.header.frame_id == "map":
                self.T_map_odom = planar(each.transform.translation, each.transform.rotation)
                self.node_time = seconds(each.header) - AMCL_TOLERANCE_S

    def _take_pose(self, message: Any) -> None:
        covariance = np.reshape(message.pose.covariance, (6, 6))[:2, :2]
        self.sigma = sqrt(np.linalg.eigvalsh(covariance)[-1])

    def _take_speed_limit(self, message: Any) -> None:
        self.has_speed_limit = message.speed_limit > 0

    def _take_intervention(self, message: Any) -> None:
        self.interventions[message.data.partition(":")[0]] += 1

    def _take_status(self, message: Any) -> None:
        for entry in message.status:
            self.stop_reason = {pair.key: pair.value for pair in entry.values}.get("stop_reason", self.stop_reason)

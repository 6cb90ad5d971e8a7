"""Reads the poses that an operator sets in RViz, from a bag or a live robot.

A message is dated by its arrival. A pose in a wrong frame is left out and reported.
"""

from collections import Counter
from math import isfinite
from typing import Any

import numpy as np

from dgorl.errors import MeasurementError
from dgorl.io.text import quoted
from dgorl.logs.bags.antennas import frame_of
from dgorl.logs.bags.fix_messages import heading_of
from dgorl.logs.bags.mapping import MAP_FRAME, BagMap
from dgorl.logs.bags.relative import ROS
from dgorl.logs.bags.stamps import seconds
from dgorl.measurements import Fix
from dgorl.sensing.fixes import operator_covariance

INITIAL_POSE = "geometry_msgs/msg/PoseWithCovarianceStamped"


class InitialPoseReader:
    """Converts the messages of the topic that a topic map names as a robot's ``initial_pose``.

    A pose is dated by its arrival, because RViz has another computer's clock or none. As AMCL does, the reader refuses
    any frame but the world's, which is ``frame`` unless the topic map names one. ``skipped`` counts the unusable
    messages by reason. Raises LogError for another message type.
    """

    def __init__(self, bag_map: BagMap, robot: str, kind: str, skipped: Counter[str], frame: str = MAP_FRAME) -> None:
        source = bag_map.robots[robot].initial_pose
        assert source is not None
        if kind != INITIAL_POSE:
            what = f"{source.topic} is a {kind}; name a {INITIAL_POSE} topic, such as RViz's /initialpose"
            raise bag_map.error(f"robots.{robot}.initial_pose", what)
        self._topic = source.topic
        self._frame = (source.frame or frame).lstrip("/")
        self._time_offset = bag_map.robots[robot].time_offset
        self._robot = robot
        self._skipped = skipped

    def read(self, message: Any, arrival_ns: int) -> Fix | None:
        """Return the operator's pose in a message, or None."""
        try:
            return self._convert(message, seconds(arrival_ns) + self._time_offset)
        except MeasurementError as error:
            self._skipped[f"operator's pose on {self._topic}, because {error}"] += 1
            return None

    def _convert(self, message: Any, stamp: float) -> Fix:
        if (frame := frame_of(message).lstrip("/")) != self._frame:
            found = f"its frame is {quoted(frame)}" if frame else "it has no frame"
            remedy = (
                f"set RViz's fixed frame to {quoted(self._frame)}, or give `initial_pose` a `frame` in the topic map"
            )
            raise MeasurementError(f"{found}; {remedy}")
        pose = message.pose.pose
        x = float(pose.position.x)
        y = float(pose.position.y)
        theta = heading_of(pose.orientation, np.eye(4))
        if theta is None or not isfinite(x + y):
            raise MeasurementError("it has NaN or a null quaternion; set the pose again")
        covariance = operator_covariance([float(message.pose.covariance[k]) for k in ROS])
        return Fix(self._robot, stamp, x, y, theta, covariance=covariance, by_operator=True)

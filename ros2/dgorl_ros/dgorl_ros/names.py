"""The ROS names that ``dgorl ros2`` uses. ROS's Python may be unable to import DGORL itself."""

import re


def to_ros_name(robot: str) -> str:
    """Return a robot's name as it appears in the names of topics and nodes."""
    return re.sub(r"^(?=\d)", "_", re.sub(r"\W", "_", robot, flags=re.ASCII))

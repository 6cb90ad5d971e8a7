"""Reads from Nav2's parameters what DGORL's node needs in order to slow the robot at a small margin."""

from __future__ import annotations

from math import hypot, inf
from typing import Any

import yaml

from dgorl_ros.errors import BringupError
from dgorl_ros.names import to_ros_name
from dgorl_ros.nav2_parameters import SECTION, Parameters

DEFAULT_RADIUS_M = 0.1
"""A costmap has this radius if no file gives one."""
SPEED_LIMIT_TOPIC = "speed_limit"
CONTROLLER = "controller_server"
TOP_SPEEDS = ("desired_linear_vel", "max_linear_vel", "vx_max", "max_vel_x", "v_linear_max")
"""The parameter for the speed of Regulated Pure Pursuit before and from Lyrical, MPPI, DWB and Graceful."""

Content = dict[str, dict[str, Parameters]]


def find_radius(content: Content) -> float:
    """Return the radius in meters of the circle around the local costmap's robot. Raises BringupError."""
    costmap = _parameters_of(content, "local_costmap")
    try:
        corners = yaml.safe_load(str(costmap.get("footprint", ""))) or []
        radius = (
            max(hypot(x, y) for x, y in corners) if corners else float(costmap.get("robot_radius", DEFAULT_RADIUS_M))
        )
    except (yaml.YAMLError, TypeError, ValueError):
        radius = inf
    if not 0 < radius < inf:
        remedy = 'write `robot_radius: 0.2`, or `footprint: "[[0.2, 0.2], [0.2, -0.2], [-0.2, 0.0]]"`'
        raise BringupError(f"the local costmap has no valid size of the robot; {remedy} in nav2_params")
    return radius


def limit_speed(content: Content, harmless_speed: float) -> float:
    """Return at most each controller's own speed in m/s, because Nav2 would drive at a limit that exceeds it."""
    parameters = _parameters_of(content, CONTROLLER)
    speeds = [value for name, value in parameters.items() if name.rpartition(".")[2] in TOP_SPEEDS]
    return float(min([harmless_speed, *(each for each in speeds if isinstance(each, (int, float)) and each > 0)]))


def find_limit_topic(content: Content) -> str:
    """Return the topic on which the controller server would take the limits of speed zones and of other nodes."""
    return str(_parameters_of(content, CONTROLLER).get("speed_limit_topic", SPEED_LIMIT_TOPIC))


def limit_topic_of(robot: str) -> str:
    """Return the topic on which DGORL's node passes on the lower of those limits and its own."""
    return f"dgorl/{to_ros_name(robot)}/speed_limit"


def with_limit_topic(content: Content, topic: str) -> Content:
    """Return the parameters with which the controller server takes its speed limit only from this topic."""
    changed = {SECTION: {**_parameters_of(content, CONTROLLER), "speed_limit_topic": topic}}
    return {name: changed if name.endswith(f"/{CONTROLLER}") else each for name, each in content.items()}


def _parameters_of(content: Content, node: str) -> dict[str, Any]:
    return next((each[SECTION] for name, each in content.items() if name.endswith(f"/{node}")), {})

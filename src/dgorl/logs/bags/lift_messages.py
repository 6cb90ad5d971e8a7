"""Reads the evidence of a lift from ROS messages, for bags and for the node alike."""

import re
from collections.abc import Callable, Hashable
from math import inf
from typing import Any, NamedTuple

from dgorl.body_settings import declared_type
from dgorl.configuration import Configuration
from dgorl.logs.bags.fields import Definitions, FieldError, number
from dgorl.logs.bags.mapping import BagMap
from dgorl.logs.bags.message_types import BOOL, KIDNAP_STATUS, WHEEL_DROPS
from dgorl.logs.bags.pose_messages import PoseSample
from dgorl.sensing.height_direction import CLIMB_M

FLAG_FIELDS = {KIDNAP_STATUS: "is_kidnapped", **dict.fromkeys(WHEEL_DROPS, "state")}
"""The field that shows a lift, for the message types of known bases."""
_AUTOPILOT = re.compile(r"/(fmu|mavros|ap)/")


class Flag(NamedTuple):
    """Whether a ``part`` of the robot, such as a wheel, is off the floor."""

    part: Hashable
    is_raised: bool
    is_change: bool = False
    """Whether the base reports only changes, so that a landing proves a lift."""


def flag_reader(bag_map: BagMap, robot: str, definitions: Definitions, kind: str) -> Callable[[Any], Flag]:
    """Return a function that reads the messages of a robot's ``lift``. Raises LogError if they lack its field."""
    source = bag_map.robots[robot].lift
    assert source is not None
    key = f"robots.{robot}.lift"
    path = source.field or {**FLAG_FIELDS, BOOL: "data"}.get(kind)
    if path is None:
        raise bag_map.error(key, f"add `field`, the field of {kind} that is true or not 0 during a lift")
    try:
        value = number(definitions, kind, path)
        # A Kobuki reports the change of one wheel at a time.
        get_part = number(definitions, kind, "wheel").get if kind in WHEEL_DROPS else lambda _: None
    except FieldError as error:
        raise bag_map.error(key, str(error)) from error

    def read(message: Any) -> Flag:
        try:
            values = value.get(message) if value.listed else [value.get(message)]
        except IndexError:  # A list of hazards is empty while there is none.
            values = []
        return Flag(get_part(message), any(abs(each) > 0 for each in values), is_change=kind in WHEEL_DROPS)

    return read


def sees_lifts(bag_map: BagMap, robot: str, configuration: Configuration) -> bool:
    """Return whether a robot has no odometry that a lift makes wrong, as a tag or with an autopilot's or a camera's."""
    source = bag_map.robots[robot].odometry
    if source is None or _AUTOPILOT.search(source.topic):
        return True
    return (source.type or declared_type(configuration, robot)) == "visual_inertial"


class FlightCheck:
    """Recognizes a drone by its measurements. It rolls and pitches whenever it flies, so that shows no lift."""

    def __init__(self) -> None:
        self.is_drone = False
        self._lowest = inf
        self._highest = -inf

    def add_pose(self, sample: PoseSample) -> None:
        """Take a pose of the robot's odometry."""
        if sample.pose is not None:
            self._lowest = min(self._lowest, sample.pose[2])
            self._highest = max(self._highest, sample.pose[2])
            self.is_drone |= self._highest - self._lowest > CLIMB_M

    def add_height(self, z: float) -> None:
        """Take a height in meters that the robot has measured."""
        self.is_drone |= z != 0

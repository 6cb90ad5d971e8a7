"""Finds the body of each member in a team's settings. The odometry type gives the defaults."""

from collections.abc import Mapping
from typing import Any

from dgorl.body import Body
from dgorl.configuration import Configuration, DeclaredType

_WHEELED = Body(climbs=False)
_TYPICAL: Mapping[DeclaredType | None, Body] = {
    "differential": _WHEELED,
    "skid_steer": _WHEELED,
    "gyro_aided": _WHEELED,
    "omnidirectional": _WHEELED._replace(sideways=True),
    "ackermann": _WHEELED._replace(turning_radius=1.0),  # Model cars up to a scale of 1:10 turn more tightly.
}
_PERSON = Body(height=2.0, speed=2.0, sideways=True)
"""A tag is taken to be on a person who walks briskly."""


def declared_type(configuration: Configuration, robot: str) -> DeclaredType | None:
    """Return the odometry type that the configuration declares for a robot, if any."""
    return configuration.odometry.get(robot, configuration.odometry.get("default"))


def stated_body(configuration: Configuration, name: str) -> dict[str, Any]:
    """Return the values that the setting ``bodies`` has for a robot or a tag. Its default applies only to robots."""
    is_tag = declared_type(configuration, name) == "none"
    shared = {} if is_tag else configuration.bodies.get("default", {})
    return {**shared, **configuration.bodies.get(name, {})}


def body_of(configuration: Configuration, name: str) -> Body:
    """Return the body of a robot or a tag."""
    kind = declared_type(configuration, name)
    motion = configuration.motion
    values: dict[str, Any] = {"turn_rate": motion.maximum_turn_rate}
    if kind != "none":
        values["speed"] = motion.maximum_speed
    if configuration.maneuvers.turning_radius is not None:
        values["turning_radius"] = configuration.maneuvers.turning_radius
    if "maximum_speed" in (device := configuration.devices.get(name, {})):
        values["speed"] = device["maximum_speed"]
    typical = _PERSON if kind == "none" else _TYPICAL.get(kind, Body())
    return typical._replace(**values | stated_body(configuration, name))


def find_bodies(configuration: Configuration) -> dict[str, Body]:
    """Return the ``default`` body, and that of each robot or tag that has another."""
    default = body_of(configuration, "default")
    names = sorted({*configuration.odometry, *configuration.devices, *configuration.bodies})
    return {"default": default} | {name: body for name in names if (body := body_of(configuration, name)) != default}


def find_fastest_speed(configuration: Configuration) -> float:
    """Return the top speed in m/s of the team's fastest robot."""
    stated = (body.get("speed", 0.0) for name, body in configuration.bodies.items() if name not in configuration.tags)
    return max([configuration.motion.maximum_speed, *stated])

"""Odometry: its calibration parameters, and the noise model and priors of each odometry type."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, field, replace
from math import inf
from typing import Any

from dgorl.configuration import Configuration, DeclaredType, Motion, supplied_names
from dgorl.estimator.sensors.parameter import ParameterModel

# Wheels that skid report far more than the true turn, both while driving and on the spot.
_TURN = ParameterModel(
    scaled_by="turn_scale", group="turn_scale", settings=("motion.angular_scale",), tail=3.0, tail_odds=(0.02, 0.02)
)
TURN_SCALE_CORRELATION = 0.8
"""The prior correlation of the parts of the two turn scales that all robots share."""

SKID_TURN_SCALE = 0.6
"""A skid-steer robot turns 0.45 to 0.70 of what its wheels report, depending on the ground."""

WALKING_TOP_SPEED = 2.0
"""The default top speed of a tag in m/s, which is a brisk walk."""

CAR_TURNING_RADIUS_M = 1.0
"""The default turning radius of a car. Model cars up to a scale of 1:10 turn more tightly than this."""

PARAMETERS = {
    "speed_scale": ParameterModel(0.05, own=0.05, settings=("motion.linear_scale",), tail=4.0),
    "turn_scale": _TURN._replace(common=0.15, own=0.05),
    "spot_turn_scale": _TURN._replace(common=0.12, own=0.05),
    "turn_asymmetry": ParameterModel(0.05, own=0.03, odds=0.1, scaled_by="turn_scale"),
    "curvature": ParameterModel(0.03, own=0.03, odds=0.3, scaled_by="yaw_rate_bias"),
    "yaw_rate_bias": ParameterModel(own=0.01, odds=0.05),
    # Very slow turns at standstill may be drift. No range observes them, so they only widen the covariance.
    "creep": ParameterModel(own=0.7, odds=inf),
    # At constant speed, a lag and an antenna behind the axle give the same ranges, so they form one group.
    "lag": ParameterModel(0.2, own=0.03, odds=0.3, settings=("motion.lag",)),
    "lever_arm": ParameterModel(0.1, own=0.02, odds=0.3, scaled_by="lag", group="lag"),
    "lever_arm_left": ParameterModel(0.1, own=0.02, odds=0.1, scaled_by="lag"),
}

MOUNTING_PARAMETERS = ("lag", "lever_arm", "lever_arm_left")
"""The parameters that move a robot's sensors relative to its odometry pose."""

MOTION_PARAMETERS = tuple(name for name in PARAMETERS if name not in MOUNTING_PARAMETERS)
"""The parameters that change the motion which a robot's odometry reports."""


@dataclass(frozen=True)
class OdometryModel:
    """What is typical of one odometry type.

    ``motion`` replaces the defaults of the ``motion`` settings. ``prior_factors`` multiply the prior standard
    deviations of the effects that this type lacks. They serve the search and the smoother.
    """

    motion: Mapping[str, float] = field(default_factory=dict)
    prior_factors: Mapping[str, float] = field(default_factory=dict)


def _noise(*, heading: tuple[float, float, float], forward: float, lateral: float) -> dict[str, float]:
    """Return noise rates as ``motion`` settings. ``heading`` is per √s, √rad and √m; the position rates are per √m."""
    names = ("heading_per_second", "heading_per_radian", "heading_per_metre", "forward_per_metre", "lateral_per_metre")
    return dict(zip(names, (*heading, forward, lateral), strict=True))


# Encoders measure the actual motion. Unlike velocity commands, they do not drift at standstill or run ahead of it.
_ENCODERS = {"turn_asymmetry": 0.3, "curvature": 0.25, "yaw_rate_bias": 0.02, "creep": 0.02}
# The turns that a gyro or a camera measures do not depend on the wheels.
_INERTIAL = {"turn_asymmetry": 0.03, "curvature": 0.005, "yaw_rate_bias": 0.05, "creep": 0.1}

_TWO_WHEELS = _noise(heading=(0.001, 0.03, 0.012), forward=0.02, lateral=0.01)

ODOMETRY_MODELS: Mapping[DeclaredType | None, OdometryModel] = {
    None: OdometryModel(),
    "none": OdometryModel(),
    "commanded": OdometryModel(),
    "differential": OdometryModel(_TWO_WHEELS, _ENCODERS),
    "skid_steer": OdometryModel(
        {**_noise(heading=(0.001, 0.1, 0.02), forward=0.035, lateral=0.025), "angular_scale": SKID_TURN_SCALE},
        {**_ENCODERS, "curvature": 0.35},
    ),
    "omnidirectional": OdometryModel(_noise(heading=(0.001, 0.04, 0.016), forward=0.035, lateral=0.05), _ENCODERS),
    "gyro_aided": OdometryModel(_noise(heading=(0.0005, 0.005, 0.0), forward=0.03, lateral=0.025), _INERTIAL),
    "visual_inertial": OdometryModel(_noise(heading=(0.0005, 0.006, 0.003), forward=0.018, lateral=0.018), _INERTIAL),
    # A car's turn follows from its steering angle, whose trim and linkage make it veer and turn unequally.
    "ackermann": OdometryModel(_TWO_WHEELS, {**_ENCODERS, "curvature": 1.0, "turn_asymmetry": 1.0}),
}


def declared_type(configuration: Configuration, robot: str) -> DeclaredType | None:
    """Return the odometry type that the configuration declares for a robot, if any."""
    return configuration.odometry.get(robot, configuration.odometry.get("default"))


def top_speed(configuration: Configuration, name: str) -> float:
    """Return the top speed in m/s of a tag, or of a robot while it has no odometry."""
    is_tag = declared_type(configuration, name) == "none"
    usual = WALKING_TOP_SPEED if is_tag else configuration.motion.maximum_speed
    return configuration.devices.get(name, {}).get("maximum_speed", usual)


def largest_turn_rate(configuration: Configuration, robot: str, speed: float) -> float:
    """Return the turn rate in rad/s that a robot's top turn rate and least turning radius allow at a speed in m/s."""
    if (radius := configuration.maneuvers.turning_radius) is None:
        radius = CAR_TURNING_RADIUS_M if declared_type(configuration, robot) == "ackermann" else 0.0
    return min(configuration.motion.maximum_turn_rate, abs(speed) / radius if radius else inf)


def odometry_model(configuration: Configuration, robot: str) -> OdometryModel:
    """Return the model of a robot's declared odometry type."""
    return ODOMETRY_MODELS[declared_type(configuration, robot)]


def motion_settings(configuration: Configuration, robot: str) -> Motion:
    """Return a robot's motion settings. A setting that the user supplied overrides that of the odometry type."""
    supplied = supplied_names(configuration)
    typical = odometry_model(configuration, robot).motion
    chosen: dict[str, Any] = {name: value for name, value in typical.items() if f"motion.{name}" not in supplied}
    chosen |= {name: value for name, value in configuration.devices.get(robot, {}).items() if name.endswith("_scale")}
    return replace(configuration.motion, **chosen)

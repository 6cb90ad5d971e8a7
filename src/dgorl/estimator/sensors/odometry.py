"""Odometry: its calibration parameters, and the noise model of each odometry type."""

from collections.abc import Mapping
from dataclasses import replace
from math import inf
from typing import Any

from dgorl.body_settings import body_of, declared_type, stated_body
from dgorl.configuration import Configuration, DeclaredType, Motion, supplied_names
from dgorl.estimator.sensors.parameter import ParameterModel
from dgorl.estimator.sensors.statistics import STATISTICS

# Wheels that skid report far more than the true turn, both while driving and on the spot.
_TURN = ParameterModel(group="turn_scale", settings=("motion.angular_scale",), tail=3.0, tail_odds=(0.02, 0.02))
TURN_SCALE_CORRELATION = 0.8
"""The prior correlation of the parts of the two turn scales that all robots share."""

PARAMETERS = {
    "speed_scale": ParameterModel(settings=("motion.linear_scale",), tail=4.0),
    "turn_scale": _TURN,
    "spot_turn_scale": _TURN,
    "turn_asymmetry": ParameterModel(odds=0.1),
    "curvature": ParameterModel(odds=0.3),
    "yaw_rate_bias": ParameterModel(odds=0.05),
    # Very slow turns at standstill may be drift. No range observes them, so they only widen the covariance.
    "creep": ParameterModel(odds=inf),
    # At constant speed, a lag and an antenna behind the axle give the same ranges, so they form one group.
    "lag": ParameterModel(odds=0.3, settings=("motion.lag",)),
    "lever_arm": ParameterModel(odds=0.3, group="lag"),
    "lever_arm_left": ParameterModel(odds=0.1),
}

MOUNTING_PARAMETERS = ("lag", "lever_arm", "lever_arm_left")
"""The parameters that move a robot's sensors relative to its odometry pose."""

MOTION_PARAMETERS = tuple(name for name in PARAMETERS if name not in MOUNTING_PARAMETERS)
"""The parameters that change the motion which a robot's odometry reports."""


def _noise(*, heading: tuple[float, float, float], forward: float, lateral: float) -> dict[str, float]:
    """Return noise rates as ``motion`` settings. ``heading`` is per √s, √rad and √m; the position rates are per √m."""
    names = ("heading_per_second", "heading_per_radian", "heading_per_metre", "forward_per_metre", "lateral_per_metre")
    return dict(zip(names, (*heading, forward, lateral), strict=True))


_TWO_WHEELS = _noise(heading=(0.001, 0.03, 0.012), forward=0.02, lateral=0.01)

TYPICAL_MOTION: Mapping[DeclaredType | None, Mapping[str, float]] = {
    "differential": _TWO_WHEELS,
    "skid_steer": _noise(heading=(0.001, 0.1, 0.02), forward=0.035, lateral=0.025)
    | {"angular_scale": STATISTICS.odometry_models.skidding.typical_turn_scale},
    "omnidirectional": _noise(heading=(0.001, 0.04, 0.016), forward=0.035, lateral=0.05),
    "gyro_aided": _noise(heading=(0.0005, 0.005, 0.0), forward=0.03, lateral=0.025),
    "visual_inertial": _noise(heading=(0.0005, 0.006, 0.003), forward=0.018, lateral=0.018),
    "ackermann": _TWO_WHEELS,
}
"""The values that replace the defaults of the ``motion`` settings for each odometry type."""


def top_speed(configuration: Configuration, name: str) -> float:
    """Return the top speed in m/s of a tag, or of a robot while it has no odometry."""
    return body_of(configuration, name).speed


def motion_settings(configuration: Configuration, robot: str) -> Motion:
    """Return a robot's motion settings. A setting that the user supplied overrides that of the odometry type."""
    supplied = supplied_names(configuration)
    typical = TYPICAL_MOTION.get(declared_type(configuration, robot), {})
    chosen: dict[str, Any] = {name: value for name, value in typical.items() if f"motion.{name}" not in supplied}
    chosen |= {name: value for name, value in configuration.devices.get(robot, {}).items() if name.endswith("_scale")}
    body = stated_body(configuration, robot)
    chosen |= {f"maximum_{name}": body[name] for name in ("speed", "turn_rate") if name in body}
    return replace(configuration.motion, **chosen)


def presumed_turn_scale(configuration: Configuration, robot: str) -> float:
    """Return the turn scale that a robot's odometry type suggests, or 1 if the user has supplied one."""
    is_supplied = "motion.angular_scale" in supplied_names(configuration)
    if is_supplied or "angular_scale" in configuration.devices.get(robot, {}):
        return 1.0
    return TYPICAL_MOTION.get(declared_type(configuration, robot), {}).get("angular_scale", 1.0)

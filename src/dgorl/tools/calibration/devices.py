"""The settings of each single robot and beacon, from the calibration of a smoothed log."""

from collections.abc import Iterator, Mapping, Sequence
from typing import Any, get_args

import numpy as np

from dgorl import se2
from dgorl.body_settings import declared_type
from dgorl.configuration import Configuration, OdometryType
from dgorl.estimate import LearnedParameter, TeamCalibration
from dgorl.estimator.sensors.models import Parameter, prior_covariance
from dgorl.estimator.sensors.odometry import TYPICAL_MOTION
from dgorl.logs.log import Log
from dgorl.measurements import Displacement
from dgorl.se2 import Array
from dgorl.tools.calibration.fit import Fit
from dgorl.tools.calibration.heights import find_learned_offsets
from dgorl.tools.calibration.statistics import Z_95, Value, interval
from dgorl.tools.evaluation.calibrated_settings import RANGE_OFFSET, SETTINGS, Setting

SIDEWAYS_SHARE = 0.25
"""Odometry that reports more of its path as lateral motion than noise can explain is omnidirectional."""


def fit_devices(
    log: Log, calibration: TeamCalibration, configuration: Configuration, rows: Mapping[str, int]
) -> Iterator[Fit]:
    """Yield each device's entry under ``devices`` and its odometry type. ``rows`` counts each one's measurements.

    A setting that the log does not determine keeps its configured value, if it has one.
    """
    offsets = _range_offsets(calibration, configuration)
    height_offsets = find_learned_offsets(log, calibration, configuration)
    for name in sorted(rows):
        found = {
            setting.name: fit_setting(calibration, setting, setting.value_in(configuration, name), name)
            for setting in SETTINGS
            if setting.is_per_robot
        }
        found["range_offset"] = offsets.get(name)
        found["height_offset"] = height_offsets.get(name)
        values = {setting: value for setting, value in found.items() if value is not None}
        others: dict[str, Any] = {k: v for k, v in configuration.devices.get(name, {}).items() if k not in values}
        kind = _odometry_type(log, calibration, name, found["angular_scale"])
        if declared_type(configuration, name) in ("ackermann", "commanded"):  # A calibration cannot show these.
            kind = declared_type(configuration, name)
        if name not in configuration.beacons and (kind := kind or declared_type(configuration, name)):
            others["odometry"] = kind
        if values or others:
            yield Fit("devices", rows[name], values, others, of=name)


def _odometry_type(log: Log, calibration: TeamCalibration, robot: str, angular_scale: Value | None) -> str | None:
    """Return a robot's odometry type, or None if no type fits or the type would claim something unknown.

    Inertial odometry must have been declared. The types of wheels differ in how the robot moves.
    """
    kind = calibration.odometry.get(robot)
    if angular_scale is None:  # A gyro hides the turns of the wheels.
        return None
    skids = angular_scale.value**2 < TYPICAL_MOTION["skid_steer"]["angular_scale"]  # nearer to that than to 1
    # Commanded velocities have the generic noise. Odometry that is quieter, or that skids, comes from wheels.
    if kind == "generic" and (skids or any(p.value < 1.0 for p in calibration.noise if p.robots == (robot,))):
        kind = "differential"
    if kind not in get_args(OdometryType):
        return None
    sideways_share = _sideways_share(log, robot)
    if kind == "visual_inertial" and not sideways_share:  # Good wheels are as quiet, but a camera sees lateral motion.
        kind = "differential"
    if kind in ("gyro_aided", "visual_inertial"):  # These types also promise that straight paths are reported as such.
        curvatures = (p for p in calibration.parameters if p.name == "curvature" and p.robots == (robot,))
        return None if any(abs(p.value) > Z_95 * p.sigma for p in curvatures) else kind
    if sideways_share > SIDEWAYS_SHARE:
        return "omnidirectional"
    return "skid_steer" if skids else kind


def _sideways_share(log: Log, robot: str) -> float:
    """Return the share of a robot's path that its odometry reports as lateral motion."""
    steps = [(m.dx, m.dy, m.dtheta) for m in log.measurements if isinstance(m, Displacement) and m.robot == robot]
    twists = np.abs(se2.log(np.reshape(steps, (-1, 3))))
    return float(twists[:, 1].sum() / max(np.hypot(twists[:, 0], twists[:, 1]).sum(), 1e-9))


def _range_offsets(calibration: TeamCalibration, configuration: Configuration) -> dict[str, Value]:
    """Split the range biases of the pairs among their devices, after taking out the part that all pairs share."""
    rows = [k for k, each in enumerate(calibration.parameters) if each.name == "range_bias" and each.released]
    names = sorted({name for k in rows for name in calibration.parameters[k].robots})
    if len(names) < 3:
        return {}
    pairs = [calibration.parameters[k] for k in rows]
    belongs = np.array([[name in pair.robots for name in names] for pair in pairs], dtype=float)
    split = np.linalg.pinv(belongs) @ (np.eye(len(rows)) - _weights(pairs))
    biases = {name: _combine(calibration, rows, weight) for name, weight in zip(names, split, strict=True)}
    configured = {name: configuration.devices.get(name, {}).get("range_offset", 0.0) for name in names}
    return {name: _correct(RANGE_OFFSET, configured[name], bias) for name, bias in biases.items() if bias is not None}


def fit_setting(
    calibration: TeamCalibration, setting: Setting, configured: float, robot: str | None = None
) -> Value | None:
    """Return a setting, corrected by the inverse-variance weighted mean of its parameters.

    ``robot`` selects those of one robot. Returns None unless the log has at least halved the mean's prior σ.
    """
    parameters = calibration.parameters
    rows = [k for k, p in enumerate(parameters) if p.name in setting.parameters and robot in (None, *p.robots)]
    if not any(parameters[k].released for k in rows):
        return None
    mean = _combine(calibration, rows, _weights([parameters[k] for k in rows]))
    return None if mean is None else _correct(setting, configured, mean)


def _correct(setting: Setting, configured: float, estimate: Value) -> Value:
    low, high = sorted(setting.correct(configured, end) for end in (estimate.low, estimate.high))
    return Value(setting.correct(configured, estimate.value), low, high)


def _weights(parameters: Sequence[LearnedParameter]) -> Array:
    weight = np.array([each.sigma**-2 for each in parameters])
    return np.asarray(weight / weight.sum())


def _combine(calibration: TeamCalibration, rows: Sequence[int], weight: Array) -> Value | None:
    """Return a weighted sum of parameters, unless the log has not halved its prior σ."""
    if calibration.covariance is None:
        return None
    selected = [calibration.parameters[k] for k in rows]
    prior = prior_covariance([Parameter(each.name, each.robots) for each in selected])
    variance = float(weight @ calibration.covariance[np.ix_(rows, rows)] @ weight)
    if not 0.0 < variance <= weight @ prior @ weight / 4:
        return None
    return interval(float(weight @ [each.value for each in selected]), Z_95 * variance**0.5)

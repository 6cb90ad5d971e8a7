"""Reads relative poses: the pose of one robot in the body frame of the robot that observed it."""

from collections import Counter
from collections.abc import Iterator, Sequence
from math import cos, isfinite, sin
from typing import Any

from dgorl.errors import MeasurementError
from dgorl.logs.bags.axes import REP_103
from dgorl.logs.bags.fields import Definitions, FieldError, field
from dgorl.logs.bags.mapping import BagMap, MeasurementRule
from dgorl.logs.bags.pose_messages import spatial_pose_getter
from dgorl.logs.bags.readings import RadioNames, id_sources, rows
from dgorl.measurements import Covariance, RelativePose

ROS = (0, 1, 5, 7, 11, 35)
"""The indices of xx, xy, xθ, yy, yθ and θθ in a row-major 6 × 6 ROS covariance."""


def relative_pose_converter(
    definitions: Definitions, kind: str, topic: str, rule: MeasurementRule, bag: BagMap, skipped: Counter[str]
) -> Any:
    """Return a function that converts a message to relative poses. Raises LogError for a field that does not exist."""
    key = f"{rule.section}.{rule.topic}"
    try:
        place = field(definitions, kind, rule.value)
        pose = spatial_pose_getter(definitions, place.type)
        spread = None if rule.variance is None else field(definitions, kind, rule.variance, whole=True)
    except FieldError as error:
        raise bag.error(key, str(error)) from error
    stated = rule.sigma if isinstance(rule.sigma, tuple) else None
    if (spread is None) == (stated is None):
        raise bag.error(key, "needs either `variance` (a field with a ROS covariance) or `sigma: [x, y, yaw]`")
    each = rows([*id_sources(definitions, kind, topic, rule, bag), place, spread])
    names = RadioNames(bag, skipped, rule.topic)

    def take(message: Any, stamp: float) -> Iterator[RelativePose]:
        for of, to, seen, covariance in each(message):
            robots, at = names.pair(of, to), REP_103.planar(pose(seen))
            if robots is None:
                continue
            if at is None:
                skipped[f"relative pose with NaN or a null quaternion on {rule.topic}"] += 1
                continue
            sigma = _of_sigma(stated) if stated else _of_ros(covariance, at[2])
            try:
                yield RelativePose(*robots, stamp, *at, sigma)
            except MeasurementError as error:
                skipped[f"{error} on {rule.topic}"] += 1

    return take


def _of_sigma(sigma: Sequence[float]) -> Covariance:
    x, y, yaw = sigma
    return x * x, 0.0, 0.0, y * y, 0.0, yaw * yaw


def _of_ros(covariance: Sequence[float], yaw: float) -> Covariance:
    """Rotate a ROS covariance from the observer's axes into the frame of the observed pose: Rᵀ Σ R."""
    xx, xy, xt, yy, yt, tt = (float(covariance[k]) for k in ROS)
    if not isfinite(xx + yy + tt):
        return 0.0, 0.0, 0.0, 0.0, 0.0, 0.0
    c, s = cos(yaw), sin(yaw)
    return (
        c * c * xx + 2 * c * s * xy + s * s * yy,
        c * s * (yy - xx) + (c * c - s * s) * xy,
        c * xt + s * yt,
        s * s * xx - 2 * c * s * xy + c * c * yy,
        c * yt - s * xt,
        tt,
    )

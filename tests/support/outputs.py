"""Builds an agent's outputs from short descriptions. Covariances are given as upper triangles."""

from dataclasses import replace
from typing import Any

import numpy as np

from dgorl.estimate import PeerEstimate, TeamPose, build_estimate
from dgorl.live.telemetry.report import Output, Prediction, Report, read_output


def matrix(upper: Any) -> Any:
    if upper is None or np.ndim(upper) == 2:
        return upper
    xx, xy, xt, yy, yt, tt = upper
    return np.array([[xx, xy, xt], [xy, yy, yt], [xt, yt, tt]], dtype=float)


def peer_of(pose: Any, upper: Any, *values: Any, **named: Any) -> PeerEstimate:
    named["tangent_covariance"] = matrix(named.get("tangent_covariance"))
    return PeerEstimate(None if pose is None else np.array(pose, dtype=float), matrix(upper), *values, **named)


def own_pose(frame: str, pose: Any, upper: Any, tangent: Any, *values: Any, **named: Any) -> TeamPose:
    return TeamPose(frame, np.array(pose, dtype=float), matrix(upper), matrix(tangent), *values, **named)


def report_of(robot: str, stamp: float, peers: dict[str, PeerEstimate], **values: Any) -> Report:
    return build_estimate(Report, robot=robot, stamp=stamp, peers=peers, **values)


def prediction_of(robot: str, stamp: float, peers: dict[str, PeerEstimate], **values: Any) -> Prediction:
    return build_estimate(Prediction, robot=robot, stamp=stamp, peers=peers, **values)


def altered(instance: Any, **values: Any) -> Any:
    """Return a copy with other values, which may include the ``team_frame_status`` of an output."""
    return (
        instance.of(instance, **_own_values(instance) | values)
        if isinstance(instance, Output)
        else replace(instance, **values)
    )


def _own_values(output: Output) -> dict[str, Any]:
    return {name: value for name, value in vars(output).items() if name != "_graph"}


def read_report(line: bytes) -> Report:
    return read_output(Report, line)


def read_prediction(line: bytes) -> Prediction:
    return read_output(Prediction, line)

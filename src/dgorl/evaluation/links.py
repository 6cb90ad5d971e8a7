"""Residual statistics of each link between two robots."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from typing import Any

import numpy as np

from dgorl.estimate import Edge
from dgorl.evaluation.sensors import plural_name
from dgorl.kinds import BY_NAME

OUTLIER_SIGMAS = 4.0
"""A measurement is an outlier if its residual exceeds this many standard deviations."""

REPORTED_OUTLIER_FRACTION = 0.15
"""A link is reported to the user if its fraction of outliers exceeds this."""

MIN_MEASUREMENTS = 20
"""A link with fewer measurements than this is not reported."""

FROM_MAD = 1.4826
"""The standard deviation of a Gaussian, divided by its median absolute deviation."""

UNITS: Mapping[str, tuple[str, str, str]] = {"range": ("m", "long", "short"), "rssi": ("dB", "strong", "weak")}


def links(readings: Iterable[Edge]) -> list[dict[str, Any]]:
    """Return the residual statistics of each pair of robots and kind of measurement, as one dictionary each.

    ``unfit`` is the fraction of outliers, such as NLOS measurements, and ``unfit_error`` is their median error.
    ``error`` and ``sigma`` are the median and the standard deviation of the inliers. Errors are the reported minus the
    expected value after calibration, in meters, dB or radians.
    """
    found: dict[tuple[str, str, str], dict[tuple[str, float], Edge]] = {}
    for edge in readings:
        robot, peer = (edge.a, edge.b) if BY_NAME[edge.kind].directed else sorted((edge.a, edge.b))
        found.setdefault((edge.kind, robot, peer), {})[edge.a, edge.stamp] = edge
    rows = []
    for (kind, robot, peer), edges in sorted(found.items()):
        error = np.array([edge.error for edge in edges.values()])
        is_inlier = np.array([abs(edge.residual) <= OUTLIER_SIGMAS for edge in edges.values()])
        median = float(np.median(error[is_inlier])) if is_inlier.any() else None
        spread = None if median is None else FROM_MAD * float(np.median(np.abs(error[is_inlier] - median)))
        outlier_error = None if is_inlier.all() else float(np.median(error[~is_inlier]))
        rows.append({
            "robot": robot, "peer": peer, "kind": kind, "readings": len(error),
            "unfit": float(np.mean(~is_inlier)), "unfit_error": outlier_error, "error": median, "sigma": spread,
        })  # fmt: skip
    return rows


def describe_outlier_links(rows: Iterable[Mapping[str, Any]]) -> list[str]:
    """Return a sentence for each pair of robots whose measurements have many outliers, given their statistics."""
    found = []
    for row in rows:
        if row["readings"] < MIN_MEASUREMENTS or row["unfit"] <= REPORTED_OUTLIER_FRACTION:
            continue
        subject = f"{plural_name(row['kind'])} between {row['robot']} and {row['peer']}"
        sentence = f"{100 * row['unfit']:.0f} % of the {subject} are outliers"
        if row["kind"] in UNITS:
            unit, more, less = UNITS[row["kind"]]
            sentence += f": {abs(row['unfit_error']):.1f} {unit} too {more if row['unfit_error'] > 0 else less}"
        found.append(sentence)
    return found

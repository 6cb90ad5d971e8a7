"""Positions as a distance and a bearing, which stay useful for steering while an ellipse is already large."""

from __future__ import annotations

from collections.abc import Iterable
from math import atan2, cos, hypot, isfinite, pi, remainder, sin, sqrt, tau
from typing import NamedTuple

from dgorl.se2 import Array

_ANY_DIRECTION = pi**2 / 3
"""The variance of a uniform angle, in rad²."""


class Polar(NamedTuple):
    """A distance in meters and a bearing in radians, with their standard deviations. An unknown value is None."""

    distance: float | None = None
    distance_sigma: float | None = None
    bearing: float | None = None
    bearing_sigma: float | None = None


def to_polar(pose: Array, modes: Iterable[tuple[float, Array, Array, Array | None]]) -> Polar:
    """Return the distance and the bearing of a pose (3,), with their RMS errors over some ``modes``.

    A mode has a probability, a pose, its covariance and, if known, its tangent covariance. The probability that the
    modes leave over is that of any other direction.
    """
    x, y, _ = pose.tolist()
    distance, bearing = hypot(x, y), atan2(y, x)
    total = of_distance = of_bearing = 0.0
    for probability, at, covariance, tangent in modes:
        x, y, theta = at.tolist()
        radius, direction = hypot(x, y), atan2(y, x)
        # The tangent covariance lacks the curvature of the arc, which changes no distance. Its axes are the peer's.
        (xx, xy, _), (_, yy, _), _ = (covariance if tangent is None else tangent).tolist()
        c, s = (f(direction if tangent is None else direction - theta) for f in (cos, sin))
        along = max(c * c * xx + 2 * c * s * xy + s * s * yy, 0.0)
        across = min(max(xx + yy - along, 0.0) / radius**2, _ANY_DIRECTION) if radius**2 else _ANY_DIRECTION
        total += probability
        of_distance += probability * (along + (radius - distance) ** 2)
        of_bearing += probability * (across + remainder(direction - bearing, tau) ** 2)
    if not (total > 0.0 and isfinite(distance + of_distance + of_bearing)):
        return Polar()
    of_bearing += max(1.0 - total, 0.0) * _ANY_DIRECTION
    return Polar(distance, sqrt(of_distance / total), *((bearing, sqrt(of_bearing)) if distance else (None, None)))

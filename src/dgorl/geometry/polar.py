"""Positions as a distance and a bearing, which stay useful for steering while an ellipse is already large."""

from collections.abc import Iterable
from math import atan2, cos, hypot, isfinite, pi, remainder, sin, sqrt, tau
from typing import NamedTuple

from dgorl.se2 import Array

_ANY_DIRECTION = pi**2 / 3
"""The variance of a uniform angle, in rad²."""


class _Doubts(NamedTuple):
    """How often the pose rather than the radio was wrong if they differed by over 1.5 m.

    The first share is that of teams with real radios, which have short outliers. The next two are of the gate's teams.
    """

    shorter_ranges: float
    within_bounds: float
    longer_ranges: float
    without_ranges: float
    """The RMS error of the distances of such poses, as a share of the distance. It applies if no range can show it."""
    unnoticed_bias_m: float
    """The variance per meter from an NLOS bias that the pose has absorbed. A longer link meets more obstacles.

    It is fitted by maximum likelihood to the links that were over 0.5 m too long, in 50 simulated teams among racks and
    36 teams with real radios. Such an NLOS bias lasts, so an average with clear links would not cover it.
    """


# A located pose was too far in only two updates, so its first value is chosen. The zeros are negligible.
_OF_LOCATED = _Doubts(
    shorter_ranges=0.5, within_bounds=0.0, longer_ranges=0.16, without_ranges=0.0, unnoticed_bias_m=0.02
)
_OF_OTHERS = _Doubts(
    shorter_ranges=0.9, within_bounds=0.04, longer_ranges=0.67, without_ranges=0.14, unnoticed_bias_m=0.04
)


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
        angle = direction if tangent is None else direction - theta
        c, s = cos(angle), sin(angle)
        along = max(c * c * xx + 2 * c * s * xy + s * s * yy, 0.0)
        across = min(max(xx + yy - along, 0.0) / radius**2, _ANY_DIRECTION) if radius**2 else _ANY_DIRECTION
        total += probability
        of_distance += probability * (along + (radius - distance) ** 2)
        of_bearing += probability * (across + remainder(direction - bearing, tau) ** 2)
    if not (total > 0.0 and isfinite(distance + of_distance + of_bearing)):
        return Polar()
    of_bearing += max(1.0 - total, 0.0) * _ANY_DIRECTION
    return Polar(distance, sqrt(of_distance / total), *((bearing, sqrt(of_bearing)) if distance else (None, None)))


def check_against_ranges(polar: Polar, bounds: tuple[float, float] | None, *, is_located: bool, is_tag: bool) -> Polar:
    """Return a pose's distance and bearing, allowing for the chance that all hypotheses are wrong.

    ``bounds`` are the shortest and the longest distance that the newest ranges allow on a clear link. An obstacle
    lengthens a range but never shortens it. Ranges that are too short for the pose therefore replace its distance,
    whereas longer ones only widen its standard deviation.

    Ranges that agree may have misled a robot's pose, because the search recognizes an NLOS bias by its start. A tag is
    not found by the search, and its hypotheses include blocked links.
    """
    distance, sigma, bearing, bearing_sigma = polar
    if distance is None or sigma is None:
        return polar
    doubts = _OF_LOCATED if is_located else _OF_OTHERS
    if bounds is None:
        return Polar(distance, hypot(sigma, doubts.without_ranges * distance), bearing, bearing_sigma)
    shortest, longest = bounds
    measured = (shortest + longest) / 2
    gap = distance - measured
    unnoticed = 0.0 if is_tag else doubts.unnoticed_bias_m * min(distance, measured)
    if distance <= longest:
        doubt = doubts.longer_ranges if distance < shortest else doubts.within_bounds
        return Polar(distance, sqrt(sigma**2 + doubt * gap**2 + unnoticed), bearing, bearing_sigma)
    variance = (longest - shortest) ** 2 / 12 + (1.0 - doubts.shorter_ranges) * gap**2 + unnoticed
    if bearing_sigma is not None:  # A wrong pose says nothing about the direction.
        bearing_sigma = sqrt((1.0 - doubts.shorter_ranges) * bearing_sigma**2 + doubts.shorter_ranges * _ANY_DIRECTION)
    return Polar(measured, sqrt(variance), bearing, bearing_sigma)

"""Builds fixes from positions, docks and GNSS coordinates, with the same checks for every way in."""

from __future__ import annotations

import cmath
from collections.abc import Sequence
from dataclasses import replace
from math import cos, hypot, isfinite, sin

import numpy as np
from pymap3d import geodetic2enu

from dgorl.configuration import Configuration
from dgorl.errors import MeasurementError
from dgorl.io.text import nearest, quoted
from dgorl.measurements import Fix

DOCK_SIGMA = (0.05, 0.03)
"""The standard deviations of a robot's pose in a dock, in meters and radians, unless it states others."""
GNSS_SIGMA_M = 2.5
"""The standard deviation of a GNSS position that states none. It is that of a receiver without corrections."""
LARGEST_HEADING = 6.3
"""A larger heading is more than a turn in radians, and may be in degrees."""
FARTHEST_M = 100e3
"""A site is smaller than this. Farther from the origin, the tangent plane would also distort distances."""

NOT_A_NUMBER = "fix whose x or y is empty, NaN or infinite"
NO_SOLUTION = "fix without a GNSS solution"
NO_UNCERTAINTY = "fix whose sigma or covariance is zero, NaN or infinite (state its true uncertainty)"
NEEDS_ORIGIN = "latitude and longitude need the world frame's `origin: [latitude, longitude]` in team.yaml"


def invalid_fix(position: Sequence[float | None], spreads: Sequence[float | None], *, is_gnss: bool) -> str | None:
    """Return why raw values are no fix, or None if they may be one.

    ``position`` is (x, y) or (latitude, longitude). ``spreads`` are the stated standard deviations and variances.
    """
    if any(value is None or not isfinite(value) for value in position):
        return NO_SOLUTION if is_gnss else NOT_A_NUMBER
    if is_gnss and not any(position):  # Receivers report 0° N, 0° E until they have a solution.
        return NO_SOLUTION
    if any(value == 0 or not isfinite(value) for value in spreads if value is not None):
        return NO_UNCERTAINTY
    return None


def variances_of(covariance: Sequence[float] | None) -> tuple[float, ...]:
    """Return the diagonal of an upper triangle with three or six entries, and nothing for any other."""
    match covariance:
        case (xx, _, _, yy, _, tt):
            return xx, yy, tt
        case (xx, _, yy):
            return xx, yy
    return ()


def dock_fix(robot: str, stamp: float, dock: str, configuration: Configuration) -> Fix:
    """Return the fix of a robot that stands in a dock. Raises MeasurementError if the settings lack that dock."""
    if dock not in configuration.docks:
        hint = nearest(dock, configuration.docks) or "; add its pose [x, y, theta] there"
        raise MeasurementError(f"the dock {quoted(dock)} is not under `docks` in team.yaml{hint}")
    return Fix(robot, stamp, *configuration.docks[dock], *DOCK_SIGMA)


def project_gnss(fix: Fix, configuration: Configuration) -> Fix:
    """Convert a fix whose ``x`` is the latitude and whose ``y`` is the longitude, in degrees, to the world frame.

    Its heading and covariance have the axes east and north. Raises MeasurementError if it does not fit the ``origin``.
    """
    if configuration.origin is None:
        raise MeasurementError(NEEDS_ORIGIN)
    given = f"latitude {fix.x:.10g} and longitude {fix.y:.10g}"
    if abs(fix.x) > 90 or abs(fix.y) > 360:
        raise MeasurementError(f"{given} are impossible; give both in decimal degrees, and check their order")
    latitude, longitude, altitude = (*configuration.origin, 0.0)[:3]
    east, north, up = geodetic2enu(fix.x, fix.y, altitude, latitude, longitude, altitude)
    if (distance := hypot(east, north, up)) > FARTHEST_M:
        remedy = "check that `origin` is [latitude, longitude] of this site, and that all are in decimal degrees"
        raise MeasurementError(f"{given} are {distance / 1000:.0f} km from the origin; {remedy}")
    turn = -configuration.origin_yaw
    position = complex(east, north) * cmath.rect(1.0, turn)
    antennas = configuration.gnss_antennas
    return replace(
        fix,
        x=position.real,
        y=position.imag,
        theta=None if fix.theta is None else fix.theta + turn,
        sigma=None if fix.covariance else fix.sigma or GNSS_SIGMA_M,
        covariance=fix.covariance and _rotate_covariance(fix, turn),
        antenna=fix.antenna if any(fix.antenna) else antennas.get(fix.robot, antennas.get("default", fix.antenna)),
    )


def _rotate_covariance(fix: Fix, turn: float) -> tuple[float, ...]:
    xx, xy, xt, yy, yt, tt = fix.full_covariance
    rotation = np.array([[cos(turn), -sin(turn), 0.0], [sin(turn), cos(turn), 0.0], [0.0, 0.0, 1.0]])
    rotated = rotation @ np.array([[xx, xy, xt], [xy, yy, yt], [xt, yt, tt]]) @ rotation.T
    return tuple(rotated[np.triu_indices(2 if fix.theta is None else 3)].tolist())

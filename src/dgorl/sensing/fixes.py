"""Builds fixes from positions, docks and GNSS coordinates, with the same checks for every way in."""

import cmath
import re
from collections.abc import Sequence
from dataclasses import replace
from math import cos, hypot, inf, isfinite, pi, sin

import numpy as np

from dgorl.configuration import Configuration
from dgorl.errors import MeasurementError
from dgorl.io.text import nearest, quoted
from dgorl.measurements import FIX_SIGMA, SMALLEST_SIGMA, Fix

DOCK_SIGMA = (0.05, 0.03)
"""The standard deviations of a robot's pose in a dock, in meters and radians, unless it states others."""
GNSS_SIGMA_M = 2.5
"""The standard deviation of a GNSS position that states none. It is that of a receiver without corrections."""
LARGEST_HEADING = 6.3
"""A larger heading is more than a turn in radians, and may be in degrees."""
FARTHEST_M = 100e3
"""A site is smaller than this. Farther from the origin, the tangent plane would also distort distances."""
LEAST_VARIANCE = SMALLEST_SIGMA**2
"""A smaller variance is a rounded zero, as from a particle filter whose particles all coincide."""
_WORLD_FRAME = re.compile("map|world|earth|utm", re.IGNORECASE)

TOO_FAR = f"fix that is more than {FARTHEST_M / 1000:.0f} km from the origin"
NOT_A_NUMBER = "fix whose x or y is empty, NaN or infinite"
NO_SOLUTION = "fix without a GNSS solution"
NO_UNCERTAINTY = "fix whose sigma or covariance is zero, NaN or infinite (state its true uncertainty)"
NEEDS_ORIGIN = "latitude and longitude need the world frame's `origin: [latitude, longitude]` in team.yaml"


class FarFixError(MeasurementError):
    """GNSS coordinates lie far from the site. One such fix is an outlier, but many show a wrong ``origin``."""


def invalid_fix(position: Sequence[float | None], spreads: Sequence[float | None], *, is_gnss: bool) -> str | None:
    """Return why raw values are no fix, or None if they may be one.

    ``position`` is (x, y) or (latitude, longitude). ``spreads`` are the stated standard deviations and variances.
    """
    if any(value is None or not isfinite(value) for value in position):
        return NO_SOLUTION if is_gnss else NOT_A_NUMBER
    if is_gnss and not any(position):  # Receivers report 0° N, 0° E until they have a solution.
        return NO_SOLUTION
    return None if are_valid_spreads(spreads) else NO_UNCERTAINTY


def are_valid_spreads(spreads: Sequence[float | None]) -> bool:
    """Return whether the standard deviations and variances that a fix states are finite and not zero."""
    return all(value != 0 and isfinite(value) for value in spreads if value is not None)


def round_variances(variances: Sequence[float]) -> list[float]:
    """Return the variances of a ROS message, with 0 for those that are negligible or negative."""
    return [0.0 if value < LEAST_VARIANCE else value for value in variances]


def variances_of(covariance: Sequence[float] | None) -> tuple[float, ...]:
    """Return the diagonal of an upper triangle with three or six entries, and nothing for any other."""
    match covariance:
        case (xx, _, _, yy, _, tt):
            return xx, yy, tt
        case (xx, _, yy):
            return xx, yy
    return ()


def is_drifting_frame(frame: str, odometry_frame: str = "") -> bool:
    """Return whether a frame is that of a robot's odometry, which drifts and has another origin on each robot."""
    name = frame.rpartition("/")[2]
    is_own = bool(name) and frame.lstrip("/") == odometry_frame.lstrip("/")
    return "odom" in name.lower() or (is_own and not _WORLD_FRAME.search(name))


def has_heading(position_variance: float, heading_variance: float, *, is_identity: bool) -> bool:
    """Return whether the orientation of a ROS pose was measured. The variances are 0 if it states none.

    Sources of positions give the heading a variance that is zero or huge, or leave the quaternion at the identity.
    """
    if LEAST_VARIANCE <= heading_variance < pi**2:
        return True
    return position_variance < LEAST_VARIANCE and heading_variance < LEAST_VARIANCE and not is_identity


def gnss_covariance(xx: float, xy: float, yy: float, *, is_known: bool) -> tuple[float, ...] | None:
    """Return a NavSatFix's covariance for east and north, or None if its entries are only placeholders.

    ``is_known`` follows the message's covariance type. Some drivers state a covariance without setting that type, and
    others write zeros or -1.
    """
    return (xx, xy, yy) if is_known or all(LEAST_VARIANCE <= each < inf for each in (xx, yy)) else None


def operator_covariance(upper: Sequence[float | None]) -> tuple[float, ...]:
    """Return the covariance of an operator's pose from the six planar entries of a ROS message.

    Scripts often leave them zero, which AMCL accepts. The default of a fix then replaces that part.
    """
    xx, xy, _, yy, _, tt = (entry or 0.0 for entry in upper)
    if abs(xx) < LEAST_VARIANCE or abs(yy) < LEAST_VARIANCE:
        xx = yy = FIX_SIGMA[0] ** 2
        xy = 0.0
    return xx, xy, 0.0, yy, 0.0, FIX_SIGMA[1] ** 2 if abs(tt) < LEAST_VARIANCE else tt


def are_outliers(far: int, total: int) -> bool:
    """Return whether a recording's ``far`` fixes are left out. If they are most of all, the ``origin`` is wrong."""
    return 2 * far <= total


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
        raise FarFixError(f"{given} are impossible; give both in decimal degrees, and check their order")
    from pymap3d import geodetic2enu  # It takes over 1 MB, which an agent without GNSS can save.

    latitude, longitude, altitude = (*configuration.origin, 0.0)[:3]
    east, north, up = geodetic2enu(fix.x, fix.y, altitude, latitude, longitude, altitude)
    if (distance := hypot(east, north, up)) > FARTHEST_M:
        remedy = "check that `origin` is [latitude, longitude] of this site, and that all are in decimal degrees"
        raise FarFixError(f"{given} are {distance / 1000:.0f} km from the origin; {remedy}")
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

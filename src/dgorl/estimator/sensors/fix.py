"""The prior of the mount of a source of fixes. The tracker estimates that mount and the source's delay."""

from __future__ import annotations

from dgorl.configuration import Configuration
from dgorl.estimator.sensors.statistics import STATISTICS
from dgorl.measurements import Fix


def mount_sigma(fix: Fix, configuration: Configuration) -> float:
    """Return the prior σ in meters of each coordinate of the point that a fix measures. It is 0 if that is exact."""
    if configuration.calibration is not True:
        return 0.0
    has_antenna = not configuration.gnss_antennas.keys().isdisjoint((fix.robot, "default"))
    is_supplied = any(fix.antenna) or (fix.theta is None and has_antenna)
    return STATISTICS.sensors.fix_mount_m * (STATISTICS.supplied_share if is_supplied else 1.0)

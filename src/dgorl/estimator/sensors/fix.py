"""The prior of the mount of a source of fixes. The tracker estimates that mount and the source's delay."""

from dgorl.configuration import Configuration
from dgorl.estimator.sensors.statistics import STATISTICS
from dgorl.measurements import Fix


def mount_sigma(fix: Fix, configuration: Configuration) -> float:
    """Return the prior σ in meters of each coordinate of the point that a fix measures. It is 0 if that is exact."""
    if configuration.calibration is not True:
        return 0.0
    is_supplied = any(fix.antenna) or (fix.theta is None and _has_central_antenna(fix.robot, configuration))
    return STATISTICS.sensors.fix_mount_m * (STATISTICS.supplied_share if is_supplied else 1.0)


def _has_central_antenna(robot: str, configuration: Configuration) -> bool:
    """Return whether the settings put a robot's GNSS antenna at its base. A fix carries any other position itself."""
    antennas = configuration.gnss_antennas
    antenna = antennas.get(robot, antennas.get("default"))
    return configuration.origin is not None and antenna is not None and not any(antenna)

"""The settings of the height offsets. A robot's height is the one that it reports, or zero, plus its offset."""

from dgorl.configuration import Configuration, supplied_names
from dgorl.measurements import WORLD

USUAL_SIGMA_M = 1.5
"""The prior σ of the offset of a robot that reports heights. It suits levels that differ by up to 3 m."""


def configured_offset(configuration: Configuration, name: str) -> float:
    """Return the known part of the height offset of a robot, a beacon or a tag, in meters."""
    return configuration.devices.get(name, {}).get("height_offset", 0.0)


def stated_sigma(configuration: Configuration, name: str) -> float | None:
    """Return the prior σ in meters that the settings give an offset, if any. It is zero for a name that is exempt."""
    if not configuration.calibration or name == WORLD or configuration.odometry.get(name) == "none":
        return 0.0
    if (own := configuration.devices.get(name, {}).get("height_offset_sigma")) is not None:
        return own
    if name in configuration.beacons:
        return 0.0
    return configuration.priors.height_offset if "priors.height_offset" in supplied_names(configuration) else None


def offset_sigma(configuration: Configuration, name: str, *, has_heights: bool) -> float:
    """Return the prior σ of the part that is estimated, in meters. It is zero if no part is."""
    if (stated := stated_sigma(configuration, name)) is not None:
        return stated
    return USUAL_SIGMA_M if has_heights else 0.0


def has_height_offsets(configuration: Configuration) -> bool:
    """Return whether the settings give any height offset a value or a σ."""
    if configuration.priors.height_offset:
        return True
    return any(own.get("height_offset") or own.get("height_offset_sigma") for own in configuration.devices.values())

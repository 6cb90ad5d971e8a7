"""The log-distance path-loss model, and the positions of the robots' antennas."""

from collections.abc import Iterable, Mapping

import numpy as np
from numpy.typing import ArrayLike

from dgorl.configuration import ANTENNA_MARK, Configuration, Place, Radio
from dgorl.se2 import Array
from dgorl.sensing.height_offsets import configured_offset, stated_sigma

MINIMUM_DISTANCE = 0.1
"""Distances are clamped to this many meters, because the model has no meaning in the near field."""

DECADES = 10.0
"""The largest magnitude of the decimal exponent of a distance from RSSI, which thus lies between 10⁻¹⁰ and 10¹⁰ m."""


def antennas_of(configuration: Configuration, robot: str) -> Mapping[str, Place]:
    """Return the positions of a robot's antennas in its own frame, sorted by name.

    The first entry, with an empty name, is used for measurements that name no antenna. It is the mean of all antenna
    positions. A configured height offset raises them all.
    """
    mounted = _mounted_on(configuration, robot)
    if not (offset := configured_offset(configuration, robot)):
        return mounted
    return {name: (x, y, z + offset) for name, (x, y, z) in mounted.items()}


def _mounted_on(configuration: Configuration, robot: str) -> Mapping[str, Place]:
    usual = {} if configuration.odometry.get(robot) == "none" else configuration.antennas  # The default is for robots.
    known = configuration.antennas.get(robot, usual.get("default", (0.0, 0.0, 0.0)))
    places = {"": known} if isinstance(known, tuple) else known
    x, y, z = [sum(axis) / len(places) for axis in zip(*places.values(), strict=True)]
    if robot in configuration.beacons and robot not in configuration.antennas:
        return {"": (0.0, 0.0, z)}  # A beacon's position is that of its antenna, so it takes only the default height.
    return {"": (x, y, z)} | dict(sorted(places.items()))


def needs_origin(configuration: Configuration, *names: str) -> bool:
    """Return whether a position that is measured between some names differs from a range between their antennas."""
    is_off_center = (any(map(any, antennas_of(configuration, name).values())) for name in names)
    has_offset = any(stated_sigma(configuration, name) for name in names)
    return any(is_off_center) or has_offset or any(configuration.odometry.get(name) == "none" for name in names)


def name_devices(configuration: Configuration, names: Iterable[str]) -> list[str]:
    """Return the keys that the setting ``devices`` can have for some names: these, and their named antennas."""
    keys = ((name, antenna) for name in names for antenna in antennas_of(configuration, name))
    return [f"{name}{ANTENNA_MARK}{antenna}" if antenna else name for name, antenna in keys]


def range_to_rssi(distance: ArrayLike, radio: Radio) -> Array:
    """Return the expected RSSI in dBm at distances in meters. Raises ValueError unless they are positive."""
    d = np.asarray(distance, dtype=float)
    if not np.all(d > 0):
        raise ValueError("distance must be positive")
    d = np.maximum(d, MINIMUM_DISTANCE)
    return np.asarray(radio.rssi_at_1m_dbm - 10.0 * radio.path_loss_exponent * np.log10(d))


def distances(rssi_dbm: ArrayLike, rssi_at_1m_dbm: float, exponent: float) -> Array:
    """Return the distances in meters for RSSI values in dBm, given the RSSI at 1 m and the path-loss exponent.

    With noisy RSSI, the result is on average too long by the factor exp(s² / 2), where s = ln(10) σ_dB / (10 η).
    """
    decades = (rssi_at_1m_dbm - np.asarray(rssi_dbm, dtype=float)) / (10.0 * exponent)
    return np.asarray(10.0 ** np.clip(decades, -DECADES, DECADES))

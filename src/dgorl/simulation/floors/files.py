"""Finds and reads the map of a floor."""

from pathlib import Path

from dgorl.io.size_limits import STORED_MAP_BYTES
from dgorl.occupancy.files import read_map
from dgorl.occupancy.grid import OccupancyMap

OFFICE = "office"
"""The name of the floor that comes with DGORL. It measures 30 by 18 m, and has doors of 1.3 m and two of 0.9 m."""


def find_floor(floor: str | Path) -> Path:
    """Return the YAML file of a map, or that of the shipped floor for the name ``office``."""
    return Path(__file__).with_name("office.yaml") if str(floor) == OFFICE else Path(floor)


def read_floor(floor: str | Path) -> OccupancyMap:
    """Return a map that the estimator can use too. Raises LogError or SizeLimitError."""
    site_map = read_map(find_floor(floor))
    STORED_MAP_BYTES.check(site_map.stored_bytes, floor, "remove its noise, or save it at a coarser resolution")
    return site_map

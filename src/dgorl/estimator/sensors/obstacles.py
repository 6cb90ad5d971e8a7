"""The obstacles of a site, and their calibration parameter. ``cpp/dgorl/obstacles/site.hpp`` holds the model."""

from functools import lru_cache

from dgorl import _core
from dgorl.configuration import Configuration, site_map_of
from dgorl.estimator.sensors.parameter import Parameter, ParameterModel
from dgorl.estimator.sensors.statistics import ObstacleStatistics
from dgorl.occupancy.grid import OccupancyMap

OBSTACLE_BIAS = Parameter("obstacle_excess", ())
"""The mean NLOS bias of one obstacle in meters, beyond the typical one."""

PARAMETERS = {OBSTACLE_BIAS.name: ParameterModel()}


def build_site(configuration: Configuration, statistics: ObstacleStatistics) -> _core.Site | None:
    """Return the core's model of the obstacles, or None without a site map."""
    site_map = site_map_of(configuration)
    return None if site_map is None else _measure_site(site_map, statistics)


@lru_cache(maxsize=2)  # Sampling the map's links takes milliseconds, and every factor graph needs the result.
def _measure_site(site_map: OccupancyMap, statistics: ObstacleStatistics) -> _core.Site:
    return _core.Site(statistics, site_map.obstacles)

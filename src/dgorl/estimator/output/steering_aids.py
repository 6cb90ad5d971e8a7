"""What a guard needs beside the poses: the limits of the robots, and the walls nearby."""

from dgorl.configuration import Configuration, site_map_of
from dgorl.estimate import Body, TeamPose
from dgorl.estimator.sensors.odometry import top_speed
from dgorl.measurements import WORLD
from dgorl.occupancy.walls import walls_of


def find_bodies(configuration: Configuration) -> dict[str, Body]:
    """Return the ``default`` limits, and those of each robot or tag that has others."""
    default = Body(configuration.motion.maximum_speed, configuration.motion.maximum_turn_rate)
    speeds = {name: top_speed(configuration, name) for name in sorted({*configuration.tags, *configuration.devices})}
    others = {name: default._replace(speed=speed) for name, speed in speeds.items() if speed != default.speed}
    return {"default": default, **others}


def find_walls(configuration: Configuration, own: TeamPose | None) -> tuple[tuple[float, float], ...]:
    """Return the outline of the site map's walls around a robot, if it has a world pose."""
    site_map = site_map_of(configuration)
    if site_map is None or own is None or own.frame != WORLD:
        return ()
    return walls_of(site_map).find_outline(own.pose[:2])

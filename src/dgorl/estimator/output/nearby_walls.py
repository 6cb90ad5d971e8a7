"""The walls near a robot, which its guard needs beside the poses."""

from dgorl.configuration import Configuration, site_map_of
from dgorl.estimate import TeamPose
from dgorl.measurements import WORLD
from dgorl.occupancy.walls import walls_of


def find_walls(configuration: Configuration, own: TeamPose | None) -> tuple[tuple[float, float], ...]:
    """Return the outline of the site map's walls around a robot, if it has a world pose."""
    site_map = site_map_of(configuration)
    if site_map is None or own is None or own.frame != WORLD:
        return ()
    return walls_of(site_map).find_outline(own.pose[:2])

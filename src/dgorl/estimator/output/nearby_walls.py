"""The walls near a robot, which its guard needs beside the poses."""

from dgorl.body import USUAL_RADIUS_M, Body
from dgorl.configuration import Configuration, site_map_of
from dgorl.estimate import TeamPose
from dgorl.measurements import WORLD
from dgorl.occupancy.walls import OUTLINE_REACH_M, walls_of

_REACTION_S = 1.3
"""A slow base begins to brake this long after an update has shown the wall."""
_FARTHEST_M = 30.0
"""No outline reaches farther, which bounds its cost."""


def find_walls(configuration: Configuration, own: TeamPose | None, body: Body) -> tuple[tuple[float, float], ...]:
    """Return the outline of the site map's walls around a robot with a world pose, as far as it needs to stop."""
    site_map = site_map_of(configuration)
    if site_map is None or own is None or own.frame != WORLD:
        return ()
    stopping_m = body.speed * (configuration.period + _REACTION_S + body.speed / (2 * body.deceleration))
    reach_m = max((body.radius or USUAL_RADIUS_M) + stopping_m, OUTLINE_REACH_M)
    return walls_of(site_map).find_outline(own.pose[:2], min(reach_m, _FARTHEST_M))

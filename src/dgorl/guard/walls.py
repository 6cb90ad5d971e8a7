"""The walls of the site map, which a robot knows only as well as its world pose."""

from cmath import rect

import numpy as np
from msgspec.structs import replace

from dgorl.estimate import Estimate, TeamPose
from dgorl.guard.intervention import InterventionCause
from dgorl.guard.obstacles import Obstacle
from dgorl.guard.points import Points
from dgorl.guard.tuning import TUNING
from dgorl.occupancy.margin import LEAST_MARGIN


def find_walls(estimate: Estimate, own: TeamPose, radius: float, *, has_margin: bool) -> Points:
    """Return the walls of an estimate for a robot with this world pose and radius, with or without its margin."""
    x, y, heading = own.pose.tolist()
    offsets = np.array(estimate.walls) - (x, y)
    positions = (offsets[:, 0] + 1j * offsets[:, 1]) * rect(1.0, -heading)
    walls = Points(InterventionCause.WALL, positions, radius + TUNING.wall_gap_m)
    if not has_margin:
        return walls
    directions = offsets / (np.hypot(*offsets.T)[:, None] + 1e-9)
    sigmas = np.sqrt(np.abs((directions @ own.covariance[:2, :2] * directions).sum(axis=1)))
    margins = TUNING.pose_sigmas * sigmas
    # A robot that is within the margin of one wall may come as close to another, so that it finds the middle.
    intrusion_m = max(float((walls.radius + margins - np.abs(positions)).max()), 0.0)
    return walls._replace(doubts=LEAST_MARGIN * sigmas, margins=np.maximum(margins - intrusion_m, 0.0))


def find_nearest_wall(walls: Points, room_m: float) -> list[Obstacle]:
    """Return the wall whose margin is nearest, if within ``room_m``, so that a robot does not graze it.

    A robot in the middle of a passage has none, because it would be no safer anywhere else.
    """
    if walls.margins is None:
        return []
    distances = np.abs(walls.positions)
    index = int((distances - walls.margins).argmin())
    position = complex(walls.positions[index])
    distance = abs(position)
    radius = walls.radius + float(walls.margins[index])
    is_opposite = np.abs(walls.positions - position) > 2 * walls.radius
    is_in_middle = distances[is_opposite].min(initial=np.inf) < distance + TUNING.middle_m
    if is_in_middle or not 0 < distance < radius + room_m:
        return []
    wall = Obstacle.at(InterventionCause.WALL, None, distance, radius, position / distance, 0.0)
    return [replace(wall, clearance=walls.radius)]

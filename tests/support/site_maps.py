"""Small occupancy maps."""

import numpy as np

from dgorl.occupancy.grid import OCCUPIED, OccupancyMap

RESOLUTION = 0.05


def map_of(*boxes, origin=(0.0, 0.0, 0.0)):
    """Return a map of 20 by 10 m with the obstacles (left, bottom, right, top), in meters from its origin."""
    cells = np.zeros((200, 400), np.uint8)
    for box in boxes:
        left, bottom, right, top = (round(each / RESOLUTION) for each in box)
        cells[bottom:top, left:right] = OCCUPIED
    return OccupancyMap.from_cells(cells, RESOLUTION, origin)

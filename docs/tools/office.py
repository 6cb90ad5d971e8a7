"""Draw the office floor that comes with DGORL. It is no real building."""

import numpy as np
from PIL import Image

from dgorl.occupancy.files import SAVED_SHADES
from dgorl.occupancy.grid import FREE, OCCUPIED, UNKNOWN, Cells
from dgorl.simulation.floors.files import OFFICE, find_floor

RESOLUTION_M = 0.05
MARGIN_M = 0.5
WIDTH_M, HEIGHT_M = 30.0, 18.0
WALL_M = 0.15
DOOR_M, NARROW_DOOR_M = 1.3, 0.9
Box = tuple[float, float, float, float]
"""The left, bottom, right and top in meters."""

ROOMS: list[Box] = [
    *((x, 0.0, x + 5.0, 4.5) for x in (0.0, 5.0, 10.0, 15.0)),
    *((x, 13.5, x + 5.0, HEIGHT_M) for x in (0.0, 5.0)),
    (10.0, 13.5, 20.0, HEIGHT_M),
    (20.0, 0.0, WIDTH_M, HEIGHT_M),
    (8.0, 6.75, 12.5, 11.25),
    (12.5, 6.75, 17.5, 11.25),
]
"""Six offices and a meeting room lie around a corridor, with two stores in its middle and a workshop at its end."""
STAIRWELL: Box = (2.5, 6.75, 8.0, 11.25)
DOORS_ALONG_X = [
    *((x, 4.5, DOOR_M) for x in (3.6, 8.6, 13.6, 18.6)),
    *((x, 13.5, DOOR_M) for x in (8.6, 11.4, 18.6)),
    (3.6, 13.5, NARROW_DOOR_M),
    (10.2, 6.75, NARROW_DOOR_M),
    (15.0, 11.25, DOOR_M),
]
DOORS_ALONG_Y = [(20.0, 5.6, DOOR_M), (20.0, 12.4, DOOR_M)]
FURNITURE: list[Box] = [
    *((x + 0.1, 0.8, x + 1.7, 1.6) for x in (0.0, 5.0, 10.0, 15.0)),
    *((x + 0.1, 16.4, x + 1.7, 17.2) for x in (0.0, 5.0)),
    (13.0, 15.3, 17.0, 16.4),
    *((23.0, y, 28.0, y + 0.8) for y in (2.4, 5.6, 8.8)),
    (24.8, 13.8, 25.2, 14.2),
]


def fill(cells: Cells, box: Box, state: int, grown_m: float = 0.0) -> None:
    edges = np.add(box, [-grown_m, -grown_m, grown_m, grown_m]) + MARGIN_M
    left, bottom, right, top = np.floor(edges / RESOLUTION_M + 0.75).astype(int)
    cells[bottom:top, left:right] = state


def draw() -> Cells:
    shape = [round((side + 2 * MARGIN_M) / RESOLUTION_M) for side in (HEIGHT_M, WIDTH_M)]
    cells = np.full(shape, UNKNOWN, np.uint8)
    for box in ((0.0, 0.0, WIDTH_M, HEIGHT_M), *ROOMS, STAIRWELL):
        fill(cells, box, OCCUPIED, WALL_M / 2)
        fill(cells, box, UNKNOWN if box == STAIRWELL else FREE, -WALL_M / 2)
    for x, y, width in DOORS_ALONG_X:
        fill(cells, (x - width / 2, y - WALL_M, x + width / 2, y + WALL_M), FREE)
    for x, y, width in DOORS_ALONG_Y:
        fill(cells, (x - WALL_M, y - width / 2, x + WALL_M, y + width / 2), FREE)
    for box in FURNITURE:
        fill(cells, box, OCCUPIED)
        fill(cells, box, UNKNOWN, -0.1)  # A lidar does not see inside.
    return cells


if __name__ == "__main__":
    Image.fromarray(SAVED_SHADES[draw()[::-1]]).save(find_floor(OFFICE).with_suffix(".png"), optimize=True)

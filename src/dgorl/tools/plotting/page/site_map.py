"""Turns an occupancy map into the picture that the pages draw."""

from base64 import b64encode
from dataclasses import dataclass
from io import BytesIO
from math import cos, sin
from pathlib import Path

import numpy as np

from dgorl.configuration import Configuration, site_map_of
from dgorl.occupancy.files import read_map
from dgorl.occupancy.grid import UNKNOWN, Cells, OccupancyMap

COLOR, OPACITIES = (128, 136, 144), (0, 36, 230)
"""One gray serves both themes. Its opacity depends on the state."""
MAX_PIXELS = 2000
"""The longer side of the picture has at most this many pixels."""


@dataclass(frozen=True)
class SiteMap:
    """A picture of the site as a data ``url``. Its lower left corner has the pose (x, y, angle) in the world frame."""

    url: str
    x: float
    y: float
    angle: float
    width: float
    height: float


def read_site_map(path: Path) -> SiteMap:
    """Return the picture of the map in a YAML file. Raises LogError or SizeLimitError."""
    return draw_site_map(read_map(path))


def draw_configured_map(configuration: Configuration) -> SiteMap | None:
    """Return the picture of the map that the estimator uses, if there is one."""
    site_map = site_map_of(configuration)
    return None if site_map is None else draw_site_map(site_map)


def draw_site_map(site_map: OccupancyMap) -> SiteMap:
    """Return the picture of a map. Where several cells share a pixel, thin walls remain."""
    cells = site_map.cells()
    rows, columns = (np.flatnonzero((cells != UNKNOWN).any(axis=axis)) for axis in (1, 0))
    # A saved map often has a wide unknown margin, which would make the site look small.
    cells = cells[rows[0] : rows[-1] + 1, columns[0] : columns[-1] + 1]
    factor = -(-max(cells.shape) // MAX_PIXELS)
    pixels = _shrink(cells, factor)
    x, y, angle = site_map.origin
    right = site_map.resolution * int(columns[0])
    up = site_map.resolution * int(rows[0])
    height, width = (site_map.resolution * factor * count for count in pixels.shape)
    x += cos(angle) * right - sin(angle) * up
    y += sin(angle) * right + cos(angle) * up
    return SiteMap(_encode(pixels[::-1]), x, y, angle, width, height)


def _shrink(cells: Cells, factor: int) -> Cells:
    """Return the highest state in each square of ``factor`` × ``factor`` cells."""
    for axis in (0, 1):
        cells = np.maximum.reduceat(cells, np.arange(0, cells.shape[axis], factor), axis=axis)
    return cells


def _encode(pixels: Cells) -> str:
    from PIL import Image

    image = Image.fromarray(np.ascontiguousarray(pixels))
    image.putpalette(COLOR * len(OPACITIES))
    file = BytesIO()
    image.save(file, "PNG", transparency=bytes(OPACITIES))
    return f"data:image/png;base64,{b64encode(file.getvalue()).decode()}"

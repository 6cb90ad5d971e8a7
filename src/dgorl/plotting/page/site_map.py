"""Reads an occupancy map in the format of Nav2's map server, and turns it into the picture that the pages draw."""

from __future__ import annotations

import warnings
from base64 import b64encode
from dataclasses import dataclass
from io import BytesIO
from math import cos, isfinite, sin
from pathlib import Path
from typing import Annotated, Literal

import msgspec
import numpy as np
from numpy.typing import NDArray

from dgorl.errors import LogError, MissingExtraError, pip_install
from dgorl.io import size_limits
from dgorl.io.input_files import read_input
from dgorl.io.yaml_files import PlainYamlError, key_lines, plain_yaml

FREE, UNKNOWN, OCCUPIED = range(3)
"""The states of a cell. Where several cells share a pixel, the highest one is drawn, so thin walls remain."""
COLOR, OPACITIES = (128, 136, 144), (0, 36, 230)
"""One gray serves both themes. Its opacity depends on the state."""
MAX_PIXELS = 2000
"""The longer side of the picture has at most this many pixels."""
REMEDY = "give the YAML file that Nav2's map saver wrote beside the image"

Cells = NDArray[np.uint8]
_Probability = Annotated[float, msgspec.Meta(ge=0.0, le=1.0)]


class _Description(msgspec.Struct, frozen=True):
    """The YAML file of a map. ``origin`` is the pose of the image's lower left corner."""

    image: str
    resolution: Annotated[float, msgspec.Meta(gt=0.0)]
    origin: tuple[float, float, float]
    negate: bool = False
    occupied_thresh: _Probability = 0.65
    free_thresh: _Probability = 0.25
    mode: Literal["trinary", "scale", "raw"] = "trinary"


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
    """Read a map's YAML file and its image. Raises LogError, or MissingExtraError without Pillow."""
    description = _read_description(path)
    shades, is_opaque = _read_image(path.parent / description.image, path)
    cells = np.where(is_opaque, _classify_shades(description)[shades], UNKNOWN).astype(np.uint8)[::-1]
    rows, columns = (np.flatnonzero((cells != UNKNOWN).any(axis=axis)) for axis in (1, 0))
    if not len(rows):
        raise LogError(path, None, "no cell of the map is free or occupied; check `free_thresh` and `occupied_thresh`")
    # A saved map often has a wide unknown margin, which would make the site look small.
    cells = cells[rows[0] : rows[-1] + 1, columns[0] : columns[-1] + 1]
    factor = -(-max(cells.shape) // MAX_PIXELS)
    pixels = _shrink(cells, factor)
    x, y, angle = description.origin
    right = description.resolution * int(columns[0])
    up = description.resolution * int(rows[0])
    height, width = (description.resolution * factor * count for count in pixels.shape)
    x += cos(angle) * right - sin(angle) * up
    y += sin(angle) * right + cos(angle) * up
    if not isfinite(x + y + width + height):
        raise LogError(path, None, f"`resolution` or `origin` is too large; {REMEDY}")
    return SiteMap(_encode(pixels[::-1]), x, y, angle, width, height)


def _read_description(path: Path) -> _Description:
    try:
        content, root = plain_yaml(read_input(path).decode("utf-8-sig"))
    except OSError as error:
        raise LogError(path, None, f"cannot be read: {error.strerror}; {REMEDY}") from error
    except UnicodeDecodeError as error:
        raise LogError(path, None, f"this is not UTF-8 text; {REMEDY}") from error
    except PlainYamlError as error:
        raise LogError(path, error.line, f"{error}; {REMEDY}") from error
    if isinstance(content, dict) and isinstance(content.get("mode"), str):
        content["mode"] = content["mode"].lower()
    lines = dict(key_lines(root, ""))
    try:
        description = msgspec.convert(content, _Description, strict=False)
    except msgspec.ValidationError as error:
        line = next((line for name, line in lines.items() if f"`$.{name}" in str(error)), None)
        raise LogError(path, line, f"this is not an occupancy map: {str(error).replace('$.', '')}; {REMEDY}") from error
    if not all(map(isfinite, description.origin)):
        raise LogError(path, lines["origin"], f"`origin` must be three finite numbers; {REMEDY}")
    return description


def _read_image(path: Path, named_in: Path) -> tuple[Cells, NDArray[np.bool_]]:
    """Return the shade of each pixel from 0 for black to 255, and whether it is opaque."""
    try:
        from PIL import Image
    except ImportError as error:
        raise MissingExtraError(f"a site map needs Pillow: {pip_install('pillow')}") from error
    try:
        with warnings.catch_warnings():
            warnings.simplefilter("ignore", Image.DecompressionBombWarning)  # The size limit is checked next.
            with Image.open(path, formats=("PPM", "PNG", "BMP", "JPEG", "TIFF")) as image:
                size_limits.MAP_CELLS.check(image.width * image.height, path, "save the map at a coarser resolution")
                if image.mode.startswith("I"):  # It has 16 bits.
                    return (np.asarray(image) >> 8).astype(np.uint8), np.ones(image.size[::-1], bool)
                colors = np.asarray(image.convert("RGBA"))
    except (OSError, ValueError, SyntaxError, Image.DecompressionBombError) as error:
        cause = getattr(error, "strerror", None) or "it is damaged, too large, or no PGM, PNG, BMP, JPEG or TIFF file"
        raise LogError(path, None, f"the map's image cannot be read: {cause}; check `image` in {named_in}") from error
    return (colors[..., :3].sum(axis=2, dtype=np.uint16) // 3).astype(np.uint8), colors[..., 3] == 255


def _classify_shades(description: _Description) -> Cells:
    """Return the state that each of the 256 shades stands for."""
    shades = np.arange(256)
    if description.mode == "raw":
        occupancy = np.where(shades <= 100, shades / 100, np.nan)
    else:
        occupancy = shades / 255 if description.negate else 1.0 - shades / 255
    conditions = [occupancy > description.occupied_thresh, occupancy < description.free_thresh]
    return np.select(conditions, [OCCUPIED, FREE], UNKNOWN).astype(np.uint8)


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

"""Reads and writes occupancy maps in the format of Nav2's map server: a YAML file beside an image."""

import os
import re
import warnings
from collections.abc import Iterator
from contextlib import closing
from math import isfinite, isnan
from pathlib import Path, PureWindowsPath
from typing import Annotated, BinaryIO, Literal

import msgspec
import numpy as np

from dgorl.errors import LogError
from dgorl.io import size_limits
from dgorl.io.yaml_files import YamlFile, yaml_text
from dgorl.occupancy.grid import FREE, OCCUPIED, STRIP_ROWS, UNKNOWN, Cells, OccupancyMap

REMEDY = "give the YAML file that Nav2's map saver wrote beside the image"
MAP_FILE = "site_map.yaml"
IMAGE_FILE = "site_map.pgm"
MAP_FILES = (MAP_FILE, IMAGE_FILE)
"""The files of a map that DGORL writes."""
SAVED_SHADES = np.array([254, 205, 0], np.uint8)
"""The shade that Nav2's map saver gives each state."""

_PGM_HEADER = re.compile(rb"P5\s(?:#[^\n]*\n|\s)*(\d{1,9})\s+(\d{1,9})\s+255\s")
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


def read_map(path: Path) -> OccupancyMap:
    """Read a map's YAML file and its image. Raises LogError or SizeLimitError."""
    description = _read_description(path)
    strips = _read_image(_find_image(path.parent, description.image), _classify_shades(description), path)
    site_map = OccupancyMap.from_strips(strips, description.resolution, description.origin, path.absolute())
    if all((strip == UNKNOWN).all() for strip in site_map.strips()):
        raise LogError(path, None, "no cell of the map is free or occupied; check `free_thresh` and `occupied_thresh`")
    if not isfinite(description.resolution * sum(site_map.shape) + sum(map(abs, description.origin))):
        raise LogError(path, None, f"`resolution` or `origin` is too large; {REMEDY}")
    return site_map


def list_map_files(path: Path) -> tuple[Path, ...]:
    """Return a map's YAML file and its image, or nothing if the file is no map."""
    try:
        if path.suffix.lower() not in (".yaml", ".yml") or path.stat().st_size > size_limits.YAML_BYTES.maximum:
            return ()
        return path, _find_image(path.parent, _read_description(path).image)
    except OSError, LogError:
        return ()


def write_map(site_map: OccupancyMap, folder: Path) -> None:
    """Write the ``MAP_FILES`` into a folder. Raises OSError."""
    description = {
        "image": IMAGE_FILE,
        "mode": "trinary",
        "resolution": site_map.resolution,
        "origin": list(site_map.origin),
        "negate": 0,
        "occupied_thresh": 0.65,
        "free_thresh": 0.196,
    }
    shades = SAVED_SHADES[site_map.cells()[::-1]]
    (folder / MAP_FILE).write_text(yaml_text(description), encoding="utf-8")
    (folder / IMAGE_FILE).write_bytes(b"P5\n%d %d\n255\n" % shades.shape[::-1] + shades.tobytes())


def _read_description(path: Path) -> _Description:
    try:
        file = YamlFile(path, allows_duplicates=True)
    except LogError as error:
        raise LogError(path, error.line, f"{error.what}; {REMEDY}") from error
    content = file.data
    if isinstance(content, dict) and isinstance(content.get("mode"), str):
        content["mode"] = content["mode"].lower()
    try:
        description = msgspec.convert(content, _Description, strict=False)
    except msgspec.ValidationError as error:
        line = next((line for name, line in file.lines.items() if f"`$.{name}" in str(error)), None)
        raise LogError(path, line, f"this is not an occupancy map: {str(error).replace('$.', '')}; {REMEDY}") from error
    x, y, yaw = description.origin
    if isnan(yaw):  # The map saver of ROS 1 writes that for a grid without an orientation.
        description = msgspec.structs.replace(description, origin=(x, y, 0.0))
    if not all(map(isfinite, description.origin)):
        raise file.error("origin", f"`origin` must be three finite numbers; {REMEDY}")
    return description


def _find_image(folder: Path, name: str) -> Path:
    """Return the path of a map's image. A map that was copied may still name a folder of its first computer."""
    paths = folder / name, folder / PureWindowsPath(name).name
    return next(filter(os.path.exists, paths), paths[0])


def _read_image(path: Path, states: Cells, named_in: Path) -> Iterator[Cells]:
    """Yield the states of the pixels in strips from the bottom up, given the ``states`` (256,) of the shades."""
    try:
        with path.open("rb") as file:
            header = _PGM_HEADER.match(file.read(4096))
            if header is None:
                yield from _decode_picture(path, states)
            else:
                yield from _decode_pgm(file, header, path, states)
    except (OSError, ValueError, SyntaxError) as error:
        cause = getattr(error, "strerror", None) or "it is damaged, too large, or no PGM, PNG, BMP, JPEG or TIFF file"
        raise LogError(path, None, f"the map's image cannot be read: {cause}; check `image` in {named_in}") from error


def _plan_strips(rows: int, columns: int, path: Path) -> list[tuple[int, int]]:
    """Return the first row and the end of each strip of an image, from the bottom up."""
    size_limits.MAP_CELLS.check(rows * columns, path, "save the map at a coarser resolution")
    if rows * columns == 0:
        raise ValueError("the image is empty")
    return [(max(bottom - STRIP_ROWS, 0), bottom) for bottom in range(rows, 0, -STRIP_ROWS)]


def _decode_pgm(file: BinaryIO, header: re.Match[bytes], path: Path, states: Cells) -> Iterator[Cells]:
    """Decode the map saver's usual format. That spares an agent the memory of an image library."""
    columns = int(header[1])
    for top, bottom in _plan_strips(int(header[2]), columns, path):
        file.seek(header.end() + top * columns)
        shades = np.frombuffer(file.read((bottom - top) * columns), np.uint8).reshape(bottom - top, columns)
        yield states[shades[::-1]]


def _decode_picture(path: Path, states: Cells) -> Iterator[Cells]:
    from PIL import Image

    with warnings.catch_warnings():
        warnings.simplefilter("ignore", Image.DecompressionBombWarning)  # The size limit is checked next.
        try:
            image = Image.open(path, formats=("PPM", "PNG", "BMP", "JPEG", "TIFF"))
        except Image.DecompressionBombError as error:
            raise ValueError("the image is too large") from error
        with closing(image):
            for top, bottom in _plan_strips(image.height, image.width, path):
                strip = image.crop((0, top, image.width, bottom))
                if image.mode.startswith("I"):  # It has 16 bits.
                    yield states[(np.asarray(strip)[::-1] >> 8).astype(np.uint8)]
                    continue
                colors = np.asarray(strip.convert("RGBA"))[::-1]
                shades = colors[..., :3].sum(axis=2, dtype=np.uint16) // 3
                yield np.where(colors[..., 3] == 255, states[shades], np.uint8(UNKNOWN))


def _classify_shades(description: _Description) -> Cells:
    """Return the state that each of the 256 shades stands for."""
    shades = np.arange(256)
    if description.mode == "raw":
        occupancy = np.where(shades <= 100, shades / 100, np.nan)
    else:
        occupancy = shades / 255 if description.negate else 1.0 - shades / 255
    conditions = [occupancy > description.occupied_thresh, occupancy < description.free_thresh]
    states = np.select(conditions, [OCCUPIED, FREE], UNKNOWN).astype(np.uint8)
    # The map saver's default `free_thresh` makes its own shade for unknown cells free, which would hollow out racks.
    gray = SAVED_SHADES[UNKNOWN]
    if description.mode == "trinary" and states[gray] == FREE:
        states[gray] = UNKNOWN
    return states

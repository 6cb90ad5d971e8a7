"""Reads and writes terrain.npz, the elevation map that only the terrain-relative navigation baseline uses."""

import io
import zipfile
import zlib
from math import prod
from pathlib import Path

import numpy as np

from dgorl.errors import LogError, MeasurementError
from dgorl.io.size_limits import TERRAIN_CELLS
from dgorl.logs.elevation import Terrain
from dgorl.se2 import Array

ARRAYS = ("x", "y", "height")


def read_terrain(path: Path) -> Terrain:
    """Read an elevation map from an .npz file with the arrays x, y and height. Raises LogError."""
    try:
        with zipfile.ZipFile(path) as archive:
            x, y, height = (_read_array(path, archive, name) for name in ARRAYS)
    except (OSError, ValueError, EOFError, zipfile.BadZipFile, zlib.error) as error:
        raise LogError(path, None, f"not an .npz file of NumPy arrays: {error}") from error
    try:
        return Terrain(x, y, height)
    except MeasurementError as error:
        raise LogError(path, None, str(error)) from error


def terrain_bytes(terrain: Terrain) -> bytes:
    """Return the content of an elevation map's .npz file. The same map always gives the same bytes."""
    buffer = io.BytesIO()
    np.savez(buffer, x=terrain.x, y=terrain.y, height=terrain.height)
    return buffer.getvalue()


def _read_array(path: Path, archive: zipfile.ZipFile, name: str) -> Array:
    """Read one array, after its header has shown that it holds numbers and is not too large."""
    if f"{name}.npy" not in archive.namelist():
        raise LogError(path, None, f"holds no array `{name}`; an elevation map has x, y and height")
    with archive.open(f"{name}.npy") as file:
        is_version_1 = np.lib.format.read_magic(file) == (1, 0)
        read_header = np.lib.format.read_array_header_1_0 if is_version_1 else np.lib.format.read_array_header_2_0
        shape, _, dtype = read_header(file)
        if dtype.kind not in "iuf":
            raise LogError(path, None, f"array `{name}` must hold numbers, got {dtype}")
        if problem := TERRAIN_CELLS.problem(prod(shape)):
            raise LogError(path, None, f"{problem}; use a coarser grid")
        file.seek(0)
        return np.lib.format.read_array(file, allow_pickle=False).astype(float)

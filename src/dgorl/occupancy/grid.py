"""An occupancy map as a value, which settings, journals and logs can hold."""

from __future__ import annotations

import zlib
from _blake2 import blake2b  # Importing hashlib would load a second copy of OpenSSL.
from base64 import b64decode, b64encode
from collections.abc import Mapping
from functools import cached_property
from math import isfinite
from pathlib import Path
from typing import Annotated, Any

import msgspec
import numpy as np
from numpy.typing import NDArray

from dgorl import _core, se2
from dgorl.errors import ConfigurationError
from dgorl.io.size_limits import MAP_CELLS

FREE, UNKNOWN, OCCUPIED = range(3)
"""The states of a cell."""

Cells = NDArray[np.uint8]


class _Content(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """The stored form of a map. ``cells`` has one byte for each cell, compressed by zlib and encoded in base64."""

    resolution: Annotated[float, msgspec.Meta(gt=0.0)]
    origin: tuple[float, float, float]
    rows: Annotated[int, msgspec.Meta(gt=0)]
    columns: Annotated[int, msgspec.Meta(gt=0)]
    cells: str


class OccupancyMap:
    """A grid of square cells with the side ``resolution`` in meters. Maps with the same content are equal.

    ``origin`` is the world pose (x, y, angle) of its lower left corner. ``file`` is the YAML file from which it was
    read, or None if it came from a journal or a simulation.
    """

    def __init__(self, content: _Content, file: Path | None = None) -> None:
        self._content = content
        self.resolution = content.resolution
        self.origin = content.origin
        self.file = file

    @classmethod
    def from_cells(
        cls, cells: Cells, resolution: float, origin: tuple[float, float, float], file: Path | None = None
    ) -> OccupancyMap:
        """Return the map with these states (rows, columns). The first row has the least y."""
        compressor = zlib.compressobj()
        compressed = b"".join(compressor.compress(row.tobytes()) for row in cells) + compressor.flush()
        rows, columns = cells.shape
        return cls(_Content(resolution, origin, rows, columns, b64encode(compressed).decode()), file)

    @classmethod
    def from_data(cls, data: Mapping[str, Any]) -> OccupancyMap:
        """Restore the result of :meth:`as_data`. Raises ConfigurationError if it is damaged."""
        try:
            content = msgspec.convert(dict(data), _Content)
            if problem := MAP_CELLS.problem(content.rows * content.columns):
                raise ValueError(problem)
            restored = cls(content)
            if restored.cells().max() > OCCUPIED or not isfinite(content.resolution + sum(content.origin)):
                raise ValueError("a value is out of range")
        except (msgspec.ValidationError, ValueError, zlib.error) as error:
            what = f"`site_map` is neither a path nor an intact stored map: {error}"
            raise ConfigurationError(f"{what}; give the path of the map's YAML file") from error
        return restored

    def as_data(self) -> dict[str, Any]:
        """Return the whole map as plain data, for YAML and JSON."""
        return {**msgspec.structs.asdict(self._content), "origin": list(self.origin)}

    def cells(self) -> Cells:
        """Return the states (rows, columns). The first row has the least y."""
        cells = np.empty((self._content.rows, self._content.columns), np.uint8)
        decompressor = zlib.decompressobj()
        rest = b64decode(self._content.cells)
        for part in np.array_split(cells, 16):  # One call would need twice the map's memory.
            if part.size:
                part[:] = np.frombuffer(decompressor.decompress(rest, part.size), np.uint8).reshape(part.shape)
                rest = decompressor.unconsumed_tail
        return cells

    def are_free(self, positions: se2.Array) -> NDArray[np.bool_]:
        """Return which world positions (N, 2) lie in a free cell of the grid."""
        cells = self.cells()
        at = se2.transform(se2.inverse(np.array(self.origin)), positions) / self.resolution
        is_inside = ((at >= 0) & (at < cells.shape[::-1])).all(axis=1)
        columns, rows = at[is_inside].astype(int).T
        is_free = np.zeros(len(positions), bool)
        is_free[is_inside] = cells[rows, columns] == FREE
        return is_free

    @property
    def stored_bytes(self) -> int:
        """The size of the map in a journal."""
        return len(self._content.cells)

    @cached_property
    def digest(self) -> str:
        """A short hash of the content, which does not depend on the file's name or format."""
        cells = self.cells()
        digest = blake2b(np.array([self.resolution, *self.origin, *cells.shape], "<f8").tobytes(), digest_size=6)
        digest.update(cells.data)
        return digest.hexdigest()

    @cached_property
    def obstacles(self) -> _core.ObstacleGrid:
        """The obstacles in the core."""
        return _core.ObstacleGrid(self.cells(), self.resolution, self.origin)

    def __eq__(self, other: object) -> bool:
        return isinstance(other, OccupancyMap) and self.digest == other.digest

    def __hash__(self) -> int:
        return hash(self.digest)

    def __reduce__(self) -> tuple[type[OccupancyMap], tuple[_Content, Path | None]]:
        return type(self), (self._content, self.file)

    def __repr__(self) -> str:
        return f"OccupancyMap({self.file or self.digest})"

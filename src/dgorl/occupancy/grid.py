"""An occupancy map as a value, which settings, journals and logs can hold."""

import zlib
from _blake2 import blake2b  # Importing hashlib would load a second copy of OpenSSL.
from base64 import b64decode, b64encode
from collections.abc import Iterable, Iterator, Mapping
from functools import cached_property
from math import isfinite, prod
from pathlib import Path
from typing import Annotated, Any

import msgspec
import numpy as np
from numpy.typing import ArrayLike, NDArray

from dgorl import _core, se2
from dgorl.errors import ConfigurationError
from dgorl.io.size_limits import MAP_CELLS

FREE, UNKNOWN, OCCUPIED = range(3)
"""The states of a cell."""

STRIP_ROWS = 64
"""A map is converted in strips, because an agent has no memory for all cells of the largest maps."""
FINEST_OBSTACLE_CELLS = 36_000_000
"""The obstacles of a larger map get cells of twice the side. While they are built, each cell needs 2.25 bytes."""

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
        return cls.from_strips([cells], resolution, origin, file)

    @classmethod
    def from_strips(
        cls, strips: Iterable[Cells], resolution: float, origin: tuple[float, float, float], file: Path | None = None
    ) -> OccupancyMap:
        """Return the map whose rows come in several arrays, from the least y on."""
        compressor = zlib.compressobj()
        parts: list[bytes] = []
        columns = 0
        for strip in strips:
            parts += (compressor.compress(row.tobytes()) for row in strip)
            columns = strip.shape[1]
        compressed = b"".join(parts) + compressor.flush()
        return cls(_Content(resolution, origin, len(parts), columns, b64encode(compressed).decode()), file)

    @classmethod
    def from_data(cls, data: Mapping[str, Any]) -> OccupancyMap:
        """Restore the result of :meth:`as_data`. Raises ConfigurationError if it is damaged."""
        try:
            content = msgspec.convert(dict(data), _Content)
            if problem := MAP_CELLS.problem(content.rows * content.columns):
                raise ValueError(problem)
            restored = cls(content)
            largest = max(strip.max() for strip in restored.strips())
            if largest > OCCUPIED or not isfinite(content.resolution + sum(content.origin)):
                raise ValueError("a value is out of range")
        except (msgspec.ValidationError, ValueError, zlib.error) as error:
            what = f"`site_map` is neither a path nor an intact stored map: {error}"
            raise ConfigurationError(f"{what}; give the path of the map's YAML file") from error
        return restored

    def as_data(self) -> dict[str, Any]:
        """Return the whole map as plain data, for YAML and JSON."""
        return {**msgspec.structs.asdict(self._content), "origin": list(self.origin)}

    @property
    def shape(self) -> tuple[int, int]:
        """The numbers of rows and columns."""
        return self._content.rows, self._content.columns

    def strips(self, height: int = STRIP_ROWS) -> Iterator[Cells]:
        """Yield the states in read-only arrays of ``height`` rows, from the least y on. The last may have fewer."""
        rows, columns = self.shape
        decompressor = zlib.decompressobj()
        rest = b64decode(self._content.cells)
        for first in range(0, rows, height):
            count = min(height, rows - first)
            yield np.frombuffer(decompressor.decompress(rest, count * columns), np.uint8).reshape(count, columns)
            rest = decompressor.unconsumed_tail

    def cells(self, factor: int = 1) -> Cells:
        """Return the states (rows, columns). The first row has the least y.

        Each square of ``factor`` by ``factor`` cells becomes one cell with their greatest state, so no wall is lost.
        """
        rows, columns = self.shape
        cells = np.zeros((-(-rows // factor), -(-columns // factor)), np.uint8)
        for number, strip in enumerate(self.strips(factor * STRIP_ROWS)):
            for row, column in np.ndindex(factor, factor):
                part = strip[row::factor, column::factor]
                target = cells[number * STRIP_ROWS :][: part.shape[0], : part.shape[1]]
                np.maximum(target, part, out=target)
        return cells

    def to_grid(self, positions: ArrayLike) -> se2.Array:
        """Return the column and the row (..., 2) of world positions, in cells from the grid's corner."""
        return se2.transform(se2.inverse(np.array(self.origin)), positions) / self.resolution

    def are_free(self, positions: se2.Array) -> NDArray[np.bool_]:
        """Return which world positions (N, 2) lie in a free cell of the grid."""
        return np.asarray(self.states_at(positions) == FREE)

    def are_clear(self, starts: ArrayLike, ends: ArrayLike) -> NDArray[np.bool_]:
        """Return which lines between the world positions ``starts`` and ``ends`` (N, 2) cross no obstacle."""
        return np.asarray(self.obstacles.count(np.column_stack([starts, ends])) == 0)

    def states_at(self, positions: se2.Array) -> Cells:
        """Return the states at world positions (N, 2). The outside is unknown."""
        is_inside = self.contains(positions)
        columns, rows = self.to_grid(positions[is_inside]).astype(int).T
        states = np.full(len(positions), UNKNOWN, np.uint8)
        states[is_inside] = self.cells()[rows, columns]
        return states

    def contains(self, positions: ArrayLike) -> NDArray[np.bool_]:
        """Return which world positions (..., 2) lie on the grid."""
        at = self.to_grid(positions)
        return np.asarray(((at >= 0) & (at < self.shape[::-1])).all(axis=-1))

    def describe_outside(self, position: ArrayLike) -> str:
        """Return the error message for a world position that does not lie on the grid."""
        height, width = self.resolution * np.array(self.shape)
        corners = se2.transform(self.origin, [(0, 0), (width, 0), (0, height), (width, height)])
        spans = (
            f"{axis} from {values.min():g} to {values.max():g}" for axis, values in zip("xy", corners.T, strict=True)
        )
        x, y = np.asarray(position).tolist()
        return f"({x:g}, {y:g}) lies outside the map, which has {' and '.join(spans)}; give meters in the map's frame"

    @property
    def stored_bytes(self) -> int:
        """The size of the map in a journal."""
        return len(self._content.cells)

    @cached_property
    def digest(self) -> str:
        """A short hash of the content, which does not depend on the file's name or format."""
        digest = blake2b(np.array([self.resolution, *self.origin, *self.shape], "<f8").tobytes(), digest_size=6)
        for strip in self.strips():
            digest.update(strip.data)
        return digest.hexdigest()

    @cached_property
    def obstacles(self) -> _core.ObstacleGrid:
        """The obstacles in the core."""
        factor = 1 if prod(self.shape) <= FINEST_OBSTACLE_CELLS else 2
        return _core.ObstacleGrid(self.cells(factor), factor * self.resolution, self.origin)

    def __eq__(self, other: object) -> bool:
        return isinstance(other, OccupancyMap) and self.digest == other.digest

    def __hash__(self) -> int:
        return hash(self.digest)

    def __reduce__(self) -> tuple[type[OccupancyMap], tuple[_Content, Path | None]]:
        return type(self), (self._content, self.file)

    def __repr__(self) -> str:
        return f"OccupancyMap({self.file or self.digest})"

"""Draws a floor in the colors of the world poses' errors."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from math import ceil
from pathlib import Path
from typing import TYPE_CHECKING, Any

import numpy as np
from numpy.typing import NDArray

from dgorl import se2
from dgorl.evaluation.floor import SIGMAS, TILE_M, FloorAssessment
from dgorl.occupancy.grid import FREE, UNKNOWN, Cells
from dgorl.plotting.style import BEACON_MARKER, picture
from dgorl.runtime.optional_scipy import load_scipy
from dgorl.se2 import Array

if TYPE_CHECKING:
    from matplotlib.axes import Axes

LEVELS_M = (0.0, 0.1, 0.25, 0.5, 1.0)
COLORS = ("#4393C3", "#A8D3E6", "#FBE3A1", "#F29A55", "#C5392F")
"""The levels are fixed, so that two floors can be compared. Blue is within Nav2's default goal tolerance."""
STATE_COLORS = ("#FFFFFF", "#E3E4E6", "#33383D")
UNLOCATED_COLOR, PASSAGE_COLOR = "#7B3FB5", "#111111"
PAINTED_M = 1.5
"""The color of a path spreads this far, but not through walls."""
MOST_PIXELS = 1000
NUMBERED_PASSAGES = 10
SIDE_INCHES = (9.0, 7.0)
"""The largest width and height of the floor itself."""


def plot_floor(floor: FloorAssessment, path: Path, beacons: Mapping[str, Sequence[float] | None]) -> None:
    """Write the picture as a PNG file. Raises MissingExtraError."""
    anchors = np.array([position[:2] for position in beacons.values() if position is not None]).reshape(-1, 2)
    factor = ceil(max(floor.site_map.shape) / MOST_PIXELS)
    cells = floor.site_map.cells(factor)
    low, high = _find_bounds(floor, cells, factor, anchors)
    width, height = (high - low) * (SIDE_INCHES / (high - low)).min()
    with picture(path, max(width, 6.5) + 0.8, height + 1.3) as figure:
        figure.set_layout_engine("constrained")
        axes = figure.add_subplot()
        _draw_cells(axes, floor, cells, factor)
        _draw_marks(axes, floor, anchors)
        axes.set(aspect="equal", xlim=(low[0], high[0]), ylim=(low[1], high[1]), xlabel="x [m]", ylabel="y [m]")
        axes.grid(visible=False)
        axes.set_title("Error of the world poses" if floor.has_truth else "σ of the world poses")
        figure.legend(handles=_list_legend(axes), loc="outside lower center", ncols=5, columnspacing=1.2)


def explain_picture(floor: FloorAssessment) -> str:
    """Return the text that stands below the picture."""
    if floor.has_truth:
        colors = "A color is the error that 95 % of the poses in a square meter stay below."
        unlocated = "A cross shows where a robot had no pose."
        narrow = "that error"
    else:
        colors = "The log has no ground truth on this map, so a color is the largest usual σ in a square meter."
        unlocated = "A cross shows where a robot lost its pose."
        narrow = f"{SIGMAS:g}σ"
    return f"{colors} {unlocated} A passage is too narrow if {narrow} exceeds the gap on each side of the robot."


def _find_bounds(floor: FloorAssessment, cells: Cells, factor: int, anchors: Array) -> tuple[Array, Array]:
    """Return the corners (2,) of a box around the explored cells and the anchors, in the world frame."""
    rows, columns = np.nonzero(cells != UNKNOWN)
    if not len(rows):
        rows, columns = np.indices(cells.shape).reshape(2, -1)
    in_grid = (np.column_stack([columns, rows]) + 0.5) * factor * floor.site_map.resolution
    points = np.vstack([se2.transform(floor.site_map.origin, in_grid), anchors])
    margin = 0.02 * np.ptp(points, axis=0).max() + floor.site_map.resolution
    return points.min(axis=0) - margin, points.max(axis=0) + margin


def _draw_cells(axes: Axes, floor: FloorAssessment, cells: Cells, factor: int) -> None:
    from matplotlib.colors import to_rgba_array
    from matplotlib.transforms import Affine2D

    levels = paint_levels(floor, cells == FREE, factor)
    palette = (255 * to_rgba_array([*STATE_COLORS, *COLORS])).astype(np.uint8)
    pixels = palette[np.where(levels > 0, levels + len(STATE_COLORS) - 1, cells)]
    height, width = factor * floor.site_map.resolution * np.array(cells.shape)
    x, y, yaw = floor.site_map.origin
    T_world_grid = Affine2D().rotate(yaw).translate(x, y)
    axes.imshow(pixels, origin="lower", extent=(0, width, 0, height), transform=T_world_grid + axes.transData)
    axes.set_facecolor(STATE_COLORS[UNKNOWN])


def paint_levels(floor: FloorAssessment, is_free: NDArray[np.bool_], factor: int) -> Cells:
    """Return the number of each pixel's color, from 1 on. It is 0 where no robot has come near."""
    is_inside = floor.site_map.contains(floor.positions)
    at = floor.site_map.to_grid(floor.positions[is_inside]) / factor
    columns, rows = at.astype(int).T
    levels = np.zeros(is_free.shape, np.uint8)
    np.maximum.at(levels, (rows, columns), np.digitize(floor.tile_errors[is_inside], LEVELS_M).astype(np.uint8))
    ndimage = load_scipy("ndimage")
    steps = ceil(PAINTED_M / (factor * floor.site_map.resolution))
    for step in range(min(steps, MOST_PIXELS)):
        # Crosses and squares in turn grow a nearly round spot.
        grown = ndimage.grey_dilation(levels, footprint=ndimage.generate_binary_structure(2, 1 + step % 2))
        levels = np.where((levels == 0) & is_free, grown, levels)
    return levels


def _draw_marks(axes: Axes, floor: FloorAssessment, anchors: Array) -> None:
    _, first = np.unique(floor.unlocated // TILE_M, axis=0, return_index=True)
    if len(first):
        axes.plot(*floor.unlocated[first].T, "x", ms=4, mew=1.2, color=UNLOCATED_COLOR, label="no pose")
    if floor.passages:
        middles = np.array([(each.x, each.y) for each in floor.passages])
        axes.plot(*middles.T, "o", ms=11, mew=1.3, mfc="none", color=PASSAGE_COLOR, label="too narrow")
        box = {"boxstyle": "round,pad=0.15", "fc": "white", "ec": "none", "alpha": 0.85}
        for number, middle in enumerate(middles[:NUMBERED_PASSAGES].tolist(), 1):
            axes.annotate(str(number), middle, (7, 6), textcoords="offset points", weight="bold", bbox=box)
    if len(anchors):
        axes.plot(*anchors.T, BEACON_MARKER, ms=8, color="#009E73", mec="white", label="anchor")


def _list_legend(axes: Axes) -> list[Any]:
    from matplotlib.patches import Patch

    labels = [f"to {level:g} m" for level in LEVELS_M[1:]] + [f"over {LEVELS_M[-1]:g} m"]
    patches = [Patch(color=color, label=label) for color, label in zip(COLORS, labels, strict=True)]
    unvisited = Patch(facecolor=STATE_COLORS[FREE], edgecolor="#999999", label="not visited")
    return [*patches, unvisited, *axes.get_legend_handles_labels()[0]]

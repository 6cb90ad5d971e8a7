"""Draws a floor in the colors of the world poses' errors."""

from collections.abc import Mapping, Sequence
from math import ceil
from pathlib import Path
from typing import TYPE_CHECKING, Any

import numpy as np
from numpy.typing import NDArray

from dgorl import se2
from dgorl.occupancy.grid import FREE, OCCUPIED, UNKNOWN, Cells, OccupancyMap
from dgorl.occupancy.margin import LEAST_MARGIN
from dgorl.runtime.lazy_scipy import load_scipy
from dgorl.se2 import Array
from dgorl.tools.evaluation.floor import TILE_M, FloorAssessment
from dgorl.tools.evaluation.floor_tables import LISTED_PLACES
from dgorl.tools.plotting.style import BEACON_MARKER, arrowhead, picture

if TYPE_CHECKING:
    from matplotlib.axes import Axes

LEVELS_M = (0.0, 0.1, 0.25, 0.5, 1.0)
COLORS = ("#4393C3", "#A8D3E6", "#FBE3A1", "#F29A55", "#C5392F")
"""The levels are fixed, so that two floors can be compared. Blue is within Nav2's default goal tolerance."""
STATE_COLORS = ("#FFFFFF", "#E3E4E6", "#33383D")
UNLOCATED_COLOR = "#7B3FB5"
PASSAGE_COLOR = "#111111"
CONTACT_COLOR = "#E6002E"
DOCK_COLOR = "#24306E"
PAINTED_M = 1.5
"""The color of a path spreads this far, but not through walls."""
MOST_PIXELS = 1000
SIDE_INCHES = (9.0, 7.0)
"""The largest width and height of the floor itself."""
PANEL_INCHES = (6.2, 6.0)
"""The same for each of several setups, which stand in two columns."""
LEAST_WIDTH_INCHES = 6.5
"""The legend and the titles need this much."""
_LABEL_BOX = {"boxstyle": "round,pad=0.15", "fc": "white", "ec": "none", "alpha": 0.85}


def plot_floors(
    floors: Sequence[FloorAssessment],
    path: Path,
    beacons: Mapping[str, Sequence[float] | None],
    recommended: int | None = None,
) -> None:
    """Write a PNG file with a panel for each assessment of one map. Raises MissingExtraError.

    A simulated drive shows its own anchors instead of the ``beacons``. The passages of the assessment with the index
    ``recommended``, or else of the first, have the numbers of their table.
    """
    surveyed = np.array([position[:2] for position in beacons.values() if position is not None]).reshape(-1, 2)
    anchors = [surveyed if floor.driving is None else floor.driving.anchors for floor in floors]
    factor = ceil(max(floors[0].site_map.shape) / MOST_PIXELS)
    cells = floors[0].site_map.cells(factor)
    low, high = _find_bounds(floors, cells, factor, np.vstack(anchors))
    columns = min(len(floors), 2)
    rows = ceil(len(floors) / columns)
    width, height = (high - low) * ((SIDE_INCHES if len(floors) == 1 else PANEL_INCHES) / (high - low)).min()
    width = max(width, LEAST_WIDTH_INCHES / columns)
    with picture(path, columns * (width + 0.8), rows * (height + 0.9) + 0.7) as figure:
        # Unlike the constrained layout, this one leaves room for the titles of axes with a fixed aspect.
        figure.set_layout_engine("compressed", h_pad=0.1)
        for number, (floor, own_anchors) in enumerate(zip(floors, anchors, strict=True), 1):
            axes = figure.add_subplot(rows, columns, number)
            draw_cells(axes, floor.site_map, cells, paint_levels(floor, cells == FREE, factor), factor)
            _draw_marks(axes, floor, own_anchors)
            if floor is floors[recommended or 0]:
                _number_passages(axes, floor)
            axes.set(aspect="equal", xlim=(low[0], high[0]), ylim=(low[1], high[1]), xlabel="x [m]", ylabel="y [m]")
            axes.grid(visible=False)
            axes.set_title(_title(floor))
            if number - 1 == recommended:
                axes.text(0.02, 0.97, "Recommended", transform=axes.transAxes, va="top", weight="bold", bbox=_LABEL_BOX)
        figure.legend(handles=_list_legend(figure.axes), loc="outside lower center", ncols=6, columnspacing=1.2)


def draw_map(axes: Axes, floor: FloorAssessment, anchors: Array) -> None:
    """Draw only the map of an assessment, with room for some anchors (N, 2), and a grid."""
    factor = ceil(max(floor.site_map.shape) / MOST_PIXELS)
    cells = floor.site_map.cells(factor)
    low, high = _find_bounds([floor], cells, factor, anchors)
    draw_cells(axes, floor.site_map, cells, np.zeros_like(cells), factor)
    axes.set(aspect="equal", xlim=(low[0], high[0]), ylim=(low[1], high[1]), xlabel="x [m]", ylabel="y [m]")
    axes.grid(color="#BBBBBB")


def explain_picture(floor: FloorAssessment) -> str:
    """Return the text that stands below the picture."""
    if floor.has_truth:
        colors = "A color is the error that 95 % of the poses in a square meter stay below."
        unlocated = "A purple cross shows where a robot had no pose."
    else:
        colors = "The log has no ground truth on this map, so a color is the largest usual σ in a square meter."
        unlocated = "A purple cross shows where a robot lost its pose."
    margin = "The margin is the gap between a robot and the nearest wall, divided by the σ of its position toward it."
    return (
        f"{colors} {unlocated} {margin} A passage is too narrow if a robot's margin was below {LEAST_MARGIN:g} there."
    )


def _title(floor: FloorAssessment) -> str:
    if floor.driving is None:
        return "Error of the world poses" if floor.has_truth else "σ of the world poses"
    driving = floor.driving.summarize()
    if (rate := driving["contacts_per_km"]) is None:
        return f"{floor.driving.setup.capitalize()}: no permit"
    slowed = f"{100 * driving['restricted_fraction']:.0f} % slowed"
    return f"{floor.driving.setup.capitalize()}: {slowed}, {rate:.1f} contacts per km"


def _find_bounds(floors: Sequence[FloorAssessment], cells: Cells, factor: int, anchors: Array) -> tuple[Array, Array]:
    """Return the corners (2,) of a box around the explored cells and the anchors, in the world frame.

    If the walls fill little of the explored space, the box holds only them and the robots' paths.
    """
    floor = floors[0]
    rows, columns = np.nonzero(cells != UNKNOWN)
    if not len(rows):
        rows, columns = np.indices(cells.shape).reshape(2, -1)
    in_grid = (np.column_stack([columns, rows]) + 0.5) * factor * floor.site_map.resolution
    points = se2.transform(floor.site_map.origin, in_grid)
    visited = np.vstack([each.positions for each in floors] + [each.unlocated for each in floors])
    used = np.vstack([points[cells[rows, columns] == OCCUPIED], visited[floor.site_map.contains(visited)]])
    if len(used) and np.ptp(used, axis=0).min() > 0 and (np.ptp(used, axis=0) < np.ptp(points, axis=0) / 2).all():
        points = used
    points = np.vstack([points, anchors])
    margin = 0.02 * np.ptp(points, axis=0).max() + floor.site_map.resolution
    return points.min(axis=0) - margin, points.max(axis=0) + margin


def draw_cells(axes: Axes, site_map: OccupancyMap, cells: Cells, levels: Cells, factor: int) -> None:
    """Draw a map's ``cells``, each of ``factor`` by ``factor`` pixels, in the colors of their nonzero ``levels``."""
    from matplotlib.colors import to_rgba_array
    from matplotlib.transforms import Affine2D

    palette = (255 * to_rgba_array([*STATE_COLORS, *COLORS])).astype(np.uint8)
    pixels = palette[np.where(levels > 0, levels + len(STATE_COLORS) - 1, cells)]
    height, width = factor * site_map.resolution * np.array(cells.shape)
    x, y, yaw = site_map.origin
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
    if len(anchors):
        axes.plot(*anchors.T, BEACON_MARKER, ms=8, color="#009E73", mec="white", label="anchor")
    if floor.driving is None:
        return
    for name, position in zip(floor.driving.anchor_names, anchors.tolist(), strict=False):
        axes.annotate(name, position, (6, -11), textcoords="offset points", size="small", bbox=_LABEL_BOX)
    for x, y, heading in floor.driving.docks.tolist():
        axes.plot(x, y, ls="", marker=arrowhead(heading), ms=11, color=DOCK_COLOR, mec="white", mew=0.6, label="dock")
    if touched := [(each.x, each.y) for each in floor.driving.contacts]:
        style: dict[str, Any] = {"ms": 9, "color": CONTACT_COLOR, "mec": "white", "mew": 0.7}
        axes.plot(*np.transpose(touched), "X", label="wall contact", zorder=4, **style)


def _number_passages(axes: Axes, floor: FloorAssessment) -> None:
    for number, each in enumerate(floor.passages[:LISTED_PLACES], 1):
        axes.annotate(str(number), (each.x, each.y), (7, 6), textcoords="offset points", weight="bold", bbox=_LABEL_BOX)


def _list_legend(panels: Sequence[Axes]) -> list[Any]:
    from matplotlib.patches import Patch

    labels = [f"to {level:g} m" for level in LEVELS_M[1:]] + [f"over {LEVELS_M[-1]:g} m"]
    patches = [Patch(color=color, label=label) for color, label in zip(COLORS, labels, strict=True)]
    unvisited = Patch(facecolor=STATE_COLORS[FREE], edgecolor="#999999", label="not visited")
    marks = {line.get_label(): line for axes in panels for line in axes.get_legend_handles_labels()[0]}
    return [*patches, unvisited, *marks.values()]

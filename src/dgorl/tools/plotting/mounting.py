"""Draws the sheets with which someone mounts planned anchors. They are legible in black and white, on A4 or Letter."""

from collections.abc import Mapping, Sequence
from math import ceil, sqrt, tau
from pathlib import Path
from typing import TYPE_CHECKING

import numpy as np

from dgorl.occupancy.grid import OccupancyMap
from dgorl.se2 import Array
from dgorl.tools.evaluation.floor import FloorAssessment
from dgorl.tools.evaluation.floor_tables import Table, tabulate_anchors
from dgorl.tools.plotting.floor import STATE_COLORS, draw_map
from dgorl.tools.plotting.style import BEACON_MARKER, canvas

if TYPE_CHECKING:
    from matplotlib.axes import Axes
    from matplotlib.figure import Figure

PAGE_INCHES = (11.0, 8.27)
"""The width of Letter and the height of A4, so that the sheet fits both."""
LABEL_ROOM_PT = np.array([32.0, 19.0])
"""The width and height of a label, with some space around it."""
LABEL_DISTANCES = (1.0, 1.6, 2.4, 3.4, 4.6)
"""A label tries these distances from its anchor, in units of its room."""
CLOSE_UP_M = 2.0
"""A close-up reaches this far from its anchor."""
CLOSE_UP_PIXELS = 200
NOTE = (
    "x and y are in the map's frame. The next page shows where each anchor hangs on its wall.\n"
    "Mount each anchor near its place. Then drive around once, and let dgorl survey find the exact positions."
)
CLOSE_UP_NOTE = (
    "The lines are 0.5 m apart, with the first page's axes. Walls are black, and unexplored space is gray.\n"
    "Measure from a corner or a door post. Publish Point in RViz gives its coordinates."
)


def plot_mounting_plan(floor: FloorAssessment, anchors: Mapping[str, Sequence[float]], title: str, path: Path) -> None:
    """Write a PDF file with the anchors' map, table and close-ups. Raises MissingExtraError."""
    with canvas(*PAGE_INCHES) as overview, canvas(*PAGE_INCHES) as close_ups:
        from matplotlib.backends.backend_pdf import PdfPages

        _draw_overview(overview, floor, anchors)
        _draw_close_ups(close_ups, floor.site_map, anchors)
        with PdfPages(path) as pages:
            for figure, note in ((overview, NOTE), (close_ups, CLOSE_UP_NOTE)):
                figure.text(0.06, 0.94, title, size=14, weight="bold", parse_math=False)
                figure.text(0.06, 0.04, note, size=10)
                pages.savefig(figure, dpi=150)


def _draw_overview(figure: Figure, floor: FloorAssessment, anchors: Mapping[str, Sequence[float]]) -> None:
    positions = np.array([at[:2] for at in anchors.values()])
    axes = figure.add_axes((0.08, 0.15, 0.55, 0.75), anchor="N")
    draw_map(axes, floor, positions)
    axes.plot(*positions.T, BEACON_MARKER, ms=7, color="black", mec="white", clip_on=False, zorder=4)
    axes.apply_aspect()
    offsets = place_labels(axes.transData.transform(positions) * 72 / figure.dpi)
    for name, position, offset in zip(anchors, positions.tolist(), offsets.tolist(), strict=True):
        _draw_label(axes, name, position, offset)
    _draw_table(figure.add_axes((0.66, 0.15, 0.3, 0.75)), tabulate_anchors(anchors))


def _draw_close_ups(figure: Figure, site_map: OccupancyMap, anchors: Mapping[str, Sequence[float]]) -> None:
    from matplotlib.colors import to_rgba_array

    rows = max(round(sqrt(len(anchors) / 2)), 1)
    columns = ceil(len(anchors) / rows)
    grid = figure.add_gridspec(rows, columns, left=0.06, right=0.96, bottom=0.12, top=0.88, wspace=0.1, hspace=0.2)
    steps = np.linspace(-CLOSE_UP_M, CLOSE_UP_M, CLOSE_UP_PIXELS)
    offsets = np.stack(np.meshgrid(steps, steps), axis=-1).reshape(-1, 2)
    lines = np.arange(-CLOSE_UP_M, CLOSE_UP_M, 0.5)
    for k, (name, (x, y, *_)) in enumerate(anchors.items()):
        states = site_map.states_at(offsets + np.array([x, y])).reshape(CLOSE_UP_PIXELS, CLOSE_UP_PIXELS)
        axes = figure.add_subplot(grid[k])
        axes.imshow(to_rgba_array(STATE_COLORS)[states], origin="lower", extent=(-CLOSE_UP_M, CLOSE_UP_M) * 2)
        axes.plot(0.0, 0.0, "o", ms=5, mfc="white", mec="black", mew=1.5)
        axes.set(xticks=lines, yticks=lines, title=f"{name} at {x:.2f}, {y:.2f}")
        axes.tick_params(length=0, labelbottom=False, labelleft=False)
        axes.grid(color="#BBBBBB")


def place_labels(points: Array) -> Array:
    """Return offsets (N, 2) at which the labels of some points (N, 2) cover no point and no other label, in pt."""
    angles = np.linspace(0.0, tau, 12, endpoint=False)
    directions = np.column_stack([np.cos(angles), np.sin(angles)])
    ring = directions / np.abs(directions).max(axis=1, keepdims=True)
    choices = np.vstack([distance * ring for distance in LABEL_DISTANCES])
    taken = points / LABEL_ROOM_PT
    offsets = []
    for point in points / LABEL_ROOM_PT:
        room = np.abs((point + choices)[:, None] - taken).max(axis=2).min(axis=1)
        offsets.append(choices[np.minimum(room, 0.99).argmax()])  # Of those with enough room, the nearest wins.
        taken = np.vstack([taken, point + offsets[-1]])
    return np.asarray(offsets * LABEL_ROOM_PT)


def _draw_label(axes: Axes, name: str, position: Sequence[float], offset: Sequence[float]) -> None:
    axes.annotate(
        name,
        (position[0], position[1]),
        (offset[0], offset[1]),
        textcoords="offset points",
        ha="center",
        va="center",
        size=10,
        weight="bold",
        bbox={"boxstyle": "round,pad=0.2", "fc": "white", "ec": "black", "lw": 0.6},
        arrowprops={"arrowstyle": "-", "lw": 0.9, "shrinkA": 0, "shrinkB": 0},
    )


def _draw_table(axes: Axes, table: Table) -> None:
    axes.set_axis_off()
    drawn = axes.table(table.rows, colLabels=table.header, colWidths=(0.18, 0.2, 0.2, 0.5), loc="upper center")
    drawn.auto_set_font_size(False)
    drawn.set_fontsize(10)
    drawn.scale(1.0, 1.9)

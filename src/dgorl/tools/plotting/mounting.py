"""Draws the sheet with which someone mounts planned anchors. It is legible in black and white, on A4 or Letter."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from math import tau
from pathlib import Path
from typing import TYPE_CHECKING

import numpy as np

from dgorl.se2 import Array
from dgorl.tools.evaluation.floor import FloorAssessment
from dgorl.tools.evaluation.floor_tables import Table, tabulate_anchors
from dgorl.tools.plotting.floor import draw_map
from dgorl.tools.plotting.style import BEACON_MARKER, picture

if TYPE_CHECKING:
    from matplotlib.axes import Axes

PAGE_INCHES = (11.0, 8.27)
"""The width of Letter and the height of A4, so that the sheet fits both."""
LABEL_ROOM_PT = np.array([32.0, 19.0])
"""The width and height of a label, with some space around it."""
LABEL_DISTANCES = (1.0, 1.6, 2.4, 3.4, 4.6)
"""A label tries these distances from its anchor, in units of its room."""
NOTE = (
    "x and y are in the map's frame, and z is the simulated height above the robots' antennas.\n"
    "Measure each mounted anchor to about 5 cm, with z above the floor, and correct its entry in anchors.yaml."
)


def plot_mounting_plan(floor: FloorAssessment, anchors: Mapping[str, Sequence[float]], title: str, path: Path) -> None:
    """Write one page with the anchors on the floor's map, beside their table. Raises MissingExtraError."""
    positions = np.array([at[:2] for at in anchors.values()])
    with picture(path, *PAGE_INCHES) as figure:
        figure.text(0.06, 0.94, title, size=14, weight="bold", parse_math=False)
        figure.text(0.06, 0.04, NOTE, size=10)
        axes = figure.add_axes((0.08, 0.15, 0.55, 0.75), anchor="N")
        draw_map(axes, floor, positions)
        axes.plot(*positions.T, BEACON_MARKER, ms=7, color="black", mec="white", clip_on=False, zorder=4)
        axes.apply_aspect()
        offsets = place_labels(axes.transData.transform(positions) * 72 / figure.dpi)
        for name, position, offset in zip(anchors, positions.tolist(), offsets.tolist(), strict=True):
            _draw_label(axes, name, position, offset)
        _draw_table(figure.add_axes((0.66, 0.15, 0.3, 0.75)), tabulate_anchors(anchors))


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
    drawn = axes.table(table.rows, colLabels=table.header, loc="upper center")
    drawn.auto_set_font_size(False)
    drawn.set_fontsize(10)
    drawn.scale(1.0, 1.9)

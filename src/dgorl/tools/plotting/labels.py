"""Place robot names on a map where they hide the least of the drawing."""

from collections.abc import Mapping
from typing import TYPE_CHECKING

import numpy as np

from dgorl.se2 import Array

if TYPE_CHECKING:
    from matplotlib.axes import Axes

_OFFSET_PT = 13.0
"""Distance from a robot to the center of its label, in points."""
_OFFSET_FRACTION = 0.06
"""Approximate distance from a robot to the center of its label, as a fraction of the map's extent."""

_MAX_CENTERED_LENGTH = 6
"""Labels with more characters than this start or end beside the robot instead of being centered."""


def write_names(
    axes: Axes,
    positions: Mapping[str, Array],
    colors: Mapping[str, str],
    obstacles: Array,
    texts: Mapping[str, str] | None = None,
) -> None:
    """Write each robot's name beside its (x, y) position, in the emptiest of eight directions.

    Labels avoid the (N, 2) points in ``obstacles``, the robots and earlier labels. ``texts`` maps robots to labels that
    replace their names.
    """
    from matplotlib.patheffects import withStroke

    if not positions:
        return
    angles = np.arange(8) * np.pi / 4 + np.pi / 8
    directions = np.column_stack([np.cos(angles), np.sin(angles)])
    occupied = np.vstack([obstacles[np.isfinite(obstacles).all(axis=1)], *positions.values()])
    reach = _OFFSET_FRACTION * (float(np.ptp(occupied, axis=0).max()) or 1.0)
    for robot, position in sorted(positions.items()):
        centers = position + reach * directions
        gaps = np.linalg.norm(centers[:, None] - occupied[None], axis=-1).min(axis=1)
        best = int(np.argmax(gaps))
        occupied = np.vstack([occupied, centers[best]])
        dx, dy = _OFFSET_PT * directions[best]
        axes.annotate(
            text := (texts or {}).get(robot, robot),
            (position[0], position[1]),
            (dx, dy),
            textcoords="offset points",
            ha="center" if len(text) <= _MAX_CENTERED_LENGTH else "left" if dx > 0 else "right",
            va="center",
            color=colors[robot],
            fontweight="bold",
            zorder=6,
            path_effects=[withStroke(linewidth=2.5, foreground="white")],
        )

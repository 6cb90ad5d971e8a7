"""Draws the picture of ``dgorl survey``: the paths, and the anchors with their ellipses, on the site map."""

from math import ceil, sqrt, tau
from pathlib import Path

import numpy as np

from dgorl.occupancy.grid import OccupancyMap
from dgorl.tools.plotting.floor import MOST_PIXELS, draw_cells
from dgorl.tools.plotting.style import BEACON_MARKER, GREY, ROBOTS, colors_of, picture
from dgorl.tools.smoothing.survey.result import Survey

ELLIPSE_SIGMAS = sqrt(5.991)
"""An ellipse of this many σ holds 95 % of the errors."""
CONTRADICTED_COLOR = "#C0182B"
LEGEND = "The ellipses hold 95 % of the errors. A red anchor contradicts its entry."
SIZE_IN = (9.0, 6.5)


def plot_survey(survey: Survey, site_map: OccupancyMap | None, path: Path) -> None:
    """Write the picture of a survey. Raises MissingExtraError without matplotlib."""
    angles = np.linspace(0.0, tau, 65)
    circle = ELLIPSE_SIGMAS * np.array([np.cos(angles), np.sin(angles)])
    with picture(path, *SIZE_IN) as figure:
        axes, lines = figure.subplots(), {}
        for name, color in colors_of(list(survey.paths)).items():
            for rows in survey.paths[name]:
                (lines[name],) = axes.plot(*rows[:, 1:].T, color=color, lw=0.9)
        for name, anchor in survey.anchors.items():
            center, color = anchor.position[:2], CONTRADICTED_COLOR if anchor.is_contradicted else "black"
            outline = center[:, None] + np.linalg.cholesky(anchor.covariance[:2, :2]) @ circle
            axes.plot(*outline, color=color, lw=0.9)
            axes.plot(*center, BEACON_MARKER, color=color, ms=3)
            axes.annotate(
                name,
                outline[:, outline[1].argmax()],
                (0, 3),
                textcoords="offset points",
                ha="center",
                color=color,
                size=9,
                parse_math=False,
            )
        axes.margins(0.1)
        if site_map is not None:
            limits = {"xlim": axes.get_xlim(), "ylim": axes.get_ylim()}
            factor = ceil(max(site_map.shape) / MOST_PIXELS)
            cells = site_map.cells(factor)
            draw_cells(axes, site_map, cells, np.zeros_like(cells), factor)
            axes.set(**limits)
            axes.grid(visible=False)
        axes.set(aspect="equal", xlabel="x [m]", ylabel="y [m]", title="Surveyed anchors")
        if 0 < len(lines) <= len(ROBOTS):
            figure.legend(list(lines.values()), list(lines), loc="upper right", ncols=4)
        figure.text(0.01, 0.01, LEGEND, color=GREY, fontsize=8)

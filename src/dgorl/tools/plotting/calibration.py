"""Draw the figure of ``dgorl calibrate``: one row per sensor, with the measurements, the fit and the residuals."""

from collections.abc import Sequence
from pathlib import Path
from typing import TYPE_CHECKING

import numpy as np

from dgorl.tools.calibration.fit import Fit, Panel
from dgorl.tools.plotting.style import GREY, ROBOTS, picture

if TYPE_CHECKING:
    from matplotlib.axes import Axes

PANEL_WIDTH_IN, PANEL_HEIGHT_IN = 4.4, 2.7
"""Size of one panel with its margins."""
MAX_POINTS = 5000
"""The largest number of points in one panel. More are subsampled evenly."""
FIT_COLOR = "#1A1A1A"
LEGEND = "The solid line is the fit. The dashed lines should enclose 95 % of the points."


def plot_calibration(fits: Sequence[Fit], path: Path) -> None:
    """Draw the measurements, fitted models and residuals of a calibration.

    Raises MissingExtraError without matplotlib.
    """
    rows = [fit.panels for fit in fits if fit.panels]
    columns = max(len(panels) for panels in rows)
    with picture(path, columns * PANEL_WIDTH_IN, len(rows) * PANEL_HEIGHT_IN) as figure:
        axes = figure.subplots(len(rows), columns, squeeze=False)
        for k, panels in enumerate(rows):
            for j, panel in enumerate(panels):
                _draw(axes[k, j], panel)
                axes[k, j].set_title(panel.title)
        figure.text(0.01, 0.08 / (len(rows) * PANEL_HEIGHT_IN), LEGEND, color=GREY, fontsize=8)
        figure.tight_layout(rect=(0, 0.2 / (len(rows) * PANEL_HEIGHT_IN), 1, 1))


def _draw(axes: Axes, panel: Panel) -> None:
    """Draw the points of one panel, the fitted curve and its 95 % prediction band."""
    subsample = slice(None, None, max(len(panel.x) // MAX_POINTS, 1))
    names = list(dict.fromkeys(panel.groups))
    groups = np.array(panel.groups or [""] * len(panel.x))
    for k, name in enumerate(names or [""]):
        in_group = groups[subsample] == name
        color = ROBOTS[k % len(ROBOTS)]
        axes.scatter(
            panel.x[subsample][in_group], panel.y[subsample][in_group], s=4, color=color, alpha=0.5, lw=0, label=name
        )
    order = np.argsort(panel.x)
    x, expected, margin = panel.x[order], panel.expected[order], 1.96 * panel.sigma[order]
    axes.plot(x, expected, color=FIT_COLOR, lw=1.2)
    axes.plot(x, np.column_stack([expected - margin, expected + margin]), color=FIT_COLOR, lw=0.8, ls="--")
    low, high = np.quantile(panel.y, (0.005, 0.995)).tolist()
    low, high = min(low, float((expected - margin).min())), max(high, float((expected + margin).max()))
    axes.set_ylim(low - 0.1 * (high - low), high + 0.1 * (high - low))
    outside = int(((panel.y < axes.get_ylim()[0]) | (panel.y > axes.get_ylim()[1])).sum())
    if outside:
        axes.annotate(
            f"{outside} points are off the scale", (1, 1), xycoords="axes fraction", ha="right", color=GREY, fontsize=7
        )
    axes.locator_params(axis="x", nbins=7)
    axes.set_xlabel(panel.x_label)
    axes.set_ylabel(panel.y_label)
    if 1 < len(names) <= len(ROBOTS):
        axes.legend(fontsize=7, markerscale=2.5)

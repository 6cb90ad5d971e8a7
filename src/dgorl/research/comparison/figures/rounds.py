"""Draw how the distributed optimizers converge, over message rounds and over bytes sent."""

from collections.abc import Sequence
from pathlib import Path
from typing import TYPE_CHECKING

import numpy as np

from dgorl.research.comparison.experiment.rounds import Curve, Setting
from dgorl.research.comparison.figures.paper import saved_figure
from dgorl.tools.plotting.style import GREY

if TYPE_CHECKING:
    from matplotlib.axes import Axes

METHODS = {
    "gossip": ("gossip of measurements (default)", "#0072B2", "o"),
    "gbp": ("belief propagation", "#D55E00", "s"),
    "consensus": ("primal–dual with consensus (the paper's)", "#009E73", "^"),
}
"""Label, color and marker of each distribution method."""
MIN_GAP = 1e-5
"""A relative excess cost below this is drawn at this value, because the logarithmic axis cannot show zero."""
MARKED_GAPS = (0.01, 0.0001)
"""The values of the relative excess cost that are marked by horizontal lines."""


def plot_rounds(curves: Sequence[tuple[Setting, Curve]], path: Path) -> None:
    """Draw the cost above the optimum over rounds (top) and over bytes sent (bottom), with one column per network.

    Pale lines are single trials, and bold lines are their medians.
    """
    networks = list(dict.fromkeys(setting.network for setting, _ in curves))
    with saved_figure(path, 1.0 + 3.1 * len(networks), 5.6) as figure:
        grid = figure.subplots(2, len(networks), sharey=True, sharex="row", squeeze=False)
        for column, network in zip(grid.T, networks, strict=True):
            for way in METHODS:
                chosen = [curve for setting, curve in curves if (setting.network, setting.way) == (network, way)]
                if chosen:
                    _draw(column, chosen, way)
            column[0].set(title=network, xlabel="rounds")
            column[1].set(xlabel="sent per robot [kB]")
        for axes in grid.flat:
            axes.set(xscale="log", yscale="log")
            axes.xaxis.set_major_formatter("{x:g}")
            axes.set_ylim(MIN_GAP / 1.5, 3)
            for marked_gap in MARKED_GAPS:
                axes.axhline(marked_gap, color=GREY, lw=0.8, ls=(0, (4, 3)), zorder=1)
        for axes in grid[:, 0]:
            axes.set_ylabel("excess cost over the optimum")
            axes.set_yticks([1, 0.1, 0.01, 1e-3, 1e-4, MIN_GAP], ["100 %", "10 %", "1 %", "0.1 %", "0.01 %", "0"])
        handles, labels = grid[0, 0].get_legend_handles_labels()
        figure.legend(handles, labels, loc="outside lower center", ncols=len(labels))


def _draw(column: Sequence[Axes], curves: Sequence[Curve], way: str) -> None:
    name, color, marker = METHODS[way]
    gaps = np.maximum(np.abs([curve.gap[1:] for curve in curves]), MIN_GAP)
    sent = np.array([curve.sent[1:] for curve in curves]) / 1000
    rounds = np.arange(1, gaps.shape[1] + 1)
    median = np.median(gaps, axis=0)
    # End the curve once the median has reached the optimum.
    end = int(np.flatnonzero(median > MIN_GAP)[-1]) + 2 if (median > MIN_GAP).any() else 1
    marks = np.unique(np.geomspace(1, min(end, len(rounds)), 7).astype(int)) - 1
    for axes, across, each in ((column[0], rounds, [rounds] * len(curves)), (column[1], np.median(sent, axis=0), sent)):
        for x, gap in zip(each, gaps, strict=True):
            axes.plot(x[:end], gap[:end], color=color, lw=0.8, alpha=0.3)
        axes.plot(across[:end], median[:end], color=color, lw=1.8, marker=marker, ms=4.5, markevery=marks.tolist(),
                  label=name)  # fmt: skip

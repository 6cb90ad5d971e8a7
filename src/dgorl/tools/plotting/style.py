"""Colors, fonts and markers that all figures share."""

from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from io import BytesIO
from math import radians
from pathlib import Path
from typing import TYPE_CHECKING, Any, cast

import numpy as np

from dgorl.errors import MissingExtraError, pip_install
from dgorl.estimate import Status
from dgorl.se2 import Array, rotation

if TYPE_CHECKING:
    from matplotlib.figure import Figure
    from matplotlib.path import Path as Outline

ROBOTS = ("#0072B2", "#D55E00", "#7B3FB5", "#CC79A7", "#3FA7DC", "#7A4E2D", "#24306E", "#882255")
"""Robot colors, mostly from the colorblind-safe palettes of Okabe and Ito and of Tol. Larger teams repeat them.

Green, yellow and gray are reserved for statuses.
"""
STATUSES = {
    Status.ISOLATED: "#8A8A8A",
    Status.AMBIGUOUS: "#A67C00",
    Status.UNOBSERVABLE: "#F0D04A",
    Status.POSITION: "#A3D9B1",
    Status.TRACKED: "#009E73",
}
DARK_THEME_BLEND = 0.38
"""Fraction by which colors are blended toward white in the dark theme."""
GREY = "#6B6B6B"
TRUTH_OPACITY = 0.3
"""Opacity of ground-truth trajectories."""

TAG_MARKER, BEACON_MARKER = "D", "s"

OUTLIER_SIGMA = 3.0
"""Measurements with a larger residual, in standard deviations, are drawn as outliers."""
MAX_HEADING_SIGMA = radians(20.0)
"""Largest standard deviation at which the heading of a robot that is not located is drawn."""

_STYLE: dict[str, Any] = {
    "font.family": "DejaVu Sans",
    "font.size": 9,
    "axes.titlesize": 10,
    "axes.titleweight": "bold",
    "axes.titlelocation": "left",
    "axes.titley": 1.0,  # Finding a free height would lay out every axis once more.
    "axes.spines.top": False,
    "axes.spines.right": False,
    "axes.edgecolor": "#444444",
    "axes.axisbelow": True,
    "axes.grid": True,
    "grid.color": "#E4E4E4",
    "grid.linewidth": 0.6,
    "xtick.direction": "out",
    "ytick.direction": "out",
    "legend.frameon": False,
    "lines.solid_capstyle": "round",
    "figure.facecolor": "white",
    "savefig.facecolor": "white",
}


def colors_of(robots: Sequence[str]) -> dict[str, str]:
    """Assign a color to each robot. A team gets the same colors in every figure."""
    return {robot: ROBOTS[k % len(ROBOTS)] for k, robot in enumerate(sorted(robots))}


def has_heading(covariance: Array | None, status: Status | None = None) -> bool:
    """Return whether a pose's heading is known well enough to be drawn.

    The status ``tracked`` gives True, and ``position`` gives False. In all other cases, the (3, 3) covariance decides.
    """
    if status in (Status.POSITION, Status.TRACKED):
        return status == Status.TRACKED
    return covariance is not None and bool(covariance[2, 2] <= MAX_HEADING_SIGMA**2)


def on_dark(color: str) -> str:
    """Return a lighter version of a ``#RRGGBB`` color, for use on a dark background."""
    parts = (int(color[k : k + 2], 16) for k in (1, 3, 5))
    return "#" + "".join(f"{round(part + DARK_THEME_BLEND * (255 - part)):02X}" for part in parts)


@contextmanager
def picture(path: Path | BytesIO, width: float, height: float) -> Iterator[Figure]:
    """Yield a figure with the given size in inches, and save it as a PNG when the block ends."""
    with canvas(width, height) as figure:
        yield figure
        save(figure, path)


@contextmanager
def canvas(width: float, height: float) -> Iterator[Figure]:
    """Yield a figure with the given size in inches, which has the shared style within the block.

    This needs no display and changes no global matplotlib state. Raises MissingExtraError without matplotlib.
    """
    try:
        import matplotlib
        from matplotlib.backends.backend_agg import FigureCanvasAgg
        from matplotlib.figure import Figure
    except ImportError as error:
        raise MissingExtraError(f"figures need matplotlib: {pip_install('matplotlib')}") from error
    with matplotlib.rc_context(cast(Any, _STYLE)):
        figure = Figure(figsize=(width, height))
        FigureCanvasAgg(figure)
        yield figure


def save(figure: Figure, path: Path | BytesIO) -> None:
    """Write a figure to a file. A PNG gets a light compression, because the usual one takes as long as drawing."""
    options: dict[str, Any] = {"pil_kwargs": {"compress_level": 3}}
    if isinstance(path, Path):
        path.parent.mkdir(parents=True, exist_ok=True)
        options = options if path.suffix == ".png" else {}
    figure.savefig(path, dpi=150, **options)


def arrowhead(heading: float) -> Outline:
    """Return a marker that points along a heading, given in radians."""
    from matplotlib.path import Path as Outline

    shape = np.array([[1.0, 0.0], [-0.7, 0.62], [-0.35, 0.0], [-0.7, -0.62], [1.0, 0.0]])
    return Outline(shape @ rotation(heading).T)

"""Draw error_EGO.png: the error, 95 % bound and status over time of one robot's estimate of each other robot."""

from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import replace
from itertools import groupby
from pathlib import Path
from typing import TYPE_CHECKING, Any, NamedTuple

import numpy as np

from dgorl.estimate import Status
from dgorl.se2 import Array, wrap
from dgorl.tools.evaluation.metrics import bound_95, heading_error, position_error, time_to_track
from dgorl.tools.evaluation.records import PairRecord
from dgorl.tools.plotting.hypotheses import opacity
from dgorl.tools.plotting.notes import height_of, write_notes
from dgorl.tools.plotting.style import GREY, STATUSES, canvas, colors_of, save

if TYPE_CHECKING:
    from matplotlib.axes import Axes
    from matplotlib.figure import Figure

COLUMNS = 4
MAX_PEERS = 12
"""The largest number of peers in the error figure. More do not fit on one page."""
PANEL_HEIGHT_IN, PANEL_WIDTH_IN = 1.6, 3.0
"""Size of one panel with its margins. With fewer than three columns, the panels are wider."""
LEFT, RIGHT, TOP, BOTTOM = 0.35, 0.15, 0.6, 1.0
"""Page margins in inches."""
ROW_GAP_IN = 0.6
"""Vertical space between two rows of peers."""
STATUS_BAND_HEIGHT = 0.05
"""Height of the status band, as a fraction of the panel's height."""
LABEL_BELOW_IN = 0.28
"""The distance of the time axis's label from its panel."""
ERROR_COLOR = "#1A1A1A"
BOUND_COLOR = "#0072B2"


class ErrorPage(NamedTuple):
    """The contents of one figure, and its file. ``lines`` are footnotes."""

    ego: str
    peers: Mapping[str, PairRecord]
    path: Path
    lines: Sequence[str] = ()


def plot_errors(pages: Iterable[ErrorPage]) -> None:
    """Draw each page with one column per peer, and the position error above the heading error.

    Pages with equally many peers reuse their panels, because creating these takes longer than drawing them.
    """
    for count, alike in groupby(sorted(pages, key=_count_columns), _count_columns):
        if not count:
            continue
        with canvas(1.0, 1.0) as figure:
            panels = [_add_panels(figure, is_first=k % COLUMNS == 0) for k in range(count)]
            for page in alike:
                _arrange(figure, panels, height_of(page.lines))
                _draw_page(figure, panels, page)
                save(figure, page.path)
                _erase(figure)


def _count_columns(page: ErrorPage) -> int:
    return min(len(page.peers), MAX_PEERS)


def _add_panels(figure: Figure, *, is_first: bool) -> tuple[Axes, Axes]:
    """Add the two panels of one peer. All have one scale, so only the first in a row labels its vertical axis."""
    upper, lower = (figure.add_axes((0.0, 0.0, 1.0, 1.0)) for _ in range(2))
    upper.tick_params(bottom=False, labelbottom=False)
    lower.set_xlabel("time since start [s]")
    for axes, label in ((upper, "position error [m]"), (lower, "heading error [°]")):
        axes.set_ylabel(label if is_first else "")
        axes.tick_params(left=is_first, labelleft=is_first)
        axes.locator_params(nbins=4)  # Ticks take longer to draw than the data.
        # Fixed places spare Matplotlib from measuring all tick labels.
        axes.xaxis.set_label_coords(0.5, -LABEL_BELOW_IN / (PANEL_HEIGHT_IN - 0.15))
        if not is_first:
            axes.yaxis.set_label_coords(0.0, 0.5)
    if is_first:
        figure.align_ylabels([upper, lower])
    return upper, lower


def _arrange(figure: Figure, panels: Sequence[tuple[Axes, Axes]], footer: float) -> None:
    """Size the figure and place its panels above a ``footer`` of this many inches."""
    columns = min(COLUMNS, len(panels))
    blocks = -(-len(panels) // columns)
    panel_width = max(PANEL_WIDTH_IN, 2 * PANEL_WIDTH_IN / columns)
    width = LEFT + columns * panel_width + RIGHT
    height = TOP + blocks * (2 * PANEL_HEIGHT_IN + ROW_GAP_IN) + BOTTOM - ROW_GAP_IN + footer
    figure.set_size_inches(width, height)
    size = (panel_width - 0.5) / width, (PANEL_HEIGHT_IN - 0.15) / height
    for k, pair in enumerate(panels):
        block, column = divmod(k, columns)
        left = LEFT + column * panel_width + 0.4
        top = height - TOP - block * (2 * PANEL_HEIGHT_IN + ROW_GAP_IN)
        for row, axes in enumerate(pair, 1):
            axes.set_position((left / width, (top - row * PANEL_HEIGHT_IN) / height, *size))


def _draw_page(figure: Figure, panels: Sequence[tuple[Axes, Axes]], page: ErrorPage) -> None:
    ego, peers, _, lines = page
    shown = sorted(peers)[:MAX_PEERS]
    traces = [replace(peers[peer], t=peers[peer].t - peers[peer].t[0]) for peer in shown]
    colors = colors_of([ego, *peers])
    write_notes(figure, lines)
    for peer, trace, (upper, lower) in zip(shown, traces, panels, strict=True):
        _draw_position(upper, trace)
        _draw_heading(lower, trace)
        for axes in (upper, lower):
            axes.set_xlim(0, trace.t[-1] or 1.0)
        _draw_statuses(upper, trace)
        upper.set_title(peer, color=colors[peer], pad=9)
        upper.annotate(
            _initialization_caption(trace), (1, 1), (0, 9), "axes fraction", "offset points",
            fontsize=8, color=GREY, ha="right",
        )  # fmt: skip
    for row in zip(*panels, strict=True):
        _share_scale(row)
    width, height = figure.get_size_inches()
    rest = f" (first {MAX_PEERS} of {len(peers)} peers)" if len(peers) > len(shown) else ""
    title = f"Errors in the peer poses estimated by {ego}{rest}"
    figure.text(0.1 / width, 1 - 0.1 / height, title, va="top", fontsize=11, fontweight="bold")
    _legend(figure, traces, height_of(lines))


def _erase(figure: Figure) -> None:
    """Remove all that :func:`_draw_page` has added."""
    drawn = (each for axes in figure.axes for each in (*axes.lines, *axes.collections, *axes.texts))
    for artist in (*drawn, *figure.texts, *figure.legends):
        artist.remove()


def _share_scale(panels: Sequence[Axes]) -> None:
    """Give all panels the same vertical range, so that peers can be compared."""
    lows, highs = zip(*(axes.get_ylim() for axes in panels), strict=True)
    for axes in panels:
        axes.set_ylim(min(lows), max(highs))


def _draw_statuses(axes: Axes, record: PairRecord) -> None:
    """Draw the status over time as a colored band along the top of a panel."""
    _draw_periods(axes, list(_periods(record)), 1.0, 1.0 + STATUS_BAND_HEIGHT, clip_on=False)


def _initialization_caption(record: PairRecord) -> str:
    """Return a caption that says when the other robot's position first became known."""
    seconds = time_to_track(record)
    return "never located" if seconds is None else f"located after {seconds:.1f} s"


def _candidate_errors(record: PairRecord) -> tuple[Array, Array, Array]:
    """Return the timestamps (N,), errors (N, 3) and probabilities (N,) of the possible poses of an ambiguous peer."""
    rows = [(k, h) for k, hypotheses in record.hypotheses.items() for h in hypotheses]
    at = np.array([k for k, _ in rows], dtype=np.int64)
    error = np.array([h.pose for _, h in rows]).reshape(-1, 3) - record.truth[at]
    error[:, 2] = wrap(error[:, 2])
    return record.t[at], error, np.array([h.probability for _, h in rows])


def _draw_candidates(axes: Axes, t: Array, error: Array, probability: Array) -> None:
    """Draw the error of each candidate pose as a dot, faded by its probability."""
    from matplotlib.colors import to_rgba_array

    if len(t):
        colors = to_rgba_array(STATUSES[Status.AMBIGUOUS], list(map(opacity, probability.tolist())))
        axes.scatter(t, error, s=4, c=colors, lw=0, zorder=2.5)


def _draw_position(axes: Axes, record: PairRecord) -> None:
    ambiguous = record.having(Status.AMBIGUOUS)
    error = np.where(ambiguous, np.nan, np.hypot(*position_error(record).T))
    bound = np.where(ambiguous, np.nan, bound_95(record))
    t, candidate_error, probability = _candidate_errors(record)
    distance = np.hypot(candidate_error[:, 0], candidate_error[:, 1])
    _shade(axes, record)
    _draw_candidates(axes, t, distance, probability)
    axes.plot(record.t, bound, color=BOUND_COLOR, lw=1.0)
    axes.plot(record.t, error, color=ERROR_COLOR, lw=1.2)
    axes.set_ylim(0, _top(error, bound, distance))


def _draw_heading(axes: Axes, record: PairRecord) -> None:
    if record.is_tag:
        axes.text(0.5, 0.5, "A tag has no heading.", transform=axes.transAxes, ha="center", color=GREY)
        axes.set_ylim(-1.0, 1.0)
        return
    is_hidden = record.having(Status.AMBIGUOUS) | record.as_tag
    error = np.where(is_hidden, np.nan, np.degrees(heading_error(record)))
    bound = np.where(is_hidden, np.nan, np.degrees(1.96 * np.sqrt(record.covariance[:, 2, 2])).clip(max=180.0))
    t, candidate_error, probability = _candidate_errors(record)
    angle = np.degrees(candidate_error[:, 2])
    _shade(axes, record)
    _draw_candidates(axes, t, angle, probability)
    axes.plot(record.t, np.column_stack([-bound, bound]), color=BOUND_COLOR, lw=1.0)
    wraps = np.abs(np.diff(error, prepend=error[:1])) > 180
    axes.plot(record.t, np.where(wraps, np.nan, error), color=ERROR_COLOR, lw=1.2)
    top = _top(np.abs(error), bound, np.abs(angle))
    axes.set_ylim(-top, top)


def _top(error: Array, bound: Array, candidates: Array) -> float:
    """Return the upper limit of an error plot's vertical axis.

    The limit fits ``error`` and ``bound``. If they have no values, it fits the errors of the ``candidates``.
    """
    for values in ([error, bound], [candidates]):
        finite = np.concatenate(values)
        finite = finite[np.isfinite(finite)]
        if len(finite):
            return 1.15 * float(finite.max()) or 1.0
    return 1.0


def _periods(record: PairRecord) -> Iterator[tuple[float, float, Status]]:
    """Yield the start time, end time and status of each period in which a peer's localization status is constant."""
    changes = [0, *(k for k in range(1, len(record.status)) if record.status[k] != record.status[k - 1])]
    ends = [*(record.t[k] for k in changes[1:]), record.t[-1]]
    for k, end in zip(changes, ends, strict=True):
        yield float(record.t[k]), float(end), record.status[k]


def _shade(axes: Axes, record: PairRecord) -> None:
    """Tint the plot's background in the periods in which the peer's full pose, with heading, is not known."""
    periods = [period for period in _periods(record) if period[2] is not Status.TRACKED]
    _draw_periods(axes, periods, 0.0, 1.0, alpha=0.18, zorder=0)


def _draw_periods(
    axes: Axes, periods: Sequence[tuple[float, float, Status]], bottom: float, top: float, **style: Any
) -> None:
    """Draw periods as rectangles in their status colors. ``bottom`` and ``top`` are fractions of the panel's height.

    One collection is much faster than a patch per period.
    """
    from matplotlib.collections import PolyCollection

    bars = [[(start, bottom), (end, bottom), (end, top), (start, top)] for start, end, _ in periods]
    colors = [STATUSES[status] for _, _, status in periods]
    rectangles = PolyCollection(bars, facecolors=colors, lw=0, transform=axes.get_xaxis_transform(), **style)
    axes.add_collection(rectangles, autolim=False)


def _legend(figure: Figure, records: Sequence[PairRecord], footer: float) -> None:
    from matplotlib.lines import Line2D
    from matplotlib.patches import Patch

    has_truth = any(np.isfinite(r.truth).any() for r in records)
    has_pose = not all(r.having(Status.ISOLATED, Status.AMBIGUOUS).all() for r in records)
    handles: list[Line2D | Patch] = []
    if has_truth and has_pose:
        handles.append(Line2D([], [], color=ERROR_COLOR, lw=1.2, label="error"))
    if has_pose:
        handles.append(Line2D([], [], color=BOUND_COLOR, lw=1.0, label="estimated 95 % bound"))
    if has_truth and any(r.hypotheses for r in records):
        color = STATUSES[Status.AMBIGUOUS]
        handles.append(
            Line2D([], [], color=color, marker="o", ms=3, mew=0, ls="", label="error of each candidate pose")
        )
    seen = {status for record in records for status in record.status}
    handles += [Patch(facecolor=color, label=str(status)) for status, color in STATUSES.items() if status in seen]
    title = None if has_truth else "The log has no ground truth, so errors are unknown."
    figure.legend(
        handles=handles,
        loc="lower center",
        bbox_to_anchor=(0.5, footer / figure.get_size_inches()[1]),
        ncols=4 if len(records) < COLUMNS else len(handles),
        title=title,
        columnspacing=1.3,
    )

"""Draw the RMSE, baseline and CPU figures of the paper's experiment from its result tables."""

from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import TYPE_CHECKING

import numpy as np

from dgorl.research.comparison.experiment.claims import TrialRows
from dgorl.research.comparison.experiment.statistics import bootstrap, root_ratio
from dgorl.research.comparison.experiment.trials import Columns, Outcome
from dgorl.runtime.resources import STAGES
from dgorl.se2 import Array
from dgorl.tools.plotting.style import GREY, colors_of, picture

if TYPE_CHECKING:
    from matplotlib.axes import Axes
    from matplotlib.figure import Figure

ESTIMATORS = {
    "dgorl": ("DGORL", "#0072B2"),
    "dgorl-graph": ("DGORL, graph at every update", "#56B4E9"),
    "gtsam-fixed-lag": ("GTSAM fixed lag", "#E69F00"),
    "trn": ("TRN (with terrain map)", "#7A4E2D"),
    "split-ci": ("split CI", "#D55E00"),
    "naive": ("naive fusion", "#CC79A7"),
    "ci": ("CI", "#009E73"),
    "dead-reckoning": ("dead reckoning", "#8A8A8A"),
}
"""Label and color of each estimator, in legend order."""
MARKERS, MARKERS_PER_LINE = "osD^vPX", 6
"""The marker shape of each estimator, and the number of markers on each line."""
INITIAL_POSES = {"known": "known initial poses", "unknown": "unknown initial poses"}
BOUND_COLOR = "#1A1A1A"
STAGE_COLORS = dict(zip((*STAGES, "status and output"), ("#56B4E9", "#E69F00", "#0072B2", "#C9C9C9"), strict=True))


def write_paper_figures(paper: Outcome, folder: Path) -> list[Path]:
    """Write the rmse, comparison and cpu figures and return the PNG paths. Requires matplotlib."""
    drawn = [folder / "rmse.png", folder / "comparison.png", folder / "cpu.png"]
    plot_rmse(paper.errors, drawn[0])
    plot_comparison(paper.errors, drawn[1])
    plot_cpu(paper.timings, drawn[2])
    return drawn


@contextmanager
def saved_figure(path: Path, width: float, height: float) -> Iterator[Figure]:
    """Yield a figure with the given size in inches, then save it as a PNG at ``path`` and as a PDF beside it.

    The PDF has editable text and no creation date, so that it is reproducible.
    """
    import matplotlib

    with picture(path, width, height) as figure:
        figure.set_layout_engine("constrained")
        yield figure
        with matplotlib.rc_context({"pdf.fonttype": 42}):
            path.parent.mkdir(parents=True, exist_ok=True)
            figure.savefig(path.with_suffix(".pdf"), metadata={"CreationDate": None})
        figure.set_layout_engine("none")  # Reuse the PDF's layout for the PNG.


def plot_rmse(errors: Columns, path: Path) -> None:
    """Draw each robot's RMSE over time, with the Cramér–Rao bound and the spread over trials.

    The rows show known and unknown initial poses.
    """
    kinds = [TrialRows(errors, initial) for initial in INITIAL_POSES]
    kinds = [rows for rows in kinds if len(rows)]
    robots = sorted(set(kinds[0]["robot"]))
    colors = colors_of(robots)
    with saved_figure(path, 1.0 + 1.9 * len(robots), 0.9 + 2.1 * len(kinds)) as figure:
        grid = figure.subplots(len(kinds), len(robots), sharex="row", sharey="row", squeeze=False)
        for axes_row, rows in zip(grid, kinds, strict=True):
            initial = str(rows["initial"][0])
            for axes, robot in zip(axes_row, robots, strict=True):
                _robot_rmse(axes, rows, robot, colors[robot])
                axes.set_title(robot, color=colors[robot])
            axes_row[0].set_ylabel(f"peer RMSE [m]\n{INITIAL_POSES[initial]}")
            _scale_error_axis(axes_row[0], initial)
        for axes in grid.flat:
            axes.set_xlabel("time [s]")
        _rmse_legend(figure, len(kinds[0].seeds))


def _scale_error_axis(axes: Axes, initial: str) -> None:
    """Set up an RMSE axis: linear if ``initial`` is "known", and logarithmic if the initial poses are unknown.

    With unknown initial poses, errors shrink about fiftyfold during a run.
    """
    if initial == "known":
        axes.set_ylim(0)
        return
    axes.set_yscale("log")
    axes.set_ylim(1, 60)
    axes.set_yticks([1, 2, 5, 10, 20, 50], ["1", "2", "5", "10", "20", "50"])
    axes.minorticks_off()


def _robot_rmse(axes: Axes, rows: TrialRows, robot: str, color: str) -> None:
    t, each = _times(rows), _trial_rmse(rows, robot)
    low, high = _spread(each)
    axes.fill_between(t, low, high, color=color, alpha=0.2, lw=0)
    axes.plot(t, _combine_trials(each, rows), color=color, lw=1.6)
    selected = rows["robot"] == robot
    bound = np.sqrt(rows["bound_square"][selected].reshape(len(rows.seeds), -1))
    axes.plot(t, _combine_trials(bound, rows), color=BOUND_COLOR, lw=1.0, ls=(0, (4, 2)))
    axes.set_xlim(0, t[-1])


def _rmse_legend(figure: Figure, trials: int) -> None:
    from matplotlib.lines import Line2D
    from matplotlib.patches import Patch

    handles = [
        Line2D([], [], color=GREY, lw=1.6, label=f"RMSE over {trials} trials (median for unknown initial poses)"),
        Patch(facecolor=GREY, alpha=0.25, label="10 to 90 % of the trials"),
        Line2D([], [], color=BOUND_COLOR, lw=1.0, ls=(0, (4, 2)), label="expected Cramér–Rao bound"),
    ]
    figure.legend(handles=handles, loc="outside lower center", ncols=3)


def plot_comparison(errors: Columns, path: Path) -> None:
    """Draw the RMSE of all estimators on the same inputs, over time and pooled over time."""
    kinds = [initial for initial in INITIAL_POSES if len(TrialRows(errors, initial))]
    with saved_figure(path, 9.0, 0.5 + 2.8 * len(kinds)) as figure:
        grid = figure.subplots(len(kinds), 2, width_ratios=(3, 2), squeeze=False)
        for (over_time, pooled), initial in zip(grid, kinds, strict=True):
            every = {name: TrialRows(errors, initial, name) for name in ESTIMATORS}
            shown = {name: rows for name, rows in every.items() if len(rows)}
            _over_time(over_time, shown, initial)
            _pooled(pooled, shown, initial)


def _over_time(axes: Axes, shown: dict[str, TrialRows], initial: str) -> None:
    for k, (name, rows) in enumerate(shown.items()):
        label, color = ESTIMATORS[name]
        apart = max(len(_times(rows)) // MARKERS_PER_LINE, len(shown))  # Stagger the markers of the lines.
        rmse = _combine_trials(_trial_rmse(rows, None), rows)
        axes.plot(_times(rows), rmse, color=color, lw=2.0 if name == "dgorl" else 1.2,
                  label=label, zorder=3 - 0.1 * k, marker=MARKERS[k % len(MARKERS)], ms=4.5, mec="white", mew=0.5,
                  markevery=(k * apart // len(shown), apart))  # fmt: skip
    rows = shown["dgorl"]
    bound = np.sqrt(rows["bound_square"].reshape(-1, len(_times(rows))))
    axes.plot(_times(rows), _combine_trials(bound, rows), color=BOUND_COLOR, lw=1.0, ls=(0, (4, 2)), label="bound")
    axes.set(
        xlabel="time [s]",
        ylabel="relative position RMSE [m]",
        title=INITIAL_POSES[initial] + ("" if initial == "known" else ", median"),
    )
    axes.set_xlim(0, _times(rows)[-1])
    _scale_error_axis(axes, initial)
    if initial == "known":
        axes.set_ylim(0, 1.3 * axes.get_ylim()[1])
    axes.legend(loc="upper left" if initial == "known" else "upper right", fontsize=8, ncols=2)


def _pooled(axes: Axes, shown: dict[str, TrialRows], initial: str) -> None:
    """Draw each estimator's overall RMSE as a bar with a bootstrap confidence interval.

    For a fair comparison, only the updates at which every estimator has a pose for every robot are used.
    """
    common = np.logical_and.reduce([rows["posed"] == rows["robots"] - 1 for rows in shown.values()])
    names = list(shown)
    for k, name in enumerate(names):
        rows = shown[name]
        sums = rows.sums(rows["posed_square"], rows["posed"], where=rows.late & common)
        value = float(root_ratio(sums.sum(axis=0))) if sums[:, 1].any() else np.nan
        low, high = bootstrap(sums, root_ratio)
        axes.barh(k, value, color=ESTIMATORS[name][1], height=0.7)
        axes.errorbar(value, k, xerr=[[value - low], [high - value]], color="#333333", lw=1.0, capsize=2.5)
        axes.annotate(f"{value:.2f}", (high, k), (4, 0), textcoords="offset points", va="center", fontsize=8)
    axes.set_yticks(range(len(names)), [ESTIMATORS[name][0] for name in names])
    axes.invert_yaxis()
    axes.grid(axis="y", visible=False)
    axes.margins(x=0.15)
    caption = "steps from 10 on" if initial == "known" else "updates that all estimators cover"
    axes.set(xlabel="RMSE [m], 95 % interval", title=f"pooled, {caption}")


def plot_cpu(timings: Columns, path: Path) -> None:
    """Draw the CPU time per update of all estimators, and DGORL's time in each stage."""
    from matplotlib.ticker import LogLocator

    with saved_figure(path, 9.5, 3.4) as figure:
        over_time, stages = figure.subplots(1, 2, width_ratios=(3, 2))
        for name, (label, color) in ESTIMATORS.items():
            rows = TrialRows(timings, "known", name)
            if len(rows):
                t = _times(rows)
                each = rows["cpu_ms"].reshape(-1, len(t))
                over_time.plot(t, np.median(each, axis=0), color=color, lw=1.6 if name == "dgorl" else 1.1, label=label)
        over_time.set_yscale("log")
        over_time.yaxis.set_major_locator(LogLocator(subs=(1, 2, 5)))
        over_time.yaxis.set_major_formatter("{x:g}")
        over_time.minorticks_off()
        over_time.margins(x=0)
        over_time.set(xlabel="time [s]", ylabel="CPU time per update [ms]", title="known initial poses, median")
        over_time.legend(fontsize=8, loc="upper center", bbox_to_anchor=(0.5, -0.17), ncols=4)
        _stages(stages, timings)


def _stages(axes: Axes, timings: Columns) -> None:
    """Draw the mean CPU time of each estimator stage as stacked bars.

    Updates that include a checkpoint get their own bar.
    """
    bars = []
    for initial, caption in INITIAL_POSES.items():
        rows = TrialRows(timings, initial)
        if len(rows):
            seconds = rows["t"] - 1.0  # A checkpoint is computed one second after its timestamp.
            is_checkpoint = (np.floor(seconds / 5) > np.floor((seconds - rows["t"][0]) / 5)) & (seconds >= 5)
            kinds = (("update", ~is_checkpoint), ("checkpoint", is_checkpoint))
            bars += [(f"{caption}\n{kind}", rows, where) for kind, where in kinds if where.any()]
    for k, (_, rows, where) in enumerate(bars):
        parts = {name: float(rows[f"{name}_ms"][where].mean()) for name in STAGES}
        total = float(rows["cpu_ms"][where].mean())
        parts["status and output"] = max(total - sum(parts.values()), 0.0)
        left = 0.0
        for name, value in parts.items():
            axes.barh(k, value, left=left, color=STAGE_COLORS[name], height=0.65, label=name if k == 0 else None)
            left += value
        axes.annotate(f"{total:.1f}", (left, k), (4, 0), textcoords="offset points", va="center", fontsize=8)
    axes.set_yticks(range(len(bars)), [label for label, _, _ in bars])
    axes.invert_yaxis()
    axes.grid(axis="y", visible=False)
    axes.margins(x=0.12)
    axes.set(xlabel="mean CPU [ms]", title="CPU time by stage")
    axes.legend(fontsize=8, loc="upper center", bbox_to_anchor=(0.35, -0.17), ncols=2, columnspacing=1.0)


def _times(rows: TrialRows) -> Array:
    return np.unique(rows["t"])


def _trial_rmse(rows: TrialRows, robot: str | None) -> Array:
    """Return, per trial and update, the position RMSE of a robot's estimates of the other robots.

    Robots without an estimated pose are left out, and the result is NaN if none has one. The shape is (trials, T) for
    one ``robot``, and (trials · robots, T) if ``robot`` is None.
    """
    selected = np.ones(len(rows), dtype=bool) if robot is None else rows["robot"] == robot
    located = rows["posed"]
    with np.errstate(invalid="ignore", divide="ignore"):
        each = np.sqrt(rows["posed_square"] / np.where(located > 0, located, np.nan))
    return np.asarray(each[selected].reshape(-1, len(_times(rows))))


def _combine_trials(each: Array, rows: TrialRows) -> Array:
    """Combine (N, T) RMSE values over the N trials. The result is NaN unless most trials have a value.

    Known initial poses use the root mean square. Unknown initial poses use the median, because a few trials that
    initialize late would dominate the root mean square.
    """
    known = np.isfinite(each)
    result = np.full(each.shape[1], np.nan)
    enough = known.mean(axis=0) > 0.5
    if rows["initial"][0] == "known":
        result[enough] = np.sqrt(np.nanmean(each[:, enough] ** 2, axis=0))
    else:
        result[enough] = np.nanmedian(each[:, enough], axis=0)
    return result


def _spread(each: Array) -> tuple[Array, Array]:
    enough = np.isfinite(each).mean(axis=0) > 0.5
    result = np.full((2, each.shape[1]), np.nan)
    result[:, enough] = np.nanquantile(each[:, enough], (0.1, 0.9), axis=0)
    return result[0], result[1]

"""Draw trajectories.png: the team's trajectories beside the estimate of the last update."""

from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import TYPE_CHECKING

import numpy as np

from dgorl.measurements import WORLD
from dgorl.se2 import Array
from dgorl.tools.evaluation.records import Records
from dgorl.tools.plotting.frames import MAX_DURATION_S, TeamView, decorate, team_view
from dgorl.tools.plotting.graph import draw_graph
from dgorl.tools.plotting.labels import write_names
from dgorl.tools.plotting.notes import height_of, notes, write_notes
from dgorl.tools.plotting.style import BEACON_MARKER, GREY, TAG_MARKER, TRUTH_OPACITY, arrowhead, colors_of, picture

if TYPE_CHECKING:
    from matplotlib.axes import Axes

MAX_LABELED_ROBOTS = 12
"""The largest team whose robots are named on the trajectory map. In larger teams, names appear only in the graph."""


def plot_trajectories(
    records: Records, path: Path, beacons: Mapping[str, Sequence[float] | None] | None = None
) -> None:
    """Draw the team's trajectories as the first robot estimated them. A run without updates produces no file.

    The map of tags among anchors also shows the ``beacons`` whose positions are known.
    """
    if not records.egos:
        return
    view = team_view(records, records.egos[0])
    colors = colors_of(sorted({*view.estimates, *view.truth}))
    lines = notes(view.ego, records.last[view.ego])
    footer, height = height_of(lines), 5.4 + height_of(lines)
    with picture(path, 11.0, height) as figure:
        figure.set_layout_engine("constrained", rect=(0, footer / height, 1, 1 - footer / height))
        write_notes(figure, lines)
        if view.ego == WORLD:  # Its peers are tags, which are in no graph.
            surveyed = {name: np.array(place[:2]) for name, place in (beacons or {}).items() if place is not None}
            draw_paths(figure.subplots(), view, colors, surveyed)
            return
        paths, graph = figure.subplots(1, 2)
        draw_paths(paths, view, colors)
        draw_graph(figure, graph, records.last[view.ego], view, colors)


def draw_paths(axes: Axes, view: TeamView, colors: dict[str, str], beacons: Mapping[str, Array] | None = None) -> None:
    """Draw the estimated trajectories over the ground truth. They are faint where the position is uncertain.

    Each trajectory ends in an arrow, in a dot if the heading is unknown, or in a diamond for a tag. The marker is
    hollow if the robot has no estimate at the end. ``beacons`` maps names to positions (2,).
    """
    from matplotlib.lines import Line2D

    for robot, poses in view.truth.items():
        axes.plot(poses[:, 0], poses[:, 1], color=colors[robot], alpha=TRUTH_OPACITY, lw=4.0, zorder=1)
    for robot, poses in view.estimates.items():
        located_poses = np.where(view.located[robot][:, None], poses, np.nan)
        axes.plot(located_poses[:, 0], located_poses[:, 1], color=colors[robot], lw=1.3, zorder=3)
        if not view.located[robot].all():
            axes.plot(poses[:, 0], poses[:, 1], color=colors[robot], lw=0.8, alpha=0.35, zorder=3)
    _draw_candidates(axes, view, colors)
    ends: dict[str, Array] = {}
    for robot in sorted({*view.estimates, *view.truth}):
        estimate, truth = view.estimates.get(robot), view.truth.get(robot)
        starts, stops = _finite_rows(truth, estimate), _finite_rows(estimate, truth)
        if not len(starts):
            continue
        has_estimate = estimate is not None and np.isfinite(estimate[-1]).all()
        end = stops[-1] if has_estimate or truth is None else _finite_rows(truth, estimate)[-1]
        face, edge = (colors[robot], "white") if has_estimate or robot == view.ego else ("white", colors[robot])
        axes.plot(*starts[0, :2], "o", ms=5, mfc="white", mec=colors[robot], mew=1.3, zorder=4)
        marker, size = ("o", 8) if robot in view.unknown_headings else (arrowhead(end[2]), 11)
        marker, size = (TAG_MARKER, 9) if robot in view.tags else (marker, size)
        axes.plot(*end[:2], marker=marker, ms=size, color=face, mec=edge, zorder=5)
        ends[robot] = end[:2]
    beacons = beacons or {}
    for place in beacons.values():
        axes.plot(*place, BEACON_MARKER, ms=8, color=GREY, zorder=4)
    if len(ends) <= MAX_LABELED_ROBOTS:
        drawn = [*view.estimates.values(), *view.truth.values()]
        write_names(axes, {**beacons, **ends}, dict.fromkeys(beacons, GREY) | colors, np.vstack(drawn)[:, :2])
    handles = [
        Line2D([], [], color=GREY, lw=1.3, label="estimate"),
        Line2D([], [], color=GREY, marker="o", mfc="white", ls="", ms=5, label="start"),
    ]
    kinds = (
        ("end", arrowhead(np.pi / 2), ends.keys() - view.unknown_headings),
        ("end, no heading", "o", ends.keys() & (view.unknown_headings - view.tags)),
        ("tag", TAG_MARKER, view.tags),
        ("beacon", BEACON_MARKER, beacons.keys()),
    )
    handles += [Line2D([], [], color=GREY, marker=m, ls="", ms=7, label=label) for label, m, names in kinds if names]
    if view.truth:
        handles.insert(1, Line2D([], [], color=GREY, alpha=TRUTH_OPACITY, lw=4.0, label="ground truth"))
    if any(np.isfinite(poses).any() for poses in view.candidates.values()):
        handles.insert(1, Line2D([], [], color=GREY, marker=".", ms=4, ls="", alpha=0.6, label="best candidate"))
    decorate(axes, view, "Trajectories" + (f", last {MAX_DURATION_S:.0f} s" if view.t[0] > view.start else ""))
    axes.legend(handles=handles, loc="upper center", bbox_to_anchor=(0.5, -0.12), ncols=4, columnspacing=1.2)


def _draw_candidates(axes: Axes, view: TeamView, colors: dict[str, str]) -> None:
    """Draw a dot at the most probable position of each ambiguous peer at each update.

    The axis limits grow to include the dots only if the map shows nothing else.
    """
    limits = axes.dataLim.frozen()
    drawn = [*view.truth.values(), *(poses for robot, poses in view.estimates.items() if robot != view.ego)]
    for robot, poses in view.candidates.items():
        axes.plot(poses[:, 0], poses[:, 1], ".", ms=3, mew=0, color=colors[robot], alpha=0.4, zorder=2)
    if any(np.isfinite(poses).any() for poses in drawn):
        axes.dataLim.set(limits)


def _finite_rows(*alternatives: Array | None) -> Array:
    """Return the valid poses (N, 3) of the first argument that has any. Rows with NaN or infinity are dropped."""
    for poses in alternatives:
        if poses is not None and np.isfinite(poses).all(axis=1).any():
            return np.asarray(poses[np.isfinite(poses).all(axis=1)])
    return np.empty((0, 3))

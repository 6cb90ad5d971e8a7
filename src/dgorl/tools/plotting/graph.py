"""Draw the estimate of one update: the robots and tags, the measurements between them, and any outliers."""

from itertools import cycle
from typing import TYPE_CHECKING

import numpy as np

from dgorl.estimate import Edge, Estimate
from dgorl.measurements import WORLD
from dgorl.se2 import Array, compose, rotation
from dgorl.sensing.kinds import BY_NAME
from dgorl.tools.plotting.frames import TeamView, decorate
from dgorl.tools.plotting.hypotheses import candidate_label, draw_ellipse, draw_hypotheses
from dgorl.tools.plotting.labels import write_names
from dgorl.tools.plotting.style import GREY, OUTLIER_SIGMA, TAG_MARKER, has_heading

if TYPE_CHECKING:
    from matplotlib.axes import Axes
    from matplotlib.figure import Figure

DASH_PATTERNS = ("-", (0, (5, 1.5)), (0, (1, 1.3)), (0, (5, 1, 1, 1)))
EDGE_STYLES = dict(zip((*BY_NAME, "pose"), cycle(DASH_PATTERNS)))
"""Line style of each measurement type."""
EDGE_COLORS = dict(zip(EDGE_STYLES, cycle(("#7D93A3", "#3F6F8F", "#9A86B8", "#8A8A5C")), strict=False))
"""Line color of each measurement type."""
OUTLIER_COLOR = "#B3261E"
MAX_DETAILED_LABELS = 6
"""If more peers than this are ambiguous, their labels omit the probability."""
EDGE_SPACING_IN = 0.04
"""Distance between parallel edges of one pair."""


def draw_graph(figure: Figure, axes: Axes, estimate: Estimate, view: TeamView, colors: dict[str, str]) -> None:
    """Draw the robots with their 95 % ellipses, their candidate poses, and one edge per pair and measurement type."""
    decorate(axes, view, f"Estimate after {estimate.stamp - view.start:.1f} s")
    T_view_ego = view.ego_pose[-1]
    if not np.isfinite(T_view_ego).all():
        message = f"The final pose of {estimate.robot} in this frame is unknown"
        axes.text(0.5, 0.5, message, transform=axes.transAxes, ha="center")
        return
    graph = estimate.graph
    ambiguous = {peer for peer, peer_estimate in estimate.items() if peer_estimate.hypotheses}
    poses = {
        robot: compose(T_view_ego, pose) for robot, pose in graph.poses.items() if robot not in (WORLD, *ambiguous)
    }
    for name in sorted(view.tags - ambiguous):  # Tags are in no graph.
        if name in estimate and (pose := estimate[name].pose) is not None:
            poses[name] = compose(T_view_ego, pose)
    edges = [edge for edge in graph.edges if edge.a in poses and edge.b in poses]
    candidates = [compose(T_view_ego, h.pose)[:2] for peer in sorted(ambiguous) for h in estimate[peer].hypotheses]
    positions = {robot: pose[:2] for robot, pose in poses.items()}
    size = 0.05 * float(np.ptp([*positions.values(), *candidates], axis=0).max()) or 1.0
    _draw_edges(figure, axes, edges, poses)
    _legend(axes, edges, len(poses) > 1, len(candidates) > 0)
    _draw_robots(axes, estimate, T_view_ego, poses, size, colors)
    labels = {robot: robot for robot in positions}
    for peer, position in draw_hypotheses(axes, estimate, T_view_ego, size, colors).items():
        positions[peer], labels[peer] = (
            position,
            candidate_label(peer, estimate[peer].hypotheses, brief=len(ambiguous) > MAX_DETAILED_LABELS),
        )
    fraction = np.linspace(0, 1, 15)[:, None]
    obstacles = [(1 - fraction) * poses[edge.a][:2] + fraction * poses[edge.b][:2] for edge in edges]
    obstacles += [pose[:2] + size * rotation(pose[2])[:, 0] for pose in poses.values()]
    write_names(axes, positions, colors, np.vstack([*obstacles, *candidates]), labels)
    axes.annotate(
        f"ellipses: 95 %, relative to {estimate.robot}", (1, 1), (0, 5), "axes fraction", "offset points",
        fontsize=8, color=GREY, ha="right",
    )  # fmt: skip


def _draw_robots(
    axes: Axes, estimate: Estimate, T_view_ego: Array, poses: dict[str, Array], size: float, colors: dict[str, str]
) -> None:
    for robot, pose in poses.items():
        color, peer_estimate = colors[robot], estimate.peers.get(robot)
        if peer_estimate is None or has_heading(peer_estimate.covariance, peer_estimate.status):
            tip = pose[:2] + size * rotation(pose[2])[:, 0]
            axes.plot(*zip(pose[:2], tip, strict=True), color=color, lw=2.0, zorder=5)
        marker = "o" if peer_estimate is None or peer_estimate.measurement_age is None else TAG_MARKER
        axes.plot(pose[0], pose[1], marker, ms=8, color=color, mec="white", mew=1.0, zorder=5)
        if peer_estimate is not None and peer_estimate.covariance is not None:
            draw_ellipse(axes, pose, rotation(T_view_ego[2]), peer_estimate.covariance[:2, :2], color)


def _draw_edges(figure: Figure, axes: Axes, edges: list[Edge], poses: dict[str, Array]) -> None:
    """Draw the edges. Edges of different types between the same two robots run side by side."""
    from matplotlib.transforms import ScaledTranslation

    kinds = [kind for kind in EDGE_STYLES if any(edge.kind == kind for edge in edges)]
    # Both directions of a link would fill each other's dashes, so only the one with the larger residual is drawn.
    by_residual = sorted(edges, key=lambda edge: abs(edge.residual))
    for edge in {(edge.kind, *sorted((edge.a, edge.b))): edge for edge in by_residual}.values():
        a, b = poses[edge.a][:2], poses[edge.b][:2]
        side = kinds.index(edge.kind) - (len(kinds) - 1) / 2
        across = np.array([a[1] - b[1], b[0] - a[0]]) / (float(np.hypot(*(b - a))) or 1.0)
        dx, dy = EDGE_SPACING_IN * side * (across if edge.a < edge.b else -across)
        shifted = axes.transData + ScaledTranslation(dx, dy, figure.dpi_scale_trans)
        color = OUTLIER_COLOR if abs(edge.residual) > OUTLIER_SIGMA else EDGE_COLORS[edge.kind]
        axes.plot(*zip(a, b, strict=True), ls=EDGE_STYLES[edge.kind], lw=1.6, color=color, zorder=2, transform=shifted)


def _legend(axes: Axes, edges: list[Edge], has_peers: bool, has_candidates: bool) -> None:
    from matplotlib.lines import Line2D

    kinds = [kind for kind in EDGE_STYLES if any(edge.kind == kind for edge in edges)]
    handles = [Line2D([], [], color=EDGE_COLORS[kind], lw=1.6, ls=EDGE_STYLES[kind], label=kind) for kind in kinds]
    if any(abs(edge.residual) > OUTLIER_SIGMA for edge in edges):
        handles.append(Line2D([], [], color=OUTLIER_COLOR, lw=1.6, label=f"residual above {OUTLIER_SIGMA:.0f}σ"))
    if has_candidates:
        label = "candidate pose" + ("" if has_peers else " (no peer is initialized yet)")
        handles.append(Line2D([], [], color=GREY, marker="o", ms=7, mfc="white", mew=1.6, ls="", label=label))
    if handles:
        axes.legend(handles=handles, loc="upper center", bbox_to_anchor=(0.5, -0.12), ncols=5, handlelength=2.6)
    else:
        message = "no measurement between robots in the last 5 s" if has_peers else "no peer is initialized yet"
        axes.annotate(message, (0.5, -0.16), xycoords="axes fraction", ha="center", color=GREY)

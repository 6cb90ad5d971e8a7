"""Draw the candidate poses of ambiguous peers, and 95 % confidence ellipses."""

from collections.abc import Mapping
from typing import TYPE_CHECKING

import numpy as np

from dgorl.estimate import Estimate, PeerHypothesis
from dgorl.se2 import Array, compose, rotation
from dgorl.tools.evaluation.metrics import CHI2_95_2DOF
from dgorl.tools.plotting.style import has_heading

if TYPE_CHECKING:
    from matplotlib.axes import Axes

MIN_OPACITY = 0.2
"""Opacity of a candidate pose with probability zero."""
MAX_SEMI_AXIS_M = 12.0
"""An ellipse with a longer semi-axis is not filled and does not enlarge the map."""


def opacity(probability: float) -> float:
    """Return the opacity with which a candidate pose of the given probability is drawn."""
    return MIN_OPACITY + (1 - MIN_OPACITY) * min(max(probability, 0.0), 1.0)


def draw_hypotheses(
    axes: Axes, estimate: Estimate, T_view_ego: Array, size: float, colors: Mapping[str, str]
) -> dict[str, Array]:
    """Draw every candidate pose as a hollow marker with its ellipse, faded by its probability.

    ``size`` is the length of the heading line in meters. Returns the (x, y) of each peer's most probable candidate.
    """
    best = {}
    for peer, peer_estimate in sorted(estimate.items()):
        if peer not in colors:
            continue
        for rank, hypothesis in enumerate(peer_estimate.hypotheses):
            pose = compose(T_view_ego, hypothesis.pose)
            _draw_candidate(axes, pose, size, hypothesis, colors[peer])
            draw_ellipse(
                axes, pose, rotation(T_view_ego[2]), hypothesis.covariance[:2, :2], colors[peer],
                opacity(hypothesis.probability), dashed=True,
            )  # fmt: skip
            if rank == 0:
                best[peer] = pose[:2]
    return best


def candidate_label(peer: str, hypotheses: tuple[PeerHypothesis, ...], *, brief: bool) -> str:
    """Return the label of a peer's most probable candidate. With ``brief``, the probability is omitted."""
    return f"{peer}?" if brief else f"{peer}? {100 * hypotheses[0].probability:.0f} %"


def draw_ellipse(
    axes: Axes, pose: Array, turn: Array, covariance: Array, color: str, alpha: float = 1.0, *, dashed: bool = False
) -> None:
    """Draw the 95 % ellipse of a (2, 2) position covariance around ``pose``.

    The covariance is given in the ego's frame. ``turn`` is the (2, 2) rotation from that frame into the map's frame.
    """
    angle = np.linspace(0, 2 * np.pi, 73)
    values, vectors = np.linalg.eigh(turn @ covariance @ turn.T)
    semi_axes = np.sqrt(CHI2_95_2DOF * np.clip(values, 0, None))
    if not np.isfinite(semi_axes).all():
        return
    x, y = pose[:2, None] + vectors @ (semi_axes[:, None] * np.array([np.cos(angle), np.sin(angle)]))
    limits = axes.dataLim.frozen()
    if semi_axes.max() < MAX_SEMI_AXIS_M:
        axes.fill(x, y, facecolor=color, alpha=0.15 * alpha, zorder=3)
    axes.plot(x, y, color=color, lw=0.9, alpha=0.8 * alpha, zorder=3, ls=(0, (4, 2)) if dashed else "-")
    if semi_axes.max() >= MAX_SEMI_AXIS_M:
        axes.dataLim.set(limits)


def _draw_candidate(axes: Axes, pose: Array, size: float, hypothesis: PeerHypothesis, color: str) -> None:
    alpha = opacity(hypothesis.probability)
    if has_heading(hypothesis.covariance):
        tip = pose[:2] + size * np.array([np.cos(pose[2]), np.sin(pose[2])])
        axes.plot(*zip(pose[:2], tip, strict=True), color=color, lw=1.5, alpha=alpha, zorder=4)
    axes.plot(pose[0], pose[1], "o", ms=7, mfc="white", mec=color, mew=1.6, alpha=alpha, zorder=4)

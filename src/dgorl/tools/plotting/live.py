"""Draw a map of one robot's current estimate, for notebooks and the monitor window."""

from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass, field
from io import BytesIO
from pathlib import Path
from types import MappingProxyType
from typing import TYPE_CHECKING

import numpy as np

from dgorl.errors import DgorlError, expect
from dgorl.estimate import Estimate, OptimizedGraph, PeerEstimate, Status
from dgorl.io.output_files import atomic_file
from dgorl.measurements import WORLD
from dgorl.se2 import Array, compose, inverse, rotation
from dgorl.tools.plotting.hypotheses import candidate_label, draw_ellipse, draw_hypotheses
from dgorl.tools.plotting.labels import write_names
from dgorl.tools.plotting.style import BEACON_MARKER, GREY, colors_of, has_heading, picture

if TYPE_CHECKING:
    from matplotlib.axes import Axes

MIN_EXTENT_M = 4.0
"""Minimum width and height of the map, in meters."""


def draw_live(
    axes: Axes,
    ego: str,
    peers: Mapping[str, PeerEstimate],
    team: Sequence[str],
    note: str,
    anchors: Mapping[str, Sequence[float]] | None = None,
) -> None:
    """Clear the axes and draw the ego with its peers. ``note`` is written below the title.

    The map uses the world frame if the ego knows it, and otherwise the ego's body frame, with forward pointing right.
    The label of a peer that is not tracked includes its status. ``anchors`` holds positions in the world frame.
    """
    axes.clear()
    colors = colors_of(team)
    world = peers.get(WORLD)
    is_world_frame = ego == WORLD or (world is not None and world.pose is not None)
    T_view_ego = inverse(world.pose) if world is not None and world.pose is not None else np.zeros(3)
    poses = {} if ego == WORLD else {ego: T_view_ego}
    places = {name: np.array(at, float) for name, at in (anchors or {}).items()}
    for name, peer in peers.items():
        if peer.pose is not None and not peer.hypotheses and name != WORLD:
            poses[name] = compose(T_view_ego, peer.pose)
    candidates = [compose(T_view_ego, h.pose)[:2] for p in peers.values() for h in p.hypotheses]
    points = np.array([*(pose[:2] for pose in poses.values()), *candidates, *places.values()] or [np.zeros(2)])
    for place in places.values():
        axes.plot(*place, BEACON_MARKER, ms=8, color=GREY, zorder=4)
    size = 0.05 * max(float(np.ptp(points, axis=0).max()), MIN_EXTENT_M)
    for name, pose in poses.items():
        _draw_robot(axes, pose, size, colors.get(name, GREY), peers.get(name), T_view_ego)
    estimate = Estimate(ego, 0.0, peers, {}, lambda: OptimizedGraph({}, (), np.zeros((0, 0))))
    texts = {name: _label(name, peers.get(name)) for name in (*places, *poses)}
    positions = places | {name: pose[:2] for name, pose in poses.items()}
    for name, position in draw_hypotheses(axes, estimate, T_view_ego, size, colors).items():
        positions[name], texts[name] = position, candidate_label(name, peers[name].hypotheses, brief=False)
    axes.set_aspect("equal", adjustable="datalim")
    axes.margins(0.12)
    if np.ptp(points, axis=0).max() < MIN_EXTENT_M:
        middle = points.mean(axis=0)
        axes.update_datalim([middle - MIN_EXTENT_M / 2, middle + MIN_EXTENT_M / 2])
    axes.autoscale_view()
    labels = ("x [m]", "y [m]") if is_world_frame else (f"forward of {ego} [m]", f"left of {ego} [m]")
    axes.set(xlabel=labels[0], ylabel=labels[1])
    axes.set_title("Tags among anchors" if ego == WORLD else f"{ego} and its team", pad=18)
    axes.annotate(note, (0, 1), (0, 5), "axes fraction", "offset points", fontsize=8, color=GREY)
    write_names(axes, positions, MappingProxyType({**dict.fromkeys(positions, GREY), **colors}), points, texts)


def _draw_robot(axes: Axes, pose: Array, size: float, color: str, peer: PeerEstimate | None, T_view_ego: Array) -> None:
    is_located = peer is None or peer.status in (Status.POSITION, Status.TRACKED)
    tip = pose[:2] + size * rotation(pose[2])[:, 0]
    if peer is None or has_heading(peer.covariance, peer.status):
        axes.plot(*zip(pose[:2], tip, strict=True), color=color, lw=2.0, zorder=5)
    axes.plot(pose[0], pose[1], "o", ms=8, color=color, mfc=color if is_located else "white", mec=color, zorder=5)
    if peer is not None and peer.covariance is not None:
        draw_ellipse(axes, pose, rotation(T_view_ego[2]), peer.covariance[:2, :2], color)


def _label(name: str, peer: PeerEstimate | None) -> str:
    return name if peer is None or peer.status == Status.TRACKED else f"{name}: {peer.status}"


@dataclass(frozen=True)
class Map:
    """A rendered map, which Jupyter displays inline. ``png`` holds the bytes of the image file."""

    png: bytes = field(repr=False)

    def _repr_png_(self) -> bytes:
        """Return the image for Jupyter's display protocol."""
        return self.png

    def save(self, path: str | Path) -> None:
        """Write the map to a PNG file. Raises DgorlError if the path has another extension or cannot be written."""
        if Path(path).suffix.lower() not in ("", ".png"):
            raise DgorlError(
                f"{path}: a map can only be saved as PNG; name the file {Path(path).with_suffix('.png').name}"
            )
        with atomic_file(Path(path)) as temporary:
            temporary.write_bytes(self.png)


def draw(estimate: Estimate, robots: Collection[str] = ()) -> Map:
    """Draw a map of one robot's peers, with 95 % ellipses and the candidate poses of ambiguous peers.

    The map uses the world frame if it is known, and otherwise the robot's body frame. Pass the whole team as ``robots``
    to get the same colors in every map. Raises MissingExtraError without matplotlib.
    """
    expect(estimate, Estimate, "draw takes one robot's estimate, as `localizer.update(now)` or `tick.estimates['r1']`")
    team = {estimate.robot, *estimate, *robots} - {WORLD}
    file = BytesIO()
    with picture(file, 6.0, 5.0) as figure:
        figure.set_layout_engine("constrained")
        draw_live(figure.add_subplot(), estimate.robot, estimate.peers, sorted(team), f"at {estimate.stamp:.1f} s")
    return Map(file.getvalue())

"""Draw the README's animation, in which one robot of the real TIERS team locates the others.

Run ``make data``, and then ``PYTHONPATH=. python docs/tools/movie.py`` to write docs/images/found.gif. The map is
anchored at the true pose of that robot, which the estimator does not know.
"""

import argparse
from io import BytesIO
from itertools import takewhile
from pathlib import Path

import numpy as np
from benchmarks.data import FOLDER, TEAMS_FOLDER
from benchmarks.data.tracks import poses_at
from matplotlib.axes import Axes
from matplotlib.figure import Figure
from matplotlib.lines import Line2D
from PIL import Image

import dgorl
from dgorl import Estimate, Log, Range
from dgorl.se2 import Array, compose, rotation
from dgorl.tools.evaluation.records import LOCATED
from dgorl.tools.plotting.hypotheses import draw_ellipse, draw_hypotheses
from dgorl.tools.plotting.style import GREY, colors_of, has_heading, picture

FILE = Path(__file__).parents[1] / "images" / "found.gif"
EGO = "A"
FIRST_S = 6.0
"""The animation begins once there are candidate poses."""
LAST_S = 40.0
TRAIL_S = 12.0
RANGE_AGE_S = 0.5
HEADING_LINE_M = 0.5
CREDIT = "Recording: Xianjia Yu and others,\n© 2023 TIERS, University of Turku, MIT license"


def frame(log: Log, estimate: Estimate, start: float) -> Image.Image:
    """Draw one update of a log that begins at the time ``start``, with the latest ranges and the ground truth."""
    colors = colors_of(log.members)
    times = np.linspace(estimate.stamp - TRAIL_S, estimate.stamp, 60)
    trails = {name: poses_at(log.truth[name], times) for name in log.members}
    truth = {name: trail[-1] for name, trail in trails.items()}
    file = BytesIO()
    with picture(file, 7.0, 4.2) as figure:
        axes = figure.add_axes((0.01, 0.02, 0.58, 0.96))
        for name, trail in trails.items():
            axes.plot(trail[:, 0], trail[:, 1], color=colors[name], lw=4, alpha=0.25)
            axes.plot(*truth[name][:2], "o", ms=13, color=colors[name], alpha=0.25, mew=0)
            axes.annotate(name, truth[name][:2], (9, 9), textcoords="offset points", color=colors[name], weight="bold")
        draw_ranges(axes, log, estimate.stamp, truth)
        draw_estimate(axes, estimate, truth[EGO], colors)
        axes.set(xlim=(-1.8, 8.2), ylim=(-1.5, 8.5), aspect="equal")
        axes.set_axis_off()
        figure.text(
            0.62, 0.92, f"Estimate by robot {EGO} after {estimate.stamp - start:.0f} s", size=10.5, weight="bold"
        )
        for row, name in enumerate(name for name in log.members if name != EGO):
            figure.text(0.62, 0.83 - 0.065 * row, describe_peer(estimate, name, truth), color=colors[name], size=10)
        draw_legend(figure)
    return Image.open(file).convert("RGB")


def draw_ranges(axes: Axes, log: Log, now: float, truth: dict[str, Array]) -> None:
    """Draw each link that has just been measured, and label those of the ego with their ranges."""
    recent = (m for m in log.measurements if isinstance(m, Range) and now - RANGE_AGE_S < m.stamp <= now)
    latest = {tuple(sorted((m.robot, m.peer))): m.range for m in recent}
    background = {"facecolor": "white", "edgecolor": "none", "pad": 1}
    for link, range_m in latest.items():
        ends = np.array([truth[name][:2] for name in link])
        axes.plot(*ends.T, color=GREY, lw=0.6, alpha=0.6, zorder=1)
        if EGO in link:
            axes.text(*ends.mean(axis=0), f"{range_m:.1f} m", size=8, ha="center", va="center", bbox=background)


def draw_estimate(axes: Axes, estimate: Estimate, T_world_ego: Array, colors: dict[str, str]) -> None:
    """Draw the pose of each robot with its ellipse, or its candidate poses."""
    draw_hypotheses(axes, estimate, T_world_ego, HEADING_LINE_M, colors)
    for name, color in colors.items():
        peer = estimate[name]
        if peer.pose is None or peer.hypotheses:
            continue
        pose = compose(T_world_ego, peer.pose)
        tip = pose[:2] + HEADING_LINE_M * rotation(pose[2])[:, 0]
        if name == EGO or has_heading(peer.covariance, peer.status):
            axes.plot(*zip(pose[:2], tip, strict=True), color=color, lw=2)
        axes.plot(*pose[:2], "o", ms=7, mec=color, color=color if peer.status in LOCATED else "white")
        if peer.covariance is not None and name != EGO:
            draw_ellipse(axes, pose, rotation(T_world_ego[2]), peer.covariance[:2, :2], color)


def describe_peer(estimate: Estimate, name: str, truth: dict[str, Array]) -> str:
    """Return the position error of a located peer, or else its status."""
    peer = estimate[name]
    if peer.status not in LOCATED:
        return f"{name}: {peer.status}"
    error_m = np.linalg.norm(compose(truth[EGO], peer.pose)[:2] - truth[name][:2])
    return f"{name}: located, error {error_m:.2f} m"


def draw_legend(figure: Figure) -> None:
    """Explain the symbols, and credit the recording."""
    symbols = [
        Line2D([], [], color=GREY, lw=0.6, label="UWB range"),
        Line2D([], [], color=GREY, ls="", marker="o", mfc="white", label="Candidate pose"),
        Line2D([], [], color=GREY, ls="", marker="o", label="Located, with its 95 % ellipse"),
        Line2D([], [], color=GREY, lw=4, alpha=0.3, label="Motion capture (L is parked)"),
    ]
    figure.legend(handles=symbols, loc="center left", bbox_to_anchor=(0.605, 0.38), frameon=False, fontsize=9)
    figure.text(0.62, 0.04, CREDIT, size=7.5)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--tracks", type=Path, default=FOLDER, help="The folder that `make data` filled.")
    log = dgorl.open(parser.parse_args().tracks / TEAMS_FOLDER / "tiers" / "run1")
    start = log.truth[EGO][0, 0]
    ticks = takewhile(lambda tick: tick.stamp <= start + LAST_S, dgorl.localize(log, egos=[EGO]))
    save([frame(log, tick.estimates[EGO], start) for tick in ticks if tick.stamp >= start + FIRST_S], FILE)


def save(frames: list[Image.Image], file: Path) -> None:
    """Write frames as a small GIF that pauses at its end."""
    palette = frames[-1].quantize(64)
    small = [image.quantize(palette=palette, dither=Image.Dither.NONE) for image in frames]
    durations_ms = [160] * (len(small) - 1) + [2500]
    small[0].save(file, save_all=True, append_images=small[1:], duration=durations_ms, loop=0, optimize=True)


if __name__ == "__main__":
    main()

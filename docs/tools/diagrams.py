"""Draw the manual's diagrams into docs/images. They are sketches, so they need no run of the estimator."""

from collections.abc import Callable, Sequence
from math import atan2, cos, degrees, pi, sin
from pathlib import Path

import numpy as np
from matplotlib.axes import Axes
from matplotlib.patches import Circle, Ellipse, Rectangle
from PIL import Image

from dgorl.se2 import Array
from dgorl.tools.plotting.style import GREY, ROBOTS, arrowhead, picture

IMAGES = Path(__file__).parents[1] / "images"
BLUE, ORANGE, PURPLE = ROBOTS[:3]
INK, WALL = "#1A1A1A", "#9AA0A6"
DASHED = (0, (4, 3))
Point = Sequence[float] | Array


def clear(axes: Axes, xlim: tuple[float, float], ylim: tuple[float, float], title: str = "") -> None:
    """Give a panel equal scales and no axes."""
    axes.set(aspect="equal", xlim=xlim, ylim=ylim, title=title)
    axes.axis("off")


def write(axes: Axes, at: Point, text: str, color: str = INK, align: str = "center") -> None:
    axes.text(at[0], at[1], text, color=color, ha=align, va="center")


def draw_arrow(axes: Axes, start: Point, end: Point, color: str = INK, style: str = "-|>") -> None:
    arrow = {"arrowstyle": style, "color": color, "lw": 1.3, "shrinkA": 0, "shrinkB": 0}
    axes.annotate("", (end[0], end[1]), (start[0], start[1]), arrowprops=arrow)


def draw_line(axes: Axes, start: Point, end: Point, color: str = GREY) -> None:
    axes.plot([start[0], end[0]], [start[1], end[1]], color=color, lw=0.9, ls=DASHED, zorder=1)


def draw_robot(axes: Axes, pose: Point, color: str, *, is_candidate: bool = False) -> None:
    face = "white" if is_candidate else color
    axes.plot(pose[0], pose[1], marker=arrowhead(pose[2]), ms=15, mec=color, mfc=face, zorder=4)


def draw_path(axes: Axes, path: Array, color: str, *, is_candidate: bool = False) -> None:
    """Draw positions (N, 2), with the robot at the last one."""
    axes.plot(path[:, 0], path[:, 1], color=color, lw=1.5, ls=":" if is_candidate else "-")
    dx, dy = path[-1] - path[-2]
    draw_robot(axes, (*path[-1], atan2(dy, dx)), color, is_candidate=is_candidate)


def draw_frame(axes: Axes, pose: Point, length: float, color: str, labels: tuple[str, str]) -> None:
    x, y, heading = pose
    for angle, label in zip((heading, heading + pi / 2), labels, strict=True):
        draw_arrow(axes, (x, y), (x + length * cos(angle), y + length * sin(angle)), color)
        write(axes, (x + (length + 0.2) * cos(angle), y + (length + 0.2) * sin(angle)), label, color)
    axes.plot(x, y, "o", ms=8, color=color, zorder=4)


def frames(path: Path) -> None:
    """Draw a peer's pose and its ellipse in the body frame of the ego, and the world frame."""
    x, y, heading = 4.0, 1.8, 0.5
    with picture(path, 5.6, 3.1) as figure:
        axes = figure.add_axes((0, 0, 1, 1))
        bearing = degrees(atan2(y, x))
        axes.add_patch(Ellipse((x, y), 0.45, 2.2, angle=bearing, fc=ORANGE, ec=ORANGE, alpha=0.2))
        draw_frame(axes, (0, 0, 0), 1.2, BLUE, ("", "y: left"))
        draw_frame(axes, (x, y, heading), 1.3, ORANGE, ("", ""))
        draw_frame(axes, (-1.5, 1.9, 0.35), 0.7, GREY, ("x", "y"))
        for start, end in (((0, 0), (x, 0)), ((x, 0), (x, y)), ((0, 0), (x, y)), ((x, y), (x + 1.3, y))):
            draw_line(axes, start, end)
        angles = np.linspace(0, heading, 20)
        axes.plot(x + 0.8 * np.cos(angles), y + 0.8 * np.sin(angles), color=INK, lw=1.1)
        for at, text, color in (
            ((-0.65, -0.05), "ego r1", BLUE),
            ((1.0, -0.28), "x: forward", BLUE),
            ((4.75, 2.75), "peer r2", ORANGE),
            ((5.3, 0.8), "95 % ellipse", ORANGE),
            ((-1.5, 1.6), "world", GREY),
            ((1.7, 1.1), "range", GREY),
            ((2.8, -0.22), "$x$", INK),
            ((3.8, 0.6), "$y$", INK),
            ((5.0, 2.03), r"$\theta$", INK),
        ):
            write(axes, at, text, color)
        clear(axes, (-2.2, 6.2), (-0.8, 3.4))


def flip(path: Path) -> None:
    """Draw a peer and its mirror image, which has the same ranges only while the ego drives straight."""
    share = np.linspace(0, 1, 31)
    peer = np.column_stack([0.6 + 2.2 * share, 1.3 + 0.7 * share])
    mirrored = peer * [1, -1]
    cases = {
        "Straight: the ranges are equal": np.column_stack([4.2 * share, 0 * share]),
        "A curve: the ranges differ": np.column_stack([4.2 * share, 1.1 * share**3]),
    }
    with picture(path, 6.4, 2.9) as figure:
        figure.set_layout_engine("constrained", rect=(0, 0, 1, 0.95))
        for axes, (title, ego) in zip(figure.subplots(1, 2), cases.items(), strict=True):
            draw_path(axes, ego, BLUE)
            write(axes, (-0.3, 0), "r1", BLUE)
            for other, name in ((peer, "r2"), (mirrored, "mirror image")):
                draw_path(axes, other, ORANGE, is_candidate=other is mirrored)
                write(axes, (1.2, 1.05 * other[-1, 1]), name, ORANGE)
                for k in (0, 15, 30):
                    draw_line(axes, ego[k], other[k])
                middle = (ego[-1] + other[-1]) / 2
                distance = np.linalg.norm(ego[-1] - other[-1])
                write(
                    axes, middle + np.array([0.2, 0.2]) * [1, np.sign(other[-1, 1])], f"{distance:.1f} m", INK, "left"
                )
            clear(axes, (-0.6, 5.0), (-2.4, 2.4), title)


def stages(path: Path) -> None:
    """Draw the three stages of the search."""
    poses = np.array([[0.0, 0.0, 0.2], [2.0, 0.9, 1.9], [0.9, -1.5, -0.6]])
    colors = BLUE, ORANGE, PURPLE
    titles = "1. Graph formation", "2. Expansion", "3. Optimization"
    captions = (
        "Which robots measured\neach other, and moved?",
        "Each range gives\ncandidate poses.",
        "The one that fits all data\ngoes to the tracker.",
    )
    with picture(path, 7.2, 2.9) as figure:
        figure.set_layout_engine("constrained", rect=(0, 0, 1, 0.95))
        panels = figure.subplots(1, 3)
        graph, expansion, optimum = panels
        for k, (pose, color) in enumerate(zip(poses, colors, strict=True)):
            graph.plot(*np.array([pose[:2], poses[k - 1, :2]]).T, color=GREY, lw=1.2, zorder=1)
            graph.plot(*pose[:2], "o", ms=19, color=color)
            write(graph, pose, f"r{k + 1}", "white")
            draw_robot(optimum, pose, color)
            draw_line(optimum, pose, poses[k - 1])
        draw_robot(expansion, poses[0], BLUE)
        for (x, y, heading), color in zip(poses[1:], colors[1:], strict=True):
            radius = float(np.hypot(x, y))
            expansion.add_patch(Circle((0, 0), radius, fill=False, ec=color, lw=0.7, ls=DASHED))
            for turn in np.arange(5) * 2 * pi / 5:
                angle = atan2(y, x) + turn
                draw_robot(
                    expansion, (radius * cos(angle), radius * sin(angle), heading + turn), color, is_candidate=True
                )
            optimum.add_patch(Ellipse((x, y), 0.6, 1.4, angle=degrees(atan2(y, x)), fc=color, alpha=0.2))
        for axes, title, caption in zip(panels, titles, captions, strict=True):
            middle = 0.0 if axes is expansion else 0.8
            write(axes, (middle, -3.05), caption)
            clear(axes, (middle - 2.6, middle + 2.6), (-3.6, 2.5))
            axes.set_title(title, loc="center")


def walls(path: Path) -> None:
    """Draw a clear link, and one whose range two obstacles of the site map lengthen."""
    first, second, third = (0.0, 0.0, 0.9), (8.0, 0.0, 2.6), (0.0, 3.0, -0.4)
    with picture(path, 6.0, 2.5) as figure:
        axes = figure.add_axes((0, 0, 1, 1))
        for x, width, name in ((2.6, 0.25, "wall"), (5.0, 0.9, "rack")):
            axes.add_patch(Rectangle((x, -0.5), width, 2.6, fc=WALL))
            write(axes, (x + width / 2, 2.4), name, GREY)
            write(axes, (x + width + 0.1, 0.3), "+ 0.2 m", ORANGE, "left")
        axes.plot([first[0], third[0]], [first[1], third[1]], color=INK, lw=1.2)
        axes.plot([first[0], second[0]], [first[1], second[1]], color=ORANGE, lw=1.4, ls=DASHED)
        for pose, color in zip((first, second, third), (BLUE, ORANGE, PURPLE), strict=True):
            draw_robot(axes, pose, color)
        write(axes, (-0.2, 1.5), "distance 3.0 m\nexpected range 3.0 m", INK, "right")
        write(axes, (4.0, -1.0), "distance 8.0 m, expected range 8.4 m")
        clear(axes, (-3.6, 8.6), (-1.5, 3.5))


def nav2(path: Path) -> None:
    """Draw the nodes that nav2.launch.py starts, and what they exchange."""
    boxes = {
        "Drivers of wheels,\ngyro and radio": (1.1, 2.2, GREY),
        "DGORL's node": (5.0, 2.2, BLUE),
        "Other robots'\nagents": (5.0, 4.1, GREY),
        "Map server": (10.2, 4.1, ORANGE),
        "Planner, controller\nand behaviors": (10.2, 2.2, ORANGE),
        "Collision monitor": (10.2, 0.2, ORANGE),
        "Motor driver": (1.1, 0.2, GREY),
    }
    with picture(path, 7.0, 3.3) as figure:
        axes = figure.add_axes((0, 0, 1, 1))
        for name, (x, y, color) in boxes.items():
            axes.add_patch(Rectangle((x - 1.2, y - 0.45), 2.4, 0.9, fc=f"{color}22", ec=color))
            write(axes, (x, y), name)
        for start, end, at, label, align in (
            ((2.3, 2.2), (3.8, 2.2), (3.05, 2.45), "topics", "center"),
            ((6.2, 2.35), (9.0, 2.35), (7.6, 2.6), "map → odom", "center"),
            ((6.2, 2.05), (9.0, 2.05), (7.6, 1.8), "peers as obstacles", "center"),
            ((10.2, 3.65), (10.2, 2.65), (10.05, 3.15), "site map", "right"),
            ((10.2, 1.75), (10.2, 0.65), (10.05, 1.2), "velocity", "right"),
            ((5.0, 0.45), (9.0, 0.45), (5.15, 0.7), "drive permit", "left"),
            ((9.0, 0.0), (2.3, 0.0), (3.6, 0.25), "cmd_vel", "center"),
        ):
            draw_arrow(axes, start, end)
            write(axes, at, label, INK, align)
        axes.plot([5.0, 5.0], [1.75, 0.45], color=INK, lw=1.3)
        draw_arrow(axes, (5.0, 2.65), (5.0, 3.65), style="<|-|>")
        write(axes, (5.15, 3.15), "measurements", INK, "left")
        clear(axes, (-0.3, 11.6), (-0.5, 4.8))


def draw_all(diagrams: Sequence[Callable[[Path], None]]) -> None:
    """Save each diagram under the name of its function."""
    for draw in diagrams:
        path = IMAGES / f"{draw.__name__}.png"
        draw(path)
        with Image.open(path) as image:
            smaller = image.convert("RGB").quantize(64, Image.Quantize.MAXCOVERAGE)
        smaller.save(path, optimize=True)


if __name__ == "__main__":
    draw_all((frames, flip, stages, walls, nav2))

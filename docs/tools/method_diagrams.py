"""Draw the sketches of the method's chapters into docs/images."""

from pathlib import Path

import numpy as np
from diagrams import BLUE, INK, ORANGE, PURPLE, WALL, clear, draw_all, draw_arrow, draw_line, draw_robot, write
from matplotlib.axes import Axes
from matplotlib.patches import Circle, Ellipse, Rectangle

from dgorl.se2 import Array
from dgorl.tools.plotting.style import GREY, picture


def draw_keyframes(axes: Axes, times: Array, y: float, color: str) -> None:
    axes.plot(times, np.full(len(times), y), "o-", color=color, ms=8, lw=1.5)


def store(path: Path) -> None:
    """Draw the keyframes of two robots, a range between them, and a gap."""
    with picture(path, 6.4, 2.0) as figure:
        axes = figure.add_axes((0, 0, 1, 1))
        draw_keyframes(axes, np.arange(11.0), 1.5, BLUE)
        draw_keyframes(axes, np.arange(5.0), 0.0, ORANGE)
        draw_keyframes(axes, np.arange(8.0, 11.0), 0.0, ORANGE)
        draw_arrow(axes, (2.6, 0.0), (2.6, 1.5), style="<|-|>")
        write(axes, (-0.6, 1.5), "r1", BLUE)
        write(axes, (-0.6, 0.0), "r2", ORANGE)
        write(axes, (2.75, 0.75), "range", INK, "left")
        write(axes, (2.0, 2.0), "its keyframe")
        write(axes, (7.0, 2.0), "one segment", BLUE)
        write(axes, (2.0, -0.5), "first segment", ORANGE)
        write(axes, (6.0, 0.0), "no odometry", GREY)
        write(axes, (9.0, -0.5), "second segment", ORANGE)
        clear(axes, (-1.1, 10.7), (-1.0, 2.5))


def factors(path: Path) -> None:
    """Draw the factor graph of two robots."""
    times = 1.5 * np.arange(6.0)
    with picture(path, 6.0, 2.3) as figure:
        axes = figure.add_axes((0, 0, 1, 1))
        for y, color in ((2.0, BLUE), (0.0, ORANGE)):
            draw_keyframes(axes, times, y, color)
            axes.plot(times[1:] - 0.75, np.full(5, y), "s", color=INK, ms=4)
            axes.plot([-1.0, 0.0], [1.0, y], color=GREY, lw=1.0, zorder=1)
        for x in times[[1, 2, 4, 5]]:
            axes.plot([x, x], [0.0, 2.0], color=GREY, lw=1.0, zorder=1)
            axes.plot(x, 1.0, "s", color=INK, ms=4)
        axes.plot(-1.0, 1.0, "s", color=INK, ms=4)
        write(axes, (-1.2, 1.0), "prior", INK, "right")
        write(axes, (3.2, 1.0), "range", INK, "left")
        write(axes, (2.25, 2.4), "odometry")
        write(axes, (6.75, 2.4), "keyframes of r1", BLUE)
        write(axes, (6.75, -0.4), "keyframes of r2", ORANGE)
        clear(axes, (-2.2, 8.3), (-0.9, 2.9))


def branches(path: Path) -> None:
    """Draw a step in the ranges of a link, and what three explanations predict after it."""
    times = np.arange(40.0)
    step = 20
    ranges = np.where(times >= step, 0.6, 0.0) + np.random.default_rng(0).normal(0.0, 0.04, len(times))
    later = times[step:]
    predictions = {
        "slipping wheels": (0.6 + 0.025 * (later - step), PURPLE),
        "a blocked link": (np.full(len(later), 0.6), ORANGE),
        "an outlier": (np.zeros(len(later)), BLUE),
    }
    with picture(path, 6.0, 2.4) as figure:
        axes = figure.add_axes((0.1, 0.12, 0.88, 0.85))
        axes.plot(times, ranges, ".", color=INK, zorder=3)
        for name, (predicted, color) in predictions.items():
            axes.plot(later, predicted, color=color, lw=1.5)
            write(axes, (40.0, predicted[-1]), name, color, "left")
        axes.set(xlim=(-1, 51), xticks=[], xlabel="time", ylabel="measured − expected (m)")


def particles(path: Path) -> None:
    """Draw the particles on the ring of one range, and those that a path around a corner leaves."""
    random = np.random.default_rng(0)
    anchor = 3.0 + 1.0j
    ring = anchor + random.normal(4.0, 0.12, 60_000) * np.exp(2j * np.pi * random.random(60_000))
    headings = np.exp(2j * np.pi * random.random(len(ring)))
    shape = np.concatenate([np.linspace(0.0, 2.6, 14), 2.6 + 1j * np.linspace(0.0, 3.5, 18)])
    paths = ring[:, None] + headings[:, None] * shape
    inside = (paths.real > 0) & (paths.real < 10) & (paths.imag > 0) & (paths.imag < 7)
    is_free = inside & ((paths.imag < 1.4) | (paths.real > 8.8) | (np.abs(paths.real - 1.6) < 0.5))
    clouds = {
        "One range leaves a ring.": ring[is_free[:, 0]][:400],
        "A corner leaves one mode.": paths[is_free.all(1), -1],
    }
    with picture(path, 6.4, 2.6) as figure:
        figure.set_layout_engine("constrained")
        for axes, (title, cloud) in zip(figure.subplots(1, 2), clouds.items(), strict=True):
            axes.add_patch(Rectangle((0, 0), 10, 7, fill=False, ec=WALL, lw=3))
            for x, width in ((0.0, 1.1), (2.1, 6.7)):
                axes.add_patch(Rectangle((x, 1.4), width, 5.6, fc=WALL))
            axes.add_patch(Circle((anchor.real, anchor.imag), 4.0, fill=False, ec=GREY, lw=0.7, ls=":"))
            axes.plot(anchor.real, anchor.imag, "^", color=BLUE, ms=8)
            write(axes, (3.4, 0.6), "anchor", BLUE, "left")
            axes.plot(cloud.real, cloud.imag, ".", color=ORANGE, ms=2)
            clear(axes, (-0.2, 10.2), (-0.2, 7.2), title)
        driven = 6.9 + 0.7j + shape
        axes.plot(driven.real, driven.imag, color=INK, lw=1.0)


def checkpoints(path: Path) -> None:
    """Draw checkpoints along the time, of which a late range discards the last two."""
    with picture(path, 6.4, 1.7) as figure:
        axes = figure.add_axes((0, 0, 1, 1))
        draw_arrow(axes, (-0.5, 0.0), (11.0, 0.0), GREY)
        for k in range(5):
            axes.plot(2.0 * k, 0.0, "s", ms=12, mec=BLUE, mfc=BLUE if k < 3 else "white")
            write(axes, (2.0 * k, -0.55), f"{5 * k} s", GREY)
        axes.plot(9.6, 0.0, "o", ms=8, color=INK)
        draw_arrow(axes, (5.0, 1.1), (5.0, 0.05), ORANGE)
        write(axes, (5.0, 1.4), "timestamp of a late range", ORANGE)
        write(axes, (2.0, 0.6), "kept", BLUE)
        write(axes, (7.0, 0.6), "computed again", BLUE)
        write(axes, (9.6, 0.6), "update")
        clear(axes, (-0.7, 11.2), (-1.0, 1.9))


def arc(path: Path) -> None:
    """Draw the positions of a peer with an uncertain bearing, and its ellipse without and with the second order."""
    random = np.random.default_rng(0)
    distance, range_sigma, bearing_sigma = 5.0, 0.05, 0.22
    points = random.normal(distance, range_sigma, 400) * np.exp(1j * random.normal(np.pi / 2, bearing_sigma, 400))
    second_order = 3.5 * np.mean((distance * (1 - np.sin(np.angle(points)))) ** 2)
    with picture(path, 5.6, 2.3) as figure:
        axes = figure.add_axes((0, 0, 1, 1))
        axes.plot(points.real, points.imag, ".", color=GREY, ms=2)
        for variance, color in ((range_sigma**2, PURPLE), (range_sigma**2 + second_order, ORANGE)):
            width, height = 2 * 2.45 * np.array([distance * bearing_sigma, np.sqrt(variance)])
            axes.add_patch(Ellipse((0, distance), width, height, fill=False, ec=color, lw=1.5))
        write(axes, (2.85, 5.0), "first order", PURPLE, "left")
        write(axes, (2.0, 5.85), "published", ORANGE, "left")
        draw_arrow(axes, (0.0, 3.9), (0.0, 3.3), BLUE)
        write(axes, (0.15, 3.55), "to the ego", BLUE, "left")
        clear(axes, (-3.6, 4.4), (3.1, 6.3))


def weave(path: Path) -> None:
    """Draw a follower's detour, and the rotated formation that its ranges then rule out."""
    share = np.linspace(0.0, 1.0, 50)
    leader = (4.5, 0.0, 0.0)
    with picture(path, 6.0, 2.2) as figure:
        axes = figure.add_axes((0, 0, 1, 1))
        for y, is_candidate in ((0.0, False), (-1.1, True)):
            x = leader[0] - float(np.sqrt(leader[0] ** 2 - y**2))
            axes.plot(x - 2 + 4 * share, y + 0.8 * np.sin(np.pi * share) ** 2, color=ORANGE, ls=":" if y else "-")
            draw_robot(axes, (x, y + 0.8, 0.0), ORANGE, is_candidate=is_candidate)
            draw_line(axes, (x, y + 0.8), leader)
        draw_robot(axes, leader, BLUE)
        write(axes, (4.5, -0.45), "leader", BLUE)
        write(axes, (-2.15, 0.0), "follower", ORANGE, "right")
        write(axes, (-2.0, -1.1), "rotated by δ", ORANGE, "right")
        write(axes, (2.9, 0.9), "The ranges now differ by s δ.")
        draw_arrow(axes, (-0.5, 0.0), (-0.5, 0.66), style="<|-|>")
        write(axes, (-0.35, 0.25), "s")
        clear(axes, (-3.9, 5.3), (-1.5, 1.4))


if __name__ == "__main__":
    draw_all((store, factors, branches, particles, checkpoints, arc, weave))

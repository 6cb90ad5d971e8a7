"""Draw the figures of docs/concepts.md, and two views of the report, into docs/images. Those need Chromium."""

from __future__ import annotations

import shutil
import subprocess
import sys
from collections.abc import Callable
from math import cos, hypot, pi, sin
from pathlib import Path
from tempfile import TemporaryDirectory

import numpy as np
from playwright.sync_api import sync_playwright

from dgorl import Configuration, Displacement, Estimate, Localizer, Range
from dgorl.plotting.live import draw_live
from dgorl.plotting.style import GREY, colors_of, picture
from dgorl.se2 import between, compose, exp

IMAGES = Path(__file__).parents[1] / "images"
STEP = 0.5
COVARIANCE = (1e-4, 0.0, 0.0, 1e-4, 0.0, 1e-4)
Twist = Callable[[float], tuple[float, float]]


def frames(path: Path) -> None:
    """Draw a peer's pose in the body frame of the ego robot."""
    color = colors_of(["r1", "r2"])
    peer = np.array([3.0, 1.6, 0.9])
    with picture(path, 5.2, 3.2) as figure:
        axes = figure.add_axes((0.02, 0.02, 0.96, 0.96))
        arrow = {"arrowstyle": "-|>", "lw": 1.4, "shrinkA": 0, "shrinkB": 0}
        for name, (x, y, theta), length in (("r1", (0.0, 0.0, 0.0), 1.6), ("r2", peer, 1.1)):
            for turn, label in ((theta, "x: forward"), (theta + pi / 2, "y: left")):
                tip = x + length * cos(turn), y + length * sin(turn)
                axes.annotate("", tip, (x, y), arrowprops={**arrow, "color": color[name]})
                axes.annotate(label, tip, (3, 3), textcoords="offset points", color=color[name], fontsize=8)
            axes.plot(x, y, "o", ms=11, color=color[name])
            axes.annotate(name, (x, y), (-14, -12), textcoords="offset points", color=color[name], weight="bold")
        dashes = {"color": GREY, "lw": 0.9, "ls": (0, (4, 3))}
        axes.plot([0, peer[0], peer[0]], [0, 0, peer[1]], **dashes)
        axes.plot([peer[0], peer[0] + 1.3], [peer[1], peer[1]], **dashes)
        angle = np.linspace(0, peer[2], 20)
        axes.plot(peer[0] + 0.6 * np.cos(angle), peer[1] + 0.6 * np.sin(angle), color="black", lw=1.2)
        for word, place in (("x", (2.3, -0.28)), ("y", (3.1, 0.7)), ("θ", (3.72, 1.8))):
            axes.annotate(word, place, fontsize=13, style="italic")
        axes.set(aspect="equal", xlim=(-0.6, 5.0), ylim=(-0.5, 3.0))
        axes.axis("off")


def two_robots(first: Twist, second: Twist, until: float = 40.0) -> Estimate:
    """Return r1's estimate after two robots have followed the given velocity profiles, ranging at 2 Hz."""
    team = {"r1": (np.zeros(3), first), "r2": (np.array([5.0, 3.0, 0.6]), second)}
    # The sensors have no calibration errors, so that only the motion matters.
    localizer, noise = Localizer("r1", Configuration(calibration=False)), np.random.default_rng(1)
    for k in range(int(until / STEP)):
        start, end = k * STEP, (k + 1) * STEP
        for name, (pose, twist) in team.items():
            v, omega = twist(start)
            moved = exp(np.array([v * STEP, 0.0, omega * STEP]))
            localizer.add(Displacement(name, start, end, *map(float, moved), covariance=COVARIANCE))
            team[name] = compose(pose, moved), twist
        x, y, _ = between(team["r1"][0], team["r2"][0])
        localizer.add(Range("r1", "r2", end, hypot(x, y) + noise.normal(0.0, 0.05), 0.05))
    return localizer.update(until)


def observable(path: Path) -> None:
    """Draw the estimates that result from three ways of driving."""
    stationary, straight = (lambda _: (0.0, 0.0)), (lambda _: (0.2, 0.0))
    cases = {
        "r2 is stationary": (lambda t: (0.3, 0.5 * sin(0.3 * t)), stationary),
        "both drive straight": (straight, lambda _: (0.25, 0.0)),
        "both turn": (lambda t: (0.3, 0.5 * sin(0.3 * t)), lambda t: (0.3, 0.4 * cos(0.2 * t))),
    }
    with picture(path, 10.5, 3.9) as figure:
        figure.set_layout_engine("constrained")
        for axes, (title, twists) in zip(figure.subplots(1, 3), cases.items(), strict=True):
            estimate = two_robots(*twists)
            draw_live(axes, "r1", estimate.peers, ["r1", "r2"], f"status: {estimate['r2'].status}")
            axes.set_title(title, pad=18)


def report(path: Path) -> None:
    """Take a screenshot of the demo's report."""
    with TemporaryDirectory() as folder, sync_playwright() as playwright:
        subprocess.run([sys.executable, "-m", "dgorl", "demo", "--out", folder], check=True)
        browser = playwright.chromium.launch(executable_path=shutil.which("chromium"))
        page = browser.new_page(viewport={"width": 1288, "height": 850})
        page.goto(f"{Path(folder, 'report.html').as_uri()}#ego=r1&t=100")
        page.wait_for_selector("body[data-ready=yes]")
        page.screenshot(path=path, clip={"x": 0, "y": 0, "width": 1288, "height": 796})


def decisions(path: Path) -> None:
    """Take a screenshot of the events and innovations in the example of the page on troubleshooting."""
    scenario = "--robots 3 --sensors range --area 15 --steps 180 --teleport r3@45:3 --seed 1"
    with TemporaryDirectory() as folder, sync_playwright() as playwright:
        for command in (f"simulate {scenario} -o log", "run log --trace -o out"):
            subprocess.run([sys.executable, "-m", "dgorl", *command.split()], cwd=folder, check=True)
        browser = playwright.chromium.launch(executable_path=shutil.which("chromium"))
        page = browser.new_page(viewport={"width": 1100, "height": 850})
        page.goto(f"{Path(folder, 'out/report.html').as_uri()}#ego=r1&peer=r3&t=70")
        page.wait_for_selector("body[data-ready=yes]")
        area = page.locator("#events-section").bounding_box()
        last = page.locator("#innovations-section").bounding_box()
        assert area is not None
        assert last is not None
        area["height"] = last["y"] + last["height"] - area["y"]
        page.screenshot(path=path, clip=area, full_page=True)


def main() -> None:
    for draw in (frames, observable, report, decisions):
        draw(IMAGES / f"{draw.__name__}.png")


if __name__ == "__main__":
    main()

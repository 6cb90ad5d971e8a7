"""Draw the estimates in docs/guide/concepts.md, and two views of the report, into docs/images. Those need Chromium."""

import shutil
import subprocess
import sys
from collections.abc import Callable
from math import cos, hypot, sin
from pathlib import Path
from tempfile import TemporaryDirectory

import numpy as np
from playwright.sync_api import sync_playwright

from dgorl import Configuration, Displacement, Estimate, Localizer, Range
from dgorl.se2 import between, compose, exp
from dgorl.tools.plotting.live import draw_live
from dgorl.tools.plotting.style import picture

IMAGES = Path(__file__).parents[1] / "images"
STEP = 0.5
COVARIANCE = (1e-4, 0.0, 0.0, 1e-4, 0.0, 1e-4)
Twist = Callable[[float], tuple[float, float]]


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


def drones(path: Path) -> None:
    """Take a screenshot of a drone's height in the example of the tutorial on drones."""
    scenario = "--robots 4 --drones 4 --take-off-levels 3 --sensors range --odometry-type visual_inertial"
    scenario += " --area 10 --period 0.25 --steps 400"
    with TemporaryDirectory() as folder, sync_playwright() as playwright:
        for command in (f"simulate {scenario} -o log", "run log -o out"):
            subprocess.run([sys.executable, "-m", "dgorl", *command.split()], cwd=folder, check=True)
        browser = playwright.chromium.launch(executable_path=shutil.which("chromium"))
        page = browser.new_page(viewport={"width": 1100, "height": 850})
        page.goto(f"{Path(folder, 'out/report.html').as_uri()}#ego=r1&peer=r2&t=100")
        page.wait_for_selector("body[data-ready=yes]")
        page.locator("#height-section").screenshot(path=path)


def main() -> None:
    for draw in (observable, report, decisions, drones):
        draw(IMAGES / f"{draw.__name__}.png")


if __name__ == "__main__":
    main()

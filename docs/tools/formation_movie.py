"""Draw the animation of the formation tutorial.

Run ``PYTHONPATH=. python docs/tools/formation_movie.py`` to write docs/images/formation.gif. The map is anchored at the
true pose of r2, which the estimator does not know.
"""

from io import BytesIO
from pathlib import Path

import numpy as np
from examples.formation import LEADER, SLOTS, Formation, scattered
from movie import save
from PIL import Image

from dgorl import ClosedLoop, Configuration, LoopStep, se2
from dgorl.tools.plotting.hypotheses import draw_ellipse, draw_hypotheses
from dgorl.tools.plotting.style import GREY, colors_of, picture

FILE = Path(__file__).parents[1] / "images" / "formation.gif"
HEADING_LINE_M = 0.9
EGO, SECONDS, TRAIL_S, HALF_WIDTH_M = "r2", 56.0, 12.0, 6.5


def frame(steps: list[LoopStep]) -> Image.Image:
    """Draw the last step: the true robots with their trails, the estimate of r2, and the maneuvers."""
    step, file = steps[-1], BytesIO()
    estimate, ego, colors = step.estimates[EGO], step.truth[EGO], colors_of(list(step.truth))
    with picture(file, 4.4, 5.0) as figure:
        axes = figure.add_axes((0.03, 0.11, 0.94, 0.82))
        for name, pose in step.truth.items():
            trail = np.array([each.truth[name] for each in steps if each.stamp >= step.stamp - TRAIL_S])
            axes.plot(trail[:, 0], trail[:, 1], color=colors[name], lw=3, alpha=0.25)
            axes.plot(*pose[:2], "o", ms=9, color=colors[name])
            axes.annotate(name, pose[:2], (7, 7), textcoords="offset points", color=colors[name], weight="bold")
            if (maneuver := estimate.maneuvers.get(name)) is not None:
                times = np.linspace(0.0, max(maneuver.duration, 1.5), 20)
                arc = se2.compose(pose, se2.exp(np.outer(times, [maneuver.v, 0.0, maneuver.omega])))
                axes.plot(arc[:, 0], arc[:, 1], color="black", lw=2)
        draw_hypotheses(axes, estimate, ego, HEADING_LINE_M, colors)
        for name, peer in estimate.items():
            if peer.pose is not None and not peer.hypotheses:
                draw_ellipse(
                    axes, se2.compose(ego, peer.pose), se2.rotation(ego[2]), peer.covariance[:2, :2], colors[name]
                )
        if estimate[LEADER].status == "tracked":
            slots = se2.transform(step.truth[LEADER], [[at.real, at.imag] for at in SLOTS.values()])
            axes.plot(slots[:, 0], slots[:, 1], "+", ms=15, color=GREY)
        x, y = np.mean([pose[:2] for pose in step.truth.values()], axis=0)
        limits = {"xlim": (x - HALF_WIDTH_M, x + HALF_WIDTH_M), "ylim": (y - HALF_WIDTH_M, y + HALF_WIDTH_M)}
        axes.set(**limits, aspect="equal", xticks=[], yticks=[])
        axes.set_title(f"Estimate of {EGO} after {step.stamp:.0f} s")
        statuses = "    ".join(f"{name}: {peer.status}" for name, peer in estimate.items())
        figure.text(0.04, 0.06, statuses, fontsize=9)
        figure.text(0.04, 0.02, f"maneuvers: {', '.join(estimate.maneuvers) or 'none'}", fontsize=9, weight="bold")
    return Image.open(file).convert("RGB")


def main() -> None:
    loop = ClosedLoop(scattered(3, 0), Configuration(odometry={"default": "differential"}))
    steps = list(loop.run(Formation().command, SECONDS))
    save([frame(steps[: k + 1]) for k, step in enumerate(steps) if step.stamp % 1 == 0], FILE)


if __name__ == "__main__":
    main()

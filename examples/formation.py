"""Three simulated robots find each other, form a triangle, and hold it along a straight line.

    python examples/formation.py [METERS] [SEED] [--dead-leader SECONDS] [--live] [--watch]

No robot knows where the others start. Each one runs the controller of triangle.py on its own estimate.
"""

import argparse
from collections import defaultdict
from collections.abc import Iterable, Iterator
from itertools import pairwise

import numpy as np

from dgorl import ClosedLoop, Configuration, Estimate, LoopStep, PowerLoss, Status, run_live, se2, watch

if __package__:
    from .triangle import CRUISE, LEADER, SLOTS, Triangle
else:
    from triangle import CRUISE, LEADER, SLOTS, Triangle

ASSEMBLED_M = 0.5
"""The formation is assembled when every follower is within this many meters of its assigned position."""

LOCATED = (Status.POSITION, Status.TRACKED)


class Formation:
    """The controllers of all three robots."""

    def __init__(self) -> None:
        self._controllers = defaultdict(Triangle)

    def command(self, estimate: Estimate) -> tuple[float, float]:
        """Return the speed in m/s and the turn rate in rad/s for the robot that made the estimate."""
        return self._controllers[estimate.robot](estimate)


def scattered(robots: int, seed: int, side: float = 8.0) -> dict[str, tuple[float, ...]]:
    """Return random initial poses in a square with this side in meters, at least 1.5 m apart."""
    random = np.random.default_rng([seed, robots])
    while True:
        poses = random.uniform(-1.0, 1.0, (robots, 3)) * [side / 2, side / 2, np.pi]
        if all(np.hypot(*(poses[k] - other)[:2]) >= 1.5 for k in range(robots) for other in poses[:k]):
            return {f"r{k + 1}": tuple(pose) for k, pose in enumerate(poses.tolist())}


def slot_error(step: LoopStep) -> float:
    """Return the largest true distance of a follower from its slot, in meters. No controller can see this."""
    return max(abs(complex(*se2.between(step.truth[LEADER], step.truth[name])[:2]) - at) for name, at in SLOTS.items())


def drive(loop: ClosedLoop, meters: float, controller: Formation) -> Iterator[tuple[LoopStep, float | None]]:
    """Run the simulation until the formation has driven ``meters``, and yield as :func:`count_meters` does."""
    return count_meters(loop.run(controller.command), meters)


def count_meters(steps: Iterable[LoopStep], meters: float) -> Iterator[tuple[LoopStep, float | None]]:
    """Yield each step with the leader's distance since the formation was assembled, or with None before that.

    It ends after ``meters``, or when that has taken far too long.
    """
    driven = None
    for before, step in pairwise(steps):
        if driven is not None:
            driven += float(np.hypot(*(step.truth[LEADER] - before.truth[LEADER])[:2]))
        elif slot_error(step) < ASSEMBLED_M:
            driven = 0.0
        yield step, driven
        if (driven is not None and driven >= meters) or step.stamp >= 120.0 + 2 * meters / CRUISE:
            return


def main() -> None:
    """Run the simulation, and print the state of r2 every five seconds."""
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("meters", type=float, nargs="?", default=30.0, help="How far the formation drives.")
    parser.add_argument("seed", type=int, nargs="?", default=0, help="Random seed.")
    parser.add_argument("--dead-leader", type=float, metavar="SECONDS", help="The leader loses power at this time.")
    parser.add_argument("--live", action="store_true", help="Run in real time, with an agent for each robot.")
    parser.add_argument("--watch", action="store_true", help="Show the estimates in a browser.")
    options = parser.parse_args()
    troubles = [] if options.dead_leader is None else [PowerLoss(LEADER, at=options.dead_leader)]
    configuration = Configuration(odometry={"default": "differential"})
    loop = ClosedLoop(scattered(3, options.seed), configuration, options.seed, troubles=troubles)
    steps = run_live(loop, Triangle) if options.live else loop.run(Formation().command)
    for step, _ in count_meters(watch(steps) if options.watch else steps, options.meters):
        if step.stamp % 5 == 1.5 and (estimate := step.estimates.get("r2")) is not None:
            print(
                f"{step.stamp:5.1f} s  r2 sees r1: {estimate[LEADER].status:10}  slot error {slot_error(step):5.2f} m  "
                f"contacts: {step.contacts}  maneuvers: {', '.join(estimate.maneuvers) or 'none'}",
                flush=True,
            )


if __name__ == "__main__":
    main()

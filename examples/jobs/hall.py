"""Runs one of the four jobs in an empty hall, with four robots that know no pose.

    python -m examples.jobs.hall coverage [--simulator closed-loop|live|ir-sim] [--perfect] [--seconds 120]

Run it in the project's folder. IR-SIM needs `pip install ir-sim`.
"""

import argparse
import json
import tempfile
from collections.abc import Iterator, Mapping
from math import pi
from pathlib import Path

import numpy as np
from examples.jobs.area_coverage import Coverage
from examples.jobs.formation import Formation
from examples.jobs.perimeter import Perimeter
from examples.jobs.transport import Transport

from dgorl import ClosedLoop, Configuration, SimulatedLocalization, Wheels, run_live

JOBS = {"formation": Formation, "coverage": Coverage, "perimeter": Perimeter, "transport": Transport}
SETTINGS = Configuration(odometry={"default": "differential"})
WALLS = (-7.0, -8.0), (22.0, 8.0)  # two corners of the hall, in meters


def scatter(seed: int) -> dict[str, tuple[float, float, float]]:
    """Return the true starts. That of r1 defines the frame, and the others lie anywhere near their docks."""
    draw = np.random.default_rng(seed).uniform
    docks = {"r2": (-1.0, 3.5), "r3": (-1.0, -3.5), "r4": (-3.5, 0.0)}
    others = {name: (x + draw(-0.5, 0.5), y + draw(-0.5, 0.5), draw(-pi, pi)) for name, (x, y) in docks.items()}
    return {"r1": (0.0, 0.0, 0.0), **others}


def run_in_irsim(job: str, seed: int, seconds: float, perfect: bool) -> Iterator[Mapping[str, np.ndarray]]:
    """Yield the true poses of each step."""
    import irsim

    starts = scatter(seed)
    drive = {"kinematics": {"name": "diff"}, "shape": {"name": "circle", "radius": 0.2}, "acce": [1.0, 4.0]}
    drive |= {"vel_min": [-1.0, -2.0], "vel_max": [1.0, 2.0]}
    scene = {"world": {"step_time": 0.1}, "robot": [drive | {"state": start} for start in starts.values()]}
    with tempfile.TemporaryDirectory() as folder:
        Path(folder, "hall.yaml").write_text(json.dumps(scene))
        world = irsim.make(f"{folder}/hall.yaml", headless=True, log_level="ERROR")
    robots = dict(zip(starts, world.robot_list, strict=True))
    controllers = {name: JOBS[job]() for name in robots}

    team = SimulatedLocalization(starts, SETTINGS, seed, rate=1 / world.step_time, gyros=True, perfect=perfect)
    while team.stamp < seconds:
        poses = {name: robot.state[:3, 0] for name, robot in robots.items()}
        estimates = team.step(poses)
        commands = [list(controllers[name](estimates[name])) for name in robots]
        world.step(commands, action_id=[robot.id for robot in robots.values()])
        yield poses


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("job", choices=JOBS)
    parser.add_argument("--simulator", choices=["closed-loop", "live", "ir-sim"], default="closed-loop")
    parser.add_argument("--perfect", action="store_true", help="Steer by the true poses.")
    parser.add_argument("--seconds", type=float, default=120.0, help="Duration of the simulation.")
    parser.add_argument("--seed", type=int, default=0, help="Random seed.")
    options = parser.parse_args()
    loop = ClosedLoop(
        scatter(options.seed), SETTINGS, options.seed, wheels=Wheels(), gyros=True, perfect=options.perfect
    )
    if options.simulator == "ir-sim":
        truths = run_in_irsim(options.job, options.seed, options.seconds, options.perfect)
    elif options.simulator == "live":
        truths = (step.truth for step in run_live(loop, JOBS[options.job], options.seconds))
    else:
        controllers = {name: JOBS[options.job]() for name in loop.starts}
        truths = (step.truth for step in loop.run(controllers, options.seconds))
    paths = np.array([[complex(*pose[:2]) for pose in truth.values()] for truth in truths])
    for name, path in zip(loop.starts, paths.T, strict=True):
        end = path[-1]
        print(f"{name} has driven {abs(np.diff(path)).sum():.1f} m, and is at ({end.real:.1f}, {end.imag:.1f})")
    first, second = np.triu_indices(len(loop.starts), 1)
    print(f"The centers of two robots were never closer than {abs(paths[:, first] - paths[:, second]).min():.2f} m.")


if __name__ == "__main__":
    main()

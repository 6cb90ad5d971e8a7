"""Runs the controller of triangle.py in the simulator IR-SIM, on DGORL's estimates or on the true poses.

pip install ir-sim
python in_irsim.py [--perfect] [--seconds 60]
"""

import argparse
from pathlib import Path

import irsim
from triangle import LEADER, SLOTS, Triangle

from dgorl import Configuration, SimulatedLocalization, se2


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--perfect", action="store_true", help="Steer by the true poses.")
    parser.add_argument("--seconds", type=float, default=60.0, help="Duration of the simulation.")
    options = parser.parse_args()
    world = irsim.make(str(Path(__file__).with_name("in_irsim.yaml")), headless=True, log_level="ERROR")
    robots = dict(zip((LEADER, *SLOTS), world.robot_list, strict=True))
    ids = [robot.id for robot in robots.values()]
    controllers = {name: Triangle() for name in robots}

    poses = {name: robot.state[:3, 0] for name, robot in robots.items()}
    settings = Configuration(odometry={"default": "differential"})
    team = SimulatedLocalization(poses, settings, rate=1 / world.step_time, perfect=options.perfect)
    while team.stamp < options.seconds:
        estimates = team.step(poses)
        world.step([list(controllers[name](estimates[name])) for name in robots], action_id=ids)
        poses = {name: robot.state[:3, 0] for name, robot in robots.items()}

    for name, slot in SLOTS.items():
        x, y, _ = se2.between(poses[LEADER], poses[name])
        print(f"{name} is {abs(complex(x, y) - slot):.2f} m from its slot, and has touched: {robots[name].collision}")


if __name__ == "__main__":
    main()

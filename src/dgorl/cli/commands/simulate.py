"""Simulate a robot team and write its log with ground truth. The defaults are the paper's experiment.

Examples:
  dgorl simulate -o logs/five
  dgorl simulate --robots 4 --sensors range,bearing --seed 1 -o logs/four
  dgorl simulate --route convoy --sensors range --gyro --parked 3 -o logs/convoy
  dgorl simulate --floor hall.yaml --anchors 4 --sensors range --gyro --steps 600 -o logs/hall
"""

from dataclasses import dataclass
from pathlib import Path
from typing import Annotated

from tyro.conf import OmitArgPrefixes, arg

from dgorl.cli.terminal import describe_team, print_line, show_activity, terminal
from dgorl.io.text import json_line, printable
from dgorl.logs.log import Log
from dgorl.simulation.floors.files import find_floor
from dgorl.simulation.racks import map_racks
from dgorl.simulation.recording import record_motion
from dgorl.simulation.saving import SIMULATED, check_replaceable, save_simulated
from dgorl.simulation.scenario import Scenario
from dgorl.simulation.world import move

__all__ = ["SIMULATED", "Options", "check_replaceable", "main", "write_simulated"]


@dataclass(frozen=True)
class Options:
    """The options of ``dgorl simulate``."""

    out: Annotated[Path, arg(metavar="LOG", aliases=("-o",))]
    """Folder for the log. An earlier simulated log in it is replaced, but a recording never is."""
    scenario: OmitArgPrefixes[Scenario]
    json: bool = False
    """Print a summary as one JSON object."""


def main(options: Options) -> None:
    """Simulate the scenario and write its log."""
    log = simulate_for(options.out, options.scenario)
    write_simulated(log, options.out, options.scenario)
    count = len(log.measurements)
    if options.json:
        print(json_line({"log": str(options.out), "robots": list(log.robots), "measurements": count}))
    else:
        team = describe_team(len(log.robots), options.scenario.people)
        print(printable(f"{options.out}: {team}, {count} measurements"))


def simulate_for(folder: Path, scenario: Scenario) -> Log:
    """Check that the log can be saved in a folder, and simulate it. A terminal shows that this is under way."""
    check_replaceable(folder, None if scenario.floor is None else find_floor(scenario.floor))
    errors = terminal(stderr=True)
    with show_activity("simulating", errors):
        team = move(scenario)
        log = record_motion(scenario, team)
    for warning in () if team.floor is None else team.floor.list_warnings():
        print_line(errors, warning)
    return log


def write_simulated(log: Log, folder: Path, scenario: Scenario) -> None:
    """Save a simulated log, and tell the user if an earlier log had to be moved away."""
    backup = save_simulated(log, folder, map_racks(scenario) if scenario.racks else None)
    if backup is not None:
        message = f"The log in {folder} was edited or comes from an earlier release, so it was moved to {backup}."
        print_line(terminal(stderr=True), message)

"""Compare 4, 8 and 16 anchors with setups without any on your Nav2 map, and say how many to buy and where.

Examples:
  dgorl plan --floor office --walls heavy
  dgorl plan --floor office --anchors-only
  dgorl plan --floor hall.yaml --robot-radius 0.3 --goals "3,2 25,16 12,9" --anchor-height 2
"""

import json
from collections.abc import Callable
from contextlib import AbstractContextManager
from dataclasses import dataclass, field
from pathlib import Path
from typing import Annotated

from rich.console import Console
from tyro.conf import OmitArgPrefixes, arg

from dgorl.cli.anchor_file import format_anchors
from dgorl.cli.floor import prepare_floor, print_table
from dgorl.cli.floor_options import BuildingOptions
from dgorl.cli.progress import show_progress
from dgorl.cli.result_paths import DEFAULT_PARENT
from dgorl.cli.session import print_report_path
from dgorl.cli.terminal import print_line, terminal
from dgorl.errors import ConfigurationError, MissingExtraError
from dgorl.io.output_files import output_folder
from dgorl.io.text import json_line
from dgorl.runtime.resources import gc_frozen
from dgorl.tools.evaluation.floor_tables import tabulate_setups
from dgorl.tools.evaluation.plan_report import describe_plan, tabulate_plan
from dgorl.tools.evaluation.plans import ANCHOR_COUNTS, SEEDS_PER_PLAN, Plan, compare_setups
from dgorl.tools.evaluation.result_folder import FLOOR_FIGURE, REPORT
from dgorl.tools.plotting.floor import plot_floors
from dgorl.tools.plotting.mounting import plot_mounting_plan
from dgorl.tools.plotting.page.floor import encode_setups
from dgorl.tools.plotting.page.html import write_floor_page

ANCHORS_FILE = "anchors.yaml"
PLAN_FILE = "plan.json"
MOUNTING_FILE = "mounting.pdf"


@dataclass(frozen=True, kw_only=True)
class RoundOptions(BuildingOptions):
    """These options describe your building and your robots. Positions are in meters in the map's frame."""

    minutes: float = 2.0
    """The simulated time of each round. A large floor needs more, so that the robots visit most of it."""


@dataclass(frozen=True)
class Options:
    """The options of ``dgorl plan``."""

    out: Annotated[Path, arg(metavar="DIR", aliases=("-o",))] = DEFAULT_PARENT / "plan"
    """Folder for anchors.yaml, plan.json, the mounting plan and the report."""
    seed: int = 0
    """Random seed of the errands, the walls' materials and the sensors. It does not move the anchors."""
    no_report: bool = False
    """Skip the picture, mounting.pdf and report.html."""
    json: bool = False
    """Print the content of plan.json to stdout."""
    building: OmitArgPrefixes[RoundOptions] = field(default_factory=RoundOptions)
    rounds: int = 8
    """The most rounds, each with new errands and materials. The plan ends earlier if its answer is stable."""


def main(options: Options) -> None:
    """Simulate the setups, and write and print the comparison with its recommendation. Raises DgorlError."""
    building = options.building
    if building.floor is None:
        raise ConfigurationError("--floor is missing. Add `--floor office`, or name your own Nav2 map.")
    if not 1 <= options.rounds <= SEEDS_PER_PLAN:
        raise ConfigurationError(f"--rounds must be from 1 to {SEEDS_PER_PLAN}, got {options.rounds}")
    scenario = building.describe_setup(max(ANCHOR_COUNTS), options.seed, has_lidar=False)
    errors = terminal(stderr=True)
    planned = [ANCHORS_FILE, PLAN_FILE, *(() if options.no_report else (REPORT, FLOOR_FIGURE, MOUNTING_FILE))]
    floor = prepare_floor(scenario, errors)

    def watch(number: int, updates: int) -> AbstractContextManager[Callable[[], None]]:
        return show_progress(f"round {number} of at most {options.rounds}", updates, errors)

    with output_folder(options.out, "plan", planned=planned) as folder:
        with gc_frozen():
            plan = compare_setups(scenario, floor, options.rounds, watch, anchors_only=building.anchors_only)
        summary = plan.summarize()
        (folder / PLAN_FILE).write_text(json.dumps(summary, indent=2) + "\n", encoding="utf-8")
        (folder / ANCHORS_FILE).write_text(format_anchors(plan.anchors, plan.chosen_anchors), encoding="utf-8")
        if not options.no_report:
            _write_report(plan, f"{building.floor.stem}, with {scenario.walls} walls", folder, errors)
        has_mounting_plan = (folder / MOUNTING_FILE).exists()
    console = errors if options.json else terminal()
    for table in (tabulate_setups(summary["setups"]), *tabulate_plan(plan)):
        print_table(table, console)
    print_line(console, f"Anchors for the team file: {options.out / ANCHORS_FILE}")
    if has_mounting_plan:
        print_line(console, f"Mounting plan to print: {options.out / MOUNTING_FILE}")
    print_report_path(options.out, console)
    for sentence in describe_plan(plan):
        print_line(console, sentence)
    if options.json:
        print(json_line(summary))


def _write_report(plan: Plan, site: str, folder: Path, errors: Console) -> None:
    try:
        plot_floors(plan.setups, folder / FLOOR_FIGURE, {}, plan.recommendation.setup)
        plot_mounting_plan(plan.recommended, plan.chosen_anchors, f"Anchors for {site}", folder / MOUNTING_FILE)
    except MissingExtraError as error:
        print_line(errors, str(error))
        return
    conclusion = " ".join(describe_plan(plan))
    section = encode_setups(plan.setups, (folder / FLOOR_FIGURE).read_bytes(), conclusion, tabulate_plan(plan))
    write_floor_page(f"Radios for {site}", section, folder / REPORT)

"""Compare no radios, one lidar, and 4, 8 and 16 anchors on your Nav2 map, and say where the anchors belong.

Examples:
  dgorl plan --floor office --walls heavy
  dgorl plan --floor hall.yaml --robot-radius 0.3 --goals "3,2 25,16 12,9" --anchor-height 2
"""

from __future__ import annotations

import json
from dataclasses import dataclass, field
from pathlib import Path
from typing import Annotated

from rich.console import Console
from tyro.conf import OmitArgPrefixes, arg

from dgorl.cli.floor import prepare_floor, print_table
from dgorl.cli.floor_options import BuildingOptions
from dgorl.cli.progress import show_progress
from dgorl.cli.result_paths import DEFAULT_PARENT
from dgorl.cli.session import print_report_path
from dgorl.cli.terminal import print_line, terminal
from dgorl.errors import ConfigurationError, MissingExtraError
from dgorl.evaluation.floor_tables import Table, tabulate_anchors, tabulate_contacts, tabulate_passages, tabulate_setups
from dgorl.evaluation.plans import ANCHOR_COUNTS, SETUP_COUNT, Plan, compare_setups, describe_plan
from dgorl.evaluation.result_folder import FLOOR_FIGURE, REPORT
from dgorl.evaluation.trials import count_updates
from dgorl.io.output_files import output_folder
from dgorl.io.text import json_line
from dgorl.plotting.floor import plot_floors
from dgorl.plotting.page.floor import encode_setups
from dgorl.plotting.page.html import write_floor_page
from dgorl.runtime.resources import gc_frozen

ANCHORS_FILE = "anchors.yaml"
PLAN_FILE = "plan.json"


@dataclass(frozen=True)
class Options:
    """The options of ``dgorl plan``."""

    out: Annotated[Path, arg(metavar="DIR", aliases=("-o",))] = DEFAULT_PARENT / "plan"
    """Folder for anchors.yaml, plan.json and the report."""
    seed: int = 0
    """Random seed of the errands, the walls' materials and the sensors. It does not move the anchors."""
    no_report: bool = False
    """Skip the picture and report.html."""
    json: bool = False
    """Print the content of plan.json to stdout."""
    building: OmitArgPrefixes[BuildingOptions] = field(default_factory=BuildingOptions)


def main(options: Options) -> None:
    """Simulate each setup, and write and print the comparison. Raises DgorlError."""
    building = options.building
    if building.floor is None:
        raise ConfigurationError("--floor is missing. Add `--floor office`, or name your own Nav2 map.")
    scenario = building.describe_setup(max(ANCHOR_COUNTS), options.seed, has_lidar=False)
    errors = terminal(stderr=True)
    planned = [ANCHORS_FILE, PLAN_FILE, *(() if options.no_report else (REPORT, FLOOR_FIGURE))]
    floor = prepare_floor(scenario, errors)
    with output_folder(options.out, "plan", planned=planned) as folder:
        with gc_frozen(), show_progress("driving", SETUP_COUNT * count_updates(scenario), errors) as advance:
            plan = compare_setups(scenario, floor, advance)
        summary = plan.summarize()
        conclusion = " ".join(describe_plan(plan))
        chosen = summary["setups"][plan.chosen]
        tables = [tabulate_contacts(chosen), tabulate_passages(chosen), tabulate_anchors(plan.chosen_anchors)]
        (folder / PLAN_FILE).write_text(json.dumps(summary, indent=2) + "\n", encoding="utf-8")
        (folder / ANCHORS_FILE).write_text(_format_anchors(plan), encoding="utf-8")
        if not options.no_report:
            title = f"Radios for {building.floor.stem}, with {scenario.walls} walls"
            _write_report(plan, title, conclusion, tables, folder, errors)
    console = errors if options.json else terminal()
    for table in (tabulate_setups(summary["setups"]), *tables):
        print_table(table, console)
    print_line(console, conclusion)
    print_line(console, f"Anchors for the team file: {options.out / ANCHORS_FILE}")
    print_report_path(options.out, console)
    if options.json:
        print(json_line(summary))


def _format_anchors(plan: Plan) -> str:
    """Return the section of a team file. The further anchors of the largest setup follow as comments."""
    chosen = plan.chosen_anchors
    lines = [f"{'  ' if name in chosen else '  # '}{name}: {list(at)}" for name, at in plan.anchors.items()]
    comment = "# Planned by dgorl, the most useful first. Replace each position by the one that you have measured."
    heights = "# Then give each its height above the floor as a third number, and each robot that of its antenna."
    return "\n".join([comment, heights, "beacons:", *lines, ""])


def _write_report(plan: Plan, title: str, conclusion: str, tables: list[Table], folder: Path, errors: Console) -> None:
    try:
        plot_floors(plan.setups, folder / FLOOR_FIGURE, {}, plan.chosen)
    except MissingExtraError as error:
        print_line(errors, str(error))
        return
    section = encode_setups(plan.setups, (folder / FLOOR_FIGURE).read_bytes(), conclusion, tables)
    write_floor_page(title, section, folder / REPORT)

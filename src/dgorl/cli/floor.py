"""The steps on a floor that ``run``, ``demo``, ``plan`` and ``fleet`` share."""

from collections.abc import Sequence
from pathlib import Path
from typing import Any

from rich import box
from rich.console import Console
from rich.table import Table as RichTable

from dgorl.cli.terminal import plain_text, print_line, show_activity
from dgorl.configuration import Configuration
from dgorl.errors import MissingExtraError
from dgorl.simulation.floors.floor import NAV2_PADDING_M, Floor
from dgorl.simulation.scenario import Scenario
from dgorl.tools.evaluation.floor import FloorAssessment
from dgorl.tools.evaluation.floor_tables import Table
from dgorl.tools.evaluation.result_folder import FLOOR_FIGURE
from dgorl.tools.plotting.floor import plot_floors
from dgorl.tools.plotting.page.floor import encode_floor


def prepare_floor(scenario: Scenario, errors: Console, anchor_names: Sequence[str] = ()) -> Floor:
    """Return the floor on which robots steer as under Nav2, and print its warnings. Raises DgorlError."""
    with show_activity("planning", errors):
        floor = Floor(scenario, NAV2_PADDING_M)
    if anchor_names:
        floor.anchors = dict(zip(anchor_names, floor.anchors.values(), strict=True))
    for warning in floor.list_warnings():
        print_line(errors, warning)
    return floor


def print_table(table: Table, console: Console) -> None:
    """Print a table, unless it is empty."""
    if not table.rows:
        return
    print_line(console, table.title)
    shown = RichTable(box=box.SIMPLE_HEAD)
    for number, title in enumerate(table.header):
        shown.add_column(plain_text(title), justify="right" if number else "left", no_wrap=not number)
    for row in table.rows:
        shown.add_row(*map(plain_text, row))
    console.print(shown)


def draw_floor(
    floor: FloorAssessment | None, configuration: Configuration, folder: Path, *, is_simulated: bool
) -> dict[str, Any] | None:
    """Write the picture into a result folder, and return the report's section. Without Matplotlib, there is none."""
    if floor is None:
        return None
    try:
        plot_floors(floor.with_baseline(), folder / FLOOR_FIGURE, configuration.beacons)
    except MissingExtraError:  # The other figures have already explained that.
        return None
    return encode_floor(floor, (folder / FLOOR_FIGURE).read_bytes(), is_simulated=is_simulated)

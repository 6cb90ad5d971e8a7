"""The README's table, which repeats a few figures from the page of results without their intervals."""

import re
from collections.abc import Callable
from typing import NamedTuple

from benchmarks.tables import number, read_table, table
from dgorl import DgorlError


class Row(NamedTuple):
    """A row's text and the heading that it links to, and the section and the first cell of the row that it repeats."""

    title: str
    anchor: str
    section: str
    label: str


ROWS = (
    Row("Real team of four, with calibrated ranges (TIERS)", "whole-real-teams", "whole_teams", "TIERS"),
    Row("Real pair, with visual odometry that jumps (UPF)", "whole-real-teams", "whole_teams", "UPF"),
    Row("Real odometry of two unseen platforms (median RMSE)", "teams-of-real-robots", "real", "Wheels only, held out"),
    Row("Simulated warehouse, where one robot localizes itself", "buildings", "buildings", "Without a site map"),
    Row("The same, with a site map", "buildings", "buildings", "With the site map"),
    Row("Simulated racks that block half of the ranges", "situations", "situations", "Rows of heavy racks"),
    Row("Simulated vehicles in a column", "situations", "situations", "Vehicles in a column"),
)
HEADER = ("Team", "RMSE while located", "Time located", "Runs with wrong poses")


def summarize(read_section: Callable[[str], str]) -> str:
    """Return the table, given a reader of the generated sections. Raises DgorlError if a row or column is missing."""
    rows = []
    for row in ROWS:
        try:
            cells = _describe(read_table(read_section(row.section))[row.label])
        except KeyError as error:
            remedy = f'Run `make results ARGS="--only {row.section}"`.'
            raise DgorlError(f"The README needs {error} from the section `{row.section}`. {remedy}") from None
        rows.append([f"[{row.title}](docs/results.md#{row.anchor})", *cells])
    return table(HEADER, rows)


def _describe(cells: dict[str, str]) -> list[str]:
    rmse_m = _first_number(cells.get("Median RMSE (m)") or cells["RMSE (m)"])
    located = _first_number(cells["Located (%)"])
    misled = cells["Teams misled"]
    if "Teams" in cells:
        misled = f"{number(_first_number(misled), 0)} of {cells['Teams']}"
    return [f"{number(rmse_m)} m", f"{number(located, 0)} %", misled]


def _first_number(cell: str) -> float | None:
    """Return the figure from unknown initial poses, which precedes its interval and that from known poses."""
    match = re.match(r"[\d.]+", cell)
    return float(match[0]) if match else None

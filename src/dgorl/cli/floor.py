"""Adds the assessment of a floor to the results of ``run``, ``demo`` and ``fleet``."""

from __future__ import annotations

from pathlib import Path
from typing import Any

from rich.console import Console

from dgorl.cli.terminal import print_line
from dgorl.configuration import Configuration
from dgorl.errors import MissingExtraError
from dgorl.evaluation.floor import FloorAssessment, assess_floor
from dgorl.evaluation.records import Records
from dgorl.evaluation.result_folder import FLOOR_FIGURE
from dgorl.logs.log import Log
from dgorl.occupancy.grid import OccupancyMap
from dgorl.plotting.floor import plot_floor
from dgorl.plotting.page.floor import encode_floor


def assess_if_possible(
    records: Records, site_map: OccupancyMap | None, log: Log, radius: float, errors: Console | None
) -> FloorAssessment | None:
    """Return the assessment if there is a map. Without SciPy, print to ``errors`` how to install it."""
    try:
        return None if site_map is None else assess_floor(records, site_map, log.measurements, radius)
    except MissingExtraError as error:
        if errors is not None:
            print_line(errors, str(error))
        return None


def draw_floor(
    floor: FloorAssessment | None, configuration: Configuration, folder: Path, *, is_simulated: bool
) -> dict[str, Any] | None:
    """Write the picture into a result folder, and return the report's section. Without Matplotlib, there is none."""
    if floor is None:
        return None
    try:
        plot_floor(floor, folder / FLOOR_FIGURE, configuration.beacons)
    except MissingExtraError:  # The other figures have already explained that.
        return None
    return encode_floor(floor, (folder / FLOOR_FIGURE).read_bytes(), is_simulated=is_simulated)

"""Reads a radio survey: a CSV table of distances and RSSI."""

from dataclasses import dataclass
from pathlib import Path

import numpy as np
from numpy.typing import NDArray

from dgorl.errors import LogError
from dgorl.logs import table as csv_table
from dgorl.logs.account import ReadReport
from dgorl.logs.columns import LENGTH, POWER, Column, Layout
from dgorl.se2 import Array
from dgorl.sensing.screening import invalid_value

LAYOUT = Layout(
    "distance,rssi",
    (Column("distance", "dist range distance*", units=LENGTH), Column("rssi", "rss rssi*", units=POWER)),
    (Column("set", "place set* place*", "text"), Column("radio", "mac from radio* mac* from*", "text")),
)
FEWEST = 10
"""The smallest number of rows from which a path-loss model is fitted."""


@dataclass(frozen=True)
class Table:
    """N rows of RSSI in dBm at known distances in meters.

    ``sets`` labels the rows that belong together, such as those from one location, and ``radios`` names the radio of
    each row. Both hold empty strings if the file lacks the column.
    """

    path: Path
    distance: Array
    rssi: Array
    sets: NDArray[np.str_]
    radios: NDArray[np.str_]


def read_table(path: Path, report: ReadReport | None = None) -> Table:
    """Read a survey table. Incomplete rows and invalid RSSI values are left out and counted in ``report``.

    Raises LogError with the line number if a column is missing or a value cannot be read.
    """
    report = ReadReport() if report is None else report
    table = csv_table.read_table(path, [LAYOUT], report).complete(["distance", "rssi"], report)
    for index in np.flatnonzero(table.numbers["distance"] <= 0)[:1]:
        distance = table.numbers["distance"][index]
        raise table.row(int(index)).error(f"`distance` must be positive, got {distance:g}; correct or remove the row")
    for reason in sorted({invalid_value("rssi", value) or "" for value in table.values("rssi")} - {""}):
        has_reason = np.array([invalid_value("rssi", value) == reason for value in table.values("rssi")])
        table = table.without(has_reason, reason, report)
    if len(table) < FEWEST:
        raise LogError(path, None, f"a fit needs at least {FEWEST} valid rows, but the table has {len(table)}")
    sets, radios = (np.array([text or "" for text in table.values(name)]) for name in ("set", "radio"))
    return Table(path, table.numbers["distance"], table.numbers["rssi"], sets, radios)

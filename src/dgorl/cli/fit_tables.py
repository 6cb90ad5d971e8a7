"""Prints calibration results: a table of the team's settings, and tables of the individual robots and pairs."""

from collections.abc import Sequence
from dataclasses import replace

from rich import box
from rich.console import Console
from rich.table import Table

from dgorl.cli.terminal import plain_text
from dgorl.configuration import Configuration
from dgorl.runtime.field_docs import field_docstrings
from dgorl.sensing.kinds import KINDS
from dgorl.tools.calibration.fit import Fit
from dgorl.tools.calibration.settings import interval_text, value_text
from dgorl.tools.evaluation.sensors import NOISE

ROWS = 30
"""The largest number of robots, pairs or data sets that a table lists."""
DEVICE_SETTINGS = {"speed_scale": "linear_scale", "turn_scale": "angular_scale", "spot_turn_scale": "angular_scale"}
"""The setting under ``devices`` that each of these calibration parameters becomes."""


def show(fits: Sequence[Fit], console: Console) -> None:
    """Print the settings of the team and of each device, followed by the fits that do not become settings."""
    for fit in fits:
        if not fit.of:
            _show_settings(fit, console)
    if devices := [fit for fit in fits if fit.section == "devices"]:
        _show_each(devices, console)
        console.print("  A robot's own scales replace those of `motion`, and its range_offset adds to the team's.\n")
    if details := _details(fits):
        console.print("The following fits are for information. They are not part of the settings.\n")
    for section in dict.fromkeys(fit.section for fit in details):
        _show_each([fit for fit in details if fit.section == section], console)


def _details(fits: Sequence[Fit]) -> list[Fit]:
    """Return the individual fits without the values that another table already shows.

    These are the scales that became a device's settings, and a sensor's noise if it is the same for all links.
    """
    devices = {(fit.of, name) for fit in fits if fit.section == "devices" for name in fit.values}
    individual = [fit for fit in fits if fit.of and fit.section != "devices"]
    shared = set()
    for kind in KINDS:
        name = f"{kind.name}{NOISE}"
        if len({value_text(fit.values[name]) for fit in individual if name in fit.values}) == 1:
            shared.add(name)
    details = []
    for fit in individual:
        values = {
            name: value
            for name, value in fit.values.items()
            if name not in shared and (fit.of, DEVICE_SETTINGS.get(name)) not in devices
        }
        if values:
            details.append(replace(fit, values=values))
    return details


def _table(title: str, *columns: str) -> Table:
    """Create a table with a label column and right-aligned number columns."""
    table = Table(box=box.SIMPLE_HEAD, title=plain_text(title), title_justify="left")
    table.add_column(columns[0], overflow="fold")
    for name in columns[1:]:
        table.add_column(name, justify="right", no_wrap=True)
    return table


def _show_settings(fit: Fit, console: Console) -> None:
    samples = "odometry intervals" if fit.section == "motion" else "measurements"
    table = _table(f"{fit.section}, from {fit.rows} {samples}", "setting", "value", "95 % interval")
    table.columns[0].no_wrap = True
    table.add_column("")
    descriptions = field_docstrings(type(getattr(Configuration(), fit.section)))
    for name, value in fit.values.items():
        table.add_row(name, value_text(value), interval_text(value), descriptions[name])
    for name, setting in fit.others.items():
        table.add_row(name, str(setting).lower(), "–", descriptions[name])
    if fit.values:
        console.print(table)
    for note in fit.notes:
        console.print(plain_text(f"  {note}"))
    if fit.notes:
        console.print()


def _show_each(fits: Sequence[Fit], console: Console) -> None:
    names = list(
        dict.fromkeys(name for fit in fits for name in (*fit.values, *(fit.others if fit.section == "devices" else ())))
    )
    table = _table(
        f"{fits[0].section}, individual fits", "", "samples", *(n.replace("_scale", "\nscale") for n in names)
    )
    table.columns[0].min_width = max(len(fit.of) for fit in fits)
    for fit in fits[:ROWS]:
        known = [fit.values.get(name) for name in names]
        cells = [
            str(fit.others.get(name, "–")) if value is None else f"{value_text(value)}\n{interval_text(value)}"
            for name, value in zip(names, known, strict=True)
        ]
        table.add_row(plain_text(fit.of), str(fit.rows), *cells)
    console.print(table)
    if len(fits) > ROWS:
        console.print(f"{len(fits) - ROWS} more rows are not shown. Use --json to see all of them.\n")

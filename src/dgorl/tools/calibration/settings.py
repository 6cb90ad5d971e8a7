"""Formats fits as settings for ``--config``."""

import json
from collections.abc import Iterable, Iterator, Mapping, Sequence
from math import floor, log10
from typing import Any

from dgorl.configuration import Configuration, merge
from dgorl.io.text import printable
from dgorl.tools.calibration.fit import Fit
from dgorl.tools.calibration.statistics import Value

COMMENT_COLUMN = 36


def settings(fits: Iterable[Fit]) -> dict[str, dict[str, Any]]:
    """Return the fitted settings by configuration section, rounded to suit their confidence intervals.

    Raises ConfigurationError if the fitted values are not a valid configuration.
    """
    sections: dict[str, dict[str, Any]] = {}
    for fit in fits:
        values = {**{name: number(value) for name, value in fit.values.items()}, **fit.others}
        if fit.values and not fit.of:
            sections[fit.section] = values
        elif fit.section == "devices":
            if kind := values.pop("odometry", None):
                sections.setdefault("odometry", {})[fit.of] = kind
            if values:
                sections.setdefault("devices", {})[fit.of] = values
    merge(Configuration(), sections, "the fit")
    return sections


def number(value: Value) -> float:
    """Return a fitted value, rounded to a tenth of its confidence interval or finer."""
    return round(value.value, _decimals(value))


def value_text(value: Value) -> str:
    """Format a fitted value with the precision that its confidence interval justifies, including trailing zeros."""
    return f"{value.value:.{_decimals(value)}f}"


def interval_text(value: Value) -> str:
    """Format the confidence interval with the same precision as the value."""
    decimals = _decimals(value)
    return f"{value.low:.{decimals}f} to {value.high:.{decimals}f}"


def yaml_lines(fits: Sequence[Fit], source: str, remarks: Sequence[str] = ()) -> Iterator[str]:
    """Yield the lines of a settings file, with intervals and notes as comments. ``source`` names the input.

    ``remarks`` are sentences on the result as a whole.
    """
    yield printable(f"# Written by `dgorl calibrate` from {source}. The comments give 95 % confidence intervals.")
    yield from (printable(f"# {remark}") for remark in remarks)
    for fit in fits:
        if fit.of:
            continue
        yield from (printable(f"# {note}") for note in fit.notes)
        for section, values in settings([fit]).items():
            yield f"{section}:"
            yield from _lines(values, fit.values)
    devices = {fit.of: fit for fit in fits if fit.section == "devices"}
    for section, entries in settings(devices.values()).items():
        yield f"{section}:"
        for name, entry in entries.items():
            if section == "odometry":
                yield f"  {json.dumps(name, ensure_ascii=False)}: {entry}"
            else:
                yield f"  {json.dumps(name, ensure_ascii=False)}:"
                yield from _lines(entry, devices[name].values, "    ")


def _lines(values: Mapping[str, Any], fitted: Mapping[str, Value], indent: str = "  ") -> Iterator[str]:
    for name, value in values.items():
        line = f"{indent}{name}: {json.dumps(value)}"
        yield f"{line.ljust(COMMENT_COLUMN)}# {interval_text(fitted[name])}" if name in fitted else line


def _decimals(value: Value) -> int:
    half = (value.high - value.low) / 2.0
    return min(max(1 - floor(log10(half)), 0), 6) if half > 0 else 6

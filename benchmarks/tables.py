"""Formats the numbers, intervals and tables of the results."""

from collections.abc import Callable, Iterable, Sequence
from math import inf, nan

import numpy as np

from dgorl.research.comparison.experiment.statistics import bootstrap
from dgorl.se2 import Array

INTERVALS = "Parentheses give 95 % bootstrap intervals over the teams."


def median_time(times: Iterable[float]) -> str:
    """Format the median of durations in seconds. Infinity stands for an event that never happened."""
    values = list(times)
    median = float(np.median(values)) if values else nan
    return "never" if median == inf else number(median, 1)


def number(value: float | None, decimals: int = 2) -> str:
    """Format a number, or a dash if there is none."""
    return "–" if value is None or np.isnan(value) else f"{value:.{decimals}f}"


def with_interval(per_trial: Sequence[object], statistic: Callable[[Array], Array], decimals: int = 2) -> str:
    """Format a statistic of sums over trials, with its 95 % bootstrap interval."""
    sums = np.array(per_trial, dtype=float)
    with np.errstate(invalid="ignore"):
        value = float(statistic(sums.sum(axis=0)))
    low, high = bootstrap(sums, statistic)
    interval = f" ({number(low, decimals)} to {number(high, decimals)})" if len(sums) > 1 and np.isfinite(value) else ""
    return number(value, decimals) + interval


def median_with_interval(per_trial: Sequence[float]) -> str:
    """Format the median of the trials that have a value, with its 95 % bootstrap interval."""
    values = [value for value in per_trial if np.isfinite(value)]
    if not values:
        return number(nan)

    def median(counts: Array) -> Array:
        medians = np.apply_along_axis(lambda row: np.median(np.repeat(values, row.astype(int))), -1, counts)
        return np.asarray(medians)

    return with_interval(list(np.eye(len(values))), median)  # The sums then count how often each trial is drawn.


def table(header: Sequence[str], rows: Iterable[Sequence[str]]) -> str:
    """Return a Markdown table."""
    first, *others = (f"| {' | '.join(row)} |" for row in (header, *rows))
    return "\n".join([first, "|---" * len(header) + "|", *others])


def read_table(text: str) -> dict[str, dict[str, str]]:
    """Return the cells of the only Markdown table in a text, by the first cell of their row and by their column."""
    rows = [line.strip("| ").split(" | ") for line in text.splitlines() if line.startswith("| ")]
    return {row[0]: dict(zip(rows[0], row, strict=True)) for row in rows[1:]}


def describe_seeds(seeds: range) -> str:
    """Return a sentence that names the seeds."""
    return f"Seed {seeds[0]}." if len(seeds) == 1 else f"Seeds {seeds[0]} to {seeds[-1]}, pooled."

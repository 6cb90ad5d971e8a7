"""The rows of the table that compares the paper's claims with measurements, and helpers that compute them."""

from collections.abc import Callable
from dataclasses import dataclass
from typing import Any

import numpy as np
from numpy.typing import NDArray

from dgorl.research.comparison.experiment.statistics import Statistic, bootstrap
from dgorl.research.comparison.experiment.trials import Columns
from dgorl.se2 import Array

FIRST = 10
"""The first simulation step that is scored. Earlier steps only reflect the prior on the initial poses."""

Mask = NDArray[np.bool_]


@dataclass(frozen=True)
class Claim:
    """One claim of the paper, or one target of this project, together with the measured result.

    ``paper`` is the paper's figure, and ``value`` is the measured one in ``unit``. ``low`` and ``high`` form an
    interval of the type that ``spread`` names. ``ratio`` is the value divided by the figure that ``against`` names.
    ``asked`` is this project's target, and ``met`` says whether the value meets it, or is None without a target.
    """

    claim: str
    paper: str
    value: float | None
    unit: str
    low: float | None = None
    high: float | None = None
    spread: str = "95 % bootstrap interval"
    trials: int = 0
    ratio: float | None = None
    against: str = ""
    asked: str = ""
    met: bool | None = None
    note: str = ""
    command: str = ""
    reproduced: bool | None = None
    """Whether the value is at least as good as the paper's figure, or None if the paper gives no number."""


class TrialRows:
    """The results of one estimator in all trials of one scenario, for known or unknown initial poses."""

    def __init__(self, columns: Columns, initial: str, estimator: str = "dgorl", scenario: str = "paper") -> None:
        chosen = (columns["scenario"] == scenario) & (columns["initial"] == initial)
        chosen &= columns["estimator"] == estimator
        self.columns = {name: values[chosen] for name, values in columns.items()}
        self.seeds = np.unique(self.columns["seed"])
        steps = self.columns["step"]
        self.late: Mask = steps >= min(FIRST, int(steps.max(initial=0)))

    def __len__(self) -> int:
        return len(self.columns["step"])

    def __getitem__(self, name: str) -> NDArray[Any]:
        values: NDArray[Any] = self.columns[name]
        return values

    def sums(self, *values: Array, where: Mask | None = None) -> Array:
        """Sum each of K columns within each trial, and return an array (trials, K).

        ``where`` selects the rows to include. By default, these are the simulation steps from step 10 on.
        """
        counted = self.late if where is None else where
        trial = np.searchsorted(self.seeds, self["seed"][counted])
        return np.column_stack([np.bincount(trial, value[counted], len(self.seeds)) for value in values])


def figure(sums: Array, statistic: Statistic, scale: float = 1.0) -> dict[str, Any]:
    """Evaluate a statistic of per-trial sums (N, K), and multiply it by ``scale``.

    Returns its ``value``, the ends ``low`` and ``high`` of its 95 % bootstrap interval, and the number of ``trials``.
    """
    with np.errstate(invalid="ignore", divide="ignore"):
        value = scale * float(statistic(sums.sum(axis=0)))
    low, high = (scale * end for end in bootstrap(sums, statistic))
    found = {"value": value, "low": min(low, high), "high": max(low, high)}
    return {name: number if np.isfinite(number) else None for name, number in found.items()} | {"trials": len(sums)}


def relative_to_paper(estimate: dict[str, Any], papers: float) -> dict[str, Any]:
    """Compare a measured ``estimate["value"]`` with the figure that the paper reports, ``papers``.

    Returns keyword arguments for a Claim: the ratio of the two, its label, and whether it is at most 1.
    """
    share = None if estimate["value"] is None else estimate["value"] / papers
    return {"ratio": share, "against": "the paper's figure", "reproduced": None if share is None else bool(share <= 1)}


def compare(claim: dict[str, Any], limit: str, is_met: Callable[[float], bool]) -> dict[str, Any]:
    """Check whether the measured ``claim["value"]`` meets a target, and return keyword arguments for a Claim.

    ``is_met`` tests a value, and ``limit`` is the target as text, such as "≤ 2.1 m". A note is added if the target lies
    within the value's confidence interval.
    """
    value, low, high = claim["value"], claim.get("low"), claim.get("high")
    if value is None:
        return {"asked": limit, "met": False, "note": "not measured"}
    ends = [is_met(end) for end in (low, high) if end is not None]
    note = "the interval includes the target" if len(set(ends)) > 1 else ""
    return {"asked": limit, "met": is_met(value), "note": note}

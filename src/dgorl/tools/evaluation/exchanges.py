"""Summarizes the rounds, traffic and accuracy of distributed optimization."""

from collections.abc import Sequence
from typing import Any

import numpy as np

from dgorl.estimator.optimization.problem import Exchange

ASSUMPTIONS = ("1", "2", "3")


def summarize_exchanges(exchanges: Sequence[Exchange], method: str) -> dict[str, Any]:
    """Return the ``distribution`` entry of summary.json for one or more optimizations.

    ``method`` is the configured distribution. If it relies on the paper's network assumptions, the entry counts the
    violations of each assumption and describes the first one.
    """
    summary: dict[str, Any] = {"way": method, "optimisations": len(exchanges)}
    for name, values in (
        ("rounds", [exchange.rounds for exchange in exchanges]),
        ("bytes_per_robot", [exchange.sent for exchange in exchanges]),
        ("cost_gap", [exchange.cost_gap for exchange in exchanges]),
        ("distance_m", [exchange.distance for exchange in exchanges]),
    ):
        summary[name] = {"median": float(np.median(values)), "largest": float(np.max(values))}
    checked = [exchange.broken for exchange in exchanges if exchange.broken is not None]
    if not checked:
        return summary
    violations = [text for broken in checked for text in broken]
    summary["assumptions"] = {
        number: {
            "broken": sum(text.startswith(number) for text in violations),
            "how": next((text.partition(": ")[2] for text in violations if text.startswith(number)), ""),
        }
        for number in ASSUMPTIONS
    }
    return summary

"""Lists the robots that the estimator suspected of a fault or excluded during a run."""

from __future__ import annotations

from collections.abc import Iterable, Mapping

from dgorl.estimate import ReasonCode
from dgorl.evaluation.records import PairRecord

FAULT_CODES = (ReasonCode.SUSPECTED, ReasonCode.INCONSISTENT)
ADVICE = "check whether it was stuck, slipped or was carried, and whether obstacles blocked all of its links"


def find_suspicions(records: Iterable[PairRecord]) -> dict[str, float]:
    """Return the time in seconds at which each robot was first suspected or excluded."""
    found: dict[str, float] = {}
    for record in records:
        for t, code, reason in zip(record.t.tolist(), record.reason_code or (), record.reason, strict=False):
            # The code does not say whether the ego or the peer is at fault.
            if code in FAULT_CODES and f": {record.peer} " in reason:
                found[record.peer] = min(found.get(record.peer, t), t)
    return dict(sorted(found.items()))


def describe_suspicions(first: Mapping[str, float]) -> list[tuple[str, str]]:
    """Return an observation and advice for the result of :func:`find_suspicions`, unless it is empty."""
    listed = ", ".join(f"{robot} (first at t = {t:.1f} s)" for robot, t in first.items())
    return [(f"the measurements contradicted the odometry of {listed}", ADVICE)] if first else []

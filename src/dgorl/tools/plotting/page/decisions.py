"""The estimator's events and its trace, as the report draws them."""

from collections.abc import Sequence
from math import ceil
from typing import Any

from dgorl.estimator.events import Event, EventKind
from dgorl.estimator.pipeline.trace import Innovation
from dgorl.tools.plotting.page.event_words import changes_pose, describe_event, describe_numbers, name_kind

MAX_EVENTS = 5_000
MAX_INNOVATIONS = 100_000
"""A report stays small with these limits. The tables have all rows."""


def encode_events(events: Sequence[Event], start: float) -> list[dict[str, Any]]:
    """Return the events with their times since ``start`` seconds. Of too many, those that change poses stay."""
    if len(events) > MAX_EVENTS:
        ranked = sorted(events, key=lambda each: (not changes_pose(each), each.kind is EventKind.VETO))
        events = sorted(ranked[:MAX_EVENTS], key=lambda each: each.stamp)
    return [
        {
            "t": round(each.stamp - start, 3),
            "robots": list(each.robots),
            "words": list(each.words),
            "title": name_kind(each),
            "sentence": describe_event(each),
            "numbers": describe_numbers(each),
            "changes_pose": changes_pose(each),
        }
        for each in events
    ]


def encode_innovations(rows: Sequence[Innovation], start: float) -> list[dict[str, Any]]:
    """Return the rows (time since ``start`` seconds, innovation, σ, state) of each pair and kind of measurement."""
    links: dict[tuple[str, str, str], list[Innovation]] = {}
    for row in rows:
        links.setdefault((min(row.robot, row.peer), max(row.robot, row.peer), row.kind), []).append(row)
    stride = ceil(len(rows) / MAX_INNOVATIONS)
    return [
        {"robots": [a, b], "kind": kind, "rows": [_encode_row(row, start) for row in own[::stride]]}
        for (a, b, kind), own in sorted(links.items())
    ]


def _encode_row(row: Innovation, start: float) -> list[float | str]:
    return [round(row.t - start, 2), round(row.innovation, 3), round(row.sigma, 3), row.state]

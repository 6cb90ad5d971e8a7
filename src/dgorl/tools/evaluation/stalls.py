"""Lists and describes the times in which robots stood although their wheels reported motion."""

from collections.abc import Iterable, Mapping, Sequence

import numpy as np

from dgorl.findings import Code, Finding, warning
from dgorl.io.dates import date_suffix
from dgorl.tools.evaluation.clear_links import ClearLinks
from dgorl.tools.evaluation.overturned import Overturned, is_overturned
from dgorl.tools.evaluation.records import PairRecord

Spans = Sequence[Sequence[float]]
"""Pairs of a start and an end in seconds."""

SHORTEST_STALL_S = 2.0
"""A shorter stall is not listed, because a moment of slip or of NLOS can look like one."""
LONGEST_PAUSE_S = 2.0
"""Stalls that are at most this far apart are listed as one."""
MOST_NAMED = 5
ADVICE = "the estimate ignores that motion; look for walls, thresholds and slippery floors at those places"


def find_stalls(
    records: Iterable[PairRecord], overturned: Overturned | None = None, links: ClearLinks | None = None
) -> dict[str, list[list[float]]]:
    """Return the spans in which the estimates have reported each robot as stalled, except in ``overturned`` merges."""
    found: dict[str, list[Sequence[float]]] = {}
    for record in records:
        for robot, flags in zip(
            (record.peer, record.ego), () if record.stalled is None else record.stalled.T, strict=False
        ):
            rows = np.flatnonzero(np.diff(flags, prepend=False, append=False)).reshape(-1, 2)
            found.setdefault(robot, []).extend(record.t[np.minimum(rows, len(record.t) - 1)].tolist())
    return list_stalls(found, overturned, links)


def list_stalls(
    spans: Mapping[str, Spans], overturned: Overturned | None = None, links: ClearLinks | None = None
) -> dict[str, list[list[float]]]:
    """Join each robot's spans that overlap or nearly do, and return the long ones outside ``overturned`` merges.

    A stall is left out if too few of the ``links`` were clear meanwhile.
    """
    listed = {}
    for robot, own in sorted(spans.items()):
        joined: list[list[float]] = []
        for start, end in sorted(map(tuple, own)):
            if is_overturned(overturned or {}, robot, start):
                continue
            if joined and start - joined[-1][1] <= LONGEST_PAUSE_S:
                joined[-1][1] = max(joined[-1][1], end)
            else:
                joined.append([start, end])
        long = (span for span in joined if span[1] - span[0] >= SHORTEST_STALL_S)
        listed[robot] = [span for span in long if links is None or links.can_show_stall(robot, *span)]
    return {robot: own for robot, own in listed.items() if own}


def describe_stalls(stalls: Mapping[str, Spans]) -> list[Finding]:
    """Return a warning for each robot that has stalled."""
    found = []
    for robot, spans in stalls.items():
        times = ", ".join(
            f"from t = {start:.1f} to {end:.1f} s{date_suffix(start, end)}" for start, end in spans[:MOST_NAMED]
        )
        more = f", and {len(spans) - MOST_NAMED} more times" * (len(spans) > MOST_NAMED)
        what = f"{robot} was stalled {times}{more}: it stood while its wheels reported motion"
        found.append(warning("wheels", what, ADVICE, Code.STALLED))
    return found

"""The report's time axis: its gaps, its times of day, and the stalls and faults that are marked on it."""

from collections.abc import Collection, Mapping
from typing import Any

import numpy as np

from dgorl.io.dates import local_time
from dgorl.se2 import Array

MAX_SILENCE_S = 3.0
"""If a robot reports nothing for more than this many seconds and two update periods, the report shows a gap."""


def longest_silence(period: float) -> float:
    """Return how many seconds an estimate stays on display if no other follows it."""
    return max(MAX_SILENCE_S, 2 * period)


def time_axis(stamps: Collection[Array], stride: int, silence_s: float) -> Array:
    """Return the times to show, given each robot's updates. A gap gets a time of its own, which has no estimate."""
    t = max(stamps, key=len)
    for own in stamps:  # The other robots may report while one is off.
        is_uncovered = np.searchsorted(np.sort(t), own - silence_s) == np.searchsorted(np.sort(t), own + silence_s)
        t = np.append(t, own[is_uncovered])
    t = np.sort(t)
    gaps = np.flatnonzero(np.diff(t) > silence_s)
    expired = np.minimum(t[gaps] + silence_s + 0.01, t[gaps + 1])
    return np.sort(np.append(t[::stride], np.setdiff1d([expired, t[gaps + 1]], t[::stride])))


def encode_zones(t: Array) -> list[dict[str, Any]]:
    """Return the time zone from the start, and from each change of it. There is none unless ``t`` is Unix time."""
    zones: list[dict[str, Any]] = []
    for stamp in t.tolist():
        moment = local_time(stamp)
        if moment is None or (offset := moment.utcoffset()) is None:
            return []
        if not zones or zones[-1]["name"] != moment.tzname():
            zones.append({"t": stamp - float(t[0]), "name": moment.tzname(), "offset": offset.total_seconds()})
    return zones


def encode_incidents(summary: Mapping[str, Any], start: float, end: float) -> list[dict[str, Any]]:
    """Return the stalls and faults between two times, each with its robot, a label and its seconds after ``start``."""
    spans = [(robot, "stalled", span[0], span[1]) for robot, own in summary.get("stalls", {}).items() for span in own]
    faults = summary.get("faults", ())
    spans += [(each["robot"], f"{each['sensor']} fault", each["since"], each.get("until", end)) for each in faults]
    return [
        {"robot": robot, "label": label, "left": round(max(since - start, 0.0), 3), "right": round(until - start, 3)}
        for robot, label, since, until in spans
        if since <= end and until >= start
    ]

"""The state of each ranging link at every time of the report, which the map and the chart of links share."""

from collections import defaultdict
from typing import Any

import numpy as np

from dgorl.estimate import LinkState
from dgorl.estimator.times import CHECKPOINT_INTERVAL
from dgorl.se2 import Array
from dgorl.tools.evaluation.records import Records

STATES = tuple(LinkState)
NO_STATE = "-"


def encode_range_links(records: Records, t: Array) -> dict[str, Any]:
    """Return for each pair the state of its newest range at the times ``t`` (T,), as one digit each.

    A digit is an index into ``states``. These are the ranges that the share of blocked ranges counts.
    """
    used = ((e.stamp, e.a, e.b, LinkState.LINE_OF_SIGHT) for e in records.readings if e.kind == "range")
    by_pair = defaultdict[tuple[str, str], list[tuple[float, int]]](list)
    for stamp, a, b, state in (*used, *records.left_out):
        by_pair[min(a, b), max(a, b)].append((stamp, STATES.index(state)))
    links = [[a, b, _sample_states(ranges, t)] for (a, b), ranges in sorted(by_pair.items())]
    return {"states": list(STATES), "links": links}


def _sample_states(ranges: list[tuple[float, int]], t: Array) -> str:
    stamps, digits = np.array(sorted(ranges)).T
    newest = np.searchsorted(stamps, t + 1e-6, side="right") - 1
    is_recent = (newest >= 0) & (t - stamps[newest] < CHECKPOINT_INTERVAL)
    return "".join(np.where(is_recent, digits[newest].astype(int).astype(str), NO_STATE))

"""Guesses at huge offsets of the radios, which follow from the shortest ranges. No offset can exceed these."""

from collections.abc import Mapping, Sequence
from typing import NamedTuple

import numpy as np

from dgorl.estimator.expansion.coarse_graph import CoarseGraph
from dgorl.estimator.expansion.tuning import SEARCH
from dgorl.estimator.sensors.statistics import STATISTICS
from dgorl.estimator.sensors.wide_offsets import Pair, WideOffsets
from dgorl.se2 import Array


class ShortestRanges(NamedTuple):
    """Ranges in meters that few fall below."""

    of_team: float
    excess: Mapping[str, float]
    """How much longer they are for each radio that is unusually far from all others."""

    def is_unusual(self, name: str) -> bool:
        """Return whether a radio's ranges are so long that a huge offset is as likely as their distance."""
        return name in self.excess or self.of_team > STATISTICS.sensors.unusual_range_m

    def guess_offsets(self, pairs: Sequence[Pair]) -> Array:
        """Return the offsets (p,) of some pairs of radios that make these ranges ordinary distances."""
        shared = max(self.of_team - SEARCH.usual_shortest_distance_m, self.of_team / 2)
        return np.array([shared + sum(self.excess.get(name, 0.0) for name in pair) for pair in pairs])


def find_shortest_ranges(coarse: CoarseGraph) -> tuple[ShortestRanges, ShortestRanges | None]:
    """Return the shortest ranges of radios that are mostly alike, and those of radios that all differ.

    The latter are None unless a link is unusually long.
    """
    window = coarse.graph.window
    (ranges,) = (s for s in window.problem.scalars if s.kind == "range")
    names, of_full_poses = window.robots
    ends = np.sort(of_full_poses[coarse.first][np.column_stack([ranges.i, ranges.j])], axis=1)
    unusual_m = STATISTICS.sensors.unusual_range_m
    of_team = _lowest_decile(ranges.value)
    if ranges.value.max() <= unusual_m:
        return ShortestRanges(of_team, {}), None
    excess = {}
    for number, name in enumerate(names):
        own = ranges.value[(ends == number).any(axis=1)]
        if len(own) and (longer := _lowest_decile(own) - of_team) > unusual_m:
            excess[name] = longer
    of_links: dict[Pair, float] = {
        (names[a], names[b]): _lowest_decile(ranges.value[(ends == (a, b)).all(axis=1)])
        for a, b in np.unique(ends, axis=0).tolist()
    }
    is_unusual = len(of_links) > 1 and max(of_links.values()) > unusual_m
    return ShortestRanges(of_team, excess), _share_among_radios(of_links) if is_unusual else None


def _share_among_radios(of_links: Mapping[Pair, float]) -> ShortestRanges:
    radios = WideOffsets().fitted_to(of_links).radios
    least = min(radios.values())
    return ShortestRanges(2 * least, {name: each - least for name, each in radios.items()})


def _lowest_decile(values: Array) -> float:
    return float(np.sort(values)[len(values) // 10])

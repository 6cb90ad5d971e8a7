"""Splits a team that is too large for one search into smaller subsets, called parts, that are searched separately.

The cost of the search grows with the cube of the number of trajectory segments. More than 24 connected segments are
therefore split into parts of at most ``GRAPH.max_part_segments``, grouped by the number of measurements between them. A
component is represented by its segments with the most measurements to the others. Merged
parts become components, which later checkpoints merge in turn.
"""

from collections.abc import Callable, Collection, Iterator, Mapping, Sequence
from dataclasses import dataclass

from dgorl.estimator.expansion.hypotheses import HypothesisSet
from dgorl.estimator.expansion.tuning import SEARCH
from dgorl.estimator.formation.tuning import OBSERVABILITY
from dgorl.estimator.optimization.graph.component import Component
from dgorl.estimator.optimization.graph.tuning import GRAPH
from dgorl.estimator.store.segments import SegmentKey

MeasurementCounts = Mapping[tuple[SegmentKey, SegmentKey], int]
"""The number of measurements between segments of different components, for each pair in canonical order."""

Part = dict[int, set[SegmentKey]]
"""A subset of a large team that is searched on its own: its trajectory segments, by the index of their component."""


@dataclass
class Parts:
    """Splits a large team into subsets (parts) that are small enough to search for their relative poses.

    ``components`` holds all components, and ``linked`` the indices of those to split.
    """

    components: Sequence[Component]
    linked: Collection[int]
    counts: MeasurementCounts

    def __post_init__(self) -> None:
        self._component_of = {key: k for k in self.linked for key in self.components[k].segments}
        self._component_counts: dict[tuple[int, int], int] = {}
        for (a, b), count in self.counts.items():
            pair = _pair(self._component_of[a], self._component_of[b])
            self._component_counts[pair] = self._component_counts.get(pair, 0) + count
        self._taken: set[int] = set()
        self._part_of = {k: {k} for k in self.linked}
        """For each component's index, the indices of the components that the subsets chosen so far connect it to."""

    def choose(
        self,
        previous: Sequence[HypothesisSet],
        checkpoint: int,
        still_linked: Callable[[HypothesisSet, set[SegmentKey]], set[SegmentKey]],
    ) -> Iterator[tuple[Part, HypothesisSet | None]]:
        """Yield each subset of the team to search, with its previous hypotheses or with None if it is new.

        The subsets of the previous search come first. New ones follow, starting with those that have the most
        measurements. ``checkpoint`` is the sequence number of this search. ``still_linked`` returns those robots of an
        earlier subset that measurements still connect.
        """
        continued: list[tuple[Part, HypothesisSet | None]] = []
        for hypothesis_set in previous:
            if (
                checkpoint - hypothesis_set.first_checkpoint < SEARCH.part_lifetime_checkpoints
                and len(hypothesis_set.segments) <= GRAPH.max_part_segments
            ):
                part = self._by_component(
                    still_linked(hypothesis_set, {key for key in hypothesis_set.segments if key in self._component_of})
                )
                if len(part) > 1 and not self._taken & part.keys():
                    self._take(part)
                    continued.append((part, hypothesis_set))
        for part, _ in continued:
            self._grow(part)
        yield from continued
        for (a, b), count in sorted(self._component_counts.items(), key=lambda item: (-item[1], item[0])):
            if count < OBSERVABILITY.min_link_measurements or self._taken & {a, b} or b in self._part_of[a]:
                continue
            part = {a: self._excerpt(a, {b}), b: self._excerpt(b, {a})}
            self._take(part)
            self._grow(part)
            yield part, None

    def _by_component(self, segments: Collection[SegmentKey]) -> Part:
        part: Part = {}
        for key in sorted(segments):
            part.setdefault(self._component_of[key], set()).add(key)
        return part

    def _grow(self, part: Part) -> None:
        """Enlarge a subset of the team, up to its size limit, by the robots that have the most measurements with it."""
        while True:
            room = GRAPH.max_part_segments - sum(len(keys) for keys in part.values())
            segments = {key for keys in part.values() for key in keys}
            linked: dict[int, int] = {}
            for (a, b), count in self.counts.items():
                if (a in segments) != (b in segments):
                    other = self._component_of[b if a in segments else a]
                    linked[other] = linked.get(other, 0) + count
            eligible = [
                k
                for k, count in linked.items()
                if count >= OBSERVABILITY.min_link_measurements
                and k not in part
                and k not in self._taken
                and min(self._size(k), SEARCH.max_excerpt_segments) <= room
                and not self._part_of[k] & part.keys()
                and any(
                    self._component_counts.get(_pair(k, other), 0) >= OBSERVABILITY.min_link_measurements
                    for other in part
                )
            ]
            if not eligible:
                return
            best = max(eligible, key=lambda k: (linked[k], -k))
            part[best] = self._excerpt(best, part.keys())
            self._take(part)

    def _size(self, k: int) -> int:
        return len(self.components[k].segments)

    def _take(self, part: Part) -> None:
        """Record a chosen subset of the team, so that no other subset repeats its single robots or connections."""
        self._taken |= {k for k in part if self._size(k) == 1}
        whole = set().union(*(self._part_of[k] for k in part))
        for k in whole:
            self._part_of[k] = whole

    def _excerpt(self, k: int, others: Collection[int]) -> set[SegmentKey]:
        """Return the trajectories of robot group ``k`` that have the most measurements with the groups ``others``."""
        counts = dict.fromkeys(self.components[k].segments, 0)
        for (a, b), count in self.counts.items():
            for mine, other in ((a, b), (b, a)):
                if mine in counts and self._component_of[other] in others:
                    counts[mine] += count
        return set(sorted(counts, key=lambda key: (-counts[key], key))[: SEARCH.max_excerpt_segments])


def _pair(a: int, b: int) -> tuple[int, int]:
    return (a, b) if a < b else (b, a)

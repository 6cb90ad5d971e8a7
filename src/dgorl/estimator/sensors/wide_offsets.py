"""The range offsets of radios that have proved far outside the narrow prior, as with an antenna delay never set.

They become the mean of the prior, in the search and in the tracker. ``expansion.offsets`` finds them.
"""

from collections.abc import Collection, Iterable, Mapping, Sequence, Set
from dataclasses import dataclass, field, replace
from itertools import combinations
from statistics import median
from typing import NamedTuple

import numpy as np

from dgorl.estimator.sensors.statistics import STATISTICS
from dgorl.se2 import Array

Pair = tuple[str, ...]


@dataclass(frozen=True)
class WideOffsets:
    """The meters that each of some ``radios`` adds to its ranges. Without any, all radios have the narrow prior."""

    radios: Mapping[str, float] = field(default_factory=dict)

    def __bool__(self) -> bool:
        return bool(self.radios)

    @property
    def typical(self) -> float:
        """The offset that any other radio is taken to have."""
        return median(self.radios.values()) if self.radios else 0.0

    @property
    def is_shared(self) -> bool:
        """Whether more than two radios all have the same offset, as far as the narrow prior can tell."""
        offsets = list(self.radios.values())
        return len(offsets) > 2 and 2 * (max(offsets) - min(offsets)) < STATISTICS.sensors.least_wide_offset_m

    def unless_narrow(self) -> WideOffsets:
        """Return these offsets, or none if the narrow prior covers them all."""
        largest = max(map(abs, self.radios.values()), default=0.0)
        return self if 2 * largest >= STATISTICS.sensors.least_wide_offset_m else WideOffsets()

    def of_radio(self, name: str) -> float:
        """Return the offset of one radio in meters."""
        return self.radios.get(name, self.typical)

    def of_pairs(self, pairs: Iterable[Pair]) -> Array:
        """Return the offsets (p,) of some pairs of radios in meters."""
        return np.array([sum(map(self.of_radio, pair)) for pair in pairs], float)

    def agrees_with(self, other: WideOffsets, pairs: Sequence[Pair]) -> bool:
        """Return whether other offsets are within the narrow prior of these, for some pairs of radios."""
        differences = self.of_pairs(pairs) - other.of_pairs(pairs)
        return bool(np.abs(differences).max(initial=0.0) < STATISTICS.sensors.least_wide_offset_m)

    def fitted_to(self, pairs: Mapping[Pair, float]) -> WideOffsets:
        """Return the offsets in which the radios of some pairs explain the offsets of these, and differ least."""
        names = sorted({name for pair in pairs for name in pair})
        belongs = np.array([[name in pair for name in names] for pair in pairs], float)
        offsets = np.array(list(pairs.values()))
        shared = offsets.mean() / 2
        own, *_ = np.linalg.lstsq(belongs, offsets - 2 * shared, rcond=None)
        return WideOffsets({**self.radios, **dict(zip(names, (shared + own).tolist(), strict=True))})


class Candidate(NamedTuple):
    """Wide ``offsets`` that have won every weighing of their radios from ``since`` seconds on."""

    offsets: WideOffsets
    since: float


@dataclass(frozen=True)
class OffsetDoubts:
    """The radios that a search has merged, each with the time ``since`` in seconds at which its data began.

    ``variances`` holds what each radio's published distances gain in m², because its offset may be wide. That is None
    for good once the ranges have ruled it out.
    """

    variances: Mapping[str, float | None] = field(default_factory=dict)
    since: Mapping[str, float] = field(default_factory=dict)
    candidates: Mapping[str, Candidate] = field(default_factory=dict)
    """For each radio, the offsets that await their confirmation."""

    def has(self, name: str) -> bool:
        """Return whether a radio's offset may still be wide."""
        return self.variances.get(name) is not None

    def adding(self, variances: Mapping[str, float | None], since: float) -> OffsetDoubts:
        """Return the doubts with those of radios that merge, unless their offsets are known."""
        doubted = {name: each for name, each in variances.items() if self.has(name) or name not in self.variances}
        return replace(
            self, variances={**self.variances, **doubted}, since={**self.since, **dict.fromkeys(doubted, since)}
        )

    def trusting(self, names: Iterable[str]) -> OffsetDoubts:
        """Return the doubts in which the offsets of some radios count as known, unless they are in doubt already."""
        return replace(self, variances={**dict.fromkeys(names), **self.variances})

    def revised(self, variances: Mapping[str, float | None]) -> OffsetDoubts:
        """Return the doubts after another weighing. It at most halves those for which there was evidence."""
        _, largest = STATISTICS.sensors.offset_doubts_m
        doubted = {name: each for name, each in variances.items() if self.has(name)}
        for name, each in doubted.items():
            if (before := self.variances[name] or 0.0) > largest**2:
                doubted[name] = max(each or 0.0, before / 2)
        return replace(self, variances={**self.variances, **doubted})

    def with_winner(self, names: Collection[str], offsets: WideOffsets | None, now: float) -> OffsetDoubts:
        """Return the doubts after a weighing of some radios at ``now`` seconds, which these offsets have won."""
        others = {name: each for name, each in self.candidates.items() if name not in names}
        if offsets is None:
            return replace(self, candidates=others)
        pairs = list(combinations(sorted(names), 2))
        earlier = (self.candidates[name] for name in names if name in self.candidates)
        since = min((each.since for each in earlier if each.offsets.agrees_with(offsets, pairs)), default=now)
        return replace(self, candidates=others | dict.fromkeys(names, Candidate(offsets, since)))

    def among(self, names: Set[str]) -> OffsetDoubts:
        """Return the doubts about some radios only, without any candidate."""
        return OffsetDoubts({name: each for name, each in self.variances.items() if name in names}, self.since)


def count_shared_radios(pairs: Sequence[Pair]) -> Array:
    """Return how many radios (p, p) any two of some pairs have in common. That correlates their offsets."""
    return np.array([len(set(a) & set(b)) for a in pairs for b in pairs], float).reshape(len(pairs), len(pairs))

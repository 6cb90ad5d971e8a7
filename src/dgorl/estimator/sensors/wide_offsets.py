"""The range offsets of radios that have proved far outside the narrow prior, as with an antenna delay never set.

They become the mean of the prior, in the search and in the tracker. ``expansion.rivals`` finds them.
"""

from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from statistics import median

import numpy as np

from dgorl.estimator.sensors.statistics import STATISTICS
from dgorl.se2 import Array

Pair = tuple[str, ...]


@dataclass(frozen=True)
class WideOffsets:
    """The meters that each of some ``radios`` adds to its ranges. Without any, all radios have the narrow prior."""

    radios: Mapping[str, float] = field(default_factory=dict)
    links: Mapping[Pair, float] = field(default_factory=dict)
    """What some links add beyond their radios, as in single-sided ranging. These offsets are taken as exact."""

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
        return (
            len(offsets) > 2
            and not self.links
            and 2 * (max(offsets) - min(offsets)) < STATISTICS.sensors.least_wide_offset_m
        )

    def unless_narrow(self) -> WideOffsets:
        """Return these offsets, or none if the narrow prior covers them all."""
        largest = max(map(abs, self.radios.values()), default=0.0)
        return self if self.links or 2 * largest >= STATISTICS.sensors.least_wide_offset_m else WideOffsets()

    def of_radio(self, name: str) -> float:
        """Return the offset of one radio in meters."""
        return self.radios.get(name, self.typical)

    def of_link(self, a: str, b: str) -> float:
        """Return the offset of the link between two radios, beyond theirs, in meters."""
        return self.links.get((min(a, b), max(a, b)), 0.0)

    def in_all(self, pairs: Sequence[Pair]) -> Array:
        """Return the offsets (p,) of some pairs of radios with those of their links, in meters."""
        return np.asarray(self.of_pairs(pairs) + [self.of_link(*pair) for pair in pairs])

    def of_pairs(self, pairs: Iterable[Pair]) -> Array:
        """Return the offsets (p,) of some pairs of radios without those of their links, in meters."""
        return np.array([sum(map(self.of_radio, pair)) for pair in pairs], float)

    def agrees_with(self, other: WideOffsets, pairs: Sequence[Pair]) -> bool:
        """Return whether other offsets are within the narrow prior of these, for some pairs of radios."""
        differences = self.in_all(pairs) - other.in_all(pairs)
        return bool(np.abs(differences).max(initial=0.0) < STATISTICS.sensors.least_wide_offset_m)

    def fitted_to(self, pairs: Mapping[Pair, float]) -> WideOffsets:
        """Return the offsets in which the radios of some pairs explain the offsets of these, and differ least."""
        names = sorted({name for pair in pairs for name in pair})
        belongs = np.array([[name in pair for name in names] for pair in pairs], float)
        offsets = np.array(list(pairs.values()))
        shared = offsets.mean() / 2
        own, *_ = np.linalg.lstsq(belongs, offsets - 2 * shared, rcond=None)
        return WideOffsets({**self.radios, **dict(zip(names, (shared + own).tolist(), strict=True))}, self.links)

    def fitted_by_links(self, pairs: Mapping[Pair, float]) -> WideOffsets:
        """Return the offsets that give some pairs exactly these. Their links get what their radios cannot explain."""
        fitted = self.fitted_to(pairs)
        rests = np.array(list(pairs.values())) - fitted.of_pairs(pairs)
        links: dict[Pair, float] = {
            (min(pair), max(pair)): rest for pair, rest in zip(pairs, rests.tolist(), strict=True)
        }
        return WideOffsets(fitted.radios, {**self.links, **links})


def count_shared_radios(pairs: Sequence[Pair]) -> Array:
    """Return how many radios (p, p) any two of some pairs have in common. That correlates their offsets."""
    return np.array([len(set(a) & set(b)) for a in pairs for b in pairs], float).reshape(len(pairs), len(pairs))

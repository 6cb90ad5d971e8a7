"""Which radios may have a wide range offset, and which offsets await their confirmation."""

from collections.abc import Collection, Iterable, Mapping, Set
from dataclasses import dataclass, field, replace
from itertools import combinations
from typing import NamedTuple

from dgorl.estimator.sensors.statistics import STATISTICS
from dgorl.estimator.sensors.wide_offsets import WideOffsets


class WinningOffsets(NamedTuple):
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
    candidates: Mapping[str, WinningOffsets] = field(default_factory=dict)
    """For each radio, the offsets that await their confirmation."""

    def has(self, name: str) -> bool:
        """Return whether a radio's offset may still be wide."""
        return self.variances.get(name) is not None

    def adding(self, variances: Mapping[str, float | None], since: float) -> OffsetDoubts:
        """Return the doubts with those of radios that merge, unless their offsets are known."""
        doubted = [name for name in variances if self.has(name) or name not in self.variances]
        known = {**variances, **self.revised(variances).variances}
        return replace(self, variances=known, since={**self.since, **dict.fromkeys(doubted, since)})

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
        return replace(self, candidates=others | dict.fromkeys(names, WinningOffsets(offsets, since)))

    def among(self, names: Set[str]) -> OffsetDoubts:
        """Return the doubts about some radios only, without any candidate."""
        return OffsetDoubts({name: each for name, each in self.variances.items() if name in names}, self.since)

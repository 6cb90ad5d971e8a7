"""The health state machine of the robots.

    HEALTHY ──the tracker sets it aside─▶ SUSPECTED ──still aside at the next checkpoint──▶ RELOCALIZING
       │  ◀──its links fit again──────────────┘                                               │   ▲
       │  ◀──merged again─────────────────────────────────────────────────────────────────────┤   │ it fits
       └──no hypothesis fits it──▶ EXCLUDED ◀──no hypothesis fits it──────────────────────────┘   │
                                      └───────────────────────────────────────────────────────────┘

Whenever a robot does not fit, its older data is dropped. It is therefore located again as soon as its recent data is
good. Blocked links are no evidence of a fault.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Mapping
from dataclasses import dataclass, field
from enum import Enum, auto
from typing import NamedTuple

from dgorl.estimator.expansion.hypotheses import HypothesisSet
from dgorl.estimator.health.tuning import HEALTH
from dgorl.estimator.store.segments import SegmentKey
from dgorl.estimator.times import CHECKPOINT_INTERVAL


class HealthState(Enum):
    """The states of a segment that is not healthy."""

    SUSPECTED = auto()
    """It is still merged, but its measurements are only tested and not used."""
    RELOCALIZING = auto()
    """It was removed from its component, and is searched for like a new robot."""
    EXCLUDED = auto()
    """Its recent data does not fit either. It is searched for relative to the others, and never influences them."""


class Condition(NamedTuple):
    """The state of a segment. ``since`` is the onset of a suspected fault, or else the start of its valid data (s)."""

    state: HealthState
    since: float


@dataclass(frozen=True)
class Health:
    """The condition of every segment that is not healthy."""

    conditions: Mapping[SegmentKey, Condition] = field(default_factory=dict)

    def in_state(self, *states: HealthState) -> dict[SegmentKey, float]:
        """Return the segments in these states, each with the time ``since`` of its condition."""
        return {key: since for key, (state, since) in self.conditions.items() if state in states}

    @property
    def valid_from(self) -> dict[SegmentKey, float]:
        """For each segment that must be relocalized, the time in seconds from which its data is used."""
        return self.in_state(HealthState.RELOCALIZING, HealthState.EXCLUDED)

    @property
    def inconsistent(self) -> frozenset[SegmentKey]:
        """The segments that are suspected or excluded."""
        return frozenset(self.in_state(HealthState.SUSPECTED, HealthState.EXCLUDED))

    def on_probation(self, now: float) -> frozenset[SegmentKey]:
        """Return the segments that may be located at ``now`` seconds, but must not be merged yet."""
        recent = (key for key, since in self.valid_from.items() if now - since < HEALTH.probation_s)
        return frozenset((*recent, *self.in_state(HealthState.EXCLUDED)))

    def after_tracking(self, aside: Mapping[SegmentKey, float], present: Collection[SegmentKey], now: float) -> Health:
        """Return the health at the checkpoint at ``now`` seconds, given the segments that the tracker has set aside.

        ``aside`` holds the onset of each one's fault. Segments that are not ``present`` are forgotten.
        """
        suspects = self.in_state(HealthState.SUSPECTED)
        conditions = {key: each for key, each in self.conditions.items() if key in present and key not in suspects}
        for key, onset in aside.items():
            is_confirmed = suspects.get(key) == onset
            conditions[key] = (
                Condition(HealthState.RELOCALIZING, now - CHECKPOINT_INTERVAL)
                if is_confirmed
                else Condition(HealthState.SUSPECTED, onset)
            )
        return Health(conditions)

    def after_search(self, sets: Iterable[HypothesisSet], merged: Collection[SegmentKey], now: float) -> Health:
        """Return the health after the search at ``now`` seconds, which left the hypothesis ``sets``."""
        conditions = {
            key: each
            for key, each in self.conditions.items()
            if (each.state is HealthState.SUSPECTED) == (key in merged)
        }
        for hypothesis_set in sets:
            misfits, fitting = hypothesis_set.misfits, {key for pair in hypothesis_set.accepted_pairs for key in pair}
            for key in hypothesis_set.segments.difference(merged):
                before = conditions.get(key)
                if misfits.blamed.get(key, 0) >= (HEALTH.exclusion_checkpoints if before is None else 1):
                    conditions[key] = Condition(HealthState.EXCLUDED, now - CHECKPOINT_INTERVAL)
                elif before is not None and key in fitting:
                    conditions[key] = Condition(HealthState.RELOCALIZING, before.since)
        # An excluded robot may be the one without which the others cannot be located.
        for key, (state, since) in conditions.items():
            if state is HealthState.EXCLUDED and now - since >= HEALTH.lookback_s:
                conditions[key] = Condition(HealthState.RELOCALIZING, since)
        return Health(conditions)

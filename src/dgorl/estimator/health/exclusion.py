"""The search for poses (stage 2) with fault exclusion: the trusted robots are located first, and then the faulty ones.

The ``expansion`` package locates the members that it is given and knows nothing about faults. ``leave_one_out`` tests
the result and changes nothing. This module acts on those tests. A robot that is identified as faulty twice in a row is
excluded, and the robots whose estimate it distorted are initialized again. If all members fit, the expansion runs only
once.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass

from dgorl.estimator.expansion.expansion import expand_linked
from dgorl.estimator.expansion.hypotheses import HypothesisSet
from dgorl.estimator.expansion.tuning import SEARCH
from dgorl.estimator.graph.component import Component, single_component
from dgorl.estimator.health.leave_one_out import FaultHypothesis, leave_one_out_tests
from dgorl.estimator.health.state import Health
from dgorl.estimator.health.tuning import HEALTH
from dgorl.estimator.store.segments import SegmentKey
from dgorl.estimator.store.store import MeasurementStore

Stamps = Mapping[SegmentKey, float]


@dataclass(frozen=True)
class ExpansionResult:
    """The result of a search for poses: the localized robots, the remaining hypotheses and detected faults."""

    components: Sequence[Component]
    hypothesis_sets: tuple[HypothesisSet, ...]
    health: Health


@dataclass(frozen=True)
class Expansion:
    """Searches for the poses of robots that are not localized at the time ``g``, while excluding faulty robots.

    The sliding window starts at ``low``. All times are in seconds. ``strict`` holds the same measurements as ``store``,
    with the noise levels that the fault tests use.
    """

    store: MeasurementStore
    strict: MeasurementStore
    g: float
    low: float

    def locate(
        self, found: Sequence[Component], hypothesis_sets: Sequence[HypothesisSet], health: Health
    ) -> ExpansionResult:
        """Search for the relative poses of the groups of robots in ``found``, first without the faulty robots.

        Excluded robots are located relative to the trusted ones, and do not influence them.
        """
        fault_hypotheses, excluded, valid_from = health.fault_hypotheses, health.excluded, health.valid_from
        # Excluded robots that are still unmerged and recently failed to fit take no part in the search.
        singles = {key for c in found if len(c.sequences) == 1 for key in c.segments}
        still_excluded = {k: at for k, at in excluded.items() if k in singles and self.g - at < HEALTH.exclusion_hold_s}
        trusted = [c for c in found if not still_excluded.keys() & set(c.segments)]
        before = [c for c in hypothesis_sets if not still_excluded.keys() & c.segments]
        held = frozenset(key for fault in fault_hypotheses for key in (*fault.without, fault.faulty) if key is not None)
        components, known = expand_linked(self.store, before, trusted, valid_from, self.g, held)
        unresolved: list[FaultHypothesis] = []
        valid_from = dict(valid_from)
        # Exclude a robot that is faulty at two consecutive checkpoints, and reinitialize the robots that it distorted.
        for fault in leave_one_out_tests(self.strict, components, known, valid_from, self.g, fault_hypotheses):
            if fault.faulty is None or fault.checkpoints < SEARCH.confirmations:
                unresolved.append(fault)
                continue
            still_excluded[fault.faulty] = valid_from[fault.faulty] = self.g
            if fault.without:
                components, known = self._discard_distorted(fault, components, known, valid_from)
            components = [c for c in components if fault.faulty not in c.segments]
            known = [c for c in known if fault.faulty not in c.segments]
        # Excluded robots are located relative to the others.
        if still_excluded:
            components, known = self._locate_excluded(components, known, hypothesis_sets, still_excluded, valid_from)
        return ExpansionResult(
            components,
            tuple(known),
            Health(fault_hypotheses=tuple(unresolved), excluded=still_excluded, valid_from=valid_from),
        )

    def _discard_distorted(
        self,
        fault: FaultHypothesis,
        components: Sequence[Component],
        hypothesis_sets: Sequence[HypothesisSet],
        valid_from: Stamps,
    ) -> tuple[list[Component], list[HypothesisSet]]:
        """Replace the estimates that a faulty robot distorted with those that were made without it."""
        assert fault.faulty is not None
        rest = [self._single_component(key, valid_from) for key in sorted(fault.segments - {fault.faulty})]
        rival = [fault.without[fault.faulty]]
        merged, known = expand_linked(self.store, rival, rest, valid_from, self.g)
        kept = [c for c in components if not fault.segments & set(c.segments)]
        return [*kept, *merged], [*(c for c in hypothesis_sets if not fault.segments & c.segments), *known]

    def _locate_excluded(
        self,
        components: Sequence[Component],
        hypothesis_sets: Sequence[HypothesisSet],
        before: Sequence[HypothesisSet],
        still_excluded: dict[SegmentKey, float],
        valid_from: Stamps,
    ) -> tuple[list[Component], list[HypothesisSet]]:
        """Locate the excluded robots relative to the trusted ones, without letting them affect the estimate.

        They are located only if ``hypothesis_sets`` is empty, which means that the trusted robots are all localized.
        ``still_excluded`` maps each excluded robot to the last time at which it failed to fit. It is updated in place.
        """
        singles = [self._single_component(key, valid_from) for key in sorted(still_excluded)]
        all_components = [*components, *singles]
        seen: list[HypothesisSet] = []
        if not hypothesis_sets:
            last = [c for c in before if still_excluded.keys() & c.segments]
            unmergeable = frozenset(key for c in all_components for key in c.segments)
            _, seen = expand_linked(self.store, last, all_components, valid_from, self.g, unmergeable)
        fitting = {
            key for hypothesis_set in seen for key in hypothesis_set.segments - hypothesis_set.misfits.unfit.keys()
        }
        still_excluded.update({key: self.g for key in still_excluded if key not in fitting})
        return all_components, [*hypothesis_sets, *seen]

    def _single_component(self, key: SegmentKey, valid_from: Stamps) -> Component:
        segment = next(t for t in self.store.segments if t.key == key)
        return single_component(segment, max(self.low, valid_from.get(key, self.low)), self.g)

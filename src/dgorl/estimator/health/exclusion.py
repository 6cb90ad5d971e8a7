"""The search for poses (stage 2) with fault exclusion: the trusted robots are located first, and then the others."""

from __future__ import annotations

from collections.abc import Sequence

from dgorl.estimate import TeamFormation
from dgorl.estimator.expansion.expansion import Expanded, expand_linked
from dgorl.estimator.expansion.hypotheses import HypothesisSet
from dgorl.estimator.graph.component import Component
from dgorl.estimator.health.state import Health, HealthState
from dgorl.estimator.store.store import MeasurementStore


def locate(
    store: MeasurementStore,
    components: Sequence[Component],
    before: Sequence[HypothesisSet],
    health: Health,
    formation: TeamFormation,
) -> Expanded:
    """Search for the relative poses of components at the time of ``formation``, and merge those that are confirmed.

    ``before`` holds the hypothesis sets of the previous checkpoint. Excluded robots are searched for only if no trusted
    robot is ambiguous, so that they influence nobody.
    """
    excluded, valid_from = health.in_state(HealthState.EXCLUDED).keys(), health.valid_from
    trusted = [each for each in components if excluded.isdisjoint(each.segments)]
    known = [each for each in before if excluded.isdisjoint(each.segments)]
    found = expand_linked(store, known, trusted, valid_from, formation, health.on_probation(formation.stamp))
    everyone = [*found.components, *(each for each in components if not excluded.isdisjoint(each.segments))]
    if len(everyone) == len(found.components) or found.hypothesis_sets:
        return found._replace(components=everyone)
    known = [each for each in before if not excluded.isdisjoint(each.segments)]
    return expand_linked(
        found.store, known, everyone, valid_from, formation, frozenset(key for c in everyone for key in c.segments)
    )

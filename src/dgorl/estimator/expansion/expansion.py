"""Stage 2: search for the relative poses of components, and merge them.

Robots that start at unknown poses measure ranges to each other, and several arrangements of the team may explain these
ranges. This stage keeps the possible arrangements as hypotheses until the measurements leave only one. It takes the
components and the previous checkpoint's hypothesis sets. It returns the components, some of them merged, and the
hypothesis sets. This is the part of Algorithm 3 that generates the possible graphs
over the horizon. Each checkpoint has four steps:

1. Sets (``formation.contacts``). Components that are linked by at least four measurements are expanded together. Sets
   of more than 24 segments are expanded in overlapping parts (``parts``), because the cost of the search grows with the
   cube of the number of segments.
2. Hypotheses (``beam.expand``). The previous hypotheses are propagated by odometry. New ones come from particles on the
   circles of the measured ranges. The best k candidate poses of each component are kept, which is the paper's k soft
   max. A candidate graph chooses one pose for each component, and an A* search finds the best of these k^(n−1) graphs.
   They are optimized on a coarse graph, and the best of them on the full graph. Up to eight distinct optima are kept,
   each with a probability.
3. Agreement (``agreement``). The relative pose of two segments is accepted once hypotheses with a total probability of
   0.999 agree on it at two consecutive checkpoints, or four in a part of a large set. Neither
   segment may be suspected of a fault. One checkpoint is not enough, because the search may have missed the
   right arrangement.
4. Merging (``merge``). Components with an accepted relative pose become one component, starting from the best
   hypothesis. It is optimized and its past is marginalized. The tracker follows it from then on.

A set whose graph leaves a pose undetermined is skipped at this checkpoint, and its members remain separate components.
Between checkpoints, ``propagation`` propagates the hypotheses to the time of each update.
"""

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from math import inf
from typing import NamedTuple

from dgorl.errors import Undetermined
from dgorl.estimator.expansion.beam import expand
from dgorl.estimator.expansion.hypotheses import HypothesisSet
from dgorl.estimator.expansion.merge import Agreement, merge_accepted
from dgorl.estimator.expansion.tuning import SEARCH
from dgorl.estimator.expansion.vetoes import Veto, report_veto
from dgorl.estimator.formation.connectivity import connected_sets
from dgorl.estimator.formation.contacts import contacts, linked_sets, recent_contacts
from dgorl.estimator.optimization.graph.component import Component, Step
from dgorl.estimator.optimization.graph.marginalization import excerpt
from dgorl.estimator.optimization.graph.tuning import GRAPH
from dgorl.estimator.store.segments import SegmentKey
from dgorl.estimator.store.view import MeasurementView
from dgorl.estimator.times import KEYFRAMES_PER_SECOND
from dgorl.runtime.resources import FORMATION, stage


@dataclass(frozen=True)
class _Set:
    """Groups of merged robots that measure each other, and whose relative poses are searched together.

    ``linked`` holds their indices, and ``components`` holds the groups, or some robots of each in a large team.
    ``first`` is the timestamp in seconds of the first measurement between them, and ``before`` holds the hypotheses
    about them from 5 s earlier.
    """

    linked: Sequence[int]
    components: Sequence[Component]
    first: float
    before: HypothesisSet | None
    needed: int = SEARCH.confirmations
    """The number of consecutive checkpoints that must agree on a relative pose before it is accepted.

    It is higher if only some robots of a large team are searched, because their other measurements are missing.
    """


class Expanded(NamedTuple):
    """The components after a search, including single robots, and the hypotheses of all searched sets.

    ``view`` also leaves out the ranges that were blocked before their robots were merged.
    """

    components: list[Component]
    hypothesis_sets: list[HypothesisSet]
    view: MeasurementView


def expand_linked(
    step: Step, previous: Sequence[HypothesisSet], components: Sequence[Component], held: frozenset[SegmentKey]
) -> Expanded:
    """Merge the components whose relative poses are confirmed at the time of ``step``, and keep other hypotheses.

    ``previous`` holds the hypotheses of 5 s earlier. The segments in ``held`` are located but not merged.
    """
    view = step.view
    if len(components) < 2:
        return Expanded(list(components), [], view)
    members = {key: k for k, component in enumerate(components) for key in component.segments}
    step = replace(step, segments={t.key: t for t in view.segments if t.key in members})
    with stage(FORMATION):
        sets = list(_find_sets(step, previous, components, _select_in_contact(step, members)))
    found: list[Agreement] = []
    for each in sets:
        try:
            hypothesis_set = expand(
                step, each.before, each.components, each.first, part=each.needed > SEARCH.confirmations
            )
        except Undetermined:  # The graph leaves a pose undetermined, so this set gives no result.
            report_veto(Veto.UNDETERMINED, (key for component in each.components for key in component.segments))
            continue
        hypothesis_set = replace(hypothesis_set, needed=each.needed)
        pairs = [pair for pair in hypothesis_set.accepted_pairs if not held & set(pair)]
        report_veto(Veto.HELD, (key for pair in hypothesis_set.accepted_pairs for key in pair if key in held))
        found.append(Agreement(hypothesis_set, pairs))
    # Pairs accepted in different sets may merge several components at once.
    groups = connected_sets((members[a], members[b]) for agreement in found for a, b in agreement.pairs)
    done: set[int] = set()
    merged: list[Component] = []
    for group in groups:
        mine = [agreement for agreement in found if any(members[a] in group for a, _ in agreement.pairs)]
        try:
            component, view = merge_accepted(replace(step, view=view), mine, [components[k] for k in sorted(group)])
        except Undetermined:
            report_veto(Veto.UNDETERMINED, (key for k in group for key in components[k].segments))
            continue
        merged.append(component)
        done |= group
    hypothesis_sets = [agreement.hypothesis_set for agreement in found]
    return Expanded([*(each for k, each in enumerate(components) if k not in done), *merged], hypothesis_sets, view)


def _select_in_contact(step: Step, members: Mapping[SegmentKey, int]) -> dict[SegmentKey, int]:
    """Return the members of the components that have recently measured another one. The rest has nothing new."""
    recent = recent_contacts(step.view, step.now)
    pairs = ((members[a], members[b]) for a, b in recent if a in members and b in members)
    in_contact = {k for a, b in pairs if a != b for k in (a, b)}
    return {key: k for key, k in members.items() if k in in_contact}


def _find_sets(
    step: Step, previous: Sequence[HypothesisSet], components: Sequence[Component], members: Mapping[SegmentKey, int]
) -> Iterator[_Set]:
    """Yield each set of two or more components that measurements connect.

    Sets that are too large to search at once are split. A measurement counts only if the graph has poses for both of
    its ends. All measurements from before a robot's odometry restarted may be older than these poses. The trajectory
    before the restart is then left out, because it would make the whole set undetermined.
    """
    reach = _find_usable_times(step.valid_from, previous, components)
    horizon = step.view.horizon(step.now)
    waiting = linked_sets(step, members, reach, horizon)
    while waiting:
        linked, first = waiting.pop(0)
        mine = [components[k] for k in linked]
        if sum(len(component.segments) for component in mine) > GRAPH.max_joint_segments:
            yield from _split_into_parts(step, previous, components, linked, reach)
            continue
        before = _find_predecessor(previous, mine)
        base = -inf if before is None else before.base / KEYFRAMES_PER_SECOND
        if first < base:
            waiting += linked_sets(step, {key: k for key, k in members.items() if k in linked}, reach, base)
        else:
            yield _Set(linked, mine, first, before)


def _split_into_parts(
    step: Step,
    previous: Sequence[HypothesisSet],
    components: Sequence[Component],
    linked: Sequence[int],
    reach: Mapping[SegmentKey, float],
) -> Iterator[_Set]:
    """Split the components with the indices ``linked`` into sets small enough to search, and yield these."""
    from dgorl.estimator.expansion.parts import Parts  # Only large teams load this module.

    component_of = {key: k for k in linked for key in components[k].segments}
    horizon = step.view.horizon(step.now)
    # The components with the most measurements between them share a part.
    counts = {
        (a, b): contact.measurements
        for (a, b), contact in contacts(step.view, horizon, step.now, reach).items()
        if a in component_of and b in component_of and component_of[a] != component_of[b]
    }

    def largest(segments: set[SegmentKey], low: float) -> tuple[list[int], float] | None:
        sets = linked_sets(step, {key: component_of[key] for key in sorted(segments)}, reach, low)
        return max(sets, key=lambda found: (len(found[0]), -found[0][0]), default=None)

    def still_linked(hypothesis_set: HypothesisSet, segments: set[SegmentKey]) -> set[SegmentKey]:
        found = largest(segments, max(horizon, hypothesis_set.base / KEYFRAMES_PER_SECOND))
        return set() if found is None else {key for key in segments if component_of[key] in found[0]}

    for part, before in Parts(components, linked, counts).choose(previous, step.index, still_linked):
        low = horizon if before is None else max(horizon, before.base / KEYFRAMES_PER_SECOND)
        found = largest({key for keys in part.values() for key in keys}, low)
        if found is not None:
            yield _Set(
                found[0],
                [excerpt(components[k], part[k]) for k in found[0]],
                found[1],
                before,
                SEARCH.part_confirmations,
            )


def _find_usable_times(
    valid_from: Mapping[SegmentKey, float], previous: Sequence[HypothesisSet], components: Sequence[Component]
) -> Mapping[SegmentKey, float]:
    """Return the time in seconds from which each trajectory segment's measurements can be used in the search for poses.

    A robot that is already localized has no poses before its sliding window, unless a hypothesis still holds them.
    """
    in_hypotheses = {key: s.first for c in previous for key, s in c.hypotheses[0].component.sequences.items()}
    merged = {
        key: min(component.sequences[key].first, in_hypotheses.get(key, inf)) / KEYFRAMES_PER_SECOND
        for component in components
        if len(component.sequences) > 1
        for key in component.segments
    }
    return {key: max(merged.get(key, -inf), valid_from.get(key, -inf)) for key in (*merged, *valid_from)}


def _find_predecessor(previous: Sequence[HypothesisSet], components: Sequence[Component]) -> HypothesisSet | None:
    """Return the earlier set of pose hypotheses that shares the most trajectory segments with these components.

    Returns None if no set shares at least two.
    """
    segments = {key for component in components for key in component.segments}
    known = [c for c in previous if len(c.segments & segments) > 1]
    return max(known, key=lambda c: (len(c.segments & segments), sorted(c.segments)), default=None)

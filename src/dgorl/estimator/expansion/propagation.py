"""Propagates pose hypotheses by odometry: to the next checkpoint, dropping old poses, or to the current time."""

from collections.abc import Mapping, Sequence

import numpy as np

from dgorl.errors import Undetermined
from dgorl.estimator.expansion.hypotheses import Hypothesis, HypothesisSet, probabilities
from dgorl.estimator.expansion.hypothesis_graph import hypothesis_graph_of
from dgorl.estimator.optimization.graph.component import (
    Component,
    Group,
    PoseSequence,
    Step,
    extend,
    restrict,
    with_links,
)
from dgorl.estimator.optimization.graph.marginalization import excerpt, marginalize
from dgorl.estimator.optimization.graph.propagation import TeamState, propagate_team
from dgorl.estimator.optimization.graph.tuning import GRAPH
from dgorl.estimator.optimization.graph.window import assemble
from dgorl.estimator.optimization.problem import Solution
from dgorl.estimator.store.segments import WORLD_KEY, SegmentKey
from dgorl.estimator.store.view import MeasurementView


def propagate_hypotheses(
    step: Step, hypotheses: Sequence[Component], groups: Sequence[Group], base: int
) -> list[Component]:
    """Propagate pose hypotheses to the time ``step.now``, keeping the robots in ``groups`` from keyframe ``base`` on.

    Older measurements between different groups are dropped. Older data within a group is marginalized into a prior that
    all hypotheses share. Raises Undetermined if a marginalized pose is undetermined.
    """
    keys = {key for group in groups for key in group}
    components = [extend(restrict(excerpt(component, keys), keys), step.segments, step.now) for component in hypotheses]
    old = [group for group in groups if any(_first_keyframe(components[0], key) < base for key in group)]
    if not old:
        return components
    priors = [p for p in components[0].priors if not any(p.reference in group for group in old)]
    for group in old:
        # A prior from before a close pass goes to the largest group only. In two groups it would be counted twice.
        inside = restrict(excerpt(components[0], group) if group == max(old, key=len) else components[0], group)
        if len(inside.sequences) > 1:
            inside = with_links(step, inside)
            window = assemble(step.view, inside, inside.start, step.now, base)
            priors += marginalize(window, inside.priors, window.problem.initial, base).priors
    return [Component(_from_keyframe(component, base), tuple(priors)) for component in components]


def _first_keyframe(component: Component, key: SegmentKey) -> int:
    """Return a trajectory segment's first keyframe, or a huge number if it is the world or is not in the component."""
    return component.sequences[key].first if key in component.sequences and key != WORLD_KEY else 2**62


def _from_keyframe(component: Component, base: int) -> Mapping[SegmentKey, PoseSequence]:
    """Return the poses of a component from the keyframe ``base`` on."""
    kept = {}
    for key, sequence in component.sequences.items():
        skip = 0 if key == WORLD_KEY else max(base - sequence.first, 0)
        if skip < len(sequence.poses):
            kept[key] = PoseSequence(sequence.first + skip, sequence.poses[skip:])
    return kept


WeightedState = tuple[float, TeamState]
"""The probability of a hypothesis, and the state of the team under that hypothesis."""


def hypotheses_now(view: MeasurementView, hypothesis_set: HypothesisSet, now: float) -> list[WeightedState]:
    """Propagate a set's hypotheses to ``now`` seconds, and return them with the most probable first.

    A hypothesis whose graph leaves a pose undetermined is omitted.
    """
    found, keys = [], hypothesis_set.segments
    for hypothesis in hypothesis_set.hypotheses:
        own = hypothesis.applied_to(view)
        step = Step(own, {t.key: t for t in own.segments if t.key in keys}, now)
        try:
            found.append(_propagate_to_now(step, hypothesis_set, hypothesis))
        except Undetermined:  # The graph leaves a pose undetermined.
            continue
    if not found:
        return []
    probability = probabilities(np.array([mass for mass, _ in found]))
    weighted = [(float(p), state) for p, (_, state) in zip(probability, found, strict=True)]
    return sorted(weighted, key=lambda item: -item[0])


def _propagate_to_now(step: Step, hypothesis_set: HypothesisSet, hypothesis: Hypothesis) -> tuple[float, TeamState]:
    """Extend a hypothesis to the time ``step.now``, and return its log probability mass and the team's poses."""
    component = recent = extend(hypothesis.recent, step.segments, step.now)
    if not component.segments:
        raise Undetermined("the hypothesis has no trajectory segment left")
    component = with_links(step, component)
    graph = hypothesis_graph_of(step.view, component, hypothesis_set.groups, step.now)
    optima = graph.optimize(graph.start(component)[None], None, GRAPH.update_tolerance)
    solution = Solution(optima.poses[0], float(optima.cost[0]), 0, "converged", optima.covariance[0])
    mass = hypothesis.mass + float(optima.mass[0]) - hypothesis.recent_mass
    considered = hypothesis.considered if recent.segments == hypothesis.component.segments else None
    return mass, propagate_team(graph.window, step.now, solution, considered)

"""Hypothesis sets of robots that have not moved yet.

Distances between stationary robots say nothing about the direction in which each one sees the others. A search cannot
find more than it found before, so it is skipped until the ERPMG of stage 1 has an edge between two of them.
"""

from collections.abc import Sequence
from dataclasses import replace
from math import floor

from dgorl.estimate import ReasonCode
from dgorl.estimator.expansion.hypotheses import Hypothesis, HypothesisSet
from dgorl.estimator.expansion.hypothesis_graph import hypothesis_graph_of
from dgorl.estimator.expansion.propagation import propagate_hypotheses
from dgorl.estimator.expansion.tuning import SEARCH
from dgorl.estimator.optimization.graph.component import Component, Group, Step, with_links
from dgorl.estimator.optimization.graph.marginalization import split_poses
from dgorl.estimator.optimization.graph.tuning import GRAPH
from dgorl.estimator.optimization.residuals import measures_distance
from dgorl.estimator.store.standstill import has_stayed_parked
from dgorl.estimator.times import CHECKPOINT_INTERVAL, KEYFRAMES_PER_SECOND


def idle_hypothesis_set(step: Step, before: HypothesisSet, groups: Sequence[Group]) -> HypothesisSet | None:
    """Update the hypotheses ``before`` without a search if no robot has moved, or return None if a search is needed.

    Only the best hypothesis is kept, and it is fitted to the newest distances. ``groups`` lists the trajectory segments
    of each component.
    """
    if before.motion is not ReasonCode.NO_MOTION or before.agreed or tuple(groups) != before.groups:
        return None
    keys = [key for group in groups for key in group]
    if len(keys) != len(groups) or any(key.beacon for key in keys):
        return None
    robots = {key.robot for key in keys}
    if step.formation is None or any(edge.kept and {edge.a, edge.b} <= robots for edge in step.formation.edges):
        return None
    base = max(before.base, floor((step.now - SEARCH.idle_window_s) * KEYFRAMES_PER_SECOND))
    (best,) = propagate_hypotheses(step, [before.hypotheses[0].component], groups, base)
    if len(best.sequences) < len(keys) or best.priors or with_links(step, best).links:
        return None
    graph = hypothesis_graph_of(step.view, best, groups, step.now)
    scalars = graph.window.problem.scalars
    if not scalars or not all(measures_distance(each.kind) and each.antennas is None for each in scalars):
        return None
    optima = graph.optimize(graph.start(best)[None], None, GRAPH.update_tolerance)
    best, mass = Component(split_poses(graph.window, optima.poses[0], None)), float(optima.mass[0])
    hypothesis = Hypothesis(best, mass, 1.0, best, mass)
    return replace(before, base=base, hypotheses=(hypothesis,), is_idle=True)


def has_rested(step: Step, before: HypothesisSet) -> bool:
    """Return whether a set fits its data, and was searched repeatedly since any of its robots moved."""
    since = step.now - SEARCH.idle_window_s
    if before.first_checkpoint * CHECKPOINT_INTERVAL >= since or before.unfit or before.agreed:
        return False
    segments = map(step.segments.get, before.segments)
    return all(each is not None and has_stayed_parked(each, since, step.now) for each in segments)

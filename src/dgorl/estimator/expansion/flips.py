"""Flip ambiguities among robots that are already localized, as after two of them have passed close to each other.

The measurements that show on which side they passed may arrive only later. Until then, there are two optima with
similar probability. Normal tracking holds only one, so the robots return to multi-hypothesis tracking while both are
plausible. The pairs on which these hypotheses agree stay accepted. The same applies to a robot that was merged while it
was stationary with an unknown heading, and then starts moving.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence, Set
from dataclasses import replace
from itertools import combinations, compress
from math import degrees, floor

import numpy as np

from dgorl import _core, se2
from dgorl.configuration import StatusLimits
from dgorl.errors import Undetermined
from dgorl.estimator.expansion.agreement import pair_relative
from dgorl.estimator.expansion.beam import build_hypothesis_set
from dgorl.estimator.expansion.guesses.reflections import ClosePass, close_passes_in, find_close_passes, flipped_guesses
from dgorl.estimator.expansion.hypotheses import HypothesisSet, distinct, probabilities
from dgorl.estimator.expansion.hypothesis_graph import HypothesisGraph, Optima, hypothesis_graph_of
from dgorl.estimator.expansion.tuning import SEARCH
from dgorl.estimator.graph.component import Component, Step, nearest_segments
from dgorl.estimator.graph.marginalization import excerpt, heading_information, split_poses
from dgorl.estimator.graph.propagation import TeamState
from dgorl.estimator.graph.tuning import GRAPH
from dgorl.estimator.graph.window import Window
from dgorl.estimator.optimization import native
from dgorl.estimator.store.segments import WORLD_KEY, SegmentKey
from dgorl.estimator.times import CHECKPOINT_INTERVAL, KEYFRAMES_PER_SECOND
from dgorl.se2 import Array


def resolve_flips(
    step: Step, component: Component, since: float, tolerance: float = SEARCH.hypothesis_tolerance
) -> tuple[Component, HypothesisSet | None]:
    """Test a component for flip ambiguities that arose since ``since`` seconds.

    Two robots that passed close to each other may have passed on the left or on the right, and a robot may have another
    heading after an odometry gap. Returns the best solution, and the hypotheses if several solutions are plausible or
    else None. In the former case, the solution omits the robots that may have started moving in more than one
    direction. ``tolerance`` is the step tolerance in meters and radians. Raises Undetermined if a pose is undetermined.
    """
    groups = [(key,) for key in component.segments]
    base = min(component.sequences[key].first for key in component.segments)
    graph = hypothesis_graph_of(step.store, component, groups, step.g, is_merged=True)
    known = graph.start(component)
    # Robots with a known world pose have no flip ambiguity.
    close_passes = [] if component.has_world else find_open_passes(graph.window, graph.graph, known, since)
    unknown_headings = dict(_find_ambiguous_headings(graph.window, since))
    turned = [start for rows in unknown_headings.values() for start in _other_headings(known, rows)]
    if not (close_passes or turned):
        return component, None
    tried = graph.optimize(np.stack([known, *flipped_guesses(graph, known, close_passes), *turned]), None, tolerance)
    optima = distinct(tried)
    if len(optima.mass) > 1 and (ambiguous := _find_ambiguous_pairs(graph, optima, step.store.configuration.status)):
        found = build_hypothesis_set(step, graph, optima, component, base, None)
        agreed = [pair for pair in combinations(graph.keys, 2) if pair not in ambiguous]
        close_pass = None if turned else _choose_pass_to_report(close_passes, ambiguous)
        return _without(component, unknown_headings.keys()), replace(
            found, agreed=dict.fromkeys(agreed, SEARCH.confirmations), close_pass=close_pass
        )
    best = int(np.argmax(tried.mass))
    if not tried.mass[best] > tried.mass[0] + SEARCH.min_log_mass_gain:
        return component, None
    return replace(component, sequences=split_poses(graph.window, tried.poses[best], None)), None


def resolve_nearest_flip(step: Step, component: Component, since: float) -> Component:
    """In a large group, decide whether the two robots that came closest passed each other on the left or the right.

    Only the robots nearest to them are optimized. If both answers remain plausible, the group is returned unchanged.
    """
    layout, offset = {}, 0
    for key in component.segments:
        sequence = component.sequences[key]
        layout[key] = (offset, sequence.first, len(sequence.poses))
        offset += len(sequence.poses)
    poses = np.concatenate([component.sequences[key].poses for key in component.segments])
    close_passes = [] if component.has_world else find_close_passes(layout, poses, floor(since * KEYFRAMES_PER_SECOND))
    if not close_passes:
        return component
    part = excerpt(component, nearest_segments(component, close_passes[0].pair))
    moved, hypothesis_set = resolve_flips(step, part, since)
    return (
        component
        if moved is part or hypothesis_set
        else replace(component, sequences={**component.sequences, **moved.sequences})
    )


def _find_ambiguous_pairs(
    graph: HypothesisGraph, optima: Optima, limits: StatusLimits
) -> list[tuple[SegmentKey, SegmentKey]]:
    """Return the pairs of robots whose relative pose differs between plausible optima, so that it is no longer certain.

    The list is empty if all these differences are within the accuracy ``limits`` of a tracked peer.
    """
    probability = probabilities(optima.mass)
    found, matters = [], False
    for (a, first), (b, second) in combinations(enumerate(graph.keys), 2):
        T_a_b, covariance = pair_relative(optima.relative[0], optima.covariance[0], a, b)
        change = se2.between(T_a_b, se2.between(optima.relative[:, a], optima.relative[:, b]))
        elsewhere = np.einsum("bi,ij,bj->b", change, np.linalg.inv(covariance), change) > SEARCH.same_optimum_sigmas**2
        if probability[elsewhere].sum() <= 1 - SEARCH.acceptance_probability:
            continue
        found.append((first, second))
        accuracy = max(limits.accuracy, limits.accuracy_per_metre * float(np.hypot(T_a_b[0], T_a_b[1])))
        far = (np.hypot(change[:, 0], change[:, 1]) > accuracy) | (degrees(1.0) * np.abs(change[:, 2]) > limits.heading)
        matters = matters or bool(probability[elsewhere & far].sum() > 1 - SEARCH.acceptance_probability)
    return found if matters else []


def _choose_pass_to_report(
    close_passes: Sequence[ClosePass], ambiguous: Sequence[tuple[SegmentKey, SegmentKey]]
) -> tuple[SegmentKey, SegmentKey]:
    """Return the two robots that passed closest to each other, preferring a pair whose relative pose is ambiguous."""
    return next((close_pass.pair for close_pass in close_passes if close_pass.pair in ambiguous), close_passes[0].pair)


def find_open_passes(window: Window, graph: _core.Graph, poses: Array, since: float) -> list[ClosePass]:
    """Return the encounters since ``since`` seconds in which two robots may have passed on the left or on the right.

    ``graph`` is the window's factor graph, and ``poses`` (N, 3) is the current estimate. A linear test rules out most
    flipped solutions at a fraction of the cost of optimizing them.
    """
    found = close_passes_in(window, poses, floor(since * KEYFRAMES_PER_SECOND))
    if not found:
        return []
    first, second = np.array([[window.index(key, each.keyframe) for key in each.pair] for each in found]).T
    try:
        log_odds = graph.side_log_odds(poses, window.robots[1], first, second)
    except Undetermined:  # Only the distances between the passing robots hold the team together.
        return found
    return list(compress(found, log_odds < SEARCH.certain_side_log_odds))


def _without(component: Component, gone: Set[SegmentKey]) -> Component:
    links = tuple(link for link in component.links if gone.isdisjoint((link.reference, link.robot)))
    return replace(excerpt(component, [key for key in component.segments if key not in gone]), links=links)


def _find_ambiguous_headings(window: Window, since: float) -> Iterator[tuple[SegmentKey, slice]]:
    """Yield the robots that may have driven in another direction, each with the slice of its affected poses.

    Such a robot is either stationary at the start of the window with an unknown heading, or its odometry has had a gap
    since shortly before ``since`` seconds.
    """
    assert window.core is not None
    for (key, (offset, _, count)), (starts_moving, has_clear_step, after_gap) in zip(
        window.layout.items(), _summarize_steps(window.core, since), strict=True
    ):
        if (
            starts_moving
            and (has_clear_step or window.has_moved(key))
            and _heading_information(window, offset) < GRAPH.unknown_heading_sigma_rad**-2
        ):
            yield key, slice(offset, offset + count)
        elif after_gap:
            yield key, slice(after_gap, offset + count)


def _summarize_steps(window: _core.Window, since: float) -> list[tuple[bool, bool, int]]:
    """Return three facts about each robot's odometry in a sliding window, which show if its heading may be ambiguous.

    They are whether the robot is stationary at first and moves later, whether it has a clearly nonzero step, and the
    index of the pose after an odometry gap, or 0 if there is no gap.
    """
    return [
        (
            at_first < SEARCH.initial_rest_distance_m and longest > 0.0,
            longest > SEARCH.initial_rest_distance_m / 2,
            pose if least < min(SEARCH.gap_heading_sigma_rad**-2, usual / SEARCH.gap_variance_factor) else 0,
        )
        for at_first, longest, least, usual, pose in window.steps(
            SEARCH.initial_rest_keyframes, floor((since - CHECKPOINT_INTERVAL) * KEYFRAMES_PER_SECOND)
        )
    ]


def _heading_information(window: Window, pose: int) -> float:
    """Return the heading information in 1/rad² that priors and known poses give about a pose, given all others."""
    poses, known = window.problem.relative_poses, 0.0
    if poses is not None:
        known += float(poses.information[(poses.i == pose) | (poses.j == pose), 2, 2].sum())
    for prior in window.problem.priors:
        known += float(np.diag(prior.information)[2::3][prior.members == pose].sum())
        if prior.reference == pose:
            known += heading_information(prior.relative, prior.information)
    return known


def _other_headings(poses: Array, rows: slice) -> Iterator[Array]:
    """Yield initial guesses (N, 3) in which the poses in ``rows`` are rotated about the first of them."""
    first = poses[rows.start]
    for angle in 2 * np.pi * np.arange(1, SEARCH.tried_headings) / SEARCH.tried_headings:
        start = poses.copy()
        start[rows] = se2.compose(se2.compose(first, np.array([0.0, 0.0, angle])), se2.between(first, poses[rows]))
        yield start


def _has_close_pass(state: TeamState, since: float) -> bool:
    """Return whether two robots without a known world pose have come close to each other since ``since`` seconds."""
    oldest, poses = floor(since * KEYFRAMES_PER_SECOND), state.solution.poses
    return WORLD_KEY not in state.members and bool(
        _core.find_close_passes(state.core.spans, poses, oldest, SEARCH.close_pass_distance_m)
    )


def may_have_flips(state: TeamState, since: float) -> bool:
    """Return whether a flip ambiguity may have arisen among localized robots since ``since`` seconds.

    That is so if a robot's heading is ambiguous, or if two robots came so close that they may have passed each other on
    the left or on the right. Quick tests in the C++ core come first, so that the window's arrays are rarely built.
    """
    core, poses = state.core, state.solution.poses
    if any(starts_moving or after_gap for starts_moving, _, after_gap in _summarize_steps(core, since)) and any(
        _find_ambiguous_headings(state.window, since)
    ):
        return True
    if not _has_close_pass(state, since):
        return False
    return bool(find_open_passes(state.window, native.graph(state.window.problem), poses, since))

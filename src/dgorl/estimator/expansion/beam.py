"""The beam search that updates, every 5 s, the hypotheses about robots whose relative poses are not known yet.

It propagates the previous hypotheses, searches for new ones, and computes the probabilities of all of them.

Each guess has its own sensor calibration, so that a wrong arrangement cannot win by absorbing a sensor's error. If all
paths are straight, the mirror image of the best optimum fits equally well. It goes to the full graph directly, because
the coarse one can miss it among blocked links.
"""

from collections.abc import Callable, Sequence
from dataclasses import replace
from itertools import combinations
from math import floor

import numpy as np

from dgorl import se2
from dgorl.estimate import ReasonCode
from dgorl.estimator.expansion.agreement import (
    agreement,
    has_same_position,
    has_same_world_position,
    is_compact,
    select_rigid_pairs,
)
from dgorl.estimator.expansion.coarse_graph import CoarseGraph, coarsen
from dgorl.estimator.expansion.dead_reckoned import place_by_ties, select_ties
from dgorl.estimator.expansion.fit import find_faults
from dgorl.estimator.expansion.guesses import candidate_graphs
from dgorl.estimator.expansion.guesses.candidate_graphs import (
    add_new_components,
    fresh_component,
    mirror_guess,
    near_best,
    rigid_shapes,
    side_by_side,
)
from dgorl.estimator.expansion.guesses.reflections import close_passes_in, flipped_guesses
from dgorl.estimator.expansion.guesses.shapes import shapes_of
from dgorl.estimator.expansion.hypotheses import (
    Hypothesis,
    HypothesisSet,
    concatenate_optima,
    distinct,
    probabilities,
    select_new_optima,
)
from dgorl.estimator.expansion.hypothesis_graph import HypothesisGraph, Optima, hypothesis_graph_of
from dgorl.estimator.expansion.idle import has_rested, idle_hypothesis_set
from dgorl.estimator.expansion.own_calibration import with_own_calibration
from dgorl.estimator.expansion.propagation import propagate_hypotheses
from dgorl.estimator.expansion.straight import explain_ambiguity, find_curved_paths, needs_path_loss
from dgorl.estimator.expansion.tuning import SEARCH
from dgorl.estimator.expansion.vetoes import Veto, report_veto
from dgorl.estimator.formation.relative_motion import find_connectivity
from dgorl.estimator.optimization.graph.component import Component, Group, Step, with_links
from dgorl.estimator.optimization.graph.marginalization import marginalize, split_poses
from dgorl.estimator.optimization.graph.propagation import ConsiderCovariance
from dgorl.estimator.optimization.graph.stretches import without_blocked
from dgorl.estimator.optimization.graph.tuning import GRAPH
from dgorl.estimator.store.segments import WORLD_KEY, SegmentKey
from dgorl.estimator.times import KEYFRAMES_PER_SECOND
from dgorl.se2 import Array


def expand(
    step: Step,
    before: HypothesisSet | None,
    components: Sequence[Component],
    since: float,
    *,
    part: bool = False,
) -> HypothesisSet:
    """Search for the relative poses of several components, and return the plausible arrangements.

    ``before`` is the result of the previous search, 5 s earlier, if there was one. ``since`` is the timestamp in
    seconds of the first measurement between the groups.
    ``part`` marks a subset of a large team, which gets less computing time. Raises Undetermined if the graph leaves a
    pose undetermined.
    """
    view, now, base = step.view, step.now, _choose_first_keyframe(step, before, since)
    groups = [tuple(component.sequences) for component in components]
    if before is not None and (idle := idle_hypothesis_set(step, before, groups)) is not None:
        return idle
    # Propagate the previous hypotheses by odometry, and add the components that are new to the set.
    known = [] if before is None else propagate_hypotheses(step, [h.component for h in before.hypotheses], groups, base)
    added = [fresh_component(step, component, base) for component in components]
    unions = [side_by_side([h, *(c for c in added if not c.sequences.keys() & h.sequences.keys())]) for h in known]
    union = with_links(step, unions[0] if unions else side_by_side(added))
    graph = hypothesis_graph_of(view, union, groups, now, calibrates=True)
    graph = replace(graph, ties=select_ties(step.dead_reckoned, graph.keys, graph.body[graph.newest]))
    k = view.configuration.candidates
    # The search treats each trajectory as a rigid shape, which the coarse graph preserves between its poses.
    shapes = shapes_of(graph, graph.start(rigid_shapes(step, union, components)), step.seed)
    coarse = coarsen(graph, shapes.poses)
    optima = None
    if before is not None:
        starts = np.stack([graph.start(u) for u in unions])
        new = [j for j, c in enumerate(added) if not c.sequences.keys() & known[0].sequences.keys()]
        values = np.array([graph.values_of(h.calibration) for h in before.hypotheses])
        if new:
            starts, values = add_new_components(step, graph, starts, new, k), values[0]
        tried = coarse.search(starts, values, len(starts)) if new else coarse.resume(starts, values)
        optima = distinct(graph.optimize(*coarse.whole(tried)))
        if tuple(groups) == before.groups and has_rested(step, before):
            return build_hypothesis_set(step, graph, optima, union, base, before)
    # Build candidate graphs from scratch, in the order of their scores.
    starts = shapes.starts(candidate_graphs.search_from_scratch(shapes, k)[: SEARCH.coarse_guesses])
    if graph.ties:
        tied = place_by_ties(graph.ties, starts[0], graph.body, graph.newest)
        starts = np.concatenate([starts, [se2.between(tied[graph.window.problem.fixed], tied)]])
    if optima is None:
        optima = _search(graph, coarse, None, starts)
        starts = starts[:0]
    optima = _search_near_best(
        step, graph, coarse, optima, starts, sweeps=SEARCH.max_search_rounds // (2 if part else 1)
    )
    # Wherever two robots passed close to each other, try the flipped solution as another initial guess.
    other = flipped_guesses(graph, optima.poses[0], close_passes_in(graph.window, optima.poses[0], base))
    optima = _add_variations(graph, optima, other)
    if not find_curved_paths(step, graph, optima.poses[0]):
        optima = _add_variations(graph, optima, mirror_guess(step, graph, optima.poses[0]))
    return build_hypothesis_set(step, graph, optima, union, base, before)


def _add_variations(graph: HypothesisGraph, optima: Optima, starts: Array) -> Optima:
    """Add the optima that are reached from ``starts`` (B, N, 3), which fit the ranges as the best optimum does.

    They skip the coarse graph. Its convex kernels would lose the best optimum's blocked links and calibration, and an
    equally probable solution would end in a worse local optimum.
    """
    if not len(starts):
        return optima
    tried = graph.optimize(starts, optima.values[0], SEARCH.coarse_tolerance, SEARCH.variation_iterations)
    new = select_new_optima(optima, tried, len(starts))
    return distinct(concatenate_optima(optima, graph.optimize(new.poses, new.values))) if len(new.mass) else optima


def _choose_first_keyframe(step: Step, before: HypothesisSet | None, since: float) -> int:
    """Return the keyframe from which data is used to search for the relative poses of robots that are not localized.

    ``since`` is the time in seconds of the first measurement between them. If they were localized together until a flip
    ambiguity split them, their old prior links them too. Earlier keyframes are then kept, as far back as data is
    stored.
    """
    if before is None:
        return floor(since * KEYFRAMES_PER_SECOND)
    priors = before.hypotheses[0].component.priors
    if any(all(not {p.reference, *p.members} <= set(group) for group in before.groups) for p in priors):
        since = min(since, step.view.horizon(step.now))
    return floor(max(before.base, since * KEYFRAMES_PER_SECOND))


def _search_near_best(
    step: Step, graph: HypothesisGraph, coarse: CoarseGraph, optima: Optima, starts: Array, *, sweeps: int
) -> Optima:
    """Add to ``optima`` the optima that are reached from ``starts`` (B, N, 3) and from variations of the best.

    The variations are repeated for at most ``sweeps`` rounds, as long as the best optimum improves.
    """
    for _ in range(sweeps):
        best = optima.mass[0]
        near = near_best(step, graph, optima)
        values = np.repeat([graph.values_of(), optima.values[0]], [len(starts), len(near)], axis=0)
        optima = _search(graph, coarse, optima, np.concatenate([starts, near]), values)
        starts = starts[:0]
        if optima.mass[0] <= best + SEARCH.tie_margin:
            break
    return optima


def _search(
    graph: HypothesisGraph, coarse: CoarseGraph, optima: Optima | None, starts: Array, values: Array | None = None
) -> Optima:
    """Optimize the initial guesses ``starts`` (B, N, 3), and return the distinct results together with ``optima``.

    All guesses are optimized on the cheap ``coarse`` graph, and only the best few on the full one.
    """
    found = coarse.search(starts, values, SEARCH.refined_guesses)
    if optima is None:
        return distinct(
            graph.optimize(*coarse.whole(distinct(found, SEARCH.full_guesses, SEARCH.coarse_pruning_margin)))
        )
    new = select_new_optima(coarse.resume(optima.poses, optima.values), found, SEARCH.full_guesses)
    return distinct(concatenate_optima(optima, graph.optimize(*coarse.whole(new)))) if len(new.mass) else optima


def build_hypothesis_set(
    step: Step,
    graph: HypothesisGraph,
    optima: Optima,
    union: Component,
    base: int,
    before: HypothesisSet | None,
) -> HypothesisSet:
    """Turn the local optima of ``graph``, ordered best first, into pose hypotheses with probabilities.

    The graph begins at the keyframe ``base`` and was built from the trajectories in ``union``. ``before`` is the result
    of 5 s earlier, if there was one.
    """
    probability = probabilities(optima.mass)
    # Updates optimize only the last seconds, so everything older is marginalized into a prior.
    newest = max(begin + count - 1 for _, begin, count in graph.window.layout.values())
    pin = min(floor(step.now * KEYFRAMES_PER_SECOND), newest) - SEARCH.update_keyframes
    hypotheses = [
        _build_hypothesis(step, graph, optima[[b]], union, pin, p) for b, p in enumerate(probability.tolist())
    ]
    window = graph.window_at(optima.values[0])
    motion, groups = explain_ambiguity(step, graph, optima.poses[0]), find_connectivity(graph.window, optima.poses[0])
    pairs = _find_agreed_pairs(step, graph, optima)
    agreed = {pair: 1 + _count_confirmations(before, hypotheses[0].component, pair) for pair in pairs}
    if motion not in (ReasonCode.NO_MOTION, ReasonCode.NOISY_ODOMETRY) and (groups.observed != groups.connected).any():
        motion = ReasonCode.NO_RELATIVE_MOTION
    unfit = frozenset[SegmentKey]()
    if step.view.is_path_loss_known:
        unfit = find_faults(window, optima.poses[0], step.now, graph.bodies)
    changed = (pair for pair, count in agreed.items() if count == 1 and before and pair in before.agreed)
    report_veto(Veto.POSE_CHANGED, (key for pair in changed for key in pair))
    report_veto(Veto.UNFIT, unfit)
    first_checkpoint = step.index if before is None else before.first_checkpoint
    return HypothesisSet(
        base, graph.bodies, tuple(hypotheses), agreed, motion, unfit, first_checkpoint, is_compact=is_compact(optima)
    )


def _count_confirmations(before: HypothesisSet | None, best: Component, pair: tuple[SegmentKey, SegmentKey]) -> int:
    """Return how many searches in a row have agreed on the relative pose that a pair has in the hypothesis ``best``."""
    if before is None or pair not in before.agreed:
        return 0
    old = before.hypotheses[0].component
    is_same = has_same_position(old, best, pair)
    in_world = {key for group in before.groups if WORLD_KEY in group for key in group}
    if is_same and best.has_world and not in_world.isdisjoint(pair):
        is_same = has_same_world_position(old, best, pair)
    return before.agreed[pair] if is_same else 0


def _find_agreed_pairs(step: Step, graph: HypothesisGraph, optima: Optima) -> list[tuple[SegmentKey, SegmentKey]]:
    """Return the pairs of robots whose new relative pose is observable, and equal in all likely optima."""
    if needs_path_loss(step, graph):
        report_veto(Veto.UNKNOWN_PATH_LOSS, graph.keys)
        return []
    optima = optima.at_pivots()
    probability, keys, body = probabilities(optima.mass), graph.keys, graph.body[graph.newest]
    may_be_flipped = _make_beacon_flip_test(step, graph, optima, probability)
    # Compare each pair in the frame of a robot that moves, because its heading is known.
    is_moving = [graph.window.has_moved(key) for key in keys]
    pairs = [(a, b) for a, b in combinations(range(len(keys)), 2) if body[a] != body[b]]
    unflipped = [(a, b) for a, b in pairs if not may_be_flipped(int(body[a]), int(body[b]))]
    views = {(a, b): (b, a) if is_moving[b] > is_moving[a] else (a, b) for a, b in unflipped}
    shares = {pair: agreement(optima, probability, *view) for pair, view in views.items() if len(probability) > 1}
    agreed = [pair for pair in unflipped if shares.get(pair, 1.0) >= SEARCH.acceptance_probability]
    world = None if graph.window.world is None else int(graph.body[graph.window.world])
    rigid = select_rigid_pairs(optima, body, world, agreed)

    def find_lost(before: Sequence[tuple[int, int]], after: Sequence[tuple[int, int]]) -> list[SegmentKey]:
        return [keys[k] for pair in set(before).difference(after) for k in pair]

    sigmas = np.sqrt(optima.covariance[0].diagonal().reshape(-1, 3).max(axis=0, initial=0.0))
    least_share = min(shares.values(), default=1.0)
    report_veto(Veto.BEACON_MAY_FLIP, find_lost(pairs, unflipped), hypotheses=len(probability))
    report_veto(Veto.AMBIGUOUS, find_lost(unflipped, agreed), probability=least_share, hypotheses=len(probability))
    report_veto(Veto.MAY_ROTATE, find_lost(agreed, rigid), sigma_m=sigmas[:2].max(), sigma_rad=sigmas[2])
    return [(keys[a], keys[b]) for a, b in rigid]


def _make_beacon_flip_test(
    step: Step, graph: HypothesisGraph, optima: Optima, probability: Array
) -> Callable[[int, int], bool]:
    """Return a function that tests whether a beacon may lie on either side of a robot's straight path.

    Its two arguments are indices into ``graph.bodies``. The test applies only while many hypotheses are plausible. A
    robot that measures just one beacon may be anywhere around it. The search finds only some of these poses, and they
    may all lie on the same side of the path by chance.
    """
    beacons = {b for b, segments in enumerate(graph.bodies) if len(segments) == 1 and segments[0].beacon}
    if (
        not beacons
        or np.count_nonzero(probability > 1 - SEARCH.acceptance_probability) <= SEARCH.max_plausible_hypotheses
    ):
        return lambda a, b: False
    turned = find_curved_paths(step, graph, optima.poses[0])
    curved = {b for b, segments in enumerate(graph.bodies) if turned & set(segments)}
    return lambda a, b: bool({a, b} & beacons) and not {a, b} & curved


def _build_hypothesis(
    step: Step, graph: HypothesisGraph, optimum: Optima, union: Component, pin: int, probability: float
) -> Hypothesis:
    """Return the hypothesis of one optimum. Its poses before the keyframe ``pin`` are marginalized for the updates."""
    poses, values, mass = optimum.poses[0], optimum.values[0], float(optimum.mass[0])
    calibration = None if graph.calibration is None else graph.calibration.calibration_at(values)
    view, window = with_own_calibration(step.view, calibration), without_blocked(graph.window_at(values), poses)
    whole = Component(split_poses(window, poses, None), union.priors)
    recent, considered = marginalize(window, whole.priors, poses, pin), None
    if calibration is not None:
        keyframes = np.array([whole.sequences[key].last for key in whole.segments])
        considered = ConsiderCovariance(keyframes, optimum.considered[0])
    recent_mass = mass if probability == 1.0 else _mass(replace(step, view=view), graph.bodies, recent)
    return Hypothesis(whole, mass, probability, recent, recent_mass, calibration, considered)


def _mass(step: Step, groups: Sequence[Group], recent: Component) -> float:
    """Return the unnormalized log probability of a hypothesis whose older poses have been marginalized into a prior."""
    component = with_links(step, recent)
    graph = hypothesis_graph_of(step.view, component, groups, step.now)
    return float(graph.optimize(graph.start(component)[None], None, GRAPH.update_tolerance).mass[0])

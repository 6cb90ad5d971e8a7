"""Verification: a fresh search of the recent data, against which the tracked solution of a component must hold.

The search takes no prior, NLOS label, exclusion, scale or offset from the tracked solution. That solution is optimized
on the same graph, with its newest poses held by their covariance. It is contradicted if another optimum has a much
lower cost and fits the data. If the recent data cannot tell, as on a straight road, both costs are similar and the
tracked solution stands. The full graph is needed only if the coarse one has an optimum elsewhere.
"""

from collections.abc import Sequence
from dataclasses import replace
from enum import Enum, auto
from functools import partial
from math import floor
from typing import NamedTuple

import numpy as np
from numpy.typing import NDArray

from dgorl import _core, se2
from dgorl.configuration import StatusLimits
from dgorl.estimator.events import EventKind, collect_events, report
from dgorl.estimator.expansion.beam import build_hypothesis_set
from dgorl.estimator.expansion.coarse_graph import CoarseGraph, coarsen
from dgorl.estimator.expansion.guesses.candidate_graphs import near_best, search_from_scratch, side_by_side
from dgorl.estimator.expansion.guesses.shapes import Shapes, shapes_of
from dgorl.estimator.expansion.hypotheses import HypothesisSet, concatenate_optima, distinct
from dgorl.estimator.expansion.hypothesis_graph import HypothesisGraph, Optima, hypothesis_graph_of
from dgorl.estimator.expansion.own_calibration import without_own
from dgorl.estimator.expansion.tuning import SEARCH
from dgorl.estimator.formation.contacts import linked_sets
from dgorl.estimator.optimization.graph.component import Component, Step, single_component, with_links
from dgorl.estimator.optimization.graph.marginalization import relative_covariance
from dgorl.estimator.optimization.graph.stretches import find_blocked
from dgorl.estimator.optimization.problem import DensePrior
from dgorl.estimator.sensors.left_out import LeftOut
from dgorl.estimator.sensors.models import Sensors
from dgorl.estimator.store.segments import SegmentKey, odometry
from dgorl.estimator.times import KEYFRAMES_PER_SECOND
from dgorl.se2 import Array


class Ruling(Enum):
    """How a verification ends. Only the last two replace the tracked solution."""

    SAME_POSES = auto()
    SMALL_GAIN = auto()
    NOTHING_FITS = auto()
    BETTER_SOLUTION = auto()
    LASTING_MISMATCH = auto()


class Contradiction(NamedTuple):
    """The hypotheses that replace a tracked solution, and the segments that they place elsewhere."""

    hypothesis_set: HypothesisSet
    displaced: frozenset[SegmentKey]


def verify(
    step: Step, component: Component, keys: Sequence[SegmentKey], *, is_given_up: bool = False
) -> Contradiction | None:
    """Search for the poses of some robots of an optimized component, and return None if its solution stands.

    A solution that ``is_given_up`` is replaced whatever the result. Raises Undetermined if a pose is undetermined.
    """
    tracked = step
    base = floor((step.now - SEARCH.verification_window_s) * KEYFRAMES_PER_SECOND)
    view = step.view.with_sensors(_without_prejudice(step.view.sensors))
    step = Step.at(view, step.now)
    since = base / KEYFRAMES_PER_SECOND
    linked = linked_sets(step, {key: k for k, key in enumerate(keys)}, {}, since)
    keys = sorted(keys[k] for k in max((members for members, _ in linked), key=len, default=()))
    if not keys:
        return None
    union = with_links(step, side_by_side([single_component(step.segments[key], since, step.now) for key in keys]))
    graph = hypothesis_graph_of(view, union, [(key,) for key in keys], step.now, calibrates=True)
    if graph.calibration is None and all(s.kind == "rssi" for s in graph.window.problem.scalars):
        return None  # RSSI needs minutes to tell two solutions apart.
    shapes = shapes_of(graph, graph.start(union), step.seed)
    coarse = coarsen(graph, shapes.poses)
    start = np.concatenate([extend_back(tracked, key, component, union.sequences[key].first) for key in keys])
    values = graph.values_of(tracked.view.sensors.calibration)
    resumed = coarse.resume(start[None], values)
    contenders = _search(step, graph, shapes, coarse, resumed)
    newest = np.array([component.sequences[key].poses[-1] for key in keys])
    guesses = coarse.whole(contenders)
    limits = view.configuration.status
    rule = partial(report, EventKind.VERIFICATION, keys)
    if not is_given_up and _are_near(newest, guesses[0][:, graph.newest], limits):
        gain = resumed.cost[0] - contenders.cost[0]
        rule(Ruling.SAME_POSES, gain_nats=gain, needed_nats=SEARCH.contradiction_nats, displaced=0)
        return None

    held = _with_prior(graph, _hold(component, graph)).optimize(start[None], values, SEARCH.coarse_tolerance)
    optima = distinct(graph.optimize(*guesses, SEARCH.coarse_tolerance))
    agrees = _find_agreement(newest, optima.relative[0], limits)
    gain = held.cost[0] - optima.cost[0]
    displaced = _find_displaced(agrees)
    # Any solution fits better if its poses are free. One that stems from known poses has never had that advantage.
    price = SEARCH.contradiction_nats * (min(len(displaced), len(keys) - 1) if component.has_world else 1)
    if displaced:
        price += SEARCH.blocked_nats_per_s * max(_count_blocked(graph, held) - _count_blocked(graph, optima), 0)
    needed = price if displaced else SEARCH.contradiction_nats
    rule = partial(rule, gain_nats=gain, needed_nats=needed, displaced=len(displaced))
    if not is_given_up and (not displaced or gain < price):
        rule(Ruling.SMALL_GAIN if displaced else Ruling.SAME_POSES)
        return None
    with collect_events(step.now):  # These hypotheses propose no merge, so their vetoes mean nothing.
        hypothesis_set = build_hypothesis_set(step, graph, optima, union, base, None)
    if hypothesis_set.unfit and not is_given_up:  # No solution explains the data, so a robot is faulty.
        rule(Ruling.NOTHING_FITS)
        return None
    rule(Ruling.LASTING_MISMATCH if is_given_up else Ruling.BETTER_SOLUTION)
    same = {(keys[a], keys[b]) for a, b in np.argwhere(agrees).tolist() if {a, b}.isdisjoint(displaced)}
    agreed = dict.fromkeys(same & hypothesis_set.agreed.keys(), SEARCH.confirmations)
    return Contradiction(replace(hypothesis_set, agreed=agreed), frozenset(keys[k] for k in displaced))


def _search(step: Step, graph: HypothesisGraph, shapes: Shapes, coarse: CoarseGraph, tracked: Optima) -> Optima:
    """Return the best optima of the coarse graph, of the ``tracked`` one and those from scratch and near it."""
    scratch = shapes.starts(search_from_scratch(shapes, step.view.configuration.candidates)[: SEARCH.coarse_guesses])
    near = near_best(step, graph, replace(tracked, poses=coarse.whole(tracked)[0]))
    values = np.repeat([graph.values_of(), tracked.values[0]], [len(scratch), len(near)], axis=0)
    found = coarse.search(np.concatenate([scratch, near]), values, SEARCH.refined_guesses)
    return distinct(concatenate_optima(tracked, found), SEARCH.full_guesses)


def _count_blocked(graph: HypothesisGraph, optima: Optima) -> int:
    """Return for how many seconds the best optimum calls a link blocked, summed over the links."""
    problem = graph.window_at(optima.values[0]).problem
    if (found := find_blocked(problem, optima.poses[0])) is None:
        return 0
    source, is_blocked = found
    rows = problem.scalars[source].stretches
    assert rows is not None
    return len({(link, floor(age)) for link, age, _ in rows[is_blocked].tolist()})


def _without_prejudice(sensors: Sensors) -> Sensors:
    """Return sensor models without what a wrong solution may have caused to confirm itself.

    These are the rejected measurements, the scales and offsets, and an odometry noise below the configured one.
    """
    factors = {robot: (max(x, 1.0), max(y, 1.0), max(t, 1.0)) for robot, (x, y, t) in sensors.odometry_factors.items()}
    fresh = sensors.with_calibration(without_own(sensors.calibration))
    return replace(fresh, left_out=LeftOut(), odometry_factors=factors, learned={})


def extend_back(step: Step, key: SegmentKey, component: Component, first: int) -> Array:
    """Return the poses (K, 3) of a segment from the keyframe ``first`` on. Older ones are dead-reckoned backward."""
    known = component.sequences[key]
    if first >= known.first:
        return known.poses[first - known.first :]
    steps = se2.inverse(odometry([step.segments[key]], [first], [known.first])[0][::-1])
    return np.concatenate([_core.chain(known.poses[0], steps)[:0:-1], known.poses])


def _hold(component: Component, graph: HypothesisGraph) -> DensePrior:
    """Return a component's estimate of its newest relative poses as a prior on a graph of some of its robots."""
    assert component.covariance is not None
    is_gauge = graph.window.problem.fixed[graph.newest]
    index = np.array([component.segments.index(key) for key in graph.keys])
    reference = int(index[is_gauge][0])
    members = index[~is_gauge]
    newest = np.array([component.sequences[key].poses[-1] for key in component.segments])
    relative, covariance = relative_covariance(newest, component.covariance, reference, members.tolist())
    information = np.linalg.inv(covariance)
    ends = int(graph.newest[is_gauge][0]), graph.newest[~is_gauge]
    pivots = graph.window.pivots_of(component.segments[k] for k in members)
    return DensePrior(*ends, relative, (information + information.T) / 2, np.zeros(len(covariance)), pivots)


def _with_prior(graph: HypothesisGraph, prior: DensePrior) -> HypothesisGraph:
    return replace(graph, window=replace(graph.window, problem=replace(graph.window.problem, priors=(prior,))))


def _find_agreement(old: Array, new: Array, limits: StatusLimits, share: float = 1.0) -> NDArray[np.bool_]:
    """Return for each pair (n, n) whether two sets of poses (n, 3) agree on where the robots see each other.

    They may differ by a ``share`` of the accuracy.
    """
    then, now = (se2.between(poses[:, None], poses)[..., :2] for poses in (old, new))
    accuracy = np.maximum(limits.accuracy, limits.accuracy_per_metre * np.linalg.norm(then, axis=2))
    is_near = np.linalg.norm(then - now, axis=2) <= share * accuracy
    return np.asarray(is_near & is_near.T)


def _are_near(tracked: Array, optima: Array, limits: StatusLimits) -> bool:
    """Return whether all coarse optima (B, n, 3) agree with the tracked poses (n, 3), with room for their errors."""
    return all(_find_agreement(tracked, each, limits, SEARCH.coarse_accuracy_share).all() for each in optima)


def _find_displaced(agrees: NDArray[np.bool_]) -> list[int]:
    """Return the robots to remove so that all others agree. If only one would remain, that proves nothing about it."""
    remaining = list(range(len(agrees)))
    while not (among := agrees[np.ix_(remaining, remaining)]).all():
        remaining.pop(int(among.sum(axis=1).argmin()))
    return [k for k in range(len(agrees)) if k not in remaining or len(remaining) < 2]

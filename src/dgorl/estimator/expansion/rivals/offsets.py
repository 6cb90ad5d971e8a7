"""Fits wide offsets of the radios, and of their links.

A wide prior alone would let a wrong arrangement fit wherever the geometry hides the offset, as in a column. So it gains
only what it explains of the ranges that the narrow one cannot.
"""

from collections.abc import Sequence
from dataclasses import replace
from functools import partial
from math import hypot, tanh
from typing import NamedTuple

import numpy as np
from numpy.typing import NDArray

from dgorl import se2
from dgorl.estimator.expansion.coarse_graph import CoarseGraph, coarsen
from dgorl.estimator.expansion.guesses.candidate_graphs import search_from_scratch
from dgorl.estimator.expansion.guesses.shapes import shapes_of
from dgorl.estimator.expansion.hypotheses import concatenate_optima, distinct
from dgorl.estimator.expansion.hypothesis_graph import HypothesisGraph, Optima, hypothesis_graph_of
from dgorl.estimator.expansion.own_calibration import OwnCalibration, find_own_calibration, without_offsets
from dgorl.estimator.expansion.rivals.shortest_ranges import ShortestRanges, find_shortest_ranges
from dgorl.estimator.expansion.rivals.table import CLEAR_SHARE, LINK_OFFSETS, RADIO_OFFSETS, Fit, Rival
from dgorl.estimator.expansion.tuning import SEARCH
from dgorl.estimator.optimization.graph.component import Component, Group, Step, with_links
from dgorl.estimator.sensors.height import HEIGHT_OFFSET
from dgorl.estimator.sensors.left_out import LeftOut
from dgorl.estimator.sensors.models import Calibration
from dgorl.estimator.sensors.priors import supplied_sigma
from dgorl.estimator.sensors.range import OFFSET
from dgorl.estimator.sensors.statistics import STATISTICS
from dgorl.estimator.sensors.wide_offsets import Pair, WideOffsets, count_shared_radios
from dgorl.estimator.store.view import MeasurementView
from dgorl.se2 import Array
from dgorl.sensing.radio import MINIMUM_DISTANCE


def may_be_wide(view: MeasurementView) -> bool:
    """Return whether there are ranges whose offsets are estimated, with a prior that the user has not stated."""
    is_stated = supplied_sigma(OFFSET.name, view.given) is not None
    return view.given.calibration is True and not is_stated and len(view.tables["range"]) > 0


def fit_offsets(step: Step, solution: Component, bodies: Sequence[Group], earlier: WideOffsets | None) -> list[Fit]:
    """Return the fits to the ranges of a solution, if it has any. Raises Undetermined if a pose is undetermined.

    If the ``earlier`` winner has huge offsets, it is tried again. The search often misses those, which would restart
    their confirmation. A faulty sensor can mimic smaller ones, so each search must find those by itself.
    """
    sensors = step.view.sensors
    unjudged = replace(sensors.with_calibration(without_offsets(sensors.calibration)), left_out=LeftOut())
    step = replace(step, view=step.view.with_sensors(unjudged))
    graph = hypothesis_graph_of(step.view, with_links(step, solution), bodies, step.now)
    # A wrong height lengthens ranges too, and must not pass for an offset of the radios.
    own = find_own_calibration(step.view, graph.window, step.now, further=[HEIGHT_OFFSET])
    if own is None or not own.is_offset.any():
        return []
    graph = replace(graph, calibration=own)
    start = graph.start(solution)
    coarse = coarsen(graph, start)
    narrow = coarse.resume(start[None], graph.values_of(sensors.calibration))
    alike, unequal = find_shortest_ranges(coarse)
    fit = partial(
        _fit_widely, step, _Start(graph, coarse, start, narrow, _if_huge(earlier)), has_bodies=len(bodies) > 1
    )
    fits = fit(alike, is_compared=unequal is not None)
    if unequal is None:
        return fits
    other = fit(unequal, is_compared=True)
    # So wide a prior would leave every team with long links in doubt, so it counts only if it explains far more.
    left_nats = [each.misfit_nats - each.gain_nats for each in (fits[0], other[0])]
    is_clear = left_nats[1] < min((1 - CLEAR_SHARE) * left_nats[0], left_nats[0] - RADIO_OFFSETS.cost_nats)
    return other if is_clear else fits


def _if_huge(offsets: WideOffsets | None) -> WideOffsets | None:
    """Return some offsets if they are those of radios only, and the largest is as long as an unusual range."""
    if not offsets or offsets.links:
        return None
    return offsets if 2 * max(offsets.radios.values()) > STATISTICS.sensors.unusual_range_m else None


class _Start(NamedTuple):
    """A solution's ``graph``, its ``coarse`` form, its ``poses`` and their optimum under the ``narrow`` prior."""

    graph: HypothesisGraph
    coarse: CoarseGraph
    poses: Array
    narrow: Optima
    earlier: WideOffsets | None


def _fit_widely(
    step: Step, solution: _Start, shortest: ShortestRanges, *, has_bodies: bool, is_compared: bool
) -> list[Fit]:
    """Return the fits under the prior that some shortest ranges allow. With several bodies, the search runs again.

    A fit that ``is_compared`` with that of another prior always has the costs of the full graph.
    """
    graph, coarse, start, narrow, earlier = solution
    sensors = step.view.sensors
    present = sensors.wide_offsets
    own = graph.calibration
    assert own is not None
    prior = _widen(own, shortest)
    pairs = [each.robots for each in own.parameters if each.name == OFFSET.name]
    widened = _with_prior(coarse, prior)
    wide = widened.improve(narrow)
    if has_bodies:
        offsets = [shortest.guess_offsets(pairs)]
        if earlier is not None:
            offsets.append(earlier.of_pairs(pairs) - present.of_pairs(pairs))
        for values in _list_guesses(own, narrow, wide, offsets):
            wide = distinct(concatenate_optima(wide, search_anew(step, graph, widened, start, values)), 1)
    # The wide prior may only have led to a better arrangement, which the narrow one allows too.
    again = coarse.improve(replace(wide, values=np.where(own.is_offset, 0.0, wide.values)))
    if again.cost[0] < wide.cost[0]:
        wide = concatenate_optima(wide, widened.improve(again))
    starts = concatenate_optima(narrow, wide)
    narrow = distinct(concatenate_optima(narrow, again), 1)
    wide = distinct(wide, 1)

    def describe(rival: Rival, usual: Optima, optimum: Optima, found: WideOffsets) -> Fit:
        gain = float(usual.cost[0] - optimum.cost[0])
        change = float(np.abs(found.in_all(pairs) - present.in_all(pairs)).max())
        errors = _compare_distances([key.robot for key in graph.keys], pairs, usual.at_pivots(), optimum.at_pivots())
        is_pair = len(pairs) == 1
        variances = {name: _cover(each, gain, shortest.is_unusual(name), is_pair) for name, each in errors.items()}
        return Fit(rival, found.unless_narrow(), sensors.levels, change, gain, float(usual.cost[0]), variances)

    def describe_radios(usual: Optima, optimum: Optima) -> Fit:
        radios = present.of_pairs(pairs) + optimum.values[0, own.is_offset]
        found = present.fitted_to(dict(zip(pairs, radios, strict=True)))
        return describe(RADIO_OFFSETS, usual, optimum, _complete(found, earlier, pairs))

    if not is_compared and not present and _is_negligible(fit := describe_radios(narrow, wide)):
        return [fit]
    narrow = _refine(graph, coarse, narrow)
    wide = _refine(graph.with_prior(prior), coarse, wide)
    fit = describe_radios(narrow, wide)
    # Offsets of the radios explain any offsets of their links, unless there are more links than radios.
    if len(pairs) <= len(fit.variances) or (fit.log_odds < 0.0 and not present):
        return [fit]
    linked = _fit_links(graph, coarse, prior, starts)
    links = present.in_all(pairs) + linked.values[0, own.is_offset]
    # Multipath and obstacles give single links an offset too. But they leave much misfit, and shorten no link by much.
    # If the offsets of the radios are adopted anyway, the better fit is the lesser risk.
    may_be_blocked = links.min() > -LINK_OFFSETS.least_change_m and not (fit.is_clear or present)
    if linked.cost[0] > (1 - CLEAR_SHARE) * wide.cost[0] or may_be_blocked:
        return [fit]
    return [fit, describe(LINK_OFFSETS, narrow, linked, present.fitted_by_links(dict(zip(pairs, links, strict=True))))]


def _complete(found: WideOffsets, earlier: WideOffsets | None, pairs: Sequence[Pair]) -> WideOffsets:
    """Return the ``earlier`` winner if it has further radios, and some pairs confirm it.

    A radio whose offset is not adopted yet fits nothing, so its robot is soon left out of the search.
    """
    if earlier is None or not earlier.radios.keys() > found.radios.keys():
        return found
    return earlier if earlier.agrees_with(found, pairs) else found


def _list_guesses(own: OwnCalibration, narrow: Optima, wide: Optima, offsets: Sequence[Array]) -> list[Array]:
    """Return the calibrations (p,) to search with: some ``offsets`` of the links, and the wide ones if these differ."""
    guesses = narrow.values[:1].repeat(len(offsets), axis=0)
    guesses[:, own.is_offset] = offsets
    differ = np.ptp(wide.values[0, own.is_offset]) >= STATISTICS.sensors.least_wide_offset_m
    return [*guesses, wide.values[0]] if differ else list(guesses)


def _is_negligible(fit: Fit) -> bool:
    """Return whether a fit on the coarse graph is so near the present one that more ranges cannot make it matter."""
    has_same_distances = all(each is None for each in fit.variances.values())
    is_small = fit.change_m < fit.rival.least_change_m / 2
    return has_same_distances and is_small and fit.gain_nats < SEARCH.negligible_offset_nats


def _fit_links(graph: HypothesisGraph, coarse: CoarseGraph, wide: Calibration, starts: Optima) -> Optima:
    """Return the optimum if each link has an offset of its own, beyond those of its radios."""
    assert graph.calibration is not None
    added = LINK_OFFSETS.sigma_m**2 * np.diag(graph.calibration.is_offset)
    prior = replace(wide, covariance=wide.covariance + added)
    return _refine(graph.with_prior(prior), coarse, _with_prior(coarse, prior).improve(starts))


def _with_prior(coarse: CoarseGraph, prior: Calibration) -> CoarseGraph:
    return replace(coarse, graph=coarse.graph.with_prior(prior), convex=coarse.convex.with_prior(prior))


def _cover(error: float, gain: float, is_unusual: bool, is_pair: bool) -> float | None:
    """Return the variance in m² that covers a mean square error under the wide prior, which has this gain in nats.

    A pair may hide its offset for minutes, whereas a third radio soon shows it. So a pair is covered without any gain.
    """
    priors = STATISTICS.sensors
    cost = 0.0 if is_unusual else RADIO_OFFSETS.cost_nats
    probability = (1.0 + tanh((gain - cost) / 2)) / 2
    least, largest = priors.offset_doubts_m
    if error < largest**2:
        return None
    if gain < priors.least_offset_gain and not (is_unusual or is_pair):
        return 0.0
    return max(min(priors.wide_offset_share * error, largest**2), least**2, probability * error)


def _widen(own: OwnCalibration, shortest: ShortestRanges) -> Calibration:
    """Return the prior with wide offsets, of the team and of each radio. It keeps only what all links share."""
    pairs = [each.robots if each.name == OFFSET.name else () for each in own.parameters]
    of_radio = RADIO_OFFSETS.sigma_m
    shared = hypot(2 * of_radio, shortest.of_team) * own.is_offset
    added = np.outer(shared, shared) + of_radio**2 * count_shared_radios(pairs)
    for name, excess in shortest.excess.items():
        alone = np.array([excess if name in pair else 0.0 for pair in pairs])
        added += np.outer(alone, alone)
    mean = own.expected.values.copy()
    mean[own.is_offset] = mean[own.is_offset].min()
    return Calibration(own.parameters, mean, own.expected.covariance + added)


def search_anew(step: Step, graph: HypothesisGraph, coarse: CoarseGraph, poses: Array, values: Array) -> Optima:
    """Return the optima of a coarse graph that are found from scratch, with the calibration ``values`` (p,)."""
    shifted = replace(graph, window=graph.window_at(values))
    shapes = shapes_of(shifted, poses, step.seed)
    starts = shapes.starts(search_from_scratch(shapes, step.view.configuration.candidates)[: SEARCH.refined_guesses])
    return coarse.search(starts, values, SEARCH.full_guesses)


def _refine(graph: HypothesisGraph, coarse: CoarseGraph, optima: Optima) -> Optima:
    """Return the optimum of the full graph that the best of some coarse ones leads to."""
    return graph.optimize(*coarse.whole(distinct(optima, 1)), SEARCH.coarse_tolerance)


def _compare_distances(
    names: Sequence[str], pairs: Sequence[tuple[str, ...]], narrow: Optima, wide: Optima
) -> dict[str, float]:
    """Return for each radio the mean square error in m² that the ``wide`` optimum adds to the lengths of its links."""
    newest = {name: k for k, name in enumerate(names)}
    ends = np.array([[newest[name] for name in pair] for pair in pairs])
    lengths, variances = _measure_links(narrow, ends)
    other_lengths, other_variances = _measure_links(wide, ends)
    errors = (other_lengths - lengths) ** 2 + np.maximum(other_variances - variances, 0.0)
    return {name: float(errors[(ends == k).any(axis=1)].mean()) for name, k in newest.items() if k in ends}


def _measure_links(optimum: Optima, ends: NDArray[np.int64]) -> tuple[Array, Array]:
    """Return the lengths (m,) of the links between some ``ends`` (m, 2), and their variances."""
    poses = optimum.relative[0]
    jacobian = np.zeros((len(ends), len(poses), 3))
    lengths = np.linalg.norm(poses[ends[:, 0], :2] - poses[ends[:, 1], :2], axis=1)
    for near, far in (ends.T, ends.T[::-1]):
        seen = se2.between(poses[near], poses[far])[:, :2]
        jacobian[np.arange(len(ends)), near, :2] = -seen / np.maximum(lengths, MINIMUM_DISTANCE)[:, None]
    rows = jacobian.reshape(len(ends), -1)
    return lengths, np.einsum("mi,ij,mj->m", rows, optimum.covariance[0], rows)
